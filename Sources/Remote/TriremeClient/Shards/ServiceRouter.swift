// Sends a typed service's commands and queries to the shards of their keys, and runs its transactions.
import TriremeAwaits

@usableFromInline package final class ServiceRouter<Service: ShardedService>: Sendable {
    private static var commandsMaximum: Int { 256 }

    @usableFromInline package let coder: ServiceCoder<Service>
    package let coordinator: Coordinator
    /// Where commuting commands go. It never changes, since a retry has to find its session in the shard of its first attempt ◆.
    @usableFromInline package let home: Int?
    let router: ShardRouter
    private let usage: UsageCounter?
    private let shares: ShareRules<Service>? = .declared
    // Code that is not inlined would look up the service's types for each of these.
    @usableFromInline let hasShares: Bool = ShareRules<Service>.declared != nil
    private let isMovable: Bool = Service.self is any MovableService.Type

    package init(_ router: ShardRouter, _ coder: ServiceCoder<Service>, home: Int? = nil, usage: UsageCounter? = nil) {
        (self.router, self.coder, self.home, self.usage) = (router, coder, home, usage)
        coordinator = Coordinator(router, coder.wires.steps)
    }

    /// Only the parts that know the service's types are inlined.
    @inlinable @inline(__always)
    package nonisolated(nonsending) func submit(_ command: Service.Command, deadline: Deadline?, timeout: Duration?)
        async throws(TriremeError) -> (reply: Service.Reply, position: CommandPosition)
    {
        let isKeyed: Bool = home == nil || !commutes(command)
        let first: FirstAttempt? = isKeyed ? begin(Service.key(of: command).range, deadline, timeout) : nil
        if let call = first?.call, let handle = first?.handle {
            coder.fill(call, with: command)
            await call.run(keeping: handle)
            if let reply = call.value(coder.wires.reply) { return (reply, call.position) }
        }
        let bytes: [UInt8] = coder.wires.command.encode(command)
        let (reply, position): ([UInt8], CommandPosition) = try await submit(
            bytes, by: isKeyed ? Service.key(of: command) : nil, deadline, timeout, after: first)
        if let value = reply.withUnsafeBytes(coder.wires.reply.value) { return (value, position) }
        return (try coder.reply(reply, to: bytes), position)
    }
    @usableFromInline func begin(_ range: Int, _ deadline: Deadline?, _ timeout: Duration?) -> FirstAttempt? {
        usage?.note(range)
        return FirstAttempt(at: router.atlas.owner(ofRange: range), of: router) {
            $0.call(deadline: deadline, timeout: timeout)
        }
    }
    @usableFromInline func commutes(_ command: Service.Command) -> Bool { shares?.commutes(command) == true }

    /// - Parameter key: `nil` for the home shard.
    @usableFromInline nonisolated(nonsending) func submit(
        _ bytes: [UInt8], by key: ShardKey?, _ deadline: Deadline?, _ timeout: Duration?, after first: FirstAttempt?
    ) async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition) {
        do throws(TriremeError) {
            guard let key else {
                guard let home else { preconditionFailure("a command has neither a key nor a home") }
                return try await router.link(to: home).submit(bytes, deadline: deadline, timeout: timeout)
            }
            return try await router.submit(
                bytes, range: key.range, deadline: deadline, timeout: timeout, after: first,
                claim: { KeyClaim(KeyLock(key.lock, isShared: false), through: coordinator) })
        } catch {
            throw coder.explain(error, of: bytes)
        }
    }

    @inlinable @inline(__always)
    package nonisolated(nonsending) func query(_ query: Service.Query, _ strength: ReadStrength, timeout: Duration?)
        async throws(TriremeError) -> (answer: Service.Answer, position: CommandPosition)
    {
        if hasShares { try checkReadsNoShare(query) }
        let first: FirstAttempt? = begin(Service.key(ofQuery: query).range, reading: strength, timeout)
        if let call = first?.call, let handle = first?.handle {
            coder.wires.query.withBytes(of: query) { call.fill($0) }
            await call.run(keeping: handle)
            if let answer = call.value(coder.wires.answer) { return (answer, call.position) }
        }
        let bytes: [UInt8] = coder.wires.query.encode(query)
        let (answer, position): ([UInt8], CommandPosition) = try await read(
            bytes, by: Service.key(ofQuery: query), strength, timeout, after: first)
        if let value = answer.withUnsafeBytes(coder.wires.answer.value) { return (value, position) }
        return (try coder.answer(answer, to: bytes), position)
    }
    @usableFromInline func begin(_ range: Int, reading strength: ReadStrength, _ timeout: Duration?) -> FirstAttempt? {
        usage?.note(range)
        // ◆ After a move, the router may have to read more strongly than the caller has asked.
        guard !mayHaveMoved(since: strength), router.atlas.move(ofRange: range) == nil else { return nil }
        return FirstAttempt(at: router.atlas.founder(ofRange: range), of: router) {
            $0.call(reading: strength, timeout: timeout)
        }
    }
    private func mayHaveMoved(since strength: ReadStrength) -> Bool { strength.position != nil && isMovable }

    @usableFromInline func checkReadsNoShare(_ query: Service.Query) throws(TriremeError) {
        guard shares?.readsShare(query) == true else { return }
        throw TriremeError(
            .invalidArgument, "the query reads a share, and one shard has only a part of the answer: ask it with view")
    }

    @usableFromInline nonisolated(nonsending) func read(
        _ bytes: [UInt8], by key: ShardKey, _ strength: ReadStrength, _ timeout: Duration?, after first: FirstAttempt?
    ) async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition) {
        do throws(TriremeError) {
            return try await router.read(
                bytes, range: key.range, strength, timeout: timeout, mayHaveMoved: mayHaveMoved(since: strength),
                after: first,
                claim: { KeyClaim(KeyLock(key.lock, isShared: true), through: coordinator) })
        } catch {
            throw coder.explain(error, ofQuery: bytes)
        }
    }

    package func transact(_ commands: [Service.Command], timeout: Duration) async throws(TriremeError)
        -> TransactionOutcome<Service.Reply>
    {
        switch try await coordinator.transact(try encode(commands), timeout: timeout) {
        case .committed(let replies, _): .committed(try replies.map(coder.decode(reply:)))
        case .declined(let reply): .declined(command: reply.index, try coder.decode(reply: reply.bytes))
        }
    }

    private func encode(_ commands: [Service.Command]) throws(TriremeError) -> [Coordinator.Command] {
        guard commands.count <= Self.commandsMaximum else {
            throw TriremeError(
                .invalidArgument,
                "the transaction has \(commands.count) commands; \(Self.commandsMaximum) are possible: split it")
        }
        var users: [UInt64: Int] = [:]
        return try commands.enumerated().map { (index, command) throws(TriremeError) in
            let key = Service.key(of: command)
            if let earlier = users.updateValue(index, forKey: key.lock) {
                throw TriremeError(
                    .invalidArgument,
                    "commands \(earlier) and \(index) of the transaction have the same key or tag, and each needs its own: make one command of the two"
                )
            }
            usage?.note(key.range)
            return Coordinator.Command(ranges: [key.range], bytes: coder.wires.command.encode(command))
        }
    }
}

// Sends a typed service's commands and queries to the shards of their keys, and again while a key is locked or when it has moved.
import Synchronization

package final class ServiceRouter<Service: ShardedService>: Sendable {
    private static var commandsMaximum: Int { 256 }

    package let coder: ServiceCoder<Service>
    package let coordinator: Coordinator
    private let router: ShardRouter
    private let usage: UsageCounter?
    /// Only a remote client can have other types than its service, and its errors say so.
    private let isRemote: Bool
    /// For each shard: a position at which it had every move that the atlas knew at that revision.
    private let floors: Mutex<[Int: (revision: Int, position: CommandPosition)]> = Mutex([:])

    package init(
        _ router: ShardRouter, _ coder: ServiceCoder<Service>, usage: UsageCounter? = nil, isRemote: Bool = false
    ) {
        (self.router, self.coder, self.usage, self.isRemote) = (router, coder, usage, isRemote)
        coordinator = Coordinator(router, coder.wires.steps)
    }

    /// The link repeats a command at its own shard until that one answers. Only a notice sends it to another one ◆.
    package func submit(_ command: Service.Command, deadline: Deadline?, timeout: Duration?) async throws(TriremeError)
        -> (reply: Service.Reply, position: CommandPosition)
    {
        let (bytes, range) = (coder.wires.command.encode(command), Service.key(of: command).range)
        usage?.note(range)
        var retries = Retries(timeout: timeout)
        while true {
            let link = try await link(to: router.atlas.move(ofRange: range)?.shard, of: range)
            let (reply, position) = try await link.submit(bytes, deadline: deadline, timeout: retries.timeLeft)
            if let notice = coder.wires.reply.notice(in: reply), await triesAgain(after: notice, &retries) { continue }
            return (try isRemote ? coder.remoteReply(reply, to: bytes) : coder.reply(reply, to: bytes), position)
        }
    }

    package func query(_ query: Service.Query, _ strength: ReadStrength, timeout: Duration?) async throws(TriremeError)
        -> (answer: Service.Answer, position: CommandPosition)
    {
        let (bytes, range) = (coder.wires.query.encode(query), Service.key(ofQuery: query).range)
        usage?.note(range)
        var retries = Retries(timeout: timeout)
        while true {
            let move = router.atlas.move(ofRange: range)
            let needed =
                move.map { self.strength(strength, at: $0.shard, revision: $0.revision) }
                ?? self.strength(strength, ofUnmoved: range)
            let (answer, position) = try await link(to: move?.shard, of: range).read(
                bytes, needed, timeout: retries.timeLeft)
            if let move, needed == .linearizable, strength != .linearizable {
                floors.withLock { $0[move.shard] = (move.revision, position) }
            }
            if let notice = coder.wires.answer.notice(in: answer), await triesAgain(after: notice, &retries) {
                continue
            }
            return (try isRemote ? coder.remoteAnswer(answer, to: bytes) : coder.answer(answer, to: bytes), position)
        }
    }

    private func link(to moved: Int?, of range: Int) async throws(TriremeError) -> any ShardLink {
        guard let moved else { return try router.link(to: router.atlas.founder(ofRange: range)) }
        try await router.atlas.find(moved)
        return try router.link(to: moved)
    }

    private func triesAgain(after notice: ShardNotice, _ retries: inout Retries) async -> Bool {
        guard case .moved(let run) = notice, router.atlas.learn([run]), !Task.isCancelled else {
            return await retries.pause()
        }
        retries.beginAttempt()
        return true
    }

    /// A replica that lags may not have heard of a range's arrival, and would answer that its keys do not exist ◆.
    private func strength(_ asked: ReadStrength, at shard: Int, revision: Int) -> ReadStrength {
        guard asked != .linearizable, let floor = floors.withLock({ $0[shard] }), floor.revision >= revision else {
            return .linearizable
        }
        guard let position = asked.position else { return .atLeast(floor.position) }
        return position.cluster == floor.position.cluster ? .atLeast(max(position, floor.position)) : .linearizable
    }

    /// A position of another shard may be that of a command for this key, after a move that this process has not heard of.
    private func strength(_ asked: ReadStrength, ofUnmoved range: Int) -> ReadStrength {
        guard let position = asked.position,
            position.cluster != router.atlas[router.atlas.founder(ofRange: range)]?.cluster,
            Service.self is any MovableService.Type
        else { return asked }
        return .linearizable
    }

    package func transact(_ commands: [Service.Command], timeout: Duration) async throws(TriremeError)
        -> TransactionOutcome<Service.Reply>
    {
        switch try await coordinator.transact(try encode(commands), timeout: timeout) {
        case .committed(let replies, _): .committed(try replies.map(decode))
        case .declined(let reply): .declined(command: reply.index, try decode(reply.bytes))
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

    private func decode(_ reply: [UInt8]) throws(TriremeError) -> Service.Reply {
        do { return try coder.wires.reply.decode(reply) } catch { throw ServiceCoder<Service>.unreadableReply(error) }
    }
}

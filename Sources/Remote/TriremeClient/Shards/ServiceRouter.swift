// Sends a typed service's commands and queries to the shards of their keys, and runs its transactions.

package final class ServiceRouter<Service: ShardedService>: Sendable {
    private static var commandsMaximum: Int { 256 }

    package let coder: ServiceCoder<Service>
    package let coordinator: Coordinator
    /// Where commuting commands go. It never changes, since a retry has to find its session in the shard of its first attempt ◆.
    package let home: Int?
    let router: ShardRouter
    private let usage: UsageCounter?
    private let shares: ShareRules<Service>? = .declared

    package init(_ router: ShardRouter, _ coder: ServiceCoder<Service>, home: Int? = nil, usage: UsageCounter? = nil) {
        (self.router, self.coder, self.home, self.usage) = (router, coder, home, usage)
        coordinator = Coordinator(router, coder.wires.steps)
    }

    package func submit(_ command: Service.Command, deadline: Deadline?, timeout: Duration?) async throws(TriremeError)
        -> (reply: Service.Reply, position: CommandPosition)
    {
        let bytes = coder.wires.command.encode(command)
        if let home, shares?.commutes(command) == true {
            return try await coder.reply(to: bytes) { () throws(TriremeError) in
                try await router.link(to: home).submit(bytes, deadline: deadline, timeout: timeout)
            }
        }
        let key = Service.key(of: command)
        let range = key.range
        usage?.note(range)
        return try await coder.reply(to: bytes) { () throws(TriremeError) in
            try await router.submit(
                bytes, range: range, deadline: deadline, timeout: timeout, notice: coder.wires.reply.notice,
                claim: { KeyClaim(KeyLock(key.lock, isShared: false), through: coordinator) })
        }
    }

    package func query(_ query: Service.Query, _ strength: ReadStrength, timeout: Duration?) async throws(TriremeError)
        -> (answer: Service.Answer, position: CommandPosition)
    {
        guard shares?.readsShare(query) != true else {
            throw TriremeError(
                .invalidArgument,
                "the query reads a share, and one shard has only a part of the answer: ask it with view")
        }
        let (bytes, key) = (coder.wires.query.encode(query), Service.key(ofQuery: query))
        let range = key.range
        usage?.note(range)
        return try await coder.answer(to: bytes) { () throws(TriremeError) in
            try await router.read(
                bytes, range: range, strength, timeout: timeout,
                mayHaveMoved: strength.position != nil && Service.self is any MovableService.Type,
                notice: coder.wires.answer.notice,
                claim: { KeyClaim(KeyLock(key.lock, isShared: true), through: coordinator) })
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

// Sends a typed service's commands and queries to the shards of their keys, and again while a transaction has locked the key.

package struct ServiceRouter<Service: ShardedService>: Sendable {
    package let coder: ServiceCoder<Service>
    private let router: ShardRouter
    private let coordinator: Coordinator<Service>
    /// Only a remote client can have other types than its service, and its errors say so.
    private let isRemote: Bool

    package init(_ router: ShardRouter, _ coder: ServiceCoder<Service>, isRemote: Bool = false) {
        (self.router, self.coder, self.isRemote, coordinator) = (router, coder, isRemote, Coordinator(router, coder))
    }

    package func submit(_ command: Service.Command, deadline: Deadline?, timeout: Duration?) async throws(TriremeError)
        -> (reply: Service.Reply, position: CommandPosition)
    {
        let (bytes, link) = (coder.wires.command.encode(command), try router.link(for: Service.key(of: command)))
        var retries = Retries(timeout: timeout)
        while true {
            let (reply, position) = try await link.submit(bytes, deadline: deadline, timeout: retries.timeLeft)
            if coder.wires.reply.isLockNotice(reply), await retries.pause() { continue }
            return (try isRemote ? coder.remoteReply(reply, to: bytes) : coder.reply(reply, to: bytes), position)
        }
    }

    package func query(_ query: Service.Query, _ strength: ReadStrength, timeout: Duration?) async throws(TriremeError)
        -> (answer: Service.Answer, position: CommandPosition)
    {
        let (bytes, link) = (coder.wires.query.encode(query), try router.link(for: Service.key(ofQuery: query)))
        var retries = Retries(timeout: timeout)
        while true {
            let (answer, position) = try await link.read(bytes, strength, timeout: retries.timeLeft)
            if coder.wires.answer.isLockNotice(answer), await retries.pause() { continue }
            return (try isRemote ? coder.remoteAnswer(answer, to: bytes) : coder.answer(answer, to: bytes), position)
        }
    }

    package func transact(_ commands: [Service.Command], timeout: Duration) async throws(TriremeError)
        -> TransactionOutcome<Service.Reply>
    {
        try await coordinator.transact(commands, timeout: timeout)
    }

    package func pausingTransactions<Value>(
        atMost limit: Duration, isolation: isolated (any Actor)?, _ body: () async throws -> Value
    ) async throws -> Value {
        try await TransactionPause(router, coder).run(atMost: limit, isolation: isolation, body)
    }
}

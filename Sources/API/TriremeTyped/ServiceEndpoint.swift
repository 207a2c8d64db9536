// What all typed handles have in common, so that a caller can accept any of them.
import TriremeConfiguration
import TriremeRequests

/// Takes a service's commands and queries. `ServiceReplica`, `ServiceHost`, `RemoteService` and `RemoteShardedService` conform.
///
/// ```swift
/// func pay(_ amount: Int, at ledger: some ServiceEndpoint<Ledger>) async throws -> Int {
///     try await ledger.submit(.book(account: 7, amount: amount))
/// }
/// ```
///
/// Each endpoint keeps its own guarantees. A remote one retries in a session, and a replica in this process does not.
public protocol ServiceEndpoint<Service>: Sendable {
    /// The service that executes the commands.
    associatedtype Service: ReplicatedService

    /// Submits a command, and returns its reply with the position at which it was executed.
    nonisolated(nonsending) func submitWithPosition(_ command: Service.Command, deadline: Deadline?, timeout: Duration?)
        async throws(TriremeError) -> (reply: Service.Reply, position: CommandPosition)

    /// Asks the state, and returns the answer with the position of the state that has answered.
    nonisolated(nonsending) func queryWithPosition(_ query: Service.Query, _ strength: ReadStrength, timeout: Duration?)
        async throws(TriremeError) -> (answer: Service.Answer, position: CommandPosition)
}

extension ServiceEndpoint {
    /// Submits a command, and waits for its reply. It is executed once at most, and not after the deadline.
    @inlinable @discardableResult public nonisolated(nonsending) func submit(
        _ command: Service.Command, deadline: Deadline? = nil, timeout: Duration? = nil
    )
        async throws(TriremeError) -> Service.Reply
    {
        try await submitWithPosition(command, deadline: deadline, timeout: timeout).reply
    }

    /// Asks the state at one replica. Nothing is logged, so a query that throws may be repeated anywhere.
    @inlinable public nonisolated(nonsending) func query(
        _ query: Service.Query, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    )
        async throws(TriremeError) -> Service.Answer
    {
        try await queryWithPosition(query, strength, timeout: timeout).answer
    }
}

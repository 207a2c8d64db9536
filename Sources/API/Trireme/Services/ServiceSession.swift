// A session that takes and gives values instead of bytes. For tasks.
import TriremeAwaits

/// Sends each command again until it has a final outcome, and the cluster executes it once. Any number of tasks may share it.
///
/// It works as a ``Session`` does, and each call throws what its namesake there throws.
public struct ServiceSession<Service: ReplicatedService>: Sendable {
    /// A command with its number. Each submission of it gets the same reply.
    public struct Request: Sendable {
        fileprivate let raw: Session.Request
    }

    /// The same session in the raw layer.
    public let raw: Session
    @usableFromInline let coder: ServiceCoder<Service>

    /// The service sees its ``SessionID/number`` in the context.
    public var id: SessionID { raw.id }

    /// Names the replicas that get this session's commands, from the first on. When one fails, the next one takes over.
    public func use(_ replicas: [ServiceReplica<Service>]) throws(TriremeError) { try raw.use(replicas.map(\.raw)) }

    /// Submits a command, again if need be, and waits for its reply. It is executed once at most, and not after the deadline.
    @inlinable @discardableResult public nonisolated(nonsending) func submit(
        _ command: Service.Command, deadline: Deadline? = nil, durability: ReplyDurability = .quorum,
        timeout: Duration? = nil
    ) async throws(TriremeError) -> Service.Reply {
        try await submitWithPosition(command, deadline: deadline, durability: durability, timeout: timeout).reply
    }

    /// As ``submit(_:deadline:durability:timeout:)``, and with the position at which the command was executed.
    @inlinable @inline(__always) public nonisolated(nonsending) func submitWithPosition(
        _ command: Service.Command, deadline: Deadline? = nil, durability: ReplyDurability = .quorum,
        timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: Service.Reply, position: CommandPosition) {
        try coder.owner?.admit(coder.wires.command.encode(command))
        guard let attempt = raw.beginAttempt(deadline: deadline, durability: durability, timeout: timeout) else {
            return try await submitWhenPossible(command, deadline, durability, timeout)
        }
        coder.fill(attempt.call, with: command)
        await attempt.call.run(keeping: attempt.replica)
        guard let reply = attempt.call.value(coder.wires.reply) else { return try await finish(attempt) }
        raw.end(attempt)
        return (reply, attempt.call.position)
    }

    @usableFromInline nonisolated(nonsending) func finish(_ attempt: Session.Attempt) async throws(TriremeError) -> (
        reply: Service.Reply, position: CommandPosition
    ) {
        try await coder.reply(to: attempt.call.bytes) { () throws(TriremeError) in try await raw.finish(attempt) }
    }
    @usableFromInline nonisolated(nonsending) func submitWhenPossible(
        _ command: Service.Command, _ deadline: Deadline?, _ durability: ReplyDurability, _ timeout: Duration?
    ) async throws(TriremeError) -> (reply: Service.Reply, position: CommandPosition) {
        let bytes = coder.wires.command.encode(command)
        return try await coder.reply(to: bytes) { () throws(TriremeError) in
            try await raw.submitWithPosition(bytes, deadline: deadline, durability: durability, timeout: timeout)
        }
    }

    /// Gives a command its number, and does not send it yet. After a timeout you can submit the request again.
    public func prepare(_ command: Service.Command, deadline: Deadline? = nil) throws(TriremeError) -> Request {
        let bytes: [UInt8] = coder.wires.command.encode(command)
        try coder.owner?.admit(bytes)
        return Request(raw: try raw.prepare(bytes, deadline: deadline))
    }

    /// Submits a prepared command, for the first time or again.
    @discardableResult public func submit(
        prepared request: Request, durability: ReplyDurability = .quorum, timeout: Duration? = nil
    ) async throws(TriremeError) -> Service.Reply {
        try await coder.reply(to: request.raw.command) { () throws(TriremeError) in
            try await raw.submitWithPosition(request.raw, durability: durability, timeout: timeout)
        }.reply
    }

    /// Ends the session. The service hears of it, and later commands are refused.
    public func close(timeout: Duration? = nil) async throws(TriremeError) { try await raw.close(timeout: timeout) }
}

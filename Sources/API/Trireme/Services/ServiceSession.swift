// A session that takes and gives values instead of bytes. For tasks.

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
    @inlinable @discardableResult public func submit(
        _ command: Service.Command, deadline: Deadline? = nil, durability: ReplyDurability = .quorum,
        timeout: Duration? = nil
    ) async throws(TriremeError) -> Service.Reply {
        let bytes = coder.wires.command.encode(command)
        try coder.owner?.admit(bytes)
        guard let attempt = raw.beginAttempt(bytes, deadline: deadline, durability: durability, timeout: timeout) else {
            return try await submitWithPosition(command, deadline: deadline, durability: durability, timeout: timeout)
                .reply
        }
        await attempt.submission.run()
        var quick: Service.Reply?
        try? attempt.submission.withReply { quick = coder.wires.reply.value(from: $0) }
        guard let quick else { return try await finish(attempt) }
        raw.end(attempt)
        return quick
    }

    @usableFromInline func finish(_ attempt: Session.Attempt) async throws(TriremeError) -> Service.Reply {
        try await coder.reply(to: attempt.submission.command) { () throws(TriremeError) in try await raw.finish(attempt)
        }
        .reply
    }

    /// As ``submit(_:deadline:durability:timeout:)``, and with the position at which the command was executed.
    public func submitWithPosition(
        _ command: Service.Command, deadline: Deadline? = nil, durability: ReplyDurability = .quorum,
        timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: Service.Reply, position: CommandPosition) {
        let bytes = coder.wires.command.encode(command)
        try coder.owner?.admit(bytes)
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

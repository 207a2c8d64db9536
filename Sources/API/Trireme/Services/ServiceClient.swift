// The fast client with values instead of bytes. The client's thread.

/// Submits commands to one replica and takes the replies, for one thread at a time. It works as a ``Client`` does.
///
/// It uses no lock. Commands and replies without strings and collections cost no allocation.
public struct ServiceClient<Service: ReplicatedService>: ~Copyable, @unchecked Sendable {
    /// What became of a command.
    public enum Outcome {
        /// It was executed.
        case reply(Service.Reply)
        /// It was not executed. The error says why.
        case refused(TriremeError)
        /// It may have been executed, and there is no reply.
        case unknown(TriremeError)
    }

    @usableFromInline var base: Client
    @usableFromInline let coder: ServiceCoder<Service>
    @usableFromInline let check: CommandCheck
    @usableFromInline var buffer = WireBuffer()

    init(_ base: consuming Client, coder: ServiceCoder<Service>, check: CommandCheck) {
        self.base = base
        self.check = check
        self.coder = coder
    }

    /// Commands that were submitted and not answered yet.
    public var outstanding: Int { base.outstanding }

    /// Submits one command, and never waits. Its tag comes back exactly once, unless this throws.
    ///
    /// - Parameter id: for a command of a session; ``SessionNumbers`` gives them.
    /// - Throws: `overloaded` while there is no room: collect, and try again. Otherwise as the raw client does.
    @inlinable @inline(__always)
    public mutating func submit(
        _ command: Service.Command, id: CommandID? = nil, deadline: Deadline? = nil, tag: UInt64
    ) throws(TriremeError) {
        try coder.wires.command.withBytes(of: command, using: &buffer) { (bytes) throws(TriremeError) in
            try coder.owner?.admit(bytes, mayBeRetry: id != nil)
            if case nil = id { try check.admit(bytes) }
            guard case (nil, nil) = (id, deadline) else {
                return try base.submit(bytes, id: id, deadline: deadline, tag: tag)
            }
            try base.submit(bytes, tag: tag)
        }
    }

    /// Submits one command, and sleeps while the replica has no room. Its tag comes back exactly once.
    ///
    /// - Parameter body: takes the outcomes that arrive meanwhile.
    @inlinable @inline(__always)
    public mutating func send(
        _ command: Service.Command, id: CommandID? = nil, deadline: Deadline? = nil, tag: UInt64,
        _ body: (UInt64, Outcome) -> Void
    ) {
        while true {
            do {
                return try submit(command, id: id, deadline: deadline, tag: tag)
            } catch {
                guard makeRoom(after: error, tag: tag, body) else { return }
            }
        }
    }
    /// Returns whether to try again. Otherwise the tag has come back, after all earlier ones.
    @inlinable @inline(never)
    mutating func makeRoom(after error: TriremeError, tag: UInt64, _ body: (UInt64, Outcome) -> Void) -> Bool {
        guard error.code == .overloaded else {
            collectAll(body)
            body(tag, .refused(error))
            return false
        }
        if collect(body) == 0 { base.awaitRoom() }
        return true
    }

    /// Takes the outcomes that have arrived, in the order of submission, and returns how many there were.
    ///
    /// - Parameter timeout: how long the thread sleeps if something is outstanding and nothing has arrived.
    @discardableResult @inlinable @inline(__always)
    public mutating func collect(
        limit: Int = .max, waitingAtMost timeout: Duration? = nil, _ body: (UInt64, Outcome) -> Void
    ) -> Int {
        collectWithPositions(limit: limit, waitingAtMost: timeout) { tag, outcome, _ in body(tag, outcome) }
    }

    /// As ``collect(limit:waitingAtMost:_:)``, and with the position of each command that was ordered.
    @discardableResult @inlinable @inline(__always)
    public mutating func collectWithPositions(
        limit: Int = .max, waitingAtMost timeout: Duration? = nil, _ body: (UInt64, Outcome, CommandPosition?) -> Void
    ) -> Int {
        let coder = coder
        return base.collectWithPositions(limit: limit, waitingAtMost: timeout) { tag, outcome, position in
            // Each way calls `body` itself: an outcome that two ways share goes through memory, which takes as long as all the rest.
            if case .reply(let bytes) = outcome, let reply = coder.wires.reply.value(from: bytes) {
                body(tag, .reply(reply), position)
            } else {
                body(tag, coder.outcome(withoutReply: outcome), position)
            }
        }
    }

    /// Sleeps and takes outcomes until nothing is outstanding.
    @inlinable public mutating func collectAll(_ body: (UInt64, Outcome) -> Void) {
        while outstanding > 0 { collect(waitingAtMost: .seconds(1), body) }
    }
}

extension ServiceCoder {
    /// For a client, which no longer has the command.
    @usableFromInline func outcome(withoutReply outcome: Client.Outcome) -> ServiceClient<Service>.Outcome {
        switch outcome {
        case .reply(let bytes): do { return .reply(try decode(reply: Array(bytes))) } catch { return .unknown(error) }
        case .refused(let error): return .refused(error)
        case .unknown(let error): return .unknown(error)
        }
    }
}

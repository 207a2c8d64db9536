// Sessions and deadlines in the fast client. The client's thread.
import TriremeRuntime

extension Client {
    /// Submits one command with a session, a deadline, or both.
    ///
    /// After `outcomeUnknown`, `unavailable`, `stopped`, `diskFull` or `damagedLog`, submit it again with the same number, here or at another
    /// replica. If a copy was executed, the retry gets that one's reply and position.
    ///
    /// - Throws: as ``submit(_:tag:)-(RawSpan,_)``.
    ///   ``TriremeError/Code/wrongCluster`` for another cluster's session, ``TriremeError/Code/invalidArgument`` for a number out of the window.
    ///
    /// Cost: 20 bytes more, and 8 for a deadline. Commands in a row share them if they have one session and deadline, and their numbers count up.
    public mutating func submit(
        _ command: borrowing RawSpan, id: CommandID?, deadline: Deadline? = nil, tag: UInt64
    ) throws(TriremeError) {
        try command.withUnsafeBytes { (bytes) throws(TriremeError) in
            try submit(bytes, id: id, deadline: deadline, tag: tag)
        }
    }
    /// The same for a command in memory of one's own.
    public mutating func submit(
        _ command: UnsafeRawBufferPointer, id: CommandID?, deadline: Deadline? = nil, tag: UInt64
    ) throws(TriremeError) {
        try submit(command, Envelope(id, deadline, in: cluster), tag: tag)
    }

    /// Submits commands of one length that share a session and a deadline. Their numbers and tags count up.
    ///
    /// - Returns: how many were submitted, from the first on.
    public mutating func submit(
        _ commands: borrowing RawSpan, each length: Int, id: CommandID?, deadline: Deadline? = nil, tag: UInt64
    ) throws(TriremeError) -> Int {
        try commands.withUnsafeBytes { (bytes) throws(TriremeError) in
            try submit(bytes, each: length, id: id, deadline: deadline, tag: tag)
        }
    }
    /// The same for commands in memory of one's own.
    public mutating func submit(
        _ commands: UnsafeRawBufferPointer, each length: Int, id: CommandID?, deadline: Deadline? = nil, tag: UInt64
    ) throws(TriremeError) -> Int {
        try submit(commands, each: length, Envelope(id, deadline, in: cluster), tag: tag)
    }

    /// Submits commands of one length that belong to any sessions, as a gateway with many clients has them. Their tags count up.
    ///
    /// - Parameter ids: one for each command.
    /// - Returns: how many were submitted, from the first on. It throws only if the first one was not.
    public mutating func submit(
        _ commands: borrowing RawSpan, each length: Int, ids: Span<CommandID>, deadline: Deadline? = nil, tag: UInt64
    ) throws(TriremeError) -> Int {
        try check(commands.byteCount, each: length)
        guard ids.count == commands.byteCount / length else {
            throw TriremeError(
                .invalidArgument,
                "\(commands.byteCount / length) commands were submitted with \(ids.count) ids: pass one id for each command"
            )
        }
        var envelopes = InlineArray<64, Envelope>(repeating: Envelope())
        var taken = 0
        while taken < ids.count {
            var count = 0
            do throws(TriremeError) {
                while count < min(envelopes.count, ids.count - taken) {
                    envelopes[count] = try Envelope(ids[taken + count], deadline, in: cluster)
                    count += 1
                }
            } catch {
                guard taken + count > 0 else { throw error }
            }
            let (more, refusal) = commands.extracting(droppingFirst: taken * length).withUnsafeBytes { rest in
                envelopes.span.extracting(first: count).withUnsafeBufferPointer {
                    base.submit(rest, each: length, envelopes: $0, tag: tag &+ UInt64(taken))
                }
            }
            if taken == 0, let refusal { throw TriremeError(refusal) }
            taken += more
            guard more == envelopes.count else { break }
        }
        return taken
    }

    /// As ``send(_:tag:_:)-(RawSpan,_,_)``, with a session, a deadline, or both.
    public mutating func send(
        _ command: borrowing RawSpan, id: CommandID?, deadline: Deadline? = nil, tag: UInt64,
        _ body: (UInt64, Outcome) -> Void
    ) {
        command.withUnsafeBytes { send($0, id: id, deadline: deadline, tag: tag, body) }
    }
    /// The same for a command in memory of one's own.
    public mutating func send(
        _ command: UnsafeRawBufferPointer, id: CommandID?, deadline: Deadline? = nil, tag: UInt64,
        _ body: (UInt64, Outcome) -> Void
    ) {
        send(tag: tag, body) { (client) throws(TriremeError) in
            try client.submit(command, id: id, deadline: deadline, tag: tag)
        }
    }

    /// Submits a remote client's commands of one length, or a single command for the length 0. Returns how many.
    package mutating func submit(
        _ commands: UnsafeRawBufferPointer, each length: Int, id: CommandID?, deadline: Deadline?, from user: UserMark?
    ) throws(TriremeError) -> Int {
        var envelope = try Envelope(id, deadline, in: cluster)
        envelope.user = user
        guard length > 0 else {
            try submit(commands, envelope, tag: 0)
            return 1
        }
        return try submit(commands, each: length, envelope, tag: 0)
    }

    private mutating func submit(
        _ commands: UnsafeRawBufferPointer, each length: Int, _ envelope: Envelope, tag: UInt64
    ) throws(TriremeError) -> Int {
        guard envelope != Envelope() else { return try submit(commands, each: length, tag: tag) }
        try check(commands.count, each: length)
        let (taken, refusal) = base.submit(commands, each: length, envelope, tag: tag)
        if let refusal { throw TriremeError(refusal) }
        return taken
    }

    // MARK: Opening and closing

    /// Asks for a new session. Give the tag's reply to ``SessionID/init(reply:in:)``.
    ///
    /// - Parameter idle: the session expires when nothing of it is ordered for so long: 10 ms to 30 days.
    public mutating func submitOpenSession(idle: Duration = Session.defaultIdle, tag: UInt64) throws(TriremeError) {
        try submit(.open(idle: idle, limits.sessions), for: nil, tag: tag)
    }
    /// Keeps a session from expiring, and frees its replies below `oldestUnanswered`. Any of its commands does the same.
    public mutating func submitKeepAlive(
        _ session: SessionID, oldestUnanswered: UInt64 = 0, tag: UInt64
    ) throws(TriremeError) {
        try submit(
            .keepAlive, for: CommandID(session: session, number: oldestUnanswered, oldestUnanswered: oldestUnanswered),
            tag: tag)
    }
    /// Ends a session. Its commands that are ordered later are refused.
    public mutating func submitCloseSession(_ session: SessionID, tag: UInt64) throws(TriremeError) {
        try submit(.close, for: CommandID(session: session, number: 0, oldestUnanswered: 0), tag: tag)
    }
    private mutating func submit(_ control: SessionControl, for id: CommandID?, tag: UInt64) throws(TriremeError) {
        let envelope = try Envelope(controlling: id, in: cluster)
        try control.withBytes { (bytes) throws(TriremeError) in try submit(bytes, envelope, tag: tag) }
    }

    @inline(__always)
    mutating func submit(_ command: UnsafeRawBufferPointer, _ envelope: Envelope, tag: UInt64) throws(TriremeError) {
        guard envelope != Envelope() else { return try submit(command, tag: tag) }
        try check(command.count)
        if let refusal = base.submit(command, envelope, tag: tag) { throw TriremeError(refusal) }
    }
}

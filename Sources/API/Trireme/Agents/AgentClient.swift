// What an agent's code works with. The reactor's thread.
import TriremeRuntime

/// A ``Client`` for the replica's own thread. It has no call that waits, since the replica would wait too.
///
/// Each tag comes back exactly once, unless its submission throws. After `overloaded`, try again in a later call.
public struct AgentClient: ~Copyable {
    @usableFromInline var base: Client
    package var turn: AgentTurn = AgentTurn()

    package init(_ base: consuming Client) { self.base = base }

    /// Commands and reads whose outcomes were not collected yet.
    public var outstanding: Int { base.outstanding }

    // MARK: Submitting

    /// Copies one command into the next batch. It throws as ``Client`` does.
    ///
    /// - Parameter id: for a command of a session; ``SessionNumbers`` gives them.
    public mutating func submit(
        _ command: borrowing RawSpan, id: CommandID? = nil, deadline: Deadline? = nil, tag: UInt64
    ) throws(TriremeError) {
        try command.withUnsafeBytes { (bytes) throws(TriremeError) in
            try submit(bytes, id: id, deadline: deadline, tag: tag)
        }
    }

    /// Copies one command that is in memory of one's own.
    @inlinable public mutating func submit(
        _ command: UnsafeRawBufferPointer, id: CommandID? = nil, deadline: Deadline? = nil, tag: UInt64
    ) throws(TriremeError) {
        guard case (nil, nil) = (id, deadline) else {
            return try base.submit(command, id: id, deadline: deadline, tag: tag)
        }
        try base.submit(command, tag: tag)
    }

    /// Copies commands of one length that follow each other. Their tags count up from `tag`. Returns how many it took.
    public mutating func submit(_ commands: UnsafeRawBufferPointer, each length: Int, tag: UInt64) throws(TriremeError)
        -> Int
    {
        try base.submit(commands, each: length, tag: tag)
    }

    /// Has up to `count` commands written straight into the next batch, which saves their copy. Returns how many it took.
    ///
    /// - Parameters:
    ///   - length: at least 8, a multiple of 4, and no more than one batch holds.
    ///   - fill: gets the room for as many commands as fit, and has to write every byte.
    public mutating func submit(
        count: Int, each length: Int, tag: UInt64, filling fill: (UnsafeMutableRawBufferPointer) -> Void
    ) throws(TriremeError) -> Int {
        guard count > 0, writesInPlace(length) else {
            throw TriremeError(
                .invalidArgument,
                "\(count) commands of \(length) bytes cannot be written in place; one or more are needed, of a multiple of 4 from 8 bytes to one batch: pad them, or submit their bytes"
            )
        }
        try base.check(length)
        let (taken, refusal) = base.base.submit(count: count, each: length, tag: tag, fill)
        if let refusal { throw TriremeError(refusal) }
        return taken
    }

    package func writesInPlace(_ length: Int) -> Bool { base.base.packs(length) }

    /// Submits one read. It sees the commands that this agent has submitted before it.
    public mutating func submitRead(_ query: borrowing RawSpan, _ strength: ReadStrength = .linearizable, tag: UInt64)
        throws(TriremeError)
    {
        try base.submitRead(query, strength, tag: tag)
    }

    /// Submits one read that is in memory of one's own.
    public mutating func submitRead(
        _ query: UnsafeRawBufferPointer, _ strength: ReadStrength = .linearizable, tag: UInt64
    ) throws(TriremeError) {
        try base.submitRead(query, strength, tag: tag)
    }

    /// Copies reads of one length, whose tags count up from `tag`. Returns how many it took.
    ///
    /// - Parameter stride: the distance between the starts of two, if other bytes are between them. Bytes after the last whole one are ignored.
    public mutating func submitReads(
        _ queries: UnsafeRawBufferPointer, each length: Int, stride: Int? = nil,
        _ strength: ReadStrength = .linearizable, tag: UInt64
    ) throws(TriremeError) -> Int {
        let stride = stride ?? length
        guard length > 0, length <= min(stride, queries.count), let first = queries.baseAddress else {
            throw TriremeError(
                .invalidArgument,
                "the length of the reads is \(length); it must be positive, and at most their stride of \(stride) and their \(queries.count) bytes"
            )
        }
        try base.submitRead(UnsafeRawBufferPointer(start: first, count: length), strength, tag: tag)
        return 1
            + base.base.readMore(
                (queries.count - length) / stride, from: first + stride, length: length, stride: stride, tag: tag &+ 1)
    }

    // MARK: Outcomes

    /// Takes the outcomes that have arrived, and returns how many. A reply's memory is valid only within `body`.
    @discardableResult @inlinable @inline(__always)
    public mutating func collect(_ body: (UInt64, Client.Outcome) -> Void) -> Int {
        collectWithPositions { tag, outcome, _ in body(tag, outcome) }
    }

    /// The same, with the position of each command and read that has a reply.
    @discardableResult @inlinable @inline(__always)
    public mutating func collectWithPositions(_ body: (UInt64, Client.Outcome, CommandPosition?) -> Void) -> Int {
        base.mayHaveOutcomes ? base.collectWithPositions(body) : 0
    }

    // MARK: The call

    /// When this call began, in nanoseconds of the monotonic clock.
    public var now: UInt64 { turn.now }
    /// Whether the agent's descriptor is readable. If it still is after this call, another call follows.
    public var isReadable: Bool { turn.isReadable }
    /// Whether no call follows, since the agent was stopped or its replica has ended. `collect` then returns every tag that is left.
    public var isLastCall: Bool { turn.isLast }
    /// Whether a batch leaves right after this call, and is not full yet. It is only ever true while ``wantsRoom`` is set.
    public var hasRoom: Bool { turn.isOffer && !base.port.hasFullBuffer }
    /// Whether the replica takes no commands now, for example without a quorum. No room comes meanwhile, and a submission throws the reason.
    public var isRefusing: Bool { base.port.refusal != nil }
    /// While this is set, the agent also gets a call whenever a batch can leave. An agent with a backlog then submits nothing that has to wait.
    public var wantsRoom: Bool {
        get { turn.wantsRoom }
        set { turn.wantsRoom = newValue }
    }
    /// Clear it while the agent takes no input, or a readable descriptor keeps the reactor busy.
    public var watchesDescriptor: Bool {
        get { turn.watchesDescriptor }
        set { turn.watchesDescriptor = newValue }
    }
    /// Asks for a call at this time at the latest, on the clock of ``now``. It replaces an earlier request.
    public mutating func callAgain(at time: UInt64) { turn.dueAt = time }
    /// Ends the agent. One last call follows.
    public mutating func stop() { turn.wantsEnd = true }
}

extension Client {
    /// False in most calls of an agent.
    @usableFromInline package var mayHaveOutcomes: Bool { outstanding > 0 && (port.hasReplies || port.isClosed) }
}

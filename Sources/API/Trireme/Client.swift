// The fast way to a replica: submit and poll, without allocation, for one thread.
import CTrireme
import TriremeRuntime

/// Submits commands and reads to one replica and takes the replies.
///
/// For one thread at a time; it can move to another one. ``send(_:tag:_:)-(RawSpan,_,_)`` copies the command once, into the batch that leaves next.
/// Each tag comes back exactly once with its ``Outcome``: those of commands in their order, and those of reads in theirs.
/// A client that was made with ``ReplyDurability/quorumPlus(_:)`` gets them once so many more members hold the commands.
///
/// A client keeps its replica running, as a reference to ``Replica`` does. When the replica ends all the same, what is unanswered has an
/// unknown outcome: it may have been executed or not (``TriremeError/Code/outcomeUnknown``).
///
/// ```swift
/// var client = try replica.client()
/// client.send(command.span.bytes, tag: 42) { tag, outcome in print(tag, outcome) }
/// client.collectAll { tag, outcome in print(tag, outcome) }
/// ```
public struct Client: ~Copyable, @unchecked Sendable {
    @usableFromInline var base: PortClient
    package var port: ClientPort { base.port }
    /// Most bytes of a query, and of a command that travels in one piece.
    private let largest: Int
    let limits: Limits
    /// The cluster of its replica.
    public let cluster: ClusterID
    /// The replica, which runs as long as this client is there.
    private let replica: AnyObject?
    /// Told when a poll has had no closure for a tag.
    private let onDroppedTags: (@Sendable () -> Void)?
    /// Commands and reads that were submitted and not answered yet.
    public var outstanding: Int { base.outstanding }

    /// What the configuration allows it.
    package struct Limits: Sendable {
        var commandBytes: Int
        var sessions = Configuration.Sessions()
        package init(_ configuration: Configuration) {
            (commandBytes, sessions) = (configuration.maximumCommandBytes, configuration.sessions)
        }
        package init(commandBytes: Int) { self.commandBytes = commandBytes }
    }

    /// What a client may have unanswered unless it is told otherwise: small commands then fill the default window of batches.
    package static let defaultOutstanding = 16_384
    /// The tags take 24 bytes each.
    static let outstandingRange = 1...1 << 24

    package init(
        port: ClientPort, capacity: Int, largestCommandBytes: Int, limits: Limits? = nil, expectedBytes: Int = .max,
        cluster: ClusterID = ClusterID(high: 0, low: 0),
        keeping replica: AnyObject? = nil,
        onDroppedTags: (@Sendable () -> Void)? = nil
    ) {
        self.onDroppedTags = onDroppedTags
        largest = largestCommandBytes
        self.limits = limits ?? Limits(commandBytes: largestCommandBytes)
        self.cluster = cluster
        self.replica = replica
        base = PortClient(port: port, capacity: capacity, expectedBytes: expectedBytes)
    }
    deinit { base.leave() }

    // MARK: Submitting

    /// Submits one command.
    ///
    /// - Parameters:
    ///   - command: its bytes; copied before the call returns.
    ///   - tag: comes back with the reply.
    /// - Throws: ``TriremeError/Code/overloaded`` when as many commands are outstanding as may be (fewer after long or late replies), or no buffer is free: poll and
    ///   try again. ``TriremeError/Code/commandTooLarge`` beyond ``Configuration/maximumCommandBytes``. ``TriremeError/Code/diskFull`` while the
    ///   replica's log has no room, since its disk is full. ``TriremeError/Code/damagedLog`` while the
    ///   replica can execute nothing, since something that comes before this command is lost. ``TriremeError/Code/unavailable`` while it
    ///   gets nothing decided. ``TriremeError/Code/stopped`` when the
    ///   replica has ended.
    ///
    /// Cost: one copy and one compare-and-swap; about 20 ns for 64 bytes. A command that no batch holds costs an allocation and one more copy.
    public mutating func submit(_ command: borrowing RawSpan, tag: UInt64) throws(TriremeError) {
        try command.withUnsafeBytes { (bytes) throws(TriremeError) in try submit(bytes, tag: tag) }
    }

    /// Submits one command that lies in memory of one's own: see ``submit(_:tag:)-(RawSpan,_)``.
    public mutating func submit(_ command: UnsafeRawBufferPointer, tag: UInt64) throws(TriremeError) {
        try check(command.count)
        if let refusal = base.submit(command, tag: tag) { throw TriremeError(refusal) }
    }

    /// Submits commands of one length that lie one after another, such as those of one datagram.
    ///
    /// - Parameters:
    ///   - commands: whole commands; copied before the call returns.
    ///   - length: bytes of each.
    ///   - tag: comes back with the first one's reply, the next number with the second one's, and so on.
    /// - Returns: how many were submitted, from the first on. Submit the others after a poll.
    /// - Throws: as ``submit(_:tag:)-(RawSpan,_)``, when none was submitted; ``TriremeError/Code/invalidArgument`` when the bytes are no whole
    ///   commands.
    ///
    /// Cost: one copy, and one compare-and-swap for all that go into the same batch, if their length is at least 8 and a multiple of 4.
    public mutating func submit(
        _ commands: borrowing RawSpan, each length: Int, tag: UInt64
    ) throws(TriremeError) -> Int {
        try commands.withUnsafeBytes { (bytes) throws(TriremeError) in try submit(bytes, each: length, tag: tag) }
    }

    /// Submits commands that lie in memory of one's own: see ``submit(_:each:tag:)-(RawSpan,_,_)``.
    public mutating func submit(
        _ commands: UnsafeRawBufferPointer, each length: Int, tag: UInt64
    ) throws(TriremeError) -> Int {
        try check(commands.count, each: length)
        let (taken, refusal) = base.submit(commands, each: length, tag: tag)
        if let refusal { throw TriremeError(refusal) }
        return taken
    }

    func check(_ bytes: Int, each length: Int) throws(TriremeError) {
        guard length > 0, bytes % length == 0 else {
            throw .notWhole(bytes: bytes, each: length)
        }
        try check(length)
    }
    func check(_ bytes: Int) throws(TriremeError) {
        guard bytes <= limits.commandBytes else {
            throw TriremeError(
                .commandTooLarge,
                "a command of \(bytes) bytes was submitted; maximumCommandBytes is \(limits.commandBytes): split it, or raise that"
            )
        }
    }
    func check(queryBytes bytes: Int) throws(TriremeError) {
        guard bytes <= largest else {
            throw TriremeError(
                .commandTooLarge,
                "a query of \(bytes) bytes was submitted; one batch holds at most \(largest): split it, or submit it as a command"
            )
        }
    }

    /// Submits one command. While the replica is overloaded the thread sleeps until there is room.
    ///
    /// - Parameter reply: takes replies that arrive meanwhile. Commands without a reply are dropped: ``send(_:tag:_:)-(RawSpan,_,_)`` reports those too.
    /// - Throws: as ``submit(_:tag:)-(RawSpan,_)``, but never `overloaded`.
    public mutating func submitWaiting(
        _ command: borrowing RawSpan, tag: UInt64, _ reply: (UInt64, UnsafeRawBufferPointer) -> Void
    ) throws(TriremeError) {
        try command.withUnsafeBytes { (bytes) throws(TriremeError) in try submitWaiting(bytes, tag: tag, reply) }
    }

    /// Submits one command that lies in memory of one's own: see ``submitWaiting(_:tag:_:)-(RawSpan,_,_)``.
    public mutating func submitWaiting(
        _ command: UnsafeRawBufferPointer, tag: UInt64, _ reply: (UInt64, UnsafeRawBufferPointer) -> Void
    ) throws(TriremeError) {
        while true {
            do {
                return try submit(command, tag: tag)
            } catch {
                guard error.code == .overloaded else { throw error }
                if poll(reply) == 0 { awaitRoom() }
            }
        }
    }
    /// Sleeps until a buffer is free, or something else has happened.
    @usableFromInline func awaitRoom() {
        // With as many outstanding as may be, a free buffer does not help.
        let isFull = base.isFull
        _ = port.sleep(until: .max, wantsBuffer: !isFull) {
            port.hasReplies || !isFull && port.hasBuffer || port.refusal != nil
        }
    }

    /// Reads that were given up still take room while a stuck thread has them. Nothing announces the end of that.
    func awaitReadRoom() {
        _ = port.sleep(until: trm_monotonic_nanoseconds() + 1_000_000, wantsBuffer: false) { port.isClosed }
    }

    // MARK: Replies

    /// Sleeps until ``poll(limit:unknown:refused:_:)`` finds something. The thread uses no processor meanwhile, so a task should not call
    /// this: it has ``Replica/submit(_:id:deadline:durability:whenFull:timeout:)``.
    ///
    /// - Parameter limit: how long at most; `nil`: as long as it takes.
    /// - Returns: whether there is something to poll. `false` when the time is up, and at once when nothing is outstanding.
    /// - Throws: ``TriremeError/Code/outcomeUnknown`` when the replica has ended and answers nothing more.
    @discardableResult
    public mutating func wait(atMost limit: Duration? = nil) throws(TriremeError) -> Bool {
        guard outstanding > 0 else { return false }
        var deadline = UInt64.max
        if let limit { deadline = trm_monotonic_nanoseconds() + limit.wholeNanoseconds }
        let hasNews = port.sleep(until: deadline, wantsBuffer: false) { port.hasReplies || port.isClosed }
        guard hasNews else { return false }
        // The last replies came before the end.
        guard port.hasReplies else { throw .endedUnderWay }
        return true
    }

    /// Takes replies that have arrived, in the order of submission. Never waits.
    ///
    /// - Parameters:
    ///   - limit: how many at most.
    ///   - unknown: takes the tags of commands whose outcome stays unknown though the replica lives: it fell behind so far that
    ///     it took over another one's state, in which they may be executed or not; or nothing was decided for too long; or the state
    ///     machine's reply was of no use.
    ///   - refused: takes the tags of commands that were not executed and will not be: they were submitted when the replica's log had
    ///     no room any more (``TriremeError/Code/diskFull``), or when something that comes before them was lost
    ///     (``TriremeError/Code/damagedLog``), or while nothing was decided (``TriremeError/Code/unavailable``).
    ///   - body: the command's tag and its reply, whose memory is valid only during the call.
    /// - Returns: how many there were.
    @discardableResult @inlinable @inline(__always)
    public mutating func poll(
        limit: Int = .max, unknown: (UInt64) -> Void, refused: (UInt64) -> Void,
        _ body: (UInt64, UnsafeRawBufferPointer) -> Void
    ) -> Int {
        base.poll(limit: limit) { tag, outcome in
            switch outcome {
            case .executed(let reply): body(tag, reply)
            case .unknown: unknown(tag)
            case .refused: refused(tag)
            }
        }
    }

    /// Takes replies, and drops the tags of commands without one. The replica logs that once. Prefer ``collect(limit:waitingAtMost:_:)``.
    @discardableResult @inlinable @inline(__always)
    public mutating func poll(limit: Int = .max, _ body: (UInt64, UnsafeRawBufferPointer) -> Void) -> Int {
        var hasDropped = false
        defer { if hasDropped { noteDroppedTags() } }
        return poll(limit: limit, unknown: { _ in hasDropped = true }, refused: { _ in hasDropped = true }, body)
    }
    /// Drops the tags of refused commands only.
    @discardableResult @inlinable @inline(__always)
    public mutating func poll(
        limit: Int = .max, unknown: (UInt64) -> Void, _ body: (UInt64, UnsafeRawBufferPointer) -> Void
    ) -> Int {
        var hasDropped = false
        defer { if hasDropped { noteDroppedTags() } }
        return poll(limit: limit, unknown: unknown, refused: { _ in hasDropped = true }, body)
    }
    /// Drops the tags of commands with an unknown outcome only.
    @discardableResult @inlinable @inline(__always) @_disfavoredOverload
    public mutating func poll(
        limit: Int = .max, refused: (UInt64) -> Void, _ body: (UInt64, UnsafeRawBufferPointer) -> Void
    ) -> Int {
        var hasDropped = false
        defer { if hasDropped { noteDroppedTags() } }
        return poll(limit: limit, unknown: { _ in hasDropped = true }, refused: refused, body)
    }
    @usableFromInline func noteDroppedTags() { onDroppedTags?() }

    /// Whether the replica has ended: ``outstanding`` commands then have an unknown outcome, once a last
    /// ``poll(limit:unknown:refused:_:)`` found nothing more.
    public var isStopped: Bool { port.isClosed }
}

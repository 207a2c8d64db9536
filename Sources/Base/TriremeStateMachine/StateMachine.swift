// What a service implements: the far end of a command's way. Called by the thread that executes, never by two at once.

/// A deterministic state machine: the part of a service that is replicated.
///
/// Every replica applies the same commands in the same order, so that every replica has the same state. For that to hold an
/// implementation looks at nothing but its own state and the batch: no clock (``CommandBatch/timestamp`` is the agreed
/// time), no randomness, no other input, no iteration over a `Dictionary` or `Set` (their order differs between processes).
///
/// A replica calls its state machine from one thread. Dispatch is once per batch: ``apply(_:replies:)`` goes through
/// the commands with ``CommandBatch/forEach(replies:_:)``. Within it, allocation, locks and reference counting are what costs; a type that
/// owns its memory may be noncopyable.
///
/// ```swift
/// struct Sum: StateMachine {
///     var total: UInt64 = 0
///
///     mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
///         batch.forEach(replies: &replies) { command, reply in
///             if command.byteCount >= 8 { total &+= command.load(UInt64.self, at: 0) }
///             reply.append(total)
///         }
///     }
///     func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(total) }
///     mutating func restore(from reader: inout SnapshotReader) throws { total = try reader.read(UInt64.self) }
///     var digest: UInt64 { total }
/// }
/// ```
public protocol StateMachine: ~Copyable {
    /// Executes every command of `batch` in order and writes one reply for each.
    ///
    /// Commands come from clients: a malformed one must be answered (or ignored) the same way everywhere, never trap.
    ///
    /// - Parameters:
    ///   - batch: the commands; its memory is valid only during the call.
    ///   - replies: takes one reply for each command, in order. It stores nothing when this replica has no use for them
    ///     (``ReplyWriter/isWanted``); the state must not depend on that.
    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter)

    /// Answers reads from the state as it is, with one reply for each query. Only the replica that was asked calls this, between two batches,
    /// and nothing is logged.
    ///
    /// ```swift
    /// func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
    ///     queries.forEach(replies: &replies) { _, reply in reply.append(total) }
    /// }
    /// ```
    ///
    /// The queries' ``CommandBatch/timestamp`` is the time of the last decision, which is old in an idle cluster. If an answer depends on it,
    /// say until when it holds: ``ReplyWriter/expires(at:)``. A query may be answered more than once, and only the last answer counts.
    ///
    /// Without this method, the replica refuses reads.
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter)

    /// The agreed time, in microseconds since 1970, at which ``fire(at:)`` is due next; `nil` for never. ``Timers`` keeps any number of them.
    ///
    /// It must follow from the state alone, also after a restore. The replica reads it after every batch, so it has to be quick.
    var nextTimer: UInt64? { get }

    /// Does what has become due. Every replica calls it at the same place: before the first batch whose time has reached ``nextTimer``. An idle
    /// cluster orders a batch for that.
    ///
    /// It is called once before a batch at most. If ``nextTimer`` is still due afterwards, it is called again before the next batch. So it may
    /// leave a part of much work for later.
    mutating func fire(at moment: Moment)

    /// Implement this in place of ``fire(at:)`` to emit events.
    mutating func fire(at moment: Moment, events: inout EventWriter)

    /// Tells that a session has ended. None of its commands is executed after this. Each partition is told, also of sessions that it never saw.
    ///
    /// - Parameter session: as in ``CommandContext/session``.
    mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment)

    /// Implement this in place of ``sessionEnded(_:reason:at:)`` to emit events.
    mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment, events: inout EventWriter)

    /// Writes the whole state at once. Called between batches; execution stands still meanwhile, and the bytes are kept in memory
    /// until they are written. A state that is too large for that is written in pieces: ``beginSnapshot(to:)``.
    ///
    /// - Throws: any error. The replica warns and tries again; it refuses commands once its log is full.
    func snapshot(to writer: inout SnapshotWriter) throws

    /// Replaces the whole state by what ``snapshot(to:)`` wrote, perhaps on another replica.
    ///
    /// - Throws: what the reader throws, or an error of its own for bytes that are no such state. The replica then stops;
    ///   the state may be left half-way.
    mutating func restore(from reader: inout SnapshotReader) throws

    /// The newest version of its own behaviour that this program has: a whole number from 1 on.
    ///
    /// Raise it with each change after which the same commands would lead to another state, other replies or another snapshot. Until all
    /// members run the new program, each of them gets batches of the version in force (``CommandBatch/version``) and must execute them
    /// as the old program did. Then an entry of the order switches all of them at the same command. 1 unless you say otherwise.
    var newestVersion: Int { get }

    /// The oldest version whose behaviour this program still has; 1 unless you say otherwise.
    ///
    /// A replica executes nothing under an older one. It takes another member's snapshot instead, or ends and says why.
    var oldestCodeVersion: Int { get }

    /// Called once for each version from 2 on, when it comes into force: at the same place in the order at every replica. It must be
    /// deterministic. If you wrap a `ServiceMachine`, pass this call on.
    mutating func migrateState(toVersion version: Int)

    /// A number that replicas compare after the same slot to see that their states agree (`ReplicaStatus.divergence`).
    ///
    /// Keep it up to date in ``apply(_:replies:)``. One that walks the state pauses execution, and is read so rarely that it takes 1 % of a
    /// processor at most; differences then show later. It must be the same after a snapshot was restored, in every process, and in every program
    /// that executes the same version. So do not use `Hasher` or `hashValue`.
    var digest: UInt64 { get }

    // MARK: Large states

    /// Begins a snapshot of the state as it is now; commands are applied while it is written.
    ///
    /// What is written from here on, by this call and by ``continueSnapshot(to:budgetBytes:)``, must be the state of this moment
    /// whatever is applied meanwhile. Three ways lead there:
    ///
    /// - *Pre-images*: go through the state with a cursor; a command that changes something which the cursor has not reached
    ///   first sets the old value aside (``snapshotBacklogBytes``), and the next piece begins with what was set aside. The order of
    ///   the elements in a snapshot is the state machine's own affair.
    /// - *Persistent structures*: trees whose nodes are never changed in place. The snapshot keeps the old root.
    /// - *Copies*: where copying the state takes less than a few milliseconds, copy it here and write the copy. The system can do
    ///   that lazily: a child process (`fork`) keeps the old pages; it must then hand the bytes back through shared memory. The
    ///   child holds none of the replica's ports and locks, and must not use the replica.
    ///
    /// The default writes everything at once through ``snapshot(to:)``.
    ///
    /// - Returns: whether that was everything.
    /// - Throws: as ``snapshot(to:)``. ``endSnapshot()`` follows.
    mutating func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress

    /// Writes the next piece, about `budgetBytes` of it (more where one element is larger). Called between batches, often; a
    /// piece should take a few hundred microseconds.
    ///
    /// - Returns: whether that was the last piece.
    mutating func continueSnapshot(to writer: inout SnapshotWriter, budgetBytes: Int) throws -> SnapshotProgress

    /// The snapshot was written whole, or is given up: what was kept for it may go.
    mutating func endSnapshot()

    /// Bytes set aside for the running snapshot by commands since the last piece. Beyond 8 MiB the replica writes without
    /// pauses; beyond 64 MiB it applies nothing until some are written, so that memory stays bounded.
    var snapshotBacklogBytes: Int { get }

    /// Begins to replace the whole state; what is there may go.
    mutating func beginRestore() throws

    /// Takes what it can use of the next piece, in whole elements, and leaves the rest unread: it comes again in front of the
    /// piece after it. With ``SnapshotReader/isLast`` nothing follows, and nothing may be left.
    ///
    /// The default waits for the last piece and then hands everything to ``restore(from:)``.
    mutating func continueRestore(from reader: inout SnapshotReader) throws

    /// Everything was read: the place to check the whole.
    mutating func endRestore() throws

    /// For a state that lives on disk: snapshots then include its files, and ``snapshot(to:)`` writes only small values. Always return the same.
    var stateFiles: (any StateFiles)? { get }

    /// Connects a typed service to the cluster's schema. Leave it to the default, or pass on that of a `ServiceMachine` which you wrap.
    var schemaLink: AnyObject? { get }

    /// How a typed service fires some of its due timers, and returns whether more are left. ``fire(at:events:)`` follows. Leave it to the default.
    @_documentation(visibility: internal)
    mutating func fireSome(at moment: Moment, events: inout EventWriter) -> Bool

    /// How a typed service lets other threads write and digest its state. Leave it to the default.
    @_documentation(visibility: internal)
    func frozenCopy() -> AnyObject?
}

/// Whether a snapshot has more to write.
public enum SnapshotProgress: Sendable {
    /// More is to come: the replica calls ``StateMachine/continueSnapshot(to:budgetBytes:)``.
    case unfinished
    /// The whole state is written.
    case finished
}

extension StateMachine where Self: ~Copyable {
    /// By default, the replica refuses reads.
    public func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) { replies.refuseReads() }
    /// By default, no timer is set.
    public var nextTimer: UInt64? { nil }
    /// By default, nothing happens when a timer is due.
    public mutating func fire(at moment: Moment) {}
    /// By default, the end of a session changes nothing.
    public mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment) {}
    /// By default, it calls ``fire(at:)`` and emits no events.
    public mutating func fire(at moment: Moment, events: inout EventWriter) { fire(at: moment) }
    /// By default, it calls ``sessionEnded(_:reason:at:)`` and emits no events.
    public mutating func sessionEnded(
        _ session: UInt64, reason: SessionEnd, at moment: Moment, events: inout EventWriter
    ) { sessionEnded(session, reason: reason, at: moment) }
    /// By default, the state machine has only version 1.
    public var newestVersion: Int { 1 }
    /// By default, the state machine still has all its versions.
    public var oldestCodeVersion: Int { 1 }
    /// By default, a new version leaves the state as it is.
    public mutating func migrateState(toVersion version: Int) {}
    /// By default, ``snapshot(to:)`` writes the whole state in one call.
    public mutating func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress {
        try snapshot(to: &writer)
        return .finished
    }
    /// By default, nothing is left to write.
    public mutating func continueSnapshot(
        to writer: inout SnapshotWriter, budgetBytes: Int
    ) throws -> SnapshotProgress { .finished }
    /// By default, there is nothing to release after a snapshot.
    public mutating func endSnapshot() {}
    /// By default 0: the state machine keeps nothing aside for a snapshot.
    public var snapshotBacklogBytes: Int { 0 }
    /// By default, a restore needs no preparation.
    public mutating func beginRestore() throws {}
    /// By default, it waits for the last piece, and then ``restore(from:)`` reads the whole snapshot.
    public mutating func continueRestore(from reader: inout SnapshotReader) throws {
        if reader.isLast { try restore(from: &reader) }
    }
    /// By default, nothing is left to do after the last piece.
    public mutating func endRestore() throws {}
    /// By default, the state is in memory.
    public var stateFiles: (any StateFiles)? { nil }
    /// By default, the state machine has no types that a cluster could compare.
    public var schemaLink: AnyObject? { nil }
    /// By default, one call does all that is due.
    @_documentation(visibility: internal)
    public mutating func fireSome(at moment: Moment, events: inout EventWriter) -> Bool { false }
    /// By default, only the thread that executes reads the state.
    @_documentation(visibility: internal)
    public func frozenCopy() -> AnyObject? { nil }
}

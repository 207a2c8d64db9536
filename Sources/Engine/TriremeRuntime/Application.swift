// The state machine above an engine, and what it reports.
import TriremeCore
import TriremeStateMachine

/// The state machine as the engine sees it: one call per batch. No requirement has a default, so a type cannot forget one.
public protocol Application: AnyObject {
    /// From here on batches are executed, and snapshots written and restored, as this version of the state machine does it.
    func use(version: UInt16)
    /// From here on timers fire, and snapshots are laid out, as this cluster version says.
    func use(level: UInt8)
    /// The directory's history. The engine calls this before it restores a snapshot, and again once a new directory has its history.
    func use(history: ClusterHistory)
    /// Hash of the state, for comparing replicas. It waits for batches that other threads execute.
    var stateDigest: UInt64 { get }
    /// Of the sessions, after all batches that it was given; 0 below ``Versions/sessionDigestLevel``. It costs nothing to ask.
    var sessionDigest: UInt64 { get }

    /// Begins a snapshot of the state of this moment, between two slots. Execution goes on while it is written.
    func beginSnapshot() throws
    /// Puts the next bytes of it into `memory`. Returns how many, and whether they were the last.
    func continueSnapshot(into memory: UnsafeMutableRawBufferPointer) throws -> (bytes: Int, isFinished: Bool)
    /// The snapshot is over: it was written whole, or is given up.
    func endSnapshot()
    /// Bytes that execution has set aside for the snapshot and that ``continueSnapshot(into:)`` gives first.
    var snapshotBacklogBytes: Int { get }
    /// Bytes of the feeds' entries: that a snapshot would have now, and that the last durable or restored one has. The log's length says
    /// nothing of them.
    var snapshotEntryBytes: (next: UInt64, former: UInt64) { get }
    /// The next snapshot has none of the feeds' entries, since the disk has no room for them.
    func omitEntriesFromSnapshot()
    /// The snapshot that was begun last is durable.
    func snapshotBecameDurable()
    /// What the next snapshot may have, as far as the application can tell without writing one; 0 where it cannot.
    var estimatedStateBytes: UInt64 { get }
    /// The longest that execution has waited for one of these calls, in nanoseconds; 0 where nobody measures.
    var longestSnapshotPause: UInt64 { get }

    /// Begins to replace the state by a snapshot of this slot, perhaps another replica's.
    func beginRestore(slot: UInt64) throws
    /// The next bytes of it, in order; the state is whole after the last.
    func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) throws

    /// Whether another thread still works on the last piece. The next one follows when it is done.
    ///
    /// - Parameter waits: at a start, where the caller has nothing else to do.
    func isRestoringBeside(waits: Bool) throws -> Bool
    /// A start has found no snapshot, so nothing is restored.
    func beginWithoutSnapshot() throws
    /// Set once the state machine has ended its replica. Nothing is executed after that.
    var failure: Sentence? { get }

    /// The next `count` own batches, in the order of sealing, were executed by others and came with a snapshot: nobody here has
    /// their replies.
    func skipOwn(batches count: Int)
    /// Execution passes over a batch of this slot: a lost one, on the operator's word, or one that does not expand.
    func skipLost(in slot: UInt64, lane: ReplicaID)
    /// The replica's trust in its state has changed. Consumers of the feeds wait or are refused as its clients are.
    func tell(_ trust: StateTrust)
    /// The digest with the sum of the events, on this thread.
    func digestNow() -> TimedDigest
    /// A turn has ended: consumers of the feeds that have news are woken, once.
    func executionTurnEnded()
    /// Whether a consumer of the feeds waits for news.
    var hasSubscribers: Bool { get }
    /// When work that is in progress needs the next turn, even if nothing else does; `UInt64.max` for never.
    var nextTurnAt: UInt64 { get }

    /// `nil`: notes mean nothing to this application. Asked once.
    var schemaKeeper: (any SchemaKeeper)? { get }
    /// `nil`: this application has no files of feeds.
    var feedKeeper: (any FeedKeeper)? { get }
    /// `nil`: its state is in memory.
    var snapshotFiles: SnapshotFiles? { get }

    /// Answers reads from the state after every batch that was handed over. `sink` gets the answers in this call, or in a later one if other
    /// threads execute.
    func answer(_ reads: ReadBatch, to sink: any AnswerSink)
    var hasRoomForReads: Bool { get }
    /// The place of such a read, in a slot that execution has begun and not finished.
    func placeOfRead(within slot: UInt64) -> OrderPosition

    // MARK: Execution by other threads

    /// Executes the next batch, and answers the clients of an own one. Or hands it to other threads: then the answer is false, and the payload stays as it is until
    /// ``takeExecuted()`` has counted the batch.
    func execute(_ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool)
        -> Bool
    /// The same for an empty batch, which only fires the timers that are due.
    func executeEmpty(_ batch: BatchDescriptor, slot: UInt64, timestamp: UInt64) -> Bool
    /// The agreed time from which a batch would fire a timer or end a session. `UInt64.max` for none, and while other threads have batches.
    var nextTimer: UInt64 { get }
    /// How batches are executed at present.
    var execution: ExecutionReport { get }
    /// Whether one more batch can be executed or handed over.
    var hasRoom: Bool { get }
    /// Whether the last batch waits behind timers that take several turns. It counts as handed over, and its slot may not end yet.
    var isFiring: Bool { get }
    /// Rises while many timers fire before one batch, on whichever thread.
    var timerPortions: UInt64 { get }
    /// Batches that were executed since the last call, of those that were handed to other threads, oldest first. Their clients are answered.
    func takeExecuted() -> Int
    /// Whether ``takeExecuted()`` would find any: asked before the reactor sleeps.
    var hasExecuted: Bool { get }
    /// Another thread makes the next bytes of the snapshot ready, and wakes the reactor then, unless ``nextTurnAt`` says when to look.
    var awaitsSnapshot: Bool { get }
    /// The digest of the state after every batch that was handed over. `nil`: other threads compute it at that place in the order, and
    /// ``takeDigest()`` gives it later.
    func beginDigest() -> TimedDigest?
    /// The oldest of those, once it is there.
    func takeDigest() -> TimedDigest?
    /// Whether another thread works on a slow digest.
    var isDigesting: Bool { get }
    /// ``stateDigest`` right after a restore. `nil`: another thread computes it, so ask again soon.
    func restoredDigest() -> UInt64?
    /// Called ten times a second on the reactor's thread: may give batches to other threads from here on, or to fewer. Returns a line for the
    /// log when it does.
    func reviewExecution(now: UInt64) -> String?
    /// Nothing more is executed, and no thread reads a batch any more.
    func end()
}

/// A digest, and the processor time that it took.
public struct TimedDigest: Sendable, Equatable {
    public var value: UInt64
    public var nanoseconds: UInt64
    /// See ``SlotDigest/events``.
    public var events: UInt64 = 0
    public init(_ value: UInt64, nanoseconds: UInt64 = 0) {
        self.value = value
        self.nanoseconds = nanoseconds
    }
}

/// How a replica executes its commands.
public struct ExecutionReport: Sendable, Equatable {
    /// Parts of the state that execute side by side, the same number at every replica.
    public var partitions = 1
    /// Threads beside the reactor that execute; 0: the reactor does.
    public var threads = 0
    /// Times that such a thread was woken.
    public var wakeUps: UInt64 = 0
    /// Time that commands took to execute, summed over the threads, and how many were timed.
    public var busyNanoseconds: UInt64 = 0
    public var timedCommands: UInt64 = 0
    /// Calls of the state machine's `fire(at:)`, over all partitions.
    public var timersFired: UInt64 = 0
    public var envelopes = EnvelopeCounts()
    public var feeds = FeedCounts()
    public var locks: LockCounts = LockCounts()
    public init() {}
}

/// What the feeds have at this replica.
public struct FeedCounts: Sendable, Equatable {
    /// Emitted since its start.
    public var events: UInt64 = 0
    public var eventBytes: UInt64 = 0
    public var commandBytes: UInt64 = 0
    public var holds: UInt64 = 0
    /// It lacks kept entries that another member may still give.
    public var isCopying: Bool = false
    public init() {}
}

/// What sessions, deadlines and large commands have done at this replica. The first three are of this moment; the others count since its start.
public struct EnvelopeCounts: Sendable, Equatable {
    public var sessions: UInt64 = 0
    /// That of the member at which the last session was opened; 0 before the first one.
    public var sessionsMaximum: UInt64 = 0
    public var keptReplyBytes: UInt64 = 0
    public var sessionsExpired: UInt64 = 0
    /// Sessions that were not opened, since the table was full.
    public var sessionsRefused: UInt64 = 0
    /// Copies of commands that were executed before.
    public var retries: UInt64 = 0
    /// Replies that were not kept, because of a limit.
    public var repliesDropped: UInt64 = 0
    /// Commands that came after their deadline.
    public var commandsExpired: UInt64 = 0
    public var largeCommands: UInt64 = 0
    public init() {}

    /// What an operator has to hear once nine tenths of the table are taken; `nil` below that.
    public static func warning(sessions: UInt64, of maximum: UInt64) -> String? {
        guard maximum > 0, sessions * 10 >= maximum * 9 else { return nil }
        return
            "sessions: \(sessions) of \(maximum) are open, and at that limit a new one is refused: let clients close their "
            + "sessions, or raise sessions.maximum at every member"
    }
}

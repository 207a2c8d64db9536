// The two neighbours of an engine: the state machine above it and the source of own commands.
import TriremeCore
import TriremeStateMachine

/// The state machine as the engine sees it: one call per batch.
public protocol Application: AnyObject {
    /// Executes a batch's commands in order. For an own batch the clients are answered.
    func apply(_ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool)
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

    /// Begins to replace the state by a snapshot, perhaps another replica's.
    func beginRestore() throws
    /// The same with the snapshot's slot, which the feeds need. The engine calls this one.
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

    /// Executes the next batch, or hands it to other threads: then the answer is false, and the payload stays as it is until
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

/// What sessions, deadlines and large commands have done at this replica. The first two are of this moment; the others count since its start.
public struct EnvelopeCounts: Sendable, Equatable {
    public var sessions: UInt64 = 0
    public var keptReplyBytes: UInt64 = 0
    public var sessionsExpired: UInt64 = 0
    /// Copies of commands that were executed before.
    public var retries: UInt64 = 0
    /// Replies that were not kept, because of a limit.
    public var repliesDropped: UInt64 = 0
    /// Commands that came after their deadline.
    public var commandsExpired: UInt64 = 0
    public var largeCommands: UInt64 = 0
    public init() {}
}

extension Application {
    public func use(version: UInt16) {}
    public func use(level: UInt8) {}
    public func use(history: ClusterHistory) {}
    public var schemaKeeper: (any SchemaKeeper)? { nil }
    public var feedKeeper: (any FeedKeeper)? { nil }
    public var snapshotFiles: SnapshotFiles? { nil }
    public func isRestoringBeside(waits: Bool) throws -> Bool { false }
    public func beginWithoutSnapshot() throws {}
    public var failure: Sentence? { nil }
    public var snapshotEntryBytes: (next: UInt64, former: UInt64) { (0, 0) }
    public func omitEntriesFromSnapshot() {}
    public func snapshotBecameDurable() {}
    public func beginRestore(slot: UInt64) throws { try beginRestore() }
    public func skipLost(in slot: UInt64, lane: ReplicaID) {}
    public func tell(_ trust: StateTrust) {}
    public func digestNow() -> TimedDigest { TimedDigest(stateDigest) }
    public func executionTurnEnded() {}
    public var hasSubscribers: Bool { false }
    public var nextTurnAt: UInt64 { .max }
    public func executeEmpty(_ batch: BatchDescriptor, slot: UInt64, timestamp: UInt64) -> Bool { true }
    public var nextTimer: UInt64 { .max }
    public var longestSnapshotPause: UInt64 { 0 }
    public var estimatedStateBytes: UInt64 { 0 }
    public func execute(
        _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
    ) -> Bool {
        apply(batch, payload: payload, slot: slot, timestamp: timestamp, isOwn: isOwn)
        return true
    }
    public var execution: ExecutionReport { ExecutionReport() }
    public var hasRoom: Bool { true }
    public var isFiring: Bool { false }
    public var timerPortions: UInt64 { 0 }
    public var hasRoomForReads: Bool { true }
    public func placeOfRead(within slot: UInt64) -> OrderPosition { .end(of: slot) }
    public func answer(_ reads: ReadBatch, to sink: any AnswerSink) {
        preconditionFailure("a gateway has reads, and the application answers none")
    }
    public func takeExecuted() -> Int { 0 }
    public var hasExecuted: Bool { false }
    public var awaitsSnapshot: Bool { false }
    public var sessionDigest: UInt64 { 0 }
    public func beginDigest() -> TimedDigest? { TimedDigest(stateDigest) }
    public func takeDigest() -> TimedDigest? { nil }
    public var isDigesting: Bool { false }
    public func restoredDigest() -> UInt64? { stateDigest }
    public func reviewExecution(now: UInt64) -> String? { nil }
    public func end() {}
}

/// An own batch to be sealed: a buffer of class `own` whose payload is filled and which is held as `filling`.
public struct Submission {
    public var buffer: UInt32
    public var payloadBytes: Int
    public var count: Int
    /// Bytes of each command, or 0 when each carries its own length.
    public var stride: Int
    public var form: BatchForm
    var hasLocalDeadlines = false
    /// Its replies wait until more members hold it than a quorum.
    package var awaitsCopies: Bool = false
    var isOfAgent: Bool = false
    /// Of the payload before it was compressed; `nil`: it is not.
    package var originalBytes: Int?
    var isEmpty: Bool { count == 0 && (form == .plain || form == .note) }
    public init(buffer: UInt32, payloadBytes: Int, count: Int, stride: Int, form: BatchForm = .plain) {
        self.form = form
        self.buffer = buffer
        self.payloadBytes = payloadBytes
        self.count = count
        self.stride = stride
    }
}

/// Where own commands come from. Called on the reactor's thread.
public protocol Gateway: AnyObject {
    /// The next own batch: a full one, or with `mustSeal` a partial one too; nil when there is none. Takes its buffer from `pool`.
    func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission?
    /// Whether a poll would find nothing. If so, this has done all else that a poll does.
    func isEmpty(now: UInt64) -> Bool
    /// Since when a partial batch has been waiting (nanoseconds), if one is.
    var pendingSince: UInt64? { get }
    /// Whether something has come that no poll has seen: asked before the reactor sleeps.
    var hasWork: Bool { get }
    /// Whether a client has made room for replies that wait: asked before the reactor sleeps.
    var hasRepliesToMove: Bool { get }
    /// Whether a client has a command whose outcome is not in its ring yet.
    var hasWaitingClients: Bool { get }
    /// Requests that were refused because they would have waited too long.
    var refusedByOverload: UInt64 { get }
    /// Clients whose replies have come are woken, once each. It is called at the end of each turn, and earlier for a reply that should not wait.
    func turnEnded()
    /// The log takes no commands, since the disk has no room for the snapshot that would free it: clients hear so, and what waits to be
    /// sealed is refused. Told at every turn while it lasts, and once when it is over.
    func tell(diskIsFull: Bool)
    /// Commands cannot be executed, since something that comes before them is lost: clients hear so, what was submitted gets an outcome,
    /// and nothing more is taken. Told at every turn while it lasts, and once when it is over.
    func tell(isStoppedByDamage: Bool)
    /// Nothing of this replica's clients is decided: they hear so, what was sealed gets an outcome, which stays unknown, and nothing more is
    /// taken. Told at every turn while it lasts, and with nil once when it is over.
    func tell(standstill: Standstill?)
    /// Told at every turn, before the first poll.
    func tell(_ time: AgreedTime, now: UInt64)
    /// When the gateway wants to be polled again although nothing else happens; `UInt64.max` for never. Asked once a turn.
    func nextDue(now: UInt64) -> UInt64

    /// Own batches that were executed and whose replies wait until more members hold them (PROTOCOL §5).
    var batchesAwaitingCopies: Int { get }
    /// Whether clients put commands in from threads of their own; it never changes. Another turn costs less than being woken up by them.
    var isFedByThreads: Bool { get }
    /// While any wait, at the end of every turn: how far the own lane lies on how many members.
    func copied(_ reach: CopyReach)
    /// The engine has sealed a batch without commands. It takes a sequence of the own lane, and is never reported as executed.
    func sealedEmptyBatch()

    /// Its clients' reads; `nil` where none ever reads. Asked once.
    var readQueues: ReadQueues? { get }
    /// The clients that run on the reactor's thread. Asked once.
    var agents: Agents { get }
    /// How many commands of this queue's client were refused, or are in the own batches up to `sequence`.
    func commands(of queue: ReadQueue, through sequence: UInt64) -> UInt64
    /// Whether an own batch that is not executed yet is of this queue's client.
    func hasCommands(of queue: ReadQueue, in sequence: UInt64) -> Bool
    /// Whether this queue's client has room for more answers.
    func takesAnswers(_ queue: ReadQueue) -> Bool
    /// The reads with these numbers have seen the state at this place. `replies` are as for ``ReplySink/executed(count:replies:at:)``.
    func answer(_ queue: ReadQueue, _ numbers: Range<UInt64>, replies: UnsafeRawBufferPointer, at place: OrderPosition)
    func refuse(_ queue: ReadQueue, _ numbers: Range<UInt64>, _ refusal: CommandOutcome.Refusal)
}

extension Gateway {
    public var batchesAwaitingCopies: Int { 0 }
    public var isFedByThreads: Bool { false }
    public func isEmpty(now: UInt64) -> Bool { false }
    public var hasRepliesToMove: Bool { false }
    public var hasWaitingClients: Bool { false }
    public var refusedByOverload: UInt64 { 0 }
    public func copied(_ reach: CopyReach) {}
    public func tell(diskIsFull: Bool) {}
    public func tell(isStoppedByDamage: Bool) {}
    public func tell(standstill: Standstill?) {}
    public func tell(_ time: AgreedTime, now: UInt64) {}
    public func sealedEmptyBatch() {}
    public var readQueues: ReadQueues? { nil }
    public var agents: Agents { Agents() }
    public func commands(of queue: ReadQueue, through sequence: UInt64) -> UInt64 { .max }
    public func hasCommands(of queue: ReadQueue, in sequence: UInt64) -> Bool { true }
    public func takesAnswers(_ queue: ReadQueue) -> Bool { true }
    public func answer(
        _ queue: ReadQueue, _ numbers: Range<UInt64>, replies: UnsafeRawBufferPointer, at place: OrderPosition
    ) {}
    public func refuse(_ queue: ReadQueue, _ numbers: Range<UInt64>, _ refusal: CommandOutcome.Refusal) {}
}

/// Where the replies to own commands go. Called on the thread that executes.
public protocol ReplySink: AnyObject {
    /// Whether replies shall be collected at all.
    var wantsReplies: Bool { get }
    /// The next own batch, in the order of sealing, was executed: `count` replies, each a u32 length and bytes padded to
    /// four, or a ``ReplyFault``. Without ``wantsReplies`` the bytes are empty. An enveloped batch may have ``ComposedReplies``.
    ///
    /// - Parameter place: that of its first command.
    func executed(count: Int, replies: UnsafeRawBufferPointer, at place: OrderPosition)
    /// The next `batches` own batches, in the order of sealing, were decided and executed by others; their replies are not to be
    /// had here, so that to their clients the outcome is unknown.
    func skipped(batches: Int)
}

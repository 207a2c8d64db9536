// The source of an engine's own commands, and where their replies go.
import TriremeCore
import TriremeStateMachine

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

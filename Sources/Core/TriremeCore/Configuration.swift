// What the core is told once: who is in, who it is, how long it waits.

/// Durations of the core's clocks, in nanoseconds, for one building with fast disks. ``Timeouts`` derives the actual waits from them.
/// Safety never depends on any of them (PROTOCOL §1).
public struct Timing: Sendable, Equatable {
    /// A status goes out at least this often. Statuses follow each other at this rate over any distance.
    public var heartbeatNanoseconds: UInt64 = 5_000_000
    /// The same while no member has work (``Rest``). 0: heartbeats never slow down.
    public var restNanoseconds: UInt64 = 0
    /// A replica is idle after so long without work; `nil`: after ``restNanoseconds``. With a value, it has had time to measure lateness, and
    /// keeps that through its rest.
    public var idleAfterNanoseconds: UInt64?
    /// The suspicion timeout until lateness has been measured, and the shortest silence after which a member counts as absent.
    public var suspicionNanoseconds: UInt64 = 50_000_000
    /// The bounds of the suspicion timeout; `nil`: 4 ms to five times ``suspicionNanoseconds``.
    public var suspicionBounds: ClosedRange<UInt64>?
    /// A slot or a batch undecided for at least so long, though the sequencer is heard, makes a replica suspect it. Longer than a disk's
    /// usual stalls, which another sequencer would not end.
    public var stuckNanoseconds: UInt64 = 500_000_000
    /// The most that measurements and failures may make of the election timeout and of ``stuckNanoseconds``.
    public var longestNanoseconds: UInt64 = 30_000_000_000
    /// A replica measures lateness for so long before it trusts the result. It sets how long lateness is remembered, too.
    public var learnNanoseconds: UInt64 = 3_000_000_000
    /// How often a replica asks for an echo to measure round trips, and reports what it has measured.
    public var probeNanoseconds: UInt64 = 250_000_000
    /// Least wait between two asks for the same thing. The round trip is added, and the wait doubles up to eight times.
    public var retryNanoseconds: UInt64 = 2_000_000
    /// How long a start waits for all others to say what they remember of it, when a quorum has said so already. Later answers still
    /// count, so distance does not matter.
    public var recallNanoseconds: UInt64 { 4 * suspicionNanoseconds }
    /// Statuses that carry only positions are held back for so long (PROTOCOL §3). Shorter waits cost processor time, and
    /// so latency under load.
    public var coalesceNanoseconds: UInt64 = 300_000
    /// The same where the next vote is likely to tell it anyway: batches are rare, and nobody waits for room. At 1,000 commands a second,
    /// half of all wake-ups would be for such statuses.
    public var calmCoalesceNanoseconds: UInt64 { 5 * coalesceNanoseconds }
    /// Decided slots are noted in the log at the latest after so long. No command waits for the note.
    public var decidedNoteNanoseconds: UInt64 = 100_000_000
    /// How often each replica tells who the members are, once that has changed. It expects no answer.
    public var membersNanoseconds: UInt64 = 1_000_000_000
    /// How often it tells that to members that are silent, and the sequencer to machines that were removed. 0: with the others.
    public var callNanoseconds: UInt64 = 0
    /// How long a replica that knows no other member listens for such a call before it serves.
    public var listenNanoseconds: UInt64 { 4 * callNanoseconds }
    /// A start that no member answers for so long serves no more local reads.
    var unansweredNanoseconds: UInt64 { 15 * membersNanoseconds }
    /// How often a replica tells the others its wall clock and its digests. 0: never, and its own clock stamps its cuts.
    public var readingNanoseconds: UInt64 = 100_000_000
    /// Most that C(s)'s timestamp rises in one slot below ``Versions/clockLevel``, in microseconds (PROTOCOL §5).
    public var timestampStepMicroseconds: UInt64 = 60_000_000

    public init() {}
}

/// Which kind of round a sequencer opens (PROTOCOL §7).
public enum Ordering: String, CaseIterable, Sendable {
    /// The sequencer proposes every slot.
    case classic
    /// All acceptors propose the same cut; the sequencer steps in where that did not decide.
    case fast
    /// Either, by what is measured.
    case adaptive
    /// Classic rounds in which several members propose in turn, while there is load.
    case rotating
}

/// The members that a cluster file lists for a later epoch than the first. They only tell a replica whom to ask: the log counts more ◆.
public struct ListedMembers: Equatable, Sendable {
    /// 0: the file lists the founders.
    public var epoch: UInt32
    public var members: MemberSet

    public init(epoch: UInt32 = 0, members: MemberSet = MemberSet()) {
        self.epoch = epoch
        self.members = members
    }
}

/// The configuration that a cluster begins with, as the core sees it, with this replica's place in it.
public struct CoreConfiguration: Sendable {
    public var quorums: Quorums
    public var me: ReplicaID
    public var epoch: UInt32
    public var timing: Timing
    /// Slots whose decided entries are kept for others to fetch, a power of two.
    public var entryHistorySlots: Int
    public var ordering: Ordering
    /// How many members a classic ballot names that decide in it (PROTOCOL §14); 0: none are named, any `Q2` decides.
    public var announced: Int
    /// Whether votes go to the sequencer at once, which passes them on, and to the others only with the next heartbeat (PROTOCOL §4).
    public var gathersVotes = false
    /// Where the sequencer should be (PROTOCOL §4, placement).
    public var sequencerPolicy = SequencerPolicy.anywhere
    /// The operator's word to a replica that is alone: it goes on without commands that its disk has lost.
    public var skipsLost = false
    /// The data directory's files are not the ones that were written, so they may be an old copy (PROTOCOL §9, copies).
    public var isCopied: Bool = false
    /// What this program speaks and executes, and what of it the others are told: less, where the operator holds it back (PROTOCOL §10).
    public var knows = Versions(level: Versions.newestLevel, machine: 1)
    public var offers = Versions.base
    public var listed: ListedMembers = ListedMembers()
    /// Whether this replica runs without a state machine.
    public private(set) var isWitness: Bool = false
    /// Lanes that the tables have from the start. They grow when more are used, which the explorer's states cannot follow.
    public var reservedLanes: Int = 0
    /// Whether large tables are touched at the start, so that no turn waits for a page fault.
    public var prefaults: Bool = true

    public init(
        quorums: Quorums, me: ReplicaID, epoch: UInt32 = 1, timing: Timing = Timing(), entryHistorySlots: Int = 65_536,
        ordering: Ordering = .classic, announced: Int = 0
    ) {
        precondition(me.index < Limits.members)
        precondition(entryHistorySlots.nonzeroBitCount == 1 && entryHistorySlots >= Limits.votingWindowSlots)
        self.quorums = quorums
        self.me = me
        self.epoch = epoch
        self.timing = timing
        self.entryHistorySlots = entryHistorySlots
        self.ordering = ordering
        self.announced = announced
    }
    /// How many members found the cluster. Messages and records have so many lanes unless they state more. ``ReplicaCore/membership`` says who the
    /// members are.
    public var members: Int { quorums.members }

    /// A witness executes nothing, so it accepts every version of the state machine. Call it after ``knows`` and ``offers`` are set.
    public mutating func becomeWitness() {
        isWitness = true
        (knows.machine, offers.machine) = (.max, .max)
    }
}

// What a replica keeps of fast rounds besides votes and proposals (PROTOCOL §7).

/// A vow not to vote in half 0 of a ballot at a slot; its record's index in the log.
struct Vow {
    var slot: UInt64 = 0
    var ballot = Ballot.none
    var index: LogIndex = 0
}

/// When a slot of the present fast round was first seen to wait.
struct WaitingSlot {
    var slot: UInt64 = 0
    var since: UInt64 = 0
    var ballot = Ballot.none
}

public struct FastRound: ~Copyable {
    /// The highest fast ballot in which this replica has voted or vowed: its status tells the votes of that one.
    var ballot = Ballot.none
    /// The highest slot with a vow, in whatever ballot.
    var highestVow: UInt64 = 0
    /// `any`'s `from` in the highest ballot seen; 0 while it is unknown.
    var from: UInt64 = 0
    /// The highest slot known to be proposed or voted for in the highest ballot seen.
    var highest: UInt64 = 0
    /// The lowest record of a vote or vow that was not durable when the last status left; 0: none.
    var unreported: LogIndex = 0
    /// Whether any member was heard to vote in a fast ballot: without it, deciding costs what it costs in a classic round.
    var isInUse = false

    // As a proposer (ReplicaCore+FastProposer.swift).
    var dueTimes: DueTimes = DueTimes()
    var leads: Leads = Leads()

    // As the sequencer (ReplicaCore+FastSequencer.swift).
    var closedAt: UInt64 = 0
    /// Smoothed time from when a slot was first seen to its decision, in nanoseconds.
    var decisionTime: UInt64 = 0
    let waitingSlots: SlotRing<WaitingSlot>

    var proposals: FastProposals
    public internal(set) var counts = FastCounts()

    /// The classic round that this sequencer has opened for a configuration, in the place of a fast one.
    var interruption = Ballot.none

    // Which kind of round is the better one (ReplicaCore+Kind.swift).
    var kindChoice = KindChoice()
    var sample = DecisionSample()

    init(members: Int, windowSlots: Int) {
        let slots = min(windowSlots, Limits.fastWindowSlots)
        proposals = FastProposals(members: members, windowSlots: slots)
        waitingSlots = SlotRing(capacity: slots, repeating: WaitingSlot())
    }

    /// A higher ballot was seen.
    mutating func reset() {
        from = 0
        highest = 0
        dueTimes.noteGap()
    }
}

/// How often what happened in fast and rotating rounds, at this replica since it started.
public struct FastCounts: Equatable, Sendable {
    /// Slots that this replica saw decided in half 0, and in half 1 of a fast round.
    public var decided: UInt64 = 0
    public var decidedInHalf1: UInt64 = 0
    /// Half-1 proposals of this sequencer: the one entry that could be decided; the join of colliding cuts; nothing, where all had
    /// closed.
    public var choosable: UInt64 = 0
    public var joins: UInt64 = 0
    public var empty: UInt64 = 0
    /// Slots that this sequencer asked to close, and vows of this acceptor.
    public var closes: UInt64 = 0
    public var vows: UInt64 = 0
    /// Picks of phase 1 from a fast half: the choosable entry, a join; and slots that phase 1 showed to be decided.
    public var phase1Choosable: UInt64 = 0
    public var phase1Joins: UInt64 = 0
    public var phase1Decided: UInt64 = 0
    /// Rounds that this sequencer opened to change the kind.
    public var changes: UInt64 = 0
    /// Cuts that this acceptor proposed by due times.
    public var dueCuts: UInt64 = 0
    /// Slots that this replica proposed in its turns; rotations that it began as the sequencer, and that it ended for a proposer.
    public var turns: UInt64 = 0
    public var rotations: UInt64 = 0
    public var lostProposers: UInt64 = 0
    public init() {}

    /// Every count with its name.
    public nonisolated(unsafe) static let all: [(name: String, count: WritableKeyPath<FastCounts, UInt64>)] = [
        ("decided on the fast path", \.decided), ("decided on the slow path", \.decidedInHalf1),
        ("choosable picks", \.choosable),
        ("joins", \.joins), ("empty slots", \.empty), ("closes", \.closes), ("vows", \.vows),
        ("choosable in phase 1", \.phase1Choosable), ("joins in phase 1", \.phase1Joins),
        ("decided in phase 1", \.phase1Decided), ("changes of kind", \.changes),
    ]
    /// Those that need ``Versions/dueLevel``.
    public nonisolated(unsafe) static let later: [(name: String, count: WritableKeyPath<FastCounts, UInt64>)] = [
        ("cuts by due times", \.dueCuts), ("turns", \.turns), ("rotations", \.rotations),
        ("lost proposers", \.lostProposers),
    ]
    public mutating func add(_ other: FastCounts) {
        for (_, count) in Self.all + Self.later { self[keyPath: count] += other[keyPath: count] }
    }
    public var missing: [String] { Self.all.filter { self[keyPath: $0.count] == 0 }.map(\.name) }
}

// What the explorer tries everything within: how many replicas, and how often what costs something may happen.
import TriremeCore

/// A bound that cannot be explored; one sentence.
package struct BoundsError: Error, CustomStringConvertible {
    package let description: String
}

/// Deliveries, losses, repetitions, reordering and the pace of the disks are unbounded; these are the rest.
package struct Bounds: Sendable {
    /// The kinds of the rounds that replicas open.
    package enum Rounds: String, CaseIterable, Sendable {
        case classic, fast
        /// Replicas 0, 2 … open fast rounds, 1, 3 … classic ones: a round of either kind follows one of either.
        case mixed
        /// Classic rounds whose sequencer gives its slots to all acceptors in turn.
        case rotating
        /// Replicas 0, 1 and 2 open fast rounds, rotating ones and classic ones, and so on.
        case all

        var hasBothKinds: Bool { self == .mixed || self == .all }

        func ordering(_ id: ReplicaID) -> Ordering {
            switch self {
            case .classic: .classic
            case .fast: .fast
            case .rotating: .rotating
            case .all: [.fast, .rotating, .classic][id.index % 3]
            case .mixed: id.rawValue % 2 == 0 ? .fast : .classic
            }
        }
    }
    package let quorums: Quorums
    /// The options of the command line that say the quorums and how many replicas there are.
    package let options: String
    /// How often each ``Choice`` that costs something may happen, whoever it happens to.
    let budget: Budget
    package let rounds: Rounds
    /// How many members each ballot names that decide in it (PROTOCOL §14); 0: none.
    package let announced: Int
    /// Whether the sequencer's word of what is decided is heard, too (PROTOCOL §4).
    package let isGathered: Bool
    /// Whether questions and their answers are in flight like other messages. Otherwise they arrive at once, and so does a
    /// write after the last crash. That keeps the states few.
    package let isLate: Bool
    /// Whether reads may arrive in a walk or a replay (PROTOCOL §11). An exhaustive search has none.
    package let hasReads: Bool
    /// Whether members, roles and quorums may change in a walk or a replay (PROTOCOL §10). An exhaustive search has no such choice.
    package let hasChanges: Bool
    /// Whether a short vote precedes each status that has votes (PROTOCOL §4, lone batches). Either may be lost.
    package var hasShortVotes: Bool = false

    /// - Parameter options: as ``options``; needed where sizes do not say the quorums.
    package init(
        quorums: Quorums, candidacies: Int, crashes: Int, batches: Int, rounds: Rounds = .classic,
        announced: Int = 0, losses: Int = 0, replacements: Int = 0, snapshots: Int = 0, freezes: Int = 0,
        evictions: Int = 0, isGathered: Bool = false, isLate: Bool = false, hasReads: Bool = false,
        hasChanges: Bool = false, options: String? = nil
    ) throws(BoundsError) {
        try Self.check("replicas", quorums.members, 1...Self.mostMembers)
        var budget = Budget()
        let counts = [batches, candidacies, crashes, losses, replacements, snapshots, freezes, evictions]
        for (item, count) in zip(Budget.items, counts) {
            try Self.check(item.name, count, 0...item.most)
            budget[item.choice] = count
        }
        try self.init(
            quorums: quorums, budget: budget, rounds: rounds, announced: announced, isGathered: isGathered,
            isLate: isLate || hasChanges, hasReads: hasReads, hasChanges: hasChanges, options: options)
    }

    init(
        quorums: Quorums, budget: Budget, rounds: Rounds, announced: Int, isGathered: Bool, isLate: Bool,
        hasReads: Bool, hasChanges: Bool, options: String? = nil
    ) throws(BoundsError) {
        // Long paths have more ballots and batches than that, and few slots all the same. A walk ends before it fills the window.
        let slots = isLate ? 0 : (budget[.candidacy] + budget[.loss]) * budget[.batch]
        try Self.check("(candidacies + losses) × batches", slots, 0...(Self.mostSlots - 1))
        try Self.check("announced", announced, 0...quorums.members)
        guard announced == 0 || quorums.mayAnnounce else {
            throw BoundsError(
                description:
                    "announced is \(announced), and a Q1 may have \(quorums.phase1) of \(quorums.members) replicas; more than "
                    + "half are needed where ballots name who decides")
        }
        self.quorums = quorums
        self.options =
            options ?? "--replicas \(quorums.members) --quorums \(quorums.phase1),\(quorums.classic),\(quorums.fast)"
        self.budget = budget
        self.isLate = isLate
        self.hasReads = hasReads
        self.hasChanges = hasChanges
        self.rounds = rounds
        self.announced = announced
        self.isGathered = isGathered
    }

    private static func check(_ name: String, _ value: Int, _ range: ClosedRange<Int>) throws(BoundsError) {
        guard range.contains(value) else {
            throw BoundsError(
                description: "\(name) is \(value); \(range.lowerBound) to \(range.upperBound) can be explored")
        }
    }

    package static let mostMembers = 5
    var founders: Int { quorums.members }
    /// The numbers that members may have: those of the founders, and vacant ones where members change.
    package var members: Int { hasChanges ? Self.mostNumbers(founders: founders) : founders }
    static func mostNumbers(founders: Int) -> Int { max(founders + 1, mostMembers) }
    /// Each member's present process, and where processes freeze a place for its frozen one.
    var processes: Int { budget[.freeze] > 0 ? 2 * members : members }
    /// Disks that are lost, whether or not their processes end.
    var emptyDisks: Int { budget[.loss] + budget[.freeze] }
    var epochChanges: Int { budget[.replacement] + budget[.eviction] }
    var hasEpochs: Bool { epochChanges > 0 || hasChanges }
    /// Whether a status also goes out for a new epoch or a new incarnation alone. Readmission by an epoch waits for such statuses.
    var tellsStarts: Bool { hasEpochs && (isLate || emptyDisks > 0) }
    /// The most slots that a window of the explorer holds.
    private static var mostSlots: Int { 32 }
    /// A classic ballot proposes at most one new slot for each batch, so that no more can be proposed. In a fast one what lost is
    /// proposed again, without an end: there the window is one (nobody proposes slots beyond it).
    var windowSlots: Int {
        guard !isLate else { return Self.mostSlots }
        var slots = 2
        // A replica that was readmitted takes a ballot by itself.
        // Whoever proposes other members takes a ballot for that, and one in the epoch that follows.
        while slots <= (budget[.candidacy] + emptyDisks + 2 * epochChanges) * budget[.batch] + epochChanges {
            slots *= 2
        }
        return rounds == .classic ? slots : max(rounds == .rotating && founders > 2 ? 8 : 4, slots)
    }
    /// Clocks stand still, but for the choices that are about time: what may be done again is done at once, and nobody
    /// suspects anybody, except after ``Choice/wait``.
    static var timing: Timing {
        var timing = Timing()
        timing.heartbeatNanoseconds = 0
        timing.retryNanoseconds = 0
        timing.coalesceNanoseconds = 0
        timing.membersNanoseconds = 0
        timing.decidedNoteNanoseconds = 1 << 20
        timing.suspicionNanoseconds = 1 << 40
        timing.stuckNanoseconds = 1 << 50
        timing.probeNanoseconds = 1 << 50
        timing.readingNanoseconds = 0
        return timing
    }
    func configuration(_ id: ReplicaID, file: JoinFile?) -> CoreConfiguration {
        var configuration = CoreConfiguration(
            quorums: quorums, me: id, timing: Self.timing, entryHistorySlots: Limits.votingWindowSlots,
            ordering: rounds.ordering(id) == .fast ? .fast : .classic, announced: announced)
        // Each log begins with a note of the base level, so no slot is spent on raising it.
        configuration.offers = .first
        configuration.gathersVotes = isGathered
        configuration.reservedLanes = members
        configuration.listed = file?.listed ?? ListedMembers()
        if file?.isWitness == true { configuration.becomeWitness() }
        return configuration
    }
}

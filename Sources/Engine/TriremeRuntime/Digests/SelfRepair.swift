// An outvoted replica takes the majority's state without an operator (PROTOCOL §5, comparing states). Pure: times are nanoseconds.
import TriremeCore

/// A flipped bit is repaired for good, but a wrong program differs again. So a repaired replica has to keep in step for a while before it
/// serves, and a second fault is left to the operator.
public struct SelfRepair: Sendable {
    private enum Phase: Equatable {
        case idle
        /// With the count of resyncs that were done before.
        case fetching(UInt64)
        case probation(until: UInt64)
    }
    enum Step {
        case resync
        case tell(Sentence)
    }

    private let probationNanoseconds: UInt64
    private let pauseNanoseconds: UInt64
    private var phase: Phase = .idle
    private var nextAt: UInt64 = 0
    private var hasRepaired: Bool = false

    /// - Parameter pauseNanoseconds: the least time between two repairs.
    public init(probationNanoseconds: UInt64 = 10_000_000_000, pauseNanoseconds: UInt64 = 3_600_000_000_000) {
        (self.probationNanoseconds, self.pauseNanoseconds) = (probationNanoseconds, pauseNanoseconds)
    }

    var isActive: Bool { phase != .idle }
    var isOnProbation: Bool { if case .probation = phase { true } else { false } }

    /// The operator has asked for a resync, and so vouches for the replica.
    mutating func leaveToOperator() { (phase, hasRepaired) = (.idle, false) }

    /// - Parameter isJoining: such a replica does not repair itself. Its copy would look equal, so even a wrong program would get a vote.
    mutating func turn(now: UInt64, isJoining: Bool, comparison: borrowing StateComparison, resync: Resync) -> Step? {
        let isOutvoted: Bool = !comparison.majority.isEmpty
        switch phase {
        case .idle:
            guard isOutvoted, !isJoining, resync.donors == nil else { return nil }
            guard now >= nextAt else { return exchange(&hasRepaired, with: false) ? .tell(Self.relapse) : nil }
            phase = .fetching(resync.counts.done)
            return .resync
        case .fetching(let before):
            guard resync.donors == nil else { return nil }
            hasRepaired = resync.counts.done > before
            phase = hasRepaired ? .probation(until: now + probationNanoseconds) : .idle
            nextAt = now + (hasRepaired ? pauseNanoseconds : probationNanoseconds)
            guard hasRepaired else { return nil }
            return .tell(
                "state: this replica serves again once its state has stayed equal to the majority's for \(probationNanoseconds / 1_000_000_000) s"
            )
        case .probation(let end):
            if isOutvoted || now >= end && comparison.verdict.lastEqualSlot > 0 { phase = .idle }
            return nil
        }
    }

    private static let relapse: Sentence =
        "state: this replica has differed again soon after it took the majority's state, so it keeps refusing its clients: compare its program and "
        + "its settings with the other members', test its memory, and then restart it or \(.run) \(.resync)"
}

// How far a replica trusts its own state (PROTOCOL §5).
import TriremeStorage

/// What clients and the consumers of feeds get follows from it.
public enum StateTrust: Comparable, Sendable {
    case sound
    /// The replay after a start has not proved itself yet. They wait.
    case unproven
    /// The state or the events differ from another member's, and no majority has taken this side. They are refused meanwhile.
    case doubted
    /// A majority has another state. The feeds' entries stay refused until a snapshot replaces them.
    case outvoted
}

/// A difference that no majority has settled. The third member's digest usually follows in a moment, so it counts only after a delay.
private struct Doubt {
    private var since: UInt64?
    private(set) var isFirm: Bool

    init(isFirm: Bool = false) { self.isFirm = isFirm }

    mutating func review(exists: Bool, now: UInt64, delay: UInt64) {
        since = exists ? since ?? now : nil
        isFirm = since.map { isFirm || now - $0 >= delay } ?? false
    }
}

/// Turns what the comparisons have shown into refusals, and keeps that in the superblock for the next start.
package struct StateStanding {
    private let refuses: Bool
    /// Whether this start's snapshot, and so the feeds before it, are from after an earlier start was outvoted.
    private let isSnapshotOutvoted: Bool
    private var (stateDoubt, eventDoubt): (Doubt, Doubt) = (Doubt(), Doubt())
    /// What the superblock says, or will say.
    private var notedSlot: UInt64
    private var notedDoubt: StoredDoubt

    /// - Parameter comparison: as the start has found it.
    package init(_ comparison: borrowing StateComparison, stored doubt: StoredDoubt, refuses: Bool) {
        let (diverged, origin) = (comparison.verdict.firstUnequalSlot, comparison.digests.origin ?? .init())
        (self.refuses, notedSlot, notedDoubt) = (refuses, diverged, doubt)
        isSnapshotOutvoted = diverged > 0 && origin.slot >= diverged && !origin.isCopy
        stateDoubt = Doubt(isFirm: comparison.doubtsState)
    }

    var isDoubted: Bool { stateDoubt.isFirm }

    /// Whether this replica refuses clients ◆.
    func isRefusing(_ comparison: borrowing StateComparison, isRepairing: Bool) -> Bool {
        refuses && (comparison.verdict.differs || stateDoubt.isFirm || isRepairing)
    }

    package func trust(_ comparison: borrowing StateComparison, isRepairing: Bool, isProving: Bool) -> StateTrust {
        if refuses, comparison.verdict.differs, isSnapshotOutvoted { return .outvoted }
        // Otherwise the verdict of an earlier start is only a doubt, since the replay may have corrected the state and its events.
        if isRefusing(comparison, isRepairing: isRepairing) {
            return comparison.majority.isEmpty ? .doubted : .outvoted
        }
        return isProving ? .unproven : refuses && eventDoubt.isFirm ? .doubted : .sound
    }

    mutating func review(_ comparison: borrowing StateComparison, now: UInt64, delay: UInt64) {
        stateDoubt.review(exists: comparison.doubtsState, now: now, delay: delay)
        eventDoubt.review(exists: comparison.doubtsEvents, now: now, delay: delay)
    }
    /// The state is another member's now.
    mutating func forgetDoubts() { (stateDoubt, eventDoubt) = (Doubt(), Doubt()) }

    mutating func store<Device: StorageDevice & ~Copyable>(
        _ comparison: borrowing StateComparison, in log: inout Log<Device>
    ) {
        let diverged: UInt64 = comparison.verdict.firstUnequalSlot
        if exchange(&notedSlot, with: diverged) != diverged { log.note(divergedSlot: diverged) }
        let doubt: StoredDoubt = stateDoubt.isFirm ? comparison.doubt : StoredDoubt()
        if exchange(&notedDoubt, with: doubt) != doubt { log.note(doubt) }
    }
}

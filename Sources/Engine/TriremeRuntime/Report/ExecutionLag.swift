// Whether a member is too far behind to stand in for another one. Pure: time is a value, in nanoseconds.
import TriremeCore

/// A member that catches up is heard, and executes. But it cannot vote for a new cut before it has all earlier batches.
struct ExecutionLag {
    private var target: (slot: UInt64, setAt: UInt64) = (0, 0)
    /// Whether the member reached the last target late.
    private var wasLate: Bool = false

    mutating func postpone(by time: UInt64, now: UInt64) { target.setAt = min(now, target.setAt + time) }

    /// Returns whether the member lacks many slots, and takes longer than `allowed` to execute one that is decided.
    mutating func review(executed: UInt64, decided: UInt64, hearsQuorum: Bool, allowed: UInt64, now: UInt64) -> Bool {
        let isLate = now - target.setAt > allowed
        // A replica that is cut off does not know what is decided.
        if hearsQuorum, executed >= target.slot { (target, wasLate) = ((decided, now), isLate) }
        return (isLate || wasLate) && decided - min(decided, executed) > Limits.votesAheadSlots
    }
}

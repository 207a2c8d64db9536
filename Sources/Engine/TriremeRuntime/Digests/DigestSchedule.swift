// When a replica computes the digest of its state (PROTOCOL §5, comparing states). Pure: times are values.

/// A digest may walk the whole state, so this keeps all digests within 1 % of a processor: half of that for checkpoints, and half for the rest.
package struct DigestSchedule {
    /// A digest that takes less is also computed while commands come.
    private static let cheapNanoseconds: UInt64 = 50_000
    /// A costly one waits until nothing was executed for so long.
    private static let idleNanoseconds: UInt64 = 100_000_000
    private static let second: UInt64 = 1_000_000

    /// Less than half a percent of the time.
    private struct Budget {
        private static let timePerCost: UInt64 = 220
        /// What is saved up pays for a digest during which the thread lost its processor.
        private static let savedNanoseconds: UInt64 = 10_000_000_000
        private var paidAt: UInt64 = 0

        mutating func allows(now: UInt64) -> Bool {
            paidAt = max(paidAt, now - min(now, Self.savedNanoseconds))
            return paidAt <= now
        }
        mutating func charge(_ nanoseconds: UInt64) { paidAt += Self.timePerCost * nanoseconds }
    }

    /// What the last two digests took.
    private var costs: (UInt64, UInt64) = (0, 0)
    /// The order's time at the end of the last slot, in seconds.
    private var seconds: UInt64 = 0
    /// The order's time, in microseconds, at which the next second begins.
    package private(set) var nextSecondAt: UInt64 = 0
    private var checkpoints = Budget()
    private var extras = Budget()
    /// The slot of the last digest, if the state was not replaced since.
    private var digested: UInt64?
    private var idle: (slot: UInt64, since: UInt64) = (0, 0)

    package init() {}

    /// Execution goes on from another state, whose time this is.
    package mutating func restart(at time: UInt64) {
        enter(time)
        digested = nil
    }
    private mutating func enter(_ time: UInt64) {
        seconds = time / Self.second
        let (next, isOver) = (seconds + 1).multipliedReportingOverflow(by: Self.second)
        nextSecondAt = isOver ? .max : next
    }

    package mutating func note(cost nanoseconds: UInt64, isCheckpoint: Bool) {
        costs = (nanoseconds, costs.0)
        if isCheckpoint { checkpoints.charge(nanoseconds) } else { extras.charge(nanoseconds) }
    }

    /// A slot has ended with a time of at least ``nextSecondAt``. Returns whether it is a checkpoint here.
    ///
    /// A costly digest uses only the slots that pass a multiple of 2^k seconds. So replicas of different speed still share checkpoints.
    package mutating func takeCheckpoint(slot: UInt64, time: UInt64, now: UInt64, isBusy: Bool = false) -> Bool {
        let former = seconds
        enter(time)
        let periodSeconds = 250 * max(costs.0, costs.1) / 1_000_000_000
        let k = UInt64(UInt64.bitWidth - periodSeconds.leadingZeroBitCount)
        // A replica that catches up passes many seconds in one.
        guard !isBusy, former >> k != seconds >> k, checkpoints.allows(now: now) else { return false }
        digested = slot
        return true
    }

    /// The replica ends between two slots. Returns whether the digest of this one is worth the wait.
    package func wantsLast(slot: UInt64) -> Bool {
        digested != slot && (costs.1 == 0 ? costs.0 : min(costs.0, costs.1)) < Self.idleNanoseconds
    }

    /// Execution is between two slots. Returns whether the digest of this one is computed, although it is no checkpoint.
    package mutating func takeExtra(slot: UInt64, now: UInt64) -> Bool {
        if idle.slot != slot { idle = (slot, now) }
        guard digested != slot, extras.allows(now: now),
            min(costs.0, costs.1) < Self.cheapNanoseconds || now - idle.since >= Self.idleNanoseconds
        else { return false }
        digested = slot
        return true
    }
}

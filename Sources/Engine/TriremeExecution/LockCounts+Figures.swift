// From what a shard's state tells of its locks to the replica's counters.
import TriremeRuntime
import TriremeTransactions

extension LockCounts {
    init(_ figures: LockFigures) {
        self.init()
        (lockedKeys, waiters) = (UInt64(figures.lockedKeys), UInt64(figures.waiters))
        oldestNanoseconds = figures.lockedSince.map { UInt64(max(0, $0.duration(to: .now) / .nanoseconds(1))) } ?? 0
        (waits, timeouts, commits, aborts) = (figures.waits, figures.timeouts, figures.commits, figures.aborts)
        (movingRanges, movedRanges) = (UInt64(figures.movingRanges), figures.movedRanges)
    }
}

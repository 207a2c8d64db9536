// What one replica shows of its shard's locks, transactions and moves. It is not replicated.

package struct LockFigures: Sendable {
    package internal(set) var lockedKeys: Int = 0
    /// When the oldest lock or freeze began.
    package internal(set) var lockedSince: ContinuousClock.Instant?
    package internal(set) var waiters: Int = 0
    package internal(set) var movingRanges: Int = 0

    // Since the replica's start.
    package internal(set) var waits: UInt64 = 0
    /// Commands that have waited in vain, or could not wait.
    package internal(set) var timeouts: UInt64 = 0
    package internal(set) var commits: UInt64 = 0
    package internal(set) var aborts: UInt64 = 0
    package internal(set) var movedRanges: UInt64 = 0
}

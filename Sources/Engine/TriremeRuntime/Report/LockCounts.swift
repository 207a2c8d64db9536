// What a shard's locks, transactions and moves have done at this replica.

public struct LockCounts: Sendable, Equatable {
    public var lockedKeys: UInt64 = 0
    public var oldestNanoseconds: UInt64 = 0
    public var waiters: UInt64 = 0
    public var movingRanges: UInt64 = 0

    // Since the replica's start.
    public var waits: UInt64 = 0
    public var timeouts: UInt64 = 0
    public var commits: UInt64 = 0
    public var aborts: UInt64 = 0
    public var movedRanges: UInt64 = 0

    public init() {}
}

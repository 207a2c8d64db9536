// The lock of a key or a tag, and the way in which somebody needs it (PROTOCOL §19).

package struct KeyLock: Sendable, Equatable {
    package let key: UInt64
    /// Readers share a lock.
    package let isShared: Bool

    package init(_ key: UInt64, isShared: Bool) { (self.key, self.isShared) = (key, isShared) }
}

/// The locks that some waiters need.
struct NeededLocks {
    private var areShared: [UInt64: Bool] = [:]

    mutating func add(_ locks: [KeyLock]) {
        for lock in locks { areShared[lock.key] = lock.isShared && areShared[lock.key] != false }
    }
    func conflicts(with lock: KeyLock) -> Bool { areShared[lock.key].map { !$0 || !lock.isShared } ?? false }
}

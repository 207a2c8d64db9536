// What INFO tells of the state without asking the log: counted by the thread that executes, read by the front end.
import Synchronization

/// One store's figures, as they were after its last batch.
package final class KeyValueFigures: Sendable {
    private let keyCount = Atomic<Int>(0)
    private let expiringCount = Atomic<Int>(0)
    private let byteCount = Atomic<Int>(0)

    private let limits: Mutex<KeyValueQuota> = Mutex(KeyValueQuota())
    let sizes: KeyValueSizes = KeyValueSizes()

    package init() {}
    deinit { sizes.deallocate() }

    package internal(set) var quota: KeyValueQuota {
        get { limits.withLock { $0 } }
        set { limits.withLock { $0 = newValue } }
    }
    package var keys: Int { keyCount.load(ordering: .relaxed) }
    /// Keys that have a deadline.
    package var expiring: Int { expiringCount.load(ordering: .relaxed) }
    package var usedBytes: Int { byteCount.load(ordering: .relaxed) }

    func set(keys: Int, expiring: Int, usedBytes: Int) {
        keyCount.store(keys, ordering: .relaxed)
        expiringCount.store(expiring, ordering: .relaxed)
        byteCount.store(usedBytes, ordering: .relaxed)
    }
}

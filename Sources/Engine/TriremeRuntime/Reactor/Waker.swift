// Waking a reactor that sleeps in the kernel; costs nothing while it is awake.
import CTrireme
import Glibc

/// One eventfd and one word. A producer that has published work calls ``wake()``; the reactor announces its sleep, looks once more
/// for work, and only then sleeps, so that no wake-up is lost.
public final class Waker: @unchecked Sendable {
    public let descriptor: Int32
    private let sleeping: UnsafeMutablePointer<UInt64>

    public init() throws(RuntimeError) {
        let descriptor = trm_event_create()
        guard descriptor >= 0 else {
            throw RuntimeError(
                .machine, "no eventfd could be made (errno \(-descriptor)); raise the limit of open files (ulimit -n)")
        }
        self.descriptor = descriptor
        sleeping = .allocate(capacity: 32)
        sleeping.initialize(repeating: 0, count: 32)
    }
    deinit {
        close(descriptor)
        sleeping.deallocate()
    }

    /// Any thread: there is work.
    public func wake() {
        trm_fence()
        guard trm_load_relaxed_u64(sleeping) != 0, trm_exchange_u64(sleeping, 0) != 0 else { return }
        _ = trm_event_signal(descriptor)
    }
    /// The reactor is about to sleep: it must look for work after this.
    func announceSleep() {
        trm_store_relaxed_u64(sleeping, 1)
        trm_fence()
    }
    func awake() { trm_store_relaxed_u64(sleeping, 0) }
}

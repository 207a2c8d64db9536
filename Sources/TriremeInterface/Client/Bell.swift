// The file descriptor of an attached client.
import CTrireme
import Glibc
import Synchronization
import Trireme

/// An eventfd that costs one write until its owner has reset it, however often it is rung.
final class Bell: Sendable {
    let descriptor: Int32
    private let isRung: Atomic<Bool> = Atomic(false)

    init() throws(TriremeError) {
        let descriptor = trm_event_create()
        guard descriptor >= 0 else {
            throw TriremeError(
                .unsupportedMachine,
                "no eventfd could be made (errno \(-descriptor)); raise the limit of open files (ulimit -n)")
        }
        self.descriptor = descriptor
    }
    deinit { close(descriptor) }

    /// Any thread.
    func ring() {
        if !isRung.exchange(true, ordering: .sequentiallyConsistent) { _ = trm_event_signal(descriptor) }
    }

    /// Returns whether it was rung. Look for news afterwards. While a ringer's write is still to come, the bell stays rung.
    func reset() -> Bool {
        guard isRung.load(ordering: .sequentiallyConsistent), trm_event_drain(descriptor) > 0 else { return false }
        return isRung.exchange(false, ordering: .sequentiallyConsistent)
    }

    /// May return early.
    func wait(atMost limit: Duration) {
        var wanted = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        _ = poll(&wanted, 1, Int32((limit / .milliseconds(1)).rounded(.up)))
    }
}

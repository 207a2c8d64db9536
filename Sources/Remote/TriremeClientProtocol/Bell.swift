// How one thread wakes another that waits for sockets.
import CTriremeSockets
import Glibc
import Synchronization
import TriremeConfiguration
import TriremeRequests

/// An eventfd that is written once, however often it is rung before its listener answers.
package final class Bell: Sendable {
    package let descriptor: Int32
    private let isRung: Atomic<Bool> = Atomic(false)

    package init() throws(TriremeError) {
        descriptor = try checked(eventfd(0, Int32(EFD_NONBLOCK | EFD_CLOEXEC)))
    }
    deinit { close(descriptor) }

    /// Any thread.
    package func ring() {
        if !isRung.exchange(true, ordering: .acquiringAndReleasing) { eventfd_write(descriptor, 1) }
    }

    /// Returns whether it was rung. The listener looks for its news after this.
    package func answer() -> Bool {
        var count: eventfd_t = 0
        // A ring whose write has not come yet is answered with the next call.
        guard isRung.load(ordering: .acquiring), eventfd_read(descriptor, &count) == 0 else { return false }
        return isRung.exchange(false, ordering: .acquiringAndReleasing)
    }

    /// It may return early.
    package func wait(atMost limit: Duration) { trm_socket_wait(-1, false, descriptor, limit.wholeNanoseconds) }
}

/// The result of a call that makes a descriptor.
package func checked(_ descriptor: Int32) throws(TriremeError) -> Int32 {
    guard descriptor < 0 else { return descriptor }
    throw TriremeError(
        .unsupportedMachine,
        "no file descriptor could be made (\(String(cString: strerror(errno)))): raise the limit of open files (ulimit -n)"
    )
}

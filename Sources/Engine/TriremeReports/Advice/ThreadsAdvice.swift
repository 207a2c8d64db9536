// The warning where the kernel refuses io_uring, and epoll and threads do the I/O.
import CTrireme

public enum ThreadsAdvice {
    /// - Parameter reason: why io_uring is refused, and what would allow it.
    static func sentence(_ reason: String) -> String {
        "epoll and threads do the I/O, about a tenth slower than io_uring: \(reason)"
    }

    /// Creates a ring to find out. `nil` where io_uring is allowed, or where TRIREME_IO names the means.
    public static func here() -> String? {
        var message = [CChar](repeating: 0, count: 512)
        var options = trm_ring_default_options(1)
        var ring: OpaquePointer?
        _ = trm_ring_create(&ring, &options, &message, message.count)
        trm_ring_destroy(ring)
        let reason = message.prefix { $0 != 0 }.map(UInt8.init(bitPattern:))
        return reason.isEmpty ? nil : sentence(String(decoding: reason, as: UTF8.self))
    }
}

// NAPI busy polling: the kernel asks the network card for datagrams instead of waiting for its interrupt. The reactor's thread.
import CTrireme
import Glibc

/// The kernel polls only within a wait. So a reactor that would spin takes short waits instead, once there is a card to poll.
struct CardPolling {
    private var wantedMicroseconds: UInt32
    /// 0 until it polls.
    private(set) var nanoseconds: UInt64 = 0

    init(microseconds: UInt32) { wantedMicroseconds = microseconds }

    var isWanted: Bool { wantedMicroseconds > 0 || isPolling }
    var isPolling: Bool { nanoseconds > 0 }

    /// Begins when a datagram has come through a card. Returns what the log says then.
    mutating func review(ring: OpaquePointer, hasCard: Bool) -> LogLine? {
        guard wantedMicroseconds > 0, hasCard else { return nil }
        let microseconds = exchange(&wantedMicroseconds, with: 0)
        let result = trm_ring_busy_poll(ring, microseconds)
        guard result == 0 else {
            return .warning(
                "busy polling: the kernel has refused it (\(String(cString: strerror(-result)))), so datagrams wait for interrupts: "
                    + "use io_uring on Linux 6.9 or later, or set busyPollMicroseconds to 0")
        }
        nanoseconds = UInt64(microseconds) * 1_000
        return .info("busy polling: each wait polls the network card for \(microseconds) µs")
    }

    func adjusted(_ rest: Idling.Rest, now: UInt64, due: UInt64) -> Idling.Rest {
        if case .sleep = rest { return rest }
        return nanoseconds > 0 && now < due ? .sleep(until: min(due, now + nanoseconds)) : rest
    }
}

// One descriptor for an event loop, which stands for a client's socket, its timers and its bell.
import CTriremeSockets
import Glibc
import TriremeClientProtocol

final class Readiness {
    let descriptor: Int32
    private var timer: Int32 = -1
    private var watched: (socket: Int32, wantsToWrite: Bool)?

    init(bell: Bell, tickNanoseconds: UInt64) throws(TriremeError) {
        descriptor = try checked(epoll_create1(Int32(EPOLL_CLOEXEC)))
        timer = try checked(timerfd_create(CLOCK_MONOTONIC, Int32(TFD_NONBLOCK | TFD_CLOEXEC)))
        let tick = timespec(tv_sec: 0, tv_nsec: Int(tickNanoseconds))
        var period = itimerspec(it_interval: tick, it_value: tick)
        timerfd_settime(timer, 0, &period, nil)
        control(EPOLL_CTL_ADD, timer)
        control(EPOLL_CTL_ADD, bell.descriptor)
    }
    deinit {
        close(descriptor)
        if timer >= 0 { close(timer) }
    }

    /// Call it with `nil` before the socket is closed.
    func watch(_ stream: SocketStream?) {
        guard watched?.socket != stream?.descriptor || watched?.wantsToWrite != stream?.isBlocked else { return }
        if let watched { control(EPOLL_CTL_DEL, watched.socket) }
        watched = stream.map { ($0.descriptor, $0.isBlocked) }
        if let watched { control(EPOLL_CTL_ADD, watched.socket, wantsToWrite: watched.wantsToWrite) }
    }

    func takeTick() {
        var ticks: UInt64 = 0
        _ = read(timer, &ticks, 8)
    }

    private func control(_ operation: Int32, _ member: Int32, wantsToWrite: Bool = false) {
        var event = epoll_event(events: EPOLLIN.rawValue | (wantsToWrite ? EPOLLOUT.rawValue : 0), data: epoll_data_t())
        epoll_ctl(descriptor, operation, member, &event)
    }
}

// Ends a replica's threads, and keeps a deadline although the state machine or the disk is stuck. Any thread that may block.
import CTrireme
import Glibc
import Synchronization
import TriremeRuntime

final class ReplicaEnding: Sendable {
    private struct WeakPort { weak var port: ClientPort? }
    private struct State {
        var ports: [WeakPort] = []
        var isRetired = false
        var isAbandoned = false
    }
    /// After the deadline, a call into the state machine is waited for so long.
    private static let callNanoseconds: UInt64 = 100_000_000
    /// The same for anything else. The reactor itself waits 5 s at most for its disk's last writes.
    private static let graceNanoseconds: UInt64 = 6_000_000_000
    private let reactor: Reactor
    private let calls: CallNotes
    private let log: ReplicaLog
    private let state = Mutex(State())

    init(_ reactor: Reactor, calls: CallNotes, log: ReplicaLog) {
        self.reactor = reactor
        self.calls = calls
        self.log = log
    }

    /// A client that has to hear of the end, even where the reactor cannot tell it.
    func add(_ port: ClientPort) {
        let (isRetired, isAbandoned) = state.withLock { state in
            state.ports.removeAll { $0.port == nil }
            state.ports.append(WeakPort(port: port))
            return (state.isRetired, state.isAbandoned)
        }
        if isRetired { port.retire() }
        if isAbandoned { port.abandon() }
    }
    /// The clients that were added take no more commands.
    func retireClients() {
        let ports = state.withLock { state in
            state.isRetired = true
            return state.ports.compactMap(\.port)
        }
        for port in ports { port.retire() }
    }

    var isAbandoned: Bool { state.withLock { $0.isAbandoned } }

    /// Waits for the reactor, unless an earlier call has left it behind.
    func stop() {
        if isAbandoned, !reactor.hasEnded { return }
        reactor.stop()
        log.flush()
    }

    func stop(by deadline: UInt64) {
        reactor.requestStop()
        var watch = CallWatch(calls)
        let since = trm_monotonic_nanoseconds()
        while !reactor.hasEnded {
            let now = trm_monotonic_nanoseconds()
            watch.look(now: now)
            if now >= deadline, watch.longestNanoseconds >= Self.callNanoseconds {
                return abandon("its state machine has not returned, or an agent")
            }
            if now >= max(since, deadline) + Self.graceNanoseconds { return abandon("its thread does not end") }
            usleep(500)
        }
        stop()
    }

    /// Asks the reactor to end, and does not wait. Its clients learn at once that their outcomes are unknown.
    func leaveBehind() {
        reactor.requestStop()
        let ports = state.withLock { state in
            state.isAbandoned = true
            return state.ports.compactMap(\.port)
        }
        for port in ports { port.abandon() }
        reactor.board.close()
    }

    private func abandon(_ reason: String) {
        leaveBehind()
        log.tell(
            .warning(
                "stop: the replica is left behind, since \(reason); it keeps its ports and its data directory until that is over or the process ends"
            ))
        log.flush()
    }
}

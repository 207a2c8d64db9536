// The requests that wait for the member's thread, and the bell that wakes it. Any thread.
import CTrireme
import Glibc
import Synchronization

final class Inbox: Sendable {
    /// Beyond this a request is refused. It is many times what is in flight.
    private static let weightMaximum: Int = 64 << 20

    private struct State {
        var waiting: ArraySlice<Request> = []
        var removedWeight: Int = 0
        var local: [Request] = []
        /// Those that the member's thread has taken. A timeout or a stop ends them even while the service holds that thread.
        var taken: [Request] = []
        /// No request times out before this. Until then, the timer skips the waiting requests.
        var firstDeadline: UInt64 = .max
        var weight: Int = 0
        var batchBytes: Int = 0
        var isAsleep: Bool = false
        /// Something has come since the thread last looked.
        var hasNews: Bool = false
        var endReason: TriremeError?
    }

    /// An eventfd.
    let bell: Int32
    private let batchBytes: Int
    private let state: Mutex<State> = Mutex(State())

    init(batchBytes: Int) throws(TriremeError) {
        (self.batchBytes, bell) = (batchBytes, trm_event_create())
        guard bell >= 0 else {
            throw TriremeError(.unsupportedMachine, "no eventfd could be made (errno \(-bell)); raise ulimit -n")
        }
    }
    deinit { if bell >= 0 { Glibc.close(bell) } }

    var isClosed: Bool { state.withLock { $0.endReason != nil } }
    var endReason: TriremeError { state.withLock { $0.endReason } ?? Self.stopped }
    private static var stopped: TriremeError { TriremeError(.stopped, "the member has stopped") }

    func add(_ request: Request) {
        let (refusal, wakes) = state.withLock { state -> (TriremeError?, Bool) in
            if let reason = state.endReason { return (reason, false) }
            guard state.weight < Self.weightMaximum else {
                return (
                    TriremeError(.overloaded, "64 MiB of requests wait at this member: wait for some, and try again"),
                    false
                )
            }
            if request.isLocal {
                state.local.append(request)
            } else {
                state.waiting.append(request)
            }
            state.firstDeadline = min(state.firstDeadline, request.deadline)
            (state.weight, state.batchBytes, state.hasNews) = (
                state.weight + request.weight, state.batchBytes + request.batchBytes, true
            )
            return (nil, exchange(&state.isAsleep, with: false))
        }
        if let refusal { request.giveUp(refusal) }
        if wakes { _ = trm_event_signal(bell) }
    }

    /// Ends all that waits, and refuses what comes later. The first reason stays.
    func close(_ reason: TriremeError? = nil) {
        state.withLock { $0.endReason = $0.endReason ?? reason ?? Self.stopped }
        for request in remove(dueBy: .max) { request.giveUp(endReason) }
        _ = trm_event_signal(bell)
    }

    func expire(now: UInt64) {
        for request in remove(dueBy: now) {
            request.giveUp(
                TriremeError(
                    .unavailable,
                    "it was not decided and executed in time; see the member's status, and raise refuseAfterMilliseconds if snapshots take longer than that"
                ))
        }
    }

    // MARK: The member's thread

    /// Returns whether the thread may sleep.
    func announceSleep() -> Bool {
        state.withLock { state in
            state.isAsleep = !state.hasNews
            return state.isAsleep
        }
    }
    func noteAwake() { state.withLock { ($0.isAsleep, $0.hasNews) = (false, false) } }

    /// The oldest requests that one batch holds.
    ///
    /// - Parameter onlyFull: gives none unless more wait than that.
    func takeBatch(onlyFull: Bool) -> [Request] {
        state.withLock { state in
            guard !onlyFull || state.batchBytes >= batchBytes else { return [] }
            var bytes = 0
            let taken = Array(
                state.waiting.prefix { request in
                    bytes += request.batchBytes
                    return bytes <= batchBytes
                })
            state.waiting.removeFirst(taken.count)
            // A slice keeps what was removed from it. Copying the rest for each batch would slow a long queue down.
            state.removedWeight += taken.reduce(0) { $0 + $1.weight }
            if 2 * state.removedWeight >= state.weight {
                (state.waiting, state.removedWeight) = (Array(state.waiting)[...], 0)
            }
            Self.forget(taken, &state)
            state.taken += taken
            return taken
        }
    }

    func takeLocalRequests(withQueries: Bool) -> [Request] {
        func waits(_ request: Request) -> Bool { if case .query = request.work { !withQueries } else { false } }
        return state.withLock { state in
            let taken: [Request] = state.local.filter { !waits($0) }
            state.local.removeAll { !waits($0) }
            Self.forget(taken[...], &state)
            state.taken += taken
            return taken
        }
    }

    private func remove(dueBy time: UInt64) -> [Request] {
        func isOver(_ request: Request) -> Bool { request.deadline <= time }
        return state.withLock { state in
            state.taken.removeAll(where: \.isOver)
            guard state.firstDeadline <= time else { return [] }
            let queued = state.waiting + state.local
            let (over, taken) = (queued.filter(isOver), state.taken.filter(isOver))
            state.firstDeadline = (queued + state.taken).lazy.map(\.deadline).filter { $0 > time }.min() ?? .max
            (state.waiting, state.removedWeight) = (state.waiting.filter { !isOver($0) }[...], 0)
            state.local.removeAll(where: isOver)
            Self.forget(over, &state)
            return taken + over
        }
    }

    private static func forget(_ requests: some Sequence<Request>, _ state: inout State) {
        for request in requests {
            (state.weight, state.batchBytes) = (state.weight - request.weight, state.batchBytes - request.batchBytes)
        }
    }
}

// One command or read of a task that waits for its reply.
import Synchronization
import TriremeClientProtocol

/// Whoever ends it first resumes the task: the outcome, a cancellation or a timeout.
final class Call: Sendable {
    typealias Reply = (reply: [UInt8], position: CommandPosition)
    private struct State {
        var waiter: UnsafeContinuation<Result<Reply, TriremeError>, Never>?
        var result: Result<Reply, TriremeError>?
        var isSubmitted: Bool = false
    }

    let bytes: [UInt8]
    let deadline: Deadline?
    /// Of a read.
    let strength: ReadStrength?
    /// In the place of a command.
    let hold: HoldRequest?
    /// Its bytes are a `RegisterCall`.
    let isOfRegister: Bool
    /// When its task waits no longer, on the monotonic clock.
    let timesOutAt: UInt64
    private let state: Mutex<State> = Mutex(State())

    init(
        _ bytes: [UInt8], deadline: Deadline?, strength: ReadStrength?, hold: HoldRequest? = nil,
        isOfRegister: Bool = false, timeout: Duration?
    ) {
        (self.hold, self.isOfRegister) = (hold, isOfRegister)
        (self.bytes, self.deadline, self.strength) = (bytes, deadline, strength)
        timesOutAt = timeout.map { monotonicNanoseconds() + $0.wholeNanoseconds } ?? .max
    }

    var isOver: Bool { state.withLock { $0.result != nil } }

    /// - Parameter start: is not called for a task that was cancelled before.
    func reply(start: () -> Void) async throws(TriremeError) -> Reply {
        try await withTaskCancellationHandler {
            await withUnsafeContinuation { waiter in
                let early = state.withLock { state in
                    if state.result == nil { state.waiter = waiter }
                    return state.result
                }
                if let early { waiter.resume(returning: early) } else { start() }
            }
        } onCancel: {
            abandon("the task was cancelled", read: .notSubmitted)
        }.get()
    }

    /// Runs `submit` unless the call is over. Nobody can end it meanwhile, so `notSubmitted` is always true.
    func submit(_ submit: () throws(TriremeError) -> Void) throws(TriremeError) {
        try state.withLock { (state) throws(TriremeError) in
            guard state.result == nil else { return }
            try submit()
            state.isSubmitted = true
        }
    }

    func end(_ result: Result<Reply, TriremeError>) { end { _ in result } }
    func timeOut() { abandon("no reply came within the timeout", read: .unavailable) }

    private func abandon(_ reason: String, read: TriremeError.Code) {
        end { isSubmitted in
            if strength != nil { return .failure(TriremeError(read, "\(reason): the read had no effect")) }
            return .failure(
                isSubmitted
                    ? TriremeError(.outcomeUnknown, "\(reason): the command may have been executed, or may be later")
                    : TriremeError(.notSubmitted, "\(reason): the command was not sent"))
        }
    }

    private func end(_ result: (_ isSubmitted: Bool) -> Result<Reply, TriremeError>) {
        let (waiter, result) = state.withLock { state in
            let first = state.result ?? result(state.isSubmitted)
            state.result = first
            return (state.waiter.take(), first)
        }
        waiter?.resume(returning: result)
    }
}

// One call of a task that waits for the member's thread. Any thread.
import Synchronization
import TriremeByzantineCore

final class Request: Sendable {
    enum Work: Sendable {
        /// Laid out as in a batch.
        case commands([UInt8], count: Int)
        /// A linearizable one runs after the next own batch, which was sealed after it came.
        case query([UInt8], isLinearizable: Bool)
        /// For the newest stable snapshot. A new one is asked of all members in the next own batch.
        case snapshot(isNew: Bool)
    }
    struct Outcome: Sendable {
        /// `nil` for a command that was executed and has no reply.
        var replies: [[UInt8]?] = []
        var position: OrderPosition
        /// For ``Work/snapshot(isNew:)``.
        var backup: ByzantineBackup.Contents?
    }
    private enum State {
        case new
        case waiting(CheckedContinuation<Result<Outcome, TriremeError>, Never>, isSealed: Bool)
        case over(Result<Outcome, TriremeError>?)
    }

    let work: Work
    /// Of the monotonic clock.
    let deadline: UInt64
    private let state: Mutex<State> = Mutex(.new)

    init(_ work: Work, deadline: UInt64) { (self.work, self.deadline) = (work, deadline) }

    /// Whether the member answers it at once, without the others.
    var isLocal: Bool {
        switch work {
        case .commands: false
        case .query(_, let isLinearizable): !isLinearizable
        case .snapshot(let isNew): !isNew
        }
    }
    /// What it takes in a batch.
    var batchBytes: Int { if case .commands(let payload, _) = work { payload.count } else { 0 } }
    /// What it takes in memory, roughly.
    var weight: Int { 256 + (queryBytes ?? batchBytes) }
    private var queryBytes: Int? { if case .query(let bytes, _) = work { bytes.count } else { nil } }

    func run(in inbox: Inbox) async throws(TriremeError) -> Outcome {
        try await withTaskCancellationHandler {
            await withCheckedContinuation { caller in
                let early: Result<Outcome, TriremeError>? = state.withLock { state in
                    if case .over(let result) = state { return result }
                    state = .waiting(caller, isSealed: false)
                    return nil
                }
                if let early { caller.resume(returning: early) } else { inbox.add(self) }
            }
        } onCancel: {
            giveUp(TriremeError(.notSubmitted, "the task was cancelled"))
        }.get()
    }

    var isOver: Bool { state.withLock { if case .over = $0 { true } else { false } } }

    /// Returns false if it is over. Otherwise its commands may be executed from now on.
    func markSealed() -> Bool {
        state.withLock { state in
            guard case .waiting(let caller, _) = state else { return false }
            state = .waiting(caller, isSealed: true)
            return true
        }
    }

    func finish(_ outcome: Outcome) { end { _ in .success(outcome) } }

    /// - Parameter reason: commands that may be executed get its message with the code `outcomeUnknown`.
    func giveUp(_ reason: TriremeError) {
        end { isSealed in
            guard case .commands = work else { return .failure(reason) }
            return .failure(
                isSealed
                    ? TriremeError(
                        .outcomeUnknown, "the command may have been executed or not: \(reason.message)",
                        cause: reason.cause)
                    : TriremeError(reason.code, "the command was not executed: \(reason.message)", cause: reason.cause))
        }
    }

    private func end(_ result: (_ isSealed: Bool) -> Result<Outcome, TriremeError>) {
        let waiting = state.withLock { state -> (CheckedContinuation<Result<Outcome, TriremeError>, Never>, Bool)? in
            switch state {
            case .new: state = .over(result(false))
            case .waiting(let caller, let isSealed):
                state = .over(nil)
                return (caller, isSealed)
            case .over: break
            }
            return nil
        }
        if let (caller, isSealed) = waiting { caller.resume(returning: result(isSealed)) }
    }
}

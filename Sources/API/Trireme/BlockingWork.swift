// Between tasks and threads: a task waits for blocking work, and a thread for a task.
import Dispatch
import Synchronization

/// Runs `body`, which may block for long, on a thread of its own.
package func awayFromTasks<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
    await withCheckedContinuation { done in
        DispatchQueue(label: "trireme-blocking").async { done.resume(returning: body()) }
    }
}

/// Set once, by any thread.
final class Flag: Sendable {
    private let value = Atomic(false)
    var isSet: Bool { value.load(ordering: .relaxed) }
    /// Returns whether it was set before.
    @discardableResult func set() -> Bool { value.exchange(true, ordering: .relaxed) }
}

/// Lets a thread wait for asynchronous work, which runs on other threads.
///
/// - Parameter limit: after so long the task is cancelled. The call still waits for what the task makes of that.
package func blocking<Value: Sendable, Failure: Error>(
    cancellingAfter limit: Duration? = nil, _ body: @escaping @Sendable () async throws(Failure) -> Value
) throws(Failure) -> Value {
    let (outcome, done) = (Outcome<Value, Failure>(), DispatchSemaphore(value: 0))
    let task = Task.detached {
        do throws(Failure) {
            let value = try await body()
            outcome.result.withLock { $0 = .success(value) }
        } catch {
            outcome.result.withLock { $0 = .failure(error) }
        }
        done.signal()
    }
    if done.wait(timeout: limit.map { .now() + $0 / .seconds(1) } ?? .distantFuture) == .timedOut {
        task.cancel()
        done.wait()
    }
    return try outcome.result.withLock { $0! }.get()
}

private final class Outcome<Value: Sendable, Failure: Error>: Sendable {
    let result: Mutex<Result<Value, Failure>?> = Mutex(nil)
}

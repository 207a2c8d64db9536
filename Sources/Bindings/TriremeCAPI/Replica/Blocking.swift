// Lets a C thread wait for an async call of the Swift library.
import Dispatch
import Synchronization
import Trireme

/// - Parameter limit: after so long the task is cancelled. The call still waits for what the task makes of that.
func blocking<Value: Sendable>(
    cancellingAfter limit: Duration? = nil, _ body: @escaping @Sendable () async throws(TriremeError) -> Value
) throws(TriremeError) -> Value {
    let (result, done) = (Box<Value>(), DispatchSemaphore(value: 0))
    let task = Task.detached {
        do throws(TriremeError) {
            let value = try await body()
            result.value.withLock { $0 = .success(value) }
        } catch {
            result.value.withLock { $0 = .failure(error) }
        }
        done.signal()
    }
    if done.wait(timeout: limit.map { .now() + $0 / .seconds(1) } ?? .distantFuture) == .timedOut {
        task.cancel()
        done.wait()
    }
    return try result.value.withLock { $0! }.get()
}

private final class Box<Value: Sendable>: Sendable {
    let value: Mutex<Result<Value, TriremeError>?> = Mutex(nil)
}

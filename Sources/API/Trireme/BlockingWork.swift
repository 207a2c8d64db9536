// Waiting for threads and disks, away from the few threads that all tasks share.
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

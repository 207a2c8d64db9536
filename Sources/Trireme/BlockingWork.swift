// Waiting for threads and disks, away from the few threads that all tasks share.
import Dispatch
import Glibc
import Synchronization

/// Runs `body`, which may block for long, on a thread of its own.
func awayFromTasks<Value: Sendable>(_ body: @escaping @Sendable () -> Value) async -> Value {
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

/// A path that means the same after the process has changed its working directory.
func absolute(_ path: String) -> String {
    guard !path.isEmpty, !path.hasPrefix("/"), let directory = getcwd(nil, 0) else { return path }
    defer { free(directory) }
    return String(cString: directory) + "/" + path
}

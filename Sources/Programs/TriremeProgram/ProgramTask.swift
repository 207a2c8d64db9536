// Runs a program's own task beside its replica, and keeps its error for the thread that serves.
import Dispatch
import Logging
import Synchronization

final class ProgramTask: Sendable {
    /// A task that ignores its cancellation delays the end of the process by so much.
    private static let endTimeoutSeconds: Int = 5

    private let logger: Logger
    private let task: Mutex<Task<Void, Never>?> = Mutex(nil)
    private let failure: Mutex<(any Error)?> = Mutex(nil)
    private let done: DispatchSemaphore = DispatchSemaphore(value: 0)

    init(logger: Logger, _ body: @escaping @Sendable () async throws -> Void) {
        self.logger = logger
        let started: Task<Void, Never> = Task.detached { [self] in
            defer { done.signal() }
            do { try await body() } catch {
                // A cancelled call throws, and that is no failure.
                if !Task.isCancelled { failure.withLock { $0 = error } }
            }
        }
        task.withLock { $0 = started }
    }

    /// - Throws: once the task has thrown. A `TriremeError` keeps its code, which decides whether a restart may help.
    func check() throws(TriremeError) {
        guard let error = failure.withLock({ $0 }) else { return }
        let isFinal: Bool = (error as? TriremeError)?.code == .invalidConfiguration
        throw TriremeError(isFinal ? .invalidConfiguration : .stopped, "the program's task has failed: \(error)")
    }

    /// Cancels the task, and waits for it. A second call does nothing.
    func end() {
        guard let task = task.withLock({ $0.take() }) else { return }
        task.cancel()
        guard done.wait(timeout: .now() + .seconds(Self.endTimeoutSeconds)) == .timedOut else { return }
        logger.warning(
            "the program's task has not returned within \(Self.endTimeoutSeconds) s, and the process ends without it: let it return when it is cancelled"
        )
    }
}

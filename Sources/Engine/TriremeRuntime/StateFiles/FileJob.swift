// Work on a state's files, which waits for the disk and so runs beside the reactor.
import Synchronization

/// Runs jobs in order on a thread of its own. The simulator runs them when it likes.
package protocol FileThread: AnyObject {
    func post(_ job: @escaping @Sendable () -> Void)
    /// Waits for all jobs that were posted.
    func finishJobs()
}

/// For a caller that has nothing else to do meanwhile.
package final class CallersThread: FileThread {
    package init() {}
    package func post(_ job: @escaping @Sendable () -> Void) { job() }
    package func finishJobs() {}
}

/// A job wakes nobody, so its owner looks at the outcome every ``SnapshotFiles/pollNanoseconds``.
package final class FileJob<Value: Sendable>: Sendable {
    private let result: Mutex<Result<Value, any Error>?> = Mutex(nil)

    /// - Parameter work: may use what no other thread touches until the job is over.
    init(on thread: any FileThread, _ work: @escaping () throws -> Value) {
        nonisolated(unsafe) let work = work
        thread.post { [self] in
            let found = Result(catching: work)
            result.withLock { $0 = found }
        }
    }

    /// `nil` until it is over.
    package var outcome: Result<Value, any Error>? { result.withLock { $0 } }
}

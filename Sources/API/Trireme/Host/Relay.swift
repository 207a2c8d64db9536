// Runs the embedder's code on behalf of a replica's pinned threads.
//
// A thread inherits its starter's CPUs, and Swift's pool starts threads from whichever thread resumes a task. So a pinned thread resumes no
// task, and uses no dispatch queue.
import CTrireme
import Glibc
import Synchronization
import TriremeAwaits

/// A thread that runs jobs in order, and between them the tasks that those have resumed. It may run wherever the thread that made it may.
/// Another thread takes over if a task blocks it.
package final class Relay: Sendable {
    package typealias Job = @Sendable () -> Void
    private struct State {
        var jobs: [Job] = []
        var posted: UInt64 = 0
        var isAsleep = false
        var isClosing = false
        var hasEnded = false
        var thread: pthread_t?
    }
    private let state = Mutex(State())
    private let name: String
    private let runsTasks: Bool
    private let runner: TaskRunner = TaskRunner()
    private let done = Atomic<UInt64>(0)
    /// The thread sleeps on it, and each wake-up changes it.
    nonisolated(unsafe) private let bell = UnsafeMutablePointer<UInt32>.allocate(capacity: 1)

    /// The thread lives until ``close()``.
    ///
    /// - Parameter runsTasks: false where the thread must stay the same one, so that no task may block it.
    package init(name: String, runsTasks: Bool = true) throws(TriremeError) {
        bell.initialize(to: 0)
        (self.name, self.runsTasks) = (name, runsTasks)
        runner.onReplacement { [weak self] in (try? self?.startThread()) != nil }
        try startThread()
    }
    deinit { bell.deallocate() }

    private func startThread() throws(TriremeError) {
        state.withLock { $0.thread = nil }
        let me = Unmanaged.passRetained(self)
        var thread = trm_thread()
        let started = trm_thread_start(
            &thread, { Unmanaged<Relay>.fromOpaque($0!).takeRetainedValue().run() }, me.toOpaque(), TRM_CPU_INHERIT,
            name)
        guard started == 0 else {
            me.release()
            throw TriremeError(
                .unsupportedMachine,
                "the thread \(name) could not be started (errno \(-started)); raise the limit of processes (ulimit -u)")
        }
        trm_thread_detach(thread)
    }

    /// For a job, which another thread may run once the relay has ended.
    var currentRunner: TaskRunner? { runsTasks && isCurrent ? runner : nil }
    private var isCurrent: Bool {
        state.withLock { !$0.hasEnded && $0.thread == pthread_self() } && !TaskRunner.isInTask
    }

    /// Never waits for a job. Once the thread has ended, the caller runs the job.
    package func post(_ job: @escaping Job) {
        let isTaken = change { state in
            guard !state.hasEnded else { return false }
            state.jobs.append(job)
            state.posted += 1
            return true
        }
        if !isTaken { job() }
    }
    /// Jobs that were posted and are not done.
    package var backlog: UInt64 { state.withLock { $0.posted - done.load(ordering: .acquiring) } }

    /// Waits for the jobs that were posted before, for so long at most.
    package func flush(milliseconds: UInt64) {
        let (posted, isOwn) = (state.withLock { $0.posted }, isCurrent)
        let deadline = trm_monotonic_nanoseconds() + milliseconds * 1_000_000
        while !isOwn, done.load(ordering: .acquiring) < posted, trm_monotonic_nanoseconds() < deadline { usleep(100) }
    }
    /// The thread ends when it has no job left.
    package func close() { change { $0.isClosing = true } }

    /// Wakes the thread if it sleeps.
    private func change<Value>(_ body: (inout State) -> Value) -> Value {
        var wasAsleep = false
        let value = state.withLock { state in
            wasAsleep = exchange(&state.isAsleep, with: false)
            if wasAsleep { bell.pointee &+= 1 }
            return body(&state)
        }
        if wasAsleep { trm_word_wake(bell) } else { runner.noteWork() }
        return value
    }

    private func run() {
        // Two lists alternate, so that a job costs no allocation.
        var jobs: [Job] = []
        state.withLock { $0.thread = pthread_self() }
        while runner.run(hasOtherWork: { state.withLock { !$0.jobs.isEmpty || $0.isClosing } }) {
            let (rung, hasEnded) = state.withLock { state in
                swap(&jobs, &state.jobs)
                state.isAsleep = jobs.isEmpty && !runner.hasWork
                state.hasEnded = state.isAsleep && state.isClosing
                return (bell.pointee, state.hasEnded)
            }
            if hasEnded { return }
            if jobs.isEmpty, !runner.hasWork { trm_word_wait(bell, rung, -1) }
            for job in jobs {
                job()
                done.add(1, ordering: .releasing)
            }
            jobs.removeAll(keepingCapacity: true)
        }
    }
}

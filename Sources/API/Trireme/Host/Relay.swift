// Runs the embedder's code on behalf of a replica's pinned threads.
//
// A thread inherits its starter's CPUs, and Swift's pool starts threads from whichever thread resumes a task. So a pinned thread resumes no
// task, and uses no dispatch queue.
import CTrireme
import Glibc
import Synchronization

/// A thread that runs jobs in order. It may run wherever the thread that made it may.
package final class Relay: Sendable {
    package typealias Job = @Sendable () -> Void
    private struct State {
        var jobs: [Job] = []
        var posted: UInt64 = 0
        var isAsleep = false
        var isClosing = false
        var hasEnded = false
        var thread: trm_thread?
    }
    private let state = Mutex(State())
    private let done = Atomic<UInt64>(0)
    /// The thread sleeps on it, and each wake-up changes it.
    nonisolated(unsafe) private let bell = UnsafeMutablePointer<UInt32>.allocate(capacity: 1)

    /// The thread lives until ``close()``.
    package init(name: String) throws(TriremeError) {
        bell.initialize(to: 0)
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
        state.withLock { $0.thread = thread }
        trm_thread_detach(thread)
    }
    deinit { bell.deallocate() }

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
        let (posted, isOwn) = state.withLock {
            ($0.posted, !$0.hasEnded && $0.thread.map(trm_thread_is_current) == true)
        }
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
        if wasAsleep { trm_word_wake(bell) }
        return value
    }

    private func run() {
        // Two lists alternate, so that a job costs no allocation.
        var jobs: [Job] = []
        while true {
            let (rung, hasEnded) = state.withLock { state in
                swap(&jobs, &state.jobs)
                state.isAsleep = jobs.isEmpty
                state.hasEnded = jobs.isEmpty && state.isClosing
                return (bell.pointee, state.hasEnded)
            }
            if hasEnded { return }
            if jobs.isEmpty { trm_word_wait(bell, rung, -1) }
            for job in jobs {
                job()
                done.add(1, ordering: .releasing)
            }
            jobs.removeAll(keepingCapacity: true)
        }
    }
}

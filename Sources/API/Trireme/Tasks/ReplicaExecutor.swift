// A thread that runs tasks, and takes their replies itself. So an await changes no thread, and its memory stays in one cache.
import Glibc
import Synchronization

/// Its thread lives as long as its replica or a task refers to it.
final class ReplicaExecutor: TaskExecutor, @unchecked Sendable {
    /// Their commands leave together. More would keep the reactor waiting for longer than a partial batch does.
    private static var jobsTogether: Int { 256 }

    let submitter: AsyncSubmitter
    private let relay: Relay
    private let thread: Atomic<pthread_t> = Atomic(0)
    /// Only the thread uses these. They alternate, so that a job costs no allocation.
    @exclusivity(unchecked) private var ready: [UnownedJob] = []
    @exclusivity(unchecked) private var running: [UnownedJob] = []

    init(for host: ReplicaHost) throws(TriremeError) {
        let relay = try Relay(name: "trireme-awaits", runsTasks: false)
        do { submitter = try AsyncSubmitter(for: host, .quorum, through: relay) } catch {
            relay.close()
            throw error
        }
        self.relay = relay
        relay.post { self.thread.store(pthread_self(), ordering: .relaxed) }
    }
    deinit { relay.close() }

    var isCurrent: Bool { thread.load(ordering: .relaxed) == pthread_self() }

    func enqueue(_ job: UnownedJob) {
        guard isCurrent else { return relay.post { job.runSynchronously(on: self.asUnownedTaskExecutor()) } }
        if ready.isEmpty { relay.post { self.runReady() } }
        ready.append(job)
    }

    /// Jobs that become ready meanwhile wait behind the next replies.
    private func runReady() {
        swap(&ready, &running)
        let executor = asUnownedTaskExecutor()
        for first in stride(from: 0, to: running.count, by: Self.jobsTogether) {
            submitter.gathering {
                for job in running[first...].prefix(Self.jobsTogether) { job.runSynchronously(on: executor) }
            }
        }
        running.removeAll(keepingCapacity: true)
    }
}

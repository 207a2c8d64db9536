// Where the consumers of a replica's feeds wait. Their tasks and the relay's thread; the reactor only posts a job.
import Synchronization
import TriremeExecution
import TriremeRuntime

final class FeedHub: Sendable {
    let board: FeedBoard
    let limits: Configuration.Feeds
    let nudge: FeedNudge = FeedNudge()
    private let cluster: ClusterID
    private let waiting = Mutex<[UInt64: CheckedContinuation<Void, Never>]>([:])
    private let tickets = Atomic<UInt64>(0)
    private let closed = Atomic(false)

    init(_ configuration: Configuration) {
        (limits, cluster) = (configuration.feeds, configuration.clusterID)
        board = FeedBoard(cluster: cluster)
    }

    /// For the host of the state machine.
    func settings(relay: Relay, tell: @escaping @Sendable (LogLine) -> Void) -> FeedSettings {
        var settings = FeedSettings(limits, cluster: cluster)
        let job: Relay.Job = { [self] in resumeAll() }
        (settings.board, settings.tell, settings.wake) = (board, tell, { relay.post(job) })
        return settings
    }

    /// The replica has ended.
    var isClosed: Bool { closed.load(ordering: .acquiring) }
    func close() {
        closed.store(true, ordering: .releasing)
        resumeAll()
    }

    /// Returns when a feed may have news, when the replica ends, or when the task is cancelled.
    func wait(for kind: FeedKind, isolation: isolated (any Actor)? = #isolation, unless hasNews: () -> Bool) async {
        let ticket = tickets.add(1, ordering: .relaxed).newValue
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                // First on the list, then the checks: whatever comes after them finds the task there.
                waiting.withLock { $0[ticket] = continuation }
                board.requestWakeUp(for: kind)
                if hasNews() || isClosed || Task.isCancelled { resume(ticket) }
            }
        } onCancel: {
            resume(ticket)
        }
    }
    private func resume(_ ticket: UInt64) { waiting.withLock { $0.removeValue(forKey: ticket) }?.resume() }
    func resumeAll() {
        for continuation in waiting.withLock({ exchange(&$0, with: [:]) }).values { continuation.resume() }
    }
}

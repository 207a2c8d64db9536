// Where the consumers of a replica's feeds wait. Their tasks and the relay's thread; the reactor only posts a job.
import Synchronization
import TriremeExecution
import TriremeRuntime
import TriremeStorage

final class FeedHub: Sendable {
    let board: FeedBoard
    let nudge: FeedNudge = FeedNudge()
    private let configuration: Configuration
    private let waiting: WaitingTasks = WaitingTasks()
    private let closed = Atomic(false)

    /// - Parameter files: the data directory, and the thread for its feeds; `nil` where all entries stay in memory.
    init(
        _ configuration: Configuration, files: (directory: String, thread: Relay)?,
        tell: @escaping @Sendable (LogLine) -> Void
    ) {
        self.configuration = configuration
        let archive = files.map { [waiting] directory, thread in
            FeedArchive(
                on: FeedFolder(in: directory, cluster: (configuration.clusterID.low, configuration.clusterID.high)),
                post: thread.post, wake: { thread.post(waiting.resumeAll) }, tell: tell)
        }
        board = FeedBoard(cluster: configuration.clusterID, archive: archive)
    }

    var limits: Configuration.Feeds { configuration.feeds }

    /// For the host of the state machine.
    func settings(relay: Relay, tell: @escaping @Sendable (LogLine) -> Void) -> FeedSettings {
        var settings = FeedSettings(configuration)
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
        await waiting.wait {
            board.requestWakeUp(for: kind)
            return hasNews() || isClosed
        }
    }
    /// Returns when a block may have been loaded, or when the task is cancelled. The archive answers after the replica's end too.
    func waitForFiles(isolation: isolated (any Actor)? = #isolation, unless hasNews: () -> Bool) async {
        await waiting.wait(unless: hasNews)
    }
    func resumeAll() { waiting.resumeAll() }
}

private final class WaitingTasks: Sendable {
    private let waiting: Mutex<[UInt64: CheckedContinuation<Void, Never>]> = Mutex([:])
    private let tickets: Atomic<UInt64> = Atomic(0)

    func wait(isolation: isolated (any Actor)? = #isolation, unless hasNews: () -> Bool) async {
        let ticket = tickets.add(1, ordering: .relaxed).newValue
        await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                // First on the list, then the checks: whatever comes after them finds the task there.
                waiting.withLock { $0[ticket] = continuation }
                if hasNews() || Task.isCancelled { resume(ticket) }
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

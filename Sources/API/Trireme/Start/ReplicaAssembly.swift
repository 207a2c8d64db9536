// What stands beside one replica's reactor: its helper threads, its feeds, its gateway and the host of its state machine. It closes them
// all when the reactor ends, or does not start.
import Logging
import Synchronization
import TriremeCore
import TriremeExecution
import TriremeRuntime

/// The starting thread makes it, and the reactor's thread calls ``neighbours`` before the start returns.
final class ReplicaAssembly: @unchecked Sendable {
    let log: ReplicaLog
    let directory: DirectoryChecks
    let calls: CallNotes = CallNotes()
    /// Resumes the embedder's tasks.
    let relay: Relay
    let feeds: FeedHub
    private(set) var clients: ClientGateway?
    var hasFiles: Bool { stateThreads != nil }

    private let path: String
    private let latch: FailureLatch = FailureLatch()
    /// Writes the feeds' files; `nil` without a disk, and at a witness.
    private let archiving: Relay?
    private let stateThreads: StateFileThreads?
    private let life: Life

    init(
        _ start: ReplicaStart, _ options: ReactorOptions, _ directory: DirectoryChecks, hasFiles: Bool, log: ReplicaLog
    )
        throws(TriremeError)
    {
        let relay = try Relay(name: options.threadPrefix + "-tasks")
        var archiving: Relay?
        do throws(TriremeError) {
            if options.isDurable, !start.isWitness { archiving = try Relay(name: options.threadPrefix + "-feeds") }
            stateThreads = hasFiles ? try StateFileThreads(prefix: options.threadPrefix, failure: latch) : nil
        } catch {
            archiving?.close()
            relay.close()
            throw error
        }
        (self.log, self.directory, self.relay, self.archiving, path) = (
            log, directory, relay, archiving, start.dataDirectory
        )
        feeds = FeedHub(start.configuration, files: archiving.map { (start.dataDirectory, $0) }, tell: log.tell)
        let (id, isShard, onFailure) = (start.id, options.shard != nil, start.onFailure)
        life = Life { error in
            guard let onFailure else { return }
            relay.post {
                // The handler may wait for a task that has just got its outcome.
                relay.currentRunner?.leaveToPool()
                if isShard, error.isCaused(by: .memberRemoved) {
                    log.relayed.notice("replica \(id) has ended, since it is no member of its shard any more")
                } else {
                    log.relayed.critical("replica \(id) has ended: \(error.worded(log.wording))")
                }
                log.flush()
                onFailure(error)
            }
        }
    }

    /// The reactor's thread.
    func neighbours(
        _ machine: StateMachines, _ choice: ExecutionChoice, _ configuration: Configuration, _ options: ReactorOptions,
        pool: BufferPool, wake: @escaping @Sendable () -> Void
    ) -> Neighbours {
        var execution = ExecutionSettings(choice)
        (execution.cpus, execution.threadPrefix) = (options.placement.executionCPUs, options.threadPrefix)
        (execution.idle, execution.wake) = (ExecutionIdle(options.placement.idle), wake)
        (execution.calls, execution.worksBeside) = (calls, true)
        (execution.schemas, execution.failure) = (directory.schemas, latch)
        execution.files = stateThreads?.files(in: path, blockBytes: options.logOptions.snapshotBlockBytes)
        latch.bindToThread()
        execution.feeds = feeds.settings(relay: relay, tell: log.tell)
        execution.replies = ReplyRules(
            maximumBytes: configuration.maximumReplyBytes, isStrict: configuration.strictReplies,
            budget: ReplyBudget(bytes: configuration.replyBudgetMebibytes << 20), tell: log.tell)
        let parts = ReplicaParts(machine, pool: pool, engine: options.engine, execution: execution, tell: log.tell)
        clients = parts.gateway
        return Neighbours(application: parts.host, gateway: parts.gateway)
    }

    /// The directory is locked. Tells where the last process has ended, if that was in a call of the state machine.
    func openCallNotes() {
        let former = calls.open(in: path)
        for call in former { log.tell(.warning(CrashReport.sentence(call, directory: path))) }
        // This process may trap in a moment, too.
        if !former.isEmpty { log.flush() }
    }

    func noteStarted() { life.started() }

    /// The reactor has ended.
    func end(failure: RuntimeError?) {
        OutgrownMark(in: path).note(failure: failure?.sentence)
        clients?.shut()
        relay.post { [feeds] in feeds.close() }
        calls.close()
        if let failure { life.ended(failure) }
        archiving?.close()
        stateThreads?.close()
        relay.post { [log] in log.close() }
        relay.close()
    }

    /// The reactor has not started.
    func abandon() {
        archiving?.close()
        stateThreads?.close()
        relay.close()
        log.close()
    }

    /// Tells once why a replica has ended, whether that was before or after its start returned. A start that throws tells nothing more.
    private final class Life: Sendable {
        private let onFailure: @Sendable (TriremeError) -> Void
        private let state = Mutex<(isStarted: Bool, failure: RuntimeError?)>((false, nil))
        init(_ onFailure: @escaping @Sendable (TriremeError) -> Void) { self.onFailure = onFailure }

        func started() {
            let failure = state.withLock { state in
                state.isStarted = true
                return state.failure
            }
            if let failure { onFailure(TriremeError(failure)) }
        }
        func ended(_ failure: RuntimeError) {
            let isStarted = state.withLock { state in
                state.failure = failure
                return state.isStarted
            }
            if isStarted { onFailure(TriremeError(failure)) }
        }
    }
}

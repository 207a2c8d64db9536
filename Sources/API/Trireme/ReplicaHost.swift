// From a configuration to a running reactor, and back to a stopped one.
import CTrireme
import Logging
import Synchronization
import TriremeControl
import TriremeCore
import TriremeExecution
import TriremePlacement
import TriremeReports
import TriremeRuntime
import TriremeStorage
import TriremeTransport

/// One replica's threads. What ``Replica``, the daemon and the benchmark stand on.
package final class ReplicaHost: Sendable {
    let reactor: Reactor
    package var isResting: Bool { reactor.isResting.load(ordering: .relaxed) }
    package let clients: ClientGateway
    private let chores: [Chore]
    private let log: ReplicaLog
    /// Resumes the embedder's tasks.
    let relay: Relay
    let feeds: FeedHub
    /// `nil` unless the state machine is a typed service.
    package let schemas: SchemaBoard?
    package let calls: CallNotes
    let ending: ReplicaEnding
    private let keys: ReplicaKeys?
    let limits: Client.Limits
    package let hold: UpgradeHold
    /// Set at a host with shards.
    package let keeping: (any HostKeeping)?
    package var cluster: ClusterID {
        ClusterID(high: reactor.options.identity.clusterHigh, low: reactor.options.identity.clusterLow)
    }
    private let hasDroppedTags = Flag()
    package let operatorAccess: OperatorAccess = OperatorAccess()
    /// Those in force.
    var quorums: Quorums { board.report.quorums ?? reactor.options.engine.core.quorums }
    /// What the replica was started with.
    package let configuration: Configuration
    /// Whether its state machine has ``StateFiles``.
    let hasFiles: Bool
    package var isWitness: Bool { reactor.options.engine.core.isWitness }
    var countersPath: String? { reactor.options.countersPath }

    private init(
        reactor: Reactor, clients: ClientGateway, log: ReplicaLog, relay: Relay, calls: CallNotes, chores: [Chore],
        limits: Client.Limits, feeds: FeedHub, schemas: SchemaBoard?, keys: ReplicaKeys?, configuration: Configuration,
        hold: UpgradeHold, keeping: (any HostKeeping)?, hasFiles: Bool
    ) {
        (self.hold, self.keeping, self.hasFiles) = (hold, keeping, hasFiles)
        self.configuration = configuration
        self.keys = keys
        self.feeds = feeds
        self.schemas = schemas
        self.limits = limits
        self.reactor = reactor
        self.clients = clients
        self.log = log
        self.relay = relay
        self.chores = chores
        self.calls = calls
        ending = ReplicaEnding(reactor, calls: calls, log: log)
    }
    deinit { ending.stop() }

    /// Starts a replica and waits until it runs. Nothing is left behind when it throws.
    ///
    /// - Parameters:
    ///   - machine: the state in its initial state, with as many partitions as the configuration says. A witness does not use it.
    ///   - placement: where the reactor runs and how it idles; `nil` leaves that to the planner.
    ///   - replicasHere: how many replicas share this machine; nil: as far as the members' addresses tell.
    ///   - beforeVoting: called once the directory is formatted and locked. If it returns a reason, the start fails.
    ///   - goesOn: asked ten times a second while the replica starts; it gives up the start when that says no.
    ///   - onFailure: called after the log's last lines when a replica that has started ends by itself. Its ports and files are free then.
    package static func start(
        _ configuration: Configuration, replica: Int, dataDirectory: String, format: Bool, joins: Bool = false,
        machine: StateMachines, diskDelayNanoseconds: UInt64 = 0,
        countersPath: String?,
        placement: Placement? = nil, replicasHere: Int? = nil, logger: Logger = Logger(label: "trireme"),
        wording: Wording = .command, beforeVoting: @escaping @Sendable () -> String? = { nil },
        keeping: (any HostKeeping)? = nil, goesOn: (StartProgress) -> Bool = { _ in true },
        onFailure: (@Sendable (TriremeError) -> Void)? = nil
    ) throws(TriremeError) -> ReplicaHost {
        let isWitness = configuration.member(replica)?.role == .witness
        if !isWitness { try check(machine, configuration) }
        if !machine.files.isEmpty { try StateFileThreads.check(machine, configuration) }
        let machine = isWitness ? StateMachines(NoStateMachine()) : machine
        let hasFiles = !machine.files.isEmpty
        configuration.awaitOwnName(of: replica) {
            logger.warning("\($0)")
        } goesOn: {
            goesOn(StartProgress(readBytes: 0, snapshotBytes: 0))
        }
        var chosen = try ReactorOptions(
            configuration, replica: replica, dataDirectory: dataDirectory, countersPath: countersPath,
            newestVersion: machine.newestVersion, placement: placement, replicasHere: replicasHere, logger: logger)
        try configuration.refusePlaintext(at: chosen.network.localAddress)
        let log = try ReplicaLog(logger, wording: wording, threadPrefix: chosen.threadPrefix)
        // What the start has to say comes before its result.
        defer { log.flush() }
        let keys = try ReplicaKeys(configuration)
        chosen.network.keys = keys?.ring
        try checkFileSystem(
            configuration, dataDirectory: dataDirectory, logDevice: chosen.logDevice, logger: log.relayed)
        chosen.newHistory = try newHistory(
            in: dataDirectory, format: format, joins: joins, configuration, identity: chosen.identity)
        chosen.engine.replacesMember = joins && !format
        try OutgrownMark(in: dataDirectory).check()
        var schemas =
            isWitness ? SchemaSettings() : try SchemaSettings(for: machine, configuration, directory: dataDirectory)
        chosen.diskDelayNanoseconds = diskDelayNanoseconds
        let shard: Int? = configuration.share?.shard
        let hold = try UpgradeHold(in: dataDirectory, ofDirectory: shard.flatMap { keeping?.heldVersion(ofShard: $0) })
        chosen.engine.heldVersion = isWitness ? nil : hold.version
        chosen.beforeVoting = beforeVoting
        let mayBeOldCopy: Bool = chosen.isDurable && chosen.newHistory == nil
        let origin = DirectoryOrigin(in: dataDirectory, votes: "superblock")
        chosen.engine.core.isCopied = mayBeOldCopy && origin.isCopied
        if mayBeOldCopy, let keeping { chosen.onOldCopy = { keeping.noteOldCopy() } }
        if let shard, let keeping { chosen.foundingPermit = { keeping.permit(toFound: shard) } }
        let place = "placement: \(chosen.placement.sentence), members through \(chosen.network.interface)"
        for warning in chosen.machineWarnings { log.tell(.warning(warning)) }
        chosen.engine.clients = ClientGateway.ports
        let choice = chosen.chooseExecution(
            isWitness ? .fused : configuration.execution, partitions: machine.count, hasFiles: hasFiles)
        let calls = CallNotes()
        chosen.tell = log.tell
        schemas.keep(in: dataDirectory, of: configuration.clusterID, tell: log.tell)
        chosen.onLocked = {
            let former = calls.open(in: dataDirectory)
            for call in former { log.tell(.warning(CrashReport.sentence(call, directory: dataDirectory))) }
            // This process may trap in a moment, too.
            if !former.isEmpty { log.flush() }
        }
        let fileGuard = FileGuard()
        chosen.onFilesOpen = fileGuard.begin
        let options = chosen
        let made = Made()
        let relay = try Relay(name: options.threadPrefix + "-tasks")
        let life = Life { error in
            guard let onFailure else { return }
            relay.post {
                // The handler may wait for a task that has just got its outcome.
                relay.currentRunner?.leaveToPool()
                if options.shard != nil, error.isCaused(by: .memberRemoved) {
                    log.relayed.notice("replica \(replica) has ended, since it is no member of its shard any more")
                } else {
                    log.relayed.critical("replica \(replica) has ended: \(error.worded(wording))")
                }
                log.flush()
                onFailure(error)
            }
        }
        var files: (directory: String, thread: Relay)?
        let (latch, stateThreads): (FailureLatch, StateFileThreads?)
        latch = FailureLatch()
        do throws(TriremeError) {
            if options.isDurable, !isWitness {
                files = (dataDirectory, try Relay(name: options.threadPrefix + "-feeds"))
            }
            stateThreads = hasFiles ? try StateFileThreads(prefix: options.threadPrefix, failure: latch) : nil
        } catch {
            files?.thread.close()
            relay.close()
            throw error
        }
        let (feeds, archiving) = (FeedHub(configuration, files: files, tell: log.tell), files?.thread)
        do {
            let reactor = try Reactor(
                options,
                observer: ReplicaNarrator(
                    members: options.engine.core.members, notes: [place] + options.machineWarnings, tell: log.tell),
                onEnd: {
                    OutgrownMark(in: dataDirectory).note(failure: $0?.sentence)
                    made.clients?.shut()
                    relay.post { feeds.close() }
                    calls.close()
                    if let failure = $0 { life.ended(failure) }
                    archiving?.close()
                    stateThreads?.close()
                    relay.post { log.close() }
                    relay.close()
                },
                neighbours: { [schemas] pool, waker in
                    var execution = ExecutionSettings(choice)
                    execution.cpus = options.placement.executionCPUs
                    execution.threadPrefix = options.threadPrefix
                    execution.idle = ExecutionIdle(options.placement.idle)
                    execution.wake = { waker.wake() }
                    (execution.calls, execution.worksBeside) = (calls, true)
                    (execution.schemas, execution.failure) = (schemas, latch)
                    execution.files = stateThreads?.files(
                        in: dataDirectory, blockBytes: options.logOptions.snapshotBlockBytes)
                    latch.bindToThread()
                    execution.feeds = feeds.settings(relay: relay, tell: log.tell)
                    let budget = ReplyBudget(bytes: configuration.replyBudgetMebibytes << 20)
                    execution.replies = ReplyRules(
                        maximumBytes: configuration.maximumReplyBytes, isStrict: configuration.strictReplies,
                        budget: budget,
                        tell: log.tell)
                    let gateway = ClientGateway(
                        pool: pool, windowBatches: options.engine.inFlightMaximum,
                        retainedBuffers: options.engine.retainedOwn, wake: { waker.wake() })
                    gateway.budget = budget
                    gateway.overload = Overload(refuseAfterNanoseconds: options.engine.refuseAfterNanoseconds)
                    (gateway.agents.record, gateway.agents.tell) = (calls.record(ofThread: 0), log.tell)
                    gateway.refusals = schemas.board.map { RefusalFilter($0.types) }
                    made.clients = gateway
                    return Neighbours(
                        application: StateMachineHost(machine, sink: gateway, execution: execution),
                        gateway: gateway)
                })
            // The start calls the state machine too.
            let watching = Self.watch(calls, board: reactor.board, log: log)
            if options.shard != nil { RunningShards[dataDirectory] = options.placement }
            if let shard {
                keeping?.watch(mayBeOldCopy ? reactor.board : nil, ofShard: shard)
            }
            try reactor.start(whileTrue: goesOn)
            log.tell(.info(place))
            if options.isDurable, !options.engine.core.isCopied { origin.claim() }
            life.started()
            let keeper = AddressKeeper(
                reactor, entries: (0..<Limits.members).map { configuration.member($0)?.address ?? "" })
            let card = options.busyPollMicroseconds > 0 ? [Chore("trireme-card") { reactor.reviewCard() }] : []
            let claim = options.engine.core.isCopied ? [Self.claim(origin, after: reactor)] : []
            let stride: @Sendable () -> UInt64 = { reactor.isResting.load(ordering: .relaxed) ? 4 : 1 }
            let chores =
                card + claim + [
                    Chore("trireme-addresses", stride: stride) { if !reactor.hasEnded { keeper.review() } }, watching,
                    // At rest the guard makes up for skipped reviews, so a round of all files still takes 3 s.
                    Chore("trireme-files", stride: stride) { for _ in 0..<stride() { fileGuard.review(reactor) } },
                ]
            return ReplicaHost(
                reactor: reactor, clients: made.clients!, log: log, relay: relay, calls: calls, chores: chores,
                limits: Client.Limits(configuration), feeds: feeds, schemas: schemas.board, keys: keys,
                configuration: configuration, hold: hold, keeping: keeping, hasFiles: hasFiles)
        } catch {
            archiving?.close()
            stateThreads?.close()
            relay.close()
            log.close()
            throw TriremeError(error)
        }
    }

    /// The history with which a start makes its directory; `nil` where it opens one.
    private static func newHistory(
        in path: String, format: Bool, joins: Bool, _ configuration: Configuration, identity: LogIdentity
    ) throws(TriremeError) -> ClusterHistory? {
        guard !joins else { return ClusterHistory(.joining) }
        guard format else {
            if let refusal = identity.refusalOfEmptyStart(at: path) { throw TriremeError(RuntimeError(refusal)) }
            return nil
        }
        guard (try? DirectoryStage(of: path))?.isFormatted != true else { return nil }
        // ◆ Such a cluster never begins empty: it has changed its members, or it begins with a backup.
        return ClusterHistory(configuration.founded != nil || identity.beginsWithBackup ? .joining : .empty)
    }

    /// A copied directory becomes the original once the members have checked it.
    private static func claim(_ origin: DirectoryOrigin, after reactor: Reactor) -> Chore {
        let isClaimed = Atomic(false)
        return Chore("trireme-origin") {
            guard !reactor.hasEnded, !reactor.board.report.isInDoubt else { return }
            if !isClaimed.exchange(true, ordering: .relaxed) { origin.claim() }
        }
    }

    /// Tells the log and the board when the state machine or the reactor is stuck.
    private static func watch(_ calls: CallNotes, board: ReportBoard, log: ReplicaLog) -> Chore {
        let watch = Mutex(CallWatch(calls))
        return Chore("trireme-watch") {
            let isReady = board.report.readiness == .ready
            let (line, stuck) = watch.withLock {
                ($0.review(now: trm_monotonic_nanoseconds(), isReady: isReady), $0.stuck)
            }
            if let line { log.tell(line) }
            board.watch(stuck: stuck)
        }
    }

    /// Written by the reactor's thread before ``Reactor/start()`` returns.
    private final class Made: @unchecked Sendable { var clients: ClientGateway? }

    static func check(_ machine: StateMachines, _ configuration: Configuration) throws(TriremeError) {
        if let reason = machine.contradiction { throw TriremeError(.stateMachine, reason) }
        guard machine.count == configuration.partitions else {
            throw TriremeError(
                .invalidConfiguration,
                "partitions is \(configuration.partitions), and this service's state machine has one part: set it to 1, or leave it out"
            )
        }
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

    /// Members that hold a command which is answered: of the smallest `Q2`, to all.
    package var copies: ClosedRange<Int> {
        let quorums = quorums
        return quorums.classic...quorums.members
    }

    /// A client that has room for its first command, unless the replica is busy for a whole second.
    package func client(
        outstanding: Int = Client.defaultOutstanding, durability: ReplyDurability = .quorum, keepsReplica: Bool = false,
        senders: ClientSenders = .thread,
        onReplies: (@Sendable () -> Void)? = nil
    ) throws(TriremeError) -> Client {
        guard Client.outstandingRange.contains(outstanding) else {
            throw TriremeError(
                .invalidArgument,
                "outstanding is \(outstanding); a client may have 1 to \(Client.outstandingRange.upperBound) commands unanswered"
            )
        }
        try durability.check(quorums)
        guard
            let port = clients.makePort(
                capacity: outstanding, copies: durability.more, addsQuorum: true,
                readsPrecede: senders == .thread ? .ownCommands : .nothing, isRemote: senders == .connections,
                onReplies: onReplies)
        else {
            throw TriremeError(
                .overloaded,
                "a replica serves at most \(ClientGateway.ports) clients; share them between threads in turn")
        }
        ending.add(port)
        // The reactor lends it a buffer in its next turn.
        _ = port.sleep(until: trm_monotonic_nanoseconds() + 1_000_000_000) {
            port.hasBuffer || reactor.isCurrent || port.refusal != nil
        }
        return Client(
            port: port, capacity: outstanding,
            largestCommandBytes: reactor.options.engine.batchBytes - Limits.headerBytes - 8,
            limits: limits, expectedBytes: senders == .connections ? .max : (clients.budget?.bytes ?? .max) / 4,
            cluster: cluster,
            keeping: keepsReplica ? self : nil
        ) { [log, hasDroppedTags] in
            guard !hasDroppedTags.set() else { return }
            log.tell(
                .warning(
                    "client: poll has dropped the tags of commands that were refused or have an unknown outcome, and such a command may be "
                        + "executed: use send and collect, which return every tag"))
        }
    }
    package func handOver(to member: Int) { reactor.send(.handOver(to: ReplicaID(member))) }
    package func nominate(_ member: Int) { reactor.send(.nominate(ReplicaID(member))) }
    package func askForSnapshot() -> UInt64 { reactor.askForSnapshot() }
    package func allowReadmission() { reactor.send(.readmit) }
    package var secrets: [any SharedSecret] { keys?.ring.secrets ?? [] }
    package func reloadKeys() throws(TriremeError) {
        guard let keys else {
            throw TriremeError(
                .invalidConfiguration,
                "\(.notForC("reloadKeys: "))encryption is off at this replica; name a key file in keyFile, and restart it"
            )
        }
        log.tell(.info(try keys.reload()))
    }
    package var failure: Sentence? { reactor.failure }
    /// How this replica's log names remedies.
    package var wording: Wording { log.wording }
    /// Hands the order to another member if this replica is the sequencer: the others then need not find out that it is gone. Returns when
    /// another member orders, or after so long.
    package func letGo(milliseconds: Int) async {
        retire()
        let deadline = ContinuousClock.now + .milliseconds(milliseconds)
        while hasToHandOver, ContinuousClock.now < deadline, !Task.isCancelled {
            try? await Task.sleep(for: .milliseconds(1))
        }
    }
    package func retire() { reactor.send(.retire) }
    /// Whether this replica orders, and hears a member that might take over.
    package var hasToHandOver: Bool {
        let report = reactor.board.report
        let hasOthers = report.members.indices.contains {
            $0 != report.me && report.members[$0].isHeard && report.members[$0].isAcceptor
        }
        return (report.role == .sequencer || report.sequencer == report.me) && hasOthers && !hasEnded
    }
    package var placement: Placement { reactor.options.placement }
    package func slowDisk(by factor: UInt64) { reactor.send(.slowDisk(factor: factor)) }
    /// The time that a command would see now, in microseconds since 1970; `nil` while the replica does not know it.
    package var agreedTime: UInt64? {
        board.report.timeOffsetMicroseconds.map { UInt64(clamping: Int64(trm_monotonic_nanoseconds() / 1_000) + $0) }
    }
    package var board: ReportBoard { reactor.board }
    /// The embedder's logger, for threads that must not wait for it.
    package var logger: Logger { log.relayed }
    package var recentLogLines: RecentLogLines { log.recent }
    /// Logs a warning from any thread, and never waits for the logger. It does not keep the replica alive.
    package var warn: @Sendable (String) -> Void { { [log] in log.tell(.warning($0)) } }
    package var hasEnded: Bool { reactor.hasEnded || ending.isAbandoned }
    /// Whether a stop has given up on threads that still run.
    package var isLeftBehind: Bool { ending.isAbandoned && !reactor.hasEnded }
    /// Ends its clients and feeds, and waits for nothing.
    package func leaveBehind() {
        for chore in chores { chore.cancel() }
        ending.leaveBehind()
        feeds.close()
    }
    /// The embedder hears of a failure before its stop returns, unless its logger or its callback hangs.
    private func awaitNotice() { if failure != nil { relay.flush(milliseconds: 2_000) } }
    package func stop() {
        for chore in chores { chore.cancel() }
        ending.stop()
        awaitNotice()
        operatorAccess.close()
    }
    /// Refuses new commands, and waits until those in flight have their outcomes, or until the deadline on the monotonic clock.
    func drainClients(by deadline: UInt64) async {
        ending.retireClients()
        await awaitIdle(by: deadline)
    }
    /// Returns once no command or read that was submitted before has yet to be answered.
    package func awaitIdle(by deadline: UInt64) async {
        let since = trm_monotonic_nanoseconds()
        while board.report.idleAt <= since, !hasEnded, trm_monotonic_nanoseconds() < deadline {
            reactor.rouse()
            try? await Task.sleep(for: .milliseconds(1))
        }
    }
    /// Spares the next start its replay, so that a program with a bug fix needs no new version. It waits for 5 s at most.
    func takeLastSnapshot(by deadline: UInt64) async {
        let report: ReplicaReport = board.report
        // A replica that may be wrong keeps its log, with which a corrected program can reach the right state.
        let isSound: Bool = !report.isProving && !report.isRefusing && !report.members.contains(where: \.state.differs)
        guard reactor.options.isDurable, !isWitness, isSound, report.executedSlot > report.snapshotSlot,
            report.snapshotBytes <= 64 << 20, trm_monotonic_nanoseconds() < deadline
        else { return }
        let (request, end): (UInt64, UInt64) = (
            askForSnapshot(), min(deadline, trm_monotonic_nanoseconds() + 5_000_000_000)
        )
        while (try? hasSnapshot(request)) == false, !hasEnded, !Task.isCancelled, trm_monotonic_nanoseconds() < end {
            try? await Task.sleep(for: .milliseconds(1))
        }
    }
    /// As ``stop()``, but a reactor that is stuck after the deadline (on the monotonic clock) is left behind.
    func stop(by deadline: UInt64) {
        for chore in chores { chore.cancel() }
        ending.stop(by: deadline)
        awaitNotice()
        operatorAccess.close()
        feeds.close()
    }
}

extension TriremeError {
    package init(_ error: RuntimeError) { self.init(Code(error.code), error.sentence, cause: error) }
}

extension TriremeError.Code {
    /// What a service branches on when its replica was refused.
    init(_ code: RuntimeError.Code) {
        self =
            switch code {
            case .machine: .unsupportedMachine
            case .network: .network
            case .ended: .stopped
            case .storage(let code):
                switch code {
                case .io: .storage
                case .full: .diskFull
                case .damaged, .tooFewSuperblocks: .damagedLog
                case .foreign: .wrongCluster
                case .unformatted, .alreadyFormatted: .dataDirectory
                case .locked: .locked
                case .unsupported: .unsupportedMachine
                case .interrupted: .stopped
                case .settings: .invalidConfiguration
                case .version: .unsupportedVersion
                case .stateMachine: .stateMachine
                }
            }
    }
}

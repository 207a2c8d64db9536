// From a ``ReplicaStart`` to a running reactor.
import CTrireme
import Logging
import Synchronization
import TriremeControl
import TriremeCore
import TriremeExecution
import TriremePlacement
import TriremeReports
import TriremeRuntime

extension ReplicaHost {
    /// Starts a replica and waits until it runs. Nothing is left behind when it throws.
    ///
    /// - Parameter goesOn: asked ten times a second while the replica starts; it gives up the start when that says no.
    package static func start(_ start: ReplicaStart, goesOn: (StartProgress) -> Bool = { _ in true })
        throws(TriremeError) -> ReplicaHost
    {
        let (configuration, machine) = (start.configuration, try start.checkedMachine())
        configuration.awaitOwnName(of: start.id) {
            start.logger.warning("\($0)")
        } goesOn: {
            goesOn(StartProgress(readBytes: 0, snapshotBytes: 0))
        }
        var options = try ReactorOptions(
            configuration, replica: start.id, dataDirectory: start.dataDirectory, countersPath: start.countersPath,
            newestVersion: machine.newestVersion, placement: start.placement, replicasHere: start.replicasHere,
            logger: start.logger)
        try configuration.refusePlaintext(at: options.network.localAddress)
        let log = try ReplicaLog(start.logger, wording: start.wording, threadPrefix: options.threadPrefix)
        // What the start has to say comes before its result.
        defer { log.flush() }
        let directory = try DirectoryChecks(start, machine, log: log, options: &options)
        let place = "placement: \(options.placement.sentence), members through \(options.network.interface)"
        for warning in options.machineWarnings { log.tell(.warning(warning)) }
        let hasFiles: Bool = !machine.files.isEmpty
        let choice = options.chooseExecution(
            start.isWitness ? .fused : configuration.execution, partitions: machine.count, hasFiles: hasFiles)
        let assembly = try ReplicaAssembly(start, options, directory, hasFiles: hasFiles, log: log)
        let fileGuard = FileGuard()
        (options.engine.clients, options.diskDelayNanoseconds) = (ClientGateway.ports, start.diskDelayNanoseconds)
        (options.tell, options.beforeVoting) = (log.tell, start.beforeVoting)
        (options.onLocked, options.onFilesOpen) = (assembly.openCallNotes, fileGuard.begin)
        do {
            let reactor = try Reactor(
                options,
                observer: ReplicaNarrator(
                    members: options.engine.core.members, notes: [place] + options.machineWarnings, tell: log.tell),
                onEnd: assembly.end,
                neighbours: { [options] pool, waker in
                    assembly.neighbours(machine, choice, configuration, options, pool: pool) { waker.wake() }
                })
            // The start calls the state machine too.
            let watching: Chore = watch(assembly.calls, board: reactor.board, log: log)
            if options.shard != nil { RunningShards[start.dataDirectory] = options.placement }
            if let shard = configuration.share?.shard {
                start.keeping?.watch(directory.mayBeOldCopy ? reactor.board : nil, ofShard: shard)
            }
            try reactor.start(whileTrue: goesOn)
            log.tell(.info(place))
            if options.isDurable, !options.engine.core.isCopied { directory.origin.claim() }
            assembly.noteStarted()
            let chores: [Chore] = [watching] + makeChores(for: reactor, configuration, directory.origin, fileGuard)
            return ReplicaHost(reactor, start, assembly, chores: chores)
        } catch {
            assembly.abandon()
            throw TriremeError(error)
        }
    }

    /// What other threads do for a reactor that runs.
    private static func makeChores(
        for reactor: Reactor, _ configuration: Configuration, _ origin: DirectoryOrigin, _ fileGuard: FileGuard
    ) -> [Chore] {
        let keeper = AddressKeeper(
            reactor, entries: (0..<Limits.members).map { configuration.member($0)?.address ?? "" })
        let stride: @Sendable () -> UInt64 = { reactor.isResting.load(ordering: .relaxed) ? 4 : 1 }
        var chores: [Chore] = [
            Chore("trireme-addresses", stride: stride) { if !reactor.hasEnded { keeper.review() } },
            // At rest the guard makes up for skipped reviews, so a round of all files still takes 3 s.
            Chore("trireme-files", stride: stride) { for _ in 0..<stride() { fileGuard.review(reactor) } },
        ]
        if reactor.options.busyPollMicroseconds > 0 { chores.append(Chore("trireme-card") { reactor.reviewCard() }) }
        if reactor.options.engine.core.isCopied { chores.append(claim(origin, after: reactor)) }
        return chores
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
}

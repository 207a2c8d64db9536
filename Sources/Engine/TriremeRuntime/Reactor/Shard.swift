// What one replicated log owns on a reactor: its engine with sockets and files, its state machine and clients, and what it shows of itself.
import CTrireme
import TriremeCore
import TriremeStorage
import TriremeTransport

struct Shard<Device: ReactorDevice & ~Copyable>: ~Copyable {
    /// How often it takes other threads' requests and reports to them. No timeout depends on it.
    private static var lookNanoseconds: UInt64 { Reporter.everyNanoseconds }
    /// The same for what takes system calls.
    private static var slowNanoseconds: UInt64 { 100_000_000 }

    var engine: Engine<Device, UDPNetwork>
    private let neighbours: Neighbours
    private var pages: CountersPublisher
    /// Holds the lock and the history of a shard in memory.
    private var directory: MemoryDirectory?
    private let reactor: Reactor
    private var reporter: Reporter
    private var lookAt: UInt64 = 0
    private var slowAt: UInt64 = 0
    /// The engine takes a request for a snapshot only once the one before is over.
    private var snapshotRequest: UInt64 = 0
    private let mayRest: Bool
    private(set) var card: CardPolling
    private var trim: BufferTrim = BufferTrim()

    init(
        _ engine: consuming Engine<Device, UDPNetwork>, _ neighbours: Neighbours, pages: CountersPublisher,
        directory: consuming MemoryDirectory?, _ reactor: Reactor
    ) {
        mayRest = engine.core.rest.isEnabled
        card = CardPolling(microseconds: reactor.options.busyPollMicroseconds)
        self.engine = engine
        self.neighbours = neighbours
        self.pages = pages
        self.directory = directory
        self.reactor = reactor
        reporter = Reporter(reactor.options, observer: reactor.observer)
    }

    mutating func start() {
        engine.reporting.diskTimes = reactor.board.diskTimes
        reactor.observer.note(.startsWith(engine.core.epochs.newest, reactor.options.network))
        engine.start()
        // Whoever waits for the start reads the replica's real role.
        reporter.report(&engine, board: reactor.board, now: trm_monotonic_nanoseconds())
    }

    /// Returns when the turn began, when the next one is due, and whether it has sealed anything.
    mutating func turn(ring: OpaquePointer) throws(RuntimeError) -> (begin: UInt64, due: UInt64, hasSealed: Bool) {
        let now = trm_monotonic_nanoseconds()
        engine.stages.begin(turn: engine.tally.counters.turns, now: now)
        if mayRest { takeRousing(now: now) }
        engine.network.tick(now: now)
        let sealed = engine.tally.counters.ownBatches
        var due = engine.turn(now: now, wallClock: trm_realtime_nanoseconds() / 1_000)
        if let failure = engine.failure {
            if engine.disk.readmission.isOldCopy || engine.core.fatal?.cause == .outgrown {
                reactor.options.onOldCopy()
            }
            let isMachine: Bool = neighbours.application.failure != nil || engine.states.failure != nil
            throw RuntimeError(isMachine ? .storage(.stateMachine) : .ended, failure.sentence)
        }
        if engine.search != nil, try storeHistory() { due = now }
        if engine.hasNotice, let notice = engine.takeNotice() { reactor.options.tell(.warning(notice)) }
        // Housekeeping takes as long as a lone command, so it waits for a turn that no client waits for.
        let isAwaited = engine.turnState.isShort || engine.core.routes.isActive && engine.ownInFlight > 0
        if now >= lookAt + (isAwaited ? Self.lookNanoseconds : 0) {
            engine.flush()
            due = lookOut(ring: ring, now: now) ? now : due
        }
        if mayRest { followRest(now: now) }
        engine.stages.note(submissions: trm_ring_pending(ring))
        engine.stages.end(.tick, work: 0)
        return (now, min(due, engine.log.device.heldUntil), engine.tally.counters.ownBatches > sealed)
    }

    /// Takes the completion of a socket or a file. Returns whether that needs a turn.
    mutating func complete(_ completion: trm_completion) -> Bool {
        guard !TransportToken.isOurs(completion.token) else { return engine.network.complete(completion) }
        engine.log.device.complete(token: completion.token, result: completion.result)
        return true
    }
    mutating func count(pollNanoseconds: UInt64) { pages.pollNanoseconds &+= pollNanoseconds }
    mutating func count(systemCalls: UInt64) { pages.count(systemCalls: systemCalls) }

    /// Whether another thread has left work. With a closed window commands wait for a completion, not for the CPU.
    var hasWork: Bool {
        (neighbours.gateway.hasWork && engine.maySeal) || neighbours.gateway.hasRepliesToMove
            || neighbours.application.hasExecuted || engine.hasNewReads || engine.agents.areWoken
            || (mayRest && reactor.isRoused.load(ordering: .relaxed))
    }
    /// Whether clients' threads are likely to submit more in a moment.
    var mayGetMore: Bool { engine.turnState.isFedByThreads && engine.ownInFlight > 0 && !engine.core.routes.isActive }

    /// Leaves the last counters for `trireme status`.
    mutating func publishLast(ring: OpaquePointer) {
        pages.publish(reporter.report, engine: &engine, ring: ring, application: neighbours.application, now: .max)
    }
    /// A stalled disk holds up no end: what it may yet write into is not freed then.
    mutating func end() {
        let timeout = min(1_000_000_000 + 2 * engine.core.timeouts.disk, 5_000_000_000)
        let end = trm_monotonic_nanoseconds() + timeout
        var isDrained = false
        engine.end {
            isDrained = $0.drain(nanoseconds: timeout)
            return isDrained
        }
        if isDrained, engine.failure == nil, engine.log.failure == nil {
            engine.log.device.noteEnd(until: end)
        }
    }

    // MARK: Beside the turns

    /// Returns whether a shard in memory has stored a record. That blocks, but the shard serves nobody yet.
    private mutating func storeHistory() throws(RuntimeError) -> Bool {
        guard let record = engine.unstoredHistory else { return false }
        do throws(StorageError) {
            try directory?.store(record.history, as: record.joiningAs ?? engine.settings.generation)
        } catch {
            throw RuntimeError(error)
        }
        engine.storeHistory()
        return true
    }

    private mutating func takeRousing(now: UInt64) {
        guard reactor.isRoused.load(ordering: .relaxed), reactor.isRoused.exchange(false, ordering: .acquiring) else {
            return
        }
        if engine.core.rest.isResting { lookAt = now }
        engine.core.note(.hasWork)
    }

    private mutating func followRest(now: UInt64) {
        let isResting = engine.core.rest.isResting
        if reactor.isResting.load(ordering: .relaxed) != isResting {
            reactor.isResting.store(isResting, ordering: .relaxed)
        }
        engine.network.rest(isResting, excusing: engine.core.rest.excused)
        // Other replicas have faulted their buffers in, so that no command waits for that.
        guard reactor.options.shard != nil else { return }
        let traffic = engine.tally.counters.ownPayloadBytes + engine.network.counters.batchBytesReceived
        let calls = trim.turn(isResting: isResting, trafficBytes: traffic, pool: engine.pool, now: now) {
            engine.network.isAwaitingData($0)
        }
        pages.count(systemCalls: calls)
    }

    /// Returns whether the engine needs another turn.
    private mutating func lookOut(ring: OpaquePointer, now: UInt64) -> Bool {
        lookAt = now + Self.lookNanoseconds
        if now >= slowAt {
            slowAt = now + Self.slowNanoseconds
            if let line = neighbours.application.reviewExecution(now: now) { reactor.options.tell(.info(line)) }
            let mayTell = !engine.core.membership.isAlone
            reactor.addresses.exchange(&engine.network, mayTell: mayTell, now: now)
            engine.network.refreshKernelDrops()
            if card.isWanted {
                let queues = engine.network.cardQueues
                if card.isPolling { reactor.polledQueues.note(queues) }
                if let line = card.review(ring: ring, hasCard: queues != (0, 0, 0)) { reactor.options.tell(line) }
            }
            pages.count(systemCalls: UDPNetwork.refreshCalls)
        }
        let requests = reactor.requests.take()
        for request in requests { take(request) }
        engine.askForSnapshot(request: snapshotRequest)
        let images: [ImageErrand] = pursueErrands(now: now)
        if let stranger = engine.network.takeStranger(now: now) {
            reactor.observer.note(.unknownSender(stranger, engine.network.options))
        }
        if let change = engine.network.takePathChange(now: now) { reactor.observer.note(.pathChanged(change)) }
        reporter.report(&engine, board: reactor.board, now: now)
        pages.publish(reporter.report, engine: &engine, ring: ring, application: neighbours.application, now: now)
        // Only after the report, since a backup judges its image by that.
        finish(images, now: now)
        if !requests.isEmpty { engine.rounds.isWanted = true }
        return engine.rounds.isWanted
    }

    private mutating func take(_ request: ShardRequest) {
        switch request {
        case .handOver(let successor): engine.step(.handOver(to: successor))
        case .nominate(let successor): engine.step(.nominate(successor))
        case .retire: engine.step(.retire)
        case .snapshot(let number): snapshotRequest = number
        case .fail(let reason): engine.failure = EngineFailure(reason)
        case .readmit: engine.allowReadmission()
        case .holdUpgrades(let version): engine.holdUpgrades(at: version)
        case .resync(let donor): engine.beginResync(from: donor)
        case .renewSockets:
            guard engine.network.renewReceivers() else { return reactor.polledQueues.askAgain() }
            reactor.options.tell(.info("busy polling: the network card has new queues, and polling goes on with those"))
        case .slowDisk(let factor): engine.log.device.slowDown(by: factor)
        }
    }

    /// Returns the images that somebody waits for.
    private mutating func pursueErrands(now: UInt64) -> [ImageErrand] {
        let open = reactor.errands.withLock { errands in
            errands.dropFinished()
            return errands
        }
        if open.change != nil || !open.barriers.isEmpty || !open.images.isEmpty || !open.moments.isEmpty {
            engine.core.note(.hasWork)
            engine.rounds.isWanted = true
        }
        if let event = open.change?.pursue(engine.core, now: now) { engine.step(event) }
        for barrier in open.barriers {
            barrier.pursue(engine.core, fetchedBytes: reporter.report.progressBytes, now: now)
        }
        engine.snapshots.postpone(!open.moments.isEmpty)
        for moment in open.moments where moment.pursue(&engine, now: now) { lookAt = now + Rounds.everyNanoseconds }
        return open.images
    }

    private mutating func finish(_ images: [ImageErrand], now: UInt64) {
        for errand in images {
            errand.note(
                isWriting: engine.snapshots.taker.inFlight != nil, failures: engine.snapshots.taker.failures.report,
                now: now)
            guard let file = engine.snapshotInMemory(from: errand.slot(executed: engine.core.executor.slot)),
                let image = engine.log.device.image(of: file, reactor.options)
            else { continue }
            errand.finish(image)
        }
    }
}

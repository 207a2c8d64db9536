// What surrounds the core in a turn (ARCHITECTURE, principle 1). The engine keeps the order of the turn; its parts keep their own state, and are
// handed what they need. The reactor and the simulator both run it, over real and simulated devices.
import TriremeCore
import TriremeStorage
import TriremeTransport

public struct Engine<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>: ~Copyable {
    public internal(set) var settings: EngineSettings
    public var core: ReplicaCore
    public var log: Log<Device>
    public var network: Wire
    public var pool: BufferPool { batches.pool }
    let application: any Application
    public let gateway: any Gateway
    public var stages = StageMeter()
    var tally = Tally()

    /// Set until a new data directory has its history.
    var search: HistorySearch?

    // The turn.
    var now: UInt64 = 0
    var turnState: TurnState
    var rounds = Rounds()
    var outbox: Outbox
    var execution: Execution
    let reads: Reads
    let agents: Agents
    var gate: SealGate
    var reporting = Reporting()
    var schemas: SchemaDesk
    var feeds: FeedDesk

    // Batches.
    var own: OwnLane
    var lone: LoneBatches
    var batches: BatchCache
    var repair: BatchRepair
    var ring: Ring
    var compressor: BatchCompressor

    // The state, and what keeps it.
    var states: StateWatch
    var snapshots: Snapshots
    var catchUp: CatchUp
    var disk: DiskRepair

    /// Opens an engine: reads its log, and restores the state machine from the snapshot. Nothing is sent before ``start()``.
    ///
    /// - Parameters:
    ///   - openLog: opens the log, and hands each record that it finds to the recovered state.
    ///   - restored: told how many bytes each piece of the snapshot had, and how many all have; may end the start.
    public static func open(
        _ settings: EngineSettings, network: consuming Wire, pool: BufferPool, application: any Application,
        gateway: any Gateway, restored: (Int, _ of: UInt64) throws(StorageError) -> Void = { _, _ in },
        openLog: (inout RecoveredState) throws -> Log<Device>
    ) throws -> Engine {
        var settings = settings
        let application = settings.core.isWitness ? NoState() : application
        var recovered = RecoveredState(settings)
        var log = try openLog(&recovered)
        settings.generation = log.generation
        application.use(history: log.history)
        if let covered = log.currentSnapshot?.members { recovered.core.recover(covered: covered.membership) }
        let total = log.snapshotDescription?.lengthBytes ?? 0
        // The directory is unlocked when the start fails.
        var isOpen = false
        defer { if !isOpen { application.snapshotFiles?.close() } }
        let damage = try recovered.restoreSnapshot(of: &log, into: application) { (bytes) throws(StorageError) in
            try restored(bytes, total)
        }
        if let damage {
            recovered.notices.add(
                "\(damage.message). This replica fetches that snapshot first, and casts no vote until it has it")
        }
        isOpen = true
        return Engine(
            settings: settings, recovered: recovered, log: log, network: network, pool: pool, application: application,
            gateway: gateway)
    }

    private init(
        settings: EngineSettings, recovered: consuming RecoveredState, log: consuming Log<Device>,
        network: consuming Wire, pool: BufferPool, application: any Application, gateway: any Gateway
    ) {
        self.settings = settings
        recovered.finish()
        let hasLostOrder: Bool = log.isAlone && (log.isForgetful || log.recovery.damagedPlaces > 0)
        recovered.waiveProof(settings, isExcused: log.divergedSlot > 0 || hasLostOrder)
        log.note(recovered.proof.lastMark)
        core = recovered.core
        core.recover(log.sightings)
        // The log remembers it, whatever the caller says (PROTOCOL §9 ◆).
        // Damage may hide that the cluster has grown again, so only one that never had others counts as alone.
        let hasHadOthers = log.hasHadOthers || settings.core.members > 1 || log.generation.epoch > settings.core.epoch
        if log.isForgetful, !core.membership.isAlone || hasHadOthers {
            core.becomeForgetful()
        }
        if log.history.stage == .joining { core.becomeForgetful() }
        search =
            log.history.isSettled
            ? nil : HistorySearch(stored: log.history, restored: log.snapshotDescription, settings)
        network.history = log.history.isSettled ? log.history.id : nil
        core.note(.logIsAlone(log.isAlone))
        catchUp = CatchUp(settings, blockBytes: log.snapshotBlockBytes, application: application)
        disk = DiskRepair(settings, blockBytes: log.snapshotBlockBytes, lost: recovered.damage)
        own = OwnLane(settings, isDurable: log.device.isDurable)
        lone = LoneBatches(settings)
        agents = gateway.agents
        states = StateWatch(
            application, settings: settings, members: core.membership.stateVoters, divergedSlot: log.divergedSlot,
            origin: Digests.Origin(slot: core.snapshot.slot, isCopy: log.isCopy), proof: recovered.proof,
            doubt: log.doubt)
        tally.notices = recovered.notices
        self.log = log
        self.network = network
        self.application = application
        self.gateway = gateway
        turnState = TurnState(isFedByThreads: gateway.isFedByThreads)
        outbox = Outbox(
            terms: PacingTerms(
                waitsForSlowMembers: settings.waitsForSlowMembers, catchUpPercent: settings.catchUpPercent))
        schemas = SchemaDesk(application.schemaKeeper)
        feeds = FeedDesk(application.feedKeeper)
        reads = Reads(gateway, refuseAfterNanoseconds: settings.refuseAfterNanoseconds)
        batches = BatchCache(settings, store: recovered.store, pool: pool)
        snapshots = Snapshots(settings, application: application, retention: recovered.retention)
        repair = BatchRepair(settings)
        gate = SealGate(settings)
        ring = Ring(settings)
        compressor = BatchCompressor(settings.compression)
        execution = Execution(expander: BatchExpander(knows: settings.core.knows))
    }

    /// Opens for business: from here on things are sent. Everything recovered must be durable.
    public mutating func start() {
        holdUpgrades(at: settings.heldVersion)
        followTrust()
        core.finishRecovery(generation: settings.generation)
        disk.start(snapshots: &snapshots, core: &core, log: log, tally: &tally)
        turnState.countedSlots = core.learner.commitIndex
        _ = follow(core.executor.cut.versions)
        states.start(at: core.executor.cut.timestamp)
        snapshots.start(core: core, log: log, store: batches.store)
        while let buffer = pool.take(.receive) { network.provide(buffer: buffer, at: pool.frame(buffer)) }
    }

    package mutating func show(to observer: any CoreObserver) {
        (outbox.observer, reads.observer) = (observer, observer)
    }

    public var counters: EngineCounters { tally.counters }
    public var readCounters: ReadCounters { reads.counters }
    /// Whether a client has submitted a read that no turn has seen.
    public var hasNewReads: Bool { reads.hasArrivals }
    /// Set once; a failed engine does nothing any more.
    public internal(set) var failure: EngineFailure? {
        get { tally.failure }
        set { tally.failure = newValue }
    }
    mutating func note(_ sentence: Sentence) { tally.note(sentence) }
    public var hasNotice: Bool { !tally.notices.isEmpty }
    public mutating func takeNotice() -> Sentence? { tally.notices.take() }
    /// Why clients are refused at present, if they are.
    public var standstill: Standstill? { gate.standstill }
    /// Own batches sealed and not executed yet.
    public var ownInFlight: UInt64 { own.inFlight }

    // MARK: The state

    /// Of the durable snapshot with its files.
    var stateBytes: UInt64 { snapshots.stateBytes(log) }
    var isBetweenSlots: Bool { core.executor.isBetweenSlots && !execution.cursor.isActive }
    /// The last slot that was executed, if the state machine has or will have exactly the state after it.
    var wholeSlot: UInt64? { isBetweenSlots ? restoredSlot : nil }

    /// The newest digest of the state. It is that of this moment where a digest costs little.
    public mutating func freshDigest() -> UInt64 {
        if failure == nil, let slot = wholeSlot { states.refresh(slot: slot, now: now) }
        return states.latest
    }
    /// This replica's state against a member's. For this replica itself: against that of a majority.
    public func comparison(with member: ReplicaID) -> Comparison { states.comparison[member.index] }
    /// Whether a majority has outvoted its state since it started.
    public var isOutvoted: Bool { !states.comparison.majority.isEmpty }

    /// The operator's word that this replica takes the state of `donor`; without one, that of the majority which has outvoted it.
    public mutating func beginResync(from donor: ReplicaID?) {
        if states.handRepairToOperator(namesDonor: donor != nil) { resync(from: donor) }
    }
    mutating func resync(from donor: ReplicaID?) {
        let donors = states.beginResync(
            among: donor.map { MemberSet([$0.index]) }, stateBytes: stateBytes, now: now, core: &core)
        // A sequencer that executes nothing would soon order nothing.
        if let successor = donors.members.first { step(.handOver(to: ReplicaID(successor))) }
    }

    /// The operator's word that this replica lets no later version and no other types come into force; `nil` ends that.
    public mutating func holdUpgrades(at version: UInt16?) {
        settings.heldVersion = version
        // The former program must still start if this one's replay fails ◆.
        let held: UInt16? = states.isProving ? core.versions.machine : version
        core.note(.heldVersion(held))
        schemas.keeper?.holdsUpgrades = held != nil
        rounds.isWanted = true
    }

    /// Tells the application how far the state is trusted. Entries of a replaced state stay refused until its snapshot is restored.
    mutating func followTrust() {
        if failure == nil { failure = states.failure }
        let (former, trust): (StateTrust, StateTrust) = (execution.trust, states.trust)
        guard trust > former || trust < former && restoredSlot != nil else { return }
        execution.trust = trust
        application.tell(trust)
        holdUpgrades(at: settings.heldVersion)
    }

    // MARK: The core's effects

    public mutating func step(_ event: Event) {
        outbox.collect(event, from: &core)
        carryOut()
    }

    @inline(__always)
    mutating func carryOut() {
        guard outbox.hasWork else { return }
        snapshots.carryOut(&outbox, core: core, log: &log, network: &network, counters: &tally.counters)
    }
    mutating func sendStatus() {
        if core.routes.dueAt <= now {
            outbox.sendShortVote(core: &core, network: &network, counters: &tally.counters)
        }
        outbox.sendStatus(core: &core, network: &network, counters: &tally.counters)
    }

    // MARK: What arrives

    mutating func take(_ arrival: Arrival) {
        switch arrival {
        case .control(let kind, let from, let body):
            if kind != .loneBatch, kind != .propose, kind != .shortVote { turnState.isShort = false }
            switch kind {
            case _ where search != nil:
                search?.take(kind, from: from, body, others: core.membership.others, now: now, network: &network)
            case _ where !core.membership.others.contains(from): step(.message(kind, from: from, body: body))
            case .founding:
                guard FoundingMessage.decode(body)?.history.isSettled == false else { return }
                network.send(.founding, to: from) { [history = log.history] in
                    FoundingMessage(history).encode(into: &$0)
                }
            case .loneBatch: receiveLone(body, from: from)
            case .repair:
                guard let request = BatchRequest.decode(body) else { return }
                if request.lane == settings.core.me { repeatLone() }
                repair.serve(
                    request, to: from, reported: core.status(of: from).received(request.lane.index), now: now,
                    batches: &batches, log: &log, network: &network, tally: &tally)
            case .snapshotRequest, .snapshotOffer, .snapshotPull, .catchUpPull:
                rounds.isWanted = true
                catchUp.take(
                    kind, body, from: from, now: now, states: states, snapshots: &snapshots, core: &core, log: &log,
                    network: &network, tally: &tally)
            case .catchUpPace:
                if let pace = CatchUpPace.decode(body) { gate.take(pace, now: now) }
                if let request = PauseRequest.decode(body) { gate.take(request, now: now) }
            case .feedPull, .feedPiece:
                rounds.isWanted = true
                if kind == .feedPiece || !states.isProving { feeds.keeper?.take(kind, body, from: from, now: now) }
            case .digests:
                rounds.isWanted = true
                states.receive(body, from: from)
            default:
                step(.message(kind, from: from, body: body))
                if kind == .status { timeDisk(of: from) }
            }
        case .batch(let batch, let from, let buffer, let frame):
            if search != nil || !core.membership.all.contains(from)
                || (core.membership.width..<Limits.members).contains(batch.lane.index)
            {
                // Its sender has left, or this replica does not know of its history or its lane yet.
                giveBack(buffer)
            } else if batch.lane.index == Limits.snapshotLane {
                rounds.isWanted = true
                catchUp.take(
                    piece: batch, from: from, frame: frame, now: now, core: &core, log: &log, counters: &tally.counters)
                giveBack(buffer)
            } else {
                if network.packets != nil { repair.noteSupplier(from, of: batch, core: core) }
                receive(batch, buffer: buffer, frame: frame)
            }
        case .sent(let token):
            switch SendToken(token) {
            case .buffer(let buffer): if pool.sent(buffer) { batches.reclaimed(buffer, network: &network) }
            case .snapshotBlock(let block):
                rounds.isWanted = true
                catchUp.noteSent(block: block)
            case .streamChunk(let member, let place): catchUp.noteSent(chunk: place, to: member)
            }
        }
    }

    mutating func take(_ event: LogEvent) {
        switch event {
        case .written(let buffer): return drop(buffer, .write)
        case .durable(let index): return step(.durable(index))
        case .read(.batch(let buffer), let result): readEnded(buffer, result)
        case .read(.stream(let member), let result): catchUp.endStreamRead(for: member, isWhole: result == .whole)
        case .read(_, let result):
            disk.endLogRead(
                result, now: now, store: batches.store, snapshots: &snapshots, core: &core, log: log, tally: &tally)
        case .snapshotDurable(let slot): snapshotBecameDurable(slot)
        case .snapshotRead(let reader, let ok): snapshotRead(for: reader, ok: ok)
        case .forgetfulDurable: disk.readmission.forgetfulBecameDurable(tally: &tally)
        case .wholeDurable: if disk.readmission.isWritten { becameWhole() }
        case .snapshotRefused(let refusal): snapshotRefused(refusal)
        case .released: break
        case .failed(let error): failure = EngineFailure(error.sentence)
        }
        rounds.isWanted = true
    }
}

// What surrounds the core in a turn: the log writer, the gate for *after durable*, batching, windows, repair, execution
// (ARCHITECTURE, principle 1). The reactor and the simulator both run it, over real and simulated devices.
import TriremeCore
import TriremeStorage
import TriremeTransport

public struct Engine<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>: ~Copyable {
    public let settings: EngineSettings
    public var core: ReplicaCore
    public var log: Log<Device>
    public var network: Wire
    public let pool: BufferPool
    let application: any Application
    public let gateway: any Gateway
    public internal(set) var counters = EngineCounters()
    public var stages = StageMeter()
    /// What executing a command has taken of late, in turns that were timed.
    var commandNanoseconds: UInt64 = 1_000
    /// How much longer this turn may execute before what it has to send leaves.
    var quickNanosecondsLeft: UInt64 = 0
    /// Slots that the meter has seen decided: most become so while messages are received.
    var countedSlots: UInt64 = 0
    /// Set once; a failed engine does nothing any more.
    public internal(set) var failure: EngineFailure?

    var effects = Effects()
    var gate = Gate()
    let message: UnsafeMutableRawBufferPointer
    var now: UInt64 = 0
    /// When the last turn wanted the next one.
    var turnDueAt = UInt64.max

    // Lanes (Engine+Batches.swift).
    let store: BatchStore
    let early: EarlyBatches
    var earlyWaits = false
    var own = OwnLane()
    /// ``Gateway/isFedByThreads``, read once: every turn needs it.
    let isFedByThreads: Bool
    var laggards: Laggards
    /// The gateway had something that was due and could not give it (its buffers wait for the disk): completions change that,
    /// not the clock.
    var sealIsBlocked = false
    var progress = ClientProgress()
    var reporting = Reporting()
    /// How long the own disk took, for other threads.
    var diskTimes: TimeBuckets?
    /// Why clients are refused at present, if they are.
    public var standstill: Standstill? { progress.standstill }
    /// Clients know that the disk is full.
    var diskIsFull = false
    /// A turn's share of batches was sealed and the window is still open: the next turn follows at once.
    var hasMoreToSeal = false
    /// A turn's share of batches was executed, and more are decided.
    var hasMoreToExecute = false
    /// Own batches under way when the clients were last asked for more.
    var ownWhenSealing: UInt64 = 0
    /// When batches were executed last.
    var executedAt: UInt64 = 0
    /// Per lane, received batches that wait for execution in a buffer.
    var waiting = InlineArray<16, Int>(repeating: 0)
    var retained: Retained

    // Execution (Engine+Execution.swift).
    /// Per lane, the generation that was executed last.
    var executedGenerations = InlineArray<16, Generation>(repeating: .zero)
    var cursor = ExecutionCursor()
    /// Handed to threads that execute beside the reactor.
    var handed = HandedBatches()
    /// What is executed as these say.
    var followed = Versions.first

    /// The members of this epoch are reached at their addresses (Engine+Members.swift).
    var addressed = Membership(epoch: 0)

    // Repair (Engine+Repair.swift).
    var asks: InlineArray<16, BatchAsk> = InlineArray(repeating: BatchAsk())
    var reads: PendingReads
    var repairShare: LinkShare
    /// When the last batch came, of whichever lane.
    var batchArrivedAt: UInt64 = 0
    var ringChoice = RingChoice()
    var ringLinks = RingLinks()

    // Damage (Engine+Damage.swift).
    var damage: Damage
    /// The snapshot that the damage was last held against.
    var damageSnapshot: UInt64 = 0
    var handledExposure: Exposure?
    public internal(set) var loss = Loss()
    var readmission = ReadmissionPolicy()
    var scrubber: DiskScrubber

    var states: StateWatch
    var resync = Resync()

    /// What an operator should know.
    public var notices = Notices()

    var rounds = Rounds()
    /// When the log is vouched for, if it stays idle.
    var vouchDueAt: UInt64?

    // Snapshots (Engine+Snapshot.swift, Engine+CatchUp.swift).
    var snapshots: Snapshots
    var fetcher: SnapshotFetcher
    var server: SnapshotServer
    let slotOffsets: SlotRing<UInt64>

    /// Makes an engine over an opened log, from what the log held. Nothing is sent before ``start()``.
    public init(
        settings: EngineSettings, recovered: consuming RecoveredState, log: consuming Log<Device>,
        network: consuming Wire, pool: BufferPool, application: any Application, gateway: any Gateway
    ) {
        self.settings = settings
        recovered.finish()
        core = recovered.core
        // The log remembers it, whatever the caller says (PROTOCOL §9 ◆).
        if log.isForgetful, settings.core.members > 1 { core.becomeForgetful() }
        fetcher = SnapshotFetcher(settings: settings, blockBytes: log.snapshotBlockBytes)
        server = SnapshotServer(settings: settings, blockBytes: log.snapshotBlockBytes)
        scrubber = DiskScrubber(roundNanoseconds: settings.scrubNanoseconds, blockBytes: log.snapshotBlockBytes)
        laggards = Laggards(settings, isDurable: log.device.isDurable)
        states = StateWatch(application, settings: settings, divergedSlot: log.divergedSlot)
        notices = recovered.notices
        self.log = log
        self.network = network
        self.pool = pool
        self.application = application
        self.gateway = gateway
        isFedByThreads = gateway.isFedByThreads
        message = .allocate(byteCount: Limits.controlBodyBytes, alignment: 16)
        store = recovered.store
        slotOffsets = recovered.slotOffsets
        snapshots = recovered.snapshots
        damage = recovered.damage
        early = EarlyBatches(members: settings.core.members)
        retained = Retained(own: settings.retainedOwn, received: settings.retainedReceived)
        reads = PendingReads()
        repairShare = LinkShare(settings, burstBytes: Self.batchesPerRequest * UInt64(settings.batchBytes))
    }
    deinit { message.deallocate() }

    /// Opens for business: from here on things are sent. Everything recovered must be durable.
    public mutating func start() {
        core.finishRecovery(generation: settings.generation)
        tellStart()
        countedSlots = core.learner.commitIndex
        _ = follow(core.executor.cut.versions)
        states.start(at: core.executor.cut.timestamp)
        if core.snapshot.slot > 0 {
            let boundary = boundary(of: core.snapshot.slot, cut: core.snapshot.cut, from: log.endOffset)
            snapshots.previous = (core.snapshot.slot, boundary)
            snapshots.takenAt = boundary
        }
        while let buffer = pool.take(.receive) { provide(buffer) }
    }

    /// Own batches sealed and not executed yet.
    public var ownInFlight: UInt64 { own.inFlight }

    // MARK: The state

    /// The last slot that was executed, if the state machine has or will have exactly the state after it.
    var wholeSlot: UInt64? { core.executor.isBetweenSlots && !cursor.isActive ? restoredSlot : nil }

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
        let donors = donor.map { MemberSet([$0.index]) } ?? states.comparison.majority
        resync.begin(donors: donors, stateBytes: log.snapshotDescription?.lengthBytes ?? 0, now: now, core: &core)
        // A sequencer that executes nothing would soon order nothing.
        if let successor = donors.members.first { step(.handOver(to: ReplicaID(successor))) }
    }

    // MARK: The core's effects

    public mutating func step(_ event: Event) {
        core.step(event, into: &effects)
        carryOut()
    }

    mutating func carryOut() {
        for i in 0..<effects.count {
            switch effects[i] {
            case .append(let item): append(item)
            case .immediate(let message, let destination): send(message, to: destination)
            case .afterDurable(let index, let message, let destination):
                gate.hold(message, to: destination, until: index)
            }
        }
        effects.removeAll()
        if gate.isWaiting { openGate() }
    }

    private mutating func append(_ item: LogItem) {
        let index = log.append(item)
        precondition(index <= core.appended, "the log and the core count differently")
        switch item {
        case .vote(let slot, _, _, _), .decidedEntry(let slot, _), .closed(let slot, _):
            snapshots.note(slot, at: log.lastOffset, in: slotOffsets)
        case .promise, .decided, .outstanding, .versions, .closedStarts, .members: break
        }
    }

    /// Lets messages go whose records are durable.
    private mutating func openGate() {
        while let (message, destination) = gate.release(durable: core.durable) { send(message, to: destination) }
    }

    private mutating func send(_ free: FreeMessage, to destination: Destination) {
        let members = settings.core.members
        var writer = WireWriter(message, level: network.level)
        let kind: DatagramKind
        switch free {
        case .propose(let proposal):
            proposal.encode(into: &writer, members: members)
            kind = .propose
            counters.proposalsSent += 1
        case .reject(let reject):
            reject.encode(into: &writer)
            kind = .reject
        case .close(let close):
            close.encode(into: &writer)
            kind = .close
        case .entryRequest(let request):
            request.encode(into: &writer)
            kind = .entryRequest
        case .entries(let first, let count):
            core.encodeEntries(first: first, count: count, into: &writer)
            kind = .entries
        case .handOver(let handOver):
            handOver.encode(into: &writer)
            kind = .handOver
        case .members:
            core.encodeMembers(into: &writer)
            kind = .members
        case .measurements:
            core.encodeMeasurements(into: &writer)
            kind = .measurements
        case .clock(let reading):
            reading.encode(into: &writer)
            kind = .clock
        case .recall(let recall):
            recall.encode(into: &writer)
            kind = .recall
        case .memory(let member, let asked):
            core.encodeMemory(of: member, asked: asked, into: &writer)
            kind = .memory
        case .readmit(let question):
            question.encode(into: &writer)
            kind = .readmit
        case .readmitAnswer(let question): return answer(question, to: destination)
        }
        transmit(kind, writer, to: destination)
    }

    private mutating func send(_ binding: BindingMessage, to destination: Destination) {
        switch binding {
        case .prepare(let prepare):
            // It may have become forgetful while its promise was on the way to the disk (PROTOCOL §9 ◆).
            guard !core.isForgetful else { return }
            var writer = WireWriter(message, level: network.level)
            prepare.encode(into: &writer)
            counters.elections = core.election.candidacies
            transmit(.prepare, writer, to: destination)
        case .promise(let ballot, let from):
            let parts = core.promiseParts(ballot: ballot, from: from)
            for part in 0..<parts {
                var writer = WireWriter(message, level: network.level)
                core.encodePromise(ballot: ballot, from: from, part: part, parts: parts, into: &writer)
                transmit(.promise, writer, to: destination)
            }
        case .readmitAnswer(let question): answer(question, to: destination)
        }
    }

    private mutating func answer(_ question: Readmit, to destination: Destination) {
        guard case .one(let asker) = destination else { return }
        var writer = WireWriter(message, level: network.level)
        core.readmitAnswer(to: asker, question).encode(into: &writer, members: settings.core.members)
        transmit(.readmitAnswer, writer, to: destination)
    }

    mutating func transmit(_ kind: DatagramKind, _ message: borrowing WireWriter, to destination: Destination) {
        // The entry that raises the level goes out before the level is in force.
        let level = network.level
        network.level = message.level
        defer { network.level = level }
        switch destination {
        case .all: if settings.core.members > 1 { network.multicast(kind, message.bytes) }
        case .one(let member): network.send(kind, message.bytes, to: member)
        }
    }

    mutating func sendStatus() {
        let isForAll = core.isStatusDue
        guard isForAll || core.waitsForStatus != nil else { return }
        let destination = isForAll ? Destination.all : .one(core.waitsForStatus!)
        // The level may have risen in this turn. A status that tells of that slot tells the state machine's version, too.
        var writer = WireWriter(message, level: min(core.versions.level, Versions.newestLevel))
        core.writeStatus(isForAll: isForAll, into: &writer)
        counters.statusesSent += 1
        transmit(.status, writer, to: destination)
    }

    // MARK: What arrives

    mutating func take(_ arrival: Arrival) {
        switch arrival {
        case .control(let kind, let from, let body):
            switch kind {
            case .repair:
                if let request = BatchRequest.decode(body, members: settings.core.members) { serve(request, to: from) }
            case .snapshotRequest, .snapshotOffer, .snapshotPull:
                rounds.isWanted = true
                takeSnapshotMessage(kind, from: from, body)
            case .digests:
                rounds.isWanted = true
                states.receive(body, from: from)
            default:
                step(.message(kind, from: from, body: body))
                if kind == .status, from.index < settings.core.members, from != settings.core.me { timeDisk(of: from) }
            }
        case .batch(let batch, _, let buffer, let frame):
            if batch.lane.index == Limits.snapshotLane {
                rounds.isWanted = true
                receive(SnapshotPiece(batch), bytes: Int(batch.payloadBytes), frame: frame)
                giveBack(buffer)
            } else {
                receive(batch, buffer: buffer, frame: frame)
            }
        case .sent(let token):
            if token >= SnapshotServer.firstToken {
                rounds.isWanted = true
                server.sent(token)
            } else if pool.sent(token) {
                reclaimed(token)
            }
        }
    }

    mutating func take(_ event: LogEvent) {
        switch event {
        case .written(let buffer): return drop(buffer, .write)
        case .durable(let index): return step(.durable(index))
        case .read(.batch(let buffer), let result): readEnded(buffer, result)
        case .read(_, let result): scrubReadEnded(result)
        case .snapshotDurable(let slot): snapshotBecameDurable(slot)
        case .snapshotRead(let reader, let ok): snapshotRead(for: reader, ok: ok)
        case .forgetfulDurable: forgetfulBecameDurable()
        case .wholeDurable: becameWhole()
        case .snapshotRefused(let refusal): snapshotRefused(refusal)
        case .released: break
        case .failed(let error): failure = EngineFailure(error.message)
        }
        rounds.isWanted = true
    }
}

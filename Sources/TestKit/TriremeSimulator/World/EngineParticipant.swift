// The real thing under the world: an engine over a simulated disk and network, made as the reactor makes one.
import TriremeCore
import TriremeExecution
import TriremeRuntime
import TriremeStorage

/// One life of a replica that runs the production engine.
package final class EngineParticipant: Participant {
    private var engine: Engine<SimulatedDisk, SimulatedNetwork>
    private let clients: SimulatedClients
    private let gateway: ClientGateway

    /// Makes engines; they share nothing but the world.
    package static let maker: ParticipantFactoryMaker = { { try EngineParticipant($0) } }

    init(_ birth: Birth, steps: ProcessSteps? = nil) throws {
        var settings = birth.scenario.engineSettings(
            birth.replica, seed: birth.seed, incarnation: birth.incarnation,
            isForgetful: birth.scenario.isVolatile && (!birth.isFounding || birth.isJoining),
            listed: birth.listed)
        settings.core.knows = birth.program.knows
        settings.core.offers = birth.program.offers
        if birth.isWitness { settings.core.becomeWitness() }
        if birth.program.offers.compresses { settings.compression = birth.seed % 4 == 0 ? .automatic : .on }
        settings.executesApart = birth.execution.hasWorkers
        settings.clients = birth.clients.count
        let pool = BufferPool(
            batchBytes: birth.scenario.largestBatchBytes, ownBatchBytes: settings.batchBytes, own: settings.ownBuffers,
            receive: settings.receiveBuffers,
            reserve: EngineSettings.reserveBuffers)
        birth.endpoint.payloadRoom = pool.batchBytes - Limits.headerBytes
        clients = birth.clients
        let parts: ReplicaParts = birth.assemble(pool: pool, engine: settings)
        gateway = parts.gateway
        engine = try Engine.open(
            settings, network: SimulatedNetwork(birth.endpoint), pool: pool, application: parts.host,
            gateway: gateway,
            openLog: { try Self.openLog(birth, steps, into: &$0) })
        if let steps {
            steps.started(as: generation, core: engine.core)
            engine.show(to: steps)
            steps.watch(birth.image)
            clients.steps = steps
        }
        engine.start()
    }

    private static func openLog(_ birth: Birth, _ steps: ProcessSteps?, into recovered: inout RecoveredState) throws
        -> Log<SimulatedDisk>
    {
        let identity = birth.scenario.identity(birth.replica)
        let geometry = birth.scenario.geometry
        var disk = SimulatedDisk(birth.image)
        if birth.scenario.isVolatile {
            return Log(
                volatile: disk, identity: identity,
                generation: Generation(epoch: birth.joinedAs, counter: UInt32(birth.incarnation)),
                members: birth.scenario.members, geometry: geometry, options: birth.scenario.logOptions)
        }
        if birth.isFounding {
            try Log<SimulatedDisk>.format(
                &disk, identity: identity, geometry: geometry, epoch: 1,
                joiningAs: birth.isJoining ? birth.joinedAs : nil)
        }
        return try Log.open(
            disk, identity: identity, geometry: geometry, members: birth.scenario.members,
            quorums: birth.scenario.quorums, options: birth.scenario.logOptions
        ) { (event) throws(StorageError) in
            steps?.read(event)
            try recovered.take(event)
        }
    }

    package var generation: Generation { engine.settings.generation }
    package func turn(now: UInt64, wallClock: UInt64) -> UInt64 {
        clients.beforeTurn(now: now)
        let due = engine.turn(now: now, wallClock: wallClock)
        var standing = ReadBook.Standing()
        (standing.clock, standing.epoch) = (engine.core.clock.time ?? 0, epoch)
        standing.sealed = engine.counters.ownBatches
        standing.executed = standing.sealed - UInt64(engine.ownInFlight)
        let arrival = clients.afterTurn(sealedCommands: Int(engine.counters.ownCommands), standing: standing)
        // What the reactor asks before it sleeps.
        let hasWork = gateway.hasWork && engine.maySeal || gateway.hasRepliesToMove || engine.hasNewReads
        return hasWork ? now : min(due, arrival)
    }
    package var commitIndex: UInt64 { engine.core.learner.commitIndex }
    /// Without a disk it may let a slot go in the turn that decides it.
    package func decidedEntry(_ slot: UInt64) -> Entry? {
        keepsLog ? engine.core.decidedEntry(slot) : engine.core.learner.history.entry(slot)
    }
    /// While another replica's state is on its way in, that of the last time.
    package var executedSlot: UInt64 {
        if let slot = engine.restoredSlot { lastExecuted = slot }
        return lastExecuted
    }
    private var lastExecuted: UInt64 = 0
    package var role: ParticipantRole {
        if engine.core.isForgetful { return .observer }
        switch engine.core.election.role {
        case .follower: return .follower
        case .candidate, .learning: return .candidate
        case .sequencer: return .sequencer
        }
    }
    package var promise: Ballot { engine.core.acceptor.promise }
    package func reached(_ lane: Int) -> Position { engine.core.reached(lane) }
    package var damage: (found: Int, mended: Int) {
        (Int(engine.counters.damagedBatches), Int(engine.counters.mendedBatches))
    }
    /// For good: one that lacks a snapshot alone becomes whole by another's.
    package var fastCounts: FastCounts { engine.core.fast.counts }
    package var isForgetful: Bool { engine.core.recalling.mayHaveLostVows }
    package func memory(of member: ReplicaID, asked: Generation) -> Memory? {
        var bytes = [UInt8](repeating: 0, count: Limits.controlBodyBytes)
        return bytes.withUnsafeMutableBytes {
            var writer = WireWriter($0)
            engine.core.encodeMemory(of: member, asked: asked, into: &writer)
            return Memory.decode(writer.bytes, members: engine.settings.core.members)
        }
    }
    package func lacks(_ memory: Memory) -> Bool {
        engine.core.generation <= memory.generation || engine.core.lost(memory) != nil
    }
    package func promiseAnswer() -> [[UInt8]] {
        let ballot = engine.core.acceptor.promise
        guard !ballot.isNone else { return [] }
        let parts = engine.core.promiseParts(ballot: ballot, from: 1)
        return (0..<parts).map { part in
            var bytes = [UInt8](repeating: 0, count: Limits.controlBodyBytes)
            let length = bytes.withUnsafeMutableBytes {
                var writer = WireWriter($0)
                engine.core.encodePromise(ballot: ballot, from: 1, part: part, parts: parts, into: &writer)
                return writer.bytes.count
            }
            return Array(bytes[..<length])
        }
    }
    package func isDurable(_ lane: Int, _ position: Position) -> Bool? {
        if position <= engine.core.snapshot.cut[lane] { return true }
        return engine.core.lanes.track(ReplicaID(lane), position.generation).map { $0.heldDurably >= position.sequence }
    }
    package var oldestEntry: UInt64 { engine.core.learner.oldestEntry }
    package var isStranded: Bool { engine.core.isStranded }
    package var installs: Int { Int(engine.counters.snapshotsInstalled) }
    package var damagedSegments: Int { Int(engine.counters.damagedSegments) }
    package var readmissions: Int { Int(engine.counters.readmissions) }
    package var durableSnapshots: Int { Int(engine.counters.snapshots + engine.counters.snapshotsInstalled) }
    package var failure: Sentence? { engine.failure?.sentence }
    package var isOutdated: Bool { !engine.settings.core.knows.covers(engine.core.versions) }
    package var keepsLog: Bool { engine.log.device.isDurable }
    package var carriedSegments: Int { Int(engine.counters.carriedSegments) }
    package var passedOn: Int { Int(engine.counters.batchesPassedOn) }
    package var epoch: UInt32 { engine.core.epochs.current.epoch }
    package func change(_ change: SeatChange) { engine.step(.change(change)) }
    package func reshape(_ change: ShapeChange) { engine.step(.reshape(change)) }
    package func withdrawChange() { engine.step(.withdrawChange) }
    package var ownSnapshots: Int { Int(engine.counters.snapshots) }
    package func handOver(to successor: ReplicaID) { engine.step(.handOver(to: successor)) }
    package func retire() { engine.step(.retire) }
    package func sayLastStatus() { engine.sayLastStatus() }
    package func comparison(with member: ReplicaID) -> Comparison { engine.comparison(with: member) }
    var isResting: Bool { engine.core.rest.isResting }
    var turns: UInt64 { engine.counters.turns }
    package var isOutvoted: Bool { engine.isOutvoted }
    package func resync(from donor: ReplicaID?) { engine.beginResync(from: donor) }
    package func report() -> ReplicaReport? {
        var report = ReplicaReport(members: engine.settings.core.members)
        engine.report(unicastMembers: 0, into: &report)
        return report
    }
    package var account: String {
        let log =
            "log \(engine.log.oldestNeeded)…\(engine.log.durableOffset)…\(engine.log.endOffset), free \(engine.log.freeBytes)"
        var lanes = ""
        for lane in 0..<engine.core.membership.width {
            engine.core.lanes.forEach(ReplicaID(lane)) {
                lanes += " \(lane)/\($0.generation):\($0.appended)(of \($0.wanted))"
            }
        }
        let counters = engine.counters
        lanes +=
            "; \(engine.waitingForExecution), refused \(counters.refusedBatches), wrong digests \(counters.wrongDigests)"
        return
            "epoch \(epoch), \(log), promise \(engine.core.acceptor.promise), snapshot \(engine.core.snapshot.slot), executed slot "
            + "\(executedSlot), entries from \(oldestEntry), \(engine.maySeal ? "may" : "may not") seal, in flight "
            + "\(engine.ownInFlight), lanes\(lanes); \(engine.core.account)"
    }
}

extension Scenario {
    /// Small everything, so that what is rare at full size happens in every run.
    package func engineSettings(
        _ replica: ReplicaID, seed: UInt64, incarnation: Int, isForgetful: Bool = false,
        listed: ListedMembers = ListedMembers()
    ) -> EngineSettings {
        let file = fileSettings(replica, incarnation: incarnation)
        var core = CoreConfiguration(quorums: quorums, me: replica, entryHistorySlots: entryHistorySlots)
        core.ordering = file.ordering
        core.announced = file.announced
        core.timing = timing
        core.listed = listed
        core.sequencerPolicy = sequencerPolicy
        core.gathersVotes = gathersVotes
        var settings = EngineSettings(
            core: core, batchBytes: file.batchBytes, windowBatches: file.windowBatches,
            sealAfterNanoseconds: 300_000, retainedBatches: file.retainedBatches,
            batchIndexCapacity: batchIndexCapacity,
            snapshotBytes: geometry.totalBytes / 3, isForgetful: isForgetful, seed: seed)
        settings.catchUpLinkBytesPerSecond = catchUpLinkBytesPerSecond
        settings.catchUpPercent = file.catchUpPercent
        (settings.scrubNanoseconds, settings.sightingNanoseconds) = (scrubNanoseconds, 25_000_000)
        settings.prefersLoneBatches = self.seed % 3 == 0 && mix != .distant
        settings.readmissionPauseSeconds = 0
        settings.refuseAfterNanoseconds = refuseAfterNanoseconds
        settings.refusesWhenDiverged = refusesWhenDiverged
        settings.selfRepair = selfRepair
        // Its state changes without a command, and not again in a replay.
        if diverging == replica.index { settings.acceptsReplayThroughSlot = .max }
        settings.waitsForSlowMembers = waitsForSlowMembers
        if sendsPackets { settings.spanHosts(followsPath: seed % 2 == 0 || recovery != nil) }
        if usesRing { settings.way = .ring }
        return settings
    }
    /// Votes go to the sequencer first in one run of four.
    private var gathersVotes: Bool {
        if let gathering { return gathering }
        var random = CoreRandom(seed: seed &* 0x2545_F491 &+ 0x6A7E)
        return mix != .standard && numbers > 1 && random.below(4) == 0
    }
    /// Batches go along a ring in one run of four. Drawn apart, so that all else stays as it was.
    var usesRing: Bool {
        if let ring { return ring }
        var random = CoreRandom(seed: seed &* 0x2545_F491 &+ 0x41B6)
        return mix != .standard && numbers > 2 && random.below(4) == 0
    }
    package func identity(_ replica: ReplicaID) -> LogIdentity {
        LogIdentity(clusterLow: 0x5349_4D55, clusterHigh: seed, replica: replica, salt: seed | 1)
    }
    package var geometry: LogGeometry { LogGeometry(segmentBytes: segmentBytes, segments: segments) }
    package var logOptions: LogOptions {
        var options = LogOptions()
        options.writesInFlight = writesInFlight
        // Scenarios with more writes are there for the orders in which they end.
        if writesInFlight > 2 { options.overlapBytes = .max }
        options.findsDepth = writesInFlight == 2
        options.bytesPerWrite = 65_536
        options.queuedRecords = 512
        options.itemPages = 192
        options.snapshotBlockBytes = 2 * Limits.pageBytes
        return options
    }
}

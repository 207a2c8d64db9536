// One member from a start to a crash: the production engine, gateway and host over a simulated disk and network.
import Trireme
import TriremeCore
import TriremeExecution
import TriremeRuntime
import TriremeSimulator
import TriremeStorage

final class Incarnation {
    private static let outstandingCommands = 1_024

    let execution: CheckedExecution
    let host: StateMachineHost
    let endpoint: Endpoint
    let steps: ProcessSteps?
    /// All clients of this member share it.
    var port: PortClient
    private let gateway: ClientGateway
    @exclusivity(unchecked) private var engine: Engine<SimulatedDisk, SimulatedNetwork>
    private var snapshotRequests: UInt64 = 0

    init(
        _ scenario: Scenario, image: DiskImage, endpoint: Endpoint, seed: UInt64, steps: ProcessSteps?,
        execution: CheckedExecution
    ) throws {
        var settings = scenario.engineSettings(image.replica, seed: seed, incarnation: endpoint.incarnation)
        settings.clients = 1
        // The test kit compares every batch of a replay itself, and so can name the command.
        settings.provesReplay = false
        let pool = BufferPool(
            batchBytes: settings.batchBytes, own: settings.ownBuffers, receive: settings.receiveBuffers,
            reserve: EngineSettings.reserveBuffers)
        let parts: ReplicaParts = execution.assemble(pool: pool, engine: settings)
        let (gateway, host) = (parts.gateway, parts.host)
        settings.core.knows.machine = try Self.version(execution.state[0].newestVersion)
        settings.core.offers = settings.core.knows
        let engine = try Engine.open(
            settings, network: SimulatedNetwork(endpoint), pool: pool, application: host, gateway: gateway
        ) { recovered in
            var disk = SimulatedDisk(image)
            let identity = scenario.identity(image.replica)
            if endpoint.incarnation == 1 {
                try Log<SimulatedDisk>.format(&disk, identity: identity, geometry: scenario.geometry, epoch: 1)
            }
            return try Log.open(
                disk, identity: identity, geometry: scenario.geometry, members: scenario.members,
                quorums: scenario.quorums, options: scenario.logOptions
            ) { (event) throws(StorageError) in
                steps?.read(event)
                try recovered.take(event)
            }
        }
        guard let port = gateway.makePort(capacity: Self.outstandingCommands, replyBytes: 65_536) else {
            preconditionFailure("a new gateway has no port")
        }
        self.port = PortClient(port: port, capacity: Self.outstandingCommands)
        (self.host, self.endpoint, self.gateway) = (host, endpoint, gateway)
        (self.execution, self.steps) = (execution, steps)
        self.engine = engine
        if let steps {
            steps.started(as: generation, core: self.engine.core)
            self.engine.show(to: steps)
            steps.watch(image)
        }
        self.engine.start()
    }
    deinit { port.leave() }

    private static func version(_ newest: Int) throws -> UInt16 {
        if newest > 0, let version = UInt16(exactly: newest) { return version }
        throw TriremeError(.invalidArgument, "newestVersion is \(newest); a number from 1 to \(UInt16.max) is needed")
    }

    /// Returns when it wants its next turn.
    func turn(now: UInt64, wallClock: UInt64) -> UInt64 {
        execution.now = now
        return endpoint.turn(now: now) { engine.turn(now: now, wallClock: wallClock) }
    }
    /// What the reactor asks before it sleeps.
    var hasWork: Bool { gateway.hasWork && engine.maySeal || gateway.hasRepliesToMove || engine.hasNewReads }
    /// Takes a reading of another member's clock, as if that had come over the network at its last turn.
    func learnClock(of member: ReplicaID, generation: Generation, now: UInt64, wallClock: UInt64) {
        guard engine.core.now > 0 else { return }
        engine.core.note(.skippedTime(wallClock: wallClock))
        let reading = ClockReading(
            start: generation, takenAt: now, wallClock: wallClock - (now - engine.core.now) / 1_000)
        withUnsafeTemporaryAllocation(byteCount: Limits.controlBodyBytes, alignment: 16) { memory in
            var writer = WireWriter(memory)
            reading.encode(into: &writer)
            engine.step(.message(.clock, from: member, body: writer.bytes))
        }
    }
    func askForSnapshot() {
        snapshotRequests += 1
        engine.askForSnapshot(request: snapshotRequests)
    }

    /// Why it has ended, or why it cannot write a snapshot.
    var failure: Sentence? { engine.failure?.sentence ?? execution.snapshotFailure.map { Sentence($0) } }
    var isSequencer: Bool { engine.core.election.role == .sequencer }
    var ballot: Ballot { engine.core.election.currentBallot }
    /// Whether it executes with the newest versions, and a typed service under a schema.
    var isUpToDate: Bool {
        engine.core.executor.cut.versions == engine.settings.core.knows
            && host.schemaKeeper.map { !$0.isTyped || $0.report.edition > 0 } != false
    }
    /// The slot after which it has exactly its state, if it has executed all that it knows as decided.
    var settledSlot: UInt64? { engine.restoredSlot == engine.core.learner.commitIndex ? engine.restoredSlot : nil }
    var snapshotSlot: UInt64 { engine.core.snapshot.slot }
    var installedSnapshots: UInt64 { engine.counters.snapshotsInstalled }
    var fetchedPieces: UInt64 { engine.counters.snapshotPiecesReceived }
    var generation: Generation { engine.settings.generation }
}

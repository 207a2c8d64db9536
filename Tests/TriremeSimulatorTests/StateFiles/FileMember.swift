// One member with ``Tables`` from a start to a crash: the production engine and host over simulated disks.
import DiskTables
import TriremeCore
import TriremeExecution
import TriremeRuntime
import TriremeSimulator
import TriremeStateMachine
import TriremeStorage

final class FileMember {
    /// Its jobs run when the cluster says so.
    final class Thread: FileThread {
        var jobs: [() -> Void] = []
        var dueAt = UInt64.max
        /// Those for which the reactor has waited.
        private(set) var awaitedJobs = 0

        func post(_ job: @escaping @Sendable () -> Void) { jobs.append(job) }
        func finishJobs() {
            awaitedJobs += jobs.count
            while !jobs.isEmpty { jobs.removeFirst()() }
        }
    }
    static let partitions = 2

    let endpoint: Endpoint
    let tables: [Tables]
    let threads = [Thread(), Thread()]
    let host: StateMachineHost
    var port: PortClient
    var engine: Engine<SimulatedDisk, SimulatedNetwork>
    private let gateway: ClientGateway
    private let latch = FailureLatch()
    private var requests: UInt64 = 0

    init(
        _ scenario: Scenario, image: DiskImage, disk: SimulatedStateDisk, endpoint: Endpoint, mistake: Tables.Mistake?,
        version: Int
    )
        throws
    {
        var settings = scenario.engineSettings(
            image.replica, seed: UInt64(endpoint.incarnation), incarnation: endpoint.incarnation)
        settings.core.knows.machine = UInt16(version)
        (settings.clients, settings.executesApart, settings.core.offers) = (1, true, settings.core.knows)
        let pool = BufferPool(
            batchBytes: settings.batchBytes, own: settings.ownBuffers, receive: settings.receiveBuffers,
            reserve: EngineSettings.reserveBuffers)
        let tables = (0..<Self.partitions).map { _ in
            Tables(on: disk, paddingBytes: 20_000, mistake: mistake, version: version)
        }
        var execution = ExecutionSettings(
            ExecutionChoice(.partitions, partitions: Self.partitions, processors: Self.partitions))
        (execution.isDriven, execution.failure, execution.clock) = (true, latch, { 0 })
        execution.files = SnapshotFiles(
            FileStore(on: disk, blockBytes: scenario.logOptions.snapshotBlockBytes), changing: threads[0],
            reading: threads[1])
        let parts = ReplicaParts(
            StateMachines(partitions: Self.partitions) { tables[$0] }, pool: pool, engine: settings,
            execution: execution)
        let (gateway, host) = (parts.gateway, parts.host)
        let engine = try latch.during {
            try Engine.open(
                settings, network: SimulatedNetwork(endpoint), pool: pool, application: host, gateway: gateway
            ) { recovered in
                var device = SimulatedDisk(image)
                let identity = scenario.identity(image.replica)
                if endpoint.incarnation == 1 {
                    try Log<SimulatedDisk>.format(&device, identity: identity, geometry: scenario.geometry, epoch: 1)
                }
                return try Log.open(
                    device, identity: identity, geometry: scenario.geometry, members: scenario.members,
                    quorums: scenario.quorums,
                    options: scenario.logOptions
                ) { (event) throws(StorageError) in try recovered.take(event) }
            }
        }
        guard let port = gateway.makePort(capacity: 64, replyBytes: 65_536) else {
            preconditionFailure("a new gateway has no port")
        }
        self.port = PortClient(port: port, capacity: 64)
        (self.endpoint, self.tables, self.host, self.gateway) = (endpoint, tables, host, gateway)
        self.engine = engine
        self.engine.start()
    }
    deinit { port.leave() }

    /// Returns when it wants its next turn.
    func turn(now: UInt64) -> UInt64 {
        latch.during {
            let due = endpoint.turn(now: now) { engine.turn(now: now, wallClock: 1 << 50 + now / 1_000) }
            for worker in 0..<Self.partitions { host.step(worker: worker) }
            return host.underWay > 0 || gateway.hasWork && engine.maySeal || gateway.hasRepliesToMove ? now : due
        }
    }
    func runJob(of thread: Thread) { latch.during { thread.jobs.removeFirst()() } }

    func askForSnapshot() {
        requests += 1
        engine.askForSnapshot(request: requests)
    }
    /// The slot after which it has exactly its state, if it has executed all that it knows as decided.
    var settledSlot: UInt64? {
        engine.restoredSlot == engine.core.learner.commitIndex && host.underWay == 0 && !engine.core.snapshot.isRejected
            ? engine.restoredSlot : nil
    }
    var events: [[UInt8]]? {
        let reader = host.feedBoard.reader(of: .events, after: .start)
        var events: [[UInt8]] = []
        while true {
            switch reader.next() {
            case .entry(_, let value): events.append(Array(value))
            case .atEnd: return events
            case .trimmed, .keepsNothing, .loading, .withheld, .unreadable: return nil
            }
        }
    }
}

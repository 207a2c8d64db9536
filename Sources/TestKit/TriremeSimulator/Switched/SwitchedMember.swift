// One engine of a ``SwitchedCluster``, in memory or on a simulated disk.
import TriremeCore
import TriremeRuntime
import TriremeStorage

protocol SwitchedEngine: AnyObject {
    var counters: EngineCounters { get }
    var highestVoted: UInt64 { get }
    /// What it has written to its log of messages.
    var notices: [String] { get }
    /// Returns when the next turn is due.
    func turn(now: UInt64) -> UInt64
    func report() -> ReplicaReport
}

private final class EngineOnDevice<Device: StorageDevice & ~Copyable>: SwitchedEngine {
    @exclusivity(unchecked) private var engine: Engine<Device, SimulatedNetwork>
    private(set) var notices: [String] = []

    init(
        _ settings: EngineSettings, _ endpoint: Endpoint, _ load: SteadyLoad,
        openLog: (inout RecoveredState) throws -> Log<Device>
    ) throws {
        let pool = BufferPool(
            batchBytes: settings.batchBytes, own: settings.ownBuffers, receive: settings.receiveBuffers,
            reserve: EngineSettings.reserveBuffers)
        engine = try Engine.open(
            settings, network: SimulatedNetwork(endpoint), pool: pool, application: load, gateway: load,
            openLog: openLog)
        engine.start()
    }

    var counters: EngineCounters { engine.counters }
    var highestVoted: UInt64 { engine.core.acceptor.highestVoted }

    func turn(now: UInt64) -> UInt64 {
        let due = engine.turn(now: now, wallClock: 1 << 50 + now / 1_000)
        if let failure = engine.failure { preconditionFailure(failure.description) }
        while let notice = engine.takeNotice() { notices.append(notice.text) }
        return due
    }

    func report() -> ReplicaReport {
        var report = ReplicaReport(members: engine.settings.core.members)
        let unicast = engine.network.unicastMembers
        engine.report(unicastMembers: unicast, into: &report)
        return report
    }
}

final class SwitchedMember {
    let engine: any SwitchedEngine
    let endpoint: Endpoint
    let load: SteadyLoad
    let disk: DiskImage?
    var wakeAt: UInt64 = .max
    var pausedUntil: UInt64 = 0

    /// - Parameter geometry: `nil` keeps the log in memory.
    init(_ settings: EngineSettings, endpoint: Endpoint, geometry: LogGeometry?, snapshotBytes: Int) throws {
        let (wire, core) = (endpoint.wire, settings.core)
        let identity = LogIdentity(clusterLow: 1, clusterHigh: 1, replica: core.me, salt: 1)
        (self.endpoint, load) = (endpoint, SteadyLoad(snapshotBytes: snapshotBytes))
        guard let geometry else {
            disk = nil
            engine = try EngineOnDevice(settings, endpoint, load) { _ in
                Log(
                    volatile: MemoryDevice(), identity: identity, generation: Generation(epoch: 1, counter: 1),
                    members: core.members,
                    geometry: LogGeometry(segmentBytes: 64 << 20, segments: 16), options: LogOptions())
            }
            return
        }
        let image = DiskImage(
            replica: core.me, queue: wire.queue, random: wire.random.fork(), referee: wire.referee,
            segments: geometry.segments, segmentBytes: geometry.segmentBytes)
        disk = image
        engine = try EngineOnDevice<SimulatedDisk>(settings, endpoint, load) { recovered in
            var device = SimulatedDisk(image)
            try Log<SimulatedDisk>.format(&device, identity: identity, geometry: geometry, epoch: 1, joiningAs: nil)
            return try Log.open(
                device, identity: identity, geometry: geometry, members: core.members, quorums: core.quorums,
                options: LogOptions()
            ) { (event) throws(StorageError) in try recovered.take(event) }
        }
    }
}

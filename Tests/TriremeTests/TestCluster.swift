// The fixture of all tests with real replicas in this process. `Hosts` builds on it for shards.
import Foundation
import Trireme
import TriremeExecution
import TriremeReports
import TriremeServer

/// A cluster in temporary directories, on ports of its own.
final class TestCluster {
    var configuration: Configuration
    let directory: String
    var replicas: [Int: Replica] = [:] {
        didSet { for (id, replica) in replicas where oldValue[id] !== replica { replica.watch() } }
    }
    /// Replicas without the layer for tasks.
    private(set) var bare: [Int: ReplicaHost] = [:]
    var listeners: [Int: ClientListener] = [:]
    var limits = ListenerLimits()
    private let takenPort: UInt16?

    /// - Parameter port: `nil` for a free one.
    init(
        members: Int = 3, durability: Configuration.Durability = .disk, named address: String = "127.0.0.1",
        clusterID: ClusterID = .random(), pollMicroseconds: Int? = nil, port: UInt16? = nil
    ) {
        let takenPort = port == nil ? TestPorts.take() : nil
        self.takenPort = takenPort
        var configuration = Configuration(
            clusterID: clusterID, members: (0..<members).map { .init(id: $0, address: address) }, interface: "lo",
            group: .init(address: "239.77.2.1", port: port ?? takenPort!), durability: durability)
        configuration.allowSingleCopy = members == 1
        configuration.segmentMebibytes = 1
        configuration.segments = 8
        configuration.batchBytes = 16_384
        configuration.mtu = 1_500
        configuration.windowBatches = 4
        configuration.pollMicroseconds = pollMicroseconds
        // The disk of a machine that builds beside this is slow at times.
        configuration.refuseAfterMilliseconds = 0
        self.configuration = configuration
        directory = NSTemporaryDirectory() + "trireme-test-\(UUID().uuidString)"
    }
    deinit {
        for replica in replicas.values { replica.stop() }
        for replica in bare.values { replica.stop() }
        takenPort.map(TestPorts.giveBack)
        try? FileManager.default.removeItem(atPath: directory)
    }
    func start(_ id: Int, format: Bool = false) async throws { try await start(id, format: format, Ledger()) }
    func start(_ id: Int, format: Bool = false, _ machine: some StateMachine & Sendable) async throws {
        try? FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        replicas[id] = try await Replica(
            configuration, id: id, dataDirectory: "\(directory)/\(id)", format: format, stateMachine: machine)
    }
    @discardableResult func start<Service: ReplicatedService & Sendable>(
        _ id: Int, format: Bool = false, service: Service
    ) async throws -> ServiceReplica<Service> {
        let replica = try await ServiceReplica(
            configuration, id: id, dataDirectory: "\(directory)/\(id)", format: format, service: service)
        replicas[id] = replica.raw
        return replica
    }
    /// Starts it on the calling thread, whose injected faults its threads inherit.
    @discardableResult func startBare(_ id: Int, format: Bool = false) throws -> ReplicaHost {
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
        var start = ReplicaStart(
            configuration, id: id, dataDirectory: "\(directory)/\(id)", format: format, machine: StateMachines(Ledger())
        )
        start.replicasHere = configuration.members.count
        bare[id] = try ReplicaHost.start(start)
        return bare[id]!
    }
    /// A founding needs all members, so this waits for one that is in flight.
    func stop(_ id: Int) {
        let hosts: [ReplicaHost] = replicas.values.map(\.host) + bare.values
        if hosts.count == configuration.members.count {
            for _ in 0..<1_000 where hosts.contains(where: \.isFounding) { usleep(2_000) }
        }
        replicas.removeValue(forKey: id)?.stop()
        bare.removeValue(forKey: id)?.stop()
    }
}

extension ReplicaHost {
    var isFounding: Bool { !board.report.hasHistory }
}

extension Replica {
    /// A wait that fails shows this replica's status.
    func watch() { WatchedReplicas.add { [weak self] in self.map { "\($0.dataDirectory): \($0.status)" } } }

    func counter(_ name: String) throws -> UInt64 {
        try CountersReader(path: dataDirectory + "/counters").entries.first { $0.name == name }?.value ?? 0
    }
}

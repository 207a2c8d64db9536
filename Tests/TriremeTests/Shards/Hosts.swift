// Hosts with shards, all in one process. They have fixed ports, so only `ShardHostTests` and the suites in it use them.
import Foundation
import Testing
import TriremeShards
import TriremeStorage

final class Hosts {
    var configuration: Configuration
    let directory = NSTemporaryDirectory() + "trireme-test-\(UUID().uuidString)"
    var running: [Int: ShardHost] = [:]

    /// - Parameter shards: the hosts of each shard.
    init(_ count: Int, shards: [[Int]], durability: Configuration.Durability = .memory) throws {
        configuration = TestCluster(members: count, durability: durability).configuration
        (configuration.group.port, configuration.allowSingleCopy) = (TestPorts.shards, true)
        for id in 0..<count { configuration.members[id].clientPort = TestPorts.shards + UInt16(id) * 8 }
        configuration.shards = zip(Configuration.Shard.evenly(shards.count, over: [0]), shards).map {
            .init(id: $0.id, hosts: $1, ranges: $0.ranges)
        }
        try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
    }
    deinit {
        for host in running.values { host.stop() }
        try? FileManager.default.removeItem(atPath: directory)
    }

    @discardableResult func start(
        _ id: Int, format: Bool = false, _ machine: some StateMachine & Sendable = Turnstile()
    ) async throws(TriremeError) -> ShardHost {
        running[id]?.stop()
        let host = try await ShardHost(configuration, id: id, dataDirectory: "\(directory)/\(id)", format: format) {
            _ in machine
        }
        running[id] = host
        for replica in host.replicas.values { replica.watch() }
        return host
    }
    func start<Service: ShardedService & Sendable>(_ id: Int, format: Bool = false, service: Service)
        async throws(TriremeError) -> ServiceHost<Service>
    {
        running[id]?.stop()
        let host = try await ServiceHost(configuration, id: id, dataDirectory: "\(directory)/\(id)", format: format) {
            _ in service
        }
        running[id] = host.raw
        for replica in host.raw.replicas.values { replica.watch() }
        return host
    }
    /// As `trireme restore` does, without the registers.
    func restore(_ id: Int, from set: String) throws {
        try FileManager.default.createDirectory(atPath: "\(directory)/\(id)", withIntermediateDirectories: true)
        for shard in configuration.shards.map(\.id) {
            let file = BackupPlace.file("\(set)/shard-\(shard)")
            _ = try ReplicaHost.restore(
                configuration.ofShard(shard), replica: id, dataDirectory: "\(directory)/\(id)/shard-\(shard)",
                from: file, set: (Backup.check(file) { _, _ in true }.checksum, configuration.clusterID)
            ) { _, _ in true }
        }
    }
    func startAll() async throws -> [ShardHost] {
        for id in configuration.members.indices { try await start(id, format: true) }
        // The test may stop a host next, and a founding needs all.
        let replicas: [Replica] = running.values.flatMap(\.replicas.values)
        try await eventually { !replicas.contains(where: \.host.isFounding) }
        return configuration.members.map { running[$0.id]! }
    }
}

func thrown(_ body: () async throws -> some Any) async -> TriremeError? {
    do { _ = try await body() } catch { return error as? TriremeError }
    return nil
}

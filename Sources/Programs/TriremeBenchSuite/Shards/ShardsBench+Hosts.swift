// Three durable hosts of two shards in this process, for the parts that measure latencies.
import Logging
import TriremeBench
import TriremeShards

extension ShardsBench {
    func withHosts<Service: ShardedService & Sendable>(
        of service: Service, _ body: ([ServiceHost<Service>]) async throws -> [ShardFigure]
    )
        async throws -> [ShardFigure]
    {
        let configuration = try Self.cluster(shards: 2, hosts: Self.loopback(hosts: 3), durability: .disk)
        let workspace = try BenchWorkspace(parent: data, isDurable: true)
        var hosts: [ServiceHost<Service>] = []
        defer {
            for host in hosts { host.raw.stop() }
            workspace.remove()
        }
        var logger = Logger(label: "trireme")
        logger.logLevel = .error
        for id in configuration.members.indices {
            hosts.append(
                try await ServiceHost(
                    configuration, id: id, dataDirectory: workspace.replica(id), format: true, logger: logger
                ) { _ in service })
        }
        return try await body(hosts)
    }
}

extension ServiceHost {
    /// The first number that is a key of this shard.
    func key(in shard: Int) -> Int { (0...).first { raw.map.shard(of: ShardKey($0)) == shard } ?? 0 }
}

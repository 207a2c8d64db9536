// Hosts with shards in memory that listen for remote clients.
import Foundation
import Trireme
import TriremeClient
import TriremeClientProtocol
import TriremeServer

/// Each shard has the ports of a small test cluster, so it is started by itself.
final class ListeningShards {
    var file: Configuration
    private(set) var shards: [TestCluster] = []
    private(set) var hosts: [Int: HostListeners] = [:]
    /// Its UDP ports are this test's own, so their numbers serve for TCP.
    private let owner: TestCluster = TestCluster(members: 1, durability: .memory)

    /// - Parameter members: the hosts of each shard. The shards divide the ranges evenly.
    init(_ members: [[Int]], clusterID: ClusterID = .random()) {
        file = owner.configuration
        file.clusterID = clusterID
        file.members = (0...members.joined().max()!).map { [port = file.group.port] id in
            var host = Configuration.Member(id: id, address: "127.0.0.1")
            host.clientPort = port + UInt16(5 * id)
            return host
        }
        file.shards = Configuration.Shard.evenly(members.count, over: [0]).map {
            Configuration.Shard(id: $0.id, hosts: members[$0.id], ranges: $0.ranges)
        }
    }
    deinit { for host in hosts.values { host.stop() } }

    @discardableResult func start(
        _ start: (TestCluster, _ member: Int) async throws -> Void = {
            try await $0.start($1, format: true, Turnstile())
        }
    ) async throws -> ListeningShards {
        for host in file.members { hosts[host.id] = try HostListeners(file, host: host.id) { _ in } }
        for shard in file.shards {
            let cluster = TestCluster()
            let group = cluster.configuration.group
            cluster.configuration = try file.ofShard(shard.id)
            cluster.configuration.group = group
            shards.append(cluster)
            for member in shard.members {
                try await start(cluster, member.id)
                try hosts[member.host]!.serve(shard: shard.id, cluster.replicas[member.id]!)
            }
        }
        return self
    }

    /// Its replicas end first, with their commands in flight.
    func kill(host: Int) {
        for shard in file.shards { shard.seat(of: host).map { shards[shard.id].stop($0.id) } }
        hosts.removeValue(forKey: host)?.stop()
    }

    func address(of host: Int = 0, shard: Int? = nil) -> String {
        "127.0.0.1:\(Int(file.members[host].clientPort!) + (shard.map { $0 + 1 } ?? 0))"
    }
    /// With one address, and timeouts for a busy machine.
    func settings(of host: Int = 0, shard: Int? = nil) -> RemoteSettings {
        var settings = RemoteSettings(addresses: [address(of: host, shard: shard)])
        (settings.timeout, settings.silenceTimeout) = (nil, .seconds(60))
        return settings
    }
    func key(in shard: Int) throws -> ShardKey {
        let map = try file.shardMap
        return (0...).lazy.map { ShardKey($0) }.first { map.shard(of: $0) == shard }!
    }
}

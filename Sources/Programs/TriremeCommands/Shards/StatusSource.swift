// What `trireme status` reads: replicas' pages, or one line for each shard of some hosts.
import Glibc
import Trireme
import TriremeAdmin
import TriremeControl
import TriremeCore
import TriremeShards
import TriremeTerminal

struct StatusSource {
    enum Reading {
        case replicas([StatusPage])
        /// - Parameter isCluster: they are the hosts of a local cluster.
        case hosts([HostStatus], isCluster: Bool)
    }

    let directory: String
    let shard: Int?
    let remote: (any ReplicaLink)?

    func read() throws -> Reading {
        if let remote {
            do { return .replicas([try remote.page()]) } catch {
                guard error.isCaused(by: .shardNotNamed) else { throw error }
                return .hosts([try remote.hostStatus()], isCluster: false)
            }
        }
        if shard == nil, let host = try HostStatus(directory: directory) { return .hosts([host], isCluster: false) }
        let hosts = try localHosts()
        guard let shard else {
            guard hosts.isEmpty else {
                return .hosts(try hosts.compactMap { try HostStatus(directory: $0.path) }, isCluster: true)
            }
            return .replicas(try Status.pages(in: directory))
        }
        guard let file = hosts.first?.file else {
            return .replicas([try LocalReplica(data: directory, shard: shard).page()])
        }
        guard let seats = file.shard(shard)?.members else { throw CLIError(file.absence(ofShard: shard, at: 0)) }
        return .replicas(
            try seats.map {
                try StatusPage(
                    name: "\($0.id)", path: ShardOption.directory("\(directory)/\($0.host)", shard: shard).path)
            })
    }

    /// Empty unless it is the directory of a local cluster with shards.
    private func localHosts() throws -> [(path: String, file: Configuration)] {
        guard let founding = try? ClusterFile.load(directory + "/cluster.json"), !founding.shards.isEmpty else {
            return []
        }
        let file = ClusterDirectory.newest(in: directory, of: founding.clusterID)?.layout ?? founding
        return try file.members.map { ("\(directory)/\($0.id)", file) }.filter {
            try HostDirectory.record(at: $0.0) != nil
        }
    }
}

// What an operator or a service asks of a cluster with shards.

/// A change of a cluster's hosts or shards, for ``ShardHost/change(_:progress:)``. Asking for one again changes nothing more.
public struct ClusterChange: Sendable, Equatable {
    /// The commands send it to a host, so only add cases.
    package enum Kind: Sendable, Equatable {
        case addHost(address: String, id: Int?, site: String?)
        case addShard(hosts: [Int]?, id: Int?, site: String?)
        case removeShard(Int)
        case keepShard(Int)
        case drainHost(Int, leaves: Bool)
        case keepHost(Int)
        case giveUpShards([Int])
        case cancelMove(name: String)
    }
    package let kind: Kind

    package init(_ kind: Kind) { self.kind = kind }

    /// Lists a host, which has no shard yet. Start it afterwards with ``ShardHost/configurationInForce``, an empty directory and `joins: true`.
    ///
    /// - Parameter id: `nil` for the next number. A second host at the address of another one needs it, except on loopback.
    public static func addHost(at address: String, id: Int? = nil, site: String? = nil) -> ClusterChange {
        ClusterChange(.addHost(address: address, id: id, site: site))
    }
    /// Founds a shard, which owns no ranges yet.
    ///
    /// - Parameters:
    ///   - hosts: `nil` for those with the fewest shards, spread over the sites.
    ///   - id: the next number. It is needed while the last shard is on the same hosts and has no ranges.
    ///   - site: where its sequencer should be.
    public static func addShard(on hosts: [Int]? = nil, id: Int? = nil, site: String? = nil) -> ClusterChange {
        ClusterChange(.addShard(hosts: hosts, id: id, site: site))
    }
    /// Moves a shard's ranges to the others, waits for the holds on its feeds, and deletes it.
    public static func removeShard(_ id: Int) -> ClusterChange { ClusterChange(.removeShard(id)) }
    /// Removes shards that have lost their quorums for good, **with all their keys and events**. It cannot be cancelled.
    ///
    /// Its plan names the lost ranges and the transactions that may be torn. The lost members must never run again with their data.
    public static func giveUpShards(_ ids: [Int]) -> ClusterChange { ClusterChange(.giveUpShards(ids)) }
    /// Cancels a removal that has not finished. The ranges that have moved stay where they are.
    public static func keepShard(_ id: Int) -> ClusterChange { ClusterChange(.keepShard(id)) }
    /// Replaces each of a host's replicas by one on another host, and deletes it. The host may be down.
    public static func drainHost(_ id: Int) -> ClusterChange { ClusterChange(.drainHost(id, leaves: false)) }
    /// Drains a host, and takes it out of the cluster for good.
    public static func removeHost(_ id: Int) -> ClusterChange { ClusterChange(.drainHost(id, leaves: true)) }
    /// Cancels a drain, and lets the host get replicas again.
    public static func keepHost(_ id: Int) -> ClusterChange { ClusterChange(.keepHost(id)) }
}

extension ClusterChange {
    /// What a change does.
    public struct Plan: Sendable, Equatable {
        /// The number of the host or the shard.
        public let id: Int
        /// One sentence for each step.
        public let steps: [String]
    }
}

// The directory and the gossip, as one host sees them.

/// A cluster's hosts, and the changes that it is making.
public struct ClusterStatus: Sendable, Equatable {
    /// One host.
    public struct Host: Sendable, Equatable {
        /// Its number among ``Configuration/members``.
        public let id: Int
        /// Its IP address or host name.
        public let address: String
        /// The shards of which it is a member.
        public let shards: [Int]
        /// False for a host that was added, until its first start.
        public let hasStarted: Bool
        /// What the gossip says, which may be wrong for a few seconds.
        public let isAlive: Bool
        /// Whether it gives its replicas away, or has done so.
        public let isDrained: Bool
        /// Whether it votes on the directory's changes.
        public let isKeeper: Bool
    }

    /// It rises with each change of the directory.
    public let version: Int
    /// By rising number.
    public let hosts: [Host]
    /// One sentence for each change that has not finished.
    public let changes: [String]

    init(_ directory: Directory, health: (Int) -> Swim.Health) {
        let records = directory.records
        version = directory.changeCount
        hosts = directory.layout.members.map { host in
            Host(
                id: host.id, address: host.address, shards: directory.shards(of: host.id),
                hasStarted: records.hosts[host.id]?.incarnation != nil, isAlive: health(host.id) != .dead,
                isDrained: records.hosts[host.id]?.stage != .active,
                isKeeper: records.keepers.contains { $0.host == host.id })
        }
        let founded = records.founders.sorted { $0.key < $1.key }.map {
            "shard \($0) is starting on \(Configuration.list("host", $1.map(\.host)))"
        }
        let replaced = records.replacements.map {
            "shard \($0.shard) is leaving host \($0.losing)" + ($0.isCancelled ? "" : " for host \($0.arriving)")
        }
        let removed = records.removals.filter { !$1.isCancelled }.keys.sorted().map { "shard \($0) is being removed" }
        changes =
            founded + replaced + removed
            + records.moves.map(\.summary)
    }

    /// The first sentence is about the directory, and the others are about what needs attention or is in flight.
    package var summary: [String] {
        let (keepers, silent) = (hosts.filter(\.isKeeper), hosts.filter { $0.hasStarted && !$0.isAlive }.map(\.id))
        let waits =
            2 * keepers.count(where: \.isAlive) > keepers.count ? "" : "; too few of them answer, so changes wait"
        return [
            "the directory has version \(version), and \(Configuration.list("host", keepers.map(\.id))) keep\(keepers.count == 1 ? "s" : "") it\(waits)"
        ]
            + (silent.isEmpty ? [] : ["no answer comes from \(Configuration.list("host", silent))"]) + changes
    }
}

// Directories for tests.
import TriremeShards

extension Configuration {
    /// - Parameter shards: the hosts of each shard.
    init(hosts: Int, shards: [[Int]]) {
        let members = (0..<hosts).map { Member(id: $0, address: "10.0.0.\($0 + 1)", respPort: 6_379) }
        self.init(clusterID: ClusterID(high: 1, low: 2), members: members, interface: "eth0")
        allowSingleCopy = true
        self.shards = zip(Shard.evenly(shards.count, over: [0]), shards).map {
            .init(id: $0.id, hosts: $1, ranges: $0.ranges)
        }
    }
}

extension Directory {
    /// All its hosts have started, each with its number as its incarnation.
    init(started file: Configuration) {
        self.init(of: file)
        for host in file.members { enrol(host, incarnation: UInt64(host.id)) }
        tidy(KeeperChoice())
        records.version = 1
    }

    @discardableResult mutating func make(_ change: ClusterChange, silent: Set<Int> = [], owned: [Int: Int] = [:])
        throws(TriremeError)
        -> ClusterChange.Plan
    {
        var next = self
        let plan = try ChangePlanner(model: 0, silent: silent, owned: owned, movesRanges: true).plan(change, in: &next)
        next.tidy(KeeperChoice(silent: silent))
        try next.layout.validate()
        self = next
        return plan
    }
}

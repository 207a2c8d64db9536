// How the list of shards may change while a cluster runs.

extension Configuration {
    /// This configuration with one more shard, which owns nothing yet.
    ///
    /// - Parameter hosts: its members, of which each is among ``members``.
    /// - Throws: as ``validate()``.
    public func addingShard(on hosts: [Int]) throws(TriremeError) -> Configuration {
        guard !shards.isEmpty else {
            throw TriremeError(
                .invalidConfiguration, "the cluster has no shards, so none can be added: found it with shards")
        }
        var grown = self
        grown.shards.append(Shard(id: nextShardID, hosts: hosts, ranges: []))
        try grown.validate()
        return grown
    }

    package var nextShardID: Int { ((shards.map(\.id) + removedShards.map(\.id)).max() ?? -1) + 1 }

    /// Refuses a configuration that differs from the one in use by more than added shards, hosts and changed members.
    package func checkFollows(_ present: Configuration) throws(TriremeError) {
        try validate()
        // ◆ All ranges are given out already, so a shard after these has none.
        guard clusterID == present.clusterID,
            shards.starts(with: present.shards, by: { $0.id == $1.id && $0.ranges == $1.ranges })
        else {
            throw TriremeError(
                .invalidConfiguration,
                "the configuration has another clusterID or other ranges than this host runs with, or lacks a shard: keep those, and add a shard at the end with no ranges"
            )
        }
    }

    /// Refuses to found any shard but one that was added, and whose members have never changed.
    package func checkMayFound(added id: Int, at host: Int) throws(TriremeError) {
        guard let shard = shard(id), shard.seat(of: host) != nil else {
            throw TriremeError(
                .invalidArgument,
                "the configuration gives host \(host) no shard \(id) to found: use the one with the new shard, at that shard's hosts"
            )
        }
        guard shard.ranges.isEmpty, shard.founded == nil else {
            throw TriremeError(
                .invalidArgument,
                "shard \(id) is not a new one, since it has ranges or has changed its members: a host that lacks its data has to join it"
            )
        }
    }

    func checkRangesCanFollow() throws(TriremeError) {
        guard let seconds = rangesFollowSeconds else { return }
        guard (2...86_400).contains(seconds) else {
            throw TriremeError(
                .invalidConfiguration, "rangesFollowSeconds is \(seconds); 2 to 86400 are possible, and 60 is usual")
        }
        guard Set(shards.compactMap { site(ofShard: $0.id) }).count > 1, partitions == 1 else {
            throw TriremeError(
                .invalidConfiguration,
                "rangesFollowSeconds needs one partition, and shards in two sites at least: give each host a site, and each shard a site as its sequencer"
            )
        }
    }

    /// Where a shard decides: the site of its sequencer, or the one site of all its voters.
    package func site(ofShard id: Int) -> String? {
        guard let own = try? ofShard(id) else { return nil }
        if case .site(let site) = own.sequencer { return site }
        let sites = Set(own.members.filter { $0.role == .voter }.map(\.site))
        return sites.count == 1 ? sites.first.flatMap(\.self) : nil
    }
}

// The home shard of each site, which orders that site's commuting commands (docs/coding/home-shards.md).

extension Configuration.Shard {
    /// One home shard for each site of these hosts, with equal shares of the ranges. Each has one voter in every site, and its
    /// sequencer in its own.
    ///
    /// - Throws: `invalidConfiguration` for a host without a site.
    public static func onePerSite(over hosts: [Configuration.Member]) throws(TriremeError) -> [Self] {
        var sites: [(name: String, hosts: [Int])] = []
        for host in hosts {
            guard let site = host.site else {
                throw TriremeError(
                    .invalidConfiguration,
                    "host \(host.id) has no site, and a home shard belongs to one: give each host its site")
            }
            if let known = sites.firstIndex(where: { $0.name == site }) {
                sites[known].hosts.append(host.id)
            } else {
                sites.append((site, [host.id]))
            }
        }
        guard (1...ids.count).contains(sites.count) else {
            throw TriremeError(
                .invalidConfiguration,
                "the hosts are in \(sites.count) sites; 1 to \(ids.count) are needed: list the cluster's members")
        }
        return evenly(sites.count, over: [0]).map { even in
            let voters = (sites[even.id...] + sites[..<even.id]).map { $0.hosts[even.id % $0.hosts.count] }
            var shard = Self(id: even.id, hosts: voters, ranges: even.ranges)
            // The other kinds of round wait for more than the nearest majority when a member dies.
            (shard.sequencer, shard.ordering) = (.site(sites[even.id].name), .classic)
            return shard
        }
    }
}

extension Configuration {
    /// Only a shard that was founded with ranges can be a home. It is in every map, and cannot be removed, so no view misses its share ◆.
    package func homeShard(ofHost host: Int) -> Int? {
        member(host)?.site.flatMap { site in shards.first { $0.sequencer == .site(site) && !$0.ranges.isEmpty }?.id }
    }

    /// The sites that have a home shard.
    package var homeSites: Set<String> {
        Set(shards.compactMap { if case .site(let site) = $0.sequencer, !$0.ranges.isEmpty { site } else { nil } })
    }
}

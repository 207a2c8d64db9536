// Ranges that have moved to a shard which a host's cluster file lacks.

package struct StrayRanges: Sendable {
    private let ranges: KeyRanges
    private let shard: Int?

    init(_ runs: [RangePlaces.Run]) {
        (ranges, shard) = (KeyRanges(spans: runs.map { Int($0.first)...Int($0.last) }), runs.first?.shard)
    }

    /// `nil` where there are none.
    package var complaint: String? {
        shard.map {
            "keys have moved to shard \($0), which this host's cluster file lacks: replace the file, and run trireme shard reload"
        }
    }

    /// The shard with only the ranges that it still has.
    fileprivate func removed(from entry: ShardMap.Entry) -> ShardMap.Entry {
        guard !ranges.isEmpty else { return entry }
        let own = KeyRanges(KeyRanges(spans: entry.ranges).all.filter { !ranges.contains(range: $0) })
        return ShardMap.Entry(id: entry.id, cluster: entry.cluster, ranges: own.spans, addresses: entry.addresses)
    }
}

extension ShardAtlas {
    /// The shards with the ranges that they own, which need not be all ranges.
    package var presentShards: [ShardMap.Entry] { map.shards.map(strays.removed) }
}

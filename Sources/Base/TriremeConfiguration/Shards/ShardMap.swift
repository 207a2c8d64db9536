// What a router has to know of a cluster with shards.

/// Which shard owns each range of keys, and where clients reach that shard.
public struct ShardMap: Sendable, Equatable {
    /// One shard.
    public struct Entry: Sendable, Equatable {
        /// The shard's number.
        public let id: Int
        /// The ID under which the shard's replicas run. Its positions and sessions have it.
        public let cluster: ClusterID
        /// The ranges that it owns.
        public let ranges: [ClosedRange<Int>]
        /// HOST:PORT of its members that serve remote clients.
        public var addresses: [String]

        package init(id: Int, cluster: ClusterID, ranges: [ClosedRange<Int>], addresses: [String]) {
            (self.id, self.cluster, self.ranges, self.addresses) = (id, cluster, ranges, addresses)
        }
    }

    /// The ID in the cluster file.
    public let cluster: ClusterID
    /// All shards, by rising number.
    public let shards: [Entry]
    package let removed: [RemovedShard]
    /// Only in a map that a host has just told a client: the home shard of that host's site.
    package var home: Int?
    /// For each range, its owner's place in ``shards``.
    private let owners: [UInt16]

    /// - Throws: `invalidConfiguration` unless the numbers rise, and each range has exactly one owner.
    package init(cluster: ClusterID, shards: [Entry], removed: [RemovedShard] = []) throws(TriremeError) {
        func invalid(_ text: String) -> TriremeError { TriremeError(.invalidConfiguration, "shards: \(text)") }
        var owners = [UInt16](repeating: .max, count: KeyRange.count)
        for (place, shard) in shards.enumerated() {
            guard Configuration.Shard.ids.contains(shard.id), place == 0 || shard.id > shards[place - 1].id else {
                throw invalid(
                    "the one at place \(place) has id \(shard.id); ids rise in the order of the list, from 0 to "
                        + "\(Configuration.Shard.ids.upperBound)")
            }
            for span in shard.ranges {
                guard span.lowerBound >= 0, span.upperBound < KeyRange.count else {
                    throw invalid(
                        "shard \(shard.id) has ranges \(span.lowerBound) to \(span.upperBound); ranges go from 0 to \(KeyRange.count - 1)"
                    )
                }
                if let taken = owners[span].firstIndex(where: { $0 != .max }) {
                    throw invalid(
                        "range \(taken) is given twice, to shard \(shards[Int(owners[taken])].id) and to shard \(shard.id); each range "
                            + "has one owner, and [first, last] includes both ends")
                }
                for range in span { owners[range] = UInt16(place) }
            }
        }
        if let first = owners.firstIndex(of: .max) {
            let last = (owners[first...].firstIndex { $0 != .max } ?? KeyRange.count) - 1
            throw invalid(
                "no shard has the \(first == last ? "range \(first)" : "ranges \(first) to \(last)"); the shards together need all from 0 to \(KeyRange.count - 1)"
            )
        }
        (self.cluster, self.shards, self.removed, self.owners) = (cluster, shards, removed, owners)
    }

    /// The shard with this number.
    public subscript(id: Int) -> Entry? { shards.first { $0.id == id } }
    /// The number of the shard that owns a key.
    public func shard(of key: ShardKey) -> Int { shard(ofRange: key.range) }
    /// - Parameter range: 0 to 16,383.
    package func shard(ofRange range: Int) -> Int { shards[place(ofRange: range)].id }
    /// The owner's index in ``shards``.
    package func place(ofRange range: Int) -> Int { Int(owners[range]) }

    /// The sentence for a number that no shard has.
    package func unknown(_ id: Int) -> TriremeError {
        TriremeError(
            .invalidArgument, "there is no shard \(id); the shards are \(Configuration.words(shards.map(\.id)))")
    }
}

// The shard map in a message (docs/reference/client-protocol.md).
import TriremeConfiguration

extension ShardMap {
    /// The map of a cluster without shards.
    package static func whole(_ cluster: ClusterID, members: [MemberAddress]) throws(TriremeError) -> ShardMap {
        let addresses = members.map(\.address).filter { !$0.isEmpty }
        let entry = Entry(id: 0, cluster: cluster, ranges: [0...KeyRange.count - 1], addresses: addresses)
        return try ShardMap(cluster: cluster, shards: [entry])
    }
}

extension FieldReader {
    mutating func map() throws(Malformed) -> ShardMap {
        let cluster = try cluster()
        let shards = try list(of: "shards", atMost: Configuration.Shard.ids.count) { (fields) throws(Malformed) in
            try fields.shard()
        }
        var removed: [RemovedShard] = []
        if !rest.isEmpty {
            removed = try list(of: "removed shards", atMost: Configuration.Shard.ids.count) {
                (fields) throws(Malformed) in
                guard let shard = RemovedShard(try fields.text()) else { throw Malformed("a removed shard is damaged") }
                return shard
            }
        }
        var map: ShardMap
        do { map = try ShardMap(cluster: cluster, shards: shards, removed: removed) } catch {
            throw Malformed("its map is wrong (\(error))")
        }
        if !rest.isEmpty { map.home = Int(try u32()) }
        return map
    }

    private mutating func shard() throws(Malformed) -> ShardMap.Entry {
        let (id, cluster) = (Int(try u32()), try cluster())
        let ranges = try list(of: "ranges", atMost: KeyRange.count) { (fields) throws(Malformed) in
            let (first, last) = (Int(try fields.u32()), Int(try fields.u32()))
            guard first <= last else { throw Malformed("shard \(id) has the ranges \(first) to \(last)") }
            return first...last
        }
        let addresses = try list(of: "addresses", atMost: ClientProtocol.membersMaximum) { (fields) throws(Malformed) in
            try fields.text()
        }
        return ShardMap.Entry(id: id, cluster: cluster, ranges: ranges, addresses: addresses)
    }
}

extension StreamBuffer {
    func append(_ map: ShardMap) {
        append(map.cluster)
        append(UInt32(map.shards.count))
        for shard in map.shards {
            append(UInt32(shard.id))
            append(shard.cluster)
            append(UInt32(shard.ranges.count))
            for span in shard.ranges {
                append(UInt32(span.lowerBound))
                append(UInt32(span.upperBound))
            }
            append(UInt32(shard.addresses.count))
            for address in shard.addresses { append(address) }
        }
        guard !map.removed.isEmpty || map.home != nil else { return }
        append(UInt32(map.removed.count))
        for shard in map.removed { append(shard.description) }
        if let home = map.home { append(UInt32(home)) }
    }
}

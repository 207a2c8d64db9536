// Finds the shard of a key, and keeps a link to each shard that was used.
import Synchronization

package final class ShardRouter: Sendable {
    package let map: ShardMap
    private let makeLink: @Sendable (ShardMap.Entry) throws(TriremeError) -> any ShardLink
    /// In the order of the map's shards; `nil` once the router is closed.
    private let links: Mutex<[(any ShardLink)?]?>

    /// - Parameter link: called at a shard's first use, under a lock, so it must not wait. If it throws, the next use calls it again.
    package init(_ map: ShardMap, link: @escaping @Sendable (ShardMap.Entry) throws(TriremeError) -> any ShardLink) {
        (self.map, makeLink) = (map, link)
        links = Mutex(map.shards.map { _ in nil })
    }

    /// The link to the shard that owns a key.
    package func link(for key: ShardKey) throws(TriremeError) -> any ShardLink {
        try link(at: map.place(ofRange: key.range))
    }
    package func link(to shard: Int) throws(TriremeError) -> any ShardLink {
        guard let place = map.shards.firstIndex(where: { $0.id == shard }) else { throw map.unknown(shard) }
        return try link(at: place)
    }
    private func link(at place: Int) throws(TriremeError) -> any ShardLink {
        try links.withLock { (links) throws(TriremeError) in
            guard links != nil else { throw TriremeError(.stopped, "this was closed or stopped: make another one") }
            if let link = links?[place] { return link }
            let link = try makeLink(map.shards[place])
            links?[place] = link
            return link
        }
    }

    /// - Parameter shards: `nil` for all.
    package func feed(_ kind: FeedKind, of shards: [Int]?, after cursor: ShardCursor?) -> MergedFeed<[UInt8]> {
        MergedFeed(router: self, kind: kind, shards: shards ?? map.shards.map(\.id), cursor: cursor ?? ShardCursor()) {
            $0.value
        }
    }

    /// Closes all links side by side. Later calls throw `stopped`.
    package func close(timeout: Duration) async {
        let open = links.withLock { $0.take() } ?? []
        await withDiscardingTaskGroup { group in
            for link in open.compactMap(\.self) { group.addTask { await link.close(timeout: timeout) } }
        }
    }
}

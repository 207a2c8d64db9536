// Finds the shard of a key, and keeps a link to each shard that was used.
import Synchronization
import TriremeConfiguration
import TriremeRequests

package final class ShardRouter: Sendable {
    package let atlas: ShardAtlas
    package let floors: ReadFloors = ReadFloors()
    private let makeLink: @Sendable (ShardMap.Entry) throws(TriremeError) -> any ShardLink
    /// By shard; `nil` once the router is closed.
    private let links: Mutex<[(any ShardLink)?]?> = Mutex([])

    /// - Parameter link: called at a shard's first use, under a lock, so it must not wait. If it throws, the next use calls it again.
    package init(_ atlas: ShardAtlas, link: @escaping @Sendable (ShardMap.Entry) throws(TriremeError) -> any ShardLink)
    {
        (self.atlas, makeLink) = (atlas, link)
    }

    package var map: ShardMap { atlas.map }

    package func link(to shard: Int) throws(TriremeError) -> any ShardLink {
        try links.withLock { (links) throws(TriremeError) in
            guard let count = links?.count else {
                throw TriremeError(.stopped, "this was closed or stopped: make another one")
            }
            if (0..<count).contains(shard), let link = links?[shard] { return link }
            guard let entry = atlas[shard] else {
                throw atlas.wasRemoved(shard) ? .removed(shard: shard) : map.unknown(shard)
            }
            let link = try makeLink(entry)
            links?.append(contentsOf: repeatElement(nil, count: max(0, shard + 1 - count)))
            links?[shard] = link
            return link
        }
    }

    /// Closes the links to removed shards. Requests in flight there have a moment to learn of the removal.
    package func dropRemoved() {
        let gone = links.withLock { links in
            (0..<(links?.count ?? 0)).filter(atlas.wasRemoved).compactMap { links?[$0].take() }
        }
        guard !gone.isEmpty else { return }
        Task {
            try? await Task.sleep(for: .seconds(2))
            for link in gone { await link.close(timeout: .zero) }
        }
    }

    /// Whether the error says that a shard was removed, and the atlas knows where its ranges are now.
    package func learns(ofRemovalFrom error: TriremeError, of shard: Int) async -> Bool {
        if error.isShardRemoval { await atlas.awaitRemoval(of: shard) }
        // A replica on this host has ended with its shard.
        guard error.isShardRemoval || error.code == .stopped, atlas.wasRemoved(shard) else { return false }
        dropRemoved()
        return true
    }

    /// Closes all links side by side. Later calls throw `stopped`.
    package func close(timeout: Duration) async {
        let open = links.withLock { $0.take() } ?? []
        await withDiscardingTaskGroup { group in
            for link in open.compactMap(\.self) { group.addTask { await link.close(timeout: timeout) } }
        }
    }
}

// Keeps ranges out of an added shard until the other hosts and the consumers of feeds can know of it, and it has their holds. Any thread.
import Synchronization

final class NewShards: Sendable {
    /// A remote feed of all shards looks for new ones every 2 s.
    private static let feedDelay: Duration = .milliseconds(2_500)
    private static let timeout: Duration = .seconds(5)

    private let links: HostLinks
    private let hasFeeds: Bool
    /// By shard: since when this host knows it.
    private let knownSince: Mutex<[Int: ContinuousClock.Instant]>

    init(_ links: HostLinks, hasFeeds: Bool) {
        (self.links, self.hasFeeds) = (links, hasFeeds)
        knownSince = Mutex(
            Dictionary(uniqueKeysWithValues: links.configuration.shards.map { ($0.id, .now - Self.feedDelay) }))
    }

    func note(_ configuration: Configuration) {
        knownSince.withLock { for shard in configuration.shards where $0[shard.id] == nil { $0[shard.id] = .now } }
    }

    /// - Parameter isListed: the directory has the shard, and brings it to every host.
    func admit(_ target: Int, isListed: Bool) async throws(TriremeError) {
        guard links.router.map[target]?.ranges.isEmpty == true else { return }
        if hasFeeds, let since = knownSince.withLock({ $0[target] }) {
            try? await Task.sleep(until: since + Self.feedDelay)
        }
        if !isListed { try await awaitOtherHosts(toKnow: target) }
        try await ShardHolds(links).copy(to: target)
    }

    private func awaitOtherHosts(toKnow target: Int) async throws(TriremeError) {
        let end = ContinuousClock.now + Self.timeout
        for shard in links.router.map.shards where shard.id != target && links.local[shard.id] == nil {
            var settings = try links.others.settings(for: shard)
            (settings.cluster, settings.timeout) = (nil, .seconds(1))
            while let map = try? await ShardMap(fetchingWith: settings), map[target] == nil {
                guard .now < end, (try? await Task.sleep(for: .milliseconds(200))) != nil else {
                    throw TriremeError(
                        .invalidConfiguration,
                        "a host of shard \(shard.id) does not know shard \(target), and could not send its clients there, so nothing has moved: give the hosts of shard \(shard.id) the new cluster file, and run trireme shard reload there"
                    )
                }
            }
        }
    }
}

// How a client reaches one shard on other hosts.
import TriremeAwaits
import TriremeClientProtocol

extension ShardMap {
    /// Asks a cluster for its map. A cluster without shards has one shard with all keys.
    ///
    /// - Parameter settings: its addresses are the `clientPort` of any host, or the port of any shard.
    /// - Throws: as ``RemoteCluster/init(_:)``.
    public init(fetchingWith settings: RemoteSettings) async throws(TriremeError) {
        guard let map = try await ClientThread(settings, wantsMap: true).facts.map else {
            throw TriremeError(.internal, "the client has connected for the shard map, and has none")
        }
        self = map
    }
}

extension RemoteSettings {
    /// The settings for a ``RemoteClient`` or a ``RemoteCluster`` of one shard. Send it only the keys that the map gives to this shard.
    ///
    /// The client accepts only replicas with the shard's ID. If none is at the shard's addresses, it asks at ``addresses`` where they are.
    public func ofShard(_ shard: ShardMap.Entry) -> RemoteSettings {
        let named = addresses.compactMap { Endpoint($0) }
        let listed = shard.addresses.compactMap { Endpoint($0) }
        func isNamed(_ address: Endpoint) -> Bool { named.contains { $0.host == address.host } }
        // The hosts that the caller has named may be near. Clients spread over the others.
        let seeds = listed.filter(isNamed) + listed.filter { !isNamed($0) }.shuffled()
        var settings = self
        // A host with other ranges has shards with other IDs, so it gets no key ◆.
        settings.cluster = shard.cluster
        if !seeds.isEmpty {
            (settings.addresses, settings.guides) = (
                seeds.map(\.description), named + guides.filter { !named.contains($0) }
            )
        }
        return settings
    }

    /// The same with some more ports to ask where a shard is, since those at ``addresses`` may leave the cluster.
    package func guided(by map: ShardMap) -> RemoteSettings {
        var settings = self
        settings.guides = map.shards.shuffled().compactMap { $0.addresses.randomElement().flatMap { Endpoint($0) } }
            .suffix(4)
        return settings
    }
}

/// Returns at once, and connects in the background.
///
/// - Parameter settings: from ``RemoteSettings/ofShard(_:)``.
package func makeRemoteLink(_ settings: RemoteSettings, to shard: ShardMap.Entry) throws(TriremeError) -> any ShardLink
{
    RemoteLink(shard: shard.id, cluster: try RemoteCluster(unconnected: settings))
}

private struct RemoteLink: ShardLink {
    let shard: Int
    let cluster: RemoteCluster
    var isConnected: Bool { cluster.isConnected }

    func admit(_ command: [UInt8]) throws(TriremeError) { try cluster.thread.commandCheck?.admit(command) }
    nonisolated(nonsending) func submit(_ command: [UInt8], deadline: Deadline?, timeout: Duration?)
        async throws(TriremeError) -> Reply
    {
        do { return try await cluster.submitWithPosition(command, deadline: deadline, timeout: timeout) } catch {
            throw named(error)
        }
    }
    nonisolated(nonsending) func read(_ query: [UInt8], _ strength: ReadStrength, timeout: Duration?)
        async throws(TriremeError) -> Reply
    {
        do { return try await cluster.readWithPosition(query, strength, timeout: timeout) } catch { throw named(error) }
    }
    func call(deadline: Deadline?, timeout: Duration?) -> Call? {
        try? (cluster.thread.call(deadline: deadline, timeout: timeout), cluster)
    }
    func call(reading strength: ReadStrength, timeout: Duration?) -> Call? {
        try? (cluster.thread.call(reading: strength, timeout: timeout), cluster)
    }
    func detour(after error: TriremeError, at handle: AnyObject) throws(TriremeError) -> any ShardLink {
        throw named(error)
    }
    func follow(_ kind: FeedKind, from start: FeedStart) -> any ShardSource {
        RemoteSubscription(to: kind, from: start, of: cluster)
    }
    func close(timeout: Duration) async { await cluster.close(timeout: timeout) }

    private func named(_ error: TriremeError) -> TriremeError { error.about("shard \(shard)") }
}

// A hold that a consumer on another host makes and advances.
import Synchronization
import TriremeAwaits
import TriremeClientProtocol

/// Makes every replica keep a feed's entries after a position, so that a consumer that was away misses none. With shards, each shard gets
/// a hold of this name. The hold lasts until it is released, also when this object is gone.
///
/// ```swift
/// let hold = try RemoteHold("billing", atMostBytes: 64 << 20, settings)
/// try await hold.keep(after: storedPosition)
/// ```
///
/// It has connections of its own, from its first call on. Each call is a command in the order, and may be repeated after any error.
public final class RemoteHold: Sendable {
    private struct State {
        var map: (value: ShardMap, since: ContinuousClock.Instant)?
        var links: [Int: RemoteCluster] = [:]
    }
    private let request: HoldRequest
    private let settings: RemoteSettings
    private let state: Mutex<State> = Mutex(State())

    /// Sends nothing yet.
    ///
    /// - Parameters:
    ///   - name: 1 to 64 bytes of UTF-8.
    ///   - kind: the feed to hold.
    ///   - bound: if more bytes follow the position, the oldest entries are dropped.
    ///   - settings: its user needs the permission `write`. Its timeout holds for each step of a call.
    /// - Throws: `invalidArgument`.
    public init(_ name: String, of kind: FeedKind = .events, atMostBytes bound: Int, _ settings: RemoteSettings)
        throws(TriremeError)
    {
        guard (1...64).contains(name.utf8.count), bound > 0 else {
            throw TriremeError(
                .invalidArgument,
                "the hold has a name of \(name.utf8.count) bytes and a bound of \(bound): give it a name of 1 to 64 bytes, and a bound above 0"
            )
        }
        _ = try settings.checkedAddresses()
        (request, self.settings) = (HoldRequest(name, of: kind, after: nil, boundBytes: bound), settings.with(nil))
    }

    /// Makes the hold, or advances it. A hold never moves back, so a consumer may call this at every start.
    ///
    /// - Parameter position: of the last handled entry; `nil` before the very first one. With shards, it concerns only its own shard.
    public func keep(after position: FeedPosition?) async throws(TriremeError) {
        guard let position else { return try await keep(after: ShardCursor()) }
        let map = try await presentMap { $0.shards.contains { $0.cluster == position.cluster } }
        // The replica knows whether its cluster has begun with a backup of that one.
        guard let shard = map.shards.first(where: { $0.cluster == position.cluster || map.shards.count == 1 }) else {
            throw TriremeError(
                .wrongCluster,
                "the position \(position) is of none of the cluster's shards: pass the subscription's cursor")
        }
        var own = request
        own.position = position
        if let failure = await failure(of: own, at: shard, in: map) { throw failure }
    }

    /// The same in all shards. One that the cursor does not name keeps its entries from the first on.
    public func keep(after cursor: ShardCursor) async throws(TriremeError) {
        let map = try await presentMap { map in cursor.positions.keys.allSatisfy { map[$0] != nil } }
        try await send(request, to: map, after: cursor)
    }

    /// Ends the hold. It is no error if there is none.
    public func release() async throws(TriremeError) {
        var release = request
        release.boundBytes = nil
        try await send(release, to: presentMap(), after: ShardCursor())
    }

    /// Shards come and go, and the caller's subscription may have heard of a new one first.
    private func presentMap(_ isComplete: (ShardMap) -> Bool = { _ in true }) async throws(TriremeError) -> ShardMap {
        let known = state.withLock { $0.map }
        if let (map, since) = known,
            map.shards.first?.cluster == map.cluster || .now < since + .seconds(1) && isComplete(map)
        {
            return map
        }
        let map = try await ShardMap(fetchingWith: known.map { settings.guided(by: $0.value) } ?? settings)
        state.withLock { ($0.map, $0.links) = ((map, .now), $0.links.filter { map[$0.key] != nil }) }
        return map
    }

    /// A shard that is down keeps no other one from advancing.
    private func send(_ request: HoldRequest, to map: ShardMap, after cursor: ShardCursor) async throws(TriremeError) {
        let failure = await withTaskGroup(of: TriremeError?.self) { group in
            for shard in map.shards {
                var own = request
                own.position = cursor.positions[shard.id]
                group.addTask { [own] in await self.failure(of: own, at: shard, in: map) }
            }
            return await group.reduce(TriremeError?.none) { $0 ?? $1 }
        }
        if let failure { throw failure }
    }

    private func failure(of request: HoldRequest, at shard: ShardMap.Entry, in map: ShardMap) async -> TriremeError? {
        do throws(TriremeError) {
            let link = try state.withLock { (state) throws(TriremeError) in
                if let link = state.links[shard.id] { return link }
                let link = try RemoteCluster(unconnected: settings.guided(by: map).ofShard(shard))
                state.links[shard.id] = link
                return link
            }
            _ = try await link.thread.call(for: request, timeout: settings.timeout).reply(to: [], keeping: link)
            return nil
        } catch { return error.isShardRemoval ? nil : error }
    }
}

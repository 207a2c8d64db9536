// What a process knows of a cluster's shards and of the ranges that have moved. Any thread.
import Synchronization
import TriremeConfiguration

/// The owner that it names is a hint: that shard has the range, or knows where it went.
package final class ShardAtlas: Sendable {
    private struct State {
        var founding: ShardMap
        var places: RangePlaces = RangePlaces()
        var present: ShardMap?
        var revision: Int = 0
    }
    private let state: Mutex<State>
    /// While it is false, the founding map is right.
    private let hasMoves: Atomic<Bool> = Atomic(false)
    private let first: ShardMap
    private let fetch: (@Sendable (ShardMap) async throws(TriremeError) -> ShardMap)?

    /// - Parameter fetch: asks the cluster for its shards again. It gets the map that the atlas has.
    package init(_ map: ShardMap, fetch: (@Sendable (ShardMap) async throws(TriremeError) -> ShardMap)? = nil) {
        state = Mutex(State(founding: map))
        (first, self.fetch) = (map, fetch)
        learn(map.removed.flatMap(\.runs))
    }

    /// It is made outside the lock, since that takes milliseconds.
    package var map: ShardMap {
        let found = state.withLock { $0 }
        if let present = found.present { return present }
        let map = found.founding.applying(found.places)
        state.withLock { if $0.revision == found.revision { $0.present = map } }
        return map
    }
    package var places: RangePlaces { state.withLock { $0.places } }
    /// The shards with the ranges that they own. A range that has moved to a shard which the atlas lacks is in none of them.
    package var presentShards: [ShardMap.Entry] {
        let (map, runs) = (map, places.runs)
        let strays = KeyRanges(spans: runs.filter { map[$0.shard] == nil }.map { Int($0.first)...Int($0.last) })
        guard !strays.isEmpty else { return map.shards }
        return map.shards.map {
            let own = KeyRanges(spans: $0.ranges).subtracting(strays)
            return ShardMap.Entry(id: $0.id, cluster: $0.cluster, ranges: own.spans, addresses: $0.addresses)
        }
    }
    var shardIDs: [Int] { state.withLock { $0.founding.shards.map(\.id) } }
    package func wasRemoved(_ shard: Int) -> Bool { state.withLock { $0.founding.wasRemoved(shard) } }
    package var revision: Int { state.withLock { $0.revision } }
    package subscript(shard: Int) -> ShardMap.Entry? { state.withLock { $0.founding[shard] } }
    package func hasLost(oneOf shards: [Int]) -> Bool {
        state.withLock { $0.founding.removed.contains { shards.contains($0.id) } }
    }

    package func owner(ofRange range: Int) -> Int { move(ofRange: range)?.shard ?? founder(ofRange: range) }
    package func founder(ofRange range: Int) -> Int { first.shard(ofRange: range) }

    /// For a range that has moved. The revision rises with everything that the atlas learns.
    package func move(ofRange range: Int) -> (shard: Int, revision: Int)? {
        guard hasMoves.load(ordering: .acquiring) else { return nil }
        return state.withLock { state in state.places[range].map { ($0.shard, state.revision) } }
    }

    /// Takes only what a shard's own state has said ◆. Returns whether anything was new.
    @discardableResult package func learn(_ runs: [RangePlaces.Run]) -> Bool {
        state.withLock { state in
            let living = runs.filter { !state.founding.wasRemoved($0.shard) }
            guard state.places.merge(living) else { return false }
            (state.present, state.revision) = (nil, state.revision + 1)
            hasMoves.store(true, ordering: .releasing)
            return true
        }
    }

    /// Takes a map with added or removed shards, or with other addresses.
    package func extend(to map: ShardMap) {
        state.withLock { state in
            guard map != state.founding, map.follows(state.founding) else { return }
            state.places.pass(removedIn: map)
            if !state.places.runs.isEmpty { hasMoves.store(true, ordering: .releasing) }
            (state.founding, state.present, state.revision) = (map, nil, state.revision + 1)
        }
    }

    /// Returns when the cluster has other shards than these, or when the task is cancelled.
    package func awaitShards(otherThan ids: [Int]) async {
        while (try? await Task.sleep(for: fetch == nil ? .milliseconds(100) : .seconds(2))) != nil {
            await refresh()
            if shardIDs != ids { return }
        }
    }

    package func refresh() async { if let map = try? await fetch?(state.withLock { $0.founding }) { extend(to: map) } }

    /// Waits a moment for the news that a shard was removed. The shard's own hosts may have it before the one that is asked.
    package func awaitRemoval(of shard: Int) async {
        let deadline = ContinuousClock.now + .seconds(2)
        while !wasRemoved(shard), .now < deadline {
            await refresh()
            guard !wasRemoved(shard), (try? await Task.sleep(for: .milliseconds(100))) != nil else { return }
        }
    }

    /// Waits for news of a shard that the atlas lacks. The gossip brings it to a host in a moment, and a client asks again.
    package func find(_ shard: Int) async throws(TriremeError) {
        for _ in 0..<20 {
            if self[shard] != nil { return }
            if let fetch, !wasRemoved(shard) { extend(to: try await fetch(state.withLock { $0.founding })) }
            guard !wasRemoved(shard) else { throw .removed(shard: shard) }
            if self[shard] == nil, (try? await Task.sleep(for: .milliseconds(100))) == nil { break }
        }
        guard self[shard] == nil else { return }
        throw TriremeError(
            .invalidConfiguration,
            "keys have moved to shard \(shard), which \(fetch == nil ? "this host" : "the host that was asked") does not know: see whether trireme host list shows the newest directory there"
        )
    }
}

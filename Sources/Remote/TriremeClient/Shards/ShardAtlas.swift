// What a process knows of a cluster's shards and of the ranges that have moved. Any thread.
import Synchronization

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
    private let fetch: (@Sendable () async throws(TriremeError) -> ShardMap)?

    /// - Parameter fetch: asks the cluster for its shards again.
    package init(_ map: ShardMap, fetch: (@Sendable () async throws(TriremeError) -> ShardMap)? = nil) {
        state = Mutex(State(founding: map))
        (first, self.fetch) = (map, fetch)
    }

    /// It is made outside the lock, since that takes milliseconds.
    package var map: ShardMap {
        let found = state.withLock { $0 }
        if let present = found.present { return present }
        let map = found.founding.applying(found.places)
        state.withLock { if $0.revision == found.revision { $0.present = map } }
        return map
    }
    var places: RangePlaces { state.withLock { $0.places } }
    /// What has moved to shards that the atlas lacks. ``map`` still has it at its founders.
    package var strays: StrayRanges {
        let found = state.withLock { $0 }
        let known = Set(found.founding.shards.map(\.id))
        return StrayRanges(found.places.runs.filter { !known.contains($0.shard) })
    }
    package var revision: Int { state.withLock { $0.revision } }
    package subscript(shard: Int) -> ShardMap.Entry? { state.withLock { $0.founding[shard] } }

    package func owner(ofRange range: Int) -> Int { move(ofRange: range)?.shard ?? founder(ofRange: range) }
    func founder(ofRange range: Int) -> Int { first.shard(ofRange: range) }

    /// For a range that has moved. The revision rises with everything that the atlas learns.
    package func move(ofRange range: Int) -> (shard: Int, revision: Int)? {
        guard hasMoves.load(ordering: .acquiring) else { return nil }
        return state.withLock { state in state.places[range].map { ($0.shard, state.revision) } }
    }

    /// Takes only what a shard's own state has said ◆. Returns whether anything was new.
    @discardableResult package func learn(_ runs: [RangePlaces.Run]) -> Bool {
        state.withLock { state in
            guard state.places.merge(runs) else { return false }
            (state.present, state.revision) = (nil, state.revision + 1)
            hasMoves.store(true, ordering: .releasing)
            return true
        }
    }

    /// Takes a map with added shards.
    package func extend(to map: ShardMap) {
        state.withLock { state in
            guard map != state.founding,
                map.shards.starts(with: state.founding.shards, by: { $0.cluster == $1.cluster })
            else { return }
            (state.founding, state.present, state.revision) = (map, nil, state.revision + 1)
        }
    }

    /// Returns when there are more than so many shards, or when the task is cancelled.
    func awaitShards(moreThan count: Int) async {
        while (try? await Task.sleep(for: fetch == nil ? .milliseconds(100) : .seconds(2))) != nil {
            if let map = try? await fetch?() { extend(to: map) }
            if state.withLock({ $0.founding.shards.count }) > count { return }
        }
    }

    /// Asks the cluster for a shard that was added after the map was fetched.
    func find(_ shard: Int) async throws(TriremeError) {
        if self[shard] == nil, let fetch { extend(to: try await fetch()) }
        guard self[shard] == nil else { return }
        throw TriremeError(
            .invalidConfiguration,
            "keys have moved to shard \(shard), which \(fetch == nil ? "this host" : "the host that was asked") does not know: let every host reload the cluster's present configuration"
        )
    }
}

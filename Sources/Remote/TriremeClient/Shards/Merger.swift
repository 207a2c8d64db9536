// Reads several shards side by side, a task for each, and hands their entries to one consumer in the merged order.
import Synchronization

final class Merger: Sendable {
    private struct Lane {
        let source: any ShardSource
        var bytes: Int = 0
        var passed: UInt64 = 0
        var wanted: UInt64?
        var origin: FeedPosition?
        var error: TriremeError?
        /// The shard's task, while too much of it waits.
        var paused: CheckedContinuation<Void, Never>?
    }
    private struct State {
        var merge: FeedMerge<FeedEntry<[UInt8]>>
        var lanes: [Int: Lane]
        var consumer: CheckedContinuation<Void, Never>?
        var hasNews: Bool = false
        var isOutdated: Bool = false
    }
    /// The tasks must not keep the merger alive.
    private final class Shared: Sendable {
        let state: Mutex<State>
        init(_ state: State) { self.state = Mutex(state) }
    }
    /// A shard is not read further while so much of it waits for another one. Its replica keeps the rest.
    private static var laneBytes: Int { 1 << 20 }

    let shards: [Int]
    private let shared: Shared
    private let tasks: [Task<Void, Never>]

    /// - Parameter watched: given for a feed of all shards.
    init(_ sources: [Int: any ShardSource], allOf watched: ShardAtlas? = nil) {
        let shared = Shared(
            State(merge: FeedMerge(shards: sources.keys), lanes: sources.mapValues { Lane(source: $0) }))
        self.shared = shared
        let readers = sources.map { shard, source in Task { await Self.read(source, of: shard, into: shared) } }
        shards = sources.keys.sorted()
        tasks = readers + (watched.map { [shards] atlas in [Task { await Self.watch(atlas, shards, shared) }] } ?? [])
    }

    private static func watch(_ atlas: ShardAtlas, _ shards: [Int], _ shared: Shared) async {
        await atlas.awaitShards(otherThan: shards)
        shared.state.withLock { state in
            state.isOutdated = true
            return state.consumer.take()
        }?.resume()
    }
    /// The cluster has gained or lost a shard since this merge began.
    var isOutdated: Bool { shared.state.withLock { $0.isOutdated } }
    deinit {
        for task in tasks { task.cancel() }
        let lanes = shared.state.withLock { exchange(&$0.lanes, with: [:]) }
        for lane in lanes.values { lane.paused?.resume() }
    }

    /// The positions after which the shards have begun. By the first delivery all of them have told.
    var origins: [Int: FeedPosition] { shared.state.withLock { $0.lanes.compactMapValues(\.origin) } }

    /// All entries that can be delivered now, and one at least; none when the task is cancelled, or the merge is outdated.
    func next(isolation: isolated (any Actor)?) async throws(TriremeError) -> [ShardEntry<[UInt8]>] {
        while !Task.isCancelled, !isOutdated {
            let turn = shared.state.withLock { Self.turn(&$0) }
            for task in turn.resumed { task.resume() }
            for (source, time) in turn.wanted { source.want(beyond: time) }
            guard turn.entries.isEmpty else { return turn.entries }
            if let error = turn.error { throw error }
            await withTaskCancellationHandler {
                await withCheckedContinuation { consumer in
                    let waits = shared.state.withLock { state in
                        if !state.hasNews, !state.isOutdated, !Task.isCancelled { state.consumer = consumer }
                        return state.consumer != nil
                    }
                    if !waits { consumer.resume() }
                }
            } onCancel: {
                shared.state.withLock { $0.consumer.take() }?.resume()
            }
        }
        return []
    }

    /// What the consumer takes under the lock, and does after it.
    private struct Turn {
        var entries: [ShardEntry<[UInt8]>] = []
        var resumed: [CheckedContinuation<Void, Never>] = []
        var wanted: [(any ShardSource, UInt64)] = []
        var error: TriremeError?
    }
    private static func turn(_ state: inout State) -> Turn {
        var turn = Turn()
        state.hasNews = false
        while true {
            switch state.merge.next() {
            case .deliver(let shard, let entry):
                turn.entries.append(ShardEntry(shard: shard, entry: entry))
                state.lanes[shard]?.bytes -= footprint(entry)
                if state.lanes[shard]?.bytes ?? 0 < laneBytes, let task = state.lanes[shard]?.paused.take() {
                    turn.resumed.append(task)
                }
            case .wait(let shards, let time):
                for shard in shards {
                    guard let lane = state.lanes[shard] else { continue }
                    // A shard that has failed never passes the time, and is never left out ◆.
                    turn.error = turn.error ?? lane.error
                    // One request is open at a time. An earlier entry must not wait for a later one's request.
                    guard let time, lane.wanted.map({ $0 < lane.passed || time < $0 }) ?? true else { continue }
                    state.lanes[shard]?.wanted = time
                    turn.wanted.append((lane.source, time))
                }
                return turn
            }
        }
    }

    private static func read(_ source: any ShardSource, of shard: Int, into shared: Shared) async {
        while !Task.isCancelled {
            var (news, failure) = ((entries: [FeedEntry<[UInt8]>](), passed: UInt64(0)), TriremeError?.none)
            do { news = try await source.next() } catch {
                failure = error.about("shard \(shard)")
            }
            let origin = news.entries.first?.position.justBefore ?? source.origin
            await withCheckedContinuation { task in
                let (consumer, isPaused) = shared.state.withLock { state in
                    guard var lane = state.lanes[shard] else { return (state.consumer.take(), false) }
                    for entry in news.entries {
                        state.merge.take(entry, time: entry.timestamp, from: shard)
                        lane.bytes += footprint(entry)
                    }
                    state.merge.pass(news.passed, in: shard)
                    lane.origin = lane.origin ?? origin
                    lane.passed = max(lane.passed, news.passed, news.entries.last?.timestamp ?? 0)
                    (lane.error, lane.paused) = (failure, lane.bytes >= laneBytes ? task : nil)
                    (state.lanes[shard], state.hasNews) = (lane, true)
                    return (state.consumer.take(), lane.paused != nil)
                }
                consumer?.resume()
                if !isPaused { task.resume() }
            }
            guard failure == nil else { return }
        }
    }

    private static func footprint(_ entry: FeedEntry<[UInt8]>) -> Int {
        entry.value.count + MemoryLayout<FeedEntry<[UInt8]>>.stride
    }
}

extension FeedPosition {
    /// The highest position below this one.
    package var justBefore: FeedPosition {
        guard number == 0 else { return FeedPosition(cluster: cluster, slot: slot, index: index, number: number - 1) }
        return FeedPosition(
            cluster: cluster, slot: index == 0 ? max(slot, 1) - 1 : slot, index: index &- 1, number: .max)
    }
}

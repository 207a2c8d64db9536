// A consumer of several shards. It merges with the production `FeedMerge`, changes replicas, stops, and resumes from its `ShardCursor`.
import TriremeCore
import TriremeRequests

final class Subscriber {
    /// It leaves a replica that gives it nothing for so long while it waits.
    private static let silenceNanoseconds: UInt64 = 30_000_000
    /// It orders empty batches no more seldom than this, however far behind a shard's time is.
    private static let longestPauseMicroseconds: UInt64 = 10_000

    let name: String
    let shards: [SimulatedShard]
    private(set) var actsAt: UInt64 = 0
    /// It no longer stops, or leaves a replica without a reason.
    var isSteady: Bool = false { didSet { actsAt = min(actsAt, now + intervalNanoseconds) } }

    private let clock: EventQueue
    private let referee: Referee
    private let trace: Trace
    private var random: CoreRandom
    private let intervalNanoseconds: UInt64
    /// Entries of one shard that may wait in the merge.
    private let readAhead: Int
    private var check: MergeCheck
    private var tally: ShardCounts = ShardCounts()
    /// All that outlives a subscription.
    private var cursor: ShardCursor = ShardCursor()
    private var merge: FeedMerge<FeedEntry<Int>>
    /// Empty while it is stopped.
    private var sources: [JournalSource] = []
    /// By shard: when it may order the next empty batch, and how many subscriptions have failed since its last delivery.
    private var ordersAt: [Int: UInt64] = [:]
    private var failures: [Int: Int] = [:]

    init(_ number: Int, of shards: [SimulatedShard], clock: EventQueue, referee: Referee, trace: Trace, seed: UInt64) {
        name = "subscriber \(number) of shards \(shards.map(\.number))"
        (self.shards, self.clock, self.referee, self.trace) = (shards, clock, referee, trace)
        random = CoreRandom(seed: seed)
        intervalNanoseconds = random.pick([300_000, 1_000_000, 3_000_000])
        readAhead = random.pick([1, 16, .max])
        merge = FeedMerge(shards: shards.map(\.number))
        check = MergeCheck(
            name, shards: Dictionary(uniqueKeysWithValues: shards.map { ($0.number, $0.events) }), referee: referee)
    }

    private var now: UInt64 { clock.now }
    var counts: ShardCounts {
        var counts = tally
        counts.ties = check.ties
        return counts
    }
    /// The first shard of which it lacks an event.
    var firstUnfinished: Int? { check.firstUnfinished() }

    func act() {
        actsAt = now + random.tailed(intervalNanoseconds)
        if !isSteady, random.below(40_000_000) < intervalNanoseconds {
            // Sometimes for so long that journals drop its position.
            actsAt += random.below(random.pick([1_000_000, 20_000_000, 200_000_000]))
            sources = []
            return note("stops at \(cursor)")
        }
        if sources.isEmpty { resume() }
        if !isSteady, random.below(20_000_000) < intervalNanoseconds { changeReplica(of: random.pick(sources)) }
        consume()
    }

    /// A replica has half of a snapshot. No moment is worse for a subscription to begin there.
    func visit(_ replica: Int, of shard: SimulatedShard) {
        guard !isSteady, let place = shards.firstIndex(where: { $0 === shard }), random.below(2) == 0 else { return }
        if sources.isEmpty || sources[place].replica != replica {
            tally.resumesInRestore += 1
            resume()
            sources[place].move(to: replica, now: now)
        }
        consume()
    }

    private func resume() {
        guard let stored = ShardCursor(cursor.description) else { return referee.report("\(cursor) cannot be read") }
        tally.resumes += 1
        check.resume()
        merge = FeedMerge(shards: shards.map(\.number))
        sources = shards.map {
            JournalSource($0, after: stored.positions[$0.number], at: random.between(0, $0.replicas - 1), now: now)
        }
    }
    private func changeReplica(of source: JournalSource) {
        tally.replicaChanges += 1
        source.move(to: random.between(0, source.shard.replicas - 1), now: now)
        note("reads shard \(source.shard.number) at replica \(source.replica)")
    }

    /// Delivers all that it can.
    private func consume() {
        while referee.violation == nil, sources.allSatisfy(read) {
            switch merge.next() {
            case .deliver(let shard, let entry):
                note("gets event \(entry.value) of shard \(shard), time \(entry.timestamp)")
                trace.fold(mixed(UInt64(shard), UInt64(truncatingIfNeeded: entry.value)))
                check.deliver(entry.value, slot: entry.position.slot, time: entry.timestamp, from: shard)
                cursor.advance(past: ShardEntry(shard: shard, entry: entry))
                failures[shard] = nil
                tally.delivered += 1
            case .wait(let lagging, let time):
                for source in sources where lagging.contains(source.shard.number) { wait(for: source, beyond: time) }
                return
            }
        }
    }

    /// Returns false if the subscription has failed.
    private func read(_ source: JournalSource) -> Bool {
        let shard = source.shard.number
        while merge.waiting(in: shard) < readAhead {
            switch source.next(now: now) {
            case .entry(let entry):
                check.read(time: entry.timestamp, from: shard)
                merge.take(entry, time: entry.timestamp, from: shard)
            case .passed(let time):
                check.pass(time, in: shard)
                merge.pass(time, in: shard)
                return true
            case .down:
                changeReplica(of: source)
                return true
            case .trimmed(let slot):
                fail(in: source.shard, goneThroughSlot: slot)
                return false
            }
        }
        return true
    }

    /// The next subscription tries other replicas. After some failures its owner accepts the gap.
    private func fail(in shard: SimulatedShard, goneThroughSlot slot: UInt64) {
        note("finds shard \(shard.number) trimmed through slot \(slot)")
        tally.trimmed += 1
        sources = []
        failures[shard.number, default: 0] += 1
        guard failures[shard.number, default: 0] > 2 else { return }
        tally.acceptedGaps += 1
        cursor.positions[shard.number] = FeedPosition(cluster: shard.cluster, slot: slot, index: .max, number: .max)
        check.acceptGap(in: shard.number, throughSlot: slot)
    }

    private func wait(for source: JournalSource, beyond time: UInt64?) {
        if now > source.heardAt + Self.silenceNanoseconds { changeReplica(of: source) }
        guard let time, now >= ordersAt[source.shard.number, default: 0],
            source.shard.orderEmptyBatch(at: source.replica, now: now)
        else { return }
        tally.emptyBatches += 1
        ordersAt[source.shard.number] =
            now + 1_000 * min(time - min(time, source.passed), Self.longestPauseMicroseconds)
    }

    private func note(_ text: @autoclosure () -> String) { trace.note(now, nil, "\(name) \(text())") }
}

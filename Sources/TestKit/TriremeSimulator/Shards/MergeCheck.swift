// Checks that one subscriber gets the emitted events of its shards sorted by time, shard and number, each once.

/// That order depends on the events alone. So two subscribers that pass agree on what they share.
package struct MergeCheck {
    private struct Shard {
        let events: EmittedEvents
        /// The number of the event that is delivered next.
        var next: Int = 0
        /// The subscriber was told that events up to this slot are gone, and goes on without them.
        var goneThroughSlot: UInt64 = 0
        /// The latest time that the subscription was told the shard has passed.
        var passed: UInt64 = 0

        var due: EmittedEvents.Event? {
            mutating get {
                while next < events.all.count, events.all[next].slot <= goneThroughSlot { next += 1 }
                return next < events.all.count ? events.all[next] : nil
            }
        }
    }
    private let name: String
    private let referee: Referee
    private let numbers: [Int]
    private var shards: [Int: Shard]
    private var last: (time: UInt64, shard: Int)?
    private(set) var ties: Int = 0

    package init(_ name: String, shards: [Int: EmittedEvents], referee: Referee) {
        (self.name, self.referee, numbers) = (name, referee, shards.keys.sorted())
        self.shards = shards.mapValues { Shard(events: $0) }
    }

    /// The first shard that has an event which is not delivered yet.
    package mutating func firstUnfinished() -> Int? { numbers.first { shards[$0]?.due != nil } }

    package mutating func acceptGap(in shard: Int, throughSlot slot: UInt64) { shards[shard]?.goneThroughSlot = slot }
    /// A new subscription reads again what the last one had not delivered.
    package mutating func resume() { for shard in numbers { shards[shard]?.passed = 0 } }

    /// A replica says that no later entry is earlier than this.
    package mutating func pass(_ time: UInt64, in shard: Int) {
        if time > shards[shard]?.passed ?? .max { shards[shard]?.passed = time }
    }
    package func read(time: UInt64, from shard: Int) {
        let passed = shards[shard]?.passed ?? 0
        referee.demand(
            time >= passed, "\(name) reads an entry of time \(time) from shard \(shard), which had passed \(passed)")
    }

    package mutating func deliver(_ number: Int, slot: UInt64, time: UInt64, from shard: Int) {
        var what: String { "\(name) gets event \(number) of shard \(shard) (slot \(slot), time \(time))" }
        guard let due = shards[shard]?.due, number == shards[shard]?.next else {
            return referee.report("\(what) where event \(shards[shard]?.next ?? 0) is next")
        }
        referee.demand(due == EmittedEvents.Event(slot: slot, time: time), "\(what), which was emitted as \(due)")
        if let last {
            referee.demand(last <= (time, shard), "\(what) after one of shard \(last.shard) with time \(last.time)")
            if last.time == time, last.shard != shard { ties += 1 }
        }
        for other in numbers where other != shard {
            guard let waiting = shards[other]?.due else { continue }
            referee.demand(
                (time, shard) < (waiting.time, other), "\(what) before one of shard \(other) with time \(waiting.time)")
        }
        last = (time, shard)
        shards[shard]?.next += 1
    }
}

// One order over the feeds of several shards. Pure: it knows times and shards, and nothing of replicas or clocks.

/// Sorts entries by time, then by shard, then by their order within the shard. That order depends on the entries alone, so any two
/// subscribers agree on what they share.
package struct FeedMerge<Item> {
    package enum Step {
        case deliver(shard: Int, Item)
        /// Nothing can be delivered until these shards have given an entry, or have passed a time beyond this one.
        /// The time is `nil` while no entry waits.
        case wait(shards: [Int], beyond: UInt64?)
    }
    fileprivate struct Lane {
        let shard: Int
        var waiting: [(time: UInt64, item: Item)?] = []
        var first: Int = 0
        /// No entry that is still to come is earlier.
        var passed: UInt64 = 0

        var head: UInt64? { first < waiting.count ? waiting[first]?.time : nil }
    }
    /// By rising shard.
    private var lanes: [Lane]
    private var places: [Int: Int]

    package init(shards: some Sequence<Int>) {
        lanes = Set(shards).sorted().map { Lane(shard: $0) }
        places = Dictionary(uniqueKeysWithValues: lanes.enumerated().map { ($1.shard, $0) })
    }

    /// A new shard has the highest number.
    package mutating func add(shard: Int) {
        precondition(shard > lanes.last?.shard ?? -1, "the shards of a merge do not rise")
        places[shard] = lanes.count
        lanes.append(Lane(shard: shard))
    }

    /// The next entry of a shard. Time never falls within a shard.
    package mutating func take(_ item: Item, time: UInt64, from shard: Int) {
        guard let place = places[shard] else { preconditionFailure("an entry of a shard that is not merged") }
        lanes[place].waiting.append((time, item))
        lanes[place].passed = max(lanes[place].passed, time)
    }
    /// All entries of a shard that are still to come have this time, or a later one.
    package mutating func pass(_ time: UInt64, in shard: Int) {
        guard let place = places[shard] else { preconditionFailure("a time of a shard that is not merged") }
        lanes[place].passed = max(lanes[place].passed, time)
    }
    /// How many entries of a shard wait.
    package func waiting(in shard: Int) -> Int { places[shard].map { lanes[$0].waiting.count - lanes[$0].first } ?? 0 }

    package mutating func next() -> Step {
        var earliest: (place: Int, time: UInt64)?
        var leastPassed = UInt64.max
        for place in lanes.indices {
            guard let time = lanes[place].head else {
                leastPassed = min(leastPassed, lanes[place].passed)
                continue
            }
            // Of equal times the lower shard comes first ◆.
            if time < earliest?.time ?? .max || earliest == nil { earliest = (place, time) }
        }
        guard let (place, time) = earliest else { return .wait(shards: lanes.map(\.shard), beyond: nil) }
        // A shard that has only reached this time may have more entries of it ◆.
        guard leastPassed > time else {
            return .wait(shards: lanes.filter { $0.head == nil && $0.passed <= time }.map(\.shard), beyond: time)
        }
        return .deliver(shard: lanes[place].shard, removeFirst(of: place))
    }

    private mutating func removeFirst(of place: Int) -> Item {
        let first = lanes[place].first
        guard let entry = lanes[place].waiting[first].take() else {
            preconditionFailure("an entry was delivered twice")
        }
        lanes[place].first += 1
        if (first + 1) * 2 >= lanes[place].waiting.count {
            lanes[place].waiting.removeFirst(first + 1)
            lanes[place].first = 0
        }
        return entry.item
    }
}
extension FeedMerge: Sendable where Item: Sendable {}
extension FeedMerge.Lane: Sendable where Item: Sendable {}

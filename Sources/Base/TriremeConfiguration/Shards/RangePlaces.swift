// Where ranges have moved to (PROTOCOL §20). Each shard stores what it has seen itself, and routers collect it as hints.

/// A range without an entry has not moved, as far as the holder knows. Each entry names a shard that owns the range or once did ◆, since a
/// shard refuses only ranges for which it has an entry.
@usableFromInline package struct RangePlaces: Sendable, Equatable {
    @usableFromInline package struct Run: Sendable, Hashable {
        package let first: UInt16
        package fileprivate(set) var last: UInt16
        private let owner: UInt16
        /// It rises with each move of a range. An entry with 0 only fills a gap.
        package let epoch: UInt32

        package init(_ span: ClosedRange<Int>, shard: Int, epoch: UInt32) {
            (first, last) = (UInt16(clamping: span.lowerBound), UInt16(clamping: span.upperBound))
            (owner, self.epoch) = (UInt16(clamping: shard), epoch)
        }
        package var shard: Int { Int(owner) }
        /// Empty for a malformed one.
        package var ranges: Range<Int> { first <= last && last < KeyRange.count ? Int(first)..<Int(last) + 1 : 0..<0 }
    }

    /// Rising.
    package private(set) var runs: [Run] = []

    package init() {}

    package subscript(range: Int) -> Run? {
        let place = runs.count(before: { Int($0.last) >= range })
        return place < runs.count && Int(runs[place].first) <= range ? runs[place] : nil
    }

    /// For each range the higher epoch wins. Returns whether anything was new.
    @discardableResult package mutating func merge(_ others: [Run]) -> Bool {
        let news = others.filter(isNews)
        guard !news.isEmpty else { return false }
        let all = runs + news
        var winners = [Int](repeating: -1, count: KeyRange.count)
        for (place, run) in all.enumerated() {
            for range in run.ranges where winners[range] < 0 || all[winners[range]].epoch < run.epoch {
                winners[range] = place
            }
        }
        runs = []
        for (range, place) in winners.enumerated() where place >= 0 {
            if let last = runs.last, Int(last.last) + 1 == range, last.shard == all[place].shard,
                last.epoch == all[place].epoch
            {
                runs[runs.count - 1].last += 1
            } else {
                runs.append(Run(range...range, shard: all[place].shard, epoch: all[place].epoch))
            }
        }
        return true
    }

    /// Takes where the removed shards have left their ranges. A lost one may have told of a hand-over that the others have aborted.
    package mutating func pass(removedIn map: ShardMap) {
        runs.removeAll { map.wasRemoved($0.shard) }
        merge(map.removed.flatMap(\.runs).filter { !map.wasRemoved($0.shard) })
    }

    private func isNews(_ run: Run) -> Bool {
        var range = run.ranges.lowerBound
        while range < run.ranges.upperBound {
            guard let known = self[range], known.epoch >= run.epoch else { return true }
            range = Int(known.last) + 1
        }
        return false
    }
}

extension ShardMap {
    /// The map after these moves. A move to a shard that this map lacks is left out.
    package func applying(_ places: RangePlaces) -> ShardMap {
        guard !places.runs.isEmpty else { return self }
        var owners = (0..<KeyRange.count).map(shard(ofRange:))
        let known = Set(shards.map(\.id))
        for run in places.runs where known.contains(run.shard) { for range in run.ranges { owners[range] = run.shard } }
        var (owned, first) = ([Int: [ClosedRange<Int>]](), 0)
        for range in owners.indices where range == owners.count - 1 || owners[range + 1] != owners[range] {
            owned[owners[range], default: []].append(first...range)
            first = range + 1
        }
        let entries = shards.map {
            Entry(id: $0.id, cluster: $0.cluster, ranges: owned[$0.id] ?? [], addresses: $0.addresses)
        }
        // Each range still has one owner.
        return (try? ShardMap(cluster: cluster, shards: entries, removed: removed)) ?? self
    }
}

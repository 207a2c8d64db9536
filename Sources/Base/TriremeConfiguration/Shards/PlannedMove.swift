// Which ranges have to move where. Pure.

/// Ranges that go from one shard to another.
public struct PlannedMove: Sendable, Equatable {
    /// What moves.
    public let ranges: KeyRanges
    /// The shard that owns them now.
    public let source: Int
    /// The shard that gets them.
    public let target: Int
}

extension ShardMap {
    /// The fewest moves after which all shards own equally many ranges, give or take one. It counts ranges, and not bytes or commands.
    ///
    /// - Parameter emptied: shards that shall own none.
    /// - Throws: `invalidArgument` for an unknown shard, or where no shard is left.
    public func movesToBalance(emptying emptied: [Int] = []) throws(TriremeError) -> [PlannedMove] {
        if let stranger = emptied.first(where: { self[$0] == nil }) { throw unknown(stranger) }
        let owned = Dictionary(uniqueKeysWithValues: shards.map { ($0.id, KeyRanges(spans: $0.ranges).all) })
        func count(_ shard: Int) -> Int { owned[shard]?.count ?? 0 }
        // The remainder stays with those that have most.
        let keepers = shards.map(\.id).filter { !emptied.contains($0) }.sorted { (-count($0), $0) < (-count($1), $1) }
        guard !keepers.isEmpty else {
            throw TriremeError(.invalidArgument, "all shards are to be emptied, and the keys need one: leave one out")
        }
        let (share, remainder) = KeyRange.count.quotientAndRemainder(dividingBy: keepers.count)
        let shares = Dictionary(
            uniqueKeysWithValues: keepers.enumerated().map { ($1, share + ($0 < remainder ? 1 : 0)) })
        var spare = shards.flatMap { (owned[$0.id] ?? []).dropFirst(shares[$0.id] ?? 0) }[...]
        return keepers.sorted().flatMap { target in
            let taken = spare.prefix(max(0, (shares[target] ?? 0) - count(target)))
            spare.removeFirst(taken.count)
            return moves(of: KeyRanges(taken), to: target)
        }
    }

    /// One move for each shard that has some of the ranges, except the target.
    package func moves(of ranges: KeyRanges, to target: Int) -> [PlannedMove] {
        Dictionary(grouping: ranges.all, by: shard(ofRange:)).filter { $0.key != target }.sorted { $0.key < $1.key }.map
        {
            PlannedMove(ranges: KeyRanges($0.value), source: $0.key, target: target)
        }
    }
}

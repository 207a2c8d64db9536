// Shows in a copy of a shard that the copy is later than the removal of another shard (PROTOCOL §22).
import TriremeConfiguration

/// A removed shard has no copy whose transactions could be compared with the others'. But all shards have finished its transactions by then.
/// So copies that all have its mark have all of those, whole.
///
/// It is stored as a shard's name, which earlier releases execute too.
package struct RemovalMark: Sendable {
    /// Real names are random.
    private static let name: TransactionHeader.ID = TransactionHeader.ID(1)
    /// It counts down from the highest number, since the first shard may have the removed one's real name.
    private let key: Int

    package init(of removed: Int) { key = Configuration.Shard.ids.upperBound - removed }

    package var step: MoveStep { .name(shard: key, Self.name) }
    func isIn(_ names: [Int: TransactionHeader.ID]) -> Bool { names[key] == Self.name }
}

extension RemovedShard {
    /// A shard that never had keys had no transaction. The operator has accepted the loss of one that was given up.
    package var needsMarks: Bool { !wasGivenUp && !(ranges.isEmpty && runs.isEmpty) }
}

// After which slots all members take a snapshot. It follows from the decided blocks alone.

struct SnapshotSchedule {
    /// A small state still gets an interval that makes its snapshots rare.
    private static let leastIntervalBytes: Int = 16 << 20
    /// A request counts only this long after the last snapshot, and a second more for each 5 MB. So a liar cannot keep members writing.
    private static let leastRequestMicroseconds: UInt64 = 1_000_000

    private var bytesLeft: Int
    /// The leader's clocks at which a request does not count. An earlier one shows that the clocks were set back, since a liar cannot go so far.
    private let tooSoon: Range<UInt64>

    /// The first slot of a cluster gets a snapshot. From then on a member that has lost its disk needs no backup.
    init(after snapshot: Snapshot, _ terms: ClusterTerms) {
        let (size, clock) = (snapshot.checkpoint.byteCount, snapshot.checkpoint.block.clock)
        bytesLeft =
            snapshot.checkpoint.isFounding ? 0 : min(max(size, Self.leastIntervalBytes), terms.snapshotIntervalBytes)
        tooSoon =
            clock - min(clock, 5 * ClusterTerms.clockTolerance)..<clock + Self.leastRequestMicroseconds
            + UInt64(size / 5)
    }

    /// Returns whether a snapshot follows this block.
    mutating func count(_ block: HeldBlock) -> Bool {
        bytesLeft -= block.weight
        return bytesLeft <= 0 || !tooSoon.contains(block.block.clock) && block.asksForSnapshot
    }
}

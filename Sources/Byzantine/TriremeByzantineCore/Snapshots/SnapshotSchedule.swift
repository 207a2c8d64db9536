// After which slots all members take a snapshot. It follows from the decided blocks alone.

struct SnapshotSchedule {
    /// A small state still gets an interval that makes its snapshots rare.
    private static let leastIntervalBytes: Int = 16 << 20
    /// A request counts only this long after the last snapshot, and a second more for each 5 MB. So a liar cannot keep members writing.
    private static let leastRequestMicroseconds: UInt64 = 1_000_000

    private var bytesLeft: Int
    private let requestsFrom: UInt64
    /// The time stands still after clocks were ahead. Then so many slots take its place: more than a liar gets out of the tolerance.
    private let leastSlotsAtOneTime: Int
    private var last: (time: UInt64, slots: Int) = (0, 0)

    /// The first slot of a cluster gets a snapshot. From then on a member that has lost its disk needs no backup.
    init(after snapshot: Snapshot, _ terms: ClusterTerms) {
        let (size, time) = (snapshot.checkpoint.byteCount, snapshot.checkpoint.block.time)
        bytesLeft =
            snapshot.checkpoint.isFounding ? 0 : min(max(size, Self.leastIntervalBytes), terms.snapshotIntervalBytes)
        requestsFrom = time + Self.leastRequestMicroseconds + UInt64(size / 5)
        leastSlotsAtOneTime = 64 + size / 50_000
    }

    /// Returns whether a snapshot follows this block.
    mutating func count(_ block: HeldBlock) -> Bool {
        bytesLeft -= block.weight
        last = (block.block.time, block.block.time == last.time ? last.slots + 1 : 0)
        let takesRequests = last.time >= requestsFrom || last.slots >= leastSlotsAtOneTime
        return bytesLeft <= 0 || takesRequests && block.gathered.joined().contains { $0.signed.asksForSnapshot }
    }
}

// The recent digests of one member's state.
import TriremeCore

struct DigestHistory {
    private var checkpoints = InlineArray<64, SlotDigest>(repeating: SlotDigest())
    private var added = 0
    private(set) var latest = SlotDigest()

    /// The checkpoint that has so many newer ones after it.
    func checkpoint(before newer: Int) -> SlotDigest {
        newer < min(added, checkpoints.count) ? checkpoints[(added - 1 - newer) % checkpoints.count] : SlotDigest()
    }

    func digest(at slot: UInt64) -> SlotDigest? {
        if latest.slot == slot { return latest }
        var newer = 0
        while checkpoint(before: newer).slot > slot { newer += 1 }
        return checkpoint(before: newer).slot == slot ? checkpoint(before: newer) : nil
    }

    /// Returns whether it is news.
    mutating func add(_ digest: SlotDigest, isCheckpoint: Bool) -> Bool {
        let isLatest = digest.slot > latest.slot
        if isLatest { latest = digest }
        guard isCheckpoint, digest.slot > checkpoint(before: 0).slot else { return isLatest }
        checkpoints[added % checkpoints.count] = digest
        added += 1
        return true
    }
}

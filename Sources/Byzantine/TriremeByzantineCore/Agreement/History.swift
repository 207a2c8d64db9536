// The decided blocks that this member still has, for its own execution and for members that catch up.

struct History {
    /// Consecutive slots.
    private(set) var blocks: [HeldBlock] = []
    /// Of the blocks after the stored snapshot, which the log has to keep.
    private(set) var loggedBytes: Int = 0

    subscript(slot: UInt64) -> HeldBlock? {
        guard let first = blocks.first?.id.slot, slot >= first, slot - first < blocks.count else { return nil }
        return blocks[Int(slot - first)]
    }

    /// The decided batch at this place of a lane.
    func batch(_ mark: LaneMark, of lane: Int) -> Batch? {
        var (low, high) = (0, blocks.count)
        while low < high {
            let middle = (low + high) / 2
            if blocks[middle].block.cut[lane].mark < mark { low = middle + 1 } else { high = middle }
        }
        return low < blocks.count ? blocks[low].gathered[lane].first { $0.position.mark == mark } : nil
    }

    mutating func append(_ block: HeldBlock) {
        precondition(block.isComplete && blocks.last.map { $0.id.hash == block.block.parent } != false)
        blocks.append(block)
        loggedBytes += block.weight
    }

    /// The blocks since the snapshot before stay in memory, so a member that is a moment late needs no snapshot.
    mutating func noteSnapshot(at slot: UInt64, after former: UInt64) {
        let kept = self[slot] == nil ? slot : former
        blocks.removeAll { $0.id.slot <= kept }
        loggedBytes = blocks.reduce(0) { $0 + ($1.id.slot > slot ? $1.weight : 0) }
    }
}

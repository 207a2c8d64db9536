// The decided blocks that this member still has, for its own execution and for members that catch up.

struct History {
    /// The hashes of so many slots fit into one message.
    static let runSlots: Int = 1_500
    /// The same for blocks and batches of this weight. One batch always fits.
    private static let messageBytes: Int = 60_000
    /// A link holds 48 large messages, and drops further ones.
    private static let runMessages: Int = 30
    /// A run's last block may take it beyond that, up to nearly all that a link holds.
    private static let linkMessages: Int = 44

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

    /// So many bytes of earlier blocks stay in memory, however many snapshots they span. So backups cannot cost an absent member its history.
    mutating func noteSnapshot(at slot: UInt64, keeping bytes: Int) {
        let earlier = blocks.prefix { $0.id.slot <= slot }
        var (first, left) = (earlier.count, self[slot] == nil ? 0 : bytes)
        while first > 0, left > 0 { (first, left) = (first - 1, left - blocks[first - 1].weight) }
        loggedBytes = blocks[earlier.count...].reduce(0) { $0 + $1.weight }
        blocks.removeFirst(first)
    }

    /// Answers ``Message/fetchHistory(from:bytes:withBlocks:)``, and returns how many bytes that takes.
    func sendRun(from first: UInt64, bytes: Int, withBlocks: Bool, send: (Message) -> Void) -> Int {
        var (hashes, weight, messages) = ([Hash](), 0, [Message]())
        var (blocks, batches, used) = ([Block](), [SignedBatch](), 0)
        func makeRoom(for weight: Int) {
            if used > 0, used + weight > Self.messageBytes {
                messages.append(.history(exchange(&blocks, with: []), exchange(&batches, with: [])))
                used = 0
            }
            used += weight
        }
        while weight < bytes, hashes.count < Self.runSlots, messages.count < Self.runMessages,
            let block = self[first &+ UInt64(hashes.count)]
        {
            // Any two neighbouring messages carry more than one could.
            let mostMessages = withBlocks ? min(2 * block.weight / Self.messageBytes, block.batches.count) + 1 : 0
            guard hashes.isEmpty || messages.count + mostMessages < Self.linkMessages else { break }
            hashes.append(block.id.hash)
            weight += block.weight
            guard withBlocks else { continue }
            makeRoom(for: HeldBlock.overheadBytes)
            blocks.append(block.block)
            for batch in block.batches {
                makeRoom(for: batch.weight)
                batches.append(batch.signed)
            }
        }
        guard !hashes.isEmpty else { return 0 }
        send(.decided(from: first, hashes))
        guard withBlocks else { return hashes.count * MemoryLayout<Hash>.size }
        for message in messages + [.history(blocks, batches)] { send(message) }
        return weight
    }
}

// Blocks and batches that have come before this member can use them. Only a hash finds them, so they need no trust.

/// A member that is behind keeps what is sent meanwhile. Otherwise it would be a round trip behind again whenever it has caught up.
/// Each sender has a shelf of its own, so a liar pushes out only what it has sent.
struct Backlog {
    private enum Item {
        case block(Block)
        case batch(Batch, isChecked: Bool)

        var weight: Int { if case .batch(let batch, _) = self { batch.weight } else { HeldBlock.overheadBytes } }
    }
    private struct Shelf {
        var items: [Hash: Item] = [:]
        /// Oldest first.
        var order: ArraySlice<Hash> = []
        var bytes: Int = 0

        mutating func dropOldest(while isDropped: (Item, _ bytes: Int) -> Bool) {
            while let hash = order.first, let item = items[hash], isDropped(item, bytes) {
                (items[hash], bytes, order) = (nil, bytes - item.weight, order.dropFirst())
            }
            // A slice keeps what it has dropped.
            if order.startIndex > order.count { order = Array(order)[...] }
        }
    }

    private let signer: Signer
    private let shelfBytes: Int
    private var shelves: [Shelf]
    /// Those that have sent a false signature.
    var offenders: [Int] = []

    init(_ signer: Signer) {
        (self.signer, shelfBytes) = (signer, 2 * signer.terms.runBytes + signer.terms.blockBytes)
        shelves = Array(repeating: Shelf(), count: signer.terms.members)
    }

    var heldBytes: Int { shelves.reduce(0) { $0 + $1.bytes } }

    subscript(id: BlockID) -> Block? {
        for member in shelves.indices {
            if case .block(let block) = shelves[member].items[id.hash], block.slot == id.slot { return block }
        }
        return nil
    }

    /// No hash covers the signature, and this member will pass it on ◆. It is checked only now, so that useless batches cost none.
    mutating func batch(at position: LanePosition) -> Batch? {
        for member in shelves.indices {
            guard case .batch(let batch, let isChecked) = shelves[member].items[position.hash] else { continue }
            guard isChecked || signer.isValid(batch.claim, by: batch.signed.member) else {
                shelves[member] = Shelf()
                offenders.append(member)
                continue
            }
            shelves[member].items[position.hash] = .batch(batch, isChecked: true)
            return batch
        }
        return nil
    }

    mutating func add(_ block: Block, id: BlockID, from member: Int) { add(.block(block), id.hash, from: member) }
    mutating func add(_ batch: Batch, isChecked: Bool, from member: Int) {
        add(.batch(batch, isChecked: isChecked), batch.position.hash, from: member)
    }

    private mutating func add(_ item: Item, _ hash: Hash, from member: Int) {
        guard shelves[member].items.updateValue(item, forKey: hash) == nil else { return }
        shelves[member].order.append(hash)
        shelves[member].bytes += item.weight
        shelves[member].dropOldest { [shelfBytes] in $1 > shelfBytes }
    }

    mutating func noteDecided(_ decided: Block) {
        for member in shelves.indices where shelves[member].bytes > 0 {
            shelves[member].dropOldest { item, _ in
                switch item {
                case .block(let block): block.slot <= decided.slot
                case .batch(let batch, _): batch.position.mark <= decided.cut[batch.signed.member].mark
                }
            }
        }
    }
}

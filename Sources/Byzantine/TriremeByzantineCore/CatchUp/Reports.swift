// The blocks that other members have reported as decided, and that this member has not decided yet.

struct Reports {
    /// It keeps no report that is further ahead. That is a whole run, and what is decided while the run is on its way.
    private static let window: UInt64 = 2 * UInt64(History.runSlots)

    private let faults: Int
    /// By member and slot.
    private var hashes: [[UInt64: Hash]]
    private var decidedSlot: UInt64 = 0

    init(_ terms: ClusterTerms) { (faults, hashes) = (terms.faults, Array(repeating: [:], count: terms.members)) }

    mutating func note(_ reported: [Hash], from first: UInt64, of member: Int) {
        guard first <= decidedSlot + Self.window else { return }
        for (slot, hash) in zip(first...decidedSlot + Self.window, reported) where slot > decidedSlot {
            hashes[member][slot] = hash
        }
    }

    mutating func noteDecided(_ slot: UInt64) {
        let isNext = exchange(&decidedSlot, with: slot) + 1 == slot
        for member in hashes.indices {
            if isNext { hashes[member][slot] = nil } else { hashes[member] = hashes[member].filter { $0.key > slot } }
        }
    }

    /// A block is decided if more members report that than may lie ◆.
    func block(at slot: UInt64) -> (id: BlockID, reporters: [Int])? {
        for member in hashes.indices {
            guard let named = hashes[member][slot],
                case let reporters = hashes.indices.filter({ hashes[$0][slot] == named }), reporters.count > faults
            else { continue }
            return (BlockID(slot: slot, hash: named), reporters)
        }
        return nil
    }
}

// A cut with its slot and its parent: what members agree on (docs/internals/byzantine-protocol.md#agreement).

package struct BlockID: Hashable, Sendable {
    package var slot: UInt64
    package var hash: Hash

    package init(slot: UInt64 = 0, hash: Hash = .zero) { (self.slot, self.hash) = (slot, hash) }
}

package struct Block: Equatable, Sendable {
    package var slot: UInt64
    package var parent: Hash
    /// For each lane, the last batch that is executed with this slot or before it.
    package var cut: [LanePosition]
    /// The leader's clock, in microseconds since 1970.
    package var clock: UInt64
    /// The agreed time: that clock, or the parent's time where that is later.
    package var time: UInt64
    /// Of the service.
    package var version: UInt64

    package init(slot: UInt64, parent: Hash, cut: [LanePosition], clock: UInt64? = nil, time: UInt64, version: UInt64) {
        (self.slot, self.parent, self.cut, self.version) = (slot, parent, cut, version)
        (self.clock, self.time) = (clock ?? time, time)
    }

    package func id(_ keys: any SigningKeys) -> BlockID {
        var words = [slot, clock, time, version] + parent.words
        for position in cut { words += [position.mark.generation, position.mark.sequence] + position.hash.words }
        return BlockID(slot: slot, hash: keys.hash(.block, words))
    }
}

/// A block, and the batches that it adds to its parent's cut, as far as they are here.
package final class HeldBlock {
    /// What a slot costs beside its batches.
    static let overheadBytes: Int = 512

    package let block: Block
    package let id: BlockID
    /// For each lane, how many batches it adds. Empty until the parent is known.
    private(set) var counts: [UInt64] = []
    /// For each lane, newest first.
    private(set) var gathered: [[Batch]] = []
    /// Fetched batches that have overtaken a newer one, whose hash alone can confirm them.
    private var early: [Batch] = []
    private var parentCut: [LanePosition] = []
    /// Some lane does not continue the parent's chain, so no honest member prepares this block.
    private(set) var isBroken: Bool = false
    private var missingCount: UInt64 = .max
    /// This member's wall clock at its steps before and after the block's arrival. A long snapshot may lie between them.
    var arrival: (earliest: UInt64, latest: UInt64) = (0, .max)
    /// See ``Batch/storedIn``.
    var storedIn: UInt64 = 0

    init(_ block: Block, id: BlockID) { (self.block, self.id) = (block, id) }

    var isComplete: Bool { missingCount == 0 && !isBroken }
    /// In the order of execution.
    package var batches: [Batch] { gathered.flatMap { $0.reversed() } }
    var asksForSnapshot: Bool { gathered.joined().contains { $0.signed.asksForSnapshot } }
    var weight: Int { gathered.joined().reduce(Self.overheadBytes) { $0 + $1.weight } }

    /// Each lane continues the parent's chain, or begins a later generation ◆.
    func attach(to parent: Block) {
        guard counts.isEmpty else { return }
        parentCut = parent.cut
        counts = zip(block.cut, parent.cut).map { position, former in
            let count = position.mark.distance(from: former.mark) ?? .max
            isBroken = isBroken || count > ClusterTerms.laneWindow || count == 0 && position != former
            return min(count, ClusterTerms.laneWindow)
        }
        (gathered, missingCount) = (counts.map { _ in [] }, counts.reduce(0, +))
    }

    /// The newest batch of this lane that is missing.
    func wanted(in lane: Int) -> LanePosition? {
        guard lane < counts.count, !isBroken, gathered[lane].count < counts[lane] else { return nil }
        guard let later = gathered[lane].last?.signed else { return block.cut[lane] }
        return LanePosition(
            LaneMark(generation: later.mark.generation, sequence: later.mark.sequence - 1), hash: later.parent)
    }

    /// Whether a batch with this mark is missing.
    func lacks(_ mark: LaneMark, in lane: Int) -> Bool {
        guard let newest = wanted(in: lane)?.mark, mark.generation == newest.generation, mark <= newest else {
            return false
        }
        return newest.sequence - mark.sequence < counts[lane] - UInt64(gathered[lane].count)
    }
    func keep(early batch: Batch) {
        early.removeAll { ($0.signed.member, $0.signed.mark) == (batch.signed.member, batch.signed.mark) }
        early.append(batch)
    }

    /// Returns whether it was wanted.
    @discardableResult func take(_ batch: Batch) -> Bool {
        let lane = batch.signed.member
        guard wanted(in: lane) == batch.position else { return false }
        gathered[lane].append(batch)
        missingCount -= 1
        let former = parentCut[lane]
        if gathered[lane].count == counts[lane], former.mark.generation == batch.signed.mark.generation {
            isBroken = batch.signed.parent != former.hash
        }
        return true
    }

    /// Takes what `find` has of the missing batches.
    func gather(_ find: (_ lane: Int, LanePosition) -> Batch?) {
        for lane in counts.indices {
            while let position = wanted(in: lane),
                let batch = early.first(where: { $0.position == position }) ?? find(lane, position), take(batch)
            {}
        }
        early.removeAll { !lacks($0.signed.mark, in: $0.signed.member) }
    }
}

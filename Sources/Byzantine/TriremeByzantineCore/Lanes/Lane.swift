// The undecided batches of one member that this member has taken unasked: one fork, within a window ◆.

struct Lane {
    private(set) var decided: LanePosition
    /// The end of the unbroken chain that follows ``decided``.
    private(set) var tip: LanePosition
    /// Of the tip's generation, by sequence number. Those beyond the tip have come early.
    private var batches: [UInt64: Batch] = [:]
    /// Other early batches for those places, one from each sender. So a liar's junk cannot keep out what an honest member passes on.
    private var rivals: [(sender: Int, batch: Batch)] = []
    /// The tip at the time when the lane began to wait for a decision.
    private var awaited: (mark: LaneMark, since: UInt64)?

    init(decided: LanePosition) { (self.decided, tip) = (decided, decided) }

    var heldBytes: Int { (batches.values + rivals.map(\.batch)).reduce(0) { $0 + $1.weight } }
    var undecidedCount: Int { Int(tip.mark.distance(from: decided.mark) ?? 0) }
    var oldestUndecided: LaneMark? {
        let count = UInt64(undecidedCount)
        return count > 0 ? LaneMark(generation: tip.mark.generation, sequence: tip.mark.sequence + 1 - count) : nil
    }

    subscript(mark: LaneMark) -> Batch? { mark.generation == tip.mark.generation ? batches[mark.sequence] : nil }

    /// Asked before the batch is hashed.
    func hasRoom(for signed: SignedBatch) -> Bool {
        let mark = signed.mark
        guard mark.generation == tip.mark.generation else { return mark > tip.mark && mark.sequence == 1 }
        return mark > tip.mark && self[mark]?.signed.signature != signed.signature
            && mark.distance(from: decided.mark) ?? .max <= ClusterTerms.laneWindow
    }

    mutating func add(_ batch: Batch, from sender: Int) {
        let mark = batch.position.mark
        guard hasRoom(for: batch.signed) else { return }
        if mark.generation > tip.mark.generation {
            (batches, tip) = ([:], LanePosition(LaneMark(generation: mark.generation), hash: batch.signed.parent))
        }
        if batches[mark.sequence] == nil {
            batches[mark.sequence] = batch
        } else {
            rivals.removeAll { ($0.sender, $0.batch.position.mark) == (sender, mark) }
            rivals.append((sender, batch))
        }
        link()
    }

    /// It drops a fork that does not continue the decided position, so that the right one finds room ◆.
    mutating func decide(_ position: LanePosition) {
        guard position != decided else { return }
        decided = position
        guard position.mark.generation >= tip.mark.generation else { return }
        batches = batches.filter { $1.position.mark > position.mark }
        tip = position
        link()
    }

    private mutating func link() {
        while let next = batches[tip.mark.sequence + 1] {
            guard next.signed.parent == tip.hash else {
                let rival = rivals.firstIndex { $0.batch.position.mark == next.position.mark }
                batches[tip.mark.sequence + 1] = rival.map { rivals.remove(at: $0).batch }
                continue
            }
            tip = next.position
        }
        rivals.removeAll { [tip] in $0.batch.position.mark <= tip.mark }
    }

    /// The position that a leader proposes after `parent`, which is at most `room` batches further.
    func position(after parent: LanePosition, room: UInt64) -> LanePosition {
        let isLater = tip.mark.generation > parent.mark.generation
        var (last, found) = (isLater ? LanePosition(LaneMark(generation: tip.mark.generation)) : parent, parent)
        for _ in 0..<room {
            let mark = LaneMark(generation: last.mark.generation, sequence: last.mark.sequence + 1)
            guard let next = self[mark], mark.sequence == 1 || next.signed.parent == last.hash else { break }
            (last, found) = (next.position, next.position)
        }
        return found
    }

    // MARK: Waiting

    /// How long the lane has waited. A decision of only some awaited batches does not end the wait, or a leader could give one at a time.
    mutating func waited(now: UInt64) -> UInt64 {
        if let mark = awaited?.mark, mark <= decided.mark || mark > tip.mark || self[mark] == nil { awaited = nil }
        if awaited == nil, undecidedCount > 0 { awaited = (tip.mark, now) }
        return awaited.map { now - $0.since } ?? 0
    }
    var awaitedMark: LaneMark? { awaited?.mark }
    mutating func restartWait() { awaited = nil }

    /// The awaited batches that a member lacks which holds the lane up to `held`. One that lacks decided batches gets none.
    func awaitedBatches(after held: LaneMark) -> [Batch] {
        guard let last = awaited?.mark, held >= decided.mark, let count = last.distance(from: held) else { return [] }
        return (0..<count).reversed().compactMap {
            self[LaneMark(generation: last.generation, sequence: last.sequence - $0)]
        }
    }
}

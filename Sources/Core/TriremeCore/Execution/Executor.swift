// From decided entries to batches in order (PROTOCOL §5). Depends on the decided entries alone.

/// One thing to execute next.
public enum ExecutionStep: Equatable, Sendable {
    /// Batches `first … last` of one generation of one lane, at `slot`.
    case batches(slot: UInt64, lane: ReplicaID, generation: Generation, first: UInt64, last: UInt64, timestamp: UInt64)
    /// Everything of this slot was handed out; `C(slot)` and its timestamp are the executor's ``Executor/cut``.
    case endOfSlot(UInt64)
}

/// Walks the decided slots. Pulled by the engine when it has room.
public struct Executor {
    /// The last slot that was handed out completely.
    public private(set) var slot: UInt64
    /// `C(slot)`, with the timestamp as execution sees it.
    public private(set) var cut: Cut
    private let founders: Int
    /// The lanes of the slot being handed out. They follow from `C(slot)`, so every replica rotates them alike ◆.
    private var width: Int
    private let step: UInt64
    /// The slot being handed out, its cut, and how many of its lanes are done.
    private var next = Cut()
    private var hasNext = false
    private var lanesDone = 0

    /// - Parameter width: the number of founders.
    public init(width: Int, timestampStep: UInt64, slot: UInt64 = 0, cut: Cut = Cut()) {
        founders = width
        self.width = width
        self.step = timestampStep
        self.slot = slot
        self.cut = cut
    }

    /// Whether everything of ``slot`` was handed out and nothing of the next one.
    public var isBetweenSlots: Bool { !hasNext }

    /// The next step; nil if the slot after ``slot`` is not decided yet.
    ///
    /// - Parameter join: adds what that slot decided to `C(s − 1)`, which makes it `C(s)`, and returns whether it is decided.
    public mutating func pull(_ join: (inout Cut) -> Bool) -> ExecutionStep? {
        if !hasNext {
            next = cut
            guard join(&next) else { return nil }
            // It never falls. While one host's clock makes it, it rises by a bounded step ◆; the first one is taken as it is.
            if cut.versions.level < Versions.clockLevel, cut.timestamp > 0 {
                next.timestamp = cut.timestamp + min(next.timestamp - cut.timestamp, step)
            }
            hasNext = true
            lanesDone = 0
            width = next.width(atLeast: founders)
        }
        let current = slot + 1
        while lanesDone < width {
            // Rotated, so that no lane always goes first.
            let lane = Int((current + UInt64(lanesDone)) % UInt64(width))
            lanesDone += 1
            let from = cut[lane]
            let to = next[lane]
            guard from < to else { continue }
            // Where the generation rises, what was not covered of the old one is abandoned for good.
            let first = from.generation == to.generation ? from.sequence + 1 : 1
            return .batches(
                slot: current, lane: ReplicaID(lane), generation: to.generation, first: first, last: to.sequence,
                timestamp: next.timestamp)
        }
        cut = next
        hasNext = false
        slot = current
        return .endOfSlot(current)
    }
}

extension Executor {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&slot)
        w.visit(&cut)
        w.visit(&hasNext)
        if hasNext { w.visit(&next) }
        w.leaveOut(&width, as: next.width(atLeast: founders))
        w.visit(&lanesDone)
    }
}

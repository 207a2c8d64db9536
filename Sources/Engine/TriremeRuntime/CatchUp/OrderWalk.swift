// Goes through the executed order from some slot on, as a catch-up stream has it (PROTOCOL §8). Pure.
import TriremeCore

struct OrderWalk {
    enum Item {
        case entry(slot: UInt64)
        case batch(ReplicaID, Generation, sequence: UInt64)
    }

    private var executor: Executor
    private var lastEntry: UInt64
    private var run: (lane: ReplicaID, generation: Generation, sequences: Range<UInt64>) = (ReplicaID(0), .zero, 0..<0)

    init(after slot: UInt64, cut: Cut, founders: Int) {
        (executor, lastEntry) = (Executor(width: founders, timestampStep: 0, slot: slot, cut: cut), slot)
    }

    /// Leaves out the batches that `member` reports. Returns `nil` after the last executed slot, and where this replica has forgotten the next.
    mutating func next(for member: ReplicaID, core: borrowing ReplicaCore) -> Item? {
        while true {
            if let sequence = run.sequences.popFirst() { return .batch(run.lane, run.generation, sequence: sequence) }
            if lastEntry == executor.slot {
                guard lastEntry < core.executor.slot, lastEntry + 1 >= core.learner.oldestEntry else { return nil }
                lastEntry += 1
                return .entry(slot: lastEntry)
            }
            guard let step = core.lookAhead(&executor) else { return nil }
            guard case .batches(_, let lane, let generation, let first, let last, _) = step else { continue }
            let held = core.status(of: member).received(lane.index)
            let skipped = held.generation == generation ? min(held.sequence, last) : 0
            run = (lane, generation, max(first, skipped + 1)..<last + 1)
        }
    }
}

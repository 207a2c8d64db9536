// What the engine executes next, and what it needs for that (PROTOCOL §5).

extension ReplicaCore {
    /// What is executed next (PROTOCOL §5); nil until the next slot is decided.
    public mutating func nextExecution() -> ExecutionStep? {
        let slot = executor.slot + 1
        guard slot <= learner.commitIndex || !executor.isBetweenSlots else { return nil }
        let step = executor.pull { learner.history.join(slot, to: &$0) }
        if case .endOfSlot(let slot) = step {
            lanes.executed(executor.cut)
            compare(slot)
        }
        return step
    }
    /// What is executed after that, as far as it is decided: `ahead` is a copy of ``executor``, which moves on instead of it. Changes
    /// nothing here.
    public func lookAhead(_ ahead: inout Executor) -> ExecutionStep? {
        let slot = ahead.slot + 1
        return ahead.pull { slot <= learner.commitIndex && learner.history.join(slot, to: &$0) }
    }

    mutating func noteWanted(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64) {
        lanes.want(lane, generation, sequence, committed: learner.committed[lane.index])
    }

    mutating func noteNeeded(_ lane: ReplicaID, _ generation: Generation, through sequence: UInt64) {
        lanes.open(lane, generation, committed: learner.committed[lane.index])
        noteWanted(lane, generation, sequence)
    }
}

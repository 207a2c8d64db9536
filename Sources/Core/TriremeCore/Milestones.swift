// What no step of the core may take back. A replica that would go on from there could contradict what it has said, so it ends.

struct Milestones {
    private let now: UInt64
    private let appended: LogIndex
    private let durable: LogIndex
    private let commitIndex: UInt64
    private let snapshotSlot: UInt64
    private let epoch: UInt32

    /// Where a step begins.
    @inline(__always)
    init(_ core: borrowing ReplicaCore) {
        (now, appended, durable) = (core.now, core.appended, core.durable)
        (commitIndex, snapshotSlot, epoch) = (core.learner.commitIndex, core.snapshot.slot, core.epochs.current.epoch)
        precondition(durable <= appended, "more is durable than was appended")
        precondition(core.executor.slot <= commitIndex, "a slot was executed that is not decided")
        precondition(snapshotSlot <= commitIndex, "a snapshot covers a slot that is not decided")
    }

    /// Where it ends.
    @inline(__always)
    func check(_ core: borrowing ReplicaCore) {
        let next = Milestones(core)
        precondition(next.now >= now, "the core's clock went back")
        precondition(next.appended >= appended && next.durable >= durable, "the log became shorter")
        precondition(next.commitIndex >= commitIndex, "a decided slot became undecided")
        precondition(next.snapshotSlot >= snapshotSlot, "an older snapshot took the place of a newer one")
        precondition(next.epoch >= epoch, "an earlier epoch began again")
    }
}

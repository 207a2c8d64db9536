// A fetched snapshot takes the place of everything up to its slot (PROTOCOL §8): the superblock names it, then the core, the
// lanes and the log jump to it, then the state machine takes it in pieces; then execution goes on after it.
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// The superblock names the fetched snapshot (◆ first of all).
    mutating func install() {
        let file: SnapshotFile = catchUp.takeNamed()
        let (slot, cut): (UInt64, Cut) = (file.name.slot, file.description.cut)
        if settings.core.isWitness, slot <= core.executor.slot, !core.snapshot.isLost, !core.snapshot.isRejected {
            return keepCopy(slot: slot, cut: cut)
        }
        // Its own batches would be executed a second time.
        guard cut.covers(core.executor.cut) else {
            failure = EngineFailure(foreignSlot: slot)
            return
        }
        // The promise, which is appended again, may join the last record that there is (◆).
        let end = log.lastOffset
        step(.snapshotInstalled(slot: slot, cut: cut, members: file.members?.membership))
        forgetCovered(by: cut)
        catchUp.noteInstalled(core: core)
        snapshots.install(slot: slot, cut: cut, from: end, store: batches.store, core: core, log: &log)
        tally.counters.snapshotsInstalled += 1
        guard follow(cut.versions) else { return }
        catchUp.beginRestore(in: application, tally: &tally)
        states.replaceState(slot: slot, at: cut.timestamp)
    }

    /// A witness treats another member's snapshot as its own, and does not jump back to it.
    private mutating func keepCopy(slot: UInt64, cut: Cut) {
        catchUp.skipRestore()
        snapshots.forgetWishes()
        tally.counters.snapshotsInstalled += 1
        guard slot > core.snapshot.slot else { return }
        // The promise, which is appended again, may join the last record that there is (◆).
        let end = log.lastOffset
        step(.snapshotDurable(slot: slot, cut: cut))
        snapshots.adoptCopy(slot: slot, cut: cut, from: end, store: batches.store, core: &core, log: &log)
    }

    /// What execution was about to do, and the buffers that it held, is void.
    private mutating func forgetCovered(by cut: Cut) {
        execution.cursor = ExecutionCursor()
        var covered: [UnsafeMutablePointer<StoredBatch>] = []
        batches.store.forEachBuffered(coveredBy: cut) { covered.append($0) }
        for cell in covered {
            guard let buffer = cell.pointee.buffer, pool.holds(buffer).contains(.execution) else { continue }
            batches.discard(cell, buffer, network: &network)
        }
        while let buffer = batches.early.takeCovered(by: cut) { giveBack(buffer) }
        batches.earlyWaits = true
        for lane in 0..<core.membership.width {
            execution.generations[lane] = max(execution.generations[lane], cut[lane].generation)
            repair.restart(ReplicaID(lane))
        }
        let executed = own.executed
        let skipped = own.skip(to: cut[settings.core.me.index])
        if own.executed > executed { reads.noteSkipped(through: own.executed) }
        if skipped > 0 { application.skipOwn(batches: skipped) }
    }
}

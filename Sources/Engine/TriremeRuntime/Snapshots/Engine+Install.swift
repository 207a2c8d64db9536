// A fetched snapshot takes the place of everything up to its slot (PROTOCOL §8): the superblock names it, then the core, the
// lanes and the log jump to it, then the state machine takes it in pieces; then execution goes on after it.
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// The superblock names the fetched snapshot (◆ first of all).
    mutating func install() {
        let slot = transfer.fetcher.file.name.slot
        let cut = transfer.fetcher.file.description.cut
        transfer.fetcher.copyAbove = nil
        if settings.core.isWitness, slot <= core.executor.slot, !core.snapshot.isLost, !core.snapshot.isRejected {
            return keepCopy(slot: slot, cut: cut)
        }
        // Its own batches would be executed a second time.
        guard cut.covers(core.executor.cut) else { return fail(foreignSlot: slot) }
        // The promise, which is appended again, may join the last record that there is (◆).
        let end = log.lastOffset
        step(.snapshotInstalled(slot: slot, cut: cut, members: transfer.fetcher.file.members?.membership))
        forgetCovered(by: cut)
        bypass.noteInstalled(core: core)
        retention.note(snapshotSlot: slot)
        snapshots.forgetWishes()
        snapshots.adopt(at: log.endOffset)
        let boundary = retention.keep(after: slot, cut: cut, from: end, store: batches.store)
        log.release(before: boundary, after: core.appended)
        tally.counters.snapshotsInstalled += 1
        transfer.fetcher.noteInstalled()
        guard follow(cut.versions) else { return }
        do throws(EngineFailure) {
            try transfer.fetcher.beginRestore(in: application)
        } catch {
            failure = error
        }
        states.replaceState(slot: slot, at: cut.timestamp)
    }

    mutating func fail(foreignSlot slot: UInt64) {
        failure = EngineFailure(
            "this replica has executed commands that are not in another member's snapshot of slot \(slot): one of the two began with a "
                + "backup, and the other with \(.format). Keep a copy of this directory, and \(.run) \(.staleBackup) at another member. "
                + "Then stop all members, empty their directories, and \(.run) \(.restore) for each with the same backup, which discards what that backup lacks"
        )
    }

    /// A witness treats another member's snapshot as its own, and does not jump back to it. The copy may be as old as a replica's snapshot
    /// before the last, so the log keeps only what follows it.
    private mutating func keepCopy(slot: UInt64, cut: Cut) {
        transfer.fetcher.endRestore()
        snapshots.forgetWishes()
        tally.counters.snapshotsInstalled += 1
        guard slot > core.snapshot.slot else { return }
        // The promise, which is appended again, may join the last record that there is (◆).
        let end = log.lastOffset
        step(.snapshotDurable(slot: slot, cut: cut))
        snapshots.adopt(at: log.endOffset)
        retention.keep(after: slot, cut: cut, from: end, store: batches.store)
        retention.releasePrevious(core: &core, log: &log)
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

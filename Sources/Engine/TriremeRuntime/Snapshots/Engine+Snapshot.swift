// Connects the engine to ``Snapshots``: what they have to know of execution and of the members that catch up, and what the core learns of them.
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// A snapshot of the present state is wanted, as for a backup. What is half executed belongs to the next slot.
    package mutating func askForSnapshot(request: UInt64) {
        snapshots.ask(request: request, slot: core.executor.slot + (isBetweenSlots ? 0 : 1), core: core)
    }

    /// Without a disk: has the state written to memory. Returns it once it is whole, and of `slot` or a later one.
    mutating func snapshotInMemory(from slot: UInt64) -> SnapshotFile? {
        if let file = log.currentSnapshot, file.name.slot >= slot { return file }
        snapshots.keepInMemory(now: now)
        if mayTakeSnapshot { snapshots.wantForOthers() }
        return nil
    }

    var mayTakeSnapshot: Bool { catchUp.mayBegin(beside: snapshots, log) && !catchUp.fetcher.isActive }
    var logRunsShort: Bool { snapshots.runsShort(log, batches: batches) }
    var snapshotDemand: SnapshotTrigger.Demand {
        SnapshotTrigger.Demand(
            logRunsShort: logRunsShort, coversDamage: disk.damage.wantsSnapshot,
            isServingFormer: catchUp.isServingFormer(now: now, core: core, log: log),
            isLoadSlowed: !gate.brake.awaited.isEmpty)
    }

    mutating func considerSnapshot() {
        snapshots.advance(
            now: now, batches: &batches, states: &states, core: &core, log: &log, network: &network, stages: &stages,
            tally: &tally)
        guard mayTakeSnapshot else { return }
        switch snapshots.consider(
            snapshotDemand, isByClock: rounds.isByClock, isBetweenSlots: isBetweenSlots, now: now, batches: batches,
            states: &states, core: &core, log: &log, network: &network, stages: &stages, tally: &tally)
        {
        case .copy(let slot): catchUp.copySnapshot(above: slot)
        case .isDurable: snapshotBecameDurable(core.executor.slot)
        case nil: break
        }
    }

    /// The disk was full before a snapshot was whole.
    mutating func snapshotRefused(_ refusal: StorageError) {
        let reached = log.writtenSnapshot.description.lengthBytes
        snapshots.refuse(reached + reached / 8, refusal, now: now, tally: &tally)
        if snapshots.taker.inFlight != nil { snapshots.giveUp() } else { catchUp.giveUpFetch(now: now, log: &log) }
    }

    /// The superblock names the snapshot: the promise is carried forward, and only then may segments go (◆).
    mutating func snapshotBecameDurable(_ slot: UInt64) {
        guard let cut = snapshots.becameDurable(slot: slot, log: log) else {
            if catchUp.fetcher.phase == .naming, catchUp.fetcher.file.name.slot == slot { install() }
            return
        }
        tally.counters.snapshots += 1
        // The same slot again, in the place of a damaged one, gives nothing of the log up.
        guard slot > core.snapshot.slot else { return }
        step(.snapshotDurable(slot: slot, cut: cut))
        snapshots.release(through: slot, cut: cut, store: batches.store, core: &core, log: &log)
    }
}

// Connects the engine to ``SnapshotTaker`` and ``LogRetention``: a snapshot begins between two slots, and frees segments of the log once it is
// durable (PROTOCOL §8).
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
        if mayBeginSnapshot, !transfer.fetcher.isActive { snapshots.wantForOthers() }
        return nil
    }

    /// Whether the last one is over, and no read that was begun for it may still end in the memory of its blocks.
    var mayBeginSnapshot: Bool { snapshots.inFlight == nil && !log.isWritingSnapshot && !transfer.fetcher.isReading }
    /// Soon nothing could be appended any more: what is only kept for others must go.
    var logRunsShort: Bool {
        log.freeBytes < settings.shortLogBytes || !log.canAppend(batches.largestBatchBytes)
    }
    var snapshotDemand: SnapshotTrigger.Demand {
        SnapshotTrigger.Demand(
            logRunsShort: logRunsShort, coversDamage: damage.wantsSnapshot,
            isServingFormer: transfer.server.isServingFormer(now: now, log: log)
                || transfer.donor.heldSlot < core.snapshot.slot, isLoadSlowed: !brake.awaited.isEmpty)
    }

    mutating func considerSnapshot() {
        retention.carryForward(batches: &batches, core: &core, log: &log, tally: &tally)
        writeSnapshot()
        snapshots.followSize(core: &core, store: batches.store, log: log)
        // A new snapshot would link a damaged file again.
        guard mayBeginSnapshot, !transfer.fetcher.isActive, !files.isDamaged else { return }
        guard !states.isProving else { return logRunsShort ? makeRoom() : () }
        if !snapshots.isWanted, rounds.isByClock || logRunsShort {
            let demand = snapshotDemand
            let hasSomethingToTake = snapshots.review(demand, now: now, core: core, store: batches.store, log: log)
            if !hasSomethingToTake || settings.core.isWitness, demand.logRunsShort { makeRoom() }
        }
        guard !settings.core.isWitness else {
            if let above = snapshots.leaveToOthers(core: core) { transfer.fetcher.copyAbove = above }
            return
        }
        guard snapshots.isWanted, snapshots.isPossible(now: now, log: log, tally: &tally) else { return }
        // A full log has no room for the note until there is a snapshot.
        guard !core.awaitsMembersNote || logRunsShort else { return }
        guard isBetweenSlots else {
            // The slot may lack batches for which there is no room.
            if !log.canAppend(batches.largestBatchBytes) { makeRoom() }
            return
        }
        let isWritten = snapshots.begin(
            now: now, store: batches.store, states: &states, core: &core, log: &log, tally: &tally)
        if isWritten { writeSnapshot() } else { snapshotBecameDurable(core.executor.slot) }
    }
    private mutating func writeSnapshot() {
        guard snapshots.isTaking else { return }
        snapshots.write(
            now: now, store: batches.store, states: &states, core: &core, log: &log, network: &network, stages: &stages,
            tally: &tally)
    }
    private mutating func makeRoom() { retention.makeRoom(store: batches.store, core: &core, log: &log, tally: &tally) }

    /// Each turn, before anything is sealed.
    mutating func considerPace() {
        guard log.device.isDurable else { return }
        snapshots.keepPace(now: now, store: batches.store, log: log, core: &core, tally: &tally)
        guard snapshots.inFlight != nil, snapshots.pace.writes.isBinding(now: now) || logRunsShort else { return }
        // What is kept for those who were away may be needed by nobody.
        guard transfer.donor.heldSlot >= core.snapshot.slot || logRunsShort else { return }
        for member in core.membership.otherAcceptors {
            guard core.status(of: member).pointee.executedSlot >= core.snapshot.slot else { return }
        }
        retention.giveUpPrevious(core: &core, log: &log)
    }

    /// The disk was full before a snapshot was whole.
    mutating func snapshotRefused(_ refusal: StorageError) {
        let reached = log.writtenSnapshot.description.lengthBytes
        snapshots.refuse(reached + reached / 8, refusal, now: now, tally: &tally)
        if snapshots.inFlight != nil { snapshots.giveUp() } else { transfer.fetcher.refused(now: now, log: &log) }
    }

    /// The superblock names the snapshot: the promise is carried forward, then segments before everything that is not
    /// covered may go (◆). A segment that holds an uncovered batch, vote or decision stays until room runs short.
    mutating func snapshotBecameDurable(_ slot: UInt64) {
        files.noteDurable(log.currentSnapshot, isFetched: snapshots.inFlight == nil)
        guard let cut = snapshots.becameDurable(slot: slot) else {
            if transfer.fetcher.phase == .naming, transfer.fetcher.file.name.slot == slot { install() }
            return
        }
        tally.counters.snapshots += 1
        // The same slot again, in the place of a damaged one, gives nothing of the log up.
        guard slot > core.snapshot.slot else { return }
        step(.snapshotDurable(slot: slot, cut: cut))
        retention.releasePrevious(core: &core, log: &log)
        retention.keep(after: slot, cut: cut, from: snapshots.takenAt, store: batches.store)
    }
}

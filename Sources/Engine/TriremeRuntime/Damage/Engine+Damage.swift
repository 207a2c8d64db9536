// Connects the engine to ``DamageRepair``: what the start, a read or the scrubber finds on the disk goes to the part that repairs it (PROTOCOL §9).
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// A batch's record at a stream offset was read again, and is not what was written.
    mutating func foundDamaged(_ batch: BatchDescriptor, at offset: UInt64) {
        rounds.isWanted = true
        damage.found(batch, at: offset, store: batches.store, core: &core, tally: &tally)
    }

    /// The scrubber found something.
    mutating func found(_ finding: DiskScrubber.Finding?) {
        switch finding {
        case .snapshot(let file): foundDamaged(file)
        case .batch(let batch, let offset):
            // Another copy, or none, may be what is needed.
            if let cell = batches.store.cell(batch.lane, batch.generation, batch.sequence),
                cell.pointee.offset == offset,
                !cell.pointee.isDamaged
            {
                foundDamaged(batch, at: offset)
            }
        case .segment(let end):
            guard retention.noteDamage(before: end) else { return }
            snapshots.wantForDamage()
            tally.counters.damagedSegments += 1
            note(
                "log: segment file \(log.geometry.file(end - 1)) is damaged; what is still needed of it is appended again, and its place "
                    + "is written again. A disk that loses data should be replaced. \(Advice.beforeEmptying)")
        case nil: break
        }
    }

    /// A snapshot cannot be read whole any more. If it is the one that a start would need, a new one takes its place as soon as there can
    /// be one, also of the same slot.
    mutating func foundDamaged(_ file: SnapshotFile) {
        guard file == log.currentSnapshot, !core.snapshot.isLost, snapshots.noteDamaged() else { return }
        tally.counters.damagedSnapshots += 1
        note(
            "snapshot: file snapshot/\(file.description.file) of slot \(file.name.slot) is damaged; a new one is taken now. A disk that "
                + "loses data should be replaced. \(Advice.beforeEmptying)")
    }

    /// What the log has lost, before anything is sent: its votes for such batches wait (PROTOCOL §4 ◆).
    mutating func tellStart() {
        tellDamagedPlaces()
        if core.membership.isAlone, log.isForgetful, !core.recalling.mayHaveLostVows {
            note(
                (log.recovery.loss
                    ?? "log: an earlier start cut it off where it was damaged; commands that followed may be lost")
                    + "; " + (settings.core.skipsLost ? "it goes on, as \(.skipLost) says" : DamageRepair.adviceAlone))
        } else if let loss = log.recovery.loss {
            note(loss)
        } else if core.recalling.mayHaveLostVows, core.configuration.listed.epoch == 0 || log.generation.counter > 1 {
            note(
                "this replica is non-voting: it may have lost a promise or a vote. It executes commands and serves its clients, but its votes "
                    + "do not count; \(Advice.forgottenMember)")
        }
        damage.start(core: &core, tally: &tally)
    }

    /// Places in the log where nothing can be read: what is still needed around them is written anew.
    private mutating func tellDamagedPlaces() {
        guard let end = log.recovery.damagedBefore else { return }
        tally.counters.damagedSegments += UInt64(log.recovery.damagedPlaces)
        retention.noteDamage(before: end)
        snapshots.wantForDamage()
        guard log.recovery.loss == nil else { return }
        note(
            "log: \(log.recovery.damagedPlaces) places are damaged, the last in segment file \(log.geometry.file(end - 1)). "
                + "A disk that loses data should be replaced. \(Advice.beforeEmptying)")
        core.note(.logIsDamaged)
    }

    mutating func repairDamage() {
        if damage.hasWork {
            damage.review(store: batches.store, core: &core, tally: &tally)
            if log.canCarry(settings.batchBytes) {
                damage.ask(
                    now: now, repair: repair, cursor: execution.cursor, ring: ring, core: &core, network: &network,
                    tally: &tally)
            }
        }
        guard retention.damagedBefore != nil else { return }
        retention.giveUpDamaged(awaitsSnapshot: snapshots.precedesCarrying(core), core: &core, log: &log, tally: &tally)
    }
}

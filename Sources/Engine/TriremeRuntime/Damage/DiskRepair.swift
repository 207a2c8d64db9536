// What the disk has lost (PROTOCOL §9): what the start, a read or the scrubber finds goes to the part that repairs it. The reactor's thread.
import TriremeCore
import TriremeStorage
import TriremeTransport

package struct DiskRepair: ~Copyable {
    /// Of a read that ended with an error which says nothing of the sector.
    package enum Verdict { case readAgain, lost, diskIsDead }
    private static var failedReadsOfADeadDisk: Int { 8 }

    private let pinned: Pinned = Pinned()
    private let batchBytes: Int
    private(set) var damage: DamageRepair
    private var scrubber: DiskScrubber
    /// Without one that succeeded in between.
    private var failedReads: Int = 0
    private var failedOffset: UInt64 = .max
    /// What follows where the repair fails. Each of these keeps its own state.
    var loss: Loss = Loss()
    var readmission: ReadmissionPolicy
    var copies: CopyGuard

    /// - Parameter lost: what the start has found.
    package init(_ settings: EngineSettings, blockBytes: Int, lost: LostBatches) {
        batchBytes = settings.batchBytes
        damage = DamageRepair(settings, lost: lost)
        scrubber = DiskScrubber(roundNanoseconds: settings.scrubNanoseconds, blockBytes: blockBytes)
        (readmission, copies) = (ReadmissionPolicy(settings), CopyGuard(settings))
    }

    func nextDue<Device: StorageDevice & ~Copyable>(
        now: UInt64, core: borrowing ReplicaCore, log: borrowing Log<Device>
    ) -> UInt64 {
        guard damage.count > 0 else { return scrubber.nextDue(log) }
        return min(scrubber.nextDue(log), max(damage.dueAt, now + core.configuration.timing.retryNanoseconds / 2))
    }

    // MARK: Finding

    /// A batch's record at a stream offset was read again, and is not what was written.
    mutating func found(
        _ batch: BatchDescriptor, at offset: UInt64, store: borrowing BatchStore, core: inout ReplicaCore,
        tally: inout Tally
    ) {
        damage.found(batch, at: offset, store: store, core: &core, tally: &tally)
    }

    /// A segment is damaged before this offset.
    private func found<Device: StorageDevice & ~Copyable>(
        before end: UInt64, snapshots: inout Snapshots, log: borrowing Log<Device>, tally: inout Tally
    ) {
        guard snapshots.noteDamage(before: end) else { return }
        tally.counters.damagedSegments += 1
        tally.note(
            "log: segment file \(log.geometry.file(end - 1)) is damaged; what is still needed of it is appended again, and its place "
                + "is written again. A disk that loses data should be replaced. \(Advice.beforeEmptying)")
    }

    /// A snapshot cannot be read whole any more. If it is the one that a start would need, a new one takes its place as soon as there can
    /// be one, also of the same slot.
    func found<Device: StorageDevice & ~Copyable>(
        _ file: SnapshotFile, snapshots: inout Snapshots, core: borrowing ReplicaCore, log: borrowing Log<Device>,
        tally: inout Tally
    ) {
        guard file == log.currentSnapshot, !core.snapshot.isLost, snapshots.noteDamagedSnapshot() else { return }
        tally.counters.damagedSnapshots += 1
        tally.note(
            "snapshot: file snapshot/\(file.description.file) of slot \(file.name.slot) is damaged; a new one is taken now. A disk that "
                + "loses data should be replaced. \(Advice.beforeEmptying)")
    }

    /// What the log has lost, before anything is sent: its votes for such batches wait (PROTOCOL §4 ◆).
    mutating func start<Device: StorageDevice & ~Copyable>(
        snapshots: inout Snapshots, core: inout ReplicaCore, log: borrowing Log<Device>, tally: inout Tally
    ) {
        tellDamagedPlaces(snapshots: &snapshots, core: &core, log: log, tally: &tally)
        if core.membership.isAlone, log.isForgetful, !core.recalling.mayHaveLostVows {
            tally.note(
                (log.recovery.loss
                    ?? "log: an earlier start cut it off where it was damaged; commands that followed may be lost")
                    + "; "
                    + (core.configuration.skipsLost ? "it goes on, as \(.skipLost) says" : DamageRepair.adviceAlone))
        } else if let loss = log.recovery.loss {
            tally.note(loss)
        } else if core.recalling.mayHaveLostVows, core.configuration.listed.epoch == 0 || log.generation.counter > 1 {
            tally.note(
                "this replica is non-voting: it may have lost a promise or a vote. It executes commands and serves its clients, but its votes "
                    + "do not count; \(Advice.forgottenMember)")
        }
        damage.start(core: &core, tally: &tally)
    }

    /// Places in the log where nothing can be read: what is still needed around them is written again.
    private func tellDamagedPlaces<Device: StorageDevice & ~Copyable>(
        snapshots: inout Snapshots, core: inout ReplicaCore, log: borrowing Log<Device>, tally: inout Tally
    ) {
        guard let end = log.recovery.damagedBefore else { return }
        tally.counters.damagedSegments += UInt64(log.recovery.damagedPlaces)
        snapshots.noteDamage(before: end)
        guard log.recovery.loss == nil else { return }
        tally.note(
            "log: \(log.recovery.damagedPlaces) places are damaged, the last in segment file \(log.geometry.file(end - 1)). "
                + "A disk that loses data should be replaced. \(Advice.beforeEmptying)")
        core.note(.logIsDamaged)
    }

    // MARK: Repairing

    /// Each round: asks the others for lost batches, lets damaged segments go, and reads the next piece of the disk.
    @inline(__always) mutating func turn<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, repair: borrowing BatchRepair, cursor: ExecutionCursor, ring: borrowing Ring,
        store: borrowing BatchStore, snapshots: inout Snapshots, core: inout ReplicaCore, log: inout Log<Device>,
        network: inout Wire, tally: inout Tally
    ) {
        if damage.hasWork {
            damage.review(store: store, core: &core, tally: &tally)
            if log.canCarry(batchBytes) {
                damage.ask(
                    now: now, repair: repair, cursor: cursor, ring: ring, core: &core, network: &network, tally: &tally)
            }
        }
        snapshots.giveUpDamaged(core: &core, log: &log, tally: &tally)
        scrubber.turn(now: now, hasSnapshot: !core.snapshot.isLost, log: &log)
    }

    func awaits(_ batch: BatchDescriptor) -> Bool { damage.count > 0 && damage.awaits(batch) }
    /// Appends a lost batch again. Returns false if the log has no room for it.
    mutating func append<Device: StorageDevice & ~Copyable>(
        _ batch: BatchDescriptor, buffer: UInt32, pool: BufferPool, now: UInt64, core: inout ReplicaCore,
        log: inout Log<Device>, tally: inout Tally
    ) -> Bool {
        damage.append(batch, buffer: buffer, pool: pool, now: now, core: &core, log: &log, tally: &tally)
    }

    /// See ``Loss/review``.
    mutating func reviewLoss<Device: StorageDevice & ~Copyable>(
        cursor: ExecutionCursor, store: borrowing BatchStore, core: borrowing ReplicaCore, log: borrowing Log<Device>,
        tally: inout Tally
    ) -> Bool {
        loss.review(damage, cursor: cursor, store: store, core: core, log: log, tally: &tally)
    }

    // MARK: Reads

    package mutating func noteGoodRead() { failedReads = 0 }
    /// A sector that cannot be read is damage. An error that may have other causes is looked at twice; only a disk that reads nothing
    /// any more ends the replica.
    package mutating func judgeFailedRead(at offset: UInt64, now: UInt64) -> Verdict {
        // Another place tells whether the disk reads at all.
        scrubber.hurry(now: now)
        return countFailedRead(at: offset)
    }
    private mutating func countFailedRead(at offset: UInt64) -> Verdict {
        failedReads += 1
        guard failedReads < Self.failedReadsOfADeadDisk else { return .diskIsDead }
        return exchange(&failedOffset, with: offset) == offset ? .lost : .readAgain
    }

    /// The scrubber has read a piece of the log.
    mutating func endLogRead<Device: StorageDevice & ~Copyable>(
        _ result: LogReadResult, now: UInt64, store: borrowing BatchStore, snapshots: inout Snapshots,
        core: inout ReplicaCore, log: borrowing Log<Device>, tally: inout Tally
    ) {
        if result == .failed {
            switch countFailedRead(at: scrubber.offset) {
            case .diskIsDead:
                tally.failure = EngineFailure(
                    "log: no part of it can be read any more; the disk has failed: check it (dmesg, smartctl) before you start this replica again"
                )
                return
            case .readAgain: return scrubber.readAgain(now: now, log: log, counters: &tally.counters)
            case .lost: break
            }
        } else {
            noteGoodRead()
        }
        scrubber.logRead(isWhole: result == .whole, now: now, log: log, counters: &tally.counters)
        while let finding = scrubber.nextFinding() {
            switch finding {
            case .snapshot(let file): found(file, snapshots: &snapshots, core: core, log: log, tally: &tally)
            case .segment(let end): found(before: end, snapshots: &snapshots, log: log, tally: &tally)
            case .batch(let batch, let offset):
                // Another copy, or none, may be what is needed.
                guard let cell = store.cell(batch.lane, batch.generation, batch.sequence),
                    cell.pointee.offset == offset,
                    !cell.pointee.isDamaged
                else { continue }
                found(batch, at: offset, store: store, core: &core, tally: &tally)
            }
        }
    }
    /// The scrubber has read a block of the snapshot.
    mutating func endSnapshotRead<Device: StorageDevice & ~Copyable>(
        ok: Bool, now: UInt64, snapshots: inout Snapshots, core: borrowing ReplicaCore, log: borrowing Log<Device>,
        tally: inout Tally
    ) {
        guard case .snapshot(let file) = scrubber.snapshotRead(ok: ok, now: now, log: log, counters: &tally.counters)
        else { return }
        found(file, snapshots: &snapshots, core: core, log: log, tally: &tally)
    }
    /// The replica has ended, and the scrubber's memory may be freed.
    mutating func forgetRead() { scrubber.forgetRead() }
}

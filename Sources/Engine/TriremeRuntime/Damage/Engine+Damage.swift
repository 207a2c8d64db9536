// Connects the engine to ``DiskRepair``: what execution, the clients and the core learn of damage (PROTOCOL §9).
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    public var loss: Loss { disk.loss }
    /// The operator's word that this replica may take part again although its disk has forgotten something twice.
    public mutating func allowReadmission() { disk.readmission.allow() }

    /// Before anything is sealed.
    mutating func considerLoss() {
        let isAlone: Bool = core.membership.isAlone
        guard disk.loss.isStopped || disk.damage.count > 0 || isAlone || rounds.isByClock else { return }
        while isAlone, log.device.isDurable, settings.core.skipsLost,
            disk.loss.skip(&execution.cursor, store: batches.store, tally: &tally)
        {
            application.skipLost(in: execution.cursor.slot, lane: execution.cursor.lane)
            states.waiveProof()
            // A snapshot makes it last.
            snapshots.noteSkipped(slot: execution.cursor.slot)
        }
        if disk.reviewLoss(cursor: execution.cursor, store: batches.store, core: core, log: log, tally: &tally) {
            gateway.tell(isStoppedByDamage: disk.loss.isStopped)
        }
    }

    mutating func considerReadmission() {
        disk.readmission.takeExposure(core: core, log: &log, tally: &tally)
        let isLogDamaged: Bool = snapshots.retention.damagedBefore != nil
        if disk.readmission.turn(isLogDamaged: isLogDamaged, core: &core, log: &log, tally: &tally) { becameWhole() }
    }
    /// The superblock says so, or there is none.
    mutating func becameWhole() {
        step(.readmitted)
        disk.readmission.end(core: core, tally: &tally)
    }

    /// A batch was read back, or could not be.
    mutating func readEnded(_ buffer: UInt32, _ result: LogReadResult) {
        guard result == .failed else {
            disk.noteGoodRead()
            return readBack(buffer, result)
        }
        guard let read = batches.reads.remove(buffer: buffer) else {
            preconditionFailure("a read ended that never began")
        }
        let verdict: DiskRepair.Verdict = disk.judgeFailedRead(at: read.offset, now: now)
        // Whoever wants it begins again.
        guard verdict != .readAgain else { return drop(buffer, .filling) }
        batches.reads.add(read)
        readBack(buffer, verdict == .lost ? .lost : .failed)
    }
}

// Damage: batches that the disk has lost are fetched from the others and appended again; a replica that has lost what binds says
// so and observes (PROTOCOL §9).
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Asks without an answer after which an operator is told.
    static var attemptsUntilNotice: UInt32 { 24 }

    /// What follows for whoever operates a replica that has lost batches. One alone waits for ever, and answers nobody.
    private var damageAdvice: String {
        settings.core.members > 1
            ? "the others are asked for them. A disk that loses data should be replaced"
            : settings.core.skipsLost
                ? "nobody else has them; they are passed over, as --skip-lost says" : Self.adviceAlone
    }

    /// A batch's record at a stream offset was read again, and is not what was written.
    mutating func foundDamaged(_ batch: BatchDescriptor, at offset: UInt64) {
        counters.damagedBatches += 1
        rounds.isWanted = true
        if let cell = store.cell(batch.lane, batch.generation, batch.sequence), cell.pointee.offset == offset {
            cell.pointee.isDamaged = true
        }
        note(
            "log: lane \(batch.lane), generation \(batch.generation), sequence \(batch.sequence) at stream offset \(offset) is damaged; "
                + damageAdvice)
        guard core.snapshot.cut[batch.lane.index] < batch.position else {
            // Only others had a use for it: they learn that it is not to be had here.
            return core.released(below: core.snapshot.slot + 1)
        }
        damage.add(batch)
        tellDamage()
    }

    /// The scrubber found something.
    mutating func found(_ finding: DiskScrubber.Finding?) {
        switch finding {
        case .snapshot(let file): foundDamaged(file)
        case .batch(let batch, let offset):
            // Another copy, or none, may be what is needed.
            if let cell = store.cell(batch.lane, batch.generation, batch.sequence), cell.pointee.offset == offset,
                !cell.pointee.isDamaged
            {
                foundDamaged(batch, at: offset)
            }
        case .segment(let end):
            guard end > snapshots.damagedBefore ?? 0 else { return }
            snapshots.damagedBefore = end
            snapshots.isWantedByDamage = true
            counters.damagedSegments += 1
            note(
                "log: segment file \(log.geometry.file(end - 1)) is damaged; what is still needed of it is appended again, and its place "
                    + "is written anew. A disk that loses data should be replaced")
        case nil: break
        }
    }

    /// A snapshot cannot be read whole any more. If it is the one that a start would need, a new one takes its place as soon as there can
    /// be one, also of the same slot.
    mutating func foundDamaged(_ file: SnapshotFile) {
        guard file == log.currentSnapshot, !snapshots.isDamaged, !core.snapshot.isLost else { return }
        snapshots.isDamaged = true
        counters.damagedSnapshots += 1
        note(
            "snapshot: file snapshot/\(file.description.file) of slot \(file.name.slot) is damaged; a new one is taken now. A disk that "
                + "loses data should be replaced")
    }

    /// What the log has lost, before anything is sent: its votes for such batches wait (PROTOCOL §4 ◆).
    mutating func tellStart() {
        counters.damagedBatches = UInt64(damage.count)
        _ = damage.dropCovered(by: core.snapshot.cut)
        damageSnapshot = core.snapshot.slot
        tellDamagedPlaces()
        if settings.core.members == 1, log.isForgetful {
            note(
                (log.recovery.loss
                    ?? "log: an earlier start cut it off where it was damaged; commands that followed may be lost")
                    + "; " + (settings.core.skipsLost ? "it goes on, as --skip-lost says" : Self.adviceAlone))
        } else if let loss = log.recovery.loss {
            note(loss)
        } else if core.recalling.mayHaveLostVows {
            note(
                "this replica is forgetful: it may have lost a promise or a vote. It executes commands and serves its clients, but its votes "
                    + "do not count; \(Advice.forgottenMember)")
        }
        guard damage.count > 0 else { return }
        note("log: \(damage.count) batches are damaged; \(damageAdvice)")
        tellDamage()
        core.suspendVotes()
    }

    /// Places in the log where nothing can be read: what is still needed around them is written anew.
    private mutating func tellDamagedPlaces() {
        guard let end = log.recovery.damagedBefore else { return }
        counters.damagedSegments += UInt64(log.recovery.damagedPlaces)
        snapshots.damagedBefore = end
        snapshots.isWantedByDamage = true
        guard log.recovery.loss == nil else { return }
        note(
            "log: \(log.recovery.damagedPlaces) places are damaged, the last in segment file \(log.geometry.file(end - 1)). "
                + "A disk that loses data should be replaced")
        core.suspendVotes()
    }

    mutating func tellDamage() {
        // What one member alone has lost holds up no vote of its own.
        guard settings.core.members > 1 else {
            damage.isTold = true
            return
        }
        damage.tell { track, lowest in core.lost(track.lane, track.generation, from: lowest) }
    }

    /// A batch arrived that the log had lost: by name and checksum it is the same, and it is appended again. Returns false for any
    /// other batch.
    mutating func takeRepair(_ batch: BatchDescriptor, buffer: UInt32) -> Bool {
        guard let lost = damage.lost(batch) else { return false }
        guard lost == batch else {
            counters.wrongDigests += 1
            giveBack(buffer)
            return true
        }
        guard log.canCarry(roundedToPages(Limits.headerBytes + Int(batch.payloadBytes))) else {
            giveBack(buffer)
            return true
        }
        pool.hold(buffer, .write)
        _ = log.append(batch, frame: pool.frame(buffer), buffer: buffer)
        core.carriedBatch()
        damage.copied(batch, index: core.appended, offset: log.lastOffset)
        damage.dueAt = min(damage.dueAt, now + settings.core.timing.retryNanoseconds)
        return true
    }

    /// While something is lost.
    mutating func mend() {
        guard damage.count > 0 || !damage.isTold else { return }
        if damage.copiesUnderWay > 0 {
            for lost in damage.takeDurable(core.durable) {
                counters.mendedBatches += 1
                guard let copy = lost.copy,
                    let cell = store.cell(lost.batch.lane, lost.batch.generation, lost.batch.sequence)
                else { continue }
                cell.pointee.offset = copy.offset
                cell.pointee.isDamaged = false
            }
        }
        if core.snapshot.slot != damageSnapshot {
            damageSnapshot = core.snapshot.slot
            if damage.dropCovered(by: core.snapshot.cut) { core.released(below: core.snapshot.slot + 1) }
        }
        if !damage.isTold { tellDamage() }
        guard damage.count > 0 else {
            damage.wantsSnapshot = false
            return
        }
        let executed = core.executor.cut
        damage.wantsSnapshot = damage.contains { $0.position <= executed[$0.lane.index] }
        askForDamaged()
    }

    private mutating func askForDamaged() {
        guard settings.core.members > 1, now >= damage.dueAt, log.canCarry(settings.batchBytes) else { return }
        let share = UInt64(max(1, EngineSettings.repairBuffers / settings.core.members))
        let requests = damage.requests(share: share)
        // Four generations at a time, in turn: one that nobody answers keeps none of the others waiting.
        var roundTrip: UInt64 = 0
        for i in 0..<min(4, requests.count) {
            let request = requests[(Int(damage.attempts) + i) % requests.count]
            roundTrip = max(roundTrip, ask(request, attempt: damage.attempts))
        }
        let retry = settings.core.timing.retryNanoseconds + network.patienceNanoseconds
        damage.dueAt = now + roundTrip + core.randomWait(about: retry) << UInt64(min(damage.attempts, 7))
        damage.attempts += 1
        if damage.attempts == Self.attemptsUntilNotice {
            note(
                "log: \(damage.count) batches are damaged, and no other member that this replica hears has them; the commands after them wait "
                    + "until a member that has them returns, or a snapshot covers them. Start every member that is down"
            )
        }
    }

    // MARK: The forgetful

    /// The others remember more than this replica has: it is made durable that it observes, and told.
    mutating func takeExposure() {
        guard let exposure = core.recalling.exposure, exposure != handledExposure else { return }
        handledExposure = exposure
        note(exposure.sentence)
        if let used = exposure.usedGeneration, log.isForgetful, used <= log.generation {
            // The superblock says all of it already.
            failure = EngineFailure(exposure.sentence)
            return
        }
        log.becomeForgetful(above: exposure.usedGeneration ?? .zero)
    }
    /// The superblock says it. A start whose number was used before ends; the next one has a new number, and observes.
    mutating func forgetfulBecameDurable() {
        guard let exposure = handledExposure, exposure.usedGeneration != nil else { return }
        failure = EngineFailure(exposure.sentence)
    }
}

// Snapshots, and with them the recycling of log segments (PROTOCOL §8): begun between two slots, written in pieces beside the log
// while execution goes on.
import TriremeCore
import TriremeStorage
import TriremeTransport

struct Snapshots {
    /// How soon a full disk is tried again. That waits for an operator, and for no member or write.
    static let retryNanoseconds: UInt64 = 1_000_000_000
    var isWanted = false
    /// Another replica needs it. Without a disk none is written for any other reason.
    var isForOthers = false
    /// One in memory stays until then, for a backup.
    var keptUntil: UInt64 = 0
    /// The disk has lost something of the one that the superblock names.
    var isDamaged = false
    /// Something was lost that a new one makes dispensable.
    var isWantedByDamage = false
    /// Somebody wants the state of this slot, or a later one, on the disk; and the number of that request.
    var asked: (slot: UInt64, request: UInt64) = (0, 0)
    /// The end of the last segment of the log that a start would take for a loss.
    var damagedBefore: UInt64?
    var inFlight: (slot: UInt64, cut: Cut)?
    /// The state machine has more of it to give.
    var isTaking = false
    var schedule = SnapshotSchedule()
    /// When the next block may be filled, so that the log's writes have the disk.
    var resumeAt: UInt64 = 0
    var estimate = SnapshotEstimate()
    var times = BlockTimes()
    var pace: WritePace
    /// Until then batches are filled before they are sealed.
    var packsUntil: UInt64 = 0
    /// The most segments that the operator was told to give the log.
    var segmentsTold: UInt64 = 0
    /// The log's end when the last one was taken.
    var takenAt: UInt64 = 0
    /// The snapshot before: everything above its slot lies at or after its boundary in the log. The log is kept from there, so
    /// that a replica which is one snapshot behind catches up from logs.
    var previous: (slot: UInt64, boundary: UInt64)?
    /// Its slot, once the log before its boundary was given up for want of room.
    var gaveUp: UInt64 = 0
    /// The highest slot with a record in the log.
    var highestMentioned: UInt64 = 0
    /// The end of the segment out of which everything that is not covered is being carried forward.
    var carryingBefore: UInt64?
    /// That has more to do at once.
    var hasMoreToCarry = false
    /// That when the one before was taken, in case there is no room on the disk for this one.
    var takenBefore: UInt64 = 0
    /// Bytes for which the disk had no room, and when to look again.
    var refused: (bytes: UInt64, until: UInt64)?
    /// The operator knows that; until one is durable.
    var isRefusalTold = false
    var failures = SnapshotFailures()
    /// Without a disk, what was written of a failed one takes memory.
    var hasAbandonedBlocks = false

    init(members: Int) { pace = WritePace(members: members) }

    /// Notes where the log first mentions a slot: its segment stays until a snapshot covers the slot.
    mutating func note(_ slot: UInt64, at offset: UInt64, in offsets: borrowing SlotRing<UInt64>) {
        guard slot > highestMentioned else {
            offsets[slot] = min(offsets[slot], offset)
            return
        }
        for skipped in highestMentioned + 1..<slot where slot - skipped < UInt64(offsets.capacity) {
            offsets[skipped] = offset
        }
        offsets[slot] = offset
        highestMentioned = slot
    }
}

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// A snapshot of the present state is wanted, as for a backup.
    mutating func askForSnapshot(request: UInt64) {
        snapshots.failures.note(request: request)
        // One after the other, so that none waits for those that come after it. What is half executed belongs to the next slot.
        guard request != snapshots.asked.request, !isSnapshotAskedFor else { return }
        let isWhole = core.executor.isBetweenSlots && !cursor.isActive
        snapshots.asked = (core.executor.slot + (isWhole ? 0 : 1), request)
    }

    /// Without a disk: has the state written to memory. Returns it once it is whole, and of `slot` or a later one.
    mutating func snapshotInMemory(from slot: UInt64) -> SnapshotFile? {
        if let file = log.currentSnapshot, file.name.slot >= slot { return file }
        snapshots.keptUntil = now + Snapshots.retryNanoseconds
        if mayBeginSnapshot, !fetcher.isActive { (snapshots.isWanted, snapshots.isForOthers) = (true, true) }
        return nil
    }

    /// Takes a snapshot between two slots once the log has grown enough or runs short, or an index would forget what is
    /// still needed.
    mutating func considerSnapshot() {
        carryForward()
        if snapshots.isTaking { continueSnapshot() }
        guard mayBeginSnapshot, !fetcher.isActive else { return }
        if !snapshots.isWanted, rounds.isByClock || logRunsShort {
            // Execution waits for a snapshot that is wanted, so there must be something new to take, or something to replace.
            if core.executor.slot > core.snapshot.slot || snapshots.isDamaged {
                snapshots.isWanted = isSnapshotDue || snapshots.failures.isFailing && log.device.isDurable
            } else if logRunsShort {
                makeRoom()
            }
        }
        guard snapshots.isWanted else { return }
        if !snapshots.failures.mayTry(now: now), log.device.isDurable || snapshots.isForOthers {
            (snapshots.isWanted, snapshots.isForOthers) = (false, false)
            return
        }
        guard hasRoomForSnapshot() else {
            snapshots.isWanted = false
            return
        }
        guard core.executor.isBetweenSlots, !cursor.isActive else {
            // The slot may lack batches for which there is no room.
            if !log.canAppend(largestBatchBytes) { makeRoom() }
            return
        }
        takeSnapshot()
    }
    var isSnapshotAskedFor: Bool { snapshots.asked.slot > core.snapshot.slot || snapshots.isDamaged }
    /// Whether the last one is over, and no read that was begun for it may still end in the memory of its blocks.
    var mayBeginSnapshot: Bool { snapshots.inFlight == nil && !log.isWritingSnapshot && !fetcher.isReading }
    var isSnapshotDue: Bool {
        if logRunsShort || damage.wantsSnapshot || snapshots.isDamaged || snapshots.isWantedByDamage { return true }
        // The next one takes the place of the former: while somebody fetches that, it waits as long as it may.
        let isServing = server.isServingFormer(now: now, log: log)
        let eighths: UInt64 = isServing ? 6 : 4
        if snapshots.asked.slot > core.snapshot.slot, !isServing { return true }
        if snapshotIsLate, !isServing || log.freeBytes < bytesForNextSnapshot / 2 { return true }
        return log.endOffset - snapshots.takenAt >= settings.snapshotBytes && !isServing
            || core.learner.commitIndex - core.snapshot.slot >= UInt64(settings.core.entryHistorySlots) / 8 * eighths
            || store.mostGenerations(above: core.snapshot.cut) > Limits.generationsBeforeSnapshot
            || store.mostUncovered(by: core.snapshot.cut) >= store.capacity / 8 * eighths
    }
    /// Soon nothing could be appended any more: what is only kept for others must go.
    var logRunsShort: Bool {
        log.freeBytes < settings.snapshotBytes / 8 || !log.canAppend(largestBatchBytes)
    }
    /// There is no newer snapshot to take and the log runs short: what the last one covers goes, though others may want it; and
    /// where something that it does not cover holds a segment, that is carried forward.
    private mutating func makeRoom() {
        if !giveUpPrevious() { considerCarrying() }
    }
    mutating func giveUpPrevious() -> Bool {
        guard let previous = snapshots.previous, previous.slot == core.snapshot.slot,
            log.segmentStart(of: previous.boundary) > log.oldestNeeded, previous.slot > snapshots.gaveUp
        else { return false }
        snapshots.gaveUp = previous.slot
        core.carryPromise(into: &effects)
        carryOut()
        core.released(below: previous.slot + 1)
        log.release(before: previous.boundary, after: core.appended)
        return true
    }

    private mutating func takeSnapshot() {
        let slot = core.executor.slot
        let cut = core.executor.cut
        snapshots.isWanted = false
        snapshots.takenBefore = snapshots.takenAt
        snapshots.takenAt = log.endOffset
        snapshots.inFlight = (slot, cut)
        let isForOthers = snapshots.isForOthers
        snapshots.isForOthers = false
        guard log.device.isDurable || isForOthers else {
            // Nothing survives this process anyhow: its state is the snapshot.
            snapshotBecameDurable(slot)
            return
        }
        // Without a disk no pace goes on from there (Engine+Pace.swift).
        core.reports.limitsRelease = log.device.isDurable
        core.reports.releaseLimit = cut
        states.beginSnapshot(slot: slot, versions: cut.versions)
        do {
            try application.beginSnapshot()
        } catch {
            return snapshotFailed(error)
        }
        log.beginSnapshot(
            name: SnapshotName(origin: settings.core.me, generation: settings.generation, slot: slot), cut: cut)
        snapshots.isTaking = true
        snapshots.resumeAt = now
        snapshots.times = BlockTimes()
        snapshots.schedule = SnapshotSchedule(
            now: now, room: roomLeft, formerBytes: log.snapshotDescription?.lengthBytes ?? 0)
        continueSnapshot()
    }
    /// Whether the disk has room for the least that the snapshot is expected to need. Execution goes
    /// on while the disk is full, and the log keeps what it has.
    private mutating func hasRoomForSnapshot() -> Bool {
        guard log.device.isDurable else { return true }
        guard now >= snapshots.refused?.until ?? 0 else { return false }
        let former = log.snapshotDescription?.lengthBytes ?? 0
        let bytes = max(snapshots.refused?.bytes ?? 0, SnapshotEstimate.leastLength(former: former))
        guard let refusal = log.snapshotRefusal(lengthBytes: bytes) else {
            snapshots.refused = nil
            return true
        }
        refuse(bytes, refusal)
        return false
    }
    /// Told once.
    mutating func refuse(_ bytes: UInt64, _ refusal: StorageError) {
        snapshots.refused = (bytes, now + Snapshots.retryNanoseconds)
        if !snapshots.isRefusalTold { notices.add(refusal.message) }
        snapshots.isRefusalTold = true
    }
    /// The disk was full before it was whole. It named nothing yet, so the state of a moment ago is not missed; a later one follows.
    mutating func snapshotRefused(_ refusal: StorageError) {
        let reached = log.writtenSnapshot.description.lengthBytes
        refuse(reached + reached / 8, refusal)
        guard snapshots.inFlight != nil else { return fetcher.refused(now: now, log: &log) }
        dropSnapshot()
    }
    private mutating func dropSnapshot() {
        snapshots.inFlight = nil
        snapshots.takenAt = snapshots.takenBefore
        if snapshots.isTaking { application.endSnapshot() }
        snapshots.isTaking = false
    }
    private mutating func snapshotFailed(_ error: any Error) {
        if isSnapshotAskedFor { snapshots.asked = (0, snapshots.failures.failRequests()) }
        if let warning = snapshots.failures.fail(error, slot: snapshots.inFlight?.slot ?? 0, now: now) { note(warning) }
        snapshots.hasAbandonedBlocks = true
        core.reports.limitsRelease = false
        if snapshots.isTaking { log.abandonSnapshot() } else { application.endSnapshot() }
        dropSnapshot()
    }

    /// What execution may have set aside before the snapshot pauses no more, and before execution waits for it.
    private static var hurryBacklogBytes: Int { 8 << 20 }
    static var backlogBytesMaximum: Int { 64 << 20 }

    /// What only a durable snapshot gives back, as far as it is free.
    private var roomLeft: SnapshotRoom {
        let capacity = UInt64(store.capacity)
        let slots = UInt64(settings.core.entryHistorySlots)
        return SnapshotRoom(
            bytes: log.freeBytes, batches: capacity - min(capacity, store.mostUncovered(by: core.snapshot.cut)),
            slots: slots - min(slots, core.learner.commitIndex - core.snapshot.slot))
    }
    private var snapshotIsUrgent: Bool { application.snapshotBacklogBytes > Self.hurryBacklogBytes }
    /// When the next piece may be taken, as far as a block is free.
    var nextPieceAt: UInt64 {
        if snapshotIsUrgent { return now }
        let isHurried = snapshots.schedule.isHurried(roomLeft) || snapshots.pace.isBinding(now: now)
        return max(now, snapshots.resumeAt, isHurried ? now : snapshots.schedule.nextAt)
    }

    /// Goes on with a snapshot: as much as its schedule has for this turn, where a block is free and the disk has had its pause.
    private mutating func continueSnapshot() {
        noteBlocks()
        let isUrgent = snapshotIsUrgent
        let left = roomLeft
        snapshots.schedule.note(left)
        let isBinding = snapshots.pace.isBinding(now: now)
        guard now >= snapshots.resumeAt || isUrgent || isBinding || snapshots.schedule.isHurried(left) else { return }
        var bytesLeft = Int(snapshots.schedule.turnBytes(now: now, left, isUrgent: isUrgent || isBinding))
        while bytesLeft > 0, let room = log.snapshotRoom {
            let piece = UnsafeMutableRawBufferPointer(rebasing: room[..<min(bytesLeft, room.count)])
            let (bytes, isFinished): (Int, Bool)
            flush()
            do {
                (bytes, isFinished) = try application.continueSnapshot(into: piece)
            } catch {
                return snapshotFailed(error)
            }
            log.fillSnapshot(bytes)
            snapshots.schedule.took(bytes)
            bytesLeft -= bytes
            if isFinished {
                application.endSnapshot()
                snapshots.isTaking = false
                if let line = snapshots.failures.succeed(slot: snapshots.inFlight?.slot ?? 0) { note(line) }
                snapshots.estimate.took(
                    length: snapshots.schedule.takenBytes, former: log.snapshotDescription?.lengthBytes ?? 0,
                    appended: snapshots.takenAt - min(snapshots.takenAt, snapshots.takenBefore))
                return log.finishSnapshot(digest: states.endSnapshot())
            }
            noteBlocks()
            guard bytes > 0, now >= snapshots.resumeAt else { return }
        }
    }
    /// Each block makes a pause for the log: three times as long as the disk took for it; while the log is half full as long; none
    /// where it runs short, or has grown faster than the schedule reckoned with.
    private mutating func noteBlocks() {
        guard let took = snapshots.times.note(log.snapshotBlocks, now: now) else { return }
        snapshots.pace.tookBlock(nanoseconds: took)
        let free = log.freeBytes
        let isHurried =
            snapshots.schedule.isHurried(roomLeft) || free <= log.usableBytes / 4 || snapshots.pace.isBinding(now: now)
        snapshots.resumeAt = now + (isHurried ? 0 : took * (free > log.usableBytes / 2 ? 3 : 1))
    }

    /// The superblock names the snapshot: the promise is carried forward, then segments before everything that is not
    /// covered may go (◆). A segment that holds an uncovered batch, vote or decision stays until room runs short (Engine+Carry).
    mutating func snapshotBecameDurable(_ slot: UInt64) {
        snapshots.isRefusalTold = false
        guard let (taken, cut) = snapshots.inFlight, taken == slot else {
            if fetcher.phase == .naming, fetcher.file.name.slot == slot { install() }
            return
        }
        snapshots.inFlight = nil
        snapshots.isDamaged = false
        counters.snapshots += 1
        snapshots.isWantedByDamage = false
        // The same slot again, in the place of a damaged one, gives nothing of the log up.
        guard slot > core.snapshot.slot else { return }
        step(.snapshotDurable(slot: slot, cut: cut))
        let boundary = boundary(of: slot, cut: cut, from: snapshots.takenAt)
        if let previous = snapshots.previous {
            core.released(below: previous.slot + 1)
            log.release(before: previous.boundary, after: core.appended)
        }
        snapshots.previous = (slot, boundary)
    }

    /// Where the first record lies that the snapshot of `slot` does not cover.
    func boundary(of slot: UInt64, cut: Cut, from end: UInt64) -> UInt64 {
        var boundary = end
        if let offset = store.lowestOffset(notCoveredBy: cut) { boundary = min(boundary, offset) }
        if slot < snapshots.highestMentioned {
            for later in slot + 1...snapshots.highestMentioned { boundary = min(boundary, slotOffsets[later]) }
        }
        return boundary
    }
}

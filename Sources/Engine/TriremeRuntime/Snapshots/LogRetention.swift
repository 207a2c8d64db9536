// Which segments of the log are still needed, and carrying forward (PROTOCOL §8 ◆): where the log runs short and its oldest segment holds little
// that is still needed, that is appended again, durably, and the segment goes. Without it one batch that waits for others would hold the whole log.
import TriremeCore
import TriremeStorage

package struct LogRetention: ~Copyable {
    /// Batches and slots carried in one turn at most, so that receiving and voting go on meanwhile.
    private static var batchesPerTurn: Int { 16 }
    private static var slotsPerTurn: Int { 128 }
    /// Bytes of a slot's records, about: its entry at fifteen lanes.
    private static var bytesPerSlot: UInt64 { 512 }

    /// Where the log first mentions each slot, and the highest slot that it mentions.
    private var slotOffsets: SlotRing<UInt64>
    private let slotsMaximum: Int
    private var highestMentioned: UInt64 = 0
    /// The snapshot before: everything above its slot is at or after its boundary in the log. The log is kept from there, so
    /// that a replica which is one snapshot behind catches up from logs.
    private var previous: (slot: UInt64, boundary: UInt64)?
    /// Its slot, once the log before its boundary was given up for want of room.
    private var gaveUp: UInt64 = 0
    /// The end of the segment out of which everything that is not covered is being carried forward.
    private var carryingBefore: UInt64?
    /// That has more to do at once.
    private(set) var hasMoreToCarry = false
    /// The end of the last segment of the log that a start would take for a loss.
    private(set) var damagedBefore: UInt64?
    /// The records that the core wants appended again.
    private var effects = Effects()

    package init(slots: Int) {
        slotOffsets = SlotRing(capacity: slots, repeating: 0)
        slotsMaximum = slots * Limits.indexGrowthMaximum
    }

    var isCarrying: Bool { carryingBefore != nil }
    /// Where the records begin that the newest snapshot does not cover.
    var keptFrom: UInt64 { previous?.boundary ?? 0 }

    // MARK: Slots

    /// Appends one of the core's records. The segment of a slot's first record stays until a snapshot covers the slot.
    mutating func append<Device: StorageDevice & ~Copyable>(
        _ item: LogItem, core: borrowing ReplicaCore, log: inout Log<Device>
    ) {
        if !log.countItem() { _ = log.append(item) }
        precondition(log.appendedIndex <= core.appended, "the log and the core count differently")
        switch item {
        case .vote(let slot, _, _, _), .decidedEntry(let slot, _), .closed(let slot, _):
            note(slot, at: log.lastOffset, snapshotSlot: core.snapshot.slot)
        case .promise, .decided, .outstanding, .versions, .closedStarts, .members: break
        }
    }
    mutating func note(_ slot: UInt64, at offset: UInt64, snapshotSlot: UInt64) {
        while slot - min(slot, snapshotSlot) > slotOffsets.capacity, slotOffsets.capacity < slotsMaximum {
            doubleRing()
        }
        guard slot > highestMentioned else {
            slotOffsets[slot] = min(slotOffsets[slot], offset)
            return
        }
        for skipped in highestMentioned + 1..<slot where slot - skipped < UInt64(slotOffsets.capacity) {
            slotOffsets[skipped] = offset
        }
        slotOffsets[slot] = offset
        highestMentioned = slot
    }
    @inline(never) private mutating func doubleRing() {
        let larger = SlotRing<UInt64>(capacity: 2 * slotOffsets.capacity, repeating: 0)
        for cell in 0..<UInt64(larger.capacity) { larger[cell] = slotOffsets[cell] }
        slotOffsets = larger
    }
    /// No record of the slots up to this one is needed.
    mutating func note(snapshotSlot slot: UInt64) { highestMentioned = max(highestMentioned, slot) }

    // MARK: Snapshots

    /// The log is kept from the first record that this snapshot does not cover, or from `end`. Returns that place.
    @discardableResult
    mutating func keep(after slot: UInt64, cut: Cut, from end: UInt64, store: borrowing BatchStore) -> UInt64 {
        var boundary = end
        if let offset = store.lowestOffset(notCoveredBy: cut) { boundary = min(boundary, offset) }
        if slot < highestMentioned {
            for later in slot + 1...highestMentioned { boundary = min(boundary, slotOffsets[later]) }
        }
        previous = (slot, boundary)
        return boundary
    }
    /// A newer snapshot is durable, and the promise was appended again (◆): what the one before covers goes.
    func releasePrevious<Device: StorageDevice & ~Copyable>(core: inout ReplicaCore, log: inout Log<Device>) {
        guard let previous else { return }
        core.note(.releasedSlots(below: previous.slot + 1))
        log.release(before: previous.boundary, after: core.appended)
    }
    /// What the last snapshot covers goes, though others may want it. Returns whether there was any such segment.
    @discardableResult
    mutating func giveUpPrevious<Device: StorageDevice & ~Copyable>(core: inout ReplicaCore, log: inout Log<Device>)
        -> Bool
    {
        guard let previous, previous.slot == core.snapshot.slot,
            log.segmentStart(of: previous.boundary) > log.oldestNeeded, previous.slot > gaveUp
        else { return false }
        gaveUp = previous.slot
        core.step(.carryPromise, into: &effects)
        appendEffects(core: core, log: &log)
        releasePrevious(core: &core, log: &log)
        return true
    }
    private mutating func appendEffects<Device: StorageDevice & ~Copyable>(
        core: borrowing ReplicaCore, log: inout Log<Device>
    ) {
        for i in 0..<effects.count {
            guard case .append(let item) = effects[i] else { preconditionFailure("carrying forward sends nothing") }
            append(item, core: core, log: &log)
        }
        effects.removeAll()
    }

    // MARK: Carrying forward

    /// There is no newer snapshot to take and the log runs short. What the last one covers goes first. Then the oldest segment is carried
    /// forward, if going once round gains at least a segment.
    mutating func makeRoom<Device: StorageDevice & ~Copyable>(
        store: borrowing BatchStore, core: inout ReplicaCore, log: inout Log<Device>, tally: inout Tally
    ) {
        guard !giveUpPrevious(core: &core, log: &log) else { return }
        guard carryingBefore == nil, log.device.isDurable else { return }
        let segment = UInt64(log.geometry.segmentBytes)
        let end = log.oldestNeeded + segment
        guard end + segment <= log.durableOffset else { return }
        var needed = (highestMentioned - min(highestMentioned, core.snapshot.slot)) * Self.bytesPerSlot
        store.forEach(notCoveredBy: core.snapshot.cut) {
            needed += UInt64(roundedToPages(Limits.headerBytes + Int($0.pointee.batch.payloadBytes)))
            return true
        }
        guard needed + 2 * segment <= log.endOffset - log.oldestNeeded else { return }
        carryingBefore = end
        tally.counters.carriedSegments += 1
    }

    /// Goes on with it, as far as there is room: batches first, then what votes and notes say of slots, then the promise.
    mutating func carryForward<Device: StorageDevice & ~Copyable>(
        batches: inout BatchCache, core: inout ReplicaCore, log: inout Log<Device>, tally: inout Tally
    ) {
        hasMoreToCarry = false
        guard let end = carryingBefore else { return }
        guard log.oldestNeeded < end else {
            carryingBefore = nil
            return
        }
        guard !log.isReleasing, carryBatches(before: end, &batches, &core, &log, &tally),
            carrySlots(before: end, &core, &log), log.canCarry(Limits.pageBytes)
        else { return }
        core.step(.carryPromise, into: &effects)
        appendEffects(core: core, log: &log)
        core.note(.releasedSlots(below: core.snapshot.slot + 1))
        if let previous { self.previous = (previous.slot, max(previous.boundary, end)) }
        log.release(before: end, after: core.appended)
    }

    /// Returns whether nothing is left.
    private mutating func carryBatches<Device: StorageDevice & ~Copyable>(
        before end: UInt64, _ batches: inout BatchCache, _ core: inout ReplicaCore, _ log: inout Log<Device>,
        _ tally: inout Tally
    ) -> Bool {
        var found = InlineArray<16, UnsafeMutablePointer<StoredBatch>?>(repeating: nil)
        var count = 0
        batches.store.forEach(notCoveredBy: core.snapshot.cut) {
            guard $0.pointee.offset < end else { return true }
            found[count] = $0
            count += 1
            return count < Self.batchesPerTurn
        }
        for i in 0..<count {
            guard let cell = found[i], log.canCarry(batches.largestBatchBytes) else { break }
            if let buffer = cell.pointee.buffer {
                // The disk still reads the header of its first record. The end of that write brings the next turn.
                guard batches.pool.writesUnderWay(buffer) == 0 else { continue }
                carry(cell.pointee.batch, from: buffer, batches: batches, core: &core, log: &log, tally: &tally)
                hasMoreToCarry = true
            } else if !cell.pointee.isDamaged, !batches.reads.isReading(offset: cell.pointee.offset, toCarry: true),
                batches.pool.freeCount(.reserve) > EngineSettings.reserveBuffers / 2
            {
                batches.startRead(cell.pointee, for: .carry, log: &log, tally: &tally)
            }
        }
        return count == 0
    }

    /// Appends a batch again, from the buffer that holds it. What was read back meanwhile may be covered, or carried, by now.
    func carry<Device: StorageDevice & ~Copyable>(
        _ batch: BatchDescriptor, from buffer: UInt32, batches: borrowing BatchCache, core: inout ReplicaCore,
        log: inout Log<Device>, tally: inout Tally
    ) {
        guard let end = carryingBefore, let cell = batches.store.cell(batch.lane, batch.generation, batch.sequence),
            cell.pointee.offset < end, log.canCarry(batches.largestBatchBytes),
            batches.isStillWhole(batch, in: buffer, tally: &tally)
        else { return }
        batches.pool.hold(buffer, .write)
        _ = log.append(batch, frame: batches.pool.frame(buffer), buffer: buffer)
        core.note(.carriedBatch)
        cell.pointee.offset = log.lastOffset
        tally.counters.carriedBatches += 1
    }

    /// Returns whether nothing is left.
    private mutating func carrySlots<Device: StorageDevice & ~Copyable>(
        before end: UInt64, _ core: inout ReplicaCore, _ log: inout Log<Device>
    ) -> Bool {
        guard core.snapshot.slot < highestMentioned else { return true }
        var count = 0
        for slot in core.snapshot.slot + 1...highestMentioned where slotOffsets[slot] < end {
            guard count < Self.slotsPerTurn, log.canCarry(Limits.pageBytes) else {
                hasMoreToCarry = count > 0
                return false
            }
            // Its records are where they are appended now, if there are any.
            slotOffsets[slot] = .max
            core.step(.carry(slot: slot), into: &effects)
            appendEffects(core: core, log: &log)
            count += 1
        }
        return true
    }

    // MARK: Segments that a start would take for a loss

    /// Returns whether that is news.
    @discardableResult mutating func noteDamage(before end: UInt64) -> Bool {
        guard end > damagedBefore ?? 0 else { return false }
        damagedBefore = end
        return true
    }

    /// This replica knows all its promises and votes as long as it lives (◆). A snapshot comes first, so that little is left to carry
    /// forward. Then that is carried, and the segment goes with all before it.
    mutating func giveUpDamaged<Device: StorageDevice & ~Copyable>(
        awaitsSnapshot: Bool, core: inout ReplicaCore, log: inout Log<Device>, tally: inout Tally
    ) {
        guard let end = damagedBefore else { return }
        guard log.oldestNeeded < end else {
            damagedBefore = nil
            return
        }
        guard core.snapshot.slot > 0, !awaitsSnapshot, carryingBefore == nil, !log.isReleasing else { return }
        guard log.leaveSegment(before: end) else {
            giveUpPrevious(core: &core, log: &log)
            return
        }
        carryingBefore = end
        tally.counters.carriedSegments += 1
    }
}

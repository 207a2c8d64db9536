// Batches that the disk has lost are fetched from the others and appended again (PROTOCOL §9). Idle on a good disk.
import TriremeCore
import TriremeStorage
import TriremeTransport

package struct DamageRepair {
    /// Asks without an answer after which an operator is told.
    private static var attemptsUntilNotice: UInt32 { 24 }
    static var adviceAlone: Sentence {
        "nobody else has them. What came before is executed and safe; nothing that follows is executed, and clients are refused. Copy the "
            + "data directory first; then \(.serveSkippingLost) goes on without what is lost"
    }

    private let settings: EngineSettings
    private var lost: LostBatches
    package private(set) var dueAt: UInt64 = 0
    private var attempts: UInt32 = 0
    /// The snapshot that the lost batches were last held against.
    private var snapshotSlot: UInt64 = 0
    /// One of them was executed here, so a new snapshot makes it dispensable.
    private(set) var wantsSnapshot = false

    /// - Parameter lost: what the start has found.
    package init(_ settings: EngineSettings, lost: LostBatches) {
        self.settings = settings
        self.lost = lost
    }

    /// Batches that are lost and not yet durable again.
    package var count: Int { lost.count }
    var hasWork: Bool { lost.count > 0 || !lost.isTold }
    /// All members that are heard were asked often enough.
    package var isHopeless: Bool { attempts >= Self.attemptsUntilNotice }
    func hasLost(after cut: Cut) -> Bool { lost.contains { $0.position > cut[$0.lane.index] } }

    /// What follows for whoever operates a replica that has lost batches. One alone waits for ever, and answers nobody.
    private func advice(_ core: borrowing ReplicaCore) -> Sentence {
        !core.membership.isAlone
            ? "the others are asked for them. A disk that loses data should be replaced. \(Advice.beforeEmptying)"
            : settings.core.skipsLost
                ? "nobody else has them; they are passed over, as \(.skipLost) says" : Self.adviceAlone
    }

    // MARK: Finding

    /// Before anything is sent: votes for what the log has lost wait (PROTOCOL §4 ◆).
    mutating func start(core: inout ReplicaCore, tally: inout Tally) {
        tally.counters.damagedBatches = UInt64(lost.count)
        _ = lost.dropCovered(by: core.snapshot.cut)
        snapshotSlot = core.snapshot.slot
        guard lost.count > 0 else { return }
        tally.note("log: \(lost.count) batches are damaged; \(advice(core))")
        tell(&core)
        core.note(.logIsDamaged)
    }

    /// A batch's record at a stream offset was read again, and is not what was written.
    package mutating func found(
        _ batch: BatchDescriptor, at offset: UInt64, store: borrowing BatchStore, core: inout ReplicaCore,
        tally: inout Tally
    ) {
        tally.counters.damagedBatches += 1
        if let cell = store.cell(batch.lane, batch.generation, batch.sequence), cell.pointee.offset == offset {
            cell.pointee.isDamaged = true
        }
        tally.note(
            "log: lane \(batch.lane), generation \(batch.generation), sequence \(batch.sequence) at stream offset \(offset) is damaged; "
                + advice(core))
        guard core.snapshot.cut[batch.lane.index] < batch.position else {
            // Only others had a use for it: they learn that this replica no longer has it.
            return core.note(.releasedSlots(below: core.snapshot.slot + 1))
        }
        if lost.add(batch) { dueAt = 0 }
        tell(&core)
    }

    private mutating func tell(_ core: inout ReplicaCore) {
        // What one member alone has lost holds up no vote of its own.
        guard !core.membership.isAlone else {
            lost.isTold = true
            return
        }
        lost.tell { track, lowest in core.note(.lostBatches(track.lane, track.generation, from: lowest)) }
    }

    // MARK: Repairing

    /// Whether a batch of this name is lost, and no copy is on its way to the disk.
    package func awaits(_ batch: BatchDescriptor) -> Bool { lost.lost(batch) != nil }

    /// Appends an awaited batch again, if it is the same by its checksum and the log has room. Returns whether the log holds its buffer.
    package mutating func append<Device: StorageDevice & ~Copyable>(
        _ batch: BatchDescriptor, buffer: UInt32, pool: BufferPool, now: UInt64, core: inout ReplicaCore,
        log: inout Log<Device>,
        tally: inout Tally
    ) -> Bool {
        guard lost.lost(batch) == batch else {
            tally.counters.wrongDigests += 1
            return false
        }
        guard log.canCarry(roundedToPages(Limits.headerBytes + Int(batch.payloadBytes))) else { return false }
        pool.hold(buffer, .write)
        _ = log.append(batch, frame: pool.frame(buffer), buffer: buffer)
        core.note(.carriedBatch)
        lost.copied(batch, index: core.appended, offset: log.lastOffset)
        attempts = 0
        dueAt = min(dueAt, now + settings.core.timing.retryNanoseconds)
        return true
    }

    /// Forgets what is durable again or covered by a snapshot.
    package mutating func review(store: borrowing BatchStore, core: inout ReplicaCore, tally: inout Tally) {
        if lost.copiesInFlight > 0 {
            for repaired in lost.takeDurable(core.durable) {
                tally.counters.mendedBatches += 1
                let batch = repaired.batch
                guard let copy = repaired.copy, let cell = store.cell(batch.lane, batch.generation, batch.sequence)
                else { continue }
                cell.pointee.offset = copy.offset
                cell.pointee.isDamaged = false
            }
        }
        if core.snapshot.slot != snapshotSlot {
            snapshotSlot = core.snapshot.slot
            if lost.dropCovered(by: core.snapshot.cut) { core.note(.releasedSlots(below: core.snapshot.slot + 1)) }
        }
        if !lost.isTold { tell(&core) }
        let executed = core.executor.cut
        wantsSnapshot = lost.contains { $0.position <= executed[$0.lane.index] }
    }

    /// Asks the others for the rest, when that is due.
    package mutating func ask<Wire: Network & ~Copyable>(
        now: UInt64, repair: borrowing BatchRepair, cursor: ExecutionCursor, ring: borrowing Ring,
        core: inout ReplicaCore,
        network: inout Wire, tally: inout Tally
    ) {
        guard lost.count > 0, !core.membership.isAlone, now >= dueAt else { return }
        let requests = lost.requests(share: UInt64(max(1, EngineSettings.repairBuffers / core.membership.width)))
        // Four generations at a time, in turn: one that nobody answers keeps none of the others waiting.
        var roundTrip: UInt64 = 0
        for i in 0..<min(4, requests.count) {
            let request = requests[(Int(attempts) + i) % requests.count]
            roundTrip = max(
                roundTrip,
                repair.ask(
                    request, attempt: attempts, now: now, cursor: cursor, ring: ring, core: core, network: &network,
                    tally: &tally))
        }
        let retry = settings.core.timing.retryNanoseconds
        dueAt = now + roundTrip + core.randomWait(about: retry) << UInt64(min(attempts, 7))
        attempts += 1
        if attempts == Self.attemptsUntilNotice {
            tally.note(
                "log: \(lost.count) batches are damaged, and no other member that this replica hears has them; the commands after them wait "
                    + "until a member that has them returns, or a snapshot covers them. Start every member that is down"
            )
        }
    }
}

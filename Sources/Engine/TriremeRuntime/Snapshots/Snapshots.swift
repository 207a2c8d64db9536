// This replica's own snapshots, and what they let the log give up: one begins between two slots, and frees segments once it is durable
// (PROTOCOL §8). The reactor's thread.
import TriremeCore
import TriremeStorage
import TriremeTransport

package struct Snapshots: ~Copyable {
    /// What the engine has to do after ``consider``.
    package enum Decision: Equatable {
        /// A witness takes no snapshot ◆. Another member's would serve, if it is above this slot.
        case copy(above: UInt64)
        /// Nothing had to be written, so the snapshot counts as durable.
        case isDurable
    }

    private let pinned: Pinned = Pinned()
    private let isWitness: Bool
    private let shortLogBytes: UInt64
    package private(set) var taker: SnapshotTaker
    private(set) var retention: LogRetention
    private(set) var files: FileDesk

    package init(_ settings: EngineSettings, application: any Application, retention: consuming LogRetention) {
        (isWitness, shortLogBytes) = (settings.core.isWitness, settings.shortLogBytes)
        taker = SnapshotTaker(settings, application: application)
        files = FileDesk(application.snapshotFiles, settings)
        self.retention = retention
    }

    /// The start has found a snapshot, or none.
    mutating func start<Device: StorageDevice & ~Copyable>(
        core: borrowing ReplicaCore, log: borrowing Log<Device>, store: borrowing BatchStore
    ) {
        guard core.snapshot.slot > 0 else { return }
        taker.adopt(
            at: retention.keep(after: core.snapshot.slot, cut: core.snapshot.cut, from: log.endOffset, store: store))
    }
    mutating func join(as generation: Generation) { taker.join(as: generation) }

    /// Of the durable snapshot with its files.
    func stateBytes<Device: StorageDevice & ~Copyable>(_ log: borrowing Log<Device>) -> UInt64 {
        (log.snapshotDescription?.lengthBytes ?? 0) + files.bytes
    }
    /// Soon nothing could be appended any more: what is only kept for others must go.
    func runsShort<Device: StorageDevice & ~Copyable>(_ log: borrowing Log<Device>, batches: borrowing BatchCache)
        -> Bool
    {
        log.freeBytes < shortLogBytes || !log.canAppend(batches.largestBatchBytes)
    }
    var hasWork: Bool { taker.isWanted || taker.isTaking || retention.isCarrying }

    // MARK: Records

    /// Carries out the core's effects. Its records are noted, since the log has to keep them until a snapshot covers them.
    @inline(__always) mutating func carryOut<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ outbox: inout Outbox, core: borrowing ReplicaCore, log: inout Log<Device>, network: inout Wire,
        counters: inout EngineCounters
    ) {
        outbox.carryOut(core: core, retention: &retention, log: &log, network: &network, counters: &counters)
    }
    mutating func noteSealed(bytes: Int) { taker.pace.writes.took(ownBytes: bytes) }
    /// Clients wait for nothing but the pace of the log.
    mutating func noteHeldClients(now: UInt64) { taker.pace.writes.hadToWait(now: now) }

    // MARK: Requests

    mutating func ask(request: UInt64, slot: UInt64, core: borrowing ReplicaCore) {
        taker.ask(request: request, slot: slot, core: core)
    }
    mutating func postpone(_ isPostponed: Bool) { taker.postpone(isPostponed) }
    mutating func wantForOthers() { taker.wantForOthers() }
    mutating func keepInMemory(now: UInt64) { taker.keepInMemory(now: now) }
    mutating func widenIndexes() { taker.widenIndexes() }
    mutating func noteSkipped(slot: UInt64) { taker.noteSkipped(slot: slot) }

    // MARK: Taking one

    /// Each round: goes on with what is being carried forward or written.
    package mutating func advance<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, batches: inout BatchCache, states: inout StateWatch, core: inout ReplicaCore,
        log: inout Log<Device>, network: inout Wire, stages: inout StageMeter, tally: inout Tally
    ) {
        retention.carryForward(batches: &batches, core: &core, log: &log, tally: &tally)
        if taker.isTaking {
            taker.write(
                now: now, store: batches.store, states: &states, core: &core, log: &log, network: &network,
                stages: &stages, tally: &tally)
        }
        taker.followSize(core: &core, store: batches.store, log: log)
    }

    /// Begins a snapshot if one is due. Where none can help a short log, it makes room. No other one is being written or fetched.
    package mutating func consider<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ demand: SnapshotTrigger.Demand, isByClock: Bool, isBetweenSlots: Bool, now: UInt64,
        batches: borrowing BatchCache, states: inout StateWatch, core: inout ReplicaCore, log: inout Log<Device>,
        network: inout Wire, stages: inout StageMeter, tally: inout Tally
    ) -> Decision? {
        // A new snapshot would link a damaged file again.
        guard !files.isDamaged else { return nil }
        guard !states.isProving else {
            if demand.logRunsShort { retention.makeRoom(store: batches.store, core: &core, log: &log, tally: &tally) }
            return nil
        }
        if !taker.isWanted, isByClock || demand.logRunsShort {
            let hasSomethingToTake = taker.review(demand, now: now, core: core, store: batches.store, log: log)
            if !hasSomethingToTake || isWitness, demand.logRunsShort {
                retention.makeRoom(store: batches.store, core: &core, log: &log, tally: &tally)
            }
        }
        guard !isWitness else { return taker.leaveToOthers(core: core).map(Decision.copy) }
        guard taker.isWanted, taker.isPossible(now: now, log: log, tally: &tally) else { return nil }
        // A full log has no room for the note until there is a snapshot.
        guard !core.awaitsMembersNote || runsShort(log, batches: batches) else { return nil }
        guard isBetweenSlots else {
            // The slot may lack batches for which there is no room.
            if !log.canAppend(batches.largestBatchBytes) {
                retention.makeRoom(store: batches.store, core: &core, log: &log, tally: &tally)
            }
            return nil
        }
        let isWritten = taker.begin(
            now: now, store: batches.store, states: &states, core: &core, log: &log, tally: &tally)
        guard isWritten else { return .isDurable }
        if taker.isTaking {
            taker.write(
                now: now, store: batches.store, states: &states, core: &core, log: &log, network: &network,
                stages: &stages, tally: &tally)
        }
        return nil
    }

    /// Each turn of a replica with a disk, before anything is sealed.
    ///
    /// - Parameter heldSlot: a member that catches up needs what follows it.
    mutating func keepPace<Device: StorageDevice & ~Copyable>(
        heldSlot: UInt64, now: UInt64, batches: borrowing BatchCache, core: inout ReplicaCore, log: inout Log<Device>,
        tally: inout Tally
    ) {
        taker.keepPace(now: now, store: batches.store, log: log, core: &core, tally: &tally)
        guard taker.inFlight != nil else { return }
        // What is kept for those who were away may be needed by nobody.
        guard
            runsShort(log, batches: batches) || taker.pace.writes.isBinding(now: now) && heldSlot >= core.snapshot.slot
        else { return }
        for member in core.membership.otherAcceptors {
            guard core.status(of: member).pointee.executedSlot >= core.snapshot.slot else { return }
        }
        retention.giveUpPrevious(core: &core, log: &log)
    }

    /// The disk has no room for so many bytes, of an own snapshot or of a fetched one.
    mutating func refuse(_ bytes: UInt64, _ refusal: StorageError, now: UInt64, tally: inout Tally) {
        taker.refuse(bytes, refusal, now: now, tally: &tally)
    }
    mutating func giveUp() { taker.giveUp() }
    /// Without a disk: frees what nobody fetches.
    mutating func discard<Device: StorageDevice & ~Copyable>(now: UInt64, log: inout Log<Device>) {
        taker.discard(now: now, log: &log)
    }

    // MARK: A durable one

    /// The superblock names a snapshot of this slot. Returns its cut where it is this replica's own.
    package mutating func becameDurable<Device: StorageDevice & ~Copyable>(slot: UInt64, log: borrowing Log<Device>)
        -> Cut?
    {
        files.noteDurable(log.currentSnapshot, isFetched: taker.inFlight == nil)
        return taker.becameDurable(slot: slot)
    }
    /// The core knows of an own snapshot, and has carried its promise forward. Now segments before everything that is not
    /// covered may go (◆). A segment that holds an uncovered batch, vote or decision stays until room runs short.
    mutating func release<Device: StorageDevice & ~Copyable>(
        through slot: UInt64, cut: Cut, store: borrowing BatchStore, core: inout ReplicaCore, log: inout Log<Device>
    ) {
        retention.releasePrevious(core: &core, log: &log)
        retention.keep(after: slot, cut: cut, from: taker.takenAt, store: store)
    }
    /// Another member's snapshot has replaced everything up to its slot. The log keeps nothing of that.
    ///
    /// - Parameter end: the log's last record before the core knew of it.
    mutating func install<Device: StorageDevice & ~Copyable>(
        slot: UInt64, cut: Cut, from end: UInt64, store: borrowing BatchStore, core: borrowing ReplicaCore,
        log: inout Log<Device>
    ) {
        retention.note(snapshotSlot: slot)
        taker.forgetWishes()
        taker.adopt(at: log.endOffset)
        let boundary = retention.keep(after: slot, cut: cut, from: end, store: store)
        log.release(before: boundary, after: core.appended)
    }
    mutating func forgetWishes() { taker.forgetWishes() }
    /// A witness treats another member's snapshot as its own. The copy may be as old as a replica's snapshot before the last, so the
    /// log keeps only what follows it.
    mutating func adoptCopy<Device: StorageDevice & ~Copyable>(
        slot: UInt64, cut: Cut, from end: UInt64, store: borrowing BatchStore, core: inout ReplicaCore,
        log: inout Log<Device>
    ) {
        taker.adopt(at: log.endOffset)
        retention.keep(after: slot, cut: cut, from: end, store: store)
        retention.releasePrevious(core: &core, log: &log)
    }

    // MARK: Damage

    /// The durable one cannot be read whole any more. Returns whether that is news.
    package mutating func noteDamagedSnapshot() -> Bool { taker.noteDamaged() }
    /// The log is damaged before this offset. Returns whether that is news.
    @discardableResult mutating func noteDamage(before end: UInt64) -> Bool {
        guard retention.noteDamage(before: end) else { return false }
        taker.wantForDamage()
        return true
    }
    /// Appends again what is still needed of damaged segments, and lets them go.
    mutating func giveUpDamaged<Device: StorageDevice & ~Copyable>(
        core: inout ReplicaCore, log: inout Log<Device>, tally: inout Tally
    ) {
        guard retention.damagedBefore != nil else { return }
        retention.giveUpDamaged(awaitsSnapshot: taker.precedesCarrying(core), core: &core, log: &log, tally: &tally)
    }

    /// See ``FileDesk/turn``.
    mutating func tendFiles<Device: StorageDevice & ~Copyable>(
        now: UInt64, keepsFormer: Bool, fetch: FetchPhase, log: borrowing Log<Device>, states: inout StateWatch,
        core: inout ReplicaCore, tally: inout Tally
    ) -> ReplicaID? {
        guard files.isUsed else { return nil }
        return files.turn(
            now: now, keepsFormer: keepsFormer, fetch: fetch, hearsQuorum: Contact.hearsQuorum(core, now: now),
            log: log,
            states: &states, core: &core, tally: &tally)
    }
}

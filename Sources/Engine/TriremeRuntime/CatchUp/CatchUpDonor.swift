// Serves the members that catch up from this replica: their streams, and the part of the log that they still need (PROTOCOL §8). The
// reactor's thread.
import TriremeCore
import TriremeStorage
import TriremeTransport

struct CatchUpDonor {
    /// A member is served for so long after its last pull.
    private static var servedNanoseconds: UInt64 { 2_000_000_000 }
    /// A member shares the pace with the other origins for so long after its last batch.
    private static var originNanoseconds: UInt64 { 3 * CatchUpPace.gapNanosecondsMaximum }

    private final class Recipient {
        var pull: CatchUpPull
        var pulledAt: UInt64 = 0
        var sender: StreamSender?
        /// Whether the member has followed a stream until its last pull, and not fetched a snapshot.
        var wasStreaming: Bool = false
        /// `nil` while the member needs nothing that this replica has, and has not gained lately.
        var pacer: CatchUpPacer?
        /// Whether the last pace for this member has slowed the writes.
        var isAwaited: Bool = false

        /// Whether the log is kept for this member.
        func isPromising(_ trial: CatchUpTrial, now: UInt64) -> Bool {
            pacer?.isGaining(now: now) == true || trial.isRunning(now: now)
        }

        /// A small log may not last until a new pacer has measured the member. So the next attempt takes over one that gains.
        func endAttempt(_ trial: CatchUpTrial, now: UInt64) { if !isPromising(trial, now: now) { pacer = nil } }

        init(_ pull: CatchUpPull) { self.pull = pull }
    }

    private let me: ReplicaID
    private let generation: Generation
    private let chunkBytes: Int
    private var recipients: [Recipient?] = Array(repeating: nil, count: Limits.members)
    private var served: MemberSet = MemberSet()
    /// These two outlast a recipient, so a member that returns still waits out its pause.
    private var trials: [CatchUpTrial] = Array(repeating: CatchUpTrial(), count: Limits.members)
    private var relapses: [RelapseWatch] = Array(repeating: RelapseWatch(), count: Limits.members)
    /// The members for which the writes have ever waited.
    private var awaited: MemberSet = MemberSet()
    private var pulls: UInt64 = 0
    private var lanes: InlineArray<16, (sequence: UInt64, grewAt: UInt64)> = InlineArray(repeating: (0, 0))
    /// The lowest slot after which a member that gains needs the order; `.max`: none does.
    private(set) var heldSlot: UInt64 = .max
    /// Whether a stream is open. It takes batches in every turn, while they are still in their buffers.
    private(set) var isStreaming: Bool = false
    private(set) var dueAt: UInt64 = .max

    init(_ settings: EngineSettings) {
        (me, generation, chunkBytes) = (settings.core.me, settings.generation, settings.pieceBytes)
    }

    var isActive: Bool { !served.isEmpty }

    mutating func take(
        _ pull: CatchUpPull, from member: ReplicaID, core: borrowing ReplicaCore, packets: PacketTransport?,
        now: UInt64, tally: inout Tally
    ) {
        let recipient = recipients[member.index] ?? Recipient(pull)
        guard recipient.pull.number <= pull.number else { return }
        if pull.snapshotBytesLeft > 0, pull.slot != recipient.pull.slot || !served.contains(member) {
            recipient.endAttempt(trials[member.index], now: now)
            trials[member.index].noteFetch(now: now)
            let executedSlot = core.status(of: member).pointee.executedSlot
            let rest = relapses[member.index].noteFetch(
                slot: pull.slot, executedSlot: executedSlot, generation: pull.number.generation, now: now)
            if rest > 0 {
                tally.note(
                    "catch-up: replica \(member) falls behind again after each snapshot, so this replica slows no writes for it during the next "
                        + "\(rest / 1_000_000_000 + 1) s; its link, its disk or its state machine is too slow for the load: repair that, and restart it"
                )
            }
        }
        let endsStream = recipient.pull.stream != 0 && recipient.pull.stream != pull.stream
        (recipients[member.index], recipient.pull, recipient.pulledAt) = (recipient, pull, now)
        served.insert(member)
        if !pull.isLast { recipient.wasStreaming = pull.stream != 0 }
        if pull.stream != 0, recipient.sender == nil {
            recipient.sender = StreamSender(to: member, chunkBytes: chunkBytes)
        }
        pulls += 1
        // No snapshot has a slot so high, so no piece of one has this tag.
        // The tags of one slot often collide between members, so each member has slots of its own.
        let slot = Limits.slotMaximum + pulls * UInt64(Limits.members) + UInt64(me.index)
        let tag = SnapshotName(origin: me, generation: generation, slot: slot).tag
        // On a slow link, the chunks of a closed stream would hold up the next one until that counts as stalled too.
        if endsStream, pull.snapshotBytesLeft == 0, recipient.sender?.isIdle == false {
            packets?.discardBacklog(of: member)
        }
        recipient.sender?.take(pull, tag: tag, founders: core.configuration.members)
    }

    /// Once a millisecond.
    mutating func noteSilences(_ core: borrowing ReplicaCore, now: UInt64) {
        for member in awaited {
            relapses[member.index].note(
                silence: core.timeouts.silence(of: member, now: now),
                executedSlot: core.status(of: member).pointee.executedSlot)
        }
    }

    func noteSent(place: Int, to member: ReplicaID) { recipients[member.index]!.sender!.noteSent(place: place) }
    func endRead(for member: Int, isWhole: Bool) { recipients[member]!.sender!.endRead(isWhole: isWhole) }

    /// Each round while it ``isActive``.
    ///
    /// - Parameter keptFrom: where the log's records after the newest snapshot begin.
    mutating func turn<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, snapshots: inout Snapshots, gate: inout SealGate,
        core: inout ReplicaCore, batches: inout BatchCache,
        log: inout Log<Device>, network: inout Wire, tally: inout Tally
    ) {
        (heldSlot, isStreaming, dueAt) = (.max, false, .max)
        var held: Recipient?
        for member in served {
            let recipient = recipients[member.index]!
            let hasLeft = now > recipient.pulledAt + Self.servedNanoseconds || !core.membership.others.contains(member)
            let slotsBehind = core.executor.slot - min(core.executor.slot, core.status(of: member).pointee.executedSlot)
            let isBack = recipient.pull.isLast && slotsBehind < Limits.votesAheadSlots
            if isBack { trials[member.index].noteReturn(now: now) }
            if hasLeft, recipient.sender?.isIdle ?? true {
                recipients[member.index] = nil
                served.remove(member)
            }
            if !hasLeft, recipient.pull.stream != 0, let sender = recipient.sender {
                isStreaming = true
                dueAt = min(
                    dueAt,
                    sender.turn(now: now, core: core, batches: batches, log: &log, network: &network, tally: &tally))
            }
            // A member also sends a last pull when its stream has stalled. It is then far behind, and soon opens another one.
            let needsLog =
                !hasLeft && (!recipient.pull.isLast || recipient.wasStreaming && !isBack)
                && recipient.pull.slot + 1 >= core.learner.oldestEntry
            if needsLog, !recipient.pull.isLast {
                pace(
                    member, now: now, keptFrom: snapshots.retention.keptFrom, snapshots.taker, &gate, core, &batches,
                    log, &network,
                    tally.counters)
            } else {
                recipient.endAttempt(trials[member.index], now: now)
                if recipient.isAwaited { announce(gap: 0, for: member, recipient, now, &gate, core, &network) }
            }
            if needsLog, recipient.isPromising(trials[member.index], now: now), recipient.pull.slot < heldSlot {
                (heldSlot, held) = (recipient.pull.slot, recipient)
            }
        }
        core.note(.keepsEntries(above: heldSlot))
        batches.store.keep(above: held?.pull.cut)
        guard let held, heldSlot < core.snapshot.slot else { return }
        // A snapshot comes at half of an index, so a member that is only a little behind it stays below this.
        if batches.store.mostUncovered(by: held.pull.cut) > batches.store.capacity / 8 * 5
            || core.learner.commitIndex - heldSlot > core.learner.history.limit / 8 * 5
        {
            snapshots.widenIndexes()
        }
    }

    /// Measures the member once a period, and tells the origins how far to slow down for it.
    private mutating func pace<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ member: ReplicaID, now: UInt64, keptFrom: UInt64, _ snapshots: borrowing SnapshotTaker,
        _ gate: inout SealGate, _ core: borrowing ReplicaCore, _ batches: inout BatchCache,
        _ log: borrowing Log<Device>, _ network: inout Wire, _ counters: borrowing EngineCounters
    ) {
        let recipient = recipients[member.index]!
        let (pull, work) = (recipient.pull, work(core, log, counters))
        trials[member.index].note(isSlow: core.timeouts.slowMembers.contains(member), now: now)
        var pacer = recipient.pacer ?? CatchUpPacer(work: work, doneBytes: pull.doneBytes, now: now)
        defer { recipient.pacer = pacer }
        guard pacer.isDue(now: now) else { return }
        pacer.measure(work, doneBytes: pull.doneBytes, isSlowed: !gate.brake.awaited.isEmpty, now: now)
        let room = room(above: pull, keptFrom: keptFrom, snapshots, core, &batches, log)
        let isResting = relapses[member.index].isResting(now: now)
        let gap =
            isResting
            ? 0
            : pacer.gapNanoseconds(
                snapshotBytesLeft: pull.snapshotBytesLeft,
                slotsBehind: core.executor.slot - min(core.executor.slot, pull.slot), room: room,
                roundTrip: core.timeouts.roundTrip(to: member), trial: &trials[member.index], now: now)
        if gap > 0 {
            relapses[member.index].noteSlowed(now: now)
            awaited.insert(member)
        }
        let origins = countOrigins(core, now)
        guard pacer.isPressed && !isResting || recipient.isAwaited else { return }
        announce(gap: gap * origins, for: member, recipient, now, &gate, core, &network)
    }

    /// A gap of 0 ends the last pace at once. If it gets lost, that pace expires a little later.
    private func announce<Wire: Network & ~Copyable>(
        gap: UInt64, for member: ReplicaID, _ recipient: Recipient, _ now: UInt64, _ gate: inout SealGate,
        _ core: borrowing ReplicaCore, _ network: inout Wire
    ) {
        let pace = CatchUpPace(member: member, gapNanoseconds: gap)
        recipient.isAwaited = gap > 0
        gate.take(pace, now: now)
        for other in core.membership.others { network.send(.catchUpPace, to: other) { pace.encode(into: &$0) } }
    }

    private func work<Device: StorageDevice & ~Copyable>(
        _ core: borrowing ReplicaCore, _ log: borrowing Log<Device>, _ counters: borrowing EngineCounters
    ) -> CatchUpPacer.Work {
        var work = CatchUpPacer.Work()
        (work.batches, work.slots) = (Double(counters.executedBatches), Double(core.executor.slot))
        work.payloadBytes = Double(counters.ownPayloadBytes + counters.receivedPayloadBytes)
        // A record of the backlog in memory has a header and padding.
        work.logBytes = log.device.isDurable ? Double(log.endOffset) : work.payloadBytes + 32 * work.batches
        return work
    }

    /// What this replica can add before it has to give up something that a member needs.
    private func room<Device: StorageDevice & ~Copyable>(
        above pull: CatchUpPull, keptFrom: UInt64, _ snapshots: borrowing SnapshotTaker, _ core: borrowing ReplicaCore,
        _ batches: inout BatchCache, _ log: borrowing Log<Device>
    ) -> SnapshotRoom {
        var room = snapshots.roomForCatchUp(core: core, log: log)
        room.batches -= min(room.batches, batches.store.mostUncovered(by: pull.cut))
        room.slots -= min(room.slots, core.learner.commitIndex - min(core.learner.commitIndex, pull.slot))
        guard log.device.isDurable else {
            room.bytes = batches.backlog.freeBytes(above: pull.slot)
            return room
        }
        let start = max(log.releasedOffset, pull.slot >= core.snapshot.slot ? log.segmentStart(of: keptFrom) : 0)
        room.bytes -= min(room.bytes, log.endOffset - start)
        return room
    }

    private mutating func countOrigins(_ core: borrowing ReplicaCore, _ now: UInt64) -> UInt64 {
        var count: UInt64 = 0
        for lane in core.membership.all {
            let sequence = core.executor.cut[lane.index].sequence
            if sequence != lanes[lane.index].sequence { lanes[lane.index] = (sequence, now) }
            if now < lanes[lane.index].grewAt + Self.originNanoseconds { count += 1 }
        }
        return max(1, count)
    }
}

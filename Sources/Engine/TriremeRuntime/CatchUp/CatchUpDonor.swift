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
        /// `nil` while the member needs nothing that this replica has, and has not gained lately.
        var pacer: CatchUpPacer?
        var trial: CatchUpTrial
        /// Whether the last pace for this member has slowed the writes.
        var isAwaited: Bool = false

        /// Whether the log is kept for this member.
        func isPromising(now: UInt64) -> Bool { pacer?.isGaining(now: now) == true || trial.isRunning(now: now) }

        /// A small log may not last until a new pacer has measured the member. So the next attempt takes over one that gains.
        func endAttempt(now: UInt64) { if !isPromising(now: now) { pacer = nil } }

        init(_ pull: CatchUpPull, _ trial: CatchUpTrial) { (self.pull, self.trial) = (pull, trial) }
    }

    private let me: ReplicaID
    private let generation: Generation
    private let chunkBytes: Int
    private var recipients: [Recipient?] = Array(repeating: nil, count: Limits.members)
    private var served: MemberSet = MemberSet()
    /// Of the members that have left. One that returns has to wait for its next trial as if it had stayed.
    private var formerTrials: [CatchUpTrial] = Array(repeating: CatchUpTrial(), count: Limits.members)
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

    mutating func take(_ pull: CatchUpPull, from member: ReplicaID, founders: Int, now: UInt64) {
        let recipient = recipients[member.index] ?? Recipient(pull, formerTrials[member.index])
        guard recipient.pull.number <= pull.number else { return }
        if pull.snapshotBytesLeft > 0, pull.slot != recipient.pull.slot || !served.contains(member) {
            recipient.endAttempt(now: now)
            recipient.trial.noteFetch(now: now)
        }
        (recipients[member.index], recipient.pull, recipient.pulledAt) = (recipient, pull, now)
        served.insert(member)
        if pull.stream != 0, recipient.sender == nil {
            recipient.sender = StreamSender(to: member, chunkBytes: chunkBytes)
        }
        pulls += 1
        // No snapshot has a slot so high, so no piece of one has this tag.
        let tag = SnapshotName(origin: me, generation: generation, slot: Limits.slotMaximum + pulls).tag
        recipient.sender?.take(pull, tag: tag, founders: founders)
    }

    func noteSent(place: Int, to member: ReplicaID) { recipients[member.index]!.sender!.noteSent(place: place) }
    func endRead(for member: Int, isWhole: Bool) { recipients[member]!.sender!.endRead(isWhole: isWhole) }

    /// Each round while it ``isActive``.
    ///
    /// - Parameter keptFrom: where the log's records after the newest snapshot begin.
    mutating func turn<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, keptFrom: UInt64, snapshots: inout SnapshotTaker, brake: inout WriteBrake,
        core: inout ReplicaCore, batches: inout BatchCache,
        log: inout Log<Device>, network: inout Wire, tally: inout Tally
    ) {
        (heldSlot, isStreaming, dueAt) = (.max, false, .max)
        var held: Recipient?
        for member in served {
            let recipient = recipients[member.index]!
            let hasLeft = now > recipient.pulledAt + Self.servedNanoseconds || !core.membership.others.contains(member)
            let slotsBehind = core.executor.slot - min(core.executor.slot, core.status(of: member).pointee.executedSlot)
            if recipient.pull.isLast, slotsBehind < Limits.votesAheadSlots { recipient.trial.end(now: now) }
            if hasLeft, recipient.sender?.isIdle ?? true {
                (recipients[member.index], formerTrials[member.index]) = (nil, recipient.trial)
                served.remove(member)
            }
            if !hasLeft, recipient.pull.stream != 0, let sender = recipient.sender {
                isStreaming = true
                dueAt = min(
                    dueAt,
                    sender.turn(now: now, core: core, batches: batches, log: &log, network: &network, tally: &tally))
            }
            guard !hasLeft, !recipient.pull.isLast, recipient.pull.slot + 1 >= core.learner.oldestEntry else {
                recipient.endAttempt(now: now)
                if recipient.isAwaited { announce(gap: 0, for: member, recipient, now, &brake, core, &network) }
                continue
            }
            recipient.trial.note(isSlow: core.timeouts.slowMembers.contains(member), now: now)
            let work = work(core, log, tally.counters)
            var pacer = recipient.pacer ?? CatchUpPacer(work: work, doneBytes: recipient.pull.doneBytes, now: now)
            if pacer.isDue(now: now) {
                let pull = recipient.pull
                pacer.measure(work, doneBytes: pull.doneBytes, isSlowed: !brake.awaited.isEmpty, now: now)
                let room = room(above: pull, keptFrom: keptFrom, snapshots, core, &batches, log)
                let gap = pacer.gapNanoseconds(
                    snapshotBytesLeft: pull.snapshotBytesLeft,
                    slotsBehind: core.executor.slot - min(core.executor.slot, pull.slot),
                    room: room, roundTrip: core.timeouts.roundTrip(to: member), trial: &recipient.trial, now: now)
                let origins = countOrigins(core, now)
                if pacer.isPressed || recipient.isAwaited {
                    announce(gap: gap * origins, for: member, recipient, now, &brake, core, &network)
                }
            }
            recipient.pacer = pacer
            if recipient.isPromising(now: now), recipient.pull.slot < heldSlot {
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

    /// A gap of 0 ends the last pace at once. If it gets lost, that pace expires a little later.
    private func announce<Wire: Network & ~Copyable>(
        gap: UInt64, for member: ReplicaID, _ recipient: Recipient, _ now: UInt64, _ brake: inout WriteBrake,
        _ core: borrowing ReplicaCore, _ network: inout Wire
    ) {
        let pace = CatchUpPace(member: member, gapNanoseconds: gap)
        recipient.isAwaited = gap > 0
        brake.take(pace, now: now)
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

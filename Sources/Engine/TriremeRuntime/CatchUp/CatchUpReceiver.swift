// Catches up from one donor: opens and closes the stream, and tells the donor how far this replica has come (PROTOCOL §8). The reactor's thread.
import TriremeCore
import TriremeTransport

struct CatchUpReceiver: ~Copyable {
    /// What execution waits for.
    enum Need {
        /// It has work, or waits for this replica's own disk or state machine.
        case nothing
        /// An entry or a batch that has not arrived.
        case order
    }

    private static var pullNanoseconds: UInt64 { 20_000_000 }
    /// Within so many slots of its donor, a replica can set aside the new batches until the stream has brought the rest.
    private static var nearSlots: UInt64 { 8 }
    /// A shorter catch-up is not worth leaving the multicast groups.
    private static var skipAfterNanoseconds: UInt64 { 500_000_000 }
    /// Loopback has no congestion window, so the socket has to hold all that is in flight.
    private static var unpacedChunks: Int { 8 }

    var inbox: StreamInbox
    private let chunkBytes: Int
    private var number: StatusNumber
    private(set) var donor: ReplicaID?
    /// The donors whose streams have stalled. The others come first.
    private var failed: MemberSet = MemberSet()
    /// After a stall, single requests get their turn until then.
    private var pausedUntil: UInt64 = 0
    private var pulled: (at: UInt64, limit: UInt64) = (0, 0)
    private var replayedBytes: UInt64 = 0
    /// When execution last got on or had work, and how far it and the stream had come.
    private var progress: (at: UInt64, slot: UInt64, offset: UInt64) = (0, 0, 0)
    /// The slot at which the last streams have stalled, and how many of them.
    private var stalls: (slot: UInt64, count: Int) = (0, 0)
    /// When execution last got on, or waited for the stream.
    private var flowedAt: UInt64 = 0
    /// Whether this replica is about as far as its donor, and since when that has been so, or not so.
    private var nearness: (isNear: Bool, since: UInt64) = (false, 0)
    /// What the donor had executed when this replica came near. The stream has those slots in flight.
    private var nearGoal: UInt64 = 0
    /// Whether the stream brings all that execution needs next, so that single requests would only fetch it twice.
    private(set) var replacesRequests: Bool = false
    /// Whether new batches would only take the link from the catch-up, and then be dropped.
    private(set) var skipsNewBatches: Bool = false

    init(_ settings: EngineSettings) {
        inbox = StreamInbox(capacity: StreamChunks.count * settings.batchBytes)
        chunkBytes = settings.pieceBytes
        number = StatusNumber(settings.generation, 0)
    }

    var isActive: Bool { donor != nil }
    var dueAt: UInt64 { isActive ? pulled.at + Self.pullNanoseconds : .max }

    mutating func take(_ chunk: StreamChunk, _ bytes: UnsafeRawBufferPointer, from member: ReplicaID) {
        if member == donor { _ = inbox.take(chunk, bytes) }
    }

    mutating func removeFirst() { replayedBytes += UInt64(inbox.removeFirst()) }

    /// Each round while it ``isActive``, and otherwise once a millisecond.
    mutating func turn<Wire: Network & ~Copyable>(
        need: Need, fetcher: borrowing SnapshotFetcher, now: UInt64, core: inout ReplicaCore, network: inout Wire
    ) {
        let (former, formerStream) = (donor, inbox.stream)
        if fetcher.replacesOrder {
            inbox.open(stream: 0)
            donor = fetcher.donor
            note(isNear: !Lag.isFar(core), now)
        } else {
            if let donor, inbox.stream != 0, !goesOn(with: donor, need, now, core, network.packets) {
                inbox.open(stream: 0)
            }
            if inbox.stream == 0 { open(need, now, core, network.packets) }
        }
        guard donor != nil || former != nil else { return }
        if former == nil { nearness.since = now }
        if let former, former != donor { send(nextPull(core), to: former, core, &network) }
        (replacesRequests, skipsNewBatches) = (false, false)
        if let donor {
            // While execution is held up here, single requests can still bring what the next vote needs.
            replacesRequests =
                inbox.stream != 0 && core.executor.slot < core.status(of: donor).pointee.executedSlot
                && now < flowedAt + core.timeouts.stuck / 2
            skipsNewBatches =
                !nearness.isNear
                && (replacesRequests || Lag.isFar(core))
                && now >= nearness.since + Self.skipAfterNanoseconds
                    + min(4 * core.timeouts.roundTrip(to: donor), 2 * Self.skipAfterNanoseconds)
            if need == .order, isTrickling(now, core, network.packets) { core.note(.decidedBatchArrived) }
            pull(from: donor, isNews: donor != former || inbox.stream != formerStream, fetcher, now, core, &network)
        }
        core.note(.followsStream(replacesRequests))
        core.note(.skipsNewBatches(skipsNewBatches))
    }

    /// On a slow link a chunk takes longer than the core waits for a batch, and a snapshot would come no faster. But each new stream may
    /// break off at the same batch, so packets prove nothing after the second stall.
    private func isTrickling(_ now: UInt64, _ core: borrowing ReplicaCore, _ packets: PacketTransport?) -> Bool {
        guard inbox.stream != 0, stalls.slot != core.executor.slot || stalls.count < 2, let packets else {
            return false
        }
        return now < packets.lastPacket(of: ReplicaID(Limits.snapshotLane)).at + Self.pullNanoseconds
    }

    private mutating func note(isNear: Bool, _ now: UInt64) {
        if isNear != nearness.isNear { nearness = (isNear, now) }
    }

    /// The last donor comes first, since only it may have kept its log for this replica.
    private mutating func open(_ need: Need, _ now: UInt64, _ core: borrowing ReplicaCore, _ packets: PacketTransport?)
    {
        let last = donor.take()
        // An origin that has left this replica behind has no room on its link for requests.
        let isLeftBehind = packets?.excludingOrigins.isEmpty == false
        guard need == .order || last != nil, now >= pausedUntil, isLeftBehind || Lag.isFar(core) else { return }
        var able = Lag.membersAhead(core)
        for member in able where core.status(of: member).pointee.oldestEntry > core.executor.slot + 1 {
            able.remove(member)
        }
        if able.isSubset(of: failed) { failed = MemberSet() }
        able = able.subtracting(failed)
        donor = last.flatMap { able.contains($0) ? $0 : nil } ?? Lag.bestDonor(among: able, core)
        guard donor != nil else { return }
        // Pulls have the same counter, so no two streams of this replica have one name.
        inbox.open(stream: UInt64(number.generation.counter) << 40 &+ number.counter &+ 1)
        (progress, flowedAt) = ((now, core.executor.slot, 0), now)
        note(isNear: false, now)
    }

    private mutating func goesOn(
        with donor: ReplicaID, _ need: Need, _ now: UInt64, _ core: borrowing ReplicaCore, _ packets: PacketTransport?
    ) -> Bool {
        let (roundTrip, goal) = (core.timeouts.roundTrip(to: donor), core.status(of: donor).pointee.executedSlot)
        let lag = goal - min(goal, core.executor.slot)
        if !nearness.isNear { nearGoal = goal }
        note(isNear: lag == 0 || (nearness.isNear || lag <= Self.nearSlots) && !Lag.isFar(core), now)
        // The origins need a round trip to send new batches again. Those that take this replica's link for slow send none.
        if nearness.isNear, core.executor.slot >= min(goal, nearGoal),
            now >= nearness.since + 2 * roundTrip + Self.pullNanoseconds,
            lag == 0 && Lag.isFar(core) || packets?.excludingOrigins.isEmpty ?? true
        {
            failed = MemberSet()
            return false
        }
        if need == .order || core.executor.slot != progress.slot { flowedAt = now }
        if need == .nothing || lag == 0
            || (core.executor.slot, inbox.window.lowerBound) != (progress.slot, progress.offset)
        {
            progress = (now, core.executor.slot, inbox.window.lowerBound)
        }
        let timeout = core.timeouts.stuck / 4 + 3 * roundTrip
        // On a slow or lossy link a chunk takes longer. Without receipts, nothing repairs a gap.
        let isArriving = packets.map { now < $0.lastPacketAt(from: donor) + timeout } ?? false
        let allowed =
            isArriving
            ? (inbox.hasGap ? 3 : 8) * timeout
            : packets == nil && inbox.hasGap ? 2 * core.timeouts.retry(donor) : timeout
        guard now >= progress.at + allowed || !core.membership.others.contains(donor) else { return true }
        stalls = (core.executor.slot, stalls.slot == core.executor.slot ? stalls.count + 1 : 1)
        // A stream that has brought something may only have lost a chunk, so the same donor opens the next one at once.
        if inbox.window.lowerBound == 0 || !inbox.hasGap {
            failed.insert(donor)
            pausedUntil = now + timeout / 2
        }
        return false
    }

    // MARK: Pulls

    private mutating func pull<Wire: Network & ~Copyable>(
        from donor: ReplicaID, isNews: Bool, _ fetcher: borrowing SnapshotFetcher, _ now: UInt64,
        _ core: borrowing ReplicaCore, _ network: inout Wire
    ) {
        let window = inbox.window.prefix(network.packets == nil ? Self.unpacedChunks * chunkBytes : .max)
        guard isNews || now >= dueAt || window.upperBound >= pulled.limit + UInt64(Self.unpacedChunks / 2 * chunkBytes)
        else { return }
        var pull = nextPull(core)
        (pull.doneBytes, pull.stream, pull.window) = (fetcher.doneBytes + replayedBytes, inbox.stream, window)
        if fetcher.replacesOrder {
            (pull.slot, pull.cut, pull.snapshotBytesLeft) = (
                fetcher.file.name.slot, fetcher.file.description.cut, fetcher.bytesLeft
            )
        }
        pulled = (now, window.upperBound)
        send(pull, to: donor, core, &network)
    }

    private mutating func nextPull(_ core: borrowing ReplicaCore) -> CatchUpPull {
        number.counter += 1
        return CatchUpPull(number: number, slot: core.executor.slot, cut: core.executor.cut)
    }

    private func send<Wire: Network & ~Copyable>(
        _ pull: CatchUpPull, to member: ReplicaID, _ core: borrowing ReplicaCore, _ network: inout Wire
    ) {
        guard core.membership.others.contains(member), case let founders = core.configuration.members else { return }
        network.send(.catchUpPull, to: member) { pull.encode(into: &$0, founders: founders) }
    }
}

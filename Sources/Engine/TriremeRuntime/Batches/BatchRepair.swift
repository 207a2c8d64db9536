// Asking for lost batches, and giving them again (PROTOCOL §3.4). The repair is the same bytes.
import TriremeCore
import TriremeStorage
import TriremeTransport

/// When to ask for what a lane lacks: after a short random wait, since most gaps close by themselves, then ever more rarely.
private struct BatchAsk {
    private(set) var dueAt: UInt64?
    private(set) var attempts: UInt32 = 0
    private(set) var startedAt: UInt64 = 0

    mutating func start(now: UInt64, after wait: UInt64) {
        guard dueAt == nil else { return }
        startedAt = now
        dueAt = now + wait
    }
    mutating func putOff(until time: UInt64) { dueAt = time }
    /// - Parameter most: what the wait grows to, if it is not longer than that at first: what is missing may hold up the whole order.
    mutating func asked(now: UInt64, wait: UInt64, most: UInt64, roundTrip: UInt64 = 0) {
        dueAt = now + roundTrip + max(wait, min(wait << UInt64(min(attempts, 7)), most))
        attempts += 1
    }
    mutating func stop() {
        dueAt = nil
        attempts = 0
    }
}

package struct BatchRepair {
    /// Batches asked for at a time, and given for one request.
    private static var batchesPerRequest: UInt64 { 32 }
    /// Generations of a lane that are asked about at a time.
    private static var requestsPerLane: Int { 4 }
    /// A gap shows only once news of the batch has arrived, so this wait covers reordering and not distance.
    private static var firstWaitNanoseconds: UInt64 { 400_000 }
    /// The longest usual pause between two packets of a batch.
    private static var arrivingNanoseconds: UInt64 { 5_000_000 }
    /// The same for a link that several senders fill. They all pause while they drain its queue.
    private static var idleLinkNanoseconds: UInt64 { 25_000_000 }
    /// A member counts as sending for so long after its last packet.
    private static var sendingNanoseconds: UInt64 { 100_000_000 }

    private let me: ReplicaID
    private let generation: Generation
    private let retryNanoseconds: UInt64
    private var asks = InlineArray<16, BatchAsk>(repeating: BatchAsk())
    /// The lanes whose ``asks`` are running.
    private var asking = MemberSet()
    private var share: LinkShare
    private var tail: TailProbe = TailProbe()
    private(set) var slowLinks: SlowLinkWatch = SlowLinkWatch()
    /// The member from which each lane's last batch came in order.
    private var suppliers: InlineArray<16, ReplicaID?> = InlineArray(repeating: nil)
    /// When each lane's last lone batch came. Those have no receipts, so only a request repairs one.
    private var loneAt: InlineArray<16, UInt64> = InlineArray(repeating: 0)

    package init(_ settings: EngineSettings) {
        (me, generation) = (settings.core.me, settings.generation)
        retryNanoseconds = settings.core.timing.retryNanoseconds
        share = LinkShare(settings, burstBytes: Self.batchesPerRequest * UInt64(settings.batchBytes))
    }

    // MARK: Asking

    @_addressableSelf package func dueAt() -> UInt64 {
        var due = UInt64.max
        for lane in asking { due = min(due, asks[lane.index].dueAt ?? .max) }
        return due
    }
    /// What a lane lacks is asked for again after the first, short wait.
    mutating func restart(_ lane: ReplicaID) {
        asks[lane.index].stop()
        asking.remove(lane)
    }
    /// No request leaves while each turn calls this.
    mutating func restartAll() { for lane in asking { restart(lane) } }
    /// The rest of an answer may be on its way, so the clock starts again. Only the oldest gap counts: what the owner sends in a later generation is no answer, and would put off the next question.
    mutating func noteArrival(_ batch: BatchDescriptor, core: borrowing ReplicaCore) {
        if asks[batch.lane.index].dueAt != nil, batch.generation == oldestGap(batch.lane, core) { restart(batch.lane) }
    }

    mutating func noteLone(of lane: ReplicaID, now: UInt64) { loneAt[lane.index] = now }

    mutating func noteSupplier(_ member: ReplicaID, of batch: BatchDescriptor, core: borrowing ReplicaCore) {
        guard batch.sequence == (core.lanes.track(batch.lane, batch.generation)?.appended ?? 0) + 1 else { return }
        suppliers[batch.lane.index] = member
    }

    package mutating func askForMissing<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, cursor: ExecutionCursor, ring: borrowing Ring, batches: borrowing BatchCache,
        log: borrowing Log<Device>,
        core: inout ReplicaCore, network: inout Wire, tally: inout Tally
    ) {
        for lane in core.lanes.mayLack.union(asking) {
            let index = lane.index
            guard core.lanes.isMissingSome(lane), let gap = oldestGap(lane, core) else {
                if asks[index].dueAt != nil { restart(lane) }
                continue
            }
            asking.insert(lane)
            asks[index].start(
                now: now,
                after: Self.firstWaitNanoseconds + core.randomWait(Self.firstWaitNanoseconds)
            )
            guard let due = asks[index].dueAt, due <= now else { continue }
            if let packets = network.packets, case let end = queuedUntil(lane, gap, packets, batches.early, core, now),
                now < end
            {
                // A later batch may show meanwhile that this one was lost.
                asks[index].putOff(until: min(end, now + retryNanoseconds))
                continue
            }
            let (attempt, isAlongRing) = (asks[index].attempts, ring.carries(lane, core: core, now: now))
            if attempt == 0, isAlongRing,
                ring.isOnItsWay(
                    lane, gap, since: asks[index].startedAt, early: batches.early, core: core,
                    hasReceipts: network.packets != nil, now: now)
            {
                asks[index].putOff(until: now + retryNanoseconds)
                continue
            }
            let requests = requests(
                lane, attempt: attempt, cursor: cursor, wantsBuffers: network.wantsBuffers, batches, core, log)
            var roundTrip: UInt64 = 0
            for i in requests.indices {
                guard let request = requests[i] else { break }
                roundTrip = max(
                    roundTrip,
                    ask(
                        request, attempt: attempt, now: now, cursor: cursor, ring: ring, core: core, network: &network,
                        tally: &tally))
            }
            let wait = max(retryNanoseconds, isAlongRing ? Ring.answerNanoseconds : 0)
            // Another member may get the batch at any time, and must be asked before the ballot counts as stuck.
            let most = min(128 * retryNanoseconds, core.timeouts.stuck / 4)
            asks[index].asked(now: now, wait: core.randomWait(about: wait), most: most, roundTrip: roundTrip)
        }
    }

    /// Until when the next batch of a lane's oldest gap counts as queued. Its sender repeats what gets lost of it, and would ignore a request.
    private func queuedUntil(
        _ lane: ReplicaID, _ generation: Generation, _ packets: PacketTransport, _ early: borrowing EarlyBatches,
        _ core: borrowing ReplicaCore, _ now: UInt64
    ) -> UInt64 {
        let (last, next) = (packets.lastPacket(of: lane), (core.lanes.track(lane, generation)?.appended ?? 0) + 1)
        let (isBegun, ask) = (last.isIncomplete(next), asks[lane.index])
        let isArriving = isBegun && last.sequence == next
        let soon = isArriving ? last.at + Self.arrivingNanoseconds : 0
        guard isArriving || ask.attempts == 0, now < last.at + Self.sendingNanoseconds,
            loneAt[lane.index] + Self.sendingNanoseconds < now,
            core.membership.others.subtracting(packets.excludingOrigins).contains(lane),
            case let owner = core.status(of: lane), owner.pointee.number.generation == generation,
            owner.pointee.sentSequence < next + UInt64(PacketTransport.heldBatches),
            core.timeouts.isOnTime(lane, now: now)
        else { return soon }
        if !isArriving {
            guard isBegun || last.sequence < next && !early.holds(lane, generation, next + 1) else { return 0 }
            // The batch has left its owner. Its missing packets can only wait in a switch's queue, which is short.
            if isBegun || core.learner.committed[lane.index].sequence >= next {
                return ask.startedAt + Self.arrivingNanoseconds
            }
        }
        // A status tells of a batch when it is sealed. The batch may then wait for its owner's window, or behind other lanes' packets.
        return min(packets.lastPacketAt + Self.idleLinkNanoseconds, last.at + Self.sendingNanoseconds)
    }

    /// The lowest generation of a lane in which something is missing that is needed.
    private func oldestGap(_ lane: ReplicaID, _ core: borrowing ReplicaCore) -> Generation? {
        var oldest: Generation?
        let executed = core.executor.cut[lane.index].generation
        core.lanes.forEach(lane) { track in
            if isNeeded(lane, track, executed: executed) { oldest = min(oldest ?? track.generation, track.generation) }
        }
        return oldest
    }
    /// A generation that execution has passed needs nothing more; what is only decided is still to be executed.
    private func isNeeded(_ lane: ReplicaID, _ track: LaneTrack, executed: Generation) -> Bool {
        track.isMissing && track.generation >= executed && !(lane == me && track.generation == generation)
    }

    /// Each attempt begins at other generations: what nobody has any more must not stand in the way of what somebody has.
    private func requests<Device: StorageDevice & ~Copyable>(
        _ lane: ReplicaID, attempt: UInt32, cursor: ExecutionCursor, wantsBuffers: Bool,
        _ batches: borrowing BatchCache,
        _ core: borrowing ReplicaCore, _ log: borrowing Log<Device>
    ) -> InlineArray<4, BatchRequest?> {
        let executed = core.executor.cut[lane.index].generation
        // The first stretch that is missing: up to what came early.
        func request(_ track: LaneTrack) -> BatchRequest? {
            let first = track.appended + 1
            guard isNeeded(lane, track, executed: executed), !batches.early.holds(lane, track.generation, first),
                batches.admission(
                    lane, track.generation, first, cursor: cursor, wantsBuffers: wantsBuffers, core: core, log: log)
                    != .refused
            else { return nil }
            // No more than there is room for, and than all lanes' answers together find buffers for.
            let share = min(Int(Self.batchesPerRequest), max(1, EngineSettings.repairBuffers / core.membership.width))
            let isUrgent =
                cursor.awaits(lane, track.generation, first) || core.awaitsForVote(lane, track.generation, first)
            let room = max(isUrgent ? 8 : 1, batches.freePlaces(lane, wantsBuffers: wantsBuffers))
            var last = first
            while last < track.wanted, last - first + 1 < UInt64(min(share, room)),
                !batches.early.holds(lane, track.generation, last + 1)
            {
                last += 1
            }
            return BatchRequest(lane: lane, generation: track.generation, first: first, last: last)
        }
        var possible = 0
        core.lanes.forEach(lane) { if request($0) != nil { possible += 1 } }
        let first = possible > 0 ? Int(attempt) * Self.requestsPerLane % possible : 0
        var requests = InlineArray<4, BatchRequest?>(repeating: nil)
        var (place, count) = (0, 0)
        core.lanes.forEach(lane) { track in
            guard let request = request(track) else { return }
            defer { place += 1 }
            guard (place + possible - first) % possible < Self.requestsPerLane else { return }
            requests[count] = request
            count += 1
        }
        return requests
    }

    /// Returns the round trip to the member that it asked.
    func ask<Wire: Network & ~Copyable>(
        _ request: BatchRequest, attempt: UInt32, now: UInt64, cursor: ExecutionCursor, ring: borrowing Ring,
        core: borrowing ReplicaCore, network: inout Wire, tally: inout Tally
    ) -> UInt64 {
        guard !core.membership.isAlone else { return 0 }
        let sender = likelySender(of: request, attempt: attempt, network.packets, cursor: cursor, ring, core, now)
        let target = sender ?? holder(of: request, attempt: attempt, cursor: cursor, ring, core, now)
        tally.counters.repairsAsked += 1
        network.send(.repair, to: target) { request.encode(into: &$0) }
        // The slots of a fast round collide until the batch is here, and its owner may have died while it sent it.
        if attempt == 0, sender == nil, core.election.currentBallot.kind == .fast,
            let second = core.membership.others.circle(after: me).first(where: {
                $0 != target && isHeard($0, core, now) && reports($0, request, core)
            })
        {
            tally.counters.repairsAsked += 1
            network.send(.repair, to: second) { request.encode(into: &$0) }
        }
        return core.timeouts.roundTrip(to: target)
    }

    /// The member that probably sends the batch already. It knows what is on its way and ignores that part of a request, while any other member
    /// would send the batch a second time over a link that is full.
    private func likelySender(
        of request: BatchRequest, attempt: UInt32, _ packets: PacketTransport?, cursor: ExecutionCursor,
        _ ring: borrowing Ring,
        _ core: borrowing ReplicaCore, _ now: UInt64
    ) -> ReplicaID? {
        let lane = request.lane
        // Along a ring a batch waits in the queue of each hop.
        let isAlongRing = ring.carries(lane, core: core, now: now)
        let timeout = isAlongRing ? 2 * core.timeouts.stuck : core.timeouts.stuck / 2
        guard let packets, asking.contains(lane), now - asks[lane.index].startedAt < timeout else { return nil }
        let isAwaited = cursor.awaits(lane, request.generation, request.first)
        func holds(_ member: ReplicaID) -> Bool {
            core.membership.others.contains(member) && !core.timeouts.isGone(member)
                && core.timeouts.silence(of: member, now: now) < core.timeouts.absence
                && (member == lane
                    ? core.status(of: member).pointee.number.generation == request.generation
                    : reports(member, request, core))
                && (!isAwaited || core.status(of: member).pointee.oldestEntry <= cursor.slot)
        }
        func sends(_ member: ReplicaID) -> Bool {
            holds(member) && now < packets.lastPacketAt(from: member) + Self.sendingNanoseconds
        }
        let supplier = suppliers[lane.index].flatMap { $0 != lane && sends($0) ? $0 : nil }
        // The owner's link is full of new batches, so a slow member catches up from somebody else.
        if packets.excludingOrigins.contains(lane), supplier == nil,
            let other = core.membership.others.subtracting(packets.excludingOrigins).circle(after: me).first(where: {
                attempt < 2 ? holds($0) : sends($0)
            })
        {
            return other
        }
        if let supplier { return supplier }
        if isAlongRing {
            guard let before = ring.nearestHolder(lane, request.generation, request.first, core: core, now: now) else {
                return nil
            }
            return sends(before) ? before : nil
        }
        return sends(lane) || (attempt == 0 && holds(lane) && isHeard(lane, core, now)) ? lane : nil
    }

    private func reports(_ member: ReplicaID, _ request: BatchRequest, _ core: borrowing ReplicaCore) -> Bool {
        let held = core.status(of: member).received(request.lane.index)
        return held.generation == request.generation && held.sequence >= request.first
    }

    /// Who executed the slot that waits for the batch, and keeps batches that old. Else first the owner, if it lives in that
    /// generation; then, in turn, those that report the batch. Every third time, and where nobody that is heard is one of
    /// these, anybody in turn: a status tells what its sender has, not whether it hears, nor all the generations that it holds.
    private func holder(
        of request: BatchRequest, attempt: UInt32, cursor: ExecutionCursor, _ ring: borrowing Ring,
        _ core: borrowing ReplicaCore, _ now: UInt64
    ) -> ReplicaID {
        let (members, owner) = (core.membership.others, request.lane)
        guard attempt % 3 != 2 else { return member(Int(attempt) / 3, of: members) }
        let turn = Int(attempt - attempt / 3)
        var (keepers, reporters) = (MemberSet(), MemberSet())
        for member in members where isHeard(member, core, now) {
            let status = core.status(of: member)
            if status.pointee.executedSlot >= cursor.slot, status.pointee.oldestEntry <= cursor.slot {
                keepers.insert(member)
            }
            if reports(member, request, core) { reporters.insert(member) }
        }
        if cursor.awaits(owner, request.generation, request.first), !keepers.isEmpty {
            return member(turn, of: keepers)
        }
        // The owner's link carries each batch once along a ring: whoever is nearer has it, too.
        if attempt == 0, ring.carries(owner, core: core, now: now), owner != me,
            let nearest = ring.nearestHolder(owner, request.generation, request.first, core: core, now: now),
            isHeard(nearest, core, now)
        {
            return nearest
        }
        if attempt % 3 == 0, members.contains(owner), isHeard(owner, core, now),
            core.status(of: owner).pointee.number.generation == request.generation
        {
            return owner
        }
        // The owner has its own turn, and its links have lost the batch before.
        let others = reporters.subtracting(MemberSet(only: owner))
        if !others.isEmpty { return member(Int(attempt) / 3, of: others) }
        return member(turn, of: reporters.isEmpty ? members : reporters)
    }
    /// The n-th of the other members, beginning after this one, in turn.
    private func member(_ n: Int, of others: MemberSet) -> ReplicaID {
        var member = me
        for _ in 0...n % others.count { member = others.member(after: member) ?? me }
        return member
    }
    /// Whether a member is worth asking: it speaks on time, and hears this replica.
    private func isHeard(_ member: ReplicaID, _ core: borrowing ReplicaCore, _ now: UInt64) -> Bool {
        core.timeouts.isOnTime(member, now: now) && core.isHeard(by: member, within: core.timeouts.absence)
    }

    // MARK: Answering

    /// Somebody lacks batches: those still in memory go at once, others are read back first. What goes beyond this replica's share of the
    /// link is not sent: whoever lacks it asks again, and another member.
    ///
    /// - Parameter reported: how far the member says that it has received the lane.
    package mutating func serve<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        _ request: BatchRequest, to member: ReplicaID, reported: Position = .empty, now: UInt64,
        batches: inout BatchCache, log: inout Log<Device>,
        network: inout Wire, tally: inout Tally
    ) {
        let isPaced = network.packets != nil
        share.refill(now: now, network, tally.counters)
        let last = request.first + min(request.last - request.first, Self.batchesPerRequest - 1)
        for sequence in request.first...last {
            guard let stored = batches.store.cell(request.lane, request.generation, sequence)?.pointee else { return }
            if let packets = network.packets {
                if isOutdated(stored, reported: reported, now: now) || packets.isDelivering(stored.batch, to: member)
                    || batches.reads.isReading(offset: stored.offset, for: member)
                {
                    continue
                }
                guard hasRoom(for: member, readsBack: stored.buffer == nil, packets, batches) else {
                    tally.counters.repairsPutOff += 1
                    return
                }
            }
            if let buffer = stored.buffer {
                // Changed bytes would be refused there, again and again, while the log has the right ones. Whether they have changed costs a
                // checksum, so the share is asked first.
                guard isPaced || mayGive(stored.batch, &tally),
                    batches.isStillWhole(stored.batch, in: buffer, tally: &tally)
                else { return }
                send(stored.batch, buffer: buffer, to: member, pool: batches.pool, network: &network, tally: &tally)
            } else if let payload = batches.backlog.payload(of: stored) {
                guard isPaced || mayGive(stored.batch, &tally), let buffer = batches.pool.take(.reserve) else { return }
                batches.pool.payload(buffer).copyMemory(from: payload, byteCount: Int(stored.batch.payloadBytes))
                send(stored.batch, buffer: buffer, to: member, pool: batches.pool, network: &network, tally: &tally)
            } else if !stored.isDamaged {
                guard batches.isReadable(stored, log: log), batches.pool.freeCount(.reserve) > 0,
                    isPaced || mayGive(stored.batch, &tally)
                else { return }
                batches.startRead(stored, for: .repair(member), log: &log, tally: &tally)
            }
        }
    }
    /// A status, and the receipt with it, may overtake a request. An old batch that the member reports may still be damaged on its disk.
    private func isOutdated(_ stored: StoredBatch, reported: Position, now: UInt64) -> Bool {
        stored.batch.generation == reported.generation && stored.batch.sequence <= reported.sequence
            && now < stored.sealedAt + Self.sendingNanoseconds
    }
    /// Answers keep their buffers until they are confirmed. They must leave some for this replica's own execution.
    private func hasRoom(
        for member: ReplicaID, readsBack: Bool, _ packets: PacketTransport, _ batches: borrowing BatchCache
    ) -> Bool {
        packets.backlog(of: member) < PacketTransport.catchUpBatches
            && (!readsBack || batches.pool.freeCount(.reserve) > EngineSettings.reserveBuffers / 4)
    }
    private mutating func mayGive(_ batch: BatchDescriptor, _ tally: inout Tally) -> Bool {
        let may = share.take(Limits.headerBytes + Int(batch.payloadBytes))
        if !may { tally.counters.repairsPutOff += 1 }
        return may
    }
    func send<Wire: Network & ~Copyable>(
        _ batch: BatchDescriptor, buffer: UInt32, to member: ReplicaID, pool: BufferPool, network: inout Wire,
        tally: inout Tally
    ) {
        var batch = batch
        batch.due.noteHeldUp()
        pool.holdForSend(buffer)
        tally.counters.repairsSent += 1
        tally.counters.repairedBytes += UInt64(batch.payloadBytes)
        network.send(batch, payload: pool.payload(buffer), to: member, token: SendToken.buffer(buffer).word)
    }

    // MARK: Losses that no gap shows

    /// Once in a turn. See ``TailProbe``.
    mutating func isDecisionOverdue(isWaiting: Bool, commitIndex: UInt64, now: UInt64) -> Bool {
        tail.review(isWaiting: isWaiting, commitIndex: commitIndex, now: now)
    }
    var probeDueAt: UInt64 { tail.dueAt }
    /// Once in a round. See ``SlowLinkWatch``.
    mutating func reviewLinks(_ packets: PacketTransport, core: inout ReplicaCore, now: UInt64) {
        slowLinks.review(packets, core: &core, now: now)
    }
}

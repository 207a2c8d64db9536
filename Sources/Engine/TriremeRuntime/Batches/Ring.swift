// Batches along a ring, for networks without multicast: each member sends a batch once, to the next one, which passes it on (PROTOCOL §3.10).
import TriremeCore
import TriremeTransport

package struct Ring: ~Copyable {
    /// How long a lane may stall, beside the time round the ring, before its next batch is asked for although other lanes' batches come: on a
    /// full link its turn may be that late. Whoever asks for what is only late makes the link fuller.
    private static var timeoutNanoseconds: UInt64 { 100_000_000 }
    /// A member that has lacked a batch for longer than this and a round trip is slow itself: a full link alone delays by less.
    private static var delayNanoseconds: UInt64 { 50_000_000 }
    /// Takes the place of that timeout where each hop repairs its own packets. It is shorter than the stuck timeout.
    private static var queuedNanoseconds: UInt64 { 400_000_000 }
    /// How long an answer may take beyond its round trip: it waits for the same links.
    static var answerNanoseconds: UInt64 { 25_000_000 }
    /// Without a batch for so long the link from the member before this one is idle. Distance shifts batches, and does not space them.
    private static var idleLinkNanoseconds: UInt64 { 5_000_000 }
    /// Links are idle while the ring waits, so they count as full for a while longer.
    private static var fullNanoseconds: UInt64 { 1_000_000_000 }
    /// The longest pause of a member that the ring waits for.
    private static var pauseNanosecondsMaximum: UInt64 { 100_000_000 }

    private let pinned = Pinned()
    private let me: ReplicaID
    private let way: ReplicaReport.Way
    private let heartbeatNanoseconds: UInt64
    /// Statuses come every 5 ms at any distance. To leave out a member that only speaks late costs a batch that arrives twice; to wait for a
    /// dead one holds up all after it.
    private let silenceNanoseconds: UInt64
    private var choice = RingChoice()
    private var links = RingLinks()
    /// When the last batch came, of whichever lane.
    private var arrivedAt: UInt64 = 0
    /// Until when the links count as full.
    private var fullUntil: UInt64 = 0

    package init(_ settings: EngineSettings) {
        (me, way) = (settings.core.me, settings.way)
        heartbeatNanoseconds = settings.core.timing.heartbeatNanoseconds
        silenceNanoseconds = settings.core.timing.suspicionNanoseconds / 2
    }

    /// How own batches reach the others.
    var presentWay: ReplicaReport.Way { choice.isRing ? .ringForRoom : way }
    mutating func noteArrival(now: UInt64) { arrivedAt = now }

    /// Whether a lane's batches go along the ring. Their owner's status says so.
    func carries(_ lane: ReplicaID, core: borrowing ReplicaCore, now: UInt64) -> Bool {
        guard lane != me else { return way == .ring || choice.isInForce(now: now) }
        return core.status(of: lane).pointee.usesRing
    }
    private func carriesAny(core: borrowing ReplicaCore, now: UInt64) -> Bool {
        for lane in 0..<core.membership.width where carries(ReplicaID(lane), core: core, now: now) { return true }
        return false
    }

    /// Whether own batches have to take the ring, since multicast does not reach the others and this link has no room for copies.
    mutating func review<Wire: Network & ~Copyable>(
        isByClock: Bool, now: UInt64, counters: borrowing EngineCounters, network: borrowing Wire,
        core: inout ReplicaCore
    ) {
        guard core.membership.all.count > 2 else { return }
        if network.linkBytesPerSecond > 0 { fullUntil = now + Self.fullNanoseconds }
        if isByClock, carriesAny(core: core, now: now) { links.review(core, every: silenceNanoseconds, now: now) }
        if way == .multicast {
            choice.look(
                now: now, copies: network.unicastMembers.nonzeroBitCount, isFull: network.linkBytesPerSecond > 0,
                ownBytes: counters.ownPayloadBytes, receivedBytes: counters.receivedPayloadBytes)
        }
        core.note(.usesRing(way == .ring || choice.isRing))
    }

    /// How far apart votes, positions and cuts are kept: three batches' time on a full link into this replica or out of it. If they left as soon as
    /// there are new ones, they would take 2 % of the link from the batches: `make bench-network ARGS="--replicas 5 --mtu 1500 --lanes one
    /// --dissemination ring --durability memory"`. With multicast that gains as much, but doubles the median latency.
    func fullLinkWait<Wire: Network & ~Copyable>(network: borrowing Wire, core: borrowing ReplicaCore, now: UInt64)
        -> UInt64
    {
        let rate = network.linkBytesPerSecond
        let twoBatches = rate > 0 ? 2 * UInt64(Limits.batchBytesMaximum) * 1_000_000_000 / rate : 0
        guard twoBatches > 0, carriesAny(core: core, now: now) else { return 0 }
        return min(twoBatches * 3 / 2, heartbeatNanoseconds)
    }

    // MARK: Passing on

    /// Who gets a batch from this replica, in the order of sending.
    struct Receivers {
        fileprivate(set) var members = InlineArray<16, ReplicaID>(repeating: ReplicaID(0))
        fileprivate(set) var count = 0
        /// The members that the ring goes past because they lag.
        fileprivate(set) var behind: MemberSet = MemberSet()

        /// Adds a member unless it reports the batch. Returns how far it holds the batch's generation.
        @discardableResult
        fileprivate mutating func add(_ member: ReplicaID, for batch: BatchDescriptor, _ core: borrowing ReplicaCore)
            -> UInt64
        {
            let held = core.status(of: member).received(batch.lane.index)
            let has = held.generation == batch.generation ? held.sequence : 0
            guard has < batch.sequence, held.generation <= batch.generation else { return has }
            members[count] = member
            count += 1
            return has
        }
    }

    /// A batch goes to the next member that is heard and hears. The last one before its owner keeps it.
    func nextMembers(
        for batch: BatchDescriptor, core: borrowing ReplicaCore, store: borrowing BatchStore,
        packets: PacketTransport? = nil, now: UInt64
    ) -> Receivers {
        var receivers = Receivers()
        if let skipped = skippedMember(core, now), skipped != batch.lane { receivers.add(skipped, for: batch, core) }
        // The ring goes past learners, so that a distant one delays nobody.
        guard batch.lane == me || (core.membership.isAcceptor && !isSkipped(core, now)) else { return receivers }
        // Where nobody is heard yet an own batch goes to the next member all the same.
        var isAlone = batch.lane == me
        for member in core.membership.others where isAlone && isReached(member, core, now) { isAlone = false }
        for next in core.membership.others.circle(after: me) {
            guard next != batch.lane else { break }
            guard isReached(next, core, now) || isAlone && !core.status(of: next).pointee.skipsNewBatches else {
                continue
            }
            let has = receivers.add(next, for: batch, core)
            // While receipts come, the batches that it lacks may only wait for a full link. Its status is a little older than they are.
            let isQueued = packets.map { batch.sequence <= has + 1 + 2 * UInt64($0.batchesOnHop(to: next)) } ?? false
            // After a pause, a member works off its queue only as fast as the full link lets it.
            let delay = now < fullUntil ? Self.queuedNanoseconds / 2 : Self.delayNanoseconds
            // One that has fallen behind gets its batches beside the ring: the next one does not wait for it.
            if !isQueued, let lacking = store.cell(batch.lane, batch.generation, has + 1),
                now - min(now, lacking.pointee.sealedAt) > delay + core.timeouts.roundTrip(to: next)
            {
                receivers.behind.insert(next)
            } else if core.membership.acceptors.contains(next) {
                break
            }
        }
        return receivers
    }

    /// The member before this one, if the ring goes round it because its link with its own predecessor is broken. It gets its batches from here.
    private func skippedMember(_ core: borrowing ReplicaCore, _ now: UInt64) -> ReplicaID? {
        var nearest: ReplicaID?
        for before in core.membership.otherAcceptors.circle(before: me)
        where core.membership.isAcceptor && isInRing(before, core, now) {
            guard let skipped = nearest else {
                nearest = before
                continue
            }
            let isCutOff = links.isBroken(from: before, to: skipped) || links.isBroken(from: skipped, to: before)
            return isCutOff && isReached(skipped, core, now) ? skipped : nil
        }
        return nil
    }
    /// Whether the ring goes round this replica: the next member hears the one before, whose link with this replica is broken.
    private func isSkipped(_ core: borrowing ReplicaCore, _ now: UInt64) -> Bool {
        let others = core.membership.otherAcceptors
        guard let before = others.member(before: me), let next = others.member(after: me) else { return false }
        // The links are judged a little late, so a member that has just died still looks heard by the next one.
        let isCutOff =
            core.timeouts.silence(of: before, now: now) > 4 * silenceNanoseconds
            || !core.isHeard(by: before, within: 4 * silenceNanoseconds)
        return isCutOff && isInRing(next, core, now) && links.isWhole(from: before, to: next)
    }

    // MARK: Missing batches

    /// Whether the next batch of a lane's oldest gap may still come by itself.
    func isOnItsWay(
        _ lane: ReplicaID, _ generation: Generation, since: UInt64, early: borrowing EarlyBatches,
        core: borrowing ReplicaCore, hasReceipts: Bool = false, now: UInt64
    ) -> Bool {
        var timeout = hasReceipts ? Self.queuedNanoseconds : Self.timeoutNanoseconds
        for member in core.membership.acceptors { timeout += core.timeouts.roundTrip(to: member) }
        guard now - since < timeout, let track = core.lanes.track(lane, generation) else { return false }
        // Batches come one after another: once a later one is here, this one was lost.
        for ahead in 2...9 as ClosedRange<UInt64> where early.holds(lane, generation, track.appended + ahead) {
            return false
        }
        // The member before this one asks for what it lacks itself, and then passes it on.
        return nearestHolder(lane, generation, track.appended + 1, core: core, now: now) == nil
            || now - arrivedAt < Self.idleLinkNanoseconds
    }

    /// The member before this one from which a lane's batches come, if it reports this batch.
    func nearestHolder(
        _ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64, core: borrowing ReplicaCore, now: UInt64
    ) -> ReplicaID? {
        for before in core.membership.others.circle(before: me) {
            guard before != lane else { break }
            guard isInRing(before, core, now), core.membership.acceptors.contains(before) else { continue }
            let held = core.status(of: before).received(lane.index)
            return held.generation > generation || (held.generation == generation && held.sequence >= sequence)
                ? before : nil
        }
        return lane
    }

    /// Whether a member is heard, or may only pause. To go round it would let later batches overtake those that it holds.
    private func isInRing(_ member: ReplicaID, _ core: borrowing ReplicaCore, _ now: UInt64) -> Bool {
        guard !core.status(of: member).pointee.skipsNewBatches, !core.status(of: member).pointee.isLast else {
            return false
        }
        // This replica's own pause does not count, though it reads the batches before the statuses afterwards.
        let silence = core.timeouts.silence(of: member, now: now)
        // A full link leaves a member no room to catch up with what has gone round it.
        if now < fullUntil, silence <= 2 * silenceNanoseconds { return true }
        return silence <= silenceNanoseconds && core.timeouts.isOnTime(member, now: now)
            || !core.timeouts.isGone(member)
                && silence <= min(2 * core.timeouts.lateness(of: member), Self.pauseNanosecondsMaximum)
    }
    private func isReached(_ member: ReplicaID, _ core: borrowing ReplicaCore, _ now: UInt64) -> Bool {
        isInRing(member, core, now) && !links.isBroken(from: me, to: member)
    }
}

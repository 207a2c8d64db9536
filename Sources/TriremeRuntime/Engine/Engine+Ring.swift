// Batches along a ring, for networks without multicast: each member sends a batch once, to the next one, which passes it on (PROTOCOL §3.10).
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// How long a lane may stall before its next batch is asked for, although other lanes' batches come: on a full link its turn may be
    /// that late. Whoever asks for what is only late makes the link fuller.
    private var ringPatienceNanoseconds: UInt64 { 100_000_000 + ringDistance }
    /// A member that has lacked a batch for longer than this and a round trip is slow itself: a full link alone delays by less.
    private static var ringDelayNanoseconds: UInt64 { 50_000_000 }
    /// How long an answer may take beyond its round trip: it waits for the same links.
    static var ringAnswerNanoseconds: UInt64 { 25_000_000 }
    /// Without a batch for so long the link from the member before this one is idle. Distance shifts batches, and does not space them.
    private static var idleLinkNanoseconds: UInt64 { 5_000_000 }
    /// At least the time that a batch needs for the whole ring.
    private var ringDistance: UInt64 {
        (0..<settings.core.members).reduce(0) { $0 + core.timeouts.roundTrip(to: ReplicaID($1)) }
    }

    /// Whether a lane's batches go along the ring. Their owner's status says so; below `ringLevel` all members have the same setting.
    func isAlongRing(_ lane: ReplicaID) -> Bool {
        guard lane != settings.core.me else { return settings.way == .ring || ringChoice.isInForce(now: now) }
        return core.versions.level >= Versions.ringLevel
            ? core.status(of: lane).pointee.usesRing : settings.way == .ring
    }

    /// Whether own batches have to take the ring, since multicast does not reach the others and this link has no room for copies.
    mutating func considerRing() {
        guard settings.core.members > 2 else { return }
        if rounds.isByClock, (0..<settings.core.members).contains(where: { isAlongRing(ReplicaID($0)) }) {
            ringLinks.review(core, every: ringSilenceNanoseconds, now: now)
        }
        guard core.versions.level >= Versions.ringLevel else { return }
        if settings.way == .multicast {
            ringChoice.look(
                now: now, copies: network.unicastMembers.nonzeroBitCount, isFull: network.linkBytesPerSecond > 0,
                ownBytes: counters.ownPayloadBytes, receivedBytes: counters.receivedPayloadBytes)
        }
        core.reports.usesRing = settings.way == .ring || ringChoice.isRing
    }

    /// How far apart votes, positions and cuts are kept: three batches' time on a full link into this replica or out of it. If they left as soon as
    /// there are new ones, they would take 2 % of the link from the batches: `make bench-network ARGS="--replicas 5 --mtu 1500 --lanes one
    /// --dissemination ring --durability memory"`. With multicast that gains as much, but doubles the median latency.
    var fullLinkWait: UInt64 {
        let rate = network.linkBytesPerSecond
        let twoBatches = max(
            network.patienceNanoseconds, rate > 0 ? 2 * UInt64(Limits.batchBytesMaximum) * 1_000_000_000 / rate : 0)
        guard twoBatches > 0, (0..<settings.core.members).contains(where: { isAlongRing(ReplicaID($0)) }) else {
            return 0
        }
        return min(twoBatches * 3 / 2, settings.core.timing.heartbeatNanoseconds)
    }

    /// Sends an own batch to all others, or on its way along the ring.
    mutating func disseminate(_ batch: BatchDescriptor, buffer: UInt32) {
        guard !isAlongRing(settings.core.me) else { return passOn(batch, buffer: buffer) }
        pool.holdForSend(buffer)
        network.multicast(batch, payload: pool.payload(buffer), token: buffer)
    }

    /// Sends a batch from where it lies to the next member that is heard and hears. The last one before its owner keeps it.
    mutating func passOn(_ batch: BatchDescriptor, buffer: UInt32) {
        guard isAlongRing(batch.lane) else { return }
        let me = settings.core.me
        if let skipped = skippedMember, skipped != batch.lane { pass(batch, buffer: buffer, to: skipped) }
        guard batch.lane == me || !isSkipped else { return }
        // Where nobody is heard yet an own batch goes to the next member all the same.
        let isAlone = batch.lane == me && !(1..<settings.core.members).contains { isReached(ringMember($0)) }
        for step in 1..<settings.core.members {
            let next = ringMember(step)
            guard next != batch.lane else { return }
            guard isReached(next) || isAlone else { continue }
            let has = pass(batch, buffer: buffer, to: next)
            // One that has fallen behind gets its batches beside the ring: the next one does not wait for it.
            guard let lacking = store.cell(batch.lane, batch.generation, has + 1),
                now - min(now, lacking.pointee.sealedAt) > Self.ringDelayNanoseconds + core.timeouts.roundTrip(to: next)
            else { return }
        }
    }
    /// Sends a batch unless the member reports it. Returns how far the member holds its generation.
    @discardableResult private mutating func pass(_ batch: BatchDescriptor, buffer: UInt32, to member: ReplicaID)
        -> UInt64
    {
        let held = core.status(of: member).received(batch.lane.index)
        let has = held.generation == batch.generation ? held.sequence : 0
        guard has < batch.sequence, held.generation <= batch.generation else { return has }
        pool.holdForSend(buffer)
        counters.batchesPassedOn += batch.lane == settings.core.me ? 0 : 1
        network.send(batch, payload: pool.payload(buffer), to: member, token: buffer)
        return has
    }

    /// The member before this one, if the ring goes round it because its link with its own predecessor is broken. It gets its batches from here.
    private var skippedMember: ReplicaID? {
        let members = settings.core.members
        guard let first = (1..<members).first(where: { isInRing(ringMember(members - $0)) }),
            let second = (first + 1..<members).first(where: { isInRing(ringMember(members - $0)) })
        else { return nil }
        let (skipped, before) = (ringMember(members - first), ringMember(members - second))
        let isCutOff = ringLinks.isBroken(from: before, to: skipped) || ringLinks.isBroken(from: skipped, to: before)
        return isCutOff && isReached(skipped) ? skipped : nil
    }
    /// Whether the ring goes round this replica: the next member hears the one before, whose link with this replica is broken.
    private var isSkipped: Bool {
        let (before, next) = (ringMember(settings.core.members - 1), ringMember(1))
        // The links are judged a little late, so a member that has just died still looks heard by the next one.
        let isCutOff =
            !isHeard(before, within: 4 * ringSilenceNanoseconds)
            || !core.isHeard(by: before, within: 4 * ringSilenceNanoseconds)
        return isCutOff && isInRing(next) && ringLinks.isWhole(from: before, to: next)
    }

    /// Whether a lane's next batch may still come by itself.
    func isOnItsWay(_ lane: ReplicaID, since: UInt64) -> Bool {
        guard now - since < ringPatienceNanoseconds, let generation = oldestGap(lane),
            let track = core.lanes.track(lane, generation)
        else { return false }
        // Batches come one after another: once a later one is here, this one was lost.
        let isOvertaken = (2...9).contains { early.holds(lane, generation, track.appended + $0) }
        guard !isOvertaken else { return false }
        // The member before this one asks for what it lacks itself, and then passes it on.
        return !predecessorHolds(lane, generation, track.appended + 1)
            || now - batchArrivedAt < Self.idleLinkNanoseconds
    }

    /// The member before this one from which a lane's batches come.
    private func predecessor(for lane: ReplicaID) -> ReplicaID {
        for step in 1..<settings.core.members {
            let before = ringMember(settings.core.members - step)
            if before == lane || isInRing(before) { return before }
        }
        return lane
    }
    /// Whether the member before this one reports a batch. If so, this replica should have it, too, or have it soon.
    private func predecessorHolds(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64) -> Bool {
        let before = predecessor(for: lane)
        guard before != lane else { return true }
        let held = core.status(of: before).received(lane.index)
        return held.generation > generation || (held.generation == generation && held.sequence >= sequence)
    }
    /// The member before this one, if it has what is lacking here.
    func nearestHolder(of request: BatchRequest) -> ReplicaID? {
        predecessorHolds(request.lane, request.generation, request.first) ? predecessor(for: request.lane) : nil
    }
    /// Statuses come every 5 ms at any distance. To leave out a member that only speaks late costs a batch that arrives twice; to wait for a dead one holds up all
    /// behind it.
    private var ringSilenceNanoseconds: UInt64 { settings.core.timing.suspicionNanoseconds / 2 }
    private func isInRing(_ member: ReplicaID) -> Bool {
        isHeard(member, within: ringSilenceNanoseconds) && core.timeouts.isOnTime(member, now: now)
    }
    private func isReached(_ member: ReplicaID) -> Bool {
        isInRing(member) && !ringLinks.isBroken(from: settings.core.me, to: member)
    }
    private func ringMember(_ steps: Int) -> ReplicaID {
        ReplicaID((settings.core.me.index + steps) % settings.core.members)
    }
}

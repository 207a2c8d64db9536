// The waits of the protocol, derived from measured round trips, disk times and lateness (PROTOCOL §15). Pure: time is a value, in
// nanoseconds.

/// What a replica has measured of its cluster, and the timeouts that follow from it.
public struct Timeouts: ~Copyable {
    private let pinned = Pinned()
    /// How long a sequencer may leave a question unanswered before this replica suspects it.
    public private(set) var suspicion: UInt64 = 0
    /// The round trip to the nearest `Q2`.
    public private(set) var quorumRoundTrip: UInt64 = 0
    /// The time of a durable write at the quickest `Q2`. One disk that hangs does not raise it.
    public private(set) var disk: UInt64 = 0
    /// The round trip to the members that an election needs, and the time of a durable write there and here.
    private var electionRoundTrip: UInt64 = 0
    private var electionDisk: UInt64 = 0
    /// The time that the largest batch takes at this replica's share of a full link.
    private var batchNanoseconds: UInt64 = 0

    private var roundTrips: RoundTrips
    private var lateness: Lateness
    private var slow: SlowMembers
    private var brake: StatusBrake = StatusBrake()
    /// The acceptors that are far beyond the nearest `Q2`. Waiting for one would cost each command that longer round trip.
    public private(set) var distantMembers: MemberSet = MemberSet()
    var slowLinks: MemberSet = MemberSet()
    private var disks = InlineArray<16, UInt64>(repeating: 0)
    private var writing = MemberSet()
    /// Ballots seen, and sequencers found stuck, since ordering last worked.
    private var ballots: UInt64 = 0
    private var stalls: UInt64 = 0
    private var startedAt: UInt64?
    private var updatedAt: UInt64 = 0
    private var probedAt: UInt64?
    private let timing: Timing
    private let bounds: ClosedRange<UInt64>
    private let me: ReplicaID

    package init(_ timing: Timing, me: ReplicaID) {
        self.timing = timing
        self.me = me
        bounds =
            timing.suspicionBounds ?? min(4_000_000, timing.suspicionNanoseconds)...5 * timing.suspicionNanoseconds
        roundTrips = RoundTrips(timing)
        lateness = Lateness(learn: timing.learnNanoseconds, longest: bounds.upperBound)
        slow = SlowMembers(timing)
        suspicion = bounded(timing.suspicionNanoseconds)
    }

    // MARK: The timeouts

    /// After so long without a status a member counts as absent, also where a mistake about that is costly.
    public var absence: UInt64 { max(timing.suspicionNanoseconds, suspicion) }
    /// How long a candidate may take: two durable writes, which each may wait for an earlier one, and its round trips. Doubles with each
    /// ballot that fails, up to eight times.
    public var election: UInt64 {
        let least = absence + 3 * timing.suspicionNanoseconds
        let wait = least + 4 * electionDisk + 3 * electionRoundTrip
        return limited(wait << min(ballots - min(ballots, 1), 3), atLeast: least)
    }
    /// How long a slot may stay undecided under a sequencer that is heard. Doubles each time that happens again, up to four times.
    /// It covers three batches on a full link, since another sequencer would not make them arrive sooner.
    public var stuck: UInt64 {
        let least = max(timing.stuckNanoseconds, suspicion + timing.suspicionNanoseconds, 3 * batchNanoseconds)
        return limited((least + 4 * disk + 4 * electionRoundTrip) << min(stalls - min(stalls, 1), 2), atLeast: least)
    }
    /// How long to wait for a member's answer before asking again.
    public func retry(_ member: ReplicaID) -> UInt64 { timing.retryNanoseconds + roundTrips[member.index] }
    /// The same for an answer of a quorum that waits for its disks. A lost question costs a quarter of the answer's time.
    var durableRetry: UInt64 { 2 * timing.retryNanoseconds + (electionRoundTrip + disk) / 4 }
    /// How long the prepare of a member that stands for election may take to arrive here.
    func headStart(of member: ReplicaID) -> UInt64 {
        3 * timing.heartbeatNanoseconds / 5 + roundTrips[member.index] + min(disk, timing.longestNanoseconds / 4)
    }
    /// The range of the random wait of a candidate that has failed before.
    var backoff: UInt64 { min(absence / 2 + electionRoundTrip + disk, timing.longestNanoseconds / 32 + absence) }
    /// The least time between two statuses.
    var statusSpacing: UInt64 { brake.spacing }
    /// The silence after which a member's heartbeat is missed.
    var missedHeartbeat: UInt64 { timing.heartbeatNanoseconds + timing.heartbeatNanoseconds / 5 }

    private func bounded(_ wait: UInt64) -> UInt64 { min(max(wait, bounds.lowerBound), bounds.upperBound) }
    private func limited(_ wait: UInt64, atLeast least: UInt64) -> UInt64 {
        max(least, min(wait, timing.longestNanoseconds))
    }

    // MARK: The members

    /// 0 until it is measured.
    public func roundTrip(to member: ReplicaID) -> UInt64 { roundTrips[member.index] }
    /// Members that pause all the time, or whose disks or links are far slower than the others'.
    public var slowMembers: MemberSet { slow.members.union(slowLinks) }
    /// Whether a member was suspected of silence as the sequencer, or said that it ends, and has not spoken since.
    public func isGone(_ member: ReplicaID) -> Bool { lateness.gone.contains(member) }
    /// How long a member has been silent while this replica ran; `.max`: it has never spoken.
    public func silence(of member: ReplicaID, now: UInt64) -> UInt64 { lateness.silence(of: member, now: now) }
    /// Whether a member's last status is at most a suspicion timeout late.
    public func isOnTime(_ member: ReplicaID, now: UInt64) -> Bool {
        !isGone(member) && silence(of: member, now: now) <= missedHeartbeat + suspicion
    }

    /// By how much a member's status was late at worst, of late.
    public func lateness(of member: ReplicaID) -> UInt64 { lateness.worst(of: member) }

    /// Whether a member has been silent for longer than it ever was of late, and so long that the others' statuses can confirm it.
    func hasMissedHeartbeat(_ member: ReplicaID, now: UInt64) -> Bool {
        let usual = lateness.worst(among: MemberSet(bits: 1 << member.rawValue))
        return silence(of: member, now: now) > missedHeartbeat + max(electionRoundTrip / 2, bounds.lowerBound, usual)
    }

    // MARK: Measurements

    /// How long a member's disk took for its last write, or has taken for the present one.
    ///
    /// - Parameter isWriting: whether that is recent. An idle disk keeps its time, but nobody is called slow for it.
    public mutating func noteDisk(of member: ReplicaID, nanoseconds: UInt64, isWriting: Bool) {
        disks[member.index] = min(nanoseconds, timing.longestNanoseconds)
        if isWriting { writing.insert(member) } else { writing.remove(member) }
    }
    /// A link that carries next to nothing is broken, and must not put an election off for long.
    package mutating func noteLinkShare(bytesPerSecond rate: UInt64) {
        let most = min(2 * timing.stuckNanoseconds, timing.longestNanoseconds / 3)
        batchNanoseconds = rate == 0 ? 0 : min(UInt64(Limits.batchBytesMaximum) * 1_000_000_000 / rate, most)
    }
    package mutating func notePause(_ nanoseconds: UInt64) {
        lateness.notePause(nanoseconds)
        if nanoseconds > ClockGap.leastNanoseconds { roundTrips.forgetSent() }
    }
    package mutating func noteGone(_ member: ReplicaID) { lateness.noteGone(member) }
    package mutating func excuse(_ member: ReplicaID, until: UInt64) { lateness.excuse(member, until: until) }
    /// See ``Lateness/noteWord(of:allowed:isNew:now:)``.
    package mutating func noteWord(of member: ReplicaID, allowed: UInt64, isNew: Bool = false, now: UInt64) {
        if lateness.noteWord(of: member, allowed: allowed, isNew: isNew, now: now) { slow.forget(member) }
    }
    /// Whether the status that leaves now should ask for echoes, to measure round trips.
    mutating func takeProbe(now: UInt64) -> Bool {
        let isDue = probedAt.map { now >= $0 + timing.probeNanoseconds } ?? false
        if isDue || probedAt == nil { probedAt = now }
        return isDue
    }
    package mutating func noteSent(counter: UInt64, wantsEcho: Bool, now: UInt64) {
        roundTrips.noteSent(counter: counter, wantsEcho: wantsEcho, now: now)
    }
    package mutating func noteEcho(counter: UInt64, from member: ReplicaID, now: UInt64) {
        roundTrips.noteEcho(counter: counter, from: member.index, now: now)
    }
    package mutating func noteBallot() { ballots += 1 }
    package mutating func noteStuck() { stalls += 1 }
    /// A slot was decided, or a sequencer has nothing to decide.
    package mutating func noteProgress() { (ballots, stalls) = (0, 0) }

    /// Derives the timeouts again, once per heartbeat.
    ///
    /// - Parameter isIdle: whether heartbeats may be rare (``Rest``). They show no lateness then, so it is learnt again afterwards.
    package mutating func update(now: UInt64, sequencer: ReplicaID, membership: ActiveMembership, isIdle: Bool = false)
    {
        guard now > updatedAt + timing.heartbeatNanoseconds else { return }
        let elapsed = min(now - updatedAt, isIdle ? timing.restNanoseconds : 2 * timing.heartbeatNanoseconds)
        updatedAt = now
        let quorums = membership.quorums
        var present = MemberSet()
        var trips = InlineArray<16, UInt64>(repeating: 0)
        for member in membership.acceptors where member == me || silence(of: member, now: now) <= absence {
            present.insert(member)
            trips[member.index] = roundTrips[member.index]
        }
        quorumRoundTrip = present.leastBound(of: trips) { quorums.isClassic($0) }
        distantMembers = MemberSet()
        // An echo may wait for a heartbeat, so a smaller difference need not be distance.
        for member in membership.otherAcceptors where roundTrips[member.index] > 2 * quorumRoundTrip + missedHeartbeat {
            distantMembers.insert(member)
        }
        electionRoundTrip = present.leastBound(of: trips) { quorums.isPhase1($0) && quorums.isClassic($0) }
        disk = present.leastBound(of: disks) { quorums.isClassic($0) }
        electionDisk = max(
            disks[me.index], present.leastBound(of: disks) { quorums.isPhase1($0) && quorums.isClassic($0) })
        slow.note(lagging: lagging(of: membership.others, present: present, now: now), for: elapsed)
        let heard = present.intersection(membership.others)
        let late = heard.count { roundTrips.delay(of: $0.index) > missedHeartbeat }
        if isIdle { brake = StatusBrake() }
        brake.review(isLate: 2 * late > heard.count, members: membership.all.count, timing: timing)

        let keepsLateness: Bool = isIdle && timing.idleAfterNanoseconds != nil
        if !keepsLateness { lateness.fade(now: now) }
        // The first turns after a rest are slow, so even a replica that keeps its measurements waits for one more interval.
        let learnt: UInt64 =
            keepsLateness ? timing.learnNanoseconds - min(timing.learnNanoseconds, timing.restNanoseconds) : 0
        if !heard.isEmpty { startedAt = max(startedAt ?? now, isIdle ? now - min(now, learnt) : 0) }
        let isLearning = now - (startedAt ?? now) < timing.learnNanoseconds
        // The others' pauses hint at what the sequencer's may be. A slow member's do not, and none may delay a failover for long.
        let hint = min(
            2 * lateness.worst(among: membership.acceptors.subtracting(slow.members)), timing.suspicionNanoseconds)
        let own = max(
            2 * lateness.worst(among: MemberSet(bits: 1 << sequencer.rawValue)), 4 * roundTrips[sequencer.index])
        // A question and its answer may each wait for the brake.
        suspicion = bounded(max(own, isLearning ? timing.suspicionNanoseconds : hint) + 2 * brake.spacing)
    }

    /// Members whose heartbeat is missed, or whose disk takes more than four times as long as the median one.
    private func lagging(of others: MemberSet, present: MemberSet, now: UInt64) -> MemberSet {
        let usualDisk = present.leastBound(of: disks) { 2 * $0.count >= present.count }
        var lagging = MemberSet()
        for member in others {
            let hasSlowDisk = writing.contains(member) && disks[member.index] > 4 * usualDisk + timing.retryNanoseconds
            if hasSlowDisk || silence(of: member, now: now) > missedHeartbeat { lagging.insert(member) }
        }
        return lagging
    }

    /// Measurements are no part of an explorer's state: every member has just spoken.
    mutating func walk(_ w: inout StateWalk) {
        guard w.isReading else { return }
        roundTrips.reset()
        lateness = Lateness(learn: timing.learnNanoseconds, longest: bounds.upperBound)
        for member in 0..<w.members {
            lateness.noteWord(of: ReplicaID(member), allowed: 0, isNew: true, now: StateWalk.now)
        }
        (slow, brake) = (SlowMembers(timing), StatusBrake())
        distantMembers = MemberSet()
        (ballots, stalls, updatedAt, startedAt, probedAt) = (0, 0, StateWalk.now, nil, nil)
        (quorumRoundTrip, disk, electionRoundTrip, electionDisk, batchNanoseconds) = (0, 0, 0, 0, 0)
        suspicion = bounded(timing.suspicionNanoseconds)
    }
}

extension MemberSet {
    /// The least value such that the members of this set with no greater one are enough. The greatest value where all are too few.
    func leastBound(of values: InlineArray<16, UInt64>, isEnough: (MemberSet) -> Bool) -> UInt64 {
        var (left, taken, bound) = (self, MemberSet(), UInt64(0))
        while !left.isEmpty, !isEnough(taken) {
            var next = left.bits.trailingZeroBitCount
            for member in left where values[member.index] < values[next] { next = member.index }
            left.remove(ReplicaID(next))
            taken.insert(ReplicaID(next))
            bound = values[next]
        }
        return bound
    }
}

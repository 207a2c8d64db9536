// To whom a sequencer hands over by itself, and when (PROTOCOL §4, placement). Pure: time is a value, in nanoseconds.

/// Where the operator wants the sequencer.
public enum SequencerPolicy: Sendable, Equatable {
    /// It stays where an election has put it, unless it is slow.
    case anywhere
    /// At one of these members, whenever one of them can take over.
    case among(MemberSet)
    /// Where it gives the lowest mean latency.
    case follow
}

/// Keeps each member's measurements and load, and picks a successor from them.
package struct SequencerPlacement: ~Copyable {
    /// Not private, for the same reason as ``RoundTrips/Sent``.
    struct Report {
        var measurements = Measurements()
        var at: UInt64?
    }
    private let reports = SlotRing(capacity: 16, repeating: Report())
    /// Each lane's commands since the last report, and their moving sum.
    private var commands = InlineArray<16, UInt64>(repeating: 0)
    private var load = InlineArray<16, UInt64>(repeating: 0)
    private var reportedAt: UInt64?
    private var reviewedAt: UInt64 = 0
    /// Since when another member has been the better sequencer.
    private var outdoneSince: UInt64?
    /// This replica is about to end, so it wants no term.
    package private(set) var isRetiring = false
    /// Whether it has named a successor for that in this term, and in an earlier one. Members that all retire would go round in a circle.
    private var hasNamed = false
    private var hasHandedOver = false
    /// Until when each member is passed over, because it did not take over when it was named.
    private var passedOverUntil = InlineArray<16, UInt64>(repeating: 0)
    private let policy: SequencerPolicy
    private let interval: UInt64
    private let me: ReplicaID

    package init(_ configuration: borrowing CoreConfiguration) {
        policy = configuration.sequencerPolicy
        interval = configuration.timing.probeNanoseconds
        me = configuration.me
    }

    // MARK: What it is told

    package mutating func count(_ commands: UInt32, of lane: ReplicaID) {
        self.commands[lane.index] &+= UInt64(commands)
    }
    package mutating func take(_ measurements: Measurements, from member: ReplicaID, now: UInt64) {
        reports[UInt64(member.index)] = Report(measurements: measurements, at: now)
    }
    package mutating func retire() { isRetiring = true }
    package mutating func beginTerm() { (outdoneSince, hasHandedOver) = (nil, hasNamed) }
    package mutating func noteRefusal(by member: ReplicaID, now: UInt64) {
        passedOverUntil[member.index] = now + 40 * interval
    }

    /// This replica's own measurements.
    package var own: Measurements { reports[UInt64(me.index)].measurements }

    /// Takes this replica's own measurements once per interval.
    ///
    /// - Returns: whether it did, so that the others should get them.
    package mutating func measure(_ timeouts: borrowing Timeouts, membership: ActiveMembership, now: UInt64) -> Bool {
        let last = reportedAt ?? now
        reportedAt = last
        guard now >= last + interval || isRetiring != own.slow.contains(me) else { return false }
        reportedAt = now
        var own = Measurements()
        own.slow = timeouts.slowMembers
        if isRetiring { own.slow.insert(me) }
        var isBusy = false
        for member in membership.all {
            // A link that has broken keeps its last round trip.
            let silence = timeouts.silence(of: member, now: now)
            let trip = silence > 4 * timeouts.absence && silence < .max ? 0 : timeouts.roundTrip(to: member)
            own.roundTripMicroseconds[member.index] = UInt32(clamping: (trip + 999) / 1_000)
            isBusy = isBusy || commands[member.index] > 0
        }
        take(own, from: me, now: now)
        // An idle cluster keeps the shares of its last load.
        for lane in 0..<membership.width where isBusy {
            load[lane] = load[lane] - (load[lane] + 15) / 16 + 16 * min(commands[lane], 1 << 40)
            commands[lane] = 0
        }
        return true
    }

    // MARK: What follows

    /// Members that want no term, or that this replica or most others find slow.
    package func unfit(among members: MemberSet, now: UInt64) -> MemberSet {
        var unfit = own.slow
        for member in members
        where names(member, by: member, now: now) || isCalledSlow(member, among: members, now: now) {
            unfit.insert(member)
        }
        if isRetiring { unfit.insert(me) }
        return unfit
    }
    package func isPreferred(_ member: ReplicaID) -> Bool {
        if case .among(let site) = policy { site.contains(member) } else { true }
    }
    /// Whether the sequencer should call ``successor(voters:caughtUp:membership:now:)`` now.
    package func isReviewDue(now: UInt64) -> Bool { isRetiring ? !hasHandedOver : now >= reviewedAt + interval }

    /// The member to hand over to now, if any.
    ///
    /// - Parameters:
    ///   - voters: members that could vote in the successor's round.
    ///   - caughtUp: members that could order at once.
    package mutating func successor(voters: MemberSet, caughtUp: MemberSet, membership: ActiveMembership, now: UInt64)
        -> ReplicaID?
    {
        reviewedAt = now
        var others = voters
        for member in membership.all where member == me || now < passedOverUntil[member.index] {
            others.remove(member)
        }
        let fit = others.intersection(caughtUp).subtracting(unfit(among: membership.acceptors, now: now))
        if isRetiring {
            // Even a member that has to catch up first is better than none.
            let best = best(of: fit.isEmpty ? others : fit, voters, membership)
            hasNamed = hasNamed || best != nil
            return best
        }
        guard let best = best(of: fit, voters, membership), let wait = wait(for: best, voters, membership, now: now)
        else {
            outdoneSince = nil
            return nil
        }
        let since = outdoneSince ?? now
        outdoneSince = now - since < wait ? since : nil
        return now - since < wait ? nil : best
    }

    /// How long `best` has to stay the better sequencer before it takes over: 0.25, 2 or 10 seconds. `nil`: it is not better.
    private func wait(for best: ReplicaID, _ voters: MemberSet, _ membership: ActiveMembership, now: UInt64) -> UInt64?
    {
        if isCalledSlow(me, among: membership.acceptors, now: now) { return interval }
        if !isPreferred(me), isPreferred(best) { return 8 * interval }
        guard policy == .follow, voters.allSatisfy({ isFresh($0, now: now) })
        else { return nil }
        // Less than 3 % or a millisecond is noise.
        let (present, better) = (latency(under: me, voters, membership), latency(under: best, voters, membership))
        return better < 0.97 * present && better + 1_000 < present ? 40 * interval : nil
    }

    /// The preferred member with the lowest latency; of equal ones the next after this replica.
    private func best(of candidates: MemberSet, _ voters: MemberSet, _ membership: ActiveMembership) -> ReplicaID? {
        var best: (member: ReplicaID, rank: (Int, Double))?
        for member in candidates.intersection(membership.others).circle(after: me) {
            let rank = (isPreferred(member) ? 0 : 1, latency(under: member, voters, membership))
            if best == nil || rank < best!.rank { best = (member, rank) }
        }
        return best?.member
    }

    /// The mean latency of a command in a classic round, in microseconds: to the sequencer, on to a `Q2`, and back to its origin.
    private func latency(under sequencer: ReplicaID, _ voters: MemberSet, _ membership: ActiveMembership) -> Double {
        var (sum, weights) = (0.0, 0.0)
        for origin in voters {
            var votes = InlineArray<16, UInt64>(repeating: 0)
            for voter in voters {
                let proposal = roundTrip(origin, sequencer) + roundTrip(sequencer, voter)
                votes[voter.index] = (max(proposal, roundTrip(origin, voter)) + roundTrip(voter, origin)) / 2
            }
            let weight = Double(load[origin.index] + 1)
            sum += weight * Double(voters.leastBound(of: votes) { membership.quorums.isClassic($0) })
            weights += weight
        }
        return weights > 0 ? sum / weights : 0
    }

    /// A link that one end has reported and not measured does not work. Until both have reported, all links are alike.
    func roundTrip(_ a: ReplicaID, _ b: ReplicaID) -> UInt64 {
        guard a != b, reports[UInt64(a.index)].at != nil, reports[UInt64(b.index)].at != nil else { return 0 }
        let there = reports[UInt64(a.index)].measurements.roundTripMicroseconds[b.index]
        let back = reports[UInt64(b.index)].measurements.roundTripMicroseconds[a.index]
        return UInt64(min(there, back) == 0 ? .max : max(there, back))
    }
    func areLinked(_ a: ReplicaID, _ b: ReplicaID) -> Bool { roundTrip(a, b) < UInt32.max }
    /// Whether most of the other members that report find this one slow.
    private func isCalledSlow(_ member: ReplicaID, among members: MemberSet, now: UInt64) -> Bool {
        let reporters = members.count { $0 != member && isFresh($0, now: now) }
        return 2 * members.count { $0 != member && names(member, by: $0, now: now) } > reporters
    }
    private func isFresh(_ member: ReplicaID, now: UInt64) -> Bool {
        reports[UInt64(member.index)].at.map { now - $0 <= 4 * interval } ?? false
    }
    private func names(_ slow: ReplicaID, by member: ReplicaID, now: UInt64) -> Bool {
        isFresh(member, now: now) && reports[UInt64(member.index)].measurements.slow.contains(slow)
    }

    /// It is no part of an explorer's state: the clock there never reaches the first report.
    mutating func walk(_ w: inout StateWalk) {
        w.leaveOut(time: &reportedAt)
        w.leaveOut(time: &reviewedAt)
    }
}

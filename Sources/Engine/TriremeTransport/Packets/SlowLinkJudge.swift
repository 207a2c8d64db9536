// Finds the acceptors whose links are far slower than a quorum's (docs/internals/transport.md#slow-links). Pure: time is a value, in
// nanoseconds.
import TriremeCore

/// A member that holds the group back is not always slow. With two origins among three members, the third one's port fills first, although all
/// links are equal. So a short *trial* sends without waiting for the member. The member is slow if a quorum then takes far more than the
/// member got from all senders together, in several trials in a row.
struct SlowLinkJudge {
    /// Bytes since the start, by member: those of this sender, and those of all senders.
    struct Totals {
        var delivered: InlineArray<16, UInt64> = InlineArray(repeating: 0)
        var inflow: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    }
    private static var periodNanoseconds: UInt64 { 350_000_000 }
    /// A member that is left behind cannot stand in for another one. So neither a TCP flow that takes half of its port may cause that, nor a
    /// fault that passes within two seconds, such as a smaller MTU.
    private static var factor: Double { 3 }
    private static var trialsInRow: Int { 5 }
    /// A trial ends early enough that the sender can still repeat what the member has lost in it.
    private static var trialBytes: UInt64 { UInt64(CongestionWindow.bytesMaximum / 2) }
    private static var trialNanoseconds: UInt64 { 50_000_000 }
    /// The wait after a trial that has found nobody. It doubles.
    private static var pauseNanoseconds: ClosedRange<UInt64> { 500_000_000...32_000_000_000 }
    /// A slow member is taken back once it has kept up for so long.
    private static var probationNanoseconds: UInt64 { 1_000_000_000 }

    /// The group waits so long for a spared member whose port was full although its link is as fast as any.
    private static var crowdedNanoseconds: UInt64 { 8_000_000_000 }

    /// A queue or a loss beyond these shows that a link gets more than it carries.
    private static var overrun: (queueNanoseconds: Double, loss: Double) { (30_000_000, 0.1) }

    private(set) var slow: MemberSet = MemberSet()
    /// The members that the present trial does not wait for.
    private(set) var onTrial: MemberSet = MemberSet()
    /// The bytes per second that each suspect's link carried at most.
    private(set) var capacities: InlineArray<16, Double> = InlineArray(repeating: 0)

    /// The trials that each member has failed in a row.
    private var failed: InlineArray<16, Int> = InlineArray(repeating: 0)
    private var began: (at: UInt64, totals: Totals) = (0, Totals())
    private var notedAt: UInt64 = 0
    /// How long batches have waited in this period, and how long for each member alone.
    private var waited: UInt64 = 0
    private var braked: InlineArray<16, UInt64> = InlineArray(repeating: 0)
    private var pause: UInt64 = pauseNanoseconds.lowerBound
    private var nextTrialAt: UInt64 = 0
    private var behindAt: InlineArray<16, UInt64> = InlineArray(repeating: 0)

    /// The end of the last period in which the group overran each member.
    private var overrunAt: InlineArray<16, UInt64> = InlineArray(repeating: .max)

    private var crowdedUntil: InlineArray<16, UInt64> = InlineArray(repeating: 0)

    /// Those of these members whose ports many senders have filled. A queue that lasts looks like distance, and sparing the member would let it grow.
    func crowded(among members: MemberSet, now: UInt64) -> MemberSet {
        var crowded = MemberSet()
        for member in members where now < crowdedUntil[member.index] { crowded.insert(member) }
        return crowded
    }

    /// Whether trials are sending a member more than its link seems to carry.
    func isOverrunning(_ member: ReplicaID) -> Bool { failed[member.index] > 0 }

    /// Accounts for the time since the last call. Returns whether ``review(_:roundTrip:now:isQuorum:)`` is due.
    mutating func note(isWaiting: Bool, for brakes: MemberSet, now: UInt64) -> Bool {
        if isWaiting {
            waited += now - notedAt
            for member in brakes { braked[member.index] += now - notedAt }
        }
        notedAt = now
        return !onTrial.isEmpty || now >= began.at + Self.periodNanoseconds
    }

    /// - Parameters:
    ///   - roundTrip: the longest one to the members that are not on trial.
    ///   - isQuorum: whether these members decide together with the sender.
    mutating func review(_ totals: Totals, roundTrip: UInt64, now: UInt64, isQuorum: (MemberSet) -> Bool) {
        let elapsed = max(1, now - began.at)
        if onTrial.isEmpty {
            beginTrial(totals, elapsed: elapsed, now: now, isQuorum)
        } else {
            let isFull = MemberSet.first(Limits.members).contains { delivered(to: $0, totals) >= Self.trialBytes }
            guard isFull || elapsed >= Self.trialNanoseconds + 4 * roundTrip else { return }
            endTrial(totals, elapsed: elapsed, now: now, isQuorum)
        }
        (began, waited, braked) = ((now, totals), 0, InlineArray(repeating: 0))
    }
    /// The group never waits for a spared member, so each period is a trial. An overrun link loses heartbeats and catch-ups too, so the member
    /// is left behind at once. Call it before the period's own review.
    mutating func review(
        spared member: ReplicaID, wasNear: Bool, queueNanoseconds: Double, loss: Double, _ totals: Totals, now: UInt64
    ) {
        let (own, hasQueue) = (delivered(to: member, totals), queueNanoseconds > Self.overrun.queueNanoseconds)
        guard own > 0, hasQueue || loss > Self.overrun.loss else { return }
        func isOutrun(by bytes: (ReplicaID) -> UInt64) -> Bool {
            let enough = bytes(member) + bytes(member) / 16 + UInt64(Limits.batchBytesMaximum)
            return MemberSet.first(Limits.members).contains { bytes($0) > enough }
        }
        if wasNear, hasQueue, inflow(to: member, totals) > own + own / 2, !isOutrun(by: { inflow(to: $0, totals) }) {
            crowdedUntil[member.index] = now + Self.crowdedNanoseconds
            return
        }
        guard isOutrun(by: { delivered(to: $0, totals) }) else { return }
        // A short outage also loses packets, but hardly in two periods.
        guard exchange(&overrunAt[member.index], with: now) == began.at || hasQueue else { return }
        (capacities[member.index], behindAt[member.index]) = (
            Double(inflow(to: member, totals)) * 1e9 / Double(max(1, now - began.at)), now
        )
        slow.insert(member)
    }

    private func inflow(to member: ReplicaID, _ totals: Totals) -> UInt64 {
        totals.inflow[member.index] - min(totals.inflow[member.index], began.totals.inflow[member.index])
    }
    private func delivered(to member: ReplicaID, _ totals: Totals) -> UInt64 {
        totals.delivered[member.index] - min(totals.delivered[member.index], began.totals.delivered[member.index])
    }

    private mutating func beginTrial(_ totals: Totals, elapsed: UInt64, now: UInt64, _ isQuorum: (MemberSet) -> Bool) {
        var suspects = MemberSet()
        for member in MemberSet.first(Limits.members) where 5 * braked[member.index] >= 2 * elapsed {
            let capacity = Double(inflow(to: member, totals)) * 1e9 / Double(waited)
            // The pause is for a link that has not changed.
            if capacity < capacities[member.index] / 2 { nextTrialAt = now }
            if now >= nextTrialAt { capacities[member.index] = capacity }
            suspects.insert(member)
        }
        for member in suspects.complement(Limits.members) { failed[member.index] = 0 }
        if now >= nextTrialAt, isQuorum(suspects.union(slow).complement(Limits.members)) { onTrial = suspects }
    }

    private mutating func endTrial(_ totals: Totals, elapsed: UInt64, now: UInt64, _ isQuorum: (MemberSet) -> Bool) {
        var outrun = MemberSet()
        for suspect in onTrial {
            let own = max(capacities[suspect.index] * Double(elapsed) / 1e9, Double(delivered(to: suspect, totals)))
            var quick = MemberSet()
            for member in onTrial.union(slow).complement(Limits.members)
            where Double(delivered(to: member, totals)) > Self.factor * own {
                quick.insert(member)
            }
            if !quick.isEmpty, isQuorum(quick) { outrun.insert(suspect) }
            behindAt[suspect.index] = now
        }
        for suspect in exchange(&onTrial, with: MemberSet()) {
            failed[suspect.index] = outrun.contains(suspect) ? failed[suspect.index] + 1 : 0
            if failed[suspect.index] >= Self.trialsInRow { slow.insert(suspect) }
        }
        nextTrialAt = outrun.isEmpty ? now + pause : now
        pause = outrun.isEmpty ? min(2 * pause, Self.pauseNanoseconds.upperBound) : Self.pauseNanoseconds.lowerBound
    }

    mutating func note(caughtUp: MemberSet, now: UInt64) {
        for member in slow {
            if !caughtUp.contains(member) { behindAt[member.index] = now }
            if now >= behindAt[member.index] + Self.probationNanoseconds { slow.remove(member) }
        }
    }
    mutating func takeBack(_ members: MemberSet) {
        for member in members { crowdedUntil[member.index] = 0 }
        (slow, onTrial) = (slow.subtracting(members), onTrial.subtracting(members))
    }
}

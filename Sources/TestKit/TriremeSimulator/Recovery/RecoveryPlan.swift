// What a run with a lasting load draws: unequal distances, the load's rate, and one member's outage. ``RecoveryJudge`` carries it out.
import TriremeCore

package struct RecoveryPlan: Sendable, CustomStringConvertible {
    package enum Outage: String, CaseIterable, Sendable {
        case isolation, crash, pause, loss
        case diskStall = "disk stall"
    }

    /// Each machine's round trip to the main site, in nanoseconds. All ways lead through that site.
    let roundTrips: [UInt64]
    /// The time between two single commands.
    let intervalNanoseconds: UInt64
    let outage: Outage
    let outageNanoseconds: UInt64
    /// Which member has the outage, counted from the farthest one on.
    let victim: Int

    package init(
        roundTrips: [UInt64], intervalNanoseconds: UInt64, outage: Outage, outageNanoseconds: UInt64, victim: Int = 0
    ) {
        precondition(roundTrips.contains(0) && intervalNanoseconds > 0 && victim >= 0)
        (self.roundTrips, self.intervalNanoseconds) = (roundTrips, intervalNanoseconds)
        (self.outage, self.outageNanoseconds, self.victim) = (outage, outageNanoseconds, victim)
    }

    var longestRoundTrip: UInt64 { roundTrips.sorted().suffix(2).reduce(0, +) }
    var mainSite: MemberSet { MemberSet(roundTrips.indices.filter { roundTrips[$0] == 0 }) }
    /// One way, by sender and then by receiver.
    var distances: [UInt64] { roundTrips.flatMap { from in roundTrips.map { (from + $0) / 2 } } }

    package var description: String {
        "round trips of \(roundTrips.map { $0 / 1_000_000 }) ms to the main site, "
            + "\(1_000_000_000 / intervalNanoseconds) commands/s after healing"
    }
}

extension Scenario {
    /// Gives the run a lasting load, unless it has trouble that outlasts the healing, or another judge of its end.
    mutating func drawRecovery() {
        guard numbers > 1, circumstance == nil || circumstance == .largeState, faultyLinks == nil, diverging == nil,
            otherShards.isEmpty, !runsTransfers
        else { return }
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x7265_636F_7665, seed))
        var roundTrips = [UInt64](repeating: 0, count: numbers)
        let (layout, far) = (random.below(4), random.between(0, max(members, 2) - 1))
        if layout > 0 { roundTrips[far] = random.between(70, 160) * 1_000_000 }
        if layout == 1, numbers > 2 { roundTrips[(far + 1) % numbers] = random.between(2, 20) * 1_000_000 }
        // Only classic rounds promise a latency that the far member has no part in.
        if random.below(2) == 0 { (orderings, announced, ring) = ([], [], false) }
        follow(
            RecoveryPlan(
                roundTrips: roundTrips, intervalNanoseconds: random.pick([2_000_000, 4_000_000]),
                outage: random.pick(RecoveryPlan.Outage.allCases.filter { $0 != .crash || !isVolatile }),
                outageNanoseconds: random.pick([300_000_000, 1_000_000_000]), victim: random.pick([0, 0, 0, 1, 2])))
        // The smaller log goes round within an outage, so the member then needs a snapshot.
        makeRoom(segments: 16, bytes: random.pick([4 << 20, 16 << 20]))
    }

    /// Fits the timeouts and the length of the story to the plan's distances.
    package mutating func follow(_ plan: RecoveryPlan) {
        precondition(plan.roundTrips.count == numbers && sendsPackets)
        (recovery, geography, sequencerPolicy) = (plan, nil, .among(plan.mainSite))
        let heartbeatsPerRest = timing.restNanoseconds / timing.heartbeatNanoseconds
        let usual = Timing()
        (timing.heartbeatNanoseconds, timing.suspicionNanoseconds, timing.stuckNanoseconds) = (
            usual.heartbeatNanoseconds, usual.suspicionNanoseconds, usual.stuckNanoseconds
        )
        timing.probeNanoseconds = max(timing.probeNanoseconds, timing.suspicionNanoseconds)
        timing.learnNanoseconds = max(timing.learnNanoseconds, 2 * timing.suspicionNanoseconds)
        timing.restNanoseconds = heartbeatsPerRest * timing.heartbeatNanoseconds
        progressBoundNanoseconds += 24 * plan.longestRoundTrip
        // As many as a replica in memory keeps by default.
        if isVolatile { retainedBatches = 1_024 }
        stretch(by: 1 + (300_000_000 + 6 * plan.longestRoundTrip) / healAtNanoseconds)
        fitRefusals(toRoundTrip: plan.longestRoundTrip)
    }

    /// As many faults, commands and reads take so many times as long.
    private mutating func stretch(by factor: UInt64) {
        healAtNanoseconds *= factor
        faultIntervalNanoseconds *= factor
        refuseAfterNanoseconds *= factor
        changes?.intervalNanoseconds *= factor
        workload.intervalNanoseconds *= factor
        workload.sessions?.intervalNanoseconds *= factor
        workload.reads?.intervalNanoseconds *= factor
        workload.reads?.periodNanoseconds *= factor
    }
}

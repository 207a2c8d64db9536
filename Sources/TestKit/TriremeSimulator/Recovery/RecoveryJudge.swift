// Demands that a cluster comes back by itself while a load goes on. All bounds follow from what the world has drawn and what clients
// have seen. Healed links and disks carry many times that load, so no member is excused for being slow.
import TriremeCore

struct RecoveryJudge {
    /// Covers the tails of simulated disks and links, and a few heartbeats.
    private static let localNanoseconds: UInt64 = 40_000_000
    /// A latency may grow by so much beyond twice the usual: the simulated disks draw their times.
    private static let noiseNanoseconds: UInt64 = 2_000_000

    private let world: World
    private let plan: RecoveryPlan
    private var load: LastingLoad

    init(_ plan: RecoveryPlan, in world: World) {
        (self.world, self.plan) = (world, plan)
        load = LastingLoad(world, intervalNanoseconds: plan.intervalNanoseconds)
    }

    /// Call it at the moment at which all faults have healed.
    mutating func judgeHealing() {
        guard let usual = awaitRecovery(from: "healing", latency: { 4 * $0.neededRoundTrip + Self.localNanoseconds })
        else { return }
        world.situations.recoveries += 1
        let members = members
        let victim = members[members.count - 1 - plan.victim % members.count]
        runOutage(of: victim)
        // Another sequencer may open another kind of round, which needs the far member.
        let limit = 2 * usual + Self.noiseNanoseconds + (hasLocalRounds ? 0 : 4 * plan.longestRoundTrip)
        guard
            awaitRecovery(from: "the \(plan.outage.rawValue) of replica \(victim.replica)", latency: { _ in limit })
                != nil
        else { return }
        world.situations.recoveries += 1
    }

    // MARK: What the world has drawn

    /// The nearest come first.
    private var members: [Node] { world.members.filter { !$0.isRetired }.sorted { roundTrip($0) < roundTrip($1) } }
    private var origin: Node? { members.first { !$0.isWitness } }
    private func roundTrip(_ node: Node) -> UInt64 { plan.roundTrips[node.replica.index] }

    /// Whether every sequencer decides with the Q2 that answers first, and the main site can have the sequencer.
    private var hasLocalRounds: Bool {
        let (scenario, acceptors) = (world.scenario, world.epochs.newest.shape.acceptors)
        return scenario.orderings.allSatisfy { $0 == .classic } && scenario.announced.allSatisfy { $0 == 0 }
            && !scenario.usesRing && !members.contains(where: \.mayLackData)
            && members.contains { roundTrip($0) == 0 && !$0.isWitness && acceptors.contains($0.replica) }
    }
    /// To the farthest member that a command has to wait for.
    private var neededRoundTrip: UInt64 {
        guard hasLocalRounds else { return plan.longestRoundTrip }
        var near = MemberSet()
        for node in members {
            near.insert(node.replica)
            if world.epochs.newest.quorums.isClassic(near) { return roundTrip(node) }
        }
        return plan.longestRoundTrip
    }

    // MARK: Running

    private mutating func runOutage(of victim: Node) {
        let (index, end) = (victim.replica.index, world.now + plan.outageNanoseconds)
        world.trace.note(
            world.now, index, "has an outage of \(plan.outageNanoseconds / 1_000_000) ms: \(plan.outage.rawValue)")
        switch plan.outage {
        case .crash: world.kill(index, restartAfter: plan.outageNanoseconds)
        case .pause: world.pauseMachine(index, for: plan.outageNanoseconds)
        case .diskStall: world.stallDisk(of: index, for: plan.outageNanoseconds)
        case .isolation, .loss:
            var random = CoreRandom(seed: world.scenario.seed)
            let lossPerMillion: UInt32 = plan.outage == .loss ? 500_000 : 1_000_000
            world.wire.drops = { ($0.from.index == index || $1 == index) && random.chance(lossPerMillion) }
        }
        while world.now < end, world.referee.violation == nil, let origin {
            load.step(at: origin, roundTrip: neededRoundTrip)
        }
        world.wire.drops = nil
    }

    /// Runs the load until all members keep up for a whole window, and that window's latency is within the limit.
    ///
    /// - Returns: that latency; `nil` after a violation, and where too few disks are left.
    private mutating func awaitRecovery(from trouble: String, latency limit: (Self) -> UInt64) -> UInt64? {
        let (start, lag) = (world.now, 2 * plan.longestRoundTrip + Self.localNanoseconds)
        // It is longer than the lag, so a member that only installs one snapshot after another does not pass.
        let window = lag + 30 * plan.intervalNanoseconds
        var (calmSince, laggard, latency): (UInt64, Node?, UInt64?) = (start, nil, nil)
        while world.now - start < world.scenario.progressBoundNanoseconds {
            guard world.referee.violation == nil, let origin else { return nil }
            load.step(at: origin, roundTrip: neededRoundTrip)
            if let node = members.last(where: { !load.hasReached($0, within: lag) }) {
                (calmSince, laggard) = (world.now, node)
            }
            // Other members would make another latency the usual one.
            if !world.areChangesFinished(executedSlot: 0) { (calmSince, laggard) = (world.now, nil) }
            guard world.now - calmSince >= window else { continue }
            latency = load.latency(over: window)
            guard let latency, latency <= limit(self) else { continue }
            world.trace.note(world.now, nil, "has recovered from \(trouble), with a latency of \(latency / 1_000) µs")
            return latency
        }
        guard world.isHopeful else { return nil }
        let complaint =
            world.now - calmSince < window
            ? laggard.map { "replica \($0.replica) does not keep up: it \(world.standing($0))" }
                ?? "a change of members is not finished"
            : latency.map { "the latency is \($0 / 1_000) µs, and \(limit(self) / 1_000) are allowed" }
                ?? "most commands get no answer"
        world.traceAccounts()
        world.referee.report(
            "no recovery under load: \((world.now - start) / 1_000_000) ms after \(trouble), \(complaint)")
        return nil
    }
}

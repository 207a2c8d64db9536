// The wide mix: everything that the simulator can do to a cluster, at every size and with every quorum system.
import TriremeCore

/// What the runs of seeds are drawn from.
package enum Mix: String, CaseIterable, Sendable {
    /// The common sizes and the faults of networks, processes and power.
    case standard
    /// One to seven replicas, every counting quorum system, all faults, and a quorum that heals before the others.
    case wide
    /// Runs of both other mixes in turn, with rounds that are fast as well as classic, and quorums of every form.
    case mixed
    /// Rounds that name who decides in them, short stories with many elections.
    case announced
    /// Runs of the standard mix in which each replica executes partitions side by side.
    case partitioned
    /// Disks are replaced by empty ones while everything else goes wrong, too, and the replicas take part again.
    case returning
    /// Every mechanism of the protocol in each run, with processes that freeze and thaw beside their successors.
    case combined
    /// Round trips of up to 400 ms and disk writes of up to a second, with a bound on the time that a failover may take.
    case distant
    /// One clock is wrong by years and jumps, all replicas are off for days, and one's state changes by itself.
    case discordant
    /// Clients with sessions retry at other replicas, and use deadlines, timers and large commands.
    case retrying
    /// Datagrams are encrypted, keys are switched on and rotated, and an intruder replays, changes and forges.
    case encrypted
    /// Batches are compressed, once no member lacks LZ4 or has compression off.
    case compressed
    /// Commands are rare, and replicas rest between them, as idle shards do.
    case resting
    /// Voters, learners and witnesses come and go, and quorums change.
    case changing
    /// Several shards with different clocks, and subscribers that merge their events.
    case sharded
    /// Transactions between shards whose ranges move.
    case transfers

    /// Whether disks are replaced and epochs begin. In the end every replica has to vote again.
    var changesMembers: Bool { self == .returning || self == .combined || self == .changing }

    /// - Parameter circumstance: stands in the place of the seed's own.
    package func scenario(seed: UInt64, under circumstance: Circumstance) -> Scenario {
        addTransport(to: story(seed: seed, under: circumstance))
    }
    package func scenario(seed: UInt64) -> Scenario { addTransport(to: basicScenario(seed: seed)) }

    private func addTransport(to basic: Scenario) -> Scenario {
        guard !keepsRun(of: basic.seed) else { return basic }
        var scenario = basic
        scenario.fitRefusals(toRoundTrip: basic.geography?.roundTrips.joined().max() ?? 0)
        let place = Scenario.place(of: basic.seed, in: self)
        guard place < Scenario.packetPlaces else { return scenario }
        scenario.drawPackets()
        if place == 0 { scenario.drawRecovery() }
        for shard in scenario.otherShards.indices { scenario.otherShards[shard].drawPackets() }
        return scenario
    }

    /// The whole run of a kept seed.
    func basicScenario(seed: UInt64) -> Scenario {
        guard self != .sharded, self != .transfers else { return story(seed: seed) }
        var scenario =
            Circumstance.drawn(seed: seed, in: self).map { story(seed: seed, under: $0) } ?? story(seed: seed)
        if self == .combined, seed % 3 == 2 { scenario.drawChanges() }
        if changesMembers { scenario.drawLinkRates() }
        if self != .standard { scenario.drawUnequalMTUs() }
        // Whoever hears too few of the others cannot come back from a restart.
        scenario.isUpgraded = self != .standard && scenario.circumstance != .bridgedMember
        // Half of the runs get down to the shortest suspicion timeouts, and measure and place their sequencers meanwhile.
        if self != .standard, self != .distant, seed / 2 % 2 == 1 {
            scenario.timing.learnNanoseconds = 2 * scenario.timing.suspicionNanoseconds
            scenario.timing.probeNanoseconds = scenario.timing.suspicionNanoseconds
        }
        if scenario.circumstance == nil { scenario.drawReads() }
        // A command that its replica refuses is never executed.
        if self == .combined, seed % 5 == 4, scenario.circumstance == nil, scenario.refuseAfterNanoseconds == 0 {
            scenario.faultyLinks = FaultyLinks(seed: seed)
        }
        return scenario
    }
    /// The run of a seed without any circumstance.
    func story(seed: UInt64) -> Scenario {
        switch self {
        case .standard: .standard(seed: seed)
        case .wide: .wide(seed: seed)
        case .mixed: .mixed(seed: seed)
        case .announced: .announced(seed: seed)
        case .partitioned: .partitioned(seed: seed)
        case .returning: .returning(seed: seed)
        case .combined: .combined(seed: seed)
        case .distant: .distant(seed: seed)
        case .discordant: .discordant(seed: seed)
        case .retrying: .retrying(seed: seed)
        case .encrypted: .encrypted(seed: seed)
        case .compressed: .compressed(seed: seed)
        case .resting: .resting(seed: seed)
        case .changing: .changing(seed: seed)
        case .sharded: .sharded(seed: seed)
        case .transfers: .transfers(seed: seed)
        }
    }
}

extension Scenario {
    /// The run that a seed of the mixed mix stands for: each replica opens rounds of a kind of its own, so that every election,
    /// and every hand-over, may change the kind in the middle of whatever is under way. Most are short stories with faults
    /// and suspicions in quick succession, so that very many can be told.
    package static func mixed(seed: UInt64) -> Scenario {
        var s = seed % 2 == 0 ? Scenario.standard(seed: seed) : .wide(seed: seed)
        if let drawn = RandomQuorums.mixed(seed: seed) {
            s = .wide(seed: seed, quorums: drawn.quorums)
            s.form = drawn.form
        }
        s.mix = .mixed
        var random = CoreRandom(seed: seed &* 0xA24B_AED4 &+ 0xFA57)
        s.orderings = (0..<s.members).map { _ in random.pick([.fast, .fast, .fast, .adaptive, .classic]) }
        if !s.faults.contains(.handOver) { s.faults.append(.handOver) }
        guard random.below(16) > 0 else { return s }
        s.shorten(&random)
        return s
    }

    /// The run that a seed of the announced mix stands for: quorums whose `Q1` are larger than a majority, and replicas of which most name
    /// who decides in their rounds, each as many as it was told to.
    package static func announced(seed: UInt64) -> Scenario {
        var random = CoreRandom(seed: seed &* 0x9FB2_1C65 &+ 0xA22)
        var s = Scenario(
            seed: seed, quorums: random.pick(countingSystems.filter { $0.members > 2 && $0.mayAnnounce }))
        s.mix = .announced
        s.drawSizes(&random)
        s.drawNetwork(&random)
        s.drawFaults(&random)
        if random.below(2) == 0 { s.faults = Fault.allCases.filter { _ in random.below(4) == 0 } }
        s.drawClocks(&random)
        s.healsQuorumFirst = random.below(2) == 0
        s.drawLosses()
        s.drawCopies()
        s.announced = (0..<s.members).map { _ in
            random.below(6) == 0 ? 0 : random.between(s.quorums.classic, min(s.members, s.quorums.classic + 2))
        }
        if random.below(4) == 0 {
            s.orderings = (0..<s.members).map { _ in random.pick([.classic, .classic, .adaptive, .fast]) }
        }
        if !s.faults.contains(.handOver) { s.faults.append(.handOver) }
        if random.below(8) > 0 { s.shorten(&random) }
        return s
    }

    /// The run that a seed of the partitioned mix stands for: a short story whose commands are executed by several workers, in an order that
    /// is drawn.
    package static func partitioned(seed: UInt64) -> Scenario {
        var s = Scenario.standard(seed: seed)
        s.mix = .partitioned
        var random = CoreRandom(seed: seed &* 0xC2B2_AE3D &+ 0x9A27)
        s.partitions = random.between(1, 5)
        s.processors = random.between(1, s.partitions + 1)
        if random.below(8) > 0 { s.shorten(&random) }
        return s
    }

    /// The run that a seed of the returning mix stands for: a short story in which now one disk and now another is replaced by an empty one, or in
    /// which replicas without disks restart.
    package static func returning(seed: UInt64) -> Scenario {
        var random = CoreRandom(seed: seed &* 0xB492_B66F &+ 0x4E7)
        let several = countingSystems.filter { $0.members > 1 && min($0.phase1, $0.classic, $0.fast) > 1 }
        let quorums =
            random.below(2) == 0 ? try? Quorums.standard(members: random.pick([3, 3, 5])) : random.pick(several)
        guard let quorums else { preconditionFailure("the usual quorums are refused") }
        var s = Scenario.wide(seed: seed, quorums: quorums)
        s.mix = .returning
        s.frail = .first(s.members)
        s.damage = [.replacement]
        s.losesSnapshot = false
        s.healsQuorumFirst = false
        s.isVolatile = random.below(8) == 0
        if s.isVolatile { s.retainedBatches = 64 * s.members }
        s.faults = Fault.standard.filter { _ in random.below(3) > 0 } + [.crash, .handOver]
        s.orderings =
            random.below(3) == 0 ? (0..<s.members).map { _ in random.pick([.fast, .adaptive, .classic]) } : []
        if s.quorums.mayAnnounce, random.below(4) == 0 {
            s.announced = (0..<s.members).map { _ in random.pick([0, s.quorums.classic]) }
        }
        s.shorten(&random)
        // Each return takes some exchanges with all others.
        s.healAtNanoseconds *= 4
        return s
    }

    /// The run that a seed of the combined mix stands for. Its replicas differ in their kinds of round and in whom they announce, and relay
    /// votes. They lose disks, freeze, move, are evicted and fetch snapshots, while old datagrams come again.
    package static func combined(seed: UInt64) -> Scenario {
        var random = CoreRandom(seed: seed &* 0x8CB9_2BA7 &+ 0xC0B)
        let systems = countingSystems.filter { (3...5).contains($0.members) && $0.mayAnnounce }
        var s = Scenario.wide(
            seed: seed, quorums: random.pick(systems.filter { Scenario(seed: 0, quorums: $0).mayLoseAnyOne }))
        s.mix = .combined
        s.frail = .first(s.members)
        s.damage = [.replacement]
        (s.losesSnapshot, s.healsQuorumFirst, s.isVolatile) = (false, false, false)
        s.faults = Fault.standard.filter { _ in random.below(2) == 0 } + [.oneWay, .crash, .handOver, .replay]
        s.orderings = (0..<s.members).map { _ in random.pick([.fast, .fast, .adaptive, .classic]) }
        s.announced = (0..<s.members).map { _ in random.pick([0, s.quorums.classic]) }
        s.gathering = true
        s.shorten(&random)
        s.drawRotation()
        // Logs go round within the run, so that a machine that joins needs a snapshot.
        s.segments = 8
        s.healAtNanoseconds *= 8
        s.faultIntervalNanoseconds *= 2
        return s
    }

    /// Lets some replicas of every other run open rotating rounds. It is drawn apart, so that the other runs stay as they were.
    mutating func drawRotation() {
        var random = CoreRandom(seed: seed &* 0x7075_D1E5 &+ 0x207A)
        guard random.below(2) == 0 else { return }
        if orderings.isEmpty { orderings = [Ordering](repeating: .classic, count: members) }
        for member in orderings.indices where random.below(3) > 0 {
            orderings[member] = .rotating
            if member < announced.count { announced[member] = 0 }
        }
        // Schedules need measured round trips, and a rotation also has to end within the run.
        timing.probeNanoseconds = min(timing.probeNanoseconds, random.pick([10_000_000, 25_000_000]))
    }

    /// Makes a short story of it, with faults and suspicions in quick succession.
    mutating func shorten(_ random: inout CoreRandom) {
        healAtNanoseconds = random.pick([25_000_000, 50_000_000, 80_000_000])
        faultIntervalNanoseconds = random.pick([3_000_000, 6_000_000, 12_000_000])
        timing.suspicionNanoseconds = random.pick([3_000_000, 5_000_000, 10_000_000])
        timing.stuckNanoseconds = 10 * timing.suspicionNanoseconds
        timing.heartbeatNanoseconds = timing.suspicionNanoseconds / 4
        settleNanoseconds = 40_000_000
        // Candidacies in such numbers fill a small log with votes that mean nothing any more.
        segments = 16
        segmentBytes = max(segmentBytes, 262_144)
        finalCommands = 6
        links.delayNanoseconds = random.pick([10_000, 30_000, 100_000])
        links.spikeNanoseconds = min(links.spikeNanoseconds, 20_000_000)
    }

    /// Every counting quorum system of 1 to 7 members that the rules of PROTOCOL §2 allow: n(n + 1)/2 pairs (Q1, Q2) each,
    /// with the smallest and the largest QF.
    package static let countingSystems: [Quorums] = (1...7).flatMap { members in
        (1...members).flatMap { phase1 in
            (1...members).flatMap { classic in
                Set([Quorums.smallestFast(members: members, phase1: phase1), members]).sorted().compactMap { fast in
                    try? Quorums(
                        members: members, phase1: phase1, classic: classic, fast: fast, allowSingleCopy: true)
                }
            }
        }
    }

    /// The run that a seed of the wide mix stands for; with other quorums than it draws, if some are given.
    package static func wide(seed: UInt64, quorums given: Quorums? = nil) -> Scenario {
        var random = CoreRandom(seed: seed &* 0xD1B5_4A32 &+ 0x1DE)
        // Half of the runs have a size that is in use, with the usual quorums; the others go through all.
        let usual = [1, 2, 3, 3, 3, 4, 5, 5, 6, 7]
        let drawn =
            random.below(2) == 0
            ? try? Quorums.standard(members: random.pick(usual)) : random.pick(countingSystems)
        guard let quorums = drawn else { preconditionFailure("the usual quorums are refused") }
        var s = Scenario(seed: seed, quorums: given ?? quorums)
        s.mix = .wide
        s.drawSizes(&random)
        s.drawNetwork(&random)
        s.drawFaults(&random)
        s.faults = Fault.allCases.filter { _ in random.below(4) == 0 }
        // Datagrams may change on every link, not only during a fault.
        s.links.flipPerMillion = random.pick([0, 0, 200, 5_000])
        s.drawClocks(&random)
        s.healsQuorumFirst = random.below(2) == 0
        s.drawLosses()
        s.drawCopies()
        return s
    }
}

// What a whole run is under, beside faults that come and go: unequal settings, a disk that stays full, another cluster on the segment.
import TriremeCore

/// A circumstance that lasts for a whole run: of one seed in three of the wide mix, of one in twelve of the mixed and announced ones, and
/// of none of the standard one.
package enum Circumstance: String, CaseIterable, Sendable {
    /// The settings that a cluster's file may change differ between members and change between starts.
    case changingSettings
    /// Replicas restart more than twenty times before there is room for a snapshot.
    case manyLives
    /// Bad disks are read again within milliseconds, beside writes in flight, and what they lost is appended again.
    case scrubUnderLoad
    /// The file systems copy on write: once they are full they refuse to write over what is there, too.
    case copyOnWrite
    /// Bad disks cannot read some sectors any more, at a start and while their replica runs.
    case unreadableSectors
    /// A snapshot takes long against the slots that a replica remembers.
    case largeState
    /// Eight to fifteen members.
    case manyMembers
    /// Nobody submits a command before all is healed, while sequencers change again and again over a small log.
    case noCommands
    /// Another cluster with the same clusterID uses the same multicast group.
    case foreignCluster
    /// A copy of a member's data directory starts at another address.
    case copiedMember
    /// Links go on to lose datagrams when all else is well, and no slot may wait for long all the same.
    case lastingLoss
    /// At times long batches do not arrive: a path's MTU has fallen.
    case narrowPath
    /// At times nobody hears what is multicast.
    case silentMulticast
    /// One member reaches the others through one of them only.
    case bridgedMember
    /// Some commands take longer than it takes to suspect a sequencer.
    case slowCommands

    /// The place in counts.
    package var index: Int { Self.allCases.firstIndex(of: self)! }

    /// What a seed of a mix is under. The generator is such that the seeds of the corpus have none: they stay the runs that they were.
    package static func drawn(seed: UInt64, in mix: Mix) -> Circumstance? {
        guard mix == .wide || mix == .mixed || mix == .announced else { return nil }
        let salt: UInt64 = mix == .wide ? 1 : mix == .mixed ? 2 : 3
        var random = CoreRandom(seed: seed &* 0xC3A5_C85C_97CB_3127 &+ 45_400 &+ salt)
        guard random.below(3) == 0 else { return nil }
        // Runs of the mixed and the announced mix are short, and these are not.
        if mix != .wide, random.below(4) != 0 { return nil }
        // The longest ones are the rarest.
        return random.pick(allCases + allCases.filter { $0 != .manyLives })
    }
}

extension Mix {
    /// The run of a seed under a circumstance, which may be another than the seed's own.
    func story(seed: UInt64, under circumstance: Circumstance) -> Scenario {
        var random = CoreRandom(seed: seed &* 0x2545_F491_4F6C_DD1D &+ 0xC1)
        var s = story(seed: seed)
        if circumstance == .manyMembers { s = Self.large(seed: seed, mix: self, &random) }
        if circumstance == .bridgedMember { s = Self.bridged(seed: seed, mix: self, &random) }
        s.mix = self
        s.circumstance = circumstance
        if Circumstance.drawn(seed: seed, in: self) != circumstance {
            s.replay = "--mix \(self) --circumstance \(circumstance)"
        }
        s.arrange(circumstance, &random)
        s.drawReads()
        return s
    }

    /// Everybody can elect and decide with the member in the middle and those on its own side.
    private static func bridged(seed: UInt64, mix: Mix, _ random: inout CoreRandom) -> Scenario {
        guard let quorums = try? Quorums.standard(members: random.pick([3, 5])) else {
            preconditionFailure("a majority does not meet another one")
        }
        var s = Scenario.wide(seed: seed, quorums: quorums)
        if mix == .mixed { s.orderings = (0..<s.members).map { _ in random.pick([.fast, .adaptive, .classic]) } }
        return s
    }

    /// A wide run of eight to fifteen members. Every status goes to all others, so that it has to be a short one.
    private static func large(seed: UInt64, mix: Mix, _ random: inout CoreRandom) -> Scenario {
        let members = random.below(3) == 0 ? random.between(12, 15) : random.between(8, 11)
        let phase1 = random.pick([members / 2 + 1, members / 2 + 2, members - 1])
        let classic = members - phase1 + 1
        let quorums = try? Quorums(
            members: members, phase1: phase1, classic: classic,
            fast: Quorums.smallestFast(members: members, phase1: phase1))
        guard let quorums else { preconditionFailure("\(phase1) and \(classic) of \(members) members do not meet") }
        var s = Scenario.wide(seed: seed, quorums: quorums)
        if mix == .mixed { s.orderings = (0..<members).map { _ in random.pick([.fast, .adaptive, .classic]) } }
        if mix == .announced, quorums.mayAnnounce {
            s.announced = (0..<members).map { _ in random.pick([0, classic, min(members, classic + 1)]) }
        }
        s.healAtNanoseconds = 60_000_000
        s.faultIntervalNanoseconds = 6_000_000
        s.settleNanoseconds = 60_000_000
        s.finalCommands = 6
        return s
    }
}

extension Scenario {
    /// Makes room for the circumstance, and leaves out what would hide it.
    fileprivate mutating func arrange(_ circumstance: Circumstance, _ random: inout CoreRandom) {
        switch circumstance {
        case .manyMembers, .foreignCluster: break
        case .changingSettings:
            for fault in [Fault.crash, .crashAll] where !faults.contains(fault) { faults.append(fault) }
            makeRoom(segments: 16, bytes: 3 * members * 4 * 4 * FileSettings.largestBatchBytes)
        case .manyLives:
            keepAllDisks()
            // Short lives, in which commands are executed all the same. In every fifth run they end before anybody can be elected.
            lives = random.between(20, 24)
            lifeNanoseconds = random.pick([8_000_000, 12_000_000])
            if seed.isMultiple(of: 5) { lifeNanoseconds = 2_500_000 }
            restarting = random.below(2) == 0 ? MemberSet.first(members) : MemberSet()
            if restarting.isEmpty { restarting.insert(ReplicaID(Int(random.below(UInt64(members))))) }
            faults = random.pick([[], [.loss], [.diskStall], [.pause]])
            healAtNanoseconds = UInt64(lives + 1) * lifeNanoseconds
            timing.suspicionNanoseconds = 3_000_000
            timing.stuckNanoseconds = 30_000_000
            timing.heartbeatNanoseconds = 1_500_000
            links.delayNanoseconds = min(links.delayNanoseconds, 100_000)
            links.lossPerMillion = min(links.lossPerMillion, 1_000)
            links.spikePerMillion = 0
            diskLatencyNanoseconds = min(diskLatencyNanoseconds, 200_000)
            workload.intervalNanoseconds = 2_000_000
            workload.burst = 1
            makeRoom(segments: 16, bytes: 16 << 20)
        case .scrubUnderLoad:
            loseDisks([.misdirection, .rot], &random)
            scrubNanoseconds = 5_000_000
            faultIntervalNanoseconds = min(faultIntervalNanoseconds, 30_000_000)
            workload.intervalNanoseconds = random.pick([200_000, 500_000, 1_000_000])
            diskLatencyNanoseconds = random.pick([50_000, 200_000, 1_000_000])
        case .copyOnWrite:
            keepAllDisks()
            if !faults.contains(.diskFull) { faults.append(.diskFull) }
        case .unreadableSectors: loseDisks([.rot], &random)
        case .largeState:
            // A donor outside the quorum may have a slow disk, and then gives a large snapshot in more time than the bound.
            healsQuorumFirst = false
            // Blocks of two pages each wait for the disk, while slots come as quickly as they can.
            snapshotPaddingBytes = random.pick([500_000, 1_000_000, 2_000_000])
            diskLatencyNanoseconds = random.pick([200_000, 1_000_000])
            workload.intervalNanoseconds = 200_000
            healAtNanoseconds = max(healAtNanoseconds, 350_000_000)
            makeRoom(segments: 16, bytes: random.pick([4 << 20, 16 << 20]))
        case .noCommands:
            keepAllDisks()
            workload.intervalNanoseconds = 1 << 50
            (segments, segmentBytes) = (8, 65_536)
            // A hand-over makes two ballots; the others see to it that some are never opened.
            faults = [Fault](repeating: .handOver, count: 24) + [.crashSequencer, .isolation]
            faultIntervalNanoseconds = 1_000_000
            links.delayNanoseconds = 30_000
            links.lossPerMillion = 0
            diskLatencyNanoseconds = 50_000
            timing.suspicionNanoseconds = 3_000_000
            timing.stuckNanoseconds = 30_000_000
            timing.heartbeatNanoseconds = 750_000
            links.spikePerMillion = 0
            healAtNanoseconds = mix == .wide ? 600_000_000 : 300_000_000
        case .copiedMember: keepAllDisks()
        case .lastingLoss:
            keepAllDisks()
            links = LinkConditions()
            links.lossPerMillion = random.pick([5_000, 10_000, 20_000])
            timing = Timing()
            // What else goes wrong may take longer to mend than the bound allows.
            faults = [.crashSequencer, .partition, .pause]
            healsQuorumFirst = false
            if mix != .announced { orderings = (0..<members).map { _ in random.pick([.fast, .fast, .classic]) } }
            progressBoundNanoseconds = 400_000_000
            (finalCommands, diskLatencyNanoseconds) = (10, 50_000)
            clockRates = [UInt64](repeating: 1_024, count: members)
        case .narrowPath:
            keepAllDisks()
            workload.burst = 60
            workload.commandBytes = 200
            pathTrouble = PathTrouble(
                kind: .long(random.pick([1_000, 2_000])), everyNanoseconds: random.between(150_000_000, 300_000_000),
                lastsNanoseconds: 80_000_000)
        case .silentMulticast:
            keepAllDisks()
            // Not with a donor of snapshots whose disk is slow and which is no part of the quorum.
            healsQuorumFirst = false
            pathTrouble = PathTrouble(
                kind: .multicast, everyNanoseconds: random.between(150_000_000, 300_000_000),
                lastsNanoseconds: 100_000_000)
        case .bridgedMember:
            keepAllDisks()
            healsQuorumFirst = false
            healAtNanoseconds = max(healAtNanoseconds, 300_000_000)
            // Of five, a member that starts again has to be answered by more than the one that it reaches.
            if members > 3 { faults = [.pause, .loss, .slowDisk, .delay] }
            // More than a window of batches.
            workload.commandBytes = 300
            finalCommands = 1_500
        case .slowCommands:
            keepAllDisks()
            timing.suspicionNanoseconds = min(timing.suspicionNanoseconds, 15_000_000)
            timing.heartbeatNanoseconds = min(timing.heartbeatNanoseconds, timing.suspicionNanoseconds / 4)
            batchesPerSlowCommand = random.pick([10, 30, 100])
        }
    }

    mutating func makeRoom(segments: Int, bytes: Int) {
        self.segments = max(self.segments, segments)
        while self.segments * segmentBytes < bytes { segmentBytes *= 2 }
    }
    /// No disk loses anything, so that nobody is excused.
    private mutating func keepAllDisks() {
        frail = MemberSet()
        damage = []
        isVolatile = false
        losesSnapshot = false
    }
    /// As many disks are bad as may be lost while the others still elect, decide and hold a copy of everything.
    private mutating func loseDisks(_ damage: [DamageFault], _ random: inout CoreRandom) {
        keepAllDisks()
        for _ in 0..<4 * members {
            var more = frail
            more.insert(ReplicaID(Int(random.below(UInt64(members)))))
            if mayLose(more) { frail = more }
        }
        guard !frail.isEmpty else { return }
        self.damage = damage
        scrubNanoseconds = 20_000_000
        if !faults.contains(.crash) { faults.append(.crash) }
    }
}

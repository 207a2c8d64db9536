// The production engine and packet transport on a simulated switch. All rates and times are virtual, so they repeat exactly.
import Testing
import TriremeCore
import TriremeSimulator
import TriremeTransport

@Suite struct SwitchTests {
    private func links(_ megabits: Double..., queueBytes: Int = 1_000_000) -> PacketSwitch {
        PacketSwitch(megabits: megabits, queueBytes: queueBytes)
    }
    private func rate(_ cluster: SwitchedCluster, origins: Int = 1, after seconds: Double = 1) -> Double {
        cluster.submit(at: 0..<origins)
        cluster.run(seconds: seconds)
        return cluster.megabits(seconds: 1)
    }
    private func settle(_ cluster: SwitchedCluster) {
        cluster.submit(at: cluster.packetSwitch.megabits.indices, batches: 0)
        cluster.run(seconds: 4)
        #expect(cluster.areStatesEqual)
    }

    @Test(arguments: [(10_000, 41), (50_000, 37)] as [(UInt32, Double)])
    func onlyLostPacketsAreSentAgain(lossPerMillion: UInt32, wanted: Double) throws {
        let cluster = try SwitchedCluster(links(50, 50, 50))
        cluster.wire.conditions.lossPerMillion = lossPerMillion
        #expect(rate(cluster) >= wanted)
        #expect(cluster.sum(\.repairsSent) <= 2)
        #expect(
            (lossPerMillion / 3..<3 * lossPerMillion).contains(
                UInt32(cluster.report(of: 0).members[1].link.lossPerMillion)))
        settle(cluster)
    }

    @Test(arguments: [150_000, 16_000]) func fiveSendersShareShallowQueues(queueBytes: Int) throws {
        let found = try SwitchTrial(members: 5, origins: 5, megabits: 50, queueBytes: queueBytes).run(megabytes: 10)
        #expect(found.megabits >= 40 && found.elections == 0 && found.snapshots == 0, "\(found)")
    }

    @Test(arguments: [10_000.0, 100_000]) func fiveSendersFillFastLinks(megabits: Double) throws {
        let found = try SwitchTrial(members: 5, origins: 5, megabits: megabits, queueBytes: 150_000, lossPercent: 0.1)
            .run(megabytes: 80)
        #expect(found.share >= 0.8 && found.elections == 0 && found.snapshots == 0, "\(found)")
    }

    @Test func theWindowFollowsThePath() throws {
        let trial = SwitchTrial(
            members: 3, origins: 1, megabits: 10_000, queueBytes: 1_000_000, roundTripMicroseconds: 1_000)
        #expect(try trial.run(megabytes: 100).share >= 0.8)
    }

    @Test func aBatchPassesAQueueThatIsSmallerThanItself() throws {
        let cluster = try SwitchedCluster(links(500, 50, 50, queueBytes: 16_000))
        #expect(try #require(cluster.latency(at: 0, payloadBytes: 50_000)) < 30_000_000)
        #expect(rate(cluster) >= 41)
    }

    @Test func limitedMulticastGivesWayToUnicastAndIsTriedAgain() throws {
        let cluster = try SwitchedCluster(links(50, 50, 50))
        cluster.packetSwitch.multicastLimitMegabits = 5
        #expect(rate(cluster, after: 3) >= 21)
        #expect(cluster.megabits(seconds: 4) >= 36, "a trial of multicast costs little")
        #expect(
            cluster.report(of: 0).waySentence.contains("multicast loses too many packets on the way to replica 1, 2"))
        cluster.packetSwitch.multicastLimitMegabits = nil
        settle(cluster)
        cluster.run(seconds: 5)
        #expect(rate(cluster, after: 2) >= 41)
        #expect(cluster.changes(at: 0).last == .multicast(ReplicaID(2)))
    }

    @Test func aPolicerLowersThePace() throws {
        let cluster = try SwitchedCluster(links(1_000, 1_000, 1_000))
        cluster.packetSwitch.limitMegabits = 100
        #expect(rate(cluster) >= 60)
        #expect(cluster.report(of: 0).members[1].link.lossPerMillion < 200_000)
    }

    @Test func aSlowVoterIsLeftBehindUntilItHasCaughtUp() throws {
        let cluster = try SwitchedCluster(links(50, 50, 10, queueBytes: 2_000_000))
        #expect(rate(cluster, after: 4) >= 40)
        for id in 0..<3 {
            let slow = cluster.report(of: id).members[2]
            #expect(slow.isLinkSlow && !slow.isVoting, "at replica \(id)")
        }
        #expect(cluster.counters(of: 1).repairsSent > 10, "the member that is not an origin supplies it")
        cluster.packetSwitch.megabits[2] = 50
        settle(cluster)
        for id in 0..<3 { #expect(cluster.report(of: id).members.allSatisfy { $0.isVoting && !$0.isLinkSlow }) }
    }

    @Test func trialsOfASlowLinkAreNotTakenForABrokenWay() throws {
        let cluster = try SwitchedCluster(links(500, 500, 50))
        cluster.submit(at: [0])
        cluster.run(seconds: 3)
        for change in cluster.changes(at: 0) {
            switch change {
            case .newPort, .lossyMulticast: Issue.record("\(change)")
            default: break
            }
        }
    }

    @Test func anIdleOriginReportsNoLossForAMemberThatIsBack() throws {
        let cluster = try SwitchedCluster(links(50, 50, 50))
        cluster.drop { _, from, to in from == 2 || to == 2 }
        cluster.submit(at: [0, 1], batches: 1)
        cluster.run(seconds: 4)
        cluster.drop(where: nil)
        cluster.run(seconds: 3)
        for id in 0..<2 { #expect(cluster.report(of: id).members[2].link.lossPerMillion < 1_000_000) }
    }

    /// The voter lacks about 17 MB, which take 17 s beside the statuses on its link.
    @Test(arguments: [(500_000, 3.0, 1), (40_000_000, 20, 0)] as [(Int, Double, UInt64)], [(0, 1), (1, 0)])
    func aQuorumThatNeedsTheSlowVoterTakesTheShorterWay(
        _ state: (bytes: Int, pauseSeconds: Double, snapshots: UInt64), _ member: (origin: Int, dead: Int)
    ) throws {
        let cluster = try SwitchedCluster(links(50, 50, 10), snapshotBytes: state.bytes) { $0.retainedBatches = 1_200 }
        cluster.submit(at: [member.origin])
        #expect(cluster.megabits(seconds: 5.5) >= 25)
        cluster.drop { _, from, to in from == member.dead || to == member.dead }
        cluster.run(seconds: state.pauseSeconds)
        #expect(cluster.megabits(seconds: 2) >= 6)
        #expect(cluster.counters(of: 2).snapshotsInstalled == state.snapshots)
    }

    @Test(arguments: [(10.0, 1.2), (22, 5)]) func aShortOrSmallDropInRateLeavesNobodyBehind(
        megabits: Double, seconds: Double
    ) throws {
        let cluster = try SwitchedCluster(links(50, 50, megabits))
        cluster.submit(at: [0])
        cluster.run(seconds: seconds)
        cluster.packetSwitch.megabits[2] = 50
        #expect(rate(cluster) >= 41)
        #expect(cluster.changes(at: 0) == [])
    }

    @Test func aBadCableIsNotTakenForAPolicer() throws {
        let cluster = try SwitchedCluster(links(100, 100, 100))
        var random = CoreRandom(seed: 1)
        cluster.drop { _, _, to in to == 2 && random.below(100) < 15 }
        #expect(rate(cluster, after: 2) >= 50)
    }

    @Test func aMemberThatCatchesUpDoesNotCountAsVoting() throws {
        let cluster = try SwitchedCluster(links(50, 50, 50)) { $0.retainedBatches = 1_200 }
        cluster.drop { _, from, to in from == 2 || to == 2 }
        cluster.submit(at: [0], batches: 300)
        for _ in 0..<16 {
            cluster.run(seconds: 0.25)
            for id in 0..<3 { _ = cluster.report(of: id) }
        }
        cluster.drop(where: nil)
        cluster.run(seconds: 0.5)
        for id in 0..<3 { #expect(!cluster.report(of: id).members[2].isVoting) }
        settle(cluster)
        #expect(cluster.report(of: 0).members[2].isVoting && cluster.sum(\.snapshotsInstalled) == 0)
    }

    @Test func theOperatorMayWaitForASlowVoter() throws {
        let cluster = try SwitchedCluster(links(50, 50, 10)) { $0.waitsForSlowMembers = true }
        #expect((6..<10).contains(rate(cluster, after: 3)))
        #expect(cluster.report(of: 0).members[2].isVoting)
    }

    /// The others could fill its log before its path shows any congestion, or while it pauses.
    @Test(arguments: [(1, 0), (2, 0), (3, 0.015), (4, 0.015)] as [(UInt64, Double)])
    func aSlowVoterIsWaitedForFromTheStart(seed: UInt64, pauseSeconds: Double) throws {
        let cluster = try SwitchedCluster(
            links(10_000, 10_000, 50, queueBytes: 150_000), snapshotBytes: 1 << 20, logMebibytes: 16, seed: seed
        ) { $0.waitsForSlowMembers = true }
        cluster.submit(at: 0..<3)
        #expect(cluster.megabits(seconds: 0.05) < 150)
        cluster.pause(2, seconds: pauseSeconds)
        cluster.run(seconds: 2)
        #expect((35..<105).contains(cluster.megabits(seconds: 1)))
        settle(cluster)
        #expect(cluster.sum(\.snapshotsInstalled) == 0)
    }

    /// For seconds, the member lacks only a few dozen of the quiet lane's batches.
    @Test func aQuietLaneDoesNotWaitForALongCatchUp() throws {
        let cluster = try SwitchedCluster(links(10, 10, 10), logMebibytes: 256) { $0.waitsForSlowMembers = true }
        cluster.drop { _, from, to in from == 2 || to == 2 }
        cluster.offer(at: 0, commandsPerSecond: 100, bytes: 4_000)
        cluster.offer(at: 1, commandsPerSecond: 5, bytes: 100)
        cluster.run(seconds: 18)
        cluster.drop(where: nil)
        cluster.run(seconds: 0.5)
        #expect(cluster.latencies(seconds: 8).longest < 500_000_000)
        #expect(cluster.sum(\.snapshotsInstalled) == 0)
    }

    /// The port of the only member without clients carries the most.
    @Test func aFullPortAmongEqualOnesIsNotASlowLink() throws {
        let cluster = try SwitchedCluster(links(50, 50, 50, queueBytes: 150_000))
        #expect(rate(cluster, origins: 2, after: 5) >= 39)
        #expect(cluster.changes(at: 0) + cluster.changes(at: 1) == [])
    }

    @Test func aDeadMembersWindowHoldsNobodyBack() throws {
        let cluster = try SwitchedCluster(links(1_000, 1_000, 1_000))
        let follower = cluster.report(of: 0).sequencer == 2 ? 1 : 2
        cluster.submit(at: [0])
        cluster.run(seconds: 0.05)
        cluster.drop { _, from, to in from == follower || to == follower }
        #expect(cluster.megabits(seconds: 0.03) >= 500)
    }

    @Test func strayLossesOfADistantVoterDelayNoNearQuorum() throws {
        let cluster = try SwitchedCluster(links(1_000, 1_000, 1_000))
        let distant = cluster.report(of: 0).sequencer == 2 ? 1 : 2
        cluster.move(distant, awayByNanoseconds: 30_000_000)
        cluster.run(seconds: 3)
        var packets = 0
        cluster.drop { kind, _, to in
            guard kind == .fragment, to == distant else { return false }
            packets += 1
            return packets % 200 == 0
        }
        for command in 1...300 {
            try #require(cluster.latency(at: 0, payloadBytes: command % 50 == 0 ? 60_000 : 1_000) ?? .max < 2_000_000)
            cluster.run(seconds: 0.005)
        }
    }

    /// Where votes are gathered, a follower's receipt for another follower waits for a heartbeat.
    @Test func aSenderLearnsThatStatusesAreRare() throws {
        let cluster = try SwitchedCluster(links(1e3, 1e3, 1e3, 1e3, 1e3)) { $0.core.gathersVotes = true }
        let origin = cluster.report(of: 0).sequencer == 2 ? 1 : 2
        _ = cluster.latency(at: origin, payloadBytes: 60_000)
        for _ in 0..<200 {
            _ = cluster.latency(at: origin, payloadBytes: 64)
            cluster.run(seconds: 0.0071)
        }
        #expect(cluster.wire.counts.repeatedPackets < 100)
    }

    @Test func aRingGoesPastAMemberThatDies() throws {
        let cluster = try SwitchedCluster(links(1_000, 1_000, 1_000)) { $0.way = .ring }
        let origin = try #require(cluster.report(of: 0).sequencer)
        cluster.submit(at: [origin])
        cluster.run(seconds: 0.05)
        cluster.drop { _, from, to in [from, to].contains((origin + 1) % 3) }
        // In memory an origin gets 64 batches ahead, and then waits until the member counts as gone.
        #expect(cluster.megabits(seconds: 0.1) >= 200)
    }

    @Test func batchesGoOnWithoutReceipts() throws {
        let cluster = try SwitchedCluster(links(50, 50, 50))
        cluster.drop { kind, _, _ in kind == .receipt }
        for _ in 0..<3 { #expect(cluster.latency(at: 0, payloadBytes: 50_000) != nil) }
    }

    @Test(arguments: [1, 5]) func theRingSendsEachBatchOnce(origins: Int) throws {
        let five = links(50, 50, 50, 50, 50)
        let ring = try SwitchedCluster(five) { $0.way = .ring }
        let (alongRing, byMulticast) = (rate(ring, origins: origins), try rate(SwitchedCluster(five), origins: origins))
        #expect(alongRing >= max(35, 0.8 * byMulticast))
        #expect(20 * ring.sum(\.duplicates) < ring.sum(\.batchesPassedOn))
    }

    @Test(arguments: [0, 10_000] as [UInt32]) func aSnapshotTakesAnIdleLink(lossPerMillion: UInt32) throws {
        let cluster = try SwitchedCluster(links(50, 50, 50), snapshotBytes: 10_000_000) {
            $0.catchUpLinkBytesPerSecond = 6_250_000
        }
        cluster.drop { _, from, to in from == 2 || to == 2 }
        cluster.run(seconds: 0.3)
        cluster.submit(at: [0], batches: 1_000, payloadBytes: 8)
        cluster.run(seconds: 3)
        cluster.drop(where: nil)
        cluster.wire.conditions.lossPerMillion = lossPerMillion
        try #require(cluster.run(seconds: 3) { cluster.counters(of: 2).snapshotPiecesReceived > 0 })
        #expect(cluster.run(seconds: 80 / (0.8 * 50)) { cluster.counters(of: 2).snapshotsInstalled > 0 })
    }

    @Test func aSnapshotInMemoryThatTakesSecondsIsKeptForItsReceiver() throws {
        let cluster = try SwitchedCluster(links(1e4, 1e4, 1e4), snapshotBytes: 150_000_000)
        cluster.drop { _, from, to in from == 2 || to == 2 }
        cluster.run(seconds: 0.3)
        cluster.submit(at: [0], batches: 1_000, payloadBytes: 8)
        cluster.run(seconds: 3)
        cluster.drop(where: nil)
        #expect(cluster.run(seconds: 4) { cluster.counters(of: 2).snapshotsInstalled > 0 })
    }

    /// A batch of 1,000 bytes is too large for the short way, on which batch and cut share a datagram.
    @Test(arguments: [
        ([DatagramKind.fragment], 1_000), ([.propose], 1_000), ([.status], 1_000), ([.loneBatch], 64), ([.propose], 64),
        ([.shortVote], 64), ([.loneBatch, .propose, .shortVote], 64),
    ])
    func aLoneLossCostsTwoRoundTrips(kinds: [DatagramKind], bytes: Int)
        throws
    {
        let cluster = try SwitchedCluster(links(1e4, 1e4, 1e4, 1e4, 1e4), delayNanoseconds: 25_000)
        for origin in 0..<5 {
            var usual: UInt64 = 0
            for _ in 0..<30 {
                usual = try #require(cluster.latency(at: origin, payloadBytes: bytes))
                cluster.run(seconds: 0.0023)
            }
            let end = cluster.now + usual
            cluster.drop { [unowned cluster] found, _, _ in kinds.contains(found) && cluster.now < end }
            let slow = try #require(cluster.latency(at: origin, payloadBytes: bytes))
            #expect((usual + 20_000...usual + 2 * 50_000 + 200_000).contains(slow), "at replica \(origin)")
        }
    }

    @Test func reorderingIsNotTakenForLoss() throws {
        let cluster = try SwitchedCluster(links(200, 200, 200))
        (cluster.wire.conditions.spikePerMillion, cluster.wire.conditions.spikeNanoseconds) = (50_000, 3_000_000)
        cluster.wire.conditions.duplicatePerMillion = 10_000
        #expect(rate(cluster) >= 160)
        #expect(100 * cluster.wire.counts.repeatedPackets < cluster.wire.counts.packets)
    }

    @Test(arguments: [Mix.wide, .mixed, .combined, .changing, .distant]) func mixesDrawTheSwitch(mix: Mix) {
        let scenarios = (1...100).lazy.map { mix.scenario(seed: $0) }.filter { $0.packetSwitch != nil }.prefix(3)
        let runs = Array(scenarios).map { $0.run(factory: EngineParticipant.maker()) }
        for run in runs { #expect(run.violation == nil) }
        #expect(runs.contains { $0.situations.repeatedPackets > 0 })
    }

    @Test func aVoterThatLosesMostPacketsIsNotWaitedFor() throws {
        let cluster = try SwitchedCluster(links(100, 100, 100))
        var random = CoreRandom(seed: 1)
        cluster.drop { _, _, to in to == 1 && random.below(100) < 60 }
        #expect(rate(cluster, after: 3) >= 40)
    }
}

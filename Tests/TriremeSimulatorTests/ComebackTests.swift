// Troubles that pass while the load goes on, with the production engine and transport on a simulated switch. All times are virtual.
import Testing
import TriremeCore
import TriremeSimulator

@Suite struct ComebackTests {
    /// The sequencer stays among the first two members, and the last member has the trouble.
    private func cluster(
        megabits: [Double] = [1_000, 1_000, 1_000], queueBytes: Int = 1_000_000, logMebibytes: Int? = nil,
        stateBytes: Int = 0,
        roundTripMilliseconds: UInt64 = 0
    ) throws -> SwitchedCluster {
        let cluster = try SwitchedCluster(
            PacketSwitch(megabits: megabits, queueBytes: queueBytes), snapshotBytes: stateBytes,
            logMebibytes: logMebibytes
        ) {
            $0.core.sequencerPolicy = .among(MemberSet([0, 1]))
        }
        cluster.move(megabits.count - 1, awayByNanoseconds: roundTripMilliseconds * 500_000)
        cluster.run(seconds: 3.5)
        return cluster
    }

    private func cutOff(_ id: Int, of cluster: SwitchedCluster, seconds: Double) {
        cluster.drop { _, from, to in from == id || to == id }
        cluster.run(seconds: seconds)
        cluster.drop(where: nil)
    }

    /// The seconds until a member votes for a slot that was not yet decided 150 ms before.
    private func secondsUntilVote(of id: Int, _ cluster: SwitchedCluster, limit: Double) -> Double {
        for step in 1...Int(limit / 0.15) {
            let decided = cluster.report(of: 0).commitIndex
            cluster.run(seconds: 0.15)
            if cluster.highestVoted(of: id) > decided, cluster.report(of: id).executedSlot > decided {
                return Double(step) * 0.15
            }
        }
        return .infinity
    }

    private func settle(_ cluster: SwitchedCluster) {
        for id in 0...1 { cluster.offer(at: id, commandsPerSecond: 0, bytes: 1) }
        cluster.run(seconds: 2)
        #expect(cluster.areStatesEqual)
    }

    @Test(arguments: [64, nil]) func aDistantMemberVotesAgainUnderLoad(logMebibytes: Int?) throws {
        try distantMemberReturns(
            logMebibytes: logMebibytes, rate: 1_000, awaySeconds: 1, snapshots: logMebibytes == nil ? 1 : 0)
    }

    @Test(arguments: [256, nil]) func aDistantMemberVotesAgainAtFullSize(logMebibytes: Int?) throws {
        try distantMemberReturns(logMebibytes: logMebibytes, rate: 5_000, awaySeconds: 10, snapshots: 1)
    }

    private func distantMemberReturns(logMebibytes: Int?, rate: Double, awaySeconds: Double, snapshots: UInt64) throws {
        let cluster = try cluster(logMebibytes: logMebibytes, roundTripMilliseconds: 160)
        cluster.offer(at: 0, commandsPerSecond: rate, bytes: 128)
        let usual = cluster.latencies(seconds: 1)
        cutOff(2, of: cluster, seconds: awaySeconds)
        let seconds = secondsUntilVote(of: 2, cluster, limit: 5)

        #expect(seconds <= 5)
        #expect(cluster.counters(of: 2).snapshotsInstalled == snapshots)
        cluster.run(seconds: 1)
        let streamed = cluster.sum(\.streamBytesSent)
        #expect(cluster.latencies(seconds: 0.5).p99 <= 2 * usual.p99)
        #expect(cluster.sum(\.streamBytesSent) == streamed, "the stream has ended")
        cutOff(1, of: cluster, seconds: 2)
        #expect(cluster.takeLatencies().longest < 1_000_000_000, "the distant member stands in for a near one")
        settle(cluster)
    }

    /// The donors still name the slot as one that they give, but their indexes have forgotten its batches.
    @Test func aStreamThatBringsNoBatchGivesWayToASnapshot() throws {
        let cluster = try SwitchedCluster(
            PacketSwitch(megabits: [1_000, 1_000, 1_000], queueBytes: 1_000_000), logMebibytes: 32
        ) { $0.batchIndexCapacity = 256 }
        cluster.drop { _, from, to in from == 2 || to == 2 }
        cluster.run(seconds: 0.5)
        for id in 0...1 {
            cluster.submit(at: [0], batches: id == 0 ? 170 : 90, payloadBytes: 8)
            cluster.run(seconds: 0.2)
        }
        cluster.drop(where: nil)
        settle(cluster)
        #expect(cluster.sum(\.streamBytesSent) > 0 && cluster.counters(of: 2).snapshotsInstalled == 1)
    }

    /// A chunk takes longer than the core waits for a batch. On the slower link, some streams also count as stalled.
    @Test(arguments: [2.0, 3]) func aStreamOnAThinLinkIsNotLeftForASnapshot(megabits: Double) throws {
        let cluster = try cluster(
            megabits: [1_000, 1_000, megabits], queueBytes: 30_000, logMebibytes: 64, stateBytes: 4_000_000)
        cutOff(2, of: cluster, seconds: 0.5)
        cluster.submit(at: [0], batches: 150, payloadBytes: 4_000)
        cutOff(2, of: cluster, seconds: 1)
        #expect(cluster.run(seconds: 25) { cluster.report(of: 2).executedSlot >= cluster.report(of: 0).executedSlot })
        #expect(cluster.sum(\.snapshotBytesSent) == 0)
    }

    @Test func aMemberThatFollowsAStreamSaysThatItIsBehind() throws {
        let cluster = try SwitchedCluster(
            PacketSwitch(megabits: [1_000, 1_000, 12], queueBytes: 200_000), logMebibytes: 64
        ) {
            ($0.core.sequencerPolicy, $0.refuseAfterNanoseconds) = (.among(MemberSet([0, 1])), 500_000_000)
        }
        cluster.run(seconds: 1)
        cutOff(2, of: cluster, seconds: 0.5)
        cluster.submit(at: [0], batches: 500, payloadBytes: 20_000)
        cutOff(2, of: cluster, seconds: 1)
        cluster.submit(at: [2], batches: 1, payloadBytes: 8)
        cluster.run(seconds: 2)
        #expect(cluster.report(of: 2).readiness == .behind)
    }

    @Test func aMemberCatchesUpOnALinkThatTheLoadNearlyFills() throws {
        let cluster = try cluster(megabits: [1_000, 1_000, 50], logMebibytes: 128)
        cluster.offer(at: 0, commandsPerSecond: 100, bytes: 40_000)
        cutOff(2, of: cluster, seconds: 3)
        let seconds = secondsUntilVote(of: 2, cluster, limit: 30)
        #expect(seconds <= 12)
        settle(cluster)
    }

    @Test func aTransferEndsAlthoughTheLogIsSmall() throws { try transferEnds(members: 3, awaySeconds: 2, speed: 8) }

    @Test(arguments: [3, 5], [20.0, 21]) func aTransferEndsAtFullSize(members: Int, awaySeconds: Double) throws {
        try transferEnds(members: members, awaySeconds: awaySeconds, speed: 1)
    }

    /// The load fills the log several times while the link carries the state.
    private func transferEnds(members: Int, awaySeconds: Double, speed: Double) throws {
        let last = members - 1
        let cluster = try cluster(
            megabits: Array(repeating: 1_000, count: last) + [(members == 3 ? 8 : 12) * speed], logMebibytes: 8,
            stateBytes: 24_000_000)
        cluster.offer(at: 0, commandsPerSecond: 29 * speed, bytes: 32)
        cluster.offer(at: 1, commandsPerSecond: 31 * speed, bytes: 32)
        let usual = cluster.latencies(seconds: 3 / speed)
        cutOff(last, of: cluster, seconds: awaySeconds)
        let seconds = secondsUntilVote(of: last, cluster, limit: 60 / speed)
        let during = cluster.takeLatencies()

        #expect(seconds <= 60 / speed && during.longest < 1_200_000_000)
        // The first snapshot may have little log left.
        #expect(cluster.sum(\.snapshotBytesSent) < 40_000_000)
        cluster.run(seconds: 5)
        #expect(cluster.latencies(seconds: 3 / speed).median <= 2 * usual.median)
        settle(cluster)
    }

    /// The link carries the state in three seconds, and the log lasts two.
    private func returningMember() throws -> SwitchedCluster {
        let cluster = try cluster(megabits: [1_000, 1_000, 64], logMebibytes: 8, stateBytes: 24_000_000)
        cluster.offer(at: 0, commandsPerSecond: 480, bytes: 32)
        cutOff(2, of: cluster, seconds: 2.5)
        return cluster
    }

    @Test func aStallOfTheStreamDoesNotRepeatTheTransferAtFullSize() throws {
        let cluster = try returningMember()
        cluster.limitExecution(of: 2, toCommandsPerSecond: 1_500)
        #expect(cluster.run(seconds: 10) { cluster.counters(of: 2).snapshotsInstalled > 0 })
        cluster.run(seconds: 0.05)
        cutOff(2, of: cluster, seconds: 0.6)
        #expect(secondsUntilVote(of: 2, cluster, limit: 10) <= 10)
        #expect(cluster.counters(of: 2).snapshotsInstalled == 1)
    }

    @Test func aSlowStateMachineSlowsTheOthersLessAndLessAtFullSize() throws {
        let cluster = try returningMember()
        cluster.limitExecution(of: 2, toCommandsPerSecond: 200)
        cluster.run(seconds: 40)
        let slowedSeconds = (0..<40).count { _ in cluster.latencies(seconds: 1).median > 1_500_000 }
        #expect(slowedSeconds <= 8)
        cluster.limitExecution(of: 2, toCommandsPerSecond: .infinity)
        #expect(secondsUntilVote(of: 2, cluster, limit: 120) <= 120)
    }

    @Test func aDistantMemberFetchesASnapshotOnceDespiteLoss() throws {
        let cluster = try cluster(logMebibytes: 8, stateBytes: 20_000_000, roundTripMilliseconds: 80)
        cluster.submit(at: [0], batches: 200)
        cutOff(2, of: cluster, seconds: 2)
        var random = CoreRandom(seed: 1)
        cluster.drop { _, _, to in to == 2 && random.below(100) == 0 }
        #expect(cluster.run(seconds: 15) { cluster.counters(of: 2).snapshotsInstalled > 0 })
        #expect(cluster.sum(\.snapshotBytesSent) < 22_000_000)
    }

    /// The pieces of one pull take longer than a donor keeps a snapshot that nobody pulls.
    @Test func aSnapshotInMemoryOutlastsAWidePullOnAThinLink() throws {
        let cluster = try cluster(megabits: [1_000, 1_000, 12], stateBytes: 14_000_000, roundTripMilliseconds: 150)
        cluster.drop { _, from, to in from == 2 || to == 2 }
        cluster.run(seconds: 0.5)
        cluster.submit(at: [0], batches: 400, payloadBytes: 8)
        cutOff(2, of: cluster, seconds: 1.5)
        #expect(cluster.run(seconds: 20) { cluster.counters(of: 2).snapshotsInstalled > 0 })
        #expect(cluster.sum(\.snapshotBytesSent) < 15_000_000)
    }

    @Test func aTransferOutlastsAPauseOfItsDonor() throws {
        let cluster = try cluster(megabits: [1_000, 1_000, 12], logMebibytes: 8, stateBytes: 8_000_000)
        cluster.submit(at: [0], batches: 200)
        cutOff(2, of: cluster, seconds: 2)
        cluster.run(seconds: 10) { cluster.sum(\.snapshotBytesSent) > 6_000_000 }
        cutOff(cluster.counters(of: 0).snapshotBytesSent > 0 ? 0 : 1, of: cluster, seconds: 1.5)
        #expect(cluster.run(seconds: 15) { cluster.counters(of: 2).snapshotsInstalled > 0 })
        #expect(cluster.sum(\.snapshotBytesSent) < 11_000_000)
    }

    /// The log lasts about five round trips, and the snapshot is too small to show the link's speed.
    @Test func aDistantMemberReturnsAlthoughTheLogLastsOnlyRoundTrips() throws {
        let cluster = try cluster(logMebibytes: 8, stateBytes: 1_000_000, roundTripMilliseconds: 160)
        cluster.offer(at: 0, commandsPerSecond: 800, bytes: 4_000)
        let usual = cluster.latencies(seconds: 0.3)
        cutOff(2, of: cluster, seconds: 1.5)
        #expect(secondsUntilVote(of: 2, cluster, limit: 6) <= 6)
        cluster.run(seconds: 1.5)
        #expect(cluster.latencies(seconds: 0.3).median <= 2 * usual.median)
        settle(cluster)
    }

    /// The usual window of 16 batches would carry 80 Mbit/s.
    @Test func theWindowFollowsARingThroughADistantMember() throws {
        let cluster = try SwitchedCluster(PacketSwitch(megabits: [1_000, 1_000, 1_000], queueBytes: 1_000_000)) {
            ($0.way, $0.core.sequencerPolicy) = (.ring, .among(MemberSet([0])))
        }
        cluster.move(1, awayByNanoseconds: 50_000_000)
        cluster.run(seconds: 3.5)
        cluster.submit(at: [0])
        cluster.run(seconds: 2)
        #expect(cluster.megabits(seconds: 0.5) > 120)
    }

    @Test func aMemberThatCannotCarryTheLoadSlowsNoWrites() throws {
        let cluster = try cluster(megabits: [1_000, 1_000, 8], logMebibytes: 32, stateBytes: 10_000_000)
        cluster.offer(at: 0, commandsPerSecond: 100, bytes: 40_000)
        cutOff(2, of: cluster, seconds: 10)
        cluster.run(seconds: 3)
        #expect(cluster.latencies(seconds: 3).longest < 250_000_000, "a queue passes for distance only for a moment")
        #expect(cluster.latencies(seconds: 12).p99 < 20_000_000)
    }

    @Test(arguments: [(10.0, 2_000_000), (40, 2_000_000), (10, 50_000)])
    func aDistantMemberIsNotOverrunForLong(megabits: Double, queueBytes: Int) throws {
        let cluster = try cluster(
            megabits: [1_000, 1_000, megabits], queueBytes: queueBytes, roundTripMilliseconds: 70)
        cluster.offer(at: 0, commandsPerSecond: 110, bytes: 50_000)
        cluster.run(seconds: 3)
        #expect(cluster.latencies(seconds: 2).p99 < 10_000_000)
        #expect(cluster.report(of: 0).members[2].roundTripNanoseconds < 200_000_000)
        cluster.drop { _, from, to in from == 1 || to == 1 }
        #expect(cluster.megabits(seconds: 4) > 0, "it stands in for a near one")
    }

    @Test func congestionIsNotTakenForBadCables() throws {
        let cluster = try SwitchedCluster(PacketSwitch(megabits: [50, 50, 50, 50, 50], queueBytes: 16_000))
        cluster.submit(at: [0, 1, 2, 3, 4])
        for _ in 0..<4 {
            cluster.run(seconds: 0.5)
            #expect((0..<5).allSatisfy { cluster.report(of: $0).faultyLinks.isEmpty })
        }
    }

    @Test func lossOnTheWayToADistantMemberCostsTheNearOnesNothing() throws {
        let cluster = try cluster(roundTripMilliseconds: 70)
        cluster.offer(at: 0, commandsPerSecond: 1_000, bytes: 128)
        let usual = cluster.latencies(seconds: 1)
        var random = CoreRandom(seed: 1)
        cluster.drop { _, _, to in to == 2 && random.below(1_000) == 0 }
        #expect(cluster.latencies(seconds: 4).p99 <= 2 * usual.p99)
        #expect(secondsUntilVote(of: 2, cluster, limit: 2) <= 2)
        settle(cluster)
    }

    @Test func aBadCableCostsTheOthersNothing() throws {
        let cluster = try cluster()
        cluster.offer(at: 0, commandsPerSecond: 500, bytes: 10_000)
        let usual = cluster.latencies(seconds: 1)
        var random = CoreRandom(seed: 1)
        cluster.drop { _, _, to in to == 2 && random.below(5) == 0 }
        #expect(cluster.latencies(seconds: 2).longest < 150_000_000)
        let lossy = cluster.latencies(seconds: 12)
        #expect(lossy.p99 <= 2 * usual.p99 && lossy.longest < 20_000_000)
        #expect(cluster.report(of: 0).members[2].isSlow)
        cluster.drop(where: nil)
        cluster.run(seconds: 3)
        #expect(!cluster.report(of: 0).members[2].isSlow)
        settle(cluster)
    }

    @Test(arguments: [(5, 25), (1, 20), (20, 40)] as [(UInt64, UInt64)]) func aLongerRouteIsNotTakenForAQueue(
        before: UInt64, after: UInt64
    ) throws {
        let cluster = try cluster()
        cluster.wire.conditions.delayNanoseconds = before * 1_000_000
        cluster.run(seconds: 5)
        cluster.offer(at: 0, commandsPerSecond: 500, bytes: 10_000)
        cluster.run(seconds: 2.3)
        cluster.wire.conditions.delayNanoseconds = after * 1_000_000
        let found = cluster.latencies(seconds: 4)
        #expect(found.longest < 9 * after * 1_000_000)
    }

    @Test func aSlowSnapshotSlowsTheWritesAndStopsNone() throws {
        let cluster = try cluster(logMebibytes: 16, stateBytes: 40 << 20)
        cluster.limitSnapshots(toBytesPerSecond: 4e6)
        cluster.offer(at: 0, commandsPerSecond: 80, bytes: 50_000)
        // Nothing tells the size of the first snapshot in advance.
        for period in 0..<6 { #expect(cluster.megabits(seconds: 1.9) > 0, "in period \(period)") }
        #expect(cluster.run(seconds: 30) { cluster.counters(of: 0).snapshots > 0 })
        cluster.run(seconds: 1)
        for period in 0..<70 { #expect(cluster.megabits(seconds: 0.5) > 0, "in period \(period)") }
        cluster.limitSnapshots(toBytesPerSecond: .infinity)
        cluster.offer(at: 0, commandsPerSecond: 100, bytes: 100)
        cluster.run(seconds: 5)
        #expect(cluster.latencies(seconds: 1).median < 2_000_000, "batches no longer wait to be filled")
    }

    @Test func fullDisksAreNotBlamedOnTheSoundMember() throws {
        let cluster = try cluster(logMebibytes: 8)
        for id in 1...2 { cluster.setDisk(of: id, isFull: true) }
        cluster.offer(at: 0, commandsPerSecond: 200, bytes: 50_000)
        cluster.run(seconds: 4)
        for id in 0..<3 { #expect(cluster.report(of: id).members.map(\.fault) == [.none, .fullLog, .fullLog]) }
        for id in 1...2 { cluster.setDisk(of: id, isFull: false) }
        cluster.run(seconds: 4)
        #expect(cluster.report(of: 0).members.allSatisfy { $0.fault == .none })
    }
}

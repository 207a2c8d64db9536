// What the transport sends beside each batch, on the simulated switch: receipts, requests, second copies and statuses.
import Testing
import TriremeCore
import TriremeSimulator

@Suite struct WireWorkTests {
    private func links(_ members: Int, megabits: Double, queueBytes: Int = 1_000_000) -> PacketSwitch {
        PacketSwitch(megabits: Array(repeating: megabits, count: members), queueBytes: queueBytes)
    }
    private func receipts(_ cluster: SwitchedCluster) -> Int {
        Int(cluster.wire.kinds[Int(DatagramKind.receipt.rawValue)])
    }

    @Test func randomLossLeavesBatchesWhole() throws {
        let cluster = try SwitchedCluster(links(3, megabits: 1_000))
        cluster.wire.conditions.lossPerMillion = 10_000
        cluster.submit(at: [0])
        cluster.run(seconds: 0.2)
        let before = (receipts: receipts(cluster), batches: cluster.sum(\.ownBatches))
        let rate = cluster.megabits(seconds: 0.3)
        let perBatch = Double(receipts(cluster) - before.receipts) / Double(cluster.sum(\.ownBatches) - before.batches)
        #expect(rate >= 850 && perBatch <= 4)
    }

    /// Whole batches would overrun the queue again and again.
    @Test(arguments: [16_000, 40_000]) func aShallowQueueIsNotTakenForRandomLoss(queueBytes: Int) throws {
        let cluster = try SwitchedCluster(PacketSwitch(megabits: [10_000, 1_000, 1_000], queueBytes: queueBytes))
        cluster.submit(at: [0])
        let rate = cluster.megabits(seconds: 0.4)
        #expect(rate >= 800 && 20 * cluster.wire.counts.repeatedPackets < cluster.wire.counts.packets)
    }

    @Test(arguments: [50.0, 1_000]) func aQueuedBatchIsNotRequested(megabits: Double) throws {
        let cluster = try SwitchedCluster(links(3, megabits: megabits))
        cluster.submit(at: 0..<3)
        cluster.run(seconds: 300 / megabits)
        #expect(cluster.sum(\.ownBatches) > 500 && 100 * cluster.sum(\.repairsAsked) < cluster.sum(\.ownBatches))
    }

    /// It has no receipts, though the lane's other batches have.
    @Test func aLostLoneBatchIsRequestedAtOnce() throws {
        let cluster = try SwitchedCluster(links(3, megabits: 10_000))
        let origin = try #require(cluster.report(of: 0).sequencer)
        let follower = (origin + 1) % 3
        for bytes in Array(repeating: 64, count: 20) + [5_000, 64, 64, 64] {
            _ = cluster.latency(at: origin, payloadBytes: bytes)
            cluster.run(seconds: 0.002)
        }
        let lone = cluster.sum(\.loneBatches)
        cluster.drop { kind, _, to in kind == .loneBatch && to == follower }
        _ = cluster.latency(at: origin, payloadBytes: 64)
        cluster.run(seconds: 0.003)
        #expect(cluster.sum(\.loneBatches) == lone + 1 && cluster.areStatesEqual)
    }

    @Test func aRingWaitsForAMemberThatPauses() throws {
        let cluster = try SwitchedCluster(links(5, megabits: 200)) { $0.way = .ring }
        let paused = try (#require(cluster.report(of: 0).sequencer) + 2) % 5
        cluster.run(seconds: 3.5)
        cluster.submit(at: 0..<5)
        for _ in 0..<8 {
            cluster.run(seconds: 0.29)
            cluster.pause(paused, seconds: 0.04)
        }
        #expect(cluster.sum(\.ownBatches) > 700)
        #expect(10 * cluster.sum(\.repairsSent) < cluster.sum(\.ownBatches))
        #expect(10 * cluster.sum(\.duplicates) < cluster.sum(\.ownBatches))
    }

    @Test(arguments: [1, 15]) func fifteenMembersLeaveASlowLinkToTheCommands(origins: Int) throws {
        let cluster = try SwitchedCluster(links(15, megabits: 20))
        // The long statuses of the first cluster version have filled the queues.
        cluster.run(seconds: 1)
        for id in 0..<origins { cluster.offer(at: id, commandsPerSecond: 10_000 / Double(origins), bytes: 1_000) }
        cluster.run(seconds: 1)
        let elections = cluster.sum(\.elections)
        #expect(cluster.megabits(seconds: 3) >= 7 && cluster.sum(\.elections) == elections)
    }

    /// The port of the member that sends least keeps a queue, which must not pass for distance.
    @Test func noMemberCountsAsSlowOnEqualLinks() throws {
        let cluster = try SwitchedCluster(links(7, megabits: 20))
        cluster.run(seconds: 1)
        cluster.submit(at: 0..<7)
        cluster.run(seconds: 8)
        #expect((0..<7).flatMap(cluster.changes) == [])
    }

    /// It gets more than either origin, since these do not receive their own batches.
    @Test func twoNearOriginsLeaveADistantMemberWithASlowLinkBehind() throws {
        let cluster = try SwitchedCluster(PacketSwitch(megabits: [200, 200, 60], queueBytes: 1_000_000))
        cluster.move(2, awayByNanoseconds: 20_000_000)
        cluster.run(seconds: 5)
        for id in 0..<2 { cluster.offer(at: id, commandsPerSecond: 6_250, bytes: 1_000) }
        cluster.run(seconds: 2)
        #expect(cluster.megabits(seconds: 2) >= 95)
    }

    /// Each batch takes longer than the usual stuck timeout.
    @Test func theLargestCommandsOnASlowLinkCauseNoElections() throws {
        let cluster = try SwitchedCluster(links(15, megabits: 20))
        cluster.run(seconds: 2)
        cluster.submit(at: 0..<15)
        // The sudden load costs elections until the timeouts have grown.
        cluster.run(seconds: 4)
        let elections = cluster.sum(\.elections)
        #expect(cluster.megabits(seconds: 2) >= 7 && cluster.sum(\.elections) == elections)
    }
}

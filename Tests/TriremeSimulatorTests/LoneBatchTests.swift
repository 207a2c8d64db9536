// Lone batches in the production engine and transport, in virtual time.
import Testing
import TriremeCore
import TriremeSimulator

@Suite struct LoneBatchTests {
    private struct Warm {
        let cluster: SwitchedCluster
        let sequencer: Int
        let origin: Int

        /// - Parameter place: of the origin, counted from the sequencer.
        init(members: Int = 3, place: Int) throws {
            cluster = try SwitchedCluster(
                PacketSwitch(megabits: Array(repeating: 1e4, count: members), queueBytes: 1 << 20))
            cluster.run(seconds: 1)
            sequencer = try #require(cluster.report(of: 0).sequencer)
            origin = (sequencer + place) % members
            submit(20)
        }

        /// Returns the latencies.
        @discardableResult func submit(_ count: Int, pause: Double = 0.001) -> [UInt64] {
            (0..<count).map { _ in
                defer { cluster.run(seconds: pause) }
                return cluster.latency(at: origin, payloadBytes: 64) ?? .max
            }
        }
    }

    /// Each delivery of a datagram costs a turn. Heartbeats are the only statuses, and nothing is requested or repeated.
    @Test(arguments: [(3, 0, 4), (3, 1, 3), (5, 0, 8), (5, 1, 11)])
    func onlyThoseWhoWaitGetVotes(members: Int, place: Int, mostVotes: Int) throws {
        let warm = try Warm(members: members, place: place)
        var deliveries: [DatagramKind: Int] = [:]
        warm.cluster.drop { kind, _, _ in
            deliveries[kind, default: 0] += 1
            return false
        }
        #expect(warm.submit(40).allSatisfy { $0 < 60_000 })
        #expect(deliveries[.loneBatch] == 40 * (members - 1 + place))
        #expect((40...40 * mostVotes).contains(deliveries[.shortVote] ?? 0))
        #expect(deliveries[.status] ?? 0 <= 11 * members * (members - 1))
        #expect([.fragment, .receipt, .repair, .entryRequest].allSatisfy { deliveries[$0] == nil })
        #expect(warm.cluster.sum(\.shortTurns) >= 120 && warm.cluster.sum(\.decisionProbes) == 0)
    }

    @Test(arguments: [3, 5], [0, 1]) func allMembersLearnWithinTwoMilliseconds(members: Int, place: Int) throws {
        let warm = try Warm(members: members, place: place)
        for _ in 0..<20 {
            warm.submit(1, pause: 0.001_7)
            #expect(warm.cluster.areStatesEqual)
        }
    }

    @Test(arguments: [3, 5]) func aSubscriberLearnsAtOnce(members: Int) throws {
        let warm = try Warm(members: members, place: 1)
        let subscriber = members == 3 ? warm.sequencer : (warm.origin + 1) % members
        warm.cluster.subscribe(at: subscriber)
        warm.submit(10)
        for _ in 0..<20 {
            warm.submit(1, pause: 0.000_05)
            #expect(
                warm.cluster.counters(of: subscriber).executedBatches
                    == warm.cluster.counters(of: warm.origin).executedBatches)
        }
    }

    @Test(arguments: [0, 1]) func aLostBurstIsRepeatedBeforeAnyStatusIsDue(place: Int) throws {
        let warm = try Warm(place: place)
        let before = warm.cluster.counters(of: warm.origin)
        warm.cluster.drop { kind, _, _ in kind == .loneBatch }
        warm.cluster.submit(at: [warm.origin], batches: 4)
        warm.cluster.run(seconds: 0.000_9)
        let after = warm.cluster.counters(of: warm.origin)
        #expect(after.loneBatches == before.loneBatches + 4 && after.executedBatches == before.executedBatches + 4)
    }

    @Test(arguments: [DatagramKind.loneBatch, .shortVote], [0, 1])
    func aPathThatLosesThemIsSoonAvoided(kind: DatagramKind, place: Int) throws {
        let warm = try Warm(place: place)
        warm.cluster.drop { dropped, _, _ in dropped == kind }
        let latencies = warm.submit(300)
        #expect(latencies.allSatisfy { $0 < 1_500_000 } && (1...6).contains(latencies.count { $0 > 60_000 }))
    }
}

// A cluster comes back while a load goes on, and the judge objects where it does not.
import Testing
import TriremeCore
import TriremeSimulator

@Suite struct RecoveryUnderLoadTests {
    /// `sabotage` runs when the outage of replica 2 begins, and the judge does not know of it.
    private func run(
        _ outage: RecoveryPlan.Outage, roundTrip: UInt64 = 0, sabotage: @escaping (World) -> Void = { _ in }
    ) throws -> RunResult {
        var scenario = Scenario(seed: 1, quorums: try Quorums.standard(members: 3))
        (scenario.packetMTUs, scenario.startsNewest, scenario.segmentBytes) = ([1_500], true, 2 << 20)
        (scenario.workload.intervalNanoseconds, scenario.progressBoundNanoseconds) = (50_000_000, 2_000_000_000)
        scenario.follow(
            RecoveryPlan(
                roundTrips: [0, 0, roundTrip], intervalNanoseconds: 4_000_000, outage: outage,
                outageNanoseconds: 1_000_000_000))
        weak var running: World?
        let trace = Trace { if $0.hasSuffix("ms: \(outage.rawValue)") { running.map(sabotage) } }
        let world = World(scenario, trace: roundTrip == 0 ? trace : Trace(), factory: EngineParticipant.maker())
        running = world
        return world.run()
    }

    @Test(arguments: RecoveryPlan.Outage.allCases) func aDistantVoterCatchesUp(after outage: RecoveryPlan.Outage) throws
    {
        let result = try run(outage, roundTrip: 70_000_000)
        #expect(result.violation == nil)
        #expect(result.situations.recoveries == 2)
    }

    @Test func theJudgeNamesAMemberThatStaysBehind() throws {
        let result = try run(.isolation) { world in
            for from in 0..<2 { world.setLink(from: from, to: 2, open: false) }
        }
        #expect(try #require(result.violation).sentence.contains("isolation of replica 2, replica 2 does not keep up"))
    }

    @Test func theJudgeSeesALatencyThatStaysHigh() throws {
        let result = try run(.isolation) { world in
            for replica in 0..<3 { world.slowDisk(of: replica, to: 4_000_000) }
        }
        #expect(try #require(result.violation).sentence.contains("isolation of replica 2, the latency is"))
    }
}

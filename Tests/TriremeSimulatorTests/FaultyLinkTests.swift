// One member's links drop some datagrams for good. The others have to go on, at the default timeouts.
import Testing
import TriremeCore
import TriremeSimulator

@Suite struct FaultyLinkTests {
    private func world(seed: UInt64 = 1, members: Int = 3, _ ordering: Ordering) throws -> World {
        var scenario = Scenario(seed: seed, quorums: try Quorums.standard(members: members))
        (scenario.segments, scenario.segmentBytes) = (16, 262_144)
        (scenario.healAtNanoseconds, scenario.settleNanoseconds) = (300_000_000, 10_000_000)
        scenario.workload.intervalNanoseconds = 20_000_000
        scenario.orderings = Array(repeating: ordering, count: members)
        let world = World(scenario, factory: EngineParticipant.maker())
        world.begin()
        while world.step() {}
        return world
    }

    @Test(arguments: [Ordering.classic, .fast, .rotating], [0, 1]) func aMemberWhoseBatchesCannotLeaveIsNamed(
        ordering: Ordering, place: Int
    ) throws {
        let world = try world(ordering)
        let faulty = FaultyLinks(.kinds([.batch]), .outgoing, place: place).judge(world)
        for id in 0..<3 {
            let members = try #require(world.report(of: id)).members
            #expect(members.indices.filter { members[$0].fault != .none } == [faulty] && !members[faulty].isHealthy)
        }
        #expect(world.result().violation == nil)
    }

    /// In the first run the faulty sequencer keeps renewing its ballot. In the second, each ballot would name the faulty member.
    @Test(arguments: [2_064, 5_629] as [UInt64]) func announcedRoundsGoOnToo(seed: UInt64) {
        #expect(Mix.combined.scenario(seed: seed).run(factory: EngineParticipant.maker()).violation == nil)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>) func aSequencerThatOrdersOnlyItsOwnBatchesIsReplacedAndNamed(
        seed: UInt64
    ) throws {
        let world = try world(seed: seed, .classic)
        let faulty = FaultyLinks(.kinds([.batch]), .incoming, place: 0).judge(world)
        // Which members record the failed term depends on whose timeout ends first.
        #expect((0..<3).contains { world.report(of: $0)?.members[faulty].fault == .failedTerm })
        let other = try #require(world.report(of: (faulty + 1) % 3))
        #expect(other.sequencer != faulty && !other.members[faulty].isHealthy)
        #expect(world.result().violation == nil)
    }

    @Test(arguments: [Ordering.classic, .fast, .rotating]) func theOthersGoOnWhateverTheLinksDrop(ordering: Ordering)
        throws
    {
        for seed in 1...12 as ClosedRange<UInt64> {
            let world = try world(seed: seed, members: seed % 4 == 0 ? 5 : 3, ordering)
            FaultyLinks(seed: seed).judge(world)
            #expect(world.result().violation == nil, "seed \(seed)")
        }
    }
}

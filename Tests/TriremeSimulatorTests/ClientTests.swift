// Simulated clients get their outcomes from the production gateway: replies, refusals, and unknown outcomes.
import Testing
import TriremeCore
import TriremeSimulator

@Suite struct ClientTests {
    private func scenario() throws -> Scenario {
        var scenario = Scenario(seed: 4, quorums: try .standard(members: 3))
        (scenario.segments, scenario.segmentBytes) = (16, 262_144)
        scenario.workload.intervalNanoseconds = 2_000_000
        scenario.healAtNanoseconds = 600_000_000
        return scenario
    }

    /// The replies to a burst do not fit into a client's ring.
    @Test(arguments: [false, true]) func everyCommandOfACalmRunIsAnswered(isVariable: Bool) throws {
        var scenario = try scenario()
        scenario.healAtNanoseconds = 200_000_000
        (scenario.workload.burst, scenario.workload.commandBytes, scenario.workload.isVariable) = (400, 24, isVariable)
        let world = World(scenario, factory: EngineParticipant.maker())
        #expect(world.run().violation == nil)
        #expect(world.book.count > 1_000 && world.book.acknowledgedCount == world.book.count)
    }

    /// Sealed commands get an unknown outcome. The others are refused, submitted again, and executed once.
    @Test func aStallRefusesWhatIsNotSealed() throws {
        var scenario = try scenario()
        scenario.refuseAfterNanoseconds = 150_000_000
        let world = World(scenario, factory: EngineParticipant.maker())
        world.begin()
        world.run(until: 300_000_000)
        for replica in 1...2 { world.stallDisk(of: replica, for: 250_000_000) }
        while world.step() {}
        #expect(world.result().violation == nil)
        let book = world.book
        #expect(book.refusedCount > 0 && book.unknownCount > 0)
        #expect(book.executedCount == book.count && book.acknowledgedCount + book.unknownCount == book.count)
    }
}

// Simulated clients read through the production gateway and engine.
import Testing
import TriremeCore
import TriremeRuntime
import TriremeSimulator
import TriremeStateMachine

@Suite struct ReadTests {
    /// Replica 2 only reads.
    private func scenario() throws -> Scenario {
        var scenario = Scenario(seed: 4, quorums: try .standard(members: 3))
        (scenario.segments, scenario.segmentBytes) = (16, 262_144)
        scenario.workload.intervalNanoseconds = 8_000_000
        (scenario.healAtNanoseconds, scenario.settleNanoseconds) = (200_000_000, 20_000_000)
        var load = ReadLoad()
        (load.leaseMicroseconds, load.startsNewest) = (2_000, true)
        load.readOnly.insert(ReplicaID(2))
        scenario.workload.reads = load
        return scenario
    }

    @Test(arguments: [0, 3]) func aCalmRunAnswersReadsOfEveryKind(partitions: Int) throws {
        var scenario = try scenario()
        (scenario.partitions, scenario.processors) = (partitions, 4)
        let result = World(scenario, factory: EngineParticipant.maker()).run()
        #expect(result.violation == nil)
        let reads = result.situations.reads
        #expect(reads.byRound > 0 && reads.byBatch > 0 && reads.atLeast > 0 && reads.local > 0)
        #expect(reads.repeated > 0 && result.situations.emptyBatches > 0)
    }

    @Test func aPositionThatIsNotTheCommandsPlaceIsFound() throws {
        let world = World(try scenario(), factory: EngineParticipant.maker())
        #expect(world.run().violation == nil)
        let referee = Referee(seed: 1, queue: EventQueue())
        world.book.pretend(OrderPosition(slot: 0, index: 0), of: 0, referee: referee)
        #expect(referee.violation?.sentence.contains("not its place in the order") == true)
    }

    @Test func readsThatAreNeverAnsweredAreFound() throws {
        var scenario = try scenario()
        scenario.progressBoundNanoseconds = 200_000_000
        scenario.workload.reads?.intervalNanoseconds = 20_000_000
        let order = FakeOrder()
        order.pretendsToServeReads = true
        let result = World(scenario, factory: order.make).run()
        #expect(result.violation?.sentence.contains("has not answered the last read") == true)
    }
}

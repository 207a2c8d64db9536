// Wrong clocks and states that differ, with whole engines in virtual time.
import Testing
import TriremeCore
import TriremeReports
import TriremeRuntime
import TriremeSimulator

private let ms: UInt64 = 1_000_000
private let hour: Int64 = 3_600_000_000

/// A cluster under a light load, without faults of its own, whose clocks are right.
private final class Run {
    let world: World

    init(members: Int = 3, _ change: (inout Scenario) -> Void = { _ in }) throws {
        var scenario = Scenario(seed: 4, quorums: try .standard(members: members))
        (scenario.isUpgraded, scenario.selfRepair) = (true, nil)
        scenario.workload.intervalNanoseconds = 10 * ms
        (scenario.segments, scenario.segmentBytes, scenario.entryHistorySlots) = (16, 4 << 20, 65_536)
        scenario.batchIndexCapacity = 16_384
        scenario.healAtNanoseconds = .max / 8
        change(&scenario)
        world = World(scenario, factory: EngineParticipant.maker())
        for member in 0..<members { world.setClock(of: member, offBy: 0) }
        world.begin()
        pass(1_200)
    }
    deinit { #expect(world.result().violation == nil) }

    func pass(_ milliseconds: UInt64) { world.run(until: world.now + milliseconds * ms) }
    func report(_ member: Int) -> ReplicaReport { world.participant(member)!.report()! }
    var isOnTime: Bool { abs(world.timeError) < 100_000 }
    /// The member's state changes, and there is time to notice.
    func diverge(_ member: Int) {
        world.changeState(of: member)
        pass(1_300)
    }
}

@Suite struct DiscordTests {
    @Test(arguments: [Ordering.classic, .fast], [-90_000 * hour, 8 * hour])
    func theSequencersWrongClockMovesNothing(ordering: Ordering, error: Int64) throws {
        let run = try Run { $0.orderings = [ordering, ordering, ordering] }
        let wrong = try #require(run.world.sequencer)
        run.world.setClock(of: wrong, offBy: error)
        run.pass(500)
        #expect(run.isOnTime)
        for member in 0..<3 {
            #expect(run.report(member).members.map(\.isClockWrong) == (0..<3).map { $0 == wrong })
        }
    }

    @Test func theFirstCommandAfterALongStopSeesThePresent() throws {
        // The checker holds every command against the true time.
        let run = try Run { ($0.wrongClock, $0.seed) = (0, 8) }
        run.world.setClock(of: 0, offBy: -90_000 * hour)
        run.world.stopAll(days: 90)
        run.pass(3_600)
        #expect(run.isOnTime)
    }

    @Test func spansRunOutAfterAllClocksWereAhead() throws {
        let run = try Run()
        for error in [8 * hour, 0] {
            for member in 0..<3 { run.world.setClock(of: member, offBy: error) }
            run.pass(300)
        }
        let lead = run.world.timeError
        run.pass(2_000)
        #expect((150_000...250_000).contains(lead - run.world.timeError))
        #expect(Alarm.timeLeads.isRaised(in: run.report(1)))
    }

    @Test(arguments: [0, 3]) func anOutvotedReplicaRefusesUntilItsResync(partitions: Int) throws {
        let run = try Run { ($0.partitions, $0.processors) = (partitions, 4) }
        let odd = try #require(run.world.sequencer)
        let before = run.report(odd).executedSlot
        run.diverge(odd)
        let found = run.report(odd).members[odd].state
        #expect(found.lastEqualSlot > 0 && found.lastEqualSlot <= before + 1 && found.firstUnequalSlot > before)
        for member in 0..<3 {
            #expect(run.report(member).readiness == (member == odd ? .diverged : .ready))
            #expect(run.report(member).members[odd].state.differs)
        }
        run.world.resync(odd)
        run.pass(1_300)
        #expect(!run.world.hasChangedState(odd) && run.report(odd).resyncs.done == 1)
        for member in 0..<3 {
            #expect(run.report(member).readiness == .ready && !run.report(member).members[odd].state.differs)
        }
    }

    @Test func anOutvotedReplicaRepairsItselfOnce() throws {
        let run = try Run { $0.selfRepair = SelfRepair(probationNanoseconds: 2_000 * ms) }
        run.diverge(2)
        #expect(!run.world.hasChangedState(2) && run.report(2).readiness == .diverged)
        run.pass(2_000)
        #expect(run.report(2).readiness == .ready)
        run.diverge(2)
        run.pass(2_500)
        #expect(run.world.hasChangedState(2) && run.report(2).readiness == .diverged)
    }

    @Test func withoutAMajorityBothSidesRefuseUntilTheThirdReturns() throws {
        let run = try Run()
        for member in [0, 2] { run.world.setLink(from: 1, to: member, open: false) }
        run.diverge(2)
        run.pass(500)
        #expect([0, 2].map { run.report($0).readiness } == [.diverged, .diverged])
        for member in [0, 2] { run.world.setLink(from: 1, to: member, open: true) }
        run.pass(1_500)
        #expect([0, 2].map { run.report($0).readiness } == [.ready, .diverged])
    }

    /// No orderly end writes a mark here.
    @Test func aReplayAfterACrashIsHeldToTheLastMark() throws {
        var scenario = Scenario(seed: 4, quorums: try .standard(members: 1))
        (scenario.isUpgraded, scenario.workload.intervalNanoseconds, scenario.healAtNanoseconds) = (
            true, 10 * ms, .max / 8
        )
        (scenario.segments, scenario.segmentBytes, scenario.entryHistorySlots) = (16, 4 << 20, 65_536)
        scenario.batchIndexCapacity = 16_384
        let world = World(scenario, factory: EngineParticipant.maker())
        world.begin()
        world.run(until: 200 * ms)
        world.changeState(of: 0)
        world.run(until: 450 * ms)
        world.crashAndRestart(0)
        world.run(until: 900 * ms)
        #expect("\(world.result().violation as Any)".contains("gives another state"))
    }

    @Test func anOutvotedReplicaGoesOnVoting() throws {
        let run = try Run()
        run.diverge(2)
        run.world.takeDown(1)
        run.pass(300)
        let slot = run.report(0).executedSlot
        run.pass(300)
        #expect(run.report(0).executedSlot > slot + 10)
    }

    @Test func anOutvotedReplicaGivesNoSnapshot() throws {
        let run = try Run()
        run.diverge(2)
        run.world.resync(0, from: 2)
        run.pass(6_000)
        #expect(!run.world.hasChangedState(0) && run.report(0).resyncs.givenUp == 1)
        run.pass(500)
        #expect(run.report(0).readiness == .ready)
    }

    @Test func aResyncTakesOnlyTheMajoritysState() throws {
        let run = try Run(members: 5) { $0.refusesWhenDiverged = false }
        for _ in 0..<6 {
            run.world.changeState(of: 3)
            run.diverge(4)
            #expect(!run.report(4).isRefusing && run.report(4).knowsMajority)
            run.world.resync(4)
            run.pass(400)
            #expect(!run.world.hasChangedState(4) && run.world.hasChangedState(3))
        }
    }

    /// Nobody is left to expose it, so only its superblock can tell.
    @Test func aVerdictOutlivesARestart() throws {
        let run = try Run()
        run.diverge(2)
        for member in 0..<2 { run.world.setLink(from: member, to: 2, open: false) }
        run.world.crashAndRestart(2)
        run.pass(100)
        #expect(run.report(2).members[2].state.differs)
        // It executes its log again, and this time nothing goes wrong.
        for member in 0..<2 { run.world.setLink(from: member, to: 2, open: true) }
        run.pass(1_500)
        #expect(run.report(2).readiness == .ready)
    }

    @Test func discordantSeeds() {
        var (stops, resyncs) = (0, 0)
        for seed in 1...12 as ClosedRange<UInt64> {
            let result = World(Mix.discordant.scenario(seed: seed), factory: EngineParticipant.maker()).run()
            #expect(result.violation == nil)
            stops += result.situations.longStops
            resyncs += result.situations.resyncs
        }
        #expect(stops > 0 && resyncs > 0)
    }
}

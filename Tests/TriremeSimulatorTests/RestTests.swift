// Replicas that rest, as idle shards do (PROTOCOL §15). A replica gets a turn only when it asks for one. All times are virtual.
import Testing
import TriremeCore
import TriremeSimulator

private let ms: UInt64 = 1_000_000

/// Three replicas that have ordered one command each, and have been left alone since.
private final class Quiet {
    let world: World
    let sequencer: Int
    var followers: [Int] { (0..<3).filter { $0 != sequencer } }

    init(rests: Bool = true, roundTrip: UInt64 = 0, _ change: (inout Scenario) -> Void = { _ in }) throws {
        var scenario = Scenario(seed: 4, quorums: try .standard(members: 3))
        scenario.geography = Geography(
            sites: [0, 1, 2], siteRoundTrips: (0..<3).map { a in (0..<3).map { $0 == a ? 0 : roundTrip } },
            diskWrites: [200_000, 200_000, 200_000])
        scenario.isUpgraded = true
        scenario.workload.intervalNanoseconds = 1 << 50
        scenario.timing.restNanoseconds = rests ? 250 * ms : 0
        scenario.healAtNanoseconds = .max / 8
        change(&scenario)
        world = World(scenario, factory: EngineParticipant.maker())
        world.begin()
        world.run(until: 3_000 * ms)
        for replica in 0..<3 { world.offerCommand(at: replica) }
        world.run(until: 7_000 * ms)
        sequencer = try #require(world.sequencer)
    }
    deinit { #expect(world.result().violation == nil) }

    func pass(_ nanoseconds: UInt64) { world.run(until: world.now + nanoseconds) }
    /// How long it takes until this holds; ten seconds at most.
    func time(until isDone: () -> Bool) -> UInt64 {
        let start = world.now
        while !isDone(), world.now < start + 10_000 * ms, world.step() {}
        return world.now - start
    }
    func latency(at replica: Int) -> UInt64 {
        let answers = world.book.answers.count
        world.offerCommand(at: replica)
        return time { world.book.answers.count > answers }
    }
    func turnsPerSecond(of replica: Int) -> UInt64 {
        let before = world.turns(of: replica)
        pass(10_000 * ms)
        return (world.turns(of: replica) - before) / 10
    }
}

@Suite struct RestTests {
    @Test(arguments: [0, 150 * ms]) func anIdleShardTakesFewTurnsAndBlamesNobody(roundTrip: UInt64) throws {
        let quiet = try Quiet(roundTrip: roundTrip)
        let elections = quiet.world.elections
        #expect(quiet.turnsPerSecond(of: quiet.sequencer) < 50 && quiet.turnsPerSecond(of: quiet.followers[0]) < 50)
        // Rests and commands alternate, and each report is looked at.
        for step in 0..<2_000 {
            if step % 500 == 100 { quiet.world.offerCommand(at: step % 3) }
            quiet.pass(3 * ms)
            let report = try #require(quiet.world.report(of: step % 3))
            try #require(report.members.allSatisfy { $0.isVoting && !$0.isSlow }, "step \(step)")
            try #require(report.members.allSatisfy { $0.roundTripNanoseconds < 2 * roundTrip + 10 * ms })
        }
        #expect(quiet.world.elections == elections)
    }

    @Test(arguments: [false, true]) func theFirstCommandAfterARestIsAsQuickAsAnyOther(isRing: Bool) throws {
        let (resting, awake) = (try Quiet { $0.ring = isRing }, try Quiet(rests: false) { $0.ring = isRing })
        for replica in 0..<3 {
            #expect(resting.world.isResting(replica) && !awake.world.isResting(replica))
            #expect(resting.latency(at: replica) < awake.latency(at: replica) + ms / 4)
            resting.pass(1_100 * ms)
        }
    }

    @Test(arguments: [0, 100 * ms, 240 * ms]) func aSequencerThatDiesAtRestIsReplacedWithin400Milliseconds(
        after: UInt64
    )
        throws
    {
        let quiet = try Quiet()
        quiet.pass(after)
        quiet.world.takeDown(quiet.sequencer)
        #expect(quiet.time { quiet.world.sequencer != nil } < 400 * ms)
        quiet.pass(2_000 * ms)
        #expect(quiet.turnsPerSecond(of: quiet.followers[0]) < 50, "the others rest without it")
        #expect(quiet.world.elections == 2)
    }

    @Test(arguments: [0, 100 * ms, 240 * ms]) func aCommandWaitsForADeadSequencerOnlyOneSuspicionTimeout(after: UInt64)
        throws
    {
        let quiet = try Quiet()
        quiet.pass(after)
        quiet.world.takeDown(quiet.sequencer)
        #expect(quiet.latency(at: quiet.followers[1]) < 70 * ms)
    }

    /// As a replica without shards rests.
    @Test func failoverIsAsQuickAsEverOnceCommandsFlow() throws {
        let failovers: [UInt64] = try [true, false].map { rests in
            let quiet = try Quiet(rests: rests) { $0.timing.idleAfterNanoseconds = 2_000 * ms }
            #expect(quiet.world.isResting(0) == rests)
            for _ in 0..<30 {
                _ = quiet.latency(at: quiet.followers[0])
                quiet.pass(10 * ms)
            }
            quiet.world.takeDown(quiet.sequencer)
            return quiet.latency(at: quiet.followers[1])
        }
        #expect(failovers[0] < failovers[1] + 5 * ms && failovers[0] < 25 * ms)
    }

    @Test func lostHeartbeatsAndASlowWakeUpDeposeNobody() throws {
        let quiet = try Quiet()
        for follower in quiet.followers { quiet.world.setLink(from: quiet.sequencer, to: follower, open: false) }
        _ = quiet.time { !quiet.world.isResting(quiet.followers[0]) }
        for follower in quiet.followers { quiet.world.setLink(from: quiet.sequencer, to: follower, open: true) }
        quiet.pass(5_000 * ms)
        #expect(quiet.world.isResting(quiet.sequencer))
        quiet.world.pauseMachine(quiet.sequencer, for: 30 * ms)
        #expect(quiet.latency(at: quiet.followers[0]) < 35 * ms && quiet.world.elections == 1)
    }

    @Test func aMemberThatIsDownOrDeafIsReportedAtRest() throws {
        let quiet = try Quiet()
        let (member, other) = (quiet.followers[0], quiet.followers[1])
        quiet.world.setLink(from: other, to: member, open: false)
        quiet.pass(2_000 * ms)
        #expect(quiet.world.report(of: other)?.members[member].isDeaf == true)
        quiet.world.takeDown(member)
        quiet.pass(2_000 * ms)
        #expect(quiet.world.report(of: other)?.members[member].isHeard == false && quiet.world.isResting(other))
    }

    @Test func theSequencerReturnsToItsSiteWithoutAnyCommand() throws {
        let quiet = try Quiet { $0.sequencerPolicy = .among(MemberSet([2])) }
        quiet.world.end(2, restartAfter: 2_000 * ms)
        #expect(quiet.time { quiet.world.sequencer == 0 } < 20 * ms)
        quiet.pass(6_000 * ms)
        #expect(quiet.world.sequencer == 2 && quiet.world.isResting(2))
    }

    @Test func faultsMeetReplicasAtRestAndEveryPromiseHolds() {
        var runsWithRest = 0
        for seed in 1...20 as ClosedRange<UInt64> {
            let scenario = Mix.resting.scenario(seed: seed)
            let world = World(scenario, factory: EngineParticipant.maker())
            var hasRested = false
            world.begin()
            while world.step() {
                hasRested = hasRested || (world.now < scenario.healAtNanoseconds && world.isResting(0))
            }
            #expect(world.result().violation == nil, "seed \(seed)")
            if hasRested { runsWithRest += 1 }
        }
        #expect(runsWithRest >= 5, "\(runsWithRest)")
    }
}

// How long clients wait when a member fails, is slow or is far away. All times are virtual, so the figures are exact.
import Testing
import TriremeCore
import TriremeSimulator

private let ms: UInt64 = 1_000_000

/// A cluster under a steady load, without faults of its own.
private final class Run {
    let world: World

    /// - Parameters:
    ///   - sites: each member's place in `roundTrips`, which are milliseconds.
    ///   - interval: between two commands of one member.
    init(
        sites: [Int] = [0, 0, 0], roundTrips: [[UInt64]] = [[0]], disk: UInt64 = 200_000, interval: UInt64 = ms,
        _ change: (inout Scenario) -> Void = { _ in }
    ) throws {
        var scenario = Scenario(seed: 4, quorums: try .standard(members: sites.count))
        scenario.geography = Geography(
            sites: sites, siteRoundTrips: roundTrips.map { $0.map { $0 * ms } }, diskWrites: sites.map { _ in disk })
        (scenario.segments, scenario.segmentBytes, scenario.batchIndexCapacity) = (16, 4 << 20, 16_384)
        (scenario.windowBatches, scenario.entryHistorySlots) = (8, 65_536)
        scenario.isUpgraded = true
        scenario.workload.intervalNanoseconds = interval
        scenario.timing.learnNanoseconds = 200 * ms
        scenario.healAtNanoseconds = .max / 8
        change(&scenario)
        world = World(scenario, factory: EngineParticipant.maker())
        world.begin()
    }
    deinit { #expect(world.result().violation == nil) }

    func pass(_ nanoseconds: UInt64) { world.run(until: world.now + nanoseconds) }

    /// The longest time without an answer at any of these members, while `action` and its aftermath last.
    func longestGap(at members: [Int], within length: UInt64, _ action: () -> Void) -> UInt64 {
        let start = world.now
        action()
        pass(length)
        let answers = world.book.answers.filter { $0.answeredAt > start }
        return members.map { member in
            let times = [start] + answers.filter { $0.origin == member }.map(\.answeredAt) + [world.now]
            return zip(times, times.dropFirst()).map { $1 - $0 }.max()!
        }.max()!
    }
    /// The sorted latencies of the commands that these members take while `action` lasts.
    func latencies(at members: [Int], _ action: () -> Void) -> [UInt64] {
        let start = world.now
        action()
        let answers = world.book.answers.filter { $0.submittedAt > start && members.contains($0.origin) }
        return answers.map { $0.answeredAt - $0.submittedAt }.sorted()
    }
    func median(at members: [Int], _ action: () -> Void) -> UInt64 {
        let latencies = latencies(at: members, action)
        return latencies.isEmpty ? .max / 8 : latencies[latencies.count / 2]
    }
    func others(than member: Int, of members: Int = 3) -> [Int] { (0..<members).filter { $0 != member } }
    /// A member is stopped for 40 ms of every 50.
    func stutter(_ member: Int, times: Int) {
        for _ in 0..<times {
            world.pauseMachine(member, for: 40 * ms)
            pass(50 * ms)
        }
    }
}

@Suite struct FailoverTests {
    @Test(arguments: [3, 5]) func aQuietClusterReplacesItsSequencerInTenMilliseconds(members: Int) throws {
        let run = try Run(sites: Array(repeating: 0, count: members), interval: ms / 5)
        run.pass(400 * ms)
        let sequencer = try #require(run.world.sequencer)
        let gap = run.longestGap(at: run.others(than: sequencer, of: members), within: 100 * ms) {
            run.world.takeDown(sequencer)
        }
        #expect(gap < 10 * ms && run.world.elections == 2)
    }
    @Test func aKilledFollowerHoldsNobodyUpForLong() throws {
        let run = try Run(interval: ms / 5)
        run.pass(400 * ms)
        let follower = run.others(than: try #require(run.world.sequencer))[0]
        #expect(
            run.longestGap(at: run.others(than: follower), within: 100 * ms) { run.world.takeDown(follower) } < 10 * ms)
    }
    @Test func aPauseOfAllMachinesDeposesNobody() throws {
        let run = try Run()
        run.pass(400 * ms)
        for length in [3, 8, 20, 70, 300] as [UInt64] {
            for member in 0..<3 {
                run.world.pauseMachine(member, for: length * ms + (member == run.world.sequencer ? ms : 0))
            }
            run.pass((length + 50) * ms)
        }
        #expect(run.world.elections == 1)
    }
    @Test func aSequencerThatRetiresAndEndsCostsOneRoundTripAndOneWrite() throws {
        let run = try Run(sites: [0, 1, 2], roundTrips: [[0, 10, 10], [10, 0, 10], [10, 10, 0]], disk: 10 * ms)
        run.pass(1_000 * ms)
        let sequencer = try #require(run.world.sequencer)
        let others = run.others(than: sequencer)
        let usual = run.latencies(at: others) { run.pass(300 * ms) }.last!
        let worst = run.latencies(at: others) {
            run.world.retire(sequencer)
            run.pass(150 * ms)
            run.world.end(sequencer, restartAfter: 10_000 * ms)
            run.pass(300 * ms)
        }.last!
        // The write may wait for one that is in flight.
        #expect(worst < usual + 30 * ms && run.world.elections == 2)
    }
    @Test func writesResumeWithinTenWritesOfASlowDisk() throws {
        let run = try Run(interval: 50 * ms)
        run.pass(400 * ms)
        let sequencer = try #require(run.world.sequencer)
        let gap = run.longestGap(at: run.others(than: sequencer), within: 8_000 * ms) {
            // Nobody has measured it yet.
            for member in 0..<3 { run.world.slowDisk(of: member, to: 500 * ms) }
            run.world.takeDown(sequencer)
        }
        #expect(gap < 5_000 * ms)
    }
    @Test func writesResumeWithinThreeSecondsAcrossContinents() throws {
        let run = try Run(
            sites: [0, 1, 2], roundTrips: [[0, 330, 330], [330, 0, 330], [330, 330, 0]], interval: 20 * ms)
        run.pass(4_000 * ms)
        let sequencer = try #require(run.world.sequencer)
        let gap = run.longestGap(at: run.others(than: sequencer), within: 4_000 * ms) { run.world.takeDown(sequencer) }
        #expect(gap < 3_000 * ms && run.world.elections == 2)
    }

    @Test(arguments: [false, true]) func aSlowFollowerSlowsNobodyUnlessTheOperatorWantsIt(waits: Bool) throws {
        let run = try Run(interval: ms / 5) { $0.waitsForSlowMembers = waits }
        run.pass(300 * ms)
        let slow = run.others(than: try #require(run.world.sequencer))[0]
        let healthy = run.median(at: run.others(than: slow)) { run.pass(100 * ms) }
        run.stutter(slow, times: 8)
        let median = run.median(at: run.others(than: slow)) { run.stutter(slow, times: 4) }
        #expect((median < healthy * 3 / 2) == !waits, "\(median) ns beside \(healthy) ns")
    }
    @Test func aSequencerWithASlowDiskHandsOver() throws {
        let run = try Run()
        run.pass(400 * ms)
        let slow = try #require(run.world.sequencer)
        let healthy = run.median(at: run.others(than: slow)) { run.pass(100 * ms) }
        run.world.slowDisk(of: slow, to: 20 * ms)
        run.pass(1_500 * ms)
        #expect(run.world.sequencer != slow && run.world.elections == 2)
        #expect(run.median(at: run.others(than: slow)) { run.pass(100 * ms) } < healthy * 3 / 2)
    }
    @Test(arguments: [1, 4]) func aRingGoesRoundALinkThatIsBrokenOneWay(direction: Int) throws {
        let run = try Run(sites: [0, 0, 0, 0, 0], interval: 2 * ms) { $0.ring = true }
        run.pass(400 * ms)
        let from = (try #require(run.world.sequencer) + 2) % 5
        let healthy = run.median(at: Array(0..<5)) { run.pass(100 * ms) }
        run.world.setLink(from: from, to: (from + direction) % 5, open: false)
        run.pass(300 * ms)
        for member in 0..<5 {
            #expect(run.median(at: [member]) { run.pass(100 * ms) } < 2 * healthy, "member \(member)")
        }
    }

    /// Virginia, California, Oregon, Ireland and Japan. The mean is lowest with the sequencer in California.
    private static let regions: [[UInt64]] = [
        [0, 72, 88, 80, 145], [72, 0, 19, 153, 102], [88, 19, 0, 137, 89], [80, 153, 137, 0, 212],
        [145, 102, 89, 212, 0],
    ]
    @Test func theSequencerFollowsTheLowestMeanLatency() throws {
        // Ireland comes first, so that the first election puts the sequencer in a poor place.
        let run = try Run(sites: [3, 4, 0, 1, 2], roundTrips: Self.regions, interval: 50 * ms) {
            $0.sequencerPolicy = .follow
            $0.timing.probeNanoseconds = 50 * ms
        }
        run.pass(6_000 * ms)
        let elections = run.world.elections
        let latencies = run.latencies(at: Array(0..<5)) { run.pass(3_000 * ms) }
        #expect(latencies.reduce(0, +) / UInt64(latencies.count) < 112 * ms)
        #expect(elections > 1 && run.world.elections == elections)
    }
    @Test func theSequencerReturnsToItsSite() throws {
        let run = try Run(interval: 10 * ms) { $0.sequencerPolicy = .among(MemberSet([2])) }
        run.pass(400 * ms)
        #expect(run.world.sequencer == 2)
        run.world.end(2, restartAfter: 500 * ms)
        run.pass(400 * ms)
        #expect(run.world.sequencer == 0)
        run.pass(3_000 * ms)
        #expect(run.world.sequencer == 2 && run.world.elections == 3)
    }
    @Test func aPreferredMemberThatCannotWinIsNoReasonForElections() throws {
        let run = try Run(sites: [0, 0, 0, 0, 0], interval: 10 * ms) {
            $0.sequencerPolicy = .among(MemberSet([4]))
            $0.timing.probeNanoseconds = 25 * ms
        }
        run.pass(200 * ms)
        func link(_ other: Int, open: Bool) {
            run.world.setLink(from: 4, to: other, open: open)
            run.world.setLink(from: other, to: 4, open: open)
        }
        for other in 0..<4 { link(other, open: false) }
        run.pass(500 * ms)
        // Member 4 reaches the new sequencer alone.
        link(try #require(run.world.sequencer), open: true)
        run.pass(500 * ms)
        let elections = run.world.elections
        run.pass(3_000 * ms)
        #expect(run.world.sequencer != 4 && run.world.elections == elections)
    }
    @Test func membersThatAllRetireHandOverOnceEach() throws {
        let run = try Run()
        run.pass(400 * ms)
        for member in 0..<3 { run.world.retire(member) }
        run.pass(400 * ms)
        #expect((2...4).contains(run.world.elections))
    }
    @Test func aQuorumInOneSiteDoesNotWaitForDistantMembers() throws {
        func median(roundTrip: UInt64) throws -> UInt64 {
            let run = try Run(sites: [0, 0, 1], roundTrips: [[0, roundTrip], [roundTrip, 0]], interval: ms / 4) {
                $0.sequencerPolicy = .among(MemberSet([0, 1]))
                $0.waitsForSlowMembers = true
            }
            run.pass(500 * ms)
            return run.median(at: [0, 1]) { run.pass(200 * ms) }
        }
        #expect(try median(roundTrip: 20) < median(roundTrip: 0) * 3 / 2)
    }
    @Test func windowsAreSpreadOverALongRoundTrip() throws {
        let run = try Run(sites: [0, 1, 2], roundTrips: [[0, 100, 100], [100, 0, 100], [100, 100, 0]]) {
            $0.windowBatches = 16
        }
        run.pass(2_000 * ms)
        let latencies = run.latencies(at: [0, 1, 2]) { run.pass(1_000 * ms) }
        #expect(latencies[latencies.count * 9 / 10] < 125 * ms)
    }

    @Test func distantSeedsEndWithinTheirBounds() {
        let summary = SimulatorCommand.simulate(
            seeds: 40, firstSeed: 1, jobs: 2, keepGoing: true, scenario: Mix.distant.scenario(seed:))
        #expect(summary.violations == [])
        #expect(summary.situations.quorumsAlone == 40 && summary.situations.elections > 80)
    }
}

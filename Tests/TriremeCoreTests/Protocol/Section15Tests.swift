// PROTOCOL §15: what a replica measures, and the timeouts that follow.
import Testing
import TriremeCore

private let ms: UInt64 = 1_000_000

/// Member 0's timeouts, while the others speak with each heartbeat.
private final class Observer {
    var timeouts: Timeouts
    var now = 1_000 * ms
    let quorums: Quorums
    private var counter: UInt64 = 0
    private var heard = MemberSet()

    init(members: Int = 3, bounds: ClosedRange<UInt64>? = nil) {
        var timing = Timing()
        timing.suspicionBounds = bounds
        timeouts = Timeouts(timing, me: ReplicaID(0))
        quorums = try! Quorums.standard(members: members)
    }
    /// - Parameter heartbeats: each member's round trip, in heartbeats.
    func run(milliseconds: UInt64, silent: Set<Int> = [], heartbeats: [UInt64] = []) {
        for _ in 0..<milliseconds / 5 {
            now += 5 * ms
            counter += 1
            timeouts.noteSent(counter: counter, wantsEcho: false, now: now)
            for index in 1..<quorums.members where !silent.contains(index) {
                let member = ReplicaID(index)
                timeouts.noteWord(of: member, allowed: 6 * ms, isNew: !heard.contains(member), now: now)
                heard.insert(member)
                let delay = heartbeats.isEmpty ? 0 : heartbeats[index]
                if counter > delay { timeouts.noteEcho(counter: counter - delay, from: member, now: now) }
            }
            timeouts.update(
                now: now, sequencer: ReplicaID(1), membership: ActiveMembership(founding: quorums, me: ReplicaID(0)))
        }
    }
    var suspicion: UInt64 { timeouts.suspicion / ms }
    var election: UInt64 { timeouts.election / ms }
    var slow: [Int] { timeouts.slowMembers.members }
    func disks(_ milliseconds: UInt64..., isWriting: Bool = true) {
        for (member, time) in milliseconds.enumerated() {
            timeouts.noteDisk(of: ReplicaID(member), nanoseconds: time * ms, isWriting: isWriting)
        }
    }
}

@Suite struct Section15Timeouts {
    @Test func theSuspicionTimeoutFallsOnceTheClusterIsKnownToBeQuiet() {
        let observer = Observer()
        observer.run(milliseconds: 400)
        // A process that has just started may pause.
        observer.run(milliseconds: 100, silent: [1])
        observer.run(milliseconds: 2_000)
        #expect(observer.suspicion == 50)
        observer.run(milliseconds: 1_000)
        #expect(observer.suspicion == 4)
    }
    // Member 1 is the sequencer.
    @Test(arguments: [(1, 73...78), (2, 50...50)] as [(Int, ClosedRange<UInt64>)])
    func aPauseRaisesItToTwiceItsLengthAndFades(member: Int, expected: ClosedRange<UInt64>) {
        let observer = Observer()
        observer.run(milliseconds: 4_000)
        observer.run(milliseconds: 40, silent: [member])
        observer.run(milliseconds: 20)
        #expect(expected.contains(observer.suspicion))
        observer.run(milliseconds: 60_000)
        #expect(observer.suspicion == 4)
    }
    @Test func aFalseSuspicionIsRememberedForMinutes() {
        let observer = Observer()
        observer.run(milliseconds: 4_000)
        observer.run(milliseconds: 20, silent: [1])
        observer.timeouts.noteGone(ReplicaID(1))
        observer.run(milliseconds: 240_000)
        #expect(observer.suspicion == 50 && observer.timeouts.lateness(of: ReplicaID(2)) == 0)
        observer.run(milliseconds: 120_000)
        #expect(observer.suspicion == 4)
    }
    @Test func itCoversStatusesThatKeepApart() {
        let observer = Observer(members: 15)
        observer.run(milliseconds: 4_000)
        observer.run(milliseconds: 200, heartbeats: Array(repeating: 3, count: 15))
        #expect(observer.suspicion == 10)
        observer.run(milliseconds: 4_000)
        #expect(observer.suspicion == 4)
    }
    @Test(arguments: [(0, 500), (1_000_000, 500), (122_880, 1_500), (1, 3_000)] as [(UInt64, UInt64)])
    func aSlotMayWaitForThreeBatchesOnAFullLink(bytesPerSecond: UInt64, milliseconds: UInt64) {
        let observer = Observer()
        observer.timeouts.noteLinkShare(bytesPerSecond: bytesPerSecond)
        #expect(observer.timeouts.stuck == milliseconds * ms)
    }
    @Test func neitherAnOutageNorAnOwnPauseRaisesIt() {
        let observer = Observer()
        observer.run(milliseconds: 4_000)
        observer.run(milliseconds: 1_000, silent: [2])
        observer.run(milliseconds: 20)
        #expect(observer.suspicion == 4 && observer.slow == [])
        observer.now += 100 * ms
        observer.timeouts.notePause(100 * ms)
        observer.run(milliseconds: 20)
        #expect(observer.suspicion == 4)
    }
    @Test func theOperatorsBoundsHold() {
        let observer = Observer(bounds: 20 * ms...30 * ms)
        #expect(observer.suspicion == 30)
        observer.run(milliseconds: 4_000)
        #expect(observer.suspicion == 20)
        observer.run(milliseconds: 25, silent: [1])
        observer.run(milliseconds: 20)
        #expect(observer.suspicion == 30)
    }
    @Test func aLongSuspicionTimeoutIsNotMultiplied() {
        let observer = Observer(bounds: 10_000 * ms...10_000 * ms)
        #expect(observer.election == 10_150 && observer.timeouts.stuck == 10_050 * ms)
    }
    @Test func roundTripsComeFromEchoesAndFollowAChange() {
        let observer = Observer(members: 5)
        observer.run(milliseconds: 4_000, heartbeats: [0, 2, 8, 66, 80])
        #expect((0..<5).map { observer.timeouts.roundTrip(to: ReplicaID($0)) / ms } == [0, 10, 40, 330, 400])
        #expect(observer.timeouts.quorumRoundTrip == 40 * ms && observer.suspicion == 40)
        // Without the nearest member the election needs a distant one.
        observer.run(milliseconds: 100, silent: [1], heartbeats: [0, 2, 8, 66, 80])
        #expect(observer.timeouts.quorumRoundTrip == 330 * ms && observer.election == 200 + 3 * 330)
        observer.run(milliseconds: 2_500, heartbeats: [0, 20, 20, 20, 20])
        #expect(observer.timeouts.quorumRoundTrip == 100 * ms)
    }
    @Test func anElectionWaitsForTheDisksThatItNeeds() {
        let observer = Observer()
        observer.disks(1, 1, 500)
        observer.run(milliseconds: 20)
        #expect(observer.election == 204)
        observer.run(milliseconds: 100, silent: [1])
        #expect(observer.election == 2_200 && observer.timeouts.stuck == 2_500 * ms)
    }
    @Test func oneDiskThatHangsDoesNotDelaySuspicion() {
        let observer = Observer()
        observer.disks(20_000, 1, 1)
        observer.run(milliseconds: 20)
        #expect(observer.timeouts.stuck == 504 * ms)
    }
    @Test func timeoutsGrowWithEachFailureUntilSomethingIsDecided() {
        let observer = Observer()
        var seen: [[UInt64]] = []
        for _ in 0..<5 {
            observer.timeouts.noteBallot()
            observer.timeouts.noteStuck()
            seen.append([observer.election, observer.timeouts.stuck / ms])
        }
        #expect(seen == [[200, 500], [400, 1_000], [800, 2_000], [1_600, 2_000], [1_600, 2_000]])
        observer.timeouts.noteProgress()
        #expect(observer.election == 200)
    }
    @Test func aMemberThatPausesAllTheTimeIsSlowAndDoesNotDelayFailover() {
        let observer = Observer()
        observer.run(milliseconds: 4_000)
        observer.run(milliseconds: 100, silent: [2])
        observer.run(milliseconds: 1_000)
        #expect(observer.slow == [])
        for _ in 0..<12 {
            observer.run(milliseconds: 40, silent: [2])
            observer.run(milliseconds: 10)
        }
        #expect(observer.slow == [2] && observer.suspicion == 4)
        observer.run(milliseconds: 3_000)
        #expect(observer.slow == [])
    }
    @Test func aDiskIsSlowOnlyBesideTheOthersAndWhileItWrites() {
        let observer = Observer()
        for (times, isWriting, slow) in [
            ([100, 100, 100], true, []), ([1, 1, 10], false, []), ([1, 1, 10], true, [2]),
        ]
            as [([UInt64], Bool, [Int])]
        {
            observer.disks(times[0], times[1], times[2], isWriting: isWriting)
            observer.run(milliseconds: 500)
            #expect(observer.slow == slow)
        }
    }
}

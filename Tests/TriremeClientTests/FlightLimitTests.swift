// The limit on requests in flight, with a hand-moved clock in milliseconds.
import Testing
import TriremeClient

@Suite struct FlightLimitTests {
    private var limit: FlightLimit = FlightLimit(targetNanoseconds: 1_000_000_000)
    private var now: UInt64 = 0

    private mutating func round(of inFlight: Int, answered: Int? = nil, takes duration: UInt64) {
        limit.begin(inFlight: inFlight, now: now)
        now += duration * 1_000_000
        limit.note(outcomes: answered ?? inFlight, at: now)
    }

    @Test mutating func distanceAloneLimitsNothing() {
        for _ in 0..<10 { round(of: 8, takes: 900) }
        #expect(limit.count == .max && limit.neededNanoseconds == 1_125_000_000)
    }

    @Test mutating func aTargetBelowTheRoundTripDoesNotThrottle() {
        limit = FlightLimit(targetNanoseconds: 100_000_000)
        round(of: 100, answered: 1, takes: 160)
        for _ in 0..<8 { round(of: limit.count, takes: 160) }
        #expect(limit.count == 8 << 8)
    }

    @Test mutating func aLateRoundLeavesWhatIsAnsweredInTime() {
        round(of: 5_000, answered: 300, takes: 1_500)
        #expect(limit.count == 200)
        round(of: 200, answered: 1, takes: 3_000)
        #expect(limit.count == FlightLimit.least)
    }

    @Test mutating func theLimitEndsWithItsCause() {
        round(of: 100, takes: 2_000)
        for _ in 0..<10 { round(of: limit.count, takes: 1) }
        #expect(limit.count == 50 << 10)
        round(of: 100, takes: 2_000)
        limit.begin(inFlight: 8, now: now + 5_000_000_000)
        #expect(limit.count == .max)
    }

    @Test mutating func refusalsOfAStuckReplicaLeaveTheLeast() {
        now = 9_000_000_000
        limit.begin(inFlight: 5_000, now: now)
        limit.noteStuck(now: now)
        #expect(limit.count == FlightLimit.least && limit.neededNanoseconds == 0)
        round(of: limit.count, takes: 1)
        #expect(limit.count == 2 * FlightLimit.least)
    }

    @Test func refusalsOfAStuckReplicaSetNoLimitWithoutATarget() {
        var unlimited: FlightLimit = FlightLimit(targetNanoseconds: 0)
        unlimited.noteStuck(now: 1)
        #expect(unlimited.count == .max && unlimited.beginsAt == .max)
    }

    @Test mutating func outcomesThatCameTogetherCountTogether() {
        limit.begin(inFlight: 100, now: 0)
        limit.note(outcomes: 1, at: nil)
        limit.note(outcomes: 99, at: 2_000_000_000)
        #expect(limit.count == 50)
    }

    @Test mutating func onePauseMakesNoRequestLookLate() {
        for duration: UInt64 in [10, 10, 10, 1_900] { round(of: 8, takes: duration) }
        #expect(limit.neededNanoseconds == 20_000_000)
        for _ in 0..<2 { round(of: 8, takes: 1_000) }
        #expect(limit.neededNanoseconds == 1_500_000_000)
    }
}

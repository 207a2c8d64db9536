// PROTOCOL §5, time: the median of the members' clocks.
import Testing
import TriremeCore

@testable import CoreCluster

private let second: Int64 = 1_000_000
private let year: Int64 = 31_557_600 * second

/// The clock of replica 0. Errors are microseconds from the true time.
private struct Watch {
    var clock: AgreedClock
    let members: Int
    var now: UInt64 = 5_000_000_000
    var ownError: Int64 = 0
    /// How far the own monotonic clock is ahead of `now`, in microseconds.
    var monotonicError: Int64 = 0
    /// Those that it hears.
    var partners: MemberSet
    var orderTime: UInt64 = 0

    init(members: Int = 3) {
        (self.members, partners) = (members, MemberSet(1..<members))
        clock = AgreedClock(CoreConfiguration(quorums: try! .standard(members: members), me: ReplicaID(0)))
        pass()
    }
    var truth: Int64 { 57 * year + Int64(now / 1_000) }
    var error: Int64? { clock.time.map { Int64($0) - truth } }

    mutating func pass(milliseconds: UInt64 = 0, paused: Bool = false) {
        now += milliseconds * 1_000_000
        turn(paused: paused ? milliseconds * 1_000_000 : 0)
    }
    private mutating func turn(paused: UInt64) {
        clock.advance(
            now: UInt64(Int64(now) + 1_000 * monotonicError), wallClock: UInt64(truth + ownError), paused: paused)
        clock.review(orderTime: orderTime, members: .first(members), partners: partners, mayStampAlone: members == 1)
    }
    /// Both own clocks jump ahead, which the engine takes for a pause.
    mutating func jump(by microseconds: Int64) {
        (ownError, monotonicError) = (ownError + microseconds, monotonicError + microseconds)
        turn(paused: UInt64(microseconds) * 1_000)
    }
    /// The partners answer its requests for 150 ms. Returns the errors of all times that it would have stamped.
    mutating func ask(errors: [Int: Int64] = [:]) -> Set<Int64> {
        var seen = [error]
        for _ in 0..<15 {
            pass(milliseconds: 10)
            for member in partners {
                hear(member.index, error: errors[member.index] ?? 0)
                seen.append(error)
            }
        }
        return Set(seen.compactMap(\.self))
    }
    mutating func hear(_ member: Int, error: Int64 = 0, takenAt: UInt64? = nil) {
        let reading = ClockReading(
            start: Generation(epoch: 1, counter: 1), takenAt: takenAt ?? now, wallClock: UInt64(truth + error))
        clock.take(reading, from: ReplicaID(member), roundTripNanoseconds: 0)
        pass()
    }
}

@Suite struct Section5ClockTests {
    @Test(arguments: 3...15) func oneWrongClockMovesNothing(members: Int) {
        for wrong in 0..<members {
            for error in [-20 * year, 20 * year] {
                var watch = Watch(members: members)
                watch.ownError = wrong == 0 ? error : 0
                watch.pass()
                for member in 1..<members { watch.hear(member, error: member == wrong ? error : 0) }
                #expect(watch.error == 0 && watch.clock.offset(of: ReplicaID(wrong)) == error)
            }
        }
    }

    @Test func aClockAloneGivesNoTimeUnlessItsMemberIsTheOnlyOne() {
        #expect(Watch(members: 3).error == nil)
        #expect(Watch(members: 1).error == 0)
    }

    @Test func offsetsOutliveSilence() {
        var watch = Watch()
        for member in 1...2 { watch.hear(member) }
        watch.ownError = -year
        watch.pass(milliseconds: 3_600_000)
        #expect(watch.error == 0)
    }

    @Test(arguments: [-year, -600 * second, 600 * second, year], [0, 1])
    func ofTwoClocksTheOneThatJumpsIsOutvotedByTheTimeSoFar(jump: Int64, wrong: Int) {
        var watch = Watch(members: 2)
        watch.hear(1)
        watch.orderTime = UInt64(watch.truth)
        for _ in 0..<3 {
            watch.ownError = wrong == 0 ? jump : 0
            watch.pass(milliseconds: 5_000)
            watch.pass(milliseconds: 10)
            watch.hear(1, error: wrong == 1 ? jump : 0)
            #expect(watch.error == 0 && watch.clock.isInDoubt == true)
        }
    }

    /// The cluster was off for two days, and one of the two members that return has lost its clock's battery.
    @Test(arguments: [-26 * year, 26 * year]) func afterAStopTwoClocksFindThePresent(error: Int64) {
        var watch = Watch()
        watch.orderTime = UInt64(watch.truth - 2 * 86_400 * second)
        watch.hear(1, error: error)
        #expect(watch.error == nil, "a third clock may be on its way")
        watch.pass(milliseconds: 250)
        #expect(watch.error == 0)
    }

    @Test(arguments: [true, false]) func aWrongClockDoesNotMoveATimeThatLeads(hasAgreed: Bool) {
        var watch = Watch(members: 2)
        watch.orderTime = UInt64(watch.truth + 8 * 3_600 * second)
        if hasAgreed { watch.hear(1) }
        watch.pass(milliseconds: 1)
        watch.hear(1, error: hasAgreed ? 9 * 3_600 * second : 3 * year)
        #expect(abs(watch.error! - 8 * 3_600 * second) < second)
    }

    @Test func aSilentWrongClockMakesNoMajorityWithTheNextOne() {
        var watch = Watch()
        watch.hear(1)
        watch.hear(2, error: year)
        watch.pass(milliseconds: 2_000)
        watch.hear(1, error: year)
        #expect(watch.error == 0)
    }

    @Test func anOldReadingChangesNothing() {
        var watch = Watch()
        for member in 1...2 { watch.hear(member) }
        for member in 1...2 { watch.hear(member, error: year, takenAt: watch.now - 1) }
        #expect(watch.error == 0)
    }

    @Test func readingsThatWaitedThroughAPauseDoNotHoldTheTimeBack() {
        var watch = Watch()
        for member in 1...2 { watch.hear(member) }
        watch.pass(milliseconds: 60_000, paused: true)
        for member in 1...2 { watch.hear(member, error: -60 * second) }
        #expect(watch.error == nil, "the own clock may have jumped")
        watch.pass(milliseconds: 1)
        for member in 1...2 { watch.hear(member, error: -second / 10) }
        #expect(watch.error == 0)
    }

    @Test(arguments: [2, 3, 5], [second, 3_600 * second]) func aJumpOfBothOwnClocksMovesNothing(
        members: Int, jump: Int64
    ) {
        var watch = Watch(members: members)
        #expect(watch.ask() == [0])
        watch.jump(by: jump)
        #expect(watch.ask() == [0] && watch.clock.offset(of: ReplicaID(0)) == jump)
    }

    @Test func shortJumpsAddUpToAGap() {
        var watch = Watch()
        _ = watch.ask()
        for _ in 0..<5 { watch.jump(by: 3 * second / 10) }
        #expect(watch.ask() == [0])
    }

    @Test func aSilentMembersOffsetDoesNotSideWithAJump() {
        var watch = Watch()
        _ = watch.ask()
        watch.partners = MemberSet([1])
        watch.jump(by: 3_600 * second)
        #expect(watch.ask() == [0] && watch.clock.offset(of: ReplicaID(2)) == nil)
    }

    @Test func aMemberThatWasNeverHeardOutvotesAJump() {
        var watch = Watch()
        watch.hear(1)
        (watch.partners, watch.orderTime) = (MemberSet([2]), UInt64(watch.truth))
        watch.pass(milliseconds: 1_000)
        watch.jump(by: 3_600 * second)
        #expect(watch.ask() == [0])
    }

    @Test func twoOfFiveThatJumpTogetherWaitForTheOthers() {
        var watch = Watch(members: 5)
        _ = watch.ask()
        watch.jump(by: 3_600 * second)
        #expect(watch.ask(errors: [1: 3_600 * second]) == [0])
    }

    @Test func aJumpDoesNotMoveATimeThatLeads() {
        var watch = Watch()
        watch.orderTime = UInt64(watch.truth + 8 * 3_600 * second)
        _ = watch.ask()
        watch.jump(by: 3_600 * second)
        let errors = watch.ask()
        #expect(!errors.isEmpty && errors.allSatisfy { abs($0 - 8 * 3_600 * second) < second })
    }

    @Test func aMemberThatSharesTheJumpAndAnswersFirstDoesNotMoveATimeThatLeads() {
        var watch = Watch(members: 5)
        watch.orderTime = UInt64(watch.truth + 8 * 3_600 * second)
        _ = watch.ask()
        watch.jump(by: 3_600 * second)
        watch.pass(milliseconds: 20)
        watch.hear(1, error: 3_600 * second, takenAt: watch.now + 3_600_000_000_000)
        let errors = watch.ask()
        #expect(!errors.isEmpty && errors.allSatisfy { abs($0 - 8 * 3_600 * second) < second })
    }

    @Test func twoJumpsWithinOneWaitAddUp() {
        var watch = Watch()
        watch.orderTime = UInt64(watch.truth + 8 * 3_600 * second)
        _ = watch.ask()
        watch.jump(by: 3_600 * second)
        // Member 2 is silent, so the wait goes on after the answers of member 1.
        for _ in 0..<15 {
            watch.pass(milliseconds: 10)
            watch.hear(1)
        }
        watch.partners = MemberSet([1])
        watch.jump(by: 3_600 * second)
        let errors = watch.ask()
        #expect(!errors.isEmpty && errors.allSatisfy { abs($0 - 8 * 3_600 * second) < second })
    }

    @Test func aPauseThatAWrongClocksMemberHasSeenCounts() {
        var watch = Watch(members: 2)
        _ = watch.ask()
        _ = watch.ask(errors: [1: -600 * second])
        watch.pass(milliseconds: 60_000, paused: true)
        #expect(watch.ask(errors: [1: -600 * second]) == [0])
    }

    @Test func aQueueThatDrainsAfterAPauseProvesNoJump() {
        var watch = Watch()
        _ = watch.ask()
        let pausedAt = watch.now
        watch.pass(milliseconds: 60_000, paused: true)
        for reading in 1...50 as ClosedRange<UInt64> {
            watch.pass(milliseconds: 10)
            let takenAt = pausedAt + reading * 100_000_000
            for member in 1...2 { watch.hear(member, error: -Int64(watch.now - takenAt) / 1_000, takenAt: takenAt) }
            #expect(watch.error == nil)
        }
        #expect(watch.ask() == [0])
    }

    /// The monotonic clock has not counted the suspend, and a reading from before it waits in the socket.
    @Test func afterASuspendOnlyFreshReadingsCount() {
        var watch = Watch()
        _ = watch.ask()
        let suspendedAt = watch.now
        watch.monotonicError = -3_600 * second
        watch.pass(milliseconds: 3_600_000)
        for member in 1...2 { watch.hear(member, error: -3_600 * second, takenAt: suspendedAt + 1) }
        #expect(watch.ask() == [0])
    }

    @Test func aDelayedReadingCountsOnlyIfTheDelayLasts() {
        var watch = Watch()
        for member in 1...2 { watch.hear(member) }
        watch.pass(milliseconds: 7_100)
        watch.hear(1, error: -7 * second, takenAt: watch.now - 7_000_000_000)
        #expect(watch.clock.offset(of: ReplicaID(1)) == 0)
        watch.pass(milliseconds: 1_100)
        watch.hear(1, error: -7 * second, takenAt: watch.now - 7_000_000_000)
        #expect(watch.clock.offset(of: ReplicaID(1)) == -7 * second)
    }

    @Test func aTimeThatLeadsGoesOnUntilTheClocksHaveCaughtUp() {
        var watch = Watch()
        for member in 1...2 { watch.hear(member) }
        watch.orderTime = UInt64(watch.truth + 100 * second)
        watch.pass()
        #expect(watch.error == 100 * second && watch.clock.leadMicroseconds == 100 * second)
        watch.pass(milliseconds: 30_000)
        #expect(watch.clock.time == watch.orderTime + UInt64(27 * second))
        watch.pass(milliseconds: 1_000_000)
        #expect(watch.error == 0 && watch.clock.leadMicroseconds == 0)
    }

    @Test func aStepOfTheOwnClockIsToldAtOnce() {
        var watch = Watch()
        for member in 1...2 { watch.hear(member) }
        _ = watch.clock.takeTurnToTell()
        watch.pass(milliseconds: 1)
        #expect(watch.clock.takeTurnToTell() == false)
        watch.ownError = second
        watch.pass(milliseconds: 1)
        #expect(watch.clock.takeTurnToTell() == true)
    }

    @Test func timesAtTheEndOfTheRangeDoNotTrap() {
        var watch = Watch()
        watch.orderTime = .max
        for member in 1...2 {
            let reading = ClockReading(start: Generation(rawValue: .max), takenAt: .max, wallClock: .max)
            watch.clock.take(reading, from: ReplicaID(member), roundTripNanoseconds: .max)
        }
        watch.pass(milliseconds: 1)
        #expect(watch.clock.time != nil)
    }

    // MARK: In the core

    private func tell(_ single: Single, from member: Int, wallClock: UInt64, lacking: MemberSet = MemberSet()) {
        let reading = ClockReading(start: .zero, takenAt: single.now, wallClock: wallClock, lacking: lacking)
        single.send(.clock, from: member, Packet.bytes { reading.encode(into: &$0) })
    }
    private func readings(_ effects: [Effect]) -> [Destination] {
        effects.compactMap { if case .immediate(.clock, let destination) = $0 { destination } else { nil } }
    }

    @Test(arguments: [Ordering.classic, .fast]) func aProposerWaitsForReadingsAndStampsTheirMedian(ordering: Ordering) {
        let single = Single(ordering: ordering, knowsClocks: false)
        let ballot = single.stand()
        _ = single.turn()
        single.durable()
        single.sendPromise(ballot, from: 1)
        _ = single.turn(milliseconds: 1)
        single.append(batch(0, 1))
        #expect(single.turn(milliseconds: 2).proposals.isEmpty)
        for member in 1...2 { tell(single, from: member, wallClock: UInt64(year) + UInt64(member)) }
        #expect(single.turn().proposals.map(\.entry.cut.timestamp) == [UInt64(year) + 1])
    }

    @Test func aMemberThatIsAQuorumByItselfWaitsForNobody() throws {
        let first = QuorumFamily(members: 3) { $0.contains(ReplicaID(0)) }
        let single = Single(
            quorums: try Quorums(phase1: first, classic: first, fast: first, allowSingleCopy: true), knowsClocks: false)
        #expect(single.core.clock.time == single.now / 1_000)
    }

    @Test func whoeverLacksAReadingOrStartsGetsOneAtOnce() {
        let single = Single()
        _ = single.turn()
        tell(single, from: 1, wallClock: 5, lacking: MemberSet([0]))
        single.send(.recall, from: 2, Packet.bytes { Recall(generation: .zero, epoch: 1).encode(into: &$0) })
        #expect(readings(single.takeAll()) == [.one(ReplicaID(1)), .one(ReplicaID(2))])
    }

    // Seed 203 of the sharded mix: two members had paused, and each lacked the other's reading.
    @Test func anAnswerAsksForNoReading() {
        let single = Single(knowsClocks: false)
        single.status(from: 2) { _ in }
        single.turn(milliseconds: 2)
        #expect(single.core.clock.reading(start: g1).lacking.contains(ReplicaID(2)))
        tell(single, from: 1, wallClock: 5, lacking: MemberSet([0]))
        let asked = single.takeAll().compactMap {
            if case .immediate(.clock(let reading), .one) = $0 { reading.lacking } else { nil }
        }
        #expect(asked == [MemberSet()])
    }

    @Test func theBoundOnAStepEndsWithTheSlotThatRaisesTheLevel() {
        func stamped(_ sequence: UInt64, years: Int64) -> Entry {
            cut(batch(0, sequence), timestamp: UInt64(years * year))
        }
        let entries = [
            stamped(1, years: 1), stamped(2, years: 2), Entry(.base), stamped(3, years: 3), stamped(4, years: 1),
        ]
        let single = Single(hasBaseLevel: false)
        single.send(
            .entries, from: 1,
            Packet.bytes {
                EntriesHeader(first: 1, count: UInt8(entries.count)).encode(into: &$0)
                for entry in entries { $0.put(entry, members: 3) }
            })
        var seen: [Int64] = []
        while let step = single.core.nextExecution() {
            if case .batches(_, _, _, _, _, let timestamp) = step { seen.append(Int64(timestamp)) }
        }
        #expect(seen == [year, year + 60 * second, 3 * year, 3 * year])
    }
}

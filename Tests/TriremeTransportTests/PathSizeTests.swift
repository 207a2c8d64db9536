// What datagrams a path carries, and whose multicast arrives: state machines with a hand-moved clock.
import Testing
import TriremeCore
import TriremeTransport

/// One replica that asks, and two others at the ends of paths that carry only so much.
private struct Paths {
    var sizes: PathSizes
    /// What the path to members 1 and 2 carries; 0: nothing.
    var carried = [9_000, 9_000]
    var now: UInt64 = 1_000_000
    var bytesSent = 0
    var roundTrip: UInt64 = 0
    private var answers: [(at: UInt64, question: PathQuestion, peer: Int)] = []

    init(ceiling: Int = 9_000) {
        sizes = PathSizes(ceiling: ceiling)
        meet()
    }
    mutating func meet(boot: UInt64 = 7) {
        for peer in 1...2 { sizes.met(ReplicaID(peer), boot: boot, now: now) }
    }
    mutating func run(milliseconds: Int, losingEvery: Int = .max) {
        var sent = 0
        for _ in 0..<milliseconds {
            now += 1_000_000
            defer {
                while answers.first?.at ?? .max <= now, case let answer = answers.removeFirst() {
                    sizes.received(answer.question, boot: 5, from: ReplicaID(answer.peer), now: now)
                }
            }
            guard let round = sizes.begin(now: now) else { continue }
            for peer in 1...2 {
                for bit in (0..<16).reversed() where sizes.questions(to: ReplicaID(peer)) & 1 << UInt16(bit) != 0 {
                    let mtu = sizes.size(bit)
                    bytesSent += mtu
                    sent += 1
                    guard mtu <= carried[peer - 1], sent % losingEvery != 0 else { continue }
                    answers.append((now + roundTrip, PathQuestion(boot: 5, round: round, mtuBytes: mtu), peer))
                }
            }
        }
    }
}

@Suite struct PathSizeTests {
    @Test func aPathThatCarriesLessIsFoundAtOnce() {
        var paths = Paths()
        paths.carried = [9_000, 1_500]
        #expect(paths.sizes.mtuBytes == 9_000, "until it is known better, what the interface says")
        paths.run(milliseconds: 100)
        #expect(paths.sizes.mtuBytes == 1_500 && paths.sizes.narrowest == ReplicaID(2))
    }

    @Test func aPathIsNarrowIfNoQuestionPassesInEitherDirection() {
        var paths = Paths()
        func narrow(among connected: [Int] = [1, 2]) -> [Int] {
            paths.sizes.findNarrow(among: MemberSet(connected)).members
        }
        paths.carried = [1_280, 1_000]
        paths.run(milliseconds: 6_000)
        for member in 1...2 { paths.sizes.noteQuestion(from: ReplicaID(member)) }
        #expect(narrow() == [2])
        // A member that was silent gets time to answer.
        #expect(narrow(among: [1]).isEmpty && narrow().isEmpty)
        paths.carried = [9_000, 9_000]
        paths.run(milliseconds: 6_000)
        paths.sizes.noteQuestion(from: ReplicaID(2))
        #expect(narrow() == [1])
    }

    @Test(arguments: [(1_472, 1_450), (8_950, 8_800), (1_300, 1_280), (5_000, 4_000)])
    func theNextLowerUsualSizeIsTaken(path: Int, expected: Int) {
        var paths = Paths()
        paths.carried = [path, 9_000]
        paths.run(milliseconds: 100)
        #expect(paths.sizes.mtuBytes == expected)
    }

    @Test func itFollowsThePathBothWaysWhileRunning() {
        var paths = Paths()
        paths.run(milliseconds: 3_000)
        #expect(paths.sizes.mtuBytes == 9_000)
        paths.carried = [1_500, 1_500]
        paths.run(milliseconds: 700)
        #expect(paths.sizes.mtuBytes == 1_500)
        paths.carried = [9_000, 9_000]
        paths.run(milliseconds: 5_000)
        #expect(paths.sizes.mtuBytes == 9_000)
    }

    @Test func aMemberThatIsDownChangesNothingAndIsAskedRarely() {
        var paths = Paths()
        paths.run(milliseconds: 1_000)
        paths.carried = [0, 9_000]
        paths.run(milliseconds: 1_000)
        let before = paths.bytesSent
        paths.run(milliseconds: 10_000)
        #expect(paths.sizes.mtuBytes == 9_000)
        #expect(paths.bytesSent - before < 20 * 2 * 11_000)
        // It comes back behind a tunnel, in the same run: the network was gone, not the member.
        paths.carried = [1_400, 9_000]
        paths.run(milliseconds: 1_000)
        #expect(paths.sizes.mtuBytes == 1_400)
    }

    @Test func singleLossesChangeNothing() {
        for every in [3, 5, 7] {
            var paths = Paths()
            paths.run(milliseconds: 1_000)
            for _ in 0..<40 {
                paths.run(milliseconds: 500, losingEvery: every)
                #expect(paths.sizes.mtuBytes >= 8_800, "one question in \(every) is lost")
            }
        }
    }

    @Test func aFullQueueNeitherLowersTheSizeNorGetsQuestionsOfAllSizes() {
        var paths = Paths(ceiling: 1_500)
        paths.run(milliseconds: 1_000)
        let before = paths.bytesSent
        paths.carried = [0, 0]
        paths.run(milliseconds: 1_000)
        #expect(paths.bytesSent - before <= 2 * (PathSizes.fastRounds + 2) * (1_280 + 1_500))
        // The queue has room for one short question.
        paths.carried = [1_280, 1_280]
        let lost = paths.bytesSent
        while paths.bytesSent == lost { paths.run(milliseconds: 1) }
        #expect(paths.sizes.mtuBytes == 1_500)
    }

    @Test(arguments: [70, 160, 300, 601]) func distantPathsAreFoundAndThenAskedRarely(roundTrip: UInt64) {
        var paths = Paths()
        (paths.roundTrip, paths.carried) = (roundTrip * 1_000_000, [1_500, 9_000])
        paths.run(milliseconds: 200 + 2 * Int(roundTrip))
        #expect(paths.sizes.mtuBytes == 1_500)
        paths.sizes.met(ReplicaID(2), boot: 8, now: paths.now)
        paths.run(milliseconds: 5_000)
        let before = paths.bytesSent
        paths.run(milliseconds: 10_000)
        #expect(paths.bytesSent - before < 20 * 2 * 11_000)
    }

    @Test func theInterfaceIsTheCeiling() {
        var paths = Paths()
        paths.run(milliseconds: 500)
        paths.sizes.limit(to: 1_500, now: paths.now)
        #expect(paths.sizes.mtuBytes == 1_500)
        paths.run(milliseconds: 500)
        #expect(paths.sizes.mtuBytes == 1_500)
        paths.sizes.limit(to: 9_000, now: paths.now)
        paths.run(milliseconds: 500)
        #expect(paths.sizes.mtuBytes == 9_000)
    }

    @Test func membersOfTheFirstReleaseAreNotAsked() {
        var sizes = PathSizes(ceiling: 9_000)
        #expect(sizes.begin(now: 1_000_000_000) == nil && sizes.deadline == .max)
        #expect(sizes.questions(to: ReplicaID(1)) == 0 && sizes.mtuBytes == 9_000)
    }

    @Test func aQuestionIsReadWhateverFollowsIt() {
        let question = PathQuestion(boot: 1, round: 2, mtuBytes: 9_000)
        withUnsafeTemporaryAllocation(byteCount: 64, alignment: 8) { bytes in
            question.write(to: bytes.baseAddress!)
            #expect(PathQuestion(reading: UnsafeRawBufferPointer(bytes).bytes) == question)
            let short = UnsafeRawBufferPointer(rebasing: UnsafeRawBufferPointer(bytes)[..<23])
            #expect(PathQuestion(reading: short.bytes) == nil)
        }
    }
}

@Suite struct HearingTests {
    private let millisecond: UInt64 = 1_000_000

    @Test func aPausedReplicaDoesNotCallOthersSilent() {
        var hearing = Hearing()
        hearing.heard(ReplicaID(2), now: millisecond)
        #expect(!hearing.tick(now: 3_000 * millisecond) && hearing.silent == 0)
        #expect(!hearing.tick(now: 3_010 * millisecond) && hearing.tick(now: 3_030 * millisecond))
    }

    @Test func anExcusedMemberNeedsNoLookAndItsSilenceCountsFromTheEndOfTheExcuse() {
        var hearing = Hearing()
        hearing.heard(ReplicaID(2), now: millisecond)
        hearing.excuse(0b100, now: millisecond)
        #expect(!hearing.tick(now: 30 * millisecond) && hearing.deadline == .max)
        hearing.excuse(0, now: 200 * millisecond)
        #expect(!hearing.tick(now: 220 * millisecond) && hearing.tick(now: 226 * millisecond))
    }

    @Test func silenceIsNoticedBeforeAnybodyIsSuspected() {
        var hearing = Hearing()
        var noticed: [UInt64] = []
        for now in 1...200 as ClosedRange<UInt64> {
            if now % 5 == 0 {
                hearing.heardOtherwise(ReplicaID(2), now: now * millisecond)
                if now <= 100 { hearing.heard(ReplicaID(2), now: now * millisecond) }
            }
            if hearing.tick(now: now * millisecond) { noticed.append(now) }
        }
        #expect(noticed.count == 1 && (125...130).contains(noticed.first ?? 0))
        #expect(hearing.silent == 0b100 && hearing.deaf(now: 200 * millisecond) == 0b100)
        #expect(hearing.deaf(now: 1_300 * millisecond) == 0, "who is not heard at all is down")
        hearing.heard(ReplicaID(2), now: 1_301 * millisecond)
        #expect(hearing.silent == 0)
    }

    /// Its processors may be busy.
    @Test func whoSaysNothingEitherWayIsNotNamed() {
        var hearing = Hearing()
        hearing.heardOtherwise(ReplicaID(2), now: 90 * millisecond)
        for now in 1...200 as ClosedRange<UInt64> {
            if now <= 100 { hearing.heard(ReplicaID(2), now: now * millisecond) }
            _ = hearing.tick(now: now * millisecond)
        }
        #expect(hearing.silent == 0b100 && hearing.deaf(now: 200 * millisecond) == 0)
        let isNews = hearing.heardOtherwise(ReplicaID(2), now: 200 * millisecond)
        #expect(isNews)
        #expect(hearing.deaf(now: 200 * millisecond) == 0b100)
    }

    @Test func whoIsHeardByUnicastOnlyCountsAsSilent() {
        var hearing = Hearing()
        var noticed = 0
        for now in 1...100 as ClosedRange<UInt64> {
            hearing.heardOtherwise(ReplicaID(1), now: now * millisecond)
            if hearing.tick(now: now * millisecond) { noticed += 1 }
        }
        #expect(noticed == 1 && hearing.deaf(now: 100 * millisecond) == 0b10)
    }
}

@Suite struct PathReportTests {
    /// What it tells in so many seconds, asked every 100 ms.
    private func told(_ report: inout PathReport, from: UInt64, seconds: UInt64, unicast: UInt16, mtu: Int)
        -> [PathChange]
    {
        (0..<10 * seconds).compactMap { step in
            report.take(
                now: from + step * 100_000_000, unicastMembers: unicast, mtuBytes: mtu, narrowest: ReplicaID(2))
        }
    }

    @Test func anOverrunLinkIsNotTakenForANarrowOrDeafOne() {
        var report = PathReport(mtuBytes: 1_500)
        let told = [MemberSet([2]), MemberSet([2]), MemberSet(), MemberSet(), MemberSet()].enumerated().map {
            second, overrun in
            report.take(
                now: UInt64(second) * 3_000_000_000, unicastMembers: 0b100, mtuBytes: 1_280, narrowest: ReplicaID(2),
                overrun: overrun)
        }
        #expect(told == [nil, nil, .unicast(ReplicaID(2)), nil, .mtu(1_280, before: 1_500, narrowest: ReplicaID(2))])
    }

    @Test func eachChangeIsToldOnceAndALargerSizeOnlyWhenItLasts() {
        var report = PathReport(mtuBytes: 9_000)
        let smaller = told(&report, from: 0, seconds: 10, unicast: 0b110, mtu: 1_500)
        #expect(
            smaller == [
                .unicast(ReplicaID(1)), .unicast(ReplicaID(2)), .mtu(1_500, before: 9_000, narrowest: ReplicaID(2)),
            ])
        let second: UInt64 = 1_000_000_000
        #expect(told(&report, from: 10 * second, seconds: 2, unicast: 0b110, mtu: 8_800) == [])
        let larger = told(&report, from: 12 * second, seconds: 10, unicast: 0b100, mtu: 9_000)
        #expect(larger == [.multicast(ReplicaID(1)), .mtu(9_000, before: 1_500, narrowest: ReplicaID(2))])
    }
}

// PROTOCOL §7: the cuts that acceptors make from due times.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section7Due {
    let round = f(1, 1)

    /// Its clock shows 1,000 µs, and 1,000 more with each millisecond.
    func acceptor(from: UInt64 = 1, isForgetful: Bool = false, recovering: [Single.Recovery.Step] = []) -> Single {
        let single = Single(0, members: 5, isForgetful: isForgetful, ordering: .fast) {
            for step in recovering { $0(step) }
        }
        single.any(round, from: from)
        single.turn()
        return single
    }
    func due(_ lane: Int, _ sequence: UInt64, at time: UInt64) -> BatchDescriptor {
        var due = batch(lane, sequence)
        due.due = BatchDue(time: time, sealedAt: 1_000)
        return due
    }

    // ◆ Never earlier.
    @Test func eachDueTimeGetsOneSlotWhenTheClockReachesIt() {
        let acceptor = acceptor()
        for batch in [due(1, 1, at: 3_000), due(2, 1, at: 3_000), due(1, 2, at: 4_000)] { acceptor.append(batch) }
        #expect(acceptor.turn(milliseconds: 1).proposals.isEmpty)
        #expect(acceptor.core.nextDue <= 3_000_000)
        let first = acceptor.turn(milliseconds: 1)
        #expect(first.proposals.map(\.entry) == [cut(batch(1, 1), batch(2, 1), timestamp: 3_000)] && first.votes == [1])
        let second = acceptor.turn(milliseconds: 3).proposals
        #expect(second.map(\.slot) == [2] && second.map(\.entry) == [cut(batch(1, 2), batch(2, 1), timestamp: 4_000)])
        #expect(acceptor.turn(milliseconds: 1).proposals.isEmpty)
    }
    @Test func theCutDoesNotDependOnWhatIsKnownAsDecided() {
        let (ahead, behind) = (acceptor(), acceptor())
        for single in [ahead, behind] {
            for batch in [due(1, 1, at: 2_000), due(2, 1, at: 3_000)] { single.append(batch) }
        }
        ahead.entries(from: 1, behind.turn(milliseconds: 1).proposals.map(\.entry))
        let proposals = behind.turn(milliseconds: 1).proposals
        #expect(proposals.count == 1 && ahead.turn(milliseconds: 2).proposals == proposals)
    }
    // ◆
    @Test func nothingIsProposedBelowFrom() {
        let acceptor = acceptor(from: 2)
        for batch in [due(1, 1, at: 2_000), due(1, 2, at: 3_000)] { acceptor.append(batch) }
        #expect(acceptor.turn(milliseconds: 2).proposals.map(\.slot) == [2])
    }
    // ◆
    @Test func aReplicaThatMayNotVoteOnlySetsDueTimes() {
        let observer = acceptor(isForgetful: true)
        observer.append(due(1, 1, at: 2_000))
        let effects = observer.turn(milliseconds: 2)
        #expect(effects.proposals.isEmpty && effects.votes.isEmpty && observer.core.nextBatchDue.isSet)
    }
    @Test func anOverdueBatchIsProposedAtOnceWithTheCommittedTime() {
        let acceptor = acceptor()
        acceptor.append(due(1, 1, at: 3_000))
        acceptor.entries(from: 1, acceptor.turn(milliseconds: 2).proposals.map(\.entry))
        acceptor.append(due(2, 1, at: 2_000))
        #expect(acceptor.turn().proposals.map(\.entry) == [cut(batch(1, 1), batch(2, 1), timestamp: 3_000)])
    }
    /// No command sees a time before its submission.
    @Test(arguments: [nil, 900_000 as UInt64?]) func aBatchWithoutAUsableTimeJoinsOnlyLaterCuts(_ time: UInt64?) {
        let acceptor = acceptor()
        acceptor.tick(milliseconds: 2)
        acceptor.append(time.map { due(2, 1, at: $0) } ?? batch(2, 1))
        #expect(acceptor.turn().proposals.isEmpty)
        for batch in [due(1, 1, at: 2_000), due(1, 2, at: 4_000)] { acceptor.append(batch) }
        #expect(
            acceptor.turn(milliseconds: 1).proposals.map(\.entry)
                == [cut(batch(1, 1), timestamp: 2_000), cut(batch(1, 2), batch(2, 1), timestamp: 4_000)])
    }
    @Test func soDoesOneThatARestartHasFound() {
        let acceptor = acceptor(recovering: [.item(.promise(round)), .batch(batch(2, 1))])
        acceptor.append(due(1, 1, at: 500))
        #expect(acceptor.turn().proposals.map(\.entry) == [cut(batch(1, 1), timestamp: 500)])
    }

    @Test(arguments: [5_000, 1 << 24, 1_800_000_000_000_000] as [UInt64])
    func aDueTimeIsFoundAgainFromItsLowBits(_ time: UInt64) {
        let due = BatchDue(time: time, sealedAt: time - 5_000)
        #expect(due.time(near: time - 5_000) == time && due.time(near: time + 500_000) == time)
        #expect(due.time(near: time + 500_001) == nil && BatchDue().time(near: 0) == nil)
    }
    @Test func aLeadIgnoresRepairsAndOnePause() throws {
        var (leads, now) = (Leads(), UInt64(1_000_000))
        for number in 1...48 as ClosedRange<UInt64> {
            var batch = batch(2, number)
            batch.due = BatchDue(time: now + 6_000, sealedAt: now)
            if number % 2 == 0 { batch.due.noteHeldUp() }
            leads.noteArrival(batch, now: now + (number % 2 == 0 ? 20_000 : number == 47 ? 90_000 : 5_200))
            now += 1_000
        }
        let report = leads.takeReport()
        #expect(report?.microseconds[2] == 5_201 && report?.microseconds[1] == 0)
        let bytes = Packet.bytes { report?.encode(into: &$0) }
        let next = leads.takeReport()
        #expect(bytes.withUnsafeBytes(Transits.decode) == report && next == nil)
    }

    @Test func aCutWithAnOldTimeIsNeitherMadeNorVotedFor() {
        let acceptor = acceptor()
        acceptor.tick(milliseconds: 200)
        acceptor.any(round)
        acceptor.append(due(2, 1, at: 3_000))
        acceptor.propose(round, slot: 1, cut(batch(2, 1), timestamp: 3_000), from: 2, half: .fast)
        let effects = acceptor.turn()
        #expect(effects.votes.isEmpty && effects.proposals.isEmpty)
        acceptor.propose(round, slot: 1, cut(batch(2, 1), timestamp: 201_000), from: 1, half: .fast)
        #expect(acceptor.turn().votes == [1])
    }
}

// PROTOCOL §11: whose echoes let a read run, and how reads share rounds.
import Testing
import TriremeCore

private let ms: UInt64 = 1_000_000

/// Replica 0, which has just sent the status of a barrier.
private final class Asker {
    let single: Single
    var barrier: ReadBarrier
    let before: StatusNumber
    let asked: StatusNumber

    init(_ single: Single = Single()) {
        self.single = single
        before = single.core.takeStatus().number
        barrier = ReadBarrier(single.core)
        asked = single.core.takeStatus().number
    }
    var state: ReadBarrier.State { barrier.review(single.core) }
    /// A member echoes the barrier's status, unless `fill` says otherwise.
    func hear(_ member: Int, _ fill: (inout StatusMessage) -> Void = { _ in }) -> ReadBarrier.State {
        single.status(from: member) {
            $0.echoes[0] = asked
            fill(&$0)
        }
        return state
    }
}

@Suite struct Section11Barrier {
    // ◆ An echo of an earlier status may have been sent before the read arrived.
    @Test func onlyAnEchoOfTheRoundsStatusOrOfALaterOneCounts() {
        let asker = Asker()
        #expect(asker.hear(1) { $0.echoes[0] = asker.before } == .unconfirmed)
        #expect(asker.hear(1) == .passed)

        let other = Asker()
        let later = other.single.core.takeStatus().number
        #expect(other.hear(1) { $0.echoes[0] = later } == .passed)
    }
    // ◆ Counters begin again with each incarnation.
    @Test func anEchoOfAnEarlierIncarnationDoesNotCount() {
        let asker = Asker()
        #expect(asker.hear(1) { $0.echoes[0] = StatusNumber(g2, 1_000) } == .unconfirmed)
        #expect(asker.hear(1) == .passed)
    }
    // ◆ The quorums of different epochs need not meet.
    @Test func anEchoFromAnotherEpochDoesNotCount() {
        let asker = Asker()
        #expect(asker.hear(1) { $0.epoch = 2 } == .unconfirmed)
        #expect(asker.hear(2) == .passed)
    }
    // ◆ It may have lost the vote that decided a slot.
    @Test func anEchoOfANonVotingMemberDoesNotCount() {
        let asker = Asker()
        #expect(asker.hear(1) { $0.flags.insert(.observes) } == .unconfirmed)
        #expect(asker.hear(1) == .passed)
    }
    // ◆ The same holds for the reader.
    @Test func aReaderThatHasLostItsDiskNeedsAQ1OfOthers() {
        let asker = Asker(Single(isForgetful: true))
        #expect(asker.hear(1) == .unconfirmed)
        #expect(asker.hear(2) == .passed)
    }
    // ◆ Its disk may be an old copy, and nobody has told it yet.
    @Test func aReaderDoesNotCountItselfBeforeAQ1HasAnsweredItsStart() {
        let single = Single(members: 5, q1: 4, q2: 2, isAnswered: false)
        single.memory(from: 1) { _ in }
        single.turn()
        single.turn(milliseconds: 1_000)
        #expect(single.core.recalling.isProven, "a Q2 has answered, so it votes")
        let asker = Asker(single)
        for member in 1...3 { #expect(asker.hear(member) == .unconfirmed) }
        for member in 2...3 { single.memory(from: member) { _ in } }
        #expect(asker.state == .passed)
    }
    // ◆ Two of five decide here, so a majority may miss them. Announced quorums change nothing about that.
    @Test(arguments: [0, 2]) func aQ1IsNeededWhereQ2IsSmaller(announced: Int) {
        let asker = Asker(Single(members: 5, q1: 4, q2: 2, announced: announced))
        #expect(asker.hear(1) == .unconfirmed)
        #expect(asker.hear(2) == .unconfirmed)
        #expect(asker.hear(3) { $0.highestVoted = 1 } == .behind)
        #expect(asker.hear(4) == .passed)
    }
    // ◆ A voter may not know that its slot is decided. A member that was readmitted knows decisions without having votes.
    @Test(arguments: [false, true]) func aMembersVotesAndItsCommitIndexBothCount(isDecided: Bool) {
        let asker = Asker()
        #expect(asker.hear(1) { ($0.highestVoted, $0.commitIndex) = isDecided ? (1, 2) : (2, 1) } == .behind)
        for (slot, state) in [(UInt64(1), ReadBarrier.State.behind), (2, .passed)] {
            asker.single.entries(from: slot, [.nothing])
            #expect(asker.state == .behind, "a slot that is decided is not executed yet")
            asker.single.execute()
            #expect(asker.state == state)
        }
    }
    // ◆ The reader is a member like any other.
    @Test(arguments: [false, true]) func theReadersVotesAndItsCommitIndexBothCount(isDecided: Bool) {
        let single = Single()
        if isDecided { single.entries(from: 1, [.nothing]) } else { single.propose(b(1, 1), slot: 1, .nothing) }
        single.turn()
        #expect(single.core.acceptor.highestVoted == (isDecided ? 0 : 1))
        let asker = Asker(single)
        #expect(asker.hear(1) == .behind)
        single.entries(from: 1, [.nothing])
        single.execute()
        #expect(asker.state == .passed)
    }
    // Otherwise a read would never run under a steady load.
    @Test func votesAfterAMembersFirstEchoAreNotWaitedFor() {
        let asker = Asker()
        #expect(asker.hear(1) { $0.highestVoted = 1 } == .behind)
        asker.single.entries(from: 1, [.nothing])
        asker.single.execute()
        #expect(asker.hear(1) { $0.highestVoted = 2 } == .passed)
    }
    // ◆ The next epoch may have decided slots that no voter of this one knows of.
    @Test(arguments: [false, true]) func aRoundIsRepeatedWhenTheOrderLeavesTheEpoch(isSeenEnding: Bool) {
        let single = Single()
        let asker = Asker(single)
        #expect(asker.hear(1) { $0.highestVoted = 1 } == .behind)
        single.entries(from: 1, [Entry(Membership(epoch: 2))])
        single.execute()
        #expect(single.core.executor.slot == 1 && single.core.epochs.current.epoch == 1)
        if isSeenEnding { #expect(asker.state == .unconfirmed) }
        single.turn()
        single.turn()
        #expect(single.core.epochs.current.epoch == 2)
        #expect(asker.state == .unconfirmed)
        #expect(asker.hear(1) { $0.epoch = 2 } == .unconfirmed, "the repeated round has a status of its own")
        single.echo(from: 1) { $0.epoch = 2 }
        #expect(asker.state == .passed)
    }
}

/// Replica 0 with its rounds, used as the engine uses them.
private final class Reader {
    let single: Single
    var rounds = ReadRounds()

    init(_ single: Single = Single()) { self.single = single }

    /// A read arrives. Returns its round.
    @discardableResult func read() -> UInt64 {
        rounds.want(rounds.next)
        return rounds.next
    }
    /// Returns whether the turn's status asks for echoes.
    @discardableResult func turn(milliseconds: UInt64 = 0) -> Bool {
        single.tick(milliseconds: milliseconds)
        return rounds.ask(single.core)
    }
    /// Member 1 echoes a status of this moment.
    func echo(voted: UInt64 = 0) {
        single.echo(from: 1) { $0.highestVoted = voted }
        rounds.review(single.core)
    }
    func execute(_ slot: UInt64) {
        single.entries(from: slot, [.nothing])
        single.execute()
        rounds.review(single.core)
    }
    var fallback: UInt64 { rounds.fallbackNanoseconds(single.core) }
}

@Suite struct Section11Rounds {
    // ◆ The echoes of a round that has begun may be older than the read.
    @Test func aReadTakesTheRoundThatHasNotBegun() {
        let reader = Reader()
        let first = reader.read()
        #expect(reader.turn())
        let second = reader.read()
        reader.echo()
        #expect(reader.rounds.passed == first && first < second)
        #expect(reader.turn())
        #expect(reader.rounds.passed < second, "the last round's echo does not count again")
        reader.echo()
        #expect(reader.rounds.passed == second)
    }
    @Test func withoutReadsNothingIsAsked() {
        let reader = Reader()
        #expect(!reader.turn() && reader.rounds.dueAt == .max)
        reader.read()
        #expect(reader.rounds.dueAt == 0)
        reader.turn()
        reader.echo()
        #expect(!reader.turn(milliseconds: 100) && !reader.rounds.isOpen && reader.rounds.dueAt == .max)
    }
    @Test func readsThatArriveWhileEchoesAreAwaitedShareTheNextRound() {
        let reader = Reader()
        reader.read()
        reader.turn()
        for _ in 0..<3 { #expect(reader.read() == 2 && !reader.turn()) }
        reader.echo()
        #expect(reader.turn() && reader.rounds.begun == 2)
    }
    @Test func upToFourRoundsWaitForTheirSlots() {
        let reader = Reader()
        for slot in 1...UInt64(4) {
            #expect(reader.read() == slot && reader.turn())
            reader.echo(voted: slot)
        }
        reader.read()
        #expect(!reader.turn(milliseconds: 100) && reader.rounds.begun == 4 && reader.rounds.passed == 0)
        reader.execute(1)
        #expect(reader.rounds.passed == 1 && reader.turn())
        reader.execute(2)
        #expect(reader.rounds.passed == 2)
    }
    // A vote of member 1 may never be decided, and member 2 does not have it.
    @Test func aRoundServesTheReadsOfEarlierOnes() {
        let reader = Reader()
        reader.read()
        reader.turn()
        reader.echo(voted: 1)
        reader.read()
        reader.turn()
        reader.single.echo(from: 2)
        #expect(!reader.turn() && reader.rounds.passed == 2 && !reader.rounds.isOpen)
    }
    @Test func aMemberThatIsAQ1ByItselfAsksNobody() {
        let reader = Reader(Single(members: 1))
        reader.read()
        #expect(!reader.turn() && reader.rounds.passed == 1)
    }
    @Test func aRoundWithoutEchoesAsksAgainEverMoreRarely() {
        let reader = Reader()
        reader.read()
        reader.turn()
        #expect(reader.rounds.dueAt == reader.single.now + ms)
        #expect((1...20).filter { _ in reader.turn(milliseconds: 1) } == [1, 2, 4, 8, 16])
        #expect(reader.rounds.begun == 1)
    }
    @Test func aRoundThatIsRepeatedInANewEpochAsksAgain() {
        let reader = Reader(Single())
        reader.read()
        reader.turn()
        reader.echo(voted: 1)
        #expect(!reader.rounds.awaitsEchoes)
        reader.single.entries(from: 1, [Entry(Membership(epoch: 2))])
        reader.single.turn()
        #expect(reader.turn() && reader.rounds.passed == 0)
    }
    @Test func theFallbackTimeFollowsTheUsualTimeOfARoundAndNotAnOutage() {
        let reader = Reader()
        // Echoes come at once and execution is late, so the round trip that the core measures stays 0.
        func round(_ slot: UInt64, milliseconds: UInt64) {
            reader.read()
            reader.turn()
            reader.echo(voted: slot)
            reader.turn(milliseconds: milliseconds)
            reader.execute(slot)
        }
        #expect(reader.fallback == 2 * ms)
        for slot in 1...UInt64(60) { round(slot, milliseconds: 3) }
        let usual = reader.fallback
        #expect((11 * ms...12 * ms).contains(usual))
        round(61, milliseconds: 10_000)
        #expect((usual..<2 * usual).contains(reader.fallback))
    }
    @Test func aRoundMayPassOnlyWhileAQ1OfVotersIsHeard() {
        let single = Single()
        single.tick(milliseconds: 10_000)
        func mayPass() -> Bool { ReadRounds.mayPass(single.core) }
        #expect(!mayPass())
        single.status(from: 1) { $0.flags.insert(.observes) }
        #expect(!mayPass())
        single.status(from: 2) { _ in }
        #expect(mayPass())
    }
}

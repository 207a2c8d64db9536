// PROTOCOL §10, roles: what learners, witnesses and vacant numbers may do, and whose quorums count.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section10Roles {
    private let ballot: Ballot = b(5, 1, epoch: 2)

    // MARK: Learners and witnesses

    // ◆
    @Test(arguments: [SeatRole.voter, .learner]) func onlyAnAcceptorPromisesAndVotes(role: SeatRole) throws {
        let single = Single.replica(3, of: try .three.with(role, 3))
        let isAcceptor = role == .voter
        single.prepare(ballot, from: 2, start: g1)
        #expect(single.answersPrepare == isAcceptor)
        #expect(single.votes(for: 2) == isAcceptor)
        single.hear(1)
        let status = single.core.takeStatus()
        #expect(status.echoes[1].counter > 0 && status.flags.contains(.observes) != isAcceptor)
        single.core.takeBallot(into: &single.effects)
        #expect((single.core.election.role == .candidate) == isAcceptor)
    }
    @Test func aLearnerCountsVotes() throws {
        let single = Single.replica(3, of: try .three.with(.learner, 3))
        single.propose(ballot, slot: 2, first: 2, .nothing)
        for member in 0...1 { single.hear(member, votedIn: ballot, for: 2) }
        #expect(single.core.learner.commitIndex == 2)
    }
    // ◆ Quorums contain acceptors only.
    @Test func whatALearnerSaysOfVotesDecidesNothing() throws {
        let single = Single.replica(of: try .three.with(.learner, 3))
        single.propose(ballot, slot: 2, first: 2, .nothing)
        for member in [1, 3] { single.hear(member, votedIn: ballot, for: 2) }
        #expect(single.core.learner.commitIndex == 1)
        single.hear(2, votedIn: ballot, for: 2)
        #expect(single.core.learner.commitIndex == 2)
    }
    // ◆
    @Test func aWitnessVotesOnlyForWhatItHolds() throws {
        let single = Single.replica(3, of: try .three.with(.witness, 3))
        #expect(!single.votes(for: 2, cut(batch(1, 1))))
        single.append(batch(1, 1))
        #expect(single.turn().votes == [2])
    }
    // ◆ Nobody could execute the version that only witnesses accept.
    @Test func witnessesRaiseNoVersionOfTheStateMachine() throws {
        let shape = try Shape.three.with(.witness, 3).with(.witness, 4).without(1).without(2)
        let single = Single.replica(3, of: shape)
        func hear(_ member: Int, machine: UInt16) {
            single.hear(member) { $0.knows = Versions(level: Versions.baseLevel, machine: machine) }
        }
        hear(4, machine: .max)
        #expect(single.reign(promisedBy: 4).isEmpty)
        hear(0, machine: 3)
        #expect(single.turn().proposals.map(\.entry.versions.machine) == [3])
    }
    // ◆
    @Test(arguments: [false, true], [SeatRole.voter, .witness])
    func aProcessEndsUnlessItIsOfItsMembersKind(isWitness: Bool, role: SeatRole) throws {
        let shape = try Shape.three.adding(3, as: role)
        let single = Single(3, listed: ListedMembers(epoch: 2, members: shape.members), isWitness: isWitness)
        single.tell(shape.inEpoch(2))
        #expect((single.core.fatal == nil) == (isWitness == (role == .witness)))
    }
    @Test func aFounderDoesNotStartAsAWitness() {
        #expect(Single(isWitness: true).core.fatal?.text.contains("was started as a witness") == true)
    }

    // MARK: Whose quorums count

    // ◆
    @Test func votesAreCountedWithTheQuorumsOfTheirEpoch() throws {
        let shape = try Shape.three.with(q1: 1, q2: 3)
        let single = Single.replica(of: shape)
        single.tell(try shape.with(q1: 2, q2: 2).inEpoch(3))
        single.propose(ballot, slot: 2, first: 2, .nothing)
        for member in 1...2 { single.hear(member, votedIn: ballot, for: 2) }
        #expect(single.core.learner.commitIndex == 1, "neither the founding quorums nor those of epoch 3 count")
        single.turn()
        single.durable()
        #expect(single.core.learner.commitIndex == 2)
    }
    // ◆ Two votes were no decision in epoch 1.
    @Test func aBallotOfAFormerEpochIsNotCountedWithThePresentQuorums() throws {
        let vote = LogItem.vote(slot: 2, ballot: b(3, 1), half: .classic, entry: .nothing)
        let single = Single.replica(of: try .three.with(.learner, 3), logged: [vote])
        for member in 1...2 { single.hear(member, votedIn: b(3, 1), for: 2) }
        #expect(single.core.learner.commitIndex == 1)
    }
    // ◆ Member 4 has not answered, so it may have completed a QF with members 1 and 2.
    @Test func aCandidateReckonsWithEveryAcceptorThatItHasNotHeard() throws {
        let fast = Ballot(epoch: 2, round: 1, owner: ReplicaID(1), kind: .fast)
        let own = LogItem.vote(slot: 2, ballot: fast, half: .fast, entry: cut(batch(0, 1)))
        let single = Single.replica(of: try .three.with(.voter, 4), logged: [own])
        let theirs = ReportedVote(slot: 2, ballot: fast, half: .fast, entry: cut(batch(1, 1)))
        #expect(single.reign(promisedBy: 1, 2, votes: [theirs]).map(\.entry) == [theirs.entry])
    }
    // ◆ The log counts more than the cluster file, which gives nobody a vote.
    @Test func aClusterFileOnlySaysWhomToAsk() throws {
        let listed = ListedMembers(epoch: 2, members: MemberSet([0, 1, 2, 4]))
        let joiner = Single(4, listed: listed)
        #expect(joiner.core.membership.others == .first(3) && !joiner.votes(for: 1))
        let founder = Single(listed: listed)
        #expect(founder.core.membership.all == listed.members && founder.core.membership.acceptors == .first(3))
        let later = Single.replica(of: try .three.with(.learner, 3), listed: listed)
        #expect(later.core.membership.all == .first(4))
    }
    // ◆
    @Test func anotherNumberOfFoundersEndsAReplica() throws {
        let single = Single(members: 4)
        single.tell(try Shape.three.with(.voter, 3).inEpoch(3), founders: 3)
        #expect(single.core.fatal?.text.hasPrefix("the cluster was founded with 3 members") == true)
    }
    // ◆
    @Test func noEpochWithOthersBeginsWhileTheLogTakesItselfForAlone() throws {
        let alone = Shape(founders: 1)
        let members = try ShapeChange.add(ReplicaID(1), as: .voter, at: 0, to: alone)
            .applied(to: alone, quorums: .standard(members: 1)).inEpoch(2)
        let single = Single(members: 1) {
            $0(.item(.vote(slot: 1, ballot: b(1, 0), half: .classic, entry: Entry(members))))
        }
        single.core.note(.logIsAlone(true))
        single.tell(members, founders: 1)
        single.entries(from: 1, [Entry(members)])
        single.catchUp()
        #expect(single.core.learner.commitIndex == 1 && single.core.epochs.current.epoch == 1)
        single.core.note(.logIsAlone(false))
        single.catchUp()
        #expect(single.core.epochs.current == members)
    }

    // ◆ Its directory is an old copy, or was formatted again.
    @Test(arguments: [false, true]) func anOnlyFounderEndsAtAnEpochThatItHasNotVotedFor(hasVoted: Bool) throws {
        let alone = Shape(founders: 1)
        let members = try ShapeChange.add(ReplicaID(1), as: .voter, at: 0, to: alone)
            .applied(to: alone, quorums: .standard(members: 1)).inEpoch(2)
        let single = Single(members: 1) {
            if hasVoted { $0(.item(.vote(slot: 1, ballot: b(1, 0), half: .classic, entry: Entry(members)))) }
        }
        single.tell(members, founders: 1)
        #expect(single.core.fatal == (hasVoted ? nil : Advice.outgrown))
    }

    // Only this reason keeps its directory from starting again.
    @Test func anOldCopyOfARemovedFounderEndsAsAnOldCopy() throws {
        let single = Single(members: 1)
        single.tell(try Shape.three.without(0).inEpoch(9), founders: 1)
        #expect(single.core.fatal == Advice.outgrown)
    }

    // ◆
    @Test func anOnlyFounderListensBeforeItServes() {
        var timing = Timing()
        timing.callNanoseconds = 50_000_000
        let cluster = Cluster(1, timing: timing)
        cluster.run(milliseconds: 190)
        #expect(cluster.nodes[0].core.recalling.isProven == false)
        cluster.run(milliseconds: 20)
        #expect(cluster.nodes[0].core.recalling.isProven == true)
    }

    @Test func aSnapshotBringsItsMembers() throws {
        let members = try Shape.three.with(.learner, 3).inEpoch(4)
        let single = Single()
        single.core.step(.snapshotInstalled(slot: 9, cut: Cut(epoch: 4), members: members), into: &single.effects)
        single.catchUp()
        #expect(single.core.epochs.current == members && single.core.members(of: Cut(epoch: 4)) == members)
    }

    @Test func aLearnersOwnClockHasNoSay() throws {
        let single = Single.replica(3, of: try .three.with(.learner, 3))
        for member in 0...2 {
            single.hear(member)
            let reading = ClockReading(start: g1, takenAt: single.now, wallClock: 1 << 50 + UInt64(member) * 500_000)
            single.send(.clock, from: member, Packet.bytes { reading.encode(into: &$0) })
        }
        single.turn(milliseconds: 2)
        #expect(try #require(single.core.clock.time) >= 1 << 50 + 500_000)
    }

    @Test func aLearnersDiskIsNoCopy() throws {
        let single = Single.replica(of: try .three.with(.learner, 3).with(q1: 1, q2: 3))
        single.hear(1, 3) { $0.durable[0] = batch(0, single.core.generation, 1).position }
        let reach = single.core.copyReach()
        #expect(reach.reached(by: 1) == 1 && reach.reached(by: 2) == 0 && reach.quorum == 3)
    }

    // MARK: Vacant numbers

    // A machine that was removed while it was down may know none of the members.
    @Test func theSequencerCallsTheMachineOfAVacatedNumber() throws {
        let single = Single()
        var members = try Shape.three.without(2).inEpoch(2)
        members.seats[2].since = g2
        single.entries(from: 1, [Entry(members)])
        single.catchUp()
        single.reign(promisedBy: 1)
        let effects = (0..<110).flatMap { _ in
            single.hear(1)
            return single.turn(milliseconds: 10)
        }
        #expect(effects.contains(.immediate(.members, .one(ReplicaID(2)))))
    }

    @Test func aStartThatNobodyAnswersMayHaveBeenRemoved() {
        let single = Single(isAnswered: false)
        single.turn(milliseconds: 14_000)
        #expect(single.core.isUnanswered == false)
        single.turn(milliseconds: 16_000)
        #expect(single.core.isUnanswered == true)
        single.memory(from: 1) { _ in }
        #expect(single.core.isUnanswered == false)
    }

    // ◆
    @Test func nothingCountsThatComesFromAVacantNumber() throws {
        let single = Single.replica(of: try .three.without(1))
        single.entries(from: 2, [.nothing])
        single.prepare(ballot, from: 2, start: g1)
        #expect(single.take().isEmpty && single.core.learner.commitIndex == 1)
        single.hear(1)
        #expect(single.take() == [.immediate(.members, .one(ReplicaID(1)))])
    }
    // ◆
    @Test(arguments: [false, true]) func aRemovedReplicaEnds(isTold: Bool) throws {
        let single = Single(2)
        let members = try Shape.three.without(2).inEpoch(2)
        if isTold { single.tell(members) } else { single.entries(from: 1, [Entry(members)]) }
        single.turn()
        #expect(single.core.fatal == Advice.removed(ReplicaID(2)))
    }
    @Test func aJoinerPassesTheEpochsInWhichItsNumberWasVacant() throws {
        let single = Single(4, isForgetful: true, listed: ListedMembers(epoch: 3, members: .first(5)))
        single.entries(from: 1, [Entry(try Shape.three.with(.learner, 3).inEpoch(2))])
        single.catchUp()
        #expect(single.core.fatal == nil && single.core.epochs.current.epoch == 2)
    }
    // ◆ It still votes in the epoch of member 2, and another replica may hold a vote of that member's closed incarnation.
    @Test func aStatusNamesTheIncarnationOfAnAcceptorThatHasLeft() throws {
        let single = Single()
        single.status(from: 2) { $0.number = StatusNumber(g2, 1) }
        single.tell(try Shape.three.without(2).inEpoch(3))
        #expect(single.core.membership.all == .first(2) && single.votes(for: 1))
        #expect(single.core.takeStatus().echoes[2].generation == g2)
    }

    // MARK: Recovery requests and readmission

    // ◆
    @Test func theAnswersToAStartAreCountedAgainInEachEpoch() throws {
        let single = Single(isAnswered: false)
        single.memory(from: 1) { _ in }
        single.turn(milliseconds: 250)
        #expect(single.core.recalling.isProven)
        single.entries(from: 1, [Entry(try Shape.three.with(q1: 1, q2: 3).inEpoch(2))])
        single.catchUp()
        #expect(!single.votes(for: 2))
        single.memory(from: 2) { _ in }
        #expect(single.turn().votes == [2])
    }
    // ◆
    @Test func aNewMachineAnswersForItself() throws {
        let single = Single()
        var members = try Shape.three.with(q1: 1, q2: 3).inEpoch(2)
        members.seats[2].since = Generation(epoch: 7, counter: 1)
        single.entries(from: 1, [Entry(members)])
        single.catchUp()
        #expect(!single.votes(for: 2))
        single.memory(from: 2) { $0.starts[2] = members.seats[2].since }
        #expect(single.turn().votes == [2])
    }

    // It sends no status yet, so only the answer to a question can tell it that it was removed.
    @Test func aJoinerGoesOnAskingWhileItsEpochHasNoQuorumLeft() throws {
        let shape = try Shape.three.with(.voter, 3).with(.learner, 4).without(0).without(1).without(2)
        let single = Single(
            4, isForgetful: true, isAnswered: false, listed: ListedMembers(epoch: 9, members: shape.members))
        single.tell(shape.inEpoch(9), from: 3)
        single.memory(from: 3) { _ in }
        single.turn(milliseconds: 300)
        let question = Effect.immediate(
            .recall(Recall(generation: single.core.generation, epoch: 1)), .one(ReplicaID(3)))
        #expect(single.turn(milliseconds: 300).contains(question) && !single.core.recalling.isProven)
    }
    // This replica has missed the status in which member 2 voted again.
    @Test(arguments: [g1, g2]) func anIncarnationThatAnEpochNamesExposesNoLaterOne(named: Generation) throws {
        let single = Single()
        var members = Shape.three.inEpoch(2)
        members.seats[2].since = named
        single.entries(from: 1, [Entry(members)])
        single.catchUp()
        single.hear(2) { ($0.number.generation, $0.flags) = (g2, .hasForgotten) }
        let next = Recall(generation: Generation(epoch: 1, counter: 3), epoch: 2)
        single.send(.recall, from: 2, Packet.bytes { next.encode(into: &$0) })
        let answer = Packet.bytes { single.core.encodeMemory(of: ReplicaID(2), asked: next.generation, into: &$0) }
        #expect(answer.withUnsafeBytes { Memory.decode($0, members: 3)?.hasForgotten } == (named != g2))
    }

    private func answer(_ question: Readmit.Question, to single: Single, from members: Int...) {
        let asked = Readmit(
            question, generation: single.core.generation, epoch: single.core.epochs.current.epoch, attempt: 0)
        for member in members {
            var answer = ReadmitAnswer(
                asker: single.core.configuration.me, asked: asked, generation: g1, promise: .none, slot: 1)
            answer.starts[member] = g1
            single.send(
                .readmitAnswer, from: member,
                Packet.bytes { answer.encode(into: &$0, members: 3) }
            )
        }
    }
    private func asking(_ single: Single) -> Single {
        single.core.note(.mayAskForReadmission(true))
        single.turn()
        return single
    }

    // ◆
    @Test func readmissionWaitsForLearners() throws {
        let single = asking(.replica(of: try .three.with(.learner, 3), isForgetful: true))
        answer(.close, to: single, from: 1, 2)
        #expect(single.core.readmission.step == .closing)
        answer(.close, to: single, from: 3)
        #expect(single.core.readmission.step == .asking)
    }
    // ◆
    @Test(arguments: [false, true]) func aLearnerClosesIncarnations(isForgetful: Bool) throws {
        let single = Single.replica(3, of: try .three.with(.learner, 3), isForgetful: isForgetful)
        let question = Readmit(.close, generation: g2, epoch: 2, attempt: 0)
        single.send(.readmit, from: 1, Packet.bytes { question.encode(into: &$0) })
        #expect(single.take().items == [.closedStarts(of: ReplicaID(1), before: g2)])
    }
    @Test func onlyAnEpochReadmitsALearner() throws {
        let single = asking(.replica(3, of: try .three.with(.learner, 3), isForgetful: true))
        answer(.close, to: single, from: 0, 1, 2)
        #expect(single.core.readmission.step == .closing)
    }
    // A machine that joins under a founder's number is an acceptor of epoch 1.
    @Test func nobodyAsksForReadmissionToAnEpochThatHasEnded() {
        let single = asking(Single(isForgetful: true, listed: ListedMembers(epoch: 4, members: .first(3))))
        #expect(single.core.readmission.step == .idle)
    }
    // It would take itself for the cluster's only member, and speak before it has heard anybody.
    @Test func aMachineThatJoinsInThePlaceOfTheOnlyFounderWaitsForAnAnswer() {
        let single = Single(members: 1, isForgetful: true, listed: ListedMembers(epoch: 6, members: .first(3)))
        single.turn(milliseconds: 250)
        #expect(!single.core.recalling.isProven)
        single.memory(from: 2) { _ in }
        single.turn(milliseconds: 1)
        #expect(single.core.recalling.isProven)
    }
    // ◆ It may have been the only acceptor of epoch 2, so that nobody else knows of its votes there.
    @Test func aSnapshotOfALaterEpochStopsAReadmission() {
        let single = asking(Single(isForgetful: true))
        answer(.close, to: single, from: 1, 2)
        answer(.tell, to: single, from: 1, 2)
        single.core.step(.snapshotInstalled(slot: 3, cut: Cut(epoch: 2)), into: &single.effects)
        single.catchUp()
        #expect(single.core.readmission.step == .catchingUp)
    }

    // MARK: Lanes

    // ◆ One replica knows of ten lanes already, and the other has seen only those of the cuts.
    @Test(arguments: [0, 9]) func theLanesOfASlotRotateByItsCut(highestMember: Int) {
        let single = Single(listed: ListedMembers(epoch: 2, members: MemberSet([0, 1, highestMember])))
        let narrow = cut(batch(0, 1), batch(1, 1), batch(2, 1))
        let wide = cut(batch(0, 2), batch(1, 2), batch(2, 2), batch(4, 1))
        single.entries(from: 1, [.nothing, .nothing, .nothing, narrow, .nothing, wide, cut(batch(0, 3), batch(2, 3))])
        var lanes: [Int] = []
        while let step = single.core.nextExecution() {
            if case .batches(_, let lane, _, _, _, _) = step { lanes.append(lane.index) }
        }
        // From 4 mod 3, from 6 mod 5 and from 7 mod 5 on.
        #expect(lanes == [1, 2, 0, 1, 2, 4, 0, 2, 0])
    }
}

// PROTOCOL §9: a replica that has forgotten what it promised and voted for takes part again.
import Testing
import TriremeCore

@testable import CoreCluster

extension [Effect] {
    /// Whom a forgetful replica asks, and what.
    fileprivate func asked(_ question: Readmit.Question) -> [ReplicaID] {
        compactMap {
            if case .immediate(.readmit(let asked), .one(let id)) = $0, asked.question == question { id } else { nil }
        }
    }
    fileprivate var answers: Int {
        count {
            switch $0 {
            case .immediate(.readmitAnswer, _), .afterDurable(_, .readmitAnswer, _): true
            default: false
            }
        }
    }
}

@Suite struct Section9Readmission {
    private func forgetful(members: Int = 3, q1: Int? = nil, q2: Int? = nil) -> Single {
        let single = Single(members: members, q1: q1, q2: q2, isForgetful: true)
        single.core.note(.mayAskForReadmission(true))
        return single
    }
    private func answer(
        _ single: Single, _ question: Readmit.Question, from member: Int, start: Generation = g1, attempt: UInt32 = 0,
        promise: Ballot = .none, slot: UInt64 = 0, knows starts: [Generation] = []
    ) {
        let asked = Readmit(question, generation: single.core.generation, epoch: 1, attempt: attempt)
        var answer = ReadmitAnswer(
            asker: single.core.configuration.me, asked: asked, generation: start, promise: promise, slot: slot)
        answer.starts[member] = start
        for (member, start) in starts.enumerated() { answer.starts[member] = start }
        single.send(
            .readmitAnswer, from: member,
            Packet.bytes { answer.encode(into: &$0, members: single.members) })
    }
    /// Has asked everybody twice.
    private func told(promise: Ballot = .none, slot: UInt64 = 0) -> Single {
        let single = forgetful()
        _ = single.turn()
        for member in 1...2 { answer(single, .close, from: member) }
        _ = single.turn()
        answer(single, .tell, from: 1, promise: promise, slot: slot)
        answer(single, .tell, from: 2)
        return single
    }
    private func becomesWhole(_ single: Single) -> Bool {
        _ = single.turn(milliseconds: 1)
        single.durable()
        _ = single.turn(milliseconds: 1)
        guard single.core.readmission.step == .recorded else { return false }
        single.core.step(.readmitted, into: &single.effects)
        return !single.core.isForgetful
    }

    // ◆ It asks what may depend on it only once all have closed its earlier starts.
    @Test func allCloseItsStartsBeforeAnyoneTells() {
        let single = forgetful()
        #expect(single.turn(milliseconds: 20).asked(.close) == [ReplicaID(1), ReplicaID(2)])
        answer(single, .close, from: 1)
        let effects = single.turn(milliseconds: 20)
        #expect(effects.asked(.close) == [ReplicaID(2)])
        #expect(effects.asked(.tell) == [])
        answer(single, .close, from: 2)
        #expect(single.turn(milliseconds: 20).asked(.tell) == [ReplicaID(1), ReplicaID(2)])
    }
    // ◆ Who started between its two answers has forgotten what it had heard.
    @Test func aRestartBetweenTwoAnswersBeginsAnew() {
        let single = forgetful()
        _ = single.turn()
        for member in 1...2 { answer(single, .close, from: member) }
        answer(single, .tell, from: 1)
        answer(single, .tell, from: 2, start: g2)
        #expect(single.turn(milliseconds: 20).asked(.close) == [ReplicaID(1), ReplicaID(2)])
        // What belongs to the first attempt counts no more.
        for member in 1...2 { answer(single, .close, from: member, start: g2) }
        #expect(single.turn(milliseconds: 20).asked(.tell) == [])
        for member in 1...2 { answer(single, .close, from: member, start: g2, attempt: 1) }
        #expect(single.turn(milliseconds: 20).asked(.tell) == [ReplicaID(1), ReplicaID(2)])
    }
    // ◆ It takes part only above every ballot that the others have promised, and opens one itself.
    @Test func itTakesPartAboveAllPromises() {
        let single = told(promise: b(7, 2))
        #expect(becomesWhole(single))
        #expect(single.core.takeStatus().promise == .none, "whoever orders goes on until the new round")
        _ = single.take()
        single.prepare(b(7, 2))
        let isRejected = single.take().contains {
            if case .immediate(.reject, _) = $0 { true } else { false }
        }
        #expect(isRejected)
        #expect(single.turn().items.contains(.promise(b(9, 0))))
        #expect(single.core.election.role == .candidate)
    }
    // ◆ Its votes may have decided slots up to the highest that the others know of: it has to hold these first.
    @Test func itHoldsWhatItsVotesMayHaveDecidedFirst() {
        let single = told(slot: 2)
        let before = becomesWhole(single)
        #expect(before == false)
        single.status(from: 1) { $0.votes = VoteRun(ballot: b(1, 1), first: 1, last: 2) }
        single.status(from: 2) { $0.votes = VoteRun(ballot: b(1, 1), first: 1, last: 2) }
        for slot: UInt64 in 1...2 { single.propose(b(1, 1), slot: slot, .nothing) }
        _ = single.turn(milliseconds: 1)
        while single.core.nextExecution() != nil {}
        // The log says so, too, before the promise.
        let noted = single.turn(milliseconds: 101).items
        #expect(noted.contains(.decided(first: 1, last: 2)))
        #expect(becomesWhole(single))
    }
    // ◆ Its notes of closed incarnations went with its disk: it closes all but the ones that answered.
    @Test func itClosesEarlierIncarnationsBeforeItVotes() {
        let single = told()
        let closed = [1, 2].map { LogItem.closedStarts(of: ReplicaID($0), before: g1) }
        #expect(single.turn(milliseconds: 1).items.dropLast().suffix(2) == closed)
        single.core.step(.durable(single.core.appended - 1), into: &single.effects)
        _ = single.turn(milliseconds: 1)
        #expect(single.core.readmission.step == .recording)
        #expect(becomesWhole(single))
    }
    // ◆ Member 1 answers from a process that has thawed. Member 2 knows its successor, which may have voted since.
    @Test func aThawedProcessCannotReadmitIt() {
        let single = forgetful()
        let mine = single.core.generation
        _ = single.turn()
        for question in [Readmit.Question.close, .tell] {
            answer(single, question, from: 1, knows: [mine, g1, g1])
            answer(single, question, from: 2, knows: [mine, g2, g1])
        }
        #expect(!becomesWhole(single))
        for question in [Readmit.Question.close, .tell] {
            answer(single, question, from: 1, start: g2, attempt: 1, knows: [mine, g2, g1])
            answer(single, question, from: 2, attempt: 1, knows: [mine, g2, g1])
        }
        #expect(becomesWhole(single))
    }
    // A sequencer that restarts meanwhile learns again that this replica waits.
    @Test func itKeepsAskingThoseWhoHaveAnswered() {
        let closing = forgetful()
        _ = closing.turn()
        answer(closing, .close, from: 1)
        for single in [closing, told(slot: 2)] {
            #expect(single.turn(milliseconds: 200).asked(.close).contains(ReplicaID(1)))
            #expect(!single.turn(milliseconds: 20).asked(.close).contains(ReplicaID(1)))
        }
    }
    // Where one replica alone decides, the others do not know what it has decided.
    @Test func whoDecidesAloneStaysOutside() {
        let single = forgetful(q1: 3, q2: 1)
        #expect(single.turn(milliseconds: 20).asked(.close) == [])
    }
    // ◆ Whoever closes a member's starts does so durably: a status of theirs that arrives later never counts.
    @Test func closedStartsStayClosed() {
        let single = Single()
        single.send(
            .readmit, from: 1, Packet.bytes { Readmit(.close, generation: g2, epoch: 1, attempt: 0).encode(into: &$0) })
        let effects = single.take()
        #expect(effects.items == [.closedStarts(of: ReplicaID(1), before: g2)])
        #expect(effects.answers == 1)
        let restarted = Single { $0(.item(.closedStarts(of: ReplicaID(1), before: g2))) }
        restarted.status(from: 1) { $0.commitIndex = 7 }
        #expect(restarted.core.status(of: ReplicaID(1)).pointee.commitIndex == 0)
        restarted.status(from: 1) {
            $0.number = StatusNumber(g2, 1)
            $0.commitIndex = 8
        }
        #expect(restarted.core.status(of: ReplicaID(1)).pointee.commitIndex == 8)
        // A snapshot lets the log go: the note is appended again.
        restarted.core.step(.carryPromise, into: &restarted.effects)
        #expect(restarted.take().items.contains(.closedStarts(of: ReplicaID(1), before: g2)))
    }
    // ◆ Nobody tells what a member may have voted for whose starts it has not closed, or while it has forgotten something itself.
    @Test func onlyWhoRemembersAnswers() {
        func ask(_ single: Single, _ question: Readmit.Question) -> Int {
            single.send(
                .readmit, from: 1,
                Packet.bytes { Readmit(question, generation: g2, epoch: 1, attempt: 0).encode(into: &$0) })
            return single.take().answers
        }
        #expect(ask(Single(), .tell) == 0)
        #expect(ask(Single(isForgetful: true), .close) == 0)
        #expect(ask(Single(isAnswered: false), .close) == 0)
    }
    // What it says covers votes that it has only heard of.
    @Test func theAnswerKnowsOfVotesThatWereHeard() {
        let single = Single()
        single.status(from: 1) { $0.votes = VoteRun(ballot: b(1, 2), first: 1, last: 5) }
        // In a later round it votes for fewer slots.
        single.status(from: 1) { $0.votes = VoteRun(ballot: b(2, 2), first: 1, last: 3) }
        let question = Readmit(.tell, generation: g2, epoch: 1, attempt: 0)
        #expect(single.core.readmitAnswer(to: ReplicaID(1), question).slot == 5)
    }

    // The member that answers has missed the readmission, unless it tells of a later loss ◆.
    @Test(arguments: [1, 2, 3] as [UInt32]) func onlyALossAfterItsReadmissionExposesIt(lost: UInt32) {
        let single = Single(isAnswered: false) { $0(.item(.closedStarts(of: ReplicaID(0), before: g2))) }
        single.memory(from: 1) { ($0.hasForgotten, $0.generation) = (true, Generation(epoch: 1, counter: lost)) }
        #expect(single.core.isForgetful == (lost > 2))
    }

    // The member has missed the loss, too. A vote of the readmitted incarnation binds ◆.
    @Test(arguments: [g1, g2]) func aVoteFromBeforeItsReadmissionDoesNotExposeIt(voter: Generation) {
        let single = Single(isAnswered: false) { $0(.item(.closedStarts(of: ReplicaID(0), before: g2))) }
        single.memory(from: 1) {
            ($0.votes, $0.generation) = (VoteRun(ballot: b(1, 1), first: 1, last: 1), g2)
            ($0.starts[0], $0.starts[1]) = (voter, g1)
        }
        #expect(single.core.isForgetful == (voter == g2))
    }

    // ◆ That member has dropped the vote which would expose it.
    @Test func aLossExposesItAlthoughTheAnswerLagsByAnEpoch() {
        var members = Shape.three.inEpoch(2)
        members.seats[0].since = g1
        let single = Single(isAnswered: false)
        single.entries(from: 1, [Entry(members)])
        single.catchUp()
        single.memory(from: 1) { ($0.hasForgotten, $0.generation, $0.starts[0], $0.starts[1]) = (true, g2, g2, g1) }
        #expect(single.core.epochs.current.epoch == 2 && single.core.isForgetful == true)
    }

    // MARK: The others cannot decide without it

    /// All others have answered twice, and slot 1 is open. It has tried to take a ballot, and its log is durable.
    private func resolving(members: Int, q1: Int, q2: Int) -> Single {
        let single = forgetful(members: members, q1: q1, q2: q2)
        single.turn()
        for question in [Readmit.Question.close, .tell] {
            single.core.takeBallot(into: &single.effects)
            #expect(single.core.election.role == .follower)
            for member in 1..<members { answer(single, question, from: member, promise: b(7, 1), slot: 1) }
        }
        single.core.takeBallot(into: &single.effects)
        single.durable()
        return single
    }

    @Test func itTakesNoBallotWhereTheOthersDecide() {
        #expect(resolving(members: 3, q1: 2, q2: 2).core.election.role == .follower)
    }

    // They decide, and could elect no next sequencer.
    @Test func itDeposesNobodyWhileItHearsNothing() {
        let single = forgetful(q1: 3, q2: 2)
        single.turn()
        for question in [Readmit.Question.close, .tell] {
            for member in 1...2 { answer(single, question, from: member, slot: 1) }
        }
        #expect((0..<300).allSatisfy { _ in single.turn(milliseconds: 10).prepares.isEmpty })
        single.hear(1, 2)
        #expect(single.turn(milliseconds: 1).prepares.count == 1)
    }

    // ◆ It would make a Q1 with either of them.
    @Test func itsBallotHearsAllOtherAcceptors() {
        let single = resolving(members: 3, q1: 2, q2: 3)
        single.sendPromise(b(8, 0), from: 1)
        #expect(single.turn(milliseconds: 1).proposals.isEmpty)
        let vote = ReportedVote(slot: 1, ballot: b(7, 1), half: .classic, entry: cut(batch(1, 1)))
        single.sendPromise(b(8, 0), from: 2, votes: [vote])
        for sequence: UInt64 in 1...2 { single.append(batch(1, sequence)) }
        let effects = single.turn(milliseconds: 1) + single.turn(milliseconds: 1)
        #expect(effects.proposals.map(\.entry) == [vote.entry] && effects.votes == [1])
        single.durable()
        #expect(single.core.takeStatus().votes.isEmpty)
    }

    // ◆ With its forgotten vote, either entry may have been decided in slot 1. It cannot have voted for slot 2.
    @Test(arguments: [1, 2] as [UInt64]) func itDoesNotGuessBetweenTwoFastVotes(slot: UInt64) {
        let single = resolving(members: 3, q1: 3, q2: 2)
        for member in 1...2 {
            let vote = ReportedVote(slot: slot, ballot: f(7, 1), half: .fast, entry: cut(batch(member, 1)))
            single.sendPromise(b(8, 0), from: member, votes: [vote])
        }
        #expect(single.turn(milliseconds: 1).proposals.count == (slot == 1 ? 0 : 2))
    }

    @Test(arguments: [Ordering.classic, .fast]) func ofTwoVotersOneReturnsAlthoughASlotIsOpen(ordering: Ordering) throws
    {
        let cluster = Cluster(2, q1: 2, q2: 2, orderings: [ordering])
        cluster.traces = false
        cluster.run(milliseconds: 200)
        let survivor = try #require(cluster.nodes.firstIndex { $0.core.election.role == .sequencer })
        let lost = cluster.nodes[1 - survivor]
        cluster.crash(lost.id.index)
        (lost.log, lost.durable) = ([], 0)
        cluster.seal(survivor)
        cluster.run(milliseconds: 5)
        try #require(cluster.nodes[survivor].core.acceptor.highestVoted > cluster.highestDecided)
        cluster.restart(lost.id.index, forgetful: true)
        lost.core.note(.mayAskForReadmission(true))
        cluster.run(milliseconds: 1_500)
        cluster.seal(lost.id.index)
        cluster.run(milliseconds: 100)
        #expect(cluster.violation == nil && cluster.history.map(\.lane.index) == [survivor, lost.id.index])
    }

    // A whole cluster: one loses its disk under way, and afterwards the others may lose one of them.
    @Test func aReplicaThatLostItsDiskCountsAgain() {
        let cluster = Cluster(3)
        cluster.traces = false
        cluster.run(milliseconds: 200)
        for _ in 0..<5 {
            cluster.seal(0)
            cluster.run(milliseconds: 2)
        }
        cluster.crash(1)
        cluster.nodes[1].log = []
        cluster.nodes[1].durable = 0
        cluster.seal(0)
        cluster.run(milliseconds: 20)
        cluster.restart(1, forgetful: true)
        cluster.nodes[1].core.note(.mayAskForReadmission(true))
        cluster.run(milliseconds: 400)
        let isForgetful = cluster.nodes[1].core.isForgetful
        #expect(isForgetful == false)
        cluster.crash(0)
        let before = cluster.nodes[1].core.learner.commitIndex
        cluster.run(milliseconds: 300)
        cluster.seal(2)
        cluster.run(milliseconds: 100)
        #expect(cluster.nodes[1].core.learner.commitIndex > before)
        #expect(cluster.violation == nil)
        // Nobody takes its next start for one that has forgotten something.
        cluster.restart(0)
        cluster.run(milliseconds: 100)
        cluster.crash(1)
        cluster.restart(1)
        cluster.run(milliseconds: 300)
        let isExposed = cluster.nodes[1].core.isForgetful
        #expect(isExposed == false)
    }
}

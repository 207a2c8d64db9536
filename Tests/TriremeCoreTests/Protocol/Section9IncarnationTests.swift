// PROTOCOL §9 and §10: only a member's latest incarnation speaks for it, and only an epoch's own ballots decide in it.
import Testing
import TriremeCore

@testable import CoreCluster

/// The first incarnation of a machine that has joined.
private let joined = Generation(epoch: 7, counter: 1)

extension Single {
    fileprivate func close(_ member: Int, before start: Generation) {
        send(
            .readmit, from: member,
            Packet.bytes { Readmit(.close, generation: start, epoch: 1, attempt: 0).encode(into: &$0) })
    }
    fileprivate var isReplaced: Bool { core.fatal == Advice.replaced(core.configuration.me) }
    fileprivate var commitIndex: UInt64 { core.learner.commitIndex }
    /// Decides a members entry in slot 1, and enters epoch 2.
    fileprivate func enterSecondEpoch(naming start: Generation = .zero) {
        var members = Membership(epoch: 2)
        members.seats[core.configuration.me.index].since = start
        entries(from: 1, [Entry(members)])
        execute()
        for _ in 0..<2 { _ = turn(milliseconds: 1) }
    }
    /// Makes it a candidate whose own promise is durable.
    fileprivate func candidate() -> Ballot {
        let ballot = stand()
        durable()
        _ = turn()
        return ballot
    }
    fileprivate var role: Role {
        _ = turn(milliseconds: 1)
        return core.election.role
    }
}

@Suite struct Section9Incarnations {
    // MARK: Statuses

    // ◆ A status names the incarnation that closed the earlier ones, even before that one has sent a status.
    @Test func aStatusNamesTheLatestIncarnation() {
        let single = Single()
        single.status(from: 1) { _ in }
        #expect(single.core.takeStatus().echoes[1] == StatusNumber(g1, 1))
        single.close(1, before: joined)
        #expect(single.core.takeStatus().echoes[1] == StatusNumber(joined, 0))
    }
    // ◆ Member 2 has closed the incarnation of member 1 that voted, so their votes do not add up, in either order.
    @Test(arguments: [[1, 2], [2, 1]], [true, false])
    func votesOfAClosedIncarnationDoNotCount(order: [Int], isClosed: Bool) {
        let single = Single(isForgetful: true)
        single.propose(b(1, 1), slot: 1, .nothing)
        for member in order {
            single.status(from: member) {
                $0.votes = VoteRun(ballot: b(1, 1), first: 1, last: 1)
                if member == 2, isClosed { $0.echoes[1] = StatusNumber(joined, 0) }
            }
        }
        #expect(single.commitIndex == (isClosed ? 0 : 1))
    }
    @Test(arguments: [true, false]) func marksOfAClosedIncarnationDoNotCount(isClosed: Bool) {
        let single = Single(members: 4, isForgetful: true)
        let entry = cut(nil, batch(1, 1))
        single.propose(f(1, 1), slot: 1, entry, half: .fast)
        single.mark(from: 1, f(1, 1), slot: 1, .vote(.fast, for: entry))
        if isClosed { single.status(from: 2) { $0.echoes[1] = StatusNumber(joined, 0) } }
        for member in 2...3 { single.mark(from: member, f(1, 1), slot: 1, .vote(.fast, for: entry)) }
        #expect(single.commitIndex == (isClosed ? 0 : 1))
    }
    // ◆ A thawed process has voted, and the status that would complete its quorum names its successor.
    @Test func aProcessEndsBeforeItCountsAStatusThatNamesItsSuccessor() {
        let single = Single()
        single.propose(b(1, 1), slot: 1, .nothing)
        _ = single.turn()
        single.durable()
        single.status(from: 1) {
            $0.votes = VoteRun(ballot: b(1, 1), first: 1, last: 1)
            $0.echoes[0] = StatusNumber(joined, 0)
        }
        #expect(single.isReplaced && single.commitIndex == 0)
    }
    // A later incarnation of the same machine means that this one runs on a copy. Its directory takes a higher number before it ends.
    @Test func aCopyFindsOutFromAStatus() {
        let single = Single()
        let later = Generation(epoch: 1, counter: 12)
        single.status(from: 1) { $0.echoes[0] = StatusNumber(later, 3) }
        let (exposure, isProven) = (single.core.recalling.exposure, single.core.recalling.isProven)
        #expect(exposure?.usedGeneration == later && !isProven && !single.isReplaced)
    }
    // Execution passes its lane there, so one more batch of its own would trap.
    @Test(arguments: [true, false]) func aProcessEndsAtItsSuccessorsBatch(isInSnapshot: Bool) {
        let single = Single()
        let entry = cut(batch(0, joined, 1))
        if isInSnapshot {
            single.core.step(.snapshotInstalled(slot: 1, cut: entry.cut), into: &single.effects)
        } else {
            single.entries(from: 1, [entry])
        }
        _ = single.turn(milliseconds: 1)
        let isProven = single.core.recalling.isProven
        #expect(single.isReplaced && !isProven)
    }

    // MARK: Prepares and promises

    @Test func thePrepareOfAClosedIncarnationIsRefused() {
        let single = Single()
        single.close(1, before: joined)
        for (start, isAnswered) in [(g1, false), (.zero, false), (joined, true)] {
            single.prepare(b(1, 1), start: start)
            #expect(single.answersPrepare == isAnswered)
        }
    }
    @Test func thePromiseOfAClosedIncarnationIsRefused() {
        let single = Single()
        single.close(2, before: joined)
        let (ballot, mine) = (single.candidate(), single.core.generation)
        single.sendPromise(ballot, from: 2, starts: PromiseStarts(acceptor: g1, candidate: mine))
        single.sendPromise(ballot, from: 2)
        #expect(single.role == .candidate)
        single.sendPromise(ballot, from: 2, starts: PromiseStarts(acceptor: joined, candidate: mine))
        #expect(single.role == .sequencer)
    }
    // ◆ A process and its successor may take equal ballots, and they share an address.
    @Test func aPromiseForItsSuccessorEndsACandidate() {
        let single = Single()
        single.sendPromise(single.candidate(), from: 2, starts: PromiseStarts(acceptor: g1, candidate: joined))
        #expect(single.role != .sequencer && single.isReplaced)
    }
    @Test func aPromiseNamesBothIncarnations() {
        let single = Single()
        single.close(1, before: joined)
        single.prepare(b(1, 1), start: joined)
        single.durable()
        let body = Packet.bytes {
            single.core.encodePromise(ballot: b(1, 1), from: 1, part: 0, parts: 1, into: &$0)
        }
        let starts = body.withUnsafeBytes { bytes in
            var reader = WireReader(bytes)
            _ = PromiseHeader.decode(&reader)
            return reader.hasMore ? PromiseStarts.decode(&reader) : nil
        }
        let named = PromiseStarts(acceptor: single.core.generation, candidate: joined)
        #expect(starts == named)
    }
    // ◆ The promise that it holds may tell of a vote that the member has forgotten.
    @Test func aCandidateThatClosesAnIncarnationGivesUp() {
        let single = Single(members: 4)
        let ballot = single.candidate()
        single.sendPromise(ballot, from: 1)
        single.close(1, before: joined)
        single.sendPromise(ballot, from: 2)
        #expect(single.role == .follower)
    }

    // ◆ Member 2 shows that a thawed process has answered for member 1, whichever answer comes first.
    @Test(arguments: [[1, 2], [2, 1]]) func aStartWaitsForTheAnswerOfTheSuccessor(order: [Int]) {
        let single = Single(isAnswered: false)
        for member in order {
            single.memory(from: member) { ($0.starts[1], $0.starts[2]) = (member == 1 ? g1 : joined, g1) }
        }
        _ = single.turn(milliseconds: 1)
        let before = single.core.recalling.isProven
        single.memory(from: 1) { ($0.starts[1], $0.sendersPromise) = (joined, b(7, 1)) }
        #expect(!before && single.turn(milliseconds: 1).items == [.promise(b(7, 1))])
    }

    // MARK: Epochs

    // ◆ All three others have voted for slot 2 in a fast round of epoch 1, and then slot 1 ends that epoch.
    @Test func marksOfAnEndedEpochDecideNothing() {
        let single = Single(members: 4)
        let entry = cut(nil, batch(1, 1))
        single.propose(f(1, 1), slot: 2, entry, half: .fast)
        for member in 1...3 { single.mark(from: member, f(1, 1), slot: 2, .vote(.fast, for: entry)) }
        single.enterSecondEpoch()
        #expect(single.commitIndex == 1)
    }
    // ◆ A late status of the former epoch's sequencer does not open its fast round again.
    @Test func nobodyVotesInTheFastRoundOfAnEndedEpoch() {
        let single = Single()
        single.any(f(1, 1))
        single.enterSecondEpoch()
        single.any(f(1, 1))
        single.append(batch(0, single.core.generation, 1))
        let effects = single.turn(milliseconds: 1)
        #expect(effects.votes.isEmpty && effects.proposals.isEmpty)
    }
    @Test func aSnapshotOfALaterEpochEndsACandidacy() {
        let single = Single()
        _ = single.candidate()
        single.core.step(.snapshotInstalled(slot: 3, cut: Cut(epoch: 2)), into: &single.effects)
        #expect(single.role == .follower)
    }
    // The members have last seen different ballots of epoch 1, and nobody opens epoch 2. They still agree on whom they suspect.
    @Test func anEpochWithoutASequencerGetsOne() {
        let single = Single()
        single.status(from: 1) { $0.promise = b(3, 1) }
        single.enterSecondEpoch()
        _ = single.turn(milliseconds: 60)
        _ = single.turn(milliseconds: 30)
        single.echo(from: 2) { ($0.epoch, $0.flags, $0.suspected) = (2, .suspects, b(2, 1)) }
        #expect(single.role == .candidate)
    }
    // ◆ One status may come from a closed process, which knows nothing of incarnations that were closed after it.
    @Test func anEpochReadmitsOnlyAReplicaThatKnowsTheClosedIncarnations() {
        let single = Single(members: 5, isForgetful: true)
        single.enterSecondEpoch(naming: single.core.generation)
        single.echo(from: 1)
        #expect(single.turn(milliseconds: 1).items.isEmpty)
        single.echo(from: 2) { $0.echoes[4] = StatusNumber(joined, 0) }
        #expect(single.turn(milliseconds: 1).items.contains(.closedStarts(of: ReplicaID(4), before: joined)))
    }
    // It may hear nobody else. The epoch's sequencer is not closed, since it has won an election.
    @Test func theEpochsSequencerAloneIsEnoughForThat() {
        let single = Single(isForgetful: true)
        single.enterSecondEpoch(naming: single.core.generation)
        single.status(from: 1) { ($0.epoch, $0.sequencing) = (2, b(2, 1, epoch: 2)) }
        #expect(single.turn(milliseconds: 1).items.first == .closedStarts(of: ReplicaID(1), before: g1))
    }
    // ◆ A member that lags by an epoch has heard the asker's later votes all the same. What it remembers of earlier epochs binds nobody.
    @Test func aMemberInAnEarlierEpochRemembersLaterVotes() {
        var members = Membership(epoch: 2, slot: 1)
        members.seats[0].since = g2
        let single = Single(isAnswered: false) { $0(.item(.members(members))) }
        single.memory(from: 1) {
            ($0.promise, $0.hasForgotten) = (b(4, 1), true)
            $0.durable[1] = batch(1, 3).position
        }
        let before = single.core.isForgetful
        single.memory(from: 2) { $0.votes = VoteRun(ballot: b(5, 1, epoch: 2), first: 2, last: 2) }
        let after = single.core.isForgetful
        #expect(!before && after)
    }

    /// Replica 0 orders, and member 1 votes.
    private func sequencer(_ recover: (borrowing Single.Recovery) -> Void = { _ in }) -> Single {
        let single = Single {
            recover($0)
        }
        single.sendPromise(single.candidate(), from: 1)
        #expect(single.role == .sequencer)
        return single
    }
    // ◆ The sequencer has never heard the dead member, which had joined. A voter's status names its incarnation.
    @Test func theSuccessorOfADeadMemberLiesAboveWhatTheVotersKnow() {
        let single = sequencer()
        single.core.step(.change(SeatChange(ReplicaID(2))), into: &single.effects)
        single.echo(from: 1) { $0.echoes[2] = StatusNumber(joined, 0) }
        let seats = single.turn(milliseconds: 1).proposals.map { $0.entry.membership(at: 1).seats[2].since }
        #expect(seats == [Generation(epoch: 8, counter: 0)])
    }
    // A note in the log does not show that the member has asked: its operator may hold it back.
    @Test func anEpochBeginsOnlyForAReplicaThatAsks() {
        let single = sequencer { $0(.item(.closedStarts(of: ReplicaID(2), before: g1))) }
        func proposalsWithinThreeSeconds() -> Int {
            for _ in 0..<100 {
                single.echo(from: 1)
                single.status(from: 2) { $0.flags = [.observes, .hasForgotten] }
                let proposals = single.turn(milliseconds: 30).proposals
                if !proposals.isEmpty { return proposals.count }
            }
            return 0
        }
        #expect(proposalsWithinThreeSeconds() == 0)
        single.close(2, before: g1)
        #expect(proposalsWithinThreeSeconds() == 1)
    }
}

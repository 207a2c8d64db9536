// PROTOCOL §7: the owner of a fast round, and those who propose in it.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section7Sequencer {
    let a = cut(nil, batch(1, 1))
    let z = cut(nil, nil, batch(2, 1))

    /// Replica 0 of three reigns in a fast round; `votes` are what member 1 reports in phase 1.
    func sequencer(votes: [ReportedVote] = [], commit: UInt64 = 0) -> (Single, Ballot) {
        let single = Single(ordering: .fast)
        let ballot = single.stand()
        _ = single.turn()
        single.durable()
        single.sendPromise(ballot, from: 1, commit: commit, votes: votes)
        _ = single.turn(milliseconds: 1)
        single.append(batch(1, 1))
        single.append(batch(2, 1))
        return (single, ballot)
    }

    // ◆ `any` begins above every slot voted for in the promises; those below are proposed in half 1.
    @Test func anyBeginsAboveWhatMayBeDecided() {
        let (sequencer, ballot) = sequencer(
            votes: [2, 3].map { ReportedVote(slot: $0, ballot: b(1, 1), half: .classic, entry: a) })
        #expect(ballot.kind == .fast && sequencer.core.election.role == .sequencer)
        let status = sequencer.core.takeStatus()
        #expect(status.sequencing == ballot && status.anyFrom == 4 && status.lastProposed == 3)
    }
    // Its own fresh batches it proposes as anybody does: in half 0 ◆.
    @Test func itProposesNothingDirectly() {
        let (sequencer, ballot) = sequencer()
        sequencer.append(batch(0, sequencer.core.generation, 1))
        let proposals = sequencer.turn().proposals
        #expect(proposals.map(\.half) == [.fast] && proposals[0].ballot == ballot)
    }
    @Test func whatNobodyProposesItTakesUp() {
        let (sequencer, _) = sequencer()
        let proposals = sequencer.turn().proposals
        #expect(proposals.map(\.half) == [.fast] && !proposals[0].entry.cut[1].isEmpty)
    }
    /// Both others have voted in half 0, each for its own; the sequencer's own vote is for `a`.
    func collided() -> (Single, Ballot) {
        let (sequencer, ballot) = sequencer()
        sequencer.propose(ballot, slot: 1, a, from: 1, half: .fast)
        sequencer.propose(ballot, slot: 1, z, from: 2, half: .fast)
        _ = sequencer.turn()
        sequencer.mark(from: 2, ballot, slot: 1, .vote(.fast, for: z))
        return (sequencer, ballot)
    }
    // A collision is ended at once, and nothing of it is lost. ◆ Votes count as answers once they are durable, the own one too.
    @Test func aCollisionIsJoinedAtOnce() {
        let (sequencer, ballot) = collided()
        #expect(sequencer.turn().proposals.isEmpty)
        sequencer.durable()
        let proposals = sequencer.turn().proposals
        var joined = a.cut
        joined.join(z.cut)
        #expect(
            proposals == [Propose(ballot: ballot, half: .classic, slot: 1, first: 1, entry: Entry(joined))])
        #expect(sequencer.core.fast.counts.joins == 1)
        #expect(sequencer.turn().proposals.isEmpty)
    }
    // Each slot waits for a member that is heard and never votes. The wait follows what votes take, which is nothing here; were it to count
    // itself, each slot would wait twice as long as the one before.
    @Test func thePatienceDoesNotFollowItself() {
        let (sequencer, ballot) = sequencer()
        var waits: [Int] = []
        for slot in 1...8 as ClosedRange<UInt64> {
            if slot > 1 { sequencer.append(batch(1, slot)) }
            let entry = cut(nil, batch(1, slot), batch(2, 1))
            sequencer.propose(ballot, slot: slot, entry, from: 1, half: .fast)
            _ = sequencer.turn()
            sequencer.durable()
            var waited = 0
            while waited < 500 {
                sequencer.status(from: 2) { $0.promise = ballot }
                sequencer.mark(from: 1, ballot, slot: slot, .vote(.fast, for: entry))
                if sequencer.turn(milliseconds: 1).proposals.contains(where: { $0.half == .classic }) { break }
                waited += 1
            }
            waits.append(waited)
            _ = sequencer.turn()
            sequencer.durable()
            sequencer.mark(from: 1, ballot, slot: slot, .vote(.classic, for: entry))
            _ = sequencer.turn()
            #expect(sequencer.core.learner.commitIndex == slot)
        }
        #expect(waits.max()! <= 4, "waits of \(waits) ms")
    }
    // A proposal of half 0 was lost on its way to the sequencer alone: whoever voted for it is asked at once.
    @Test func aMissedProposalIsAskedForOfItsVoters() {
        let (sequencer, ballot) = sequencer()
        sequencer.durable()
        var asked: [EntryRequest] = []
        for _ in 0..<5 {
            for member in [1, 2] { sequencer.mark(from: member, ballot, slot: 1, .vote(.fast, for: a)) }
            asked += sequencer.turn(milliseconds: 1).requests
        }
        #expect(asked.contains { $0.first == 1 })
        sequencer.propose(ballot, slot: 1, a, from: 2, half: .fast)
        _ = sequencer.turn(milliseconds: 1)
        sequencer.durable()
        _ = sequencer.turn(milliseconds: 1)
        #expect(sequencer.core.learner.commitIndex == 1)
    }
    // n = 3, QF = 3: one voter is silent, so two votes for `a` leave it choosable. ◆ It is taken, not joined.
    @Test func whatMayBeDecidedIsProposed() {
        let (sequencer, ballot) = sequencer()
        sequencer.propose(ballot, slot: 1, a, from: 1, half: .fast)
        sequencer.propose(ballot, slot: 1, z, from: 2, half: .fast)
        _ = sequencer.turn()
        sequencer.durable()
        sequencer.mark(from: 1, ballot, slot: 1, .vote(.fast, for: a))
        // The third may still vote: that is waited for, but not for long.
        sequencer.status(from: 2) { _ in }
        #expect(sequencer.turn().proposals.isEmpty)
        let proposals = sequencer.turn(milliseconds: 10).proposals
        #expect(proposals.map(\.entry) == [a] && proposals.map(\.half) == [.classic])
        #expect(sequencer.core.fast.counts.choosable == 1)
    }
    // Too few have voted: whoever has not is asked to close, again and again; the sequencer too vows, durably.
    @Test func tooFewVotesAreClosed() {
        let (sequencer, ballot) = sequencer()
        sequencer.propose(ballot, slot: 2, cut(nil, batch(1, 9)), from: 1, half: .fast)
        sequencer.status(from: 1) { _ in }
        sequencer.status(from: 2) { _ in }
        #expect(sequencer.turn().closes.isEmpty)
        let effects = sequencer.turn(milliseconds: 10)
        #expect(effects.closes == [Close(ballot: ballot, first: 1, last: 2)])
        #expect(effects.items.contains(.closed(slot: 1, ballot: ballot)))
        #expect(sequencer.turn(milliseconds: 5).closes.count == 1)
        // ◆ All of a Q1 closed: the slot is free. The own vow counts when it is durable.
        sequencer.mark(from: 1, ballot, slot: 1, .closed)
        #expect(sequencer.turn(milliseconds: 1).proposals.isEmpty)
        sequencer.durable()
        let proposals = sequencer.turn(milliseconds: 1).proposals
        #expect(proposals.map(\.entry) == [.nothing] && proposals.map(\.slot) == [1])
        #expect(sequencer.core.fast.counts.empty == 1)
    }

    // MARK: proposers

    // What a status tells of the time to a decision is of the present round: what was under way when it began says nothing.
    @Test func aNewRoundIsMeasuredAnew() {
        let origin = Single(1)
        let own = { batch(1, origin.core.generation, $0) }
        func decide(_ slot: UInt64, after milliseconds: UInt64) {
            _ = origin.turn(milliseconds: milliseconds)
            origin.send(
                .entries, from: 0,
                Packet.bytes { writer in
                    EntriesHeader(first: slot, count: 1).encode(into: &writer)
                    writer.put(cut(nil, own(slot)), members: 3)
                })
            _ = origin.turn()
        }
        origin.any(f(1, 2))
        origin.append(own(1))
        decide(1, after: 20)
        #expect(origin.core.takeStatus().decideMicroseconds == 20_000)
        origin.append(own(2))
        _ = origin.turn(milliseconds: 3)
        origin.any(f(2, 2))
        decide(2, after: 1)
        #expect(origin.core.takeStatus().decideSamples == 1)
        origin.append(own(3))
        decide(3, after: 4)
        let status = origin.core.takeStatus()
        #expect(status.decideSamples == 2 && status.decideMicroseconds == 4_000)
    }
    @Test func nobodyProposesInAClassicRound() {
        let proposer = Single(1)
        proposer.status(from: 2) { $0.sequencing = b(1, 2) }
        proposer.append(batch(1, proposer.core.generation, 1))
        #expect(proposer.turn().proposals.isEmpty)
    }
}

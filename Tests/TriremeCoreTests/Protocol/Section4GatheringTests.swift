// PROTOCOL §4: votes that go to the sequencer first, which passes them on to the others.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section4Gathering {

    /// A sequencer among five in whose ballot three slots are decided, with the votes of members 2 and 3.
    private func sequencer() -> (Single, Ballot) {
        let sequencer = Single(members: 5, gathersVotes: true)
        let ballot = sequencer.stand()
        sequencer.durable()
        for member in [1, 2] {
            sequencer.sendPromise(
                ballot, from: member,
                votes: (1...3).map { ReportedVote(slot: $0, ballot: b(1, 1), half: .classic, entry: .nothing) })
        }
        sequencer.turn()
        sequencer.durable()
        for member in [2, 3] {
            sequencer.status(from: member) {
                $0.promise = ballot
                $0.votes = VoteRun(ballot: ballot, first: 1, last: 3)
            }
        }
        sequencer.turn()
        return (sequencer, ballot)
    }
    /// Member 1, which holds the proposals of `ballot` and has heard all others, but no vote.
    private func follower(_ ballot: Ballot) -> Single {
        let follower = Single(1, members: 5)
        for slot in 1...3 as ClosedRange<UInt64> { follower.propose(ballot, slot: slot, .nothing) }
        for member in [2, 3, 4] { follower.status(from: member) { _ in } }
        return follower
    }
    private func ask(_ single: Single, about member: Int, as generation: Generation) {
        single.send(.recall, from: member, Packet.bytes { Recall(generation: generation, epoch: 1).encode(into: &$0) })
    }
    private func pass(_ status: StatusMessage, to follower: Single) {
        follower.send(
            .status, from: 0, Packet.bytes { status.encode(into: &$0, members: 5) })
        follower.turn()
    }
    private func remembered(_ single: Single, of member: Int) -> VoteRun? {
        Packet.bytes { single.core.encodeMemory(of: ReplicaID(member), asked: g2, into: &$0) }
            .withUnsafeBytes { Memory.decode($0, members: 5) }?.votes
    }

    // ◆ Votes that are passed on count, and are remembered for the voters' next starts, as if the voters had told them.
    @Test func passedVotesAreVotes() {
        let (sequencer, ballot) = sequencer()
        let follower = follower(ballot)
        let told = sequencer.core.takeStatus()
        #expect(told.commitIndex == 3 && told.passedVotes.voters == MemberSet([2, 3]) && told.passedVotes.slots == 3)
        let heardAt = follower.core.heardAt(ReplicaID(2))
        follower.tick(milliseconds: 3)
        pass(told, to: follower)
        let (commitIndex, heardNow) = (follower.core.learner.commitIndex, follower.core.heardAt(ReplicaID(2)))
        #expect(commitIndex == 3)
        #expect(heardNow == heardAt, "what was passed on is no sign of the voter's life")
        #expect(remembered(follower, of: 2) == VoteRun(ballot: ballot, first: 1, last: 3))
        #expect(remembered(follower, of: 4) == VoteRun.none)
    }

    // ◆ A voter that has started since was told what this replica remembers: nothing of an earlier start is taken any more.
    @Test func passedVotesOfAnEarlierStartAreNotTaken() {
        let (sequencer, ballot) = sequencer()
        let follower = follower(ballot)
        ask(follower, about: 2, as: g2)
        pass(sequencer.core.takeStatus(), to: follower)
        let commitIndex = follower.core.learner.commitIndex
        #expect(commitIndex == 0 && remembered(follower, of: 2) == VoteRun.none)
    }

    // ◆ The sequencer passes on only what the voters' present starts have told.
    @Test func votesOfAnEarlierStartAreNotPassedOn() {
        let (sequencer, _) = sequencer()
        ask(sequencer, about: 2, as: g2)
        #expect(sequencer.core.takeStatus().passedVotes.voters == MemberSet([3]))
        // It has started again, and told of no vote.
        sequencer.status(from: 2) { $0.number = StatusNumber(g2, 1) }
        #expect(sequencer.core.takeStatus().passedVotes.voters == MemberSet([3]))
    }

    @Test(arguments: [true, false]) func votesGoToTheSequencerFirst(_ gathers: Bool) {
        let voter = Single(gathersVotes: gathers)
        voter.propose(b(2, 1), slot: 1, .nothing)
        voter.status(from: 1) { $0.sequencing = b(2, 1) }
        voter.turn()
        _ = voter.core.takeStatus()
        voter.durable()
        voter.turn()
        let (isForAll, isForOne) = (voter.core.isStatusDue, voter.core.waitsForStatus == ReplicaID(1))
        #expect(isForAll == !gathers && isForOne == gathers)
        // Nobody orders any more.
        voter.status(from: 2) { $0.promise = b(3, 2) }
        let (isForAllNow, isForNobody) = (voter.core.isStatusDue, voter.core.waitsForStatus == nil)
        #expect(isForAllNow && isForNobody)
        let told = voter.core.takeStatus(isForAll: false)
        #expect(told.votes == VoteRun(ballot: b(2, 1), first: 1, last: 1))
        voter.turn(milliseconds: 5)
        let isDue = voter.core.isStatusDue
        #expect(isDue, "the others hear of it with the next heartbeat")
    }
}

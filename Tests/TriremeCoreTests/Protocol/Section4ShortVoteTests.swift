// PROTOCOL §4, lone batches: when a short vote is sent, and when it counts.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section4ShortVotes {
    private let ballot = b(2, 0)

    /// A follower that has heard the sequencer, and has appended the sequencer's lone batch and its own vote for it.
    private func follower(_ me: Int) -> Single {
        let follower = Single(me)
        follower.status(from: 0) { $0.sequencing = ballot }
        follower.turn()
        follower.durable()
        _ = follower.core.takeStatus()
        follower.core.step(.appendedLone(batch(0, 1), isInMemory: false), into: &follower.effects)
        follower.propose(ballot, slot: 1, cut(batch(0, 1)))
        follower.turn()
        return follower
    }
    private func pass(from sender: Single, to receiver: Single, _ change: (inout StatusMessage) -> Void = { _ in }) {
        var status = sender.core.takeStatus()
        change(&status)
        receiver.send(
            .status, from: sender.core.configuration.me.index, Packet.bytes { status.encode(into: &$0, members: 3) })
    }
    /// Two followers that know each other, with durable votes that neither has told.
    private func pair() -> (voter: Single, learner: Single) {
        let (voter, learner) = (follower(1), follower(2))
        pass(from: voter, to: learner)
        pass(from: learner, to: voter)
        voter.durable()
        learner.durable()
        return (voter, learner)
    }
    private func decides(_ learner: Single, with vote: ShortVote?) throws -> Bool {
        let vote = try #require(vote)
        learner.send(.shortVote, from: 1, Packet.bytes { vote.encode(into: &$0) })
        return learner.core.learner.commitIndex == 1
    }
    private func restart(_ member: Int, at single: Single) {
        single.send(
            .recall, from: member,
            Packet.bytes { Recall(generation: Generation(epoch: 1, counter: 10), epoch: 1).encode(into: &$0) })
    }

    // ◆ It is durable first.
    @Test func itGoesToTheOriginOnceItIsDurable() {
        let voter = follower(1)
        let early = ShortVote(of: voter.core)
        voter.durable()
        var receivers = MemberSet()
        let vote = Packet.bytes { receivers = voter.core.writeShortVote(into: &$0) }.withUnsafeBytes(ShortVote.decode)
        let isStatusDue = voter.core.isStatusDue
        #expect(early == nil && !isStatusDue && receivers == MemberSet([0]))
        #expect(vote?.votes == VoteRun(ballot: ballot, first: 1, last: 1))
    }

    // ◆ It counts, and is remembered for the voter's next start.
    @Test func itIsAVote() throws {
        let (voter, learner) = pair()
        #expect(try decides(learner, with: ShortVote(of: voter.core)))
        restart(1, at: learner)
        let memory = Packet.bytes {
            learner.core.encodeMemory(of: ReplicaID(1), asked: Generation(epoch: 1, counter: 10), into: &$0)
        }
        .withUnsafeBytes { Memory.decode($0, members: 3) }
        #expect(memory?.votes == VoteRun(ballot: ballot, first: 1, last: 1))
    }

    // ◆ Both know the same incarnations.
    @Test(arguments: [0, 1]) func itDoesNotCountAcrossARestart(of member: Int) throws {
        let (voter, learner) = pair()
        restart(member, at: member == 0 ? voter : learner)
        #expect(try !decides(learner, with: ShortVote(of: voter.core)))
    }

    // ◆ A later status has the last word, for example after a disk has lost the batch.
    @Test func itDoesNotOvertakeAStatus() throws {
        let (voter, learner) = pair()
        let late = ShortVote(of: voter.core)
        pass(from: voter, to: learner) { $0.votes = .none }
        #expect(try !decides(learner, with: late))
    }

    @Test func damagedMessagesAreRefusedOrWhole() throws {
        let vote = try #require({ ShortVote(of: $0.core) }(pair().voter))
        let payload = [UInt8](repeating: 7, count: 64)
        let lone = payload.withUnsafeBytes { bytes in
            Packet.bytes { LoneBatch(batch(1, 3), payload: bytes.baseAddress!).encode(into: &$0) }
        }
        #expect(lone.withUnsafeBytes { LoneBatch.decode($0)?.batch } == batch(1, 3))
        for count in 0..<lone.count { #expect(lone[..<count].withUnsafeBytes { LoneBatch.decode($0)?.batch } == nil) }
        let short = Packet.bytes { vote.encode(into: &$0) }
        for count in 0...short.count {
            #expect(short[..<count].withUnsafeBytes(ShortVote.decode) == (count == short.count ? vote : nil))
        }
    }
}

// PROTOCOL §4: asking, rank, a candidate's time, the hand-over, and a member that ends.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section4Failover {
    private let term = b(1, 0)

    /// A follower of member 0, in a cluster that it has learnt to be quiet.
    private func follower(_ me: Int, members: Int = 3) -> Single {
        let single = Single(me, members: members)
        for _ in 0..<800 { heartbeat(single, from: Array(0..<members), milliseconds: 4) }
        return single
    }
    private func heartbeat(_ single: Single, from members: [Int], milliseconds: UInt64, suspects: Bool = false) {
        single.now += milliseconds * 1_000_000
        single.core.advanceClock(now: single.now, wallClock: 1)
        for member in members where member != single.core.configuration.me.index {
            single.echo(from: member) {
                if member == 0 { $0.sequencing = term }
                if suspects { ($0.flags, $0.suspected) = ([.suspects], term) }
            }
        }
        single.turn()
    }

    @Test func aFollowerAsksAfterAMissedHeartbeatAndSuspectsOneTimeoutLater() {
        let single = follower(1)
        single.turn(milliseconds: 5)
        #expect(single.core.waitsForStatus == nil)
        single.turn(milliseconds: 2)
        #expect(single.core.waitsForStatus == ReplicaID(0) && single.core.takeStatus().flags == [.wantsEcho])
        single.turn(milliseconds: 2)
        #expect(!single.core.isSuspecting && single.core.nextDue <= single.now + 1_000_001)
        single.turn(milliseconds: 2)
        #expect(single.core.isSuspecting && single.core.timeouts.isGone(ReplicaID(0)))
    }
    @Test func itAsksSoonerWhileItsBatchWaits() {
        let single = follower(1)
        single.append(batch(1, single.core.generation, 1))
        single.turn(milliseconds: 5)
        #expect(single.core.isSuspecting == false)
        single.turn(milliseconds: 2)
        #expect(single.core.isSuspecting == true)
    }
    @Test func itsOwnPauseIsNotTheSequencersSilence() {
        let single = follower(1)
        single.now += 100_000_000
        single.core.advanceClock(now: single.now, wallClock: 1, paused: 99_000_000)
        single.turn()
        #expect(single.core.isSuspecting == false)
    }
    @Test(arguments: [(1, 0), (2, 3), (4, 9)]) func eachRankStandsThreeMillisecondsLater(me: Int, delay: Int) {
        let single = follower(me, members: 5)
        while !single.core.isSuspecting { heartbeat(single, from: [1, 2, 3, 4], milliseconds: 1) }
        var waited = -1
        while single.core.election.role == .follower, waited < 50 {
            heartbeat(single, from: [1, 2, 3, 4], milliseconds: 1, suspects: true)
            waited += 1
        }
        #expect(waited == delay)
    }
    @Test func aCandidateThatIsHeardHasTheElectionTimeout() {
        let single = follower(2)
        single.core.note(.disk(of: ReplicaID(2), nanoseconds: 120_000_000, isWriting: true))
        single.prepare(b(2, 1))
        var waited = 0
        while !single.core.isSuspecting, waited < 2_000 {
            single.turn(milliseconds: 1)
            single.echo(from: 1) { $0.promise = b(2, 1) }
            waited += 1
        }
        #expect((680...690).contains(waited))
    }
    @Test func aCandidateThatHasGivenUpIsSuspectedSoon() {
        let single = follower(2)
        single.prepare(b(2, 1))
        for _ in 0..<12 {
            single.status(from: 1) { ($0.promise, $0.flags, $0.suspected) = (b(2, 1), [.suspects], b(2, 1)) }
            single.turn(milliseconds: 1)
        }
        #expect(single.core.isSuspecting && !single.core.timeouts.isGone(ReplicaID(1)))
    }
    @Test func aSequencersLastStatusIsSuspectedAtOnce() {
        let single = follower(1)
        single.status(from: 0) { ($0.sequencing, $0.isLast) = (term, true) }
        single.turn()
        #expect(single.core.isSuspecting && single.core.timeouts.isGone(ReplicaID(0)))
    }

    @Test func aSequencerThatHandsOverGoesOnProposingAndRepeatsTheName() {
        let single = Single()
        let ballot = single.stand()
        single.durable()
        single.sendPromise(ballot, from: 1)
        single.turn()
        for member in [1, 2] { single.echo(from: member) }
        single.core.step(.handOver(to: ReplicaID(2)), into: &single.effects)
        var effects: [Effect] = []
        for sequence in 1...10 as ClosedRange<UInt64> {
            single.append(batch(0, single.core.generation, sequence))
            effects += single.turn(milliseconds: 1)
        }
        let naming = Effect.immediate(.handOver(HandOver(ballot: ballot, successor: ReplicaID(2))), .all)
        #expect(effects.count { $0 == naming } == 4 && effects.proposals.count == 10)
        single.prepare(b(ballot.round + 1, 2))
        #expect(!single.turn(milliseconds: 5).contains(naming) && single.core.election.role == .follower)
    }

    @Test(arguments: [false, true]) func aSuccessorStandsOnlyIfItCouldWin(hearsQuorum: Bool) {
        let single = follower(1, members: 5)
        for _ in 0..<20 { heartbeat(single, from: hearsQuorum ? [0, 2] : [0], milliseconds: 4) }
        single.send(
            .handOver, from: 0, Packet.bytes { HandOver(ballot: term, successor: ReplicaID(1)).encode(into: &$0) })
        #expect((single.core.election.role == .candidate) == hearsQuorum)
    }
    @Test func aMemberThatNeedsASnapshotRanksLast() {
        let single = follower(2)
        while !single.core.isSuspecting { heartbeat(single, from: [1], milliseconds: 1) }
        single.echo(from: 1) { ($0.flags, $0.suspected) = ([.suspects, .stranded], term) }
        single.turn()
        #expect(single.core.election.role == .candidate)
    }

    @Test func aReplicaWithoutASequencerNamesTheObstacle() {
        let single = follower(1)
        for _ in 0..<20 { heartbeat(single, from: [], milliseconds: 1) }
        #expect(ElectionObstacle(single.core) == .tooFewVoters)
        for _ in 0..<300 {
            single.turn(milliseconds: 1)
            single.status(from: 2) { _ in }
        }
        #expect(ElectionObstacle(single.core) == .notHeard)
        heartbeat(single, from: [2], milliseconds: 1)
        #expect(ElectionObstacle(single.core) == .othersFollow)
        heartbeat(single, from: [2], milliseconds: 1, suspects: true)
        #expect(ElectionObstacle(single.core) == .ownDisk)
        single.durable()
        #expect(ElectionObstacle(single.core) == .promises)
    }
}

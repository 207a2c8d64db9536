// PROTOCOL §4: a member that is heard, and whose batches or entries do not arrive.
import Testing
import TriremeCore

@testable import CoreCluster

@Suite struct Section4FaultyLinks {
    let lone = cut(batch(1, 1))
    var loneVote: ReportedVote { ReportedVote(slot: 1, ballot: b(1, 1), half: .classic, entry: lone) }

    func pass(milliseconds: Int, _ single: Single) -> [Propose] {
        (0..<milliseconds).flatMap { _ in
            single.echo(from: 1) { $0.received[1] = batch(1, 1).position }
            single.echo(from: 2)
            return single.turn(milliseconds: 1).proposals
        }
    }
    /// Member 1 has a batch that reaches nobody.
    func candidate() -> (Single, Ballot) {
        let single = Single()
        _ = pass(milliseconds: 400, single)
        #expect([0, 1, 2].map { single.core.fault(of: ReplicaID($0)) } == [.none, .unsentBatches, .none])
        let ballot = single.stand()
        single.turn()
        single.durable()
        return (single, ballot)
    }

    // ◆
    @Test func aLoneVoteIsPassedOverOnlyWithAWholeQ1ThatLacksIt() {
        let (single, ballot) = candidate()
        single.sendPromise(ballot, from: 1, votes: [loneVote])
        #expect(pass(milliseconds: 10, single).isEmpty)
        single.sendPromise(ballot, from: 2)
        #expect(pass(milliseconds: 2, single).map(\.entry) == [.nothing])
    }
    @Test(arguments: [false, true]) func withoutSuchAQ1TheVoteCounts(batchArrives: Bool) {
        let (single, ballot) = candidate()
        single.sendPromise(ballot, from: 1, votes: [loneVote])
        if batchArrives { single.append(batch(1, 1)) }
        #expect(pass(milliseconds: batchArrives ? 2 : 300, single).first?.entry == lone)
    }
    @Test func aDecisionThatCannotBeFetchedIsPickedFromTheOthers() {
        let (single, ballot) = candidate()
        let held = cut(batch(2, 1))
        single.append(batch(2, 1))
        single.sendPromise(ballot, from: 1, commit: 1)
        single.sendPromise(
            ballot, from: 2, votes: [ReportedVote(slot: 1, ballot: b(1, 1), half: .classic, entry: held)])
        #expect(pass(milliseconds: 2, single).first?.entry == held)
    }
    @Test func aRestartOfAllMembersBlamesNobody() {
        let single = Single { $0(.item(.promise(b(1, 1)))) }
        for _ in 0..<300 where single.core.election.role == .follower {
            for member in 1...2 { single.echo(from: member) { ($0.flags, $0.suspected) = (.suspects, b(1, 1)) } }
            single.turn(milliseconds: 1)
        }
        #expect(single.core.election.role == .candidate && single.core.fault(of: ReplicaID(1)) == .none)
    }
}

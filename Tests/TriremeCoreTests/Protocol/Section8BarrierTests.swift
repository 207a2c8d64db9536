// PROTOCOL §8: the barrier before a backup.
import Testing
import TriremeCore

@Suite struct Section8Barrier {
    // ◆ Another member may have voted for a slot that this replica has never seen.
    @Test func aBarrierWaitsForWhatAQ1HasVotedFor() {
        let replica = Single()
        let before = replica.core.takeStatus().number
        var barrier = ReadBarrier(replica.core)
        let after = replica.core.takeStatus().number
        func hear(_ member: Int, _ echo: StatusNumber, voted: UInt64, observes: Bool = false) -> ReadBarrier.State {
            replica.status(from: member) {
                $0.echoes[0] = echo
                $0.highestVoted = voted
                if observes { $0.flags.insert(.observes) }
            }
            return barrier.review(replica.core)
        }
        #expect(hear(1, before, voted: 0) == .unconfirmed)
        #expect(hear(1, after, voted: 0, observes: true) == .unconfirmed)
        #expect(hear(1, after, voted: 3) == .behind)
        #expect(hear(2, after, voted: 0) == .passed)
    }

    // ◆
    @Test func anEchoStopsCountingOnceItsSuccessorIsKnown() {
        let replica = Single(members: 5)
        var barrier = ReadBarrier(replica.core)
        replica.echo(from: 1)
        let first = barrier.review(replica.core)
        replica.echo(from: 2) { $0.echoes[1] = StatusNumber(g2, 0) }
        let second = barrier.review(replica.core)
        replica.echo(from: 3)
        let third = barrier.review(replica.core)
        #expect([first, second, third] == [.unconfirmed, .unconfirmed, .passed])
    }
}

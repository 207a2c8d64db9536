// PROTOCOL §3.10: while links are full, what others only need soon leaves room for batches.
import Testing
import TriremeCore

@Suite struct FullLinkTests {
    private static let wait: UInt64 = 2_000_000

    @Test(arguments: [0, wait]) func votesKeepApart(_ wait: UInt64) {
        let voter = Single()
        voter.core.note(.fullLinkWait(wait))
        _ = voter.core.takeStatus()
        voter.propose(b(2, 1), slot: 1, .nothing)
        voter.turn()
        voter.durable()
        voter.turn()
        let isDueAtOnce = voter.core.isStatusDue
        #expect(isDueAtOnce == (wait == 0))
        voter.turn(milliseconds: 2)
        let isDueLater = voter.core.isStatusDue
        #expect(isDueLater)
    }

    @Test(arguments: [0, wait]) func cutsKeepApart(_ wait: UInt64) {
        let sequencer = Single()
        _ = sequencer.stand()
        sequencer.durable()
        for member in 1...2 { sequencer.sendPromise(sequencer.core.election.currentBallot, from: member) }
        sequencer.core.note(.fullLinkWait(wait))
        sequencer.append(batch(0, 1))
        #expect(sequencer.turn().proposals.count == 1)
        sequencer.append(batch(0, 2))
        #expect(sequencer.turn().proposals.count == (wait == 0 ? 1 : 0))
        let due = sequencer.core.nextDue
        #expect(wait == 0 || due <= sequencer.now + wait, "it wakes up for the next one")
        sequencer.append(batch(0, 3))
        #expect(sequencer.turn(milliseconds: 2).proposals.map(\.entry.cut[0].sequence) == [3])
    }
}

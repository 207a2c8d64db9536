// PROTOCOL §4 and §7: a reign that others can still follow does not end for one that nobody could open. Ordering may survive more failures
// than electing does.
import Testing
import TriremeCore

@Suite struct Section4Reign {
    private func reign(members: Int, ordering: Ordering = .classic) -> Single {
        let single = Single(members: members, ordering: ordering)
        let ballot = single.stand()
        single.durable()
        for member in 1..<members { single.sendPromise(ballot, from: member) }
        single.turn()
        #expect(single.core.election.role == .sequencer)
        return single
    }

    // A status is written over the one before.
    @Test func aFormerSequencersStatusSaysNothingOfItsReign() {
        let single = reign(members: 3, ordering: .fast)
        let ballot = single.core.election.currentBallot
        #expect(ballot.kind == .fast)
        single.durable()
        single.turn()
        let during = single.core.takeStatus()
        #expect(during.sequencing == ballot && during.firstProposed > 0 && during.anyFrom > 0)
        single.prepare(b(ballot.round + 1, 1))
        single.turn()
        #expect(single.core.election.role == .follower)
        let after = single.core.takeStatus()
        #expect(after.sequencing.isNone && after.passedVotes == PassedVotes())
        #expect(after.firstProposed == 0 && after.lastProposed == 0 && after.anyFrom == 0)
    }
    // Four of six elect, three decide. An adaptive sequencer that hears three, itself included, tries no other kind of round.
    @Test(arguments: [2, 4, 5]) func noOtherRoundIsTriedWithTooFew(_ others: Int) {
        let sequencer = reign(members: 6, ordering: .adaptive)
        let ballot = sequencer.core.election.currentBallot
        for step in 1...200 as ClosedRange<UInt32> {
            for member in 1...others {
                sequencer.echo(from: member) {
                    $0.decideSamples = step
                    $0.decideMicroseconds = 15_000
                }
            }
            sequencer.turn(milliseconds: 10)
        }
        // With five of six one more failure could stop a fast round (a QF has five, a Q1 four), but that leaves a Q1.
        #expect((sequencer.core.election.currentBallot == ballot) == (others == 2))
    }
    // Where one more failure would stop a fast round and not a classic one, it is ended while that can still be done.
    @Test func aFastRoundEndsBeforeItIsTooLate() {
        let sequencer = reign(members: 6, ordering: .adaptive)
        var samples: UInt32 = 0
        func lives(_ others: Int) {
            samples += 1
            for member in 1...others {
                sequencer.echo(from: member) {
                    $0.decideSamples = samples
                    $0.decideMicroseconds = 15_000
                }
            }
            sequencer.turn(milliseconds: 10)
        }
        for _ in 0..<200 where sequencer.core.election.currentBallot.kind == .classic { lives(5) }
        let fast = sequencer.core.election.currentBallot
        #expect(fast.kind == .fast)
        sequencer.durable()
        for member in 1...5 { sequencer.sendPromise(fast, from: member) }
        lives(5)
        #expect(sequencer.core.election.role == .sequencer)
        for _ in 0..<10 { lives(4) }
        #expect(sequencer.core.election.currentBallot == fast)
        for _ in 0..<10 { lives(3) }
        #expect(sequencer.core.election.currentBallot > fast && sequencer.core.election.currentBallot.kind == .classic)
    }
    // Three of four elect, two decide. Who observes promises nothing, so it is none of the three.
    @Test(arguments: [true, false]) func observersElectNobody(_ observes: Bool) {
        let sequencer = reign(members: 4)
        sequencer.append(batch(1, 1))
        #expect(sequencer.turn().proposals.count == 1)
        for _ in 0..<80 {
            sequencer.echo(from: 1)
            sequencer.echo(from: 2) { if observes { $0.flags = [.observes] } }
            sequencer.turn(milliseconds: 10)
        }
        #expect((sequencer.core.election.role == .sequencer) == observes)
    }
    // It names no successor whom too few could elect, and goes on proposing.
    @Test(arguments: [1, 2]) func aHandOverNeedsAQ1(_ others: Int) {
        let sequencer = reign(members: 4)
        for member in 1...others { sequencer.echo(from: member) }
        sequencer.core.step(.handOver(to: ReplicaID(1)), into: &sequencer.effects)
        sequencer.append(batch(1, 1))
        let effects = sequencer.turn(milliseconds: 1)
        let naming = HandOver(ballot: sequencer.core.election.currentBallot, successor: ReplicaID(1))
        #expect(effects.proposals.count == 1 && effects.contains(.immediate(.handOver(naming), .all)) == (others == 2))
    }
    // One wrong clock ends with its reign: a cut has its own sequencer's time, whatever was decided before (§5).
    @Test func aClockFarAheadIsNotCarriedOn() {
        let candidate = Single()
        let ballot = candidate.stand()
        candidate.durable()
        let far = cut(nil, batch(1, 1), timestamp: 1 << 60)
        candidate.sendPromise(
            ballot, from: 1, votes: [ReportedVote(slot: 1, ballot: b(1, 2), half: .classic, entry: far)])
        candidate.append(batch(1, 1))
        candidate.append(batch(1, 2))
        #expect(candidate.turn().proposals.map(\.entry.cut.timestamp) == [1 << 60, candidate.now / 1_000])
    }
}

// The kinds of round between distant sites, in virtual time (PROTOCOL §7).
import Testing
import TriremeCore
import TriremeSimulator

@Suite struct OrderingTests {
    private func warm(_ ordering: Ordering, rate: UInt64 = 2_000, _ change: (inout Scenario) -> Void = { _ in }) throws
        -> DistantSites
    {
        let sites = try DistantSites(ordering, rate: rate, change)
        sites.pass(milliseconds: 700)
        return sites
    }
    private let forever: UInt64 = 1 << 50

    /// A classic round takes three delays of 5 ms. One clock is 50 ms ahead, and one is 3 s behind.
    @Test(arguments: [Ordering.fast, .rotating], [200, 4_000] as [UInt64])
    func aCommandTakesTwoDelays(_ ordering: Ordering, _ rate: UInt64) throws {
        let sites = try warm(ordering, rate: rate) { $0.wallClockOffsets = [0, 50_000, -3_000_000, 900, 0] }
        let figures = sites.measure(milliseconds: 300)
        #expect((10..<12).contains(figures.median) && figures.collided < 0.05, "\(figures)")
        #expect(sites.world.result().violation == nil)
    }

    /// A classic round pauses for 70 ms. With a member that is down, no QF is left, and the successor does not wait for the suspicion timeout.
    @Test(arguments: [false, true]) func aFastRoundSurvivesItsSequencer(isAnotherDown: Bool) throws {
        let sites = try warm(.fast)
        let sequencer = try #require(sites.world.sequencer)
        if isAnotherDown { sites.world.kill((sequencer + 3) % 5, restartAfter: forever) }
        sites.pass(milliseconds: 100)
        let figures = sites.measure(milliseconds: 200) { sites.world.kill(sequencer, restartAfter: forever) }
        #expect(figures.pause < (isAnotherDown ? 36 : 20), "\(figures)")
        #expect(sites.world.sequencer == (sequencer + 1) % 5 && sites.world.result().violation == nil)
    }

    @Test func aSuccessorThatGoesDeafDeposesNobody() throws {
        let sites = try warm(.fast)
        let sequencer = try #require(sites.world.sequencer)
        sites.world.kill((sequencer + 3) % 5, restartAfter: forever)
        sites.pass(milliseconds: 100)
        let elections = sites.world.elections
        let figures = sites.measure(milliseconds: 300) {
            for other in 0..<5 { sites.world.setLink(from: other, to: (sequencer + 1) % 5, open: false) }
        }
        #expect(sites.world.elections == elections && figures.pause < 60, "\(figures)")
    }

    @Test func aLinkThatBreaksBetweenTwoProposersCostsOneOfThemItsTurns() throws {
        let sites = try warm(.rotating, rate: 500)
        let sequencer = try #require(sites.world.sequencer)
        let broken = sites.measure(milliseconds: 900) {
            sites.world.setLink(from: (sequencer + 1) % 5, to: (sequencer + 2) % 5, open: false)
        }
        #expect(broken.counts.lostProposers == 1 && sites.measure(milliseconds: 200).median < 13, "\(broken)")
    }

    @Test func anAdaptiveSuccessorKeepsTheKindUntilNoFastQuorumIsLeft() throws {
        let sites = try warm(.adaptive, rate: 1_000)
        sites.pass(milliseconds: 1_000)
        for isFast in [true, false] {
            sites.world.kill(try #require(sites.world.sequencer), restartAfter: forever)
            sites.pass(milliseconds: 200)
            let figures = sites.measure(milliseconds: 100)
            #expect(
                (figures.counts.decided > 0) == isFast && figures.counts.decidedInHalf1 == 0 && figures.median > 0,
                "\(figures)")
        }
    }

    @Test func aDeadProposerCostsOneElectionAndGetsTurnsAgainLater() throws {
        let sites = try warm(.rotating, rate: 500)
        let victim = (try #require(sites.world.sequencer) + 2) % 5
        let elections = sites.world.elections
        let death = sites.measure(milliseconds: 300) { sites.world.kill(victim, restartAfter: 300_000_000) }
        #expect(
            death.counts.lostProposers == 1 && sites.world.elections == elections + 1 && death.median < 12, "\(death)")
        sites.pass(milliseconds: 2_800)
        #expect(sites.measure(milliseconds: 200).p99 < 12 && sites.world.result().violation == nil)
    }

    /// Its own vote for its last cut must not bring that cut back in the next ballot.
    @Test(arguments: 1...2) func aProposerWhoseBatchesDoNotArriveIsLeftOut(_ distance: Int) throws {
        let sites = try warm(.rotating, rate: 500)
        let victim = (try #require(sites.world.sequencer) + distance) % 5
        let figures = sites.measure(milliseconds: 400) { sites.world.swallowBatches(of: victim) }
        #expect(figures.counts.lostProposers == 1 && figures.pause < 150, "\(figures)")
    }

    /// Two voters decide and four elect. So a rotation among the last four could not be ended after one more failure.
    @Test func aRotationSurvivesAsManySingleFailuresAsAClassicRound() throws {
        let sites = try warm(.rotating, rate: 500) {
            $0.quorums = try! Quorums(members: 5, phase1: 4, classic: 2, fast: 4)
        }
        let sequencer = try #require(sites.world.sequencer)
        for step in 1...3 {
            sites.world.kill((sequencer + step) % 5, restartAfter: forever)
            sites.pass(milliseconds: 200)
            #expect(sites.measure(milliseconds: 100).median > 0)
        }
    }

    @Test func anIdleClusterTakesNoTurns() throws {
        let sites = try warm(.rotating) { $0.workload.intervalNanoseconds = 1 << 50 }
        let busy = sites.measure(milliseconds: 400) {
            for _ in 0..<6 {
                sites.world.offerCommand(at: 2)
                sites.pass(milliseconds: 20)
            }
        }
        #expect(busy.counts.rotations == 1 && busy.counts.turns > 100, "\(busy)")
        let elections = sites.world.elections
        #expect(sites.measure(milliseconds: 1_000).counts.turns == 0 && sites.world.elections == elections)
    }
}

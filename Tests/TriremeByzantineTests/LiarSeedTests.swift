// A few seeds of the simulator. `make test-long` runs 100,000.
import Testing
import TriremeByzantineSimulator

@Suite struct LiarSeedTests {
    @Test func seedsWithLiarsEndWell() {
        var counts = ByzantineRun.Counts()
        // In 8,351 a member without room withheld its vote on the base. In 39,821 one told of a prepare whose block it had dropped.
        // In the last two, each view was too short to fetch its base.
        for seed in Array(UInt64(1)...100) + [8_351, 39_821, 204_368, 205_392] {
            let run = ByzantineRun(ByzantineScenario(seed: seed))
            #expect(run.violation == nil, "trireme simulate --byzantine --seed \(seed)")
            counts.add(run.counts)
        }
        #expect(counts.views > 0 && counts.lostDisks > 0 && counts.fetchedSnapshots > 0 && counts.provenLiars > 0)
    }

    /// Otherwise the checker would be blind.
    @Test func twoLiarsAmongFourBreakAgreement() {
        let violations = (UInt64(1)...200).lazy.compactMap { ByzantineRun(.twoTwinsAmongFour(seed: $0)).violation }
        #expect(violations.contains { $0.hasPrefix("disagreement") })
    }
}

// A few seeds of the simulator. `make test-long` runs 100,000.
import Testing
import TriremeByzantineSimulator

@Suite struct LiarSeedTests {
    @Test func aDonorThatSendsNoStatusesDoesNotFillASlowLink() {
        #expect(ByzantineRun(ByzantineScenario(seed: 62_198)).violation == nil)
    }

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

    /// In each of these the far member once stayed behind for good.
    @Test(arguments: [4, 5, 9, 9_597] as [UInt64]) func aFarMemberCatchesUpUnderLoad(seed: UInt64) {
        #expect(ByzantineRun(.farFirm(seed: seed)).violation == nil)
    }

    @Test func backupsShutNobodyOut() {
        let runs = (UInt64(2)...7).map { ByzantineRun(.backupsInALoop(seed: $0)) }
        #expect(runs.allSatisfy { $0.violation == nil })
        #expect(Set(runs.map(\.counts.fetchedSnapshots)) == [0, 1])
    }

    @Test(arguments: [2, 3, 4] as [UInt64]) func slowLinksCarryEachBatchOnceUnderOneLeader(seed: UInt64) {
        var scenario = ByzantineScenario.slowLinks(seed: seed)
        scenario.liars = [:]
        let run = ByzantineRun(scenario)
        #expect(run.violation == nil && run.counts.views == 0)
        #expect(10 * run.counts.copies <= 11 * (scenario.members - 1) * run.counts.batches)
    }

    /// Otherwise the checker would be blind.
    @Test func twoLiarsAmongFourBreakAgreement() {
        let violations = (UInt64(1)...200).lazy.compactMap { ByzantineRun(.twoTwinsAmongFour(seed: $0)).violation }
        #expect(violations.contains { $0.hasPrefix("disagreement") })
    }
}

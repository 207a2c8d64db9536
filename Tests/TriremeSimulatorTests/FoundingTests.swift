// Second formats and old copies, with the production engine (PROTOCOL §9).
import Testing
import TriremeSimulator

@Suite struct FoundingTests {
    @Test(arguments: 0..<24 as Range<UInt64>) func anOperatorsSlipLosesNothing(seed: UInt64) {
        let run = FoundingRun(seed: seed)
        #expect(run.run() == nil, "\(run.slip)")
    }

    /// In these seeds the others have heard of batches that the copy lacks, and of no such vote.
    @Test(arguments: [45, 147] as [UInt64]) func aVolumeSnapshotIsExposedByItsLanes(seed: UInt64) {
        let run = FoundingRun(seed: seed)
        #expect(run.slip == .volumeSnapshot && run.run() == nil)
    }

    @Test func foundingSeedsEndWell() {
        for seed in 24..<600 as Range<UInt64> {
            let run = FoundingRun(seed: seed)
            #expect(run.run() == nil, "seed \(seed): \(run.slip)")
        }
    }

    @Test func aVolumeSnapshotForksTheOrderWithoutSightings() {
        let runs = (0..<24).lazy.map { FoundingRun(seed: $0) { $0.sightingNanoseconds = 0 } }
        #expect(runs.contains { $0.slip == .volumeSnapshot && $0.run()?.contains("another entry") == true })
    }

    @Test func copiedFilesForkTheOrderUnlessEveryVoterIsAsked() {
        let runs = (0..<24).lazy.map { FoundingRun(seed: $0) { $0.core.isCopied = false } }
        #expect(runs.contains { $0.slip == .copiedFiles && $0.run()?.contains("another entry") == true })
    }
}

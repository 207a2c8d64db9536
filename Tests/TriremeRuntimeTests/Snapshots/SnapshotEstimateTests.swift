// How long the next snapshot is expected to be, from what the state gained before.
import Testing
import TriremeRuntime

@Suite struct SnapshotEstimateTests {
    private var estimate = SnapshotEstimate()

    @Test func atFirstAllThatIsAppendedMayBeState() {
        #expect(estimate.length(former: 800, appended: 4_000, taken: 0) == 4_800)
    }

    /// The state shrank, stayed, gained an eighth of the log, and gained more than the log.
    @Test(arguments: [(400, 900), (800, 900), (1_300, 1_800), (9_000, 4_800)] as [(UInt64, UInt64)])
    mutating func theEstimateFollowsTheLastGrowth(length: UInt64, expected: UInt64) {
        estimate.took(length: length, former: 800, appended: 4_000)
        #expect(estimate.length(former: 800, appended: 4_000, taken: 0) == expected)
    }

    @Test mutating func aCompressedLogMayBecomeMoreStateThanItHasBytes() {
        estimate.isLogCompressed = true
        #expect(
            estimate.length(former: 800, appended: 4_000, taken: 8_000) < 8_000, "the pace sees that it is outgrown")
        estimate.took(length: 12_800, former: 800, appended: 4_000)
        #expect(estimate.length(former: 800, appended: 4_000, taken: 0) == 14_300)
        estimate.took(length: 1 << 30, former: 0, appended: 4_000)
        #expect(estimate.length(former: 800, appended: 4_000, taken: 0) == 64_800)
    }

    @Test mutating func aSnapshotThatOutgrowsItsEstimateGetsTheCautiousOne() {
        estimate.took(length: 800, former: 800, appended: 4_000)
        #expect(estimate.length(former: 800, appended: 4_000, taken: 900) == 900)
        #expect(estimate.length(former: 800, appended: 4_000, taken: 901) == 4_800)
    }

    /// A damaged snapshot is written again for the same slot.
    @Test mutating func aSnapshotWithoutNewCommandsChangesNothing() {
        estimate.took(length: 800, former: 800, appended: 4_000)
        estimate.took(length: 800, former: 800, appended: 0)
        #expect(estimate.length(former: 800, appended: 4_000, taken: 0) == 900)
    }
}

// The own lane by itself: the names of its batches, and its window.
import Testing
import TriremeCore
import TriremeRuntime

@Suite final class OwnLaneTests {
    private let generation = Generation(epoch: 1, counter: 3)
    private var lane: OwnLane

    init() throws {
        var settings = EngineSettings(
            core: CoreConfiguration(quorums: try .standard(members: 3), me: ReplicaID(1)), windowBatches: 16)
        settings.generation = generation
        lane = OwnLane(settings, isDurable: true)
    }
    @discardableResult private func seal(_ command: UInt64, now: UInt64 = 0) -> BatchDescriptor {
        withUnsafeBytes(of: command) {
            lane.seal(Submission(buffer: 0, payloadBytes: 8, count: 1, stride: 8), payload: $0.baseAddress!, now: now)
        }
    }

    @Test func eachBatchContinuesTheDigestOfTheOneBefore() {
        let (first, second) = (seal(7), seal(7))
        #expect(
            [first.sequence, second.sequence] == [1, 2] && second.lane == ReplicaID(1)
                && second.generation == generation)
        #expect(second.digest == BatchDescriptor.chain(first.digest, checksum: second.payloadChecksum, payloadBytes: 8))
        lane.noteExecuted(1)
        #expect(lane.inFlight == 1)
    }

    @Test func aSnapshotSkipsOnlyUnexecutedBatchesOfThisGeneration() {
        for command in 0..<5 as Range<UInt64> { seal(command) }
        lane.noteExecuted(2)
        let skipped = [
            Position(Generation(epoch: 1, counter: 2), 9, digest: 0), Position(generation, 1, digest: 0),
            Position(generation, 4, digest: 0),
        ].map { lane.skip(to: $0) }
        #expect(skipped == [0, 0, 2] && lane.inFlight == 1)
    }

    @Test func aLongRoundTripSpreadsTheWindow() {
        for command in 0..<4 as Range<UInt64> { seal(command, now: 1_000) }
        #expect(lane.sealDueAt(waitedAt: 1_300, decisionRoundTrip: 14_000) == 1_300)
        seal(4, now: 1_000)
        #expect(lane.sealDueAt(waitedAt: 1_300, decisionRoundTrip: 14_000) == 2_000)
    }

    @Test func aBusyDiskNarrowsTheWindow() { #expect([9, 10].map { lane.window(recordsWaiting: $0) } == [16, 3]) }
}

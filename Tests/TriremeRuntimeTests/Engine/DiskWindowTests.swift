// The window follows the disk: as few own batches under way as keep it busy.
import Testing
import TriremeCore
import TriremeRuntime

@Suite struct DiskWindowTests {
    /// Always has a batch.
    private final class Load: Nothing {
        override func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? {
            guard let buffer = pool.take(.own) else { return nil }
            pool.hold(buffer, .filling)
            return Submission(buffer: buffer, payloadBytes: 3_000, count: 1, stride: 0)
        }
    }

    /// Two writes are under way and never end. Behind them wait as many records as the next one needs, with a window of 16 as with the largest.
    @Test(arguments: [16, 60]) func aBusyDiskGetsNoMoreThanItNeeds(window: Int) throws {
        let base = EngineAloneTests()
        var settings = try base.settings()
        settings.core = CoreConfiguration(quorums: try .standard(members: 1), me: ReplicaID(0))
        settings.windowBatches = window
        settings.unacknowledgedBatches = window * EngineSettings.stragglerFactor
        let disk = try base.formatted()
        var engine = try base.start(disk, Scripted(), base.pool(settings), settings, service: Load())
        var now: UInt64 = 1_000_000
        func turns(_ count: Int, isDiskBusy: Bool) {
            for _ in 0..<count {
                now += 100_000
                _ = engine.turn(now: now, wallClock: 1)
                if !isDiskBusy { disk.completeAll() }
            }
        }
        turns(100, isDiskBusy: false)
        let before = engine.counters.executedBatches
        #expect(before > 50)
        turns(100, isDiskBusy: true)
        let fewest = max(3, window / 5)
        #expect(engine.ownInFlight >= UInt64(fewest) && engine.ownInFlight < UInt64(window))
        #expect((10...12).contains(engine.log.recordsWaiting), "\(engine.log.recordsWaiting) records wait")
        turns(100, isDiskBusy: false)
        #expect(engine.counters.executedBatches > before + 50 && engine.failure == nil)
    }
}

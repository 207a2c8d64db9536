// How many writes a log keeps in flight on disks of several kinds, in virtual time.
import ScriptedStorage
import Testing
import TriremeStorage

@Suite struct WriteDepthTests {
    /// A batch comes every 100 µs. Returns the mean number of writes in flight at the end, and the time that the window may grow by.
    private func run(latency: UInt64, atOnce: Int) throws -> (inFlight: Double, travel: UInt64) {
        var options = smallOptions()
        (options.findsDepth, options.overlapBytes) = (true, 0)
        let geometry = LogGeometry(segmentBytes: 4 << 20, segments: 4)
        let (disk, frames) = (try formatted(geometry), Frames())
        var log = try open(disk, options: options, geometry: geometry)
        var (ends, sum): ([UInt64], Int) = ([], 0)
        for step in 1...3_000 as ClosedRange<UInt64> {
            let now = step * 100_000
            log.advanceClock(to: now)
            while let first = ends.first, first <= now {
                disk.complete(0)
                ends.removeFirst()
                _ = log.told()
            }
            _ = log.append(frames.batch(step))
            log.pump()
            while ends.count < disk.pending.count {
                ends.append((ends.count < atOnce ? now : ends[ends.count - atOnce]) + latency)
            }
            if step > 2_000 { sum += ends.count }
        }
        let travel = log.travelNanoseconds
        log.settle()
        let durable = log.durableIndex
        #expect(durable == 3_000)
        return (Double(sum) / 1_000, travel)
    }

    @Test func aSlowDiskThatWorksOnManyWritesGetsMany() throws {
        let found = try run(latency: 3_000_000, atOnce: 64)
        #expect(found.inFlight > 4 && found.travel > 0)
    }

    @Test func oneLuckyWriteDoesNotEndTheOverlap() {
        var depth = WriteDepth()
        for step in 10..<100 as Range<UInt64> {
            depth.noteEnded(
                begunAt: step * 400_000 - (step == 50 ? 100_000 : 1_000_000), isSmall: step == 10, now: step * 400_000)
        }
        #expect(
            depth.travelNanoseconds == 1_000_000 && depth.opensAt(inFlight: 7) < .max
                && depth.opensAt(inFlight: 8) == .max)
    }

    @Test func queuesDoNotMakeAFastDiskSlow() {
        var depth = WriteDepth()
        depth.noteEnded(begunAt: 0, isSmall: true, now: 300_000)
        for step in 1..<1_000 as Range<UInt64> {
            for isSmall in [true, false] {
                depth.noteEnded(begunAt: step * 5_000_000, isSmall: isSmall, now: step * 5_000_000 + 4_900_000)
            }
        }
        #expect(depth.travelNanoseconds == 0 && depth.opensAt(inFlight: 1) == .max)
    }

    @Test func aVolumeAtItsBandwidthGetsFewWrites() {
        var depth = WriteDepth()
        depth.noteEnded(begunAt: 0, isSmall: true, now: 1_000_000)
        for step in 10..<100 as Range<UInt64> {
            depth.noteEnded(begunAt: step * 400_000, isSmall: false, now: step * 400_000 + 9_000_000)
        }
        #expect(depth.travelNanoseconds == 0 && depth.opensAt(inFlight: 2) == .max)
    }

    @Test func aSerialDiskAndAFastOneGetFewLargeWrites() throws {
        for found in [try run(latency: 2_000_000, atOnce: 1), try run(latency: 300_000, atOnce: 64)] {
            #expect(found.inFlight < 1.2 && found.travel == 0)
        }
    }
}

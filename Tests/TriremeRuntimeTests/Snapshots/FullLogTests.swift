// A log that fills up, since the disk has no room for the snapshot that would free it (ARCHITECTURE, storage rule 4), and one that does not.
import ScriptedStorage
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage

@Suite struct FullLogTests {
    /// Always has a batch, and remembers what it hears of the disk.
    private final class Load: Nothing {
        var told: [Bool] = []
        var answered = 0
        var stateBytes = 100
        private var left = 0
        override func beginSnapshot() throws { left = stateBytes }
        override func continueSnapshot(
            into memory: UnsafeMutableRawBufferPointer
        ) throws -> (bytes: Int, isFinished: Bool) {
            let bytes = min(left, memory.count)
            UnsafeMutableRawBufferPointer(rebasing: memory[..<bytes]).initializeMemory(as: UInt8.self, repeating: 1)
            left -= bytes
            return (bytes, left == 0)
        }
        override func apply(
            _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
        ) { answered += 1 }
        override func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? {
            guard let buffer = pool.take(.own) else { return nil }
            pool.hold(buffer, .filling)
            return Submission(buffer: buffer, payloadBytes: 3_000, count: 1, stride: 0)
        }
        override func tell(diskIsFull: Bool) { if told.last != diskIsFull { told.append(diskIsFull) } }
    }

    /// A snapshot has 4 blocks here. If all that is appended were taken for new state, it would seem to need 20, and the log would seem too small.
    @Test func slowSnapshotsOfAStateThatDoesNotGrowHoldNoClientBack() throws {
        let quick = try run(snapshotWriteMilliseconds: 1)
        let slow = try run(snapshotWriteMilliseconds: 100)
        #expect(quick.snapshots >= 4 && slow.snapshots <= quick.snapshots)
        #expect(slow.answers >= quick.answers * 99 / 100)
    }
    /// Ten seconds of full load on a log of 48 MiB.
    private func run(snapshotWriteMilliseconds: UInt64) throws -> (answers: Int, snapshots: UInt64) {
        let base = EngineAloneTests()
        var settings = try base.settings()
        settings.core = CoreConfiguration(quorums: try .standard(members: 1), me: ReplicaID(0))
        settings.snapshotBytes = 16 << 20
        let geometry = LogGeometry(segmentBytes: 2 << 20, segments: 24)
        let disk = try base.formatted(geometry)
        let load = Load()
        load.stateBytes = 3_600_000
        var engine = try base.start(disk, Scripted(), base.pool(settings), settings, service: load, geometry: geometry)
        for millisecond in 1...10_000 as ClosedRange<UInt64> {
            _ = engine.turn(now: millisecond * 1_000_000, wallClock: 1)
            if millisecond % snapshotWriteMilliseconds == 0 { disk.completeAll() }
            while let i = disk.pending.firstIndex(where: { if case .snapshot = $0.file { false } else { true } }) {
                disk.complete(i)
            }
        }
        return (load.answered, engine.counters.snapshots)
    }

    /// They are not left waiting, and go on once there is room. A log that is full for a moment, since it outran its snapshot, is
    /// nothing to tell of.
    @Test func clientsHearOfAFullDisk() throws {
        let base = EngineAloneTests()
        var settings = try base.settings()
        settings.core = CoreConfiguration(quorums: try .standard(members: 1), me: ReplicaID(0))
        settings.snapshotBytes = 1 << 20
        let disk = try base.formatted()
        let load = Load()
        var engine = try base.start(disk, Scripted(), base.pool(settings), settings, service: load)
        var now: UInt64 = 1_000_000
        func turns(_ count: Int) {
            for _ in 0..<count {
                now += 1_000_000
                _ = engine.turn(now: now, wallClock: 1)
                disk.completeAll()
            }
        }
        turns(4_000)
        #expect(load.told == [] && engine.counters.snapshots > 2)
        disk.room = 0
        // What lies there may be written over: the next snapshot is larger.
        load.stateBytes = 64 << 10
        turns(4_000)
        #expect(load.told == [true])
        let answered = load.answered
        turns(100)
        #expect(load.answered == answered && engine.failure == nil)
        disk.room = nil
        turns(4_000)
        #expect(load.told == [true, false] && load.answered > answered + 1_000)
    }
}

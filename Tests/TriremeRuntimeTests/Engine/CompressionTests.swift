// PROTOCOL §10, compression: the payload's form, an engine that compresses and expands, and when `automatic` compresses.
import CTrireme
import ScriptedStorage
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage

@Suite struct CompressionTests {
    private static let able: Versions = Versions(level: Versions.baseLevel, machine: 1, compresses: true)
    private static func repeating(_ byte: UInt8) -> [UInt8] { [UInt8](repeating: byte, count: 2_000) }
    private static let random: [UInt8] = {
        var random = CoreRandom(seed: 1)
        return (0..<2_000).map { _ in UInt8(random.below(256)) }
    }()

    private static func compressed(_ bytes: [UInt8]) -> [UInt8] {
        var room = bytes
        let count = bytes.withUnsafeBytes { raw in
            room.withUnsafeMutableBytes { CompressedPayload.compress(raw, into: $0) }
        }
        return Array(room[..<(count ?? 0)])
    }
    /// Of commands with 8 bytes.
    private static func batch(_ payload: [UInt8], count: UInt32 = 250) -> BatchDescriptor {
        BatchDescriptor(
            lane: ReplicaID(0), generation: .zero, sequence: 1, payloadBytes: UInt32(payload.count),
            payloadChecksum: trm_crc32c(0, payload, payload.count), count: count, stride: 1 << 31 | 8, digest: 0)
    }

    // ◆ Whatever is changed or cut off, the batch expands to the origin's bytes or not at all.
    @Test func onlyTheOriginsBytesComeOut() {
        let raw = Array(Self.random[..<40] + Self.repeating(1)[40...])
        let whole = Self.compressed(raw)
        var room = [UInt8](repeating: 0, count: CompressedPayload.roomBytes)
        func expand(_ payload: [UInt8], count: UInt32 = 250) -> Bool {
            CompressedPayload.expand(Self.batch(payload, count: count), payload: payload, into: &room) != nil
        }
        #expect(expand(whole) && room.starts(with: raw))
        #expect(!expand(whole, count: 251) && !expand(whole, count: 0))
        for index in whole.indices {
            var changed = whole
            changed[index] ^= 0x10
            #expect(!expand(changed) || room.starts(with: raw))
            #expect(!expand(Array(whole[..<index])))
        }
    }

    // ◆ LZ4 would write past the room.
    @Test func aBatchThatIsLongerThanAnyIsRefusedBeforeItIsExpanded() {
        for (bytes, fits) in [(CompressedPayload.roomBytes, true), (CompressedPayload.roomBytes + 8, false)] {
            let payload = Self.compressed([UInt8](repeating: 1, count: bytes))
            let batch = Self.batch(payload, count: UInt32(bytes / 8))
            #expect((CompressedPayload.original(of: batch, payload: payload) != nil) == fits)
        }
    }

    @Test func aChangeInThisMachinesMemoryIsNotBlamedOnTheBatch() {
        var payload = Self.compressed(Self.repeating(1))
        let batch = Self.batch(payload)
        payload[4] ^= 1
        let outcome = BatchExpander(knows: Self.able).expand(batch, payload: payload)
        guard case .failed(let reason) = outcome else { return #expect(Bool(false)) }
        #expect(reason.text.hasPrefix("memory:"))
    }

    // MARK: An engine

    /// Submits what it is given, and notes what becomes of each batch.
    private final class Service: Nothing {
        var waiting: [(bytes: [UInt8], posesAsCompressed: Bool)] = []
        var seen: [[UInt8]?] = []
        var unknownOutcomes: Int = 0
        /// Batches that other threads have, and those that they have finished.
        private var running: Int = 0
        private var finished: Int = 0
        var isStalled: Bool = false

        override var hasRoom: Bool { !isStalled && running < 8 }
        override func execute(
            _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
        ) -> Bool {
            apply(batch, payload: payload, slot: slot, timestamp: timestamp, isOwn: isOwn)
            running += 1
            return false
        }
        override func takeExecuted() -> Int {
            defer { (running, finished) = (0, 0) }
            return running + finished
        }

        override func poll(now: UInt64, mustSeal: Bool, pool: BufferPool) -> Submission? {
            guard !waiting.isEmpty, let buffer = pool.take(.own) else { return nil }
            let (bytes, posesAsCompressed) = waiting.removeFirst()
            pool.hold(buffer, .filling)
            pool.payload(buffer).copyMemory(from: bytes, byteCount: bytes.count)
            var submission = Submission(buffer: buffer, payloadBytes: bytes.count, count: 250, stride: 8)
            if posesAsCompressed { submission.originalBytes = 2_000 }
            return submission
        }
        override func apply(
            _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
        ) {
            #expect(batch.stride == 8)
            seen.append(Array(UnsafeRawBufferPointer(start: payload, count: Int(batch.payloadBytes))))
        }
        override func skipLost(in slot: UInt64, lane: ReplicaID) {
            seen.append(nil)
            (running, finished) = (0, finished + running)
        }
        override func skipOwn(batches count: Int) { unknownOutcomes += count }
    }

    /// Runs a cluster of one, whose clients come once the versions have risen.
    private func run(
        _ disk: ScriptedDisk, knows: Versions = able, offers: Versions = able, _ batches: [([UInt8], Bool)] = []
    ) throws -> (service: Service, counters: EngineCounters) {
        let (alone, service) = (EngineAloneTests(), Service())
        let quorums = try Quorums(members: 1, phase1: 1, classic: 1, fast: 1, allowSingleCopy: true)
        var settings = EngineSettings(
            core: CoreConfiguration(quorums: quorums, me: ReplicaID(0)), batchBytes: 4_096,
            windowBatches: max(4, batches.count))
        // No snapshot is due then, so a restart executes the log.
        settings.snapshotBytes = 2 << 20
        (settings.core.knows, settings.core.offers, settings.compression) = (knows, offers, .on)
        var engine = try alone.start(
            disk, Scripted(), alone.pool(settings), settings, service: service)
        for turn in 1...400 as ClosedRange<UInt64> {
            if turn == 200 { service.waiting = batches }
            service.isStalled = (200..<300).contains(turn)
            _ = engine.turn(now: turn * 2_000_000, wallClock: turn * 2_000)
            disk.completeAll()
        }
        let (failure, counters) = (engine.failure, engine.counters)
        #expect(failure == nil)
        return (service, counters)
    }

    // ◆ A batch that does not expand is passed over, when it is new and when the log is executed again.
    @Test func batchesAreStoredCompressedAndExecutedExpanded() throws {
        let disk = try EngineAloneTests().formatted()
        let garbage = Array(Self.random[..<100])
        let first = try run(
            disk, [(Self.repeating(1), false), (Self.random, false), (garbage, true), (Self.repeating(2), false)])
        let expected = [Self.repeating(1), Self.random, nil, Self.repeating(2)]
        #expect(first.service.seen == expected && first.service.unknownOutcomes == 1)
        #expect(first.counters.ownPayloadBytes < 2_200 && first.counters.malformedBatches == 1)
        #expect(first.counters.executedCommands == 750)
        let again = try run(disk.afterCrash())
        #expect(again.service.seen == expected && again.service.unknownOutcomes == 0)

        let stopped = disk.afterCrash()
        let (before, lacking) = (stopped.files, Versions.base)
        let error = #expect(throws: StorageError.self) { _ = try run(stopped, knows: lacking, offers: lacking) }
        #expect(error?.sentence == Versions.compressionRefusal && stopped.files == before)
    }

    /// The application waits for its threads at the batch that does not expand, and so has room for more than the engine expects.
    @Test func aBatchThatDoesNotExpandMayBeInTheMiddleOfABacklog() throws {
        let batches = (0..<14).map { $0 == 3 ? (Array(Self.random[..<100]), true) : (Self.repeating($0), false) }
        let result = try run(EngineAloneTests().formatted(), batches)
        #expect(result.service.seen == batches.map { $1 ? nil : $0 })
    }

    // ◆
    @Test func nothingIsCompressedBeforeItIsInForce() throws {

        let result = try run(EngineAloneTests().formatted(), offers: .base, [(Self.repeating(1), false)])
        #expect(result.service.seen == [Self.repeating(1)] && result.counters.compressedBatches == 0)
    }

    @Test func theWindowOfABusyDiskCountsBytes() throws {
        let core = CoreConfiguration(quorums: try .standard(members: 3), me: ReplicaID(1))
        var lane = OwnLane(EngineSettings(core: core, windowBatches: 16), isDurable: true)
        var submission = Submission(buffer: 0, payloadBytes: 2_000, count: 1, stride: 0)
        for (originalBytes, windows) in [(12_000, [16, 8]), (nil, [3, 3])] {
            submission.originalBytes = originalBytes
            for _ in 0..<64 { _ = lane.seal(submission, payload: Self.random, now: 0) }
            #expect([10, 30].map { lane.window(recordsWaiting: $0) } == windows)
        }
    }

    // MARK: automatic

    /// The percentage of batches that are tried in 100 seconds. A pace is the milliseconds that a batch takes.
    private func tried(plainPace: UInt64, compressedPace: UInt64, isHeld: (UInt64) -> Bool, shrinks: Bool = true) -> Int
    {
        var (choice, now, tries, batches) = (CompressionChoice(), UInt64(0), 0, 0)
        while now < 100_000 {
            let isTried = choice.tries(bytes: 60_000, isBottleneck: isHeld(now), now: now * 1_000_000)
            if isTried { choice.noteTry(hasShrunk: shrinks) }
            now += isTried && shrinks ? compressedPace : plainPace
            (tries, batches) = (tries + (isTried ? 1 : 0), batches + 1)
        }
        return 100 * tries / batches
    }

    @Test func automaticCompressesOnlyWhileSomethingIsTheBottleneckAndItPays() {
        #expect(tried(plainPace: 10, compressedPace: 4, isHeld: { _ in true }) >= 98)
        #expect(tried(plainPace: 10, compressedPace: 10, isHeld: { _ in false }) == 0)
        // The CPUs become the bottleneck at a lower rate.
        #expect(tried(plainPace: 4, compressedPace: 5, isHeld: { _ in true }) <= 4)
        // The bottleneck is gone after a second.
        #expect((5...10).contains(tried(plainPace: 10, compressedPace: 10, isHeld: { $0 < 1_000 })))
        #expect(tried(plainPace: 4, compressedPace: 4, isHeld: { _ in true }, shrinks: false) == 1)
    }

    @Test func automaticDoesNotCompareWithAnOldOrAnIdleRate() {
        var choice = CompressionChoice()
        func tries(at milliseconds: UInt64) -> Bool {
            choice.tries(bytes: 60_000, isBottleneck: true, now: milliseconds * 1_000_000)
        }
        #expect(!tries(at: 0) && !tries(at: 60_000))
        let tried = stride(from: 60_010, to: 70_000, by: 10).map(tries)
        #expect(tried.drop { !$0 }.contains(false))
    }
}

// Several partitions on threads beside the reactor's give the state and the replies that one thread gives.
import Testing
import Trireme
import TriremeCore
import TriremeExecution
import TriremeRuntime

@Suite struct PartitionedExecutionTests {
    /// Numbered counters. A command is a number and an addend, or two numbers: then both counters swap.
    private struct Counters: PartitionedStateMachine {
        var values: [UInt32: UInt64] = [:]

        static func partition(of command: borrowing RawSpan) -> Int? {
            command.byteCount == 12 ? Int(command.load(UInt32.self, at: 0)) : command.byteCount == 8 ? nil : 0
        }
        mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
            var commands = batch.commands
            while let command = commands.next() {
                guard command.byteCount == 12 else {
                    replies.finish()
                    continue
                }
                let number = command.load(UInt32.self, at: 0)
                values[number] = values[number, default: 1] &* 31 &+ command.load(UInt64.self, at: 4)
                replies.append(values[number]!)
                replies.finish()
            }
        }
        static func apply(
            _ batch: borrowing CommandBatch, to partitions: borrowing Partitions<Counters>, replies: inout ReplyWriter
        ) {
            var commands = batch.commands
            while let command = commands.next() {
                let (a, b) = (command.load(UInt32.self, at: 0), command.load(UInt32.self, at: 4))
                let (old, other) = (partitions[for: Int(a)].values[a], partitions[for: Int(b)].values[b])
                partitions[for: Int(a)].values[a] = other
                partitions[for: Int(b)].values[b] = old
                replies.append(UInt32(7))
                replies.finish()
            }
        }
        func snapshot(to writer: inout SnapshotWriter) throws {
            try writer.write(UInt64(values.count))
            for (number, value) in values {
                try writer.write(number)
                try writer.write(value)
            }
        }
        mutating func restore(from reader: inout SnapshotReader) throws {
            values = [:]
            for _ in 0..<(try reader.read(UInt64.self)) { values[try reader.read()] = try reader.read(UInt64.self) }
        }
        var digest: UInt64 {
            values.reduce(0) { $0 &+ (UInt64($1.key) &+ 1) &* 0x9E37_79B9_7F4A_7C15 &* ($1.value | 1) }
        }
    }
    private final class Sink: ReplySink {
        var batches: [[UInt8]] = []
        var skippedBatches = 0
        var wantsReplies: Bool { true }
        func executed(count: Int, replies: UnsafeRawBufferPointer, at place: OrderPosition) {
            batches.append(Array(replies))
        }
        func skipped(batches: Int) { skippedBatches += batches }
    }
    /// A host with so many threads, and the payloads that it may still read.
    private final class Bench {
        let sink = Sink()
        let host: StateMachineHost
        private var payloads: [UnsafeMutableRawBufferPointer] = []
        private var given = 0

        init(partitions: Int, threads: Int) {
            let wanted: Configuration.Execution = threads == 0 ? .fused : threads == 1 ? .split : .partitions
            let processors = threads < 4 ? threads : threads + 1
            host = StateMachineHost(
                StateMachines(partitions: partitions) { _ in Counters() }, sink: sink,
                execution: ExecutionSettings(ExecutionChoice(wanted, partitions: partitions, processors: processors)))
        }
        deinit {
            host.end()
            for payload in payloads { payload.deallocate() }
        }
        func execute(_ commands: [[UInt8]], isOwn: Bool) {
            let bytes = commands.reduce(0) { $0 + CommandLayout.footprint($1.count) }
            let payload = UnsafeMutableRawBufferPointer.allocate(byteCount: max(4, bytes), alignment: 8)
            payloads.append(payload)
            var offset = 0
            for command in commands {
                offset += command.withUnsafeBytes { CommandLayout.store($0, at: payload.baseAddress! + offset) }
            }
            let batch = BatchDescriptor(
                lane: ReplicaID(0), generation: .zero, sequence: 1, payloadBytes: UInt32(bytes), payloadChecksum: 0,
                count: UInt32(commands.count), stride: 0, digest: 0)
            while !host.hasRoom { given -= host.takeExecuted() }
            if !host.execute(batch, payload: payload.baseAddress!, slot: 1, timestamp: 1, isOwn: isOwn) { given += 1 }
        }
        /// Waits for everything that was handed over.
        func settle() {
            while given > 0 { given -= host.takeExecuted() }
        }
        func snapshot() throws -> [UInt8] {
            try host.beginSnapshot()
            var all: [UInt8] = []
            let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: 333, alignment: 8)
            defer { memory.deallocate() }
            while true {
                let (bytes, isFinished) = try host.continueSnapshot(into: memory)
                all += memory[..<bytes]
                if isFinished { break }
            }
            host.endSnapshot()
            return all
        }
        func restore(_ bytes: [UInt8]) throws {
            try host.beginRestore(slot: 0)
            for at in stride(from: 0, to: bytes.count, by: 101) {
                let end = min(at + 101, bytes.count)
                try bytes[at..<end].withUnsafeBytes { try host.restore($0, isLast: end == bytes.count) }
            }
        }
    }

    private static func batches(_ random: inout CoreRandom, count: Int) -> [[[UInt8]]] {
        func bytes(_ words: UInt32...) -> [UInt8] {
            words.flatMap { word in (0..<4).map { UInt8(truncatingIfNeeded: word >> (8 * $0)) } }
        }
        return (0..<count).map { _ in
            (0..<1 + random.below(60)).map { _ in
                switch random.below(40) {
                case 0: [7]
                case 1: []
                case 2...3: bytes(UInt32(random.below(50)), UInt32(random.below(50)))
                default: bytes(UInt32(random.below(50)), UInt32(random.below(1 << 30)), 0)
                }
            }
        }
    }

    @Test(arguments: [(1, 0), (1, 1), (2, 0), (2, 1), (2, 2), (3, 2), (5, 3), (8, 5)])
    func threadsGiveTheStateAndTheRepliesOfOne(partitions: Int, threads: Int) throws {
        var random = CoreRandom(seed: UInt64(partitions * 100 + threads))
        let alone = Bench(partitions: 1, threads: 0)
        let several = Bench(partitions: partitions, threads: threads)
        #expect(several.host.execution.threads == threads)
        var snapshot: (bytes: [UInt8], digest: UInt64)?
        for (number, commands) in Self.batches(&random, count: 400).enumerated() {
            for bench in [alone, several] { bench.execute(commands, isOwn: number % 3 > 0) }
            // Of this very moment, with batches before and after it under way.
            if number == 200 { snapshot = (try several.snapshot(), alone.host.stateDigest) }
        }
        several.settle()
        #expect(several.host.stateDigest == alone.host.stateDigest)
        #expect(several.sink.batches == alone.sink.batches)
        #expect(alone.sink.batches.count > 200)

        let taken = try #require(snapshot)
        let other = Bench(partitions: partitions, threads: 0)
        try other.restore(taken.bytes)
        #expect(other.host.stateDigest == taken.digest)
    }

    @Test func aSnapshotOfAnotherNumberOfPartitionsIsRefused() throws {
        let two = Bench(partitions: 2, threads: 0)
        two.execute([[1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0]], isOwn: true)
        let bytes = try two.snapshot()
        let three = Bench(partitions: 3, threads: 0)
        let error = #expect(throws: SnapshotError.self) { try three.restore(bytes) }
        #expect(error?.description.contains("2 partitions, and this replica has 3") == true)
        #expect(throws: SnapshotError.self) { try Bench(partitions: 2, threads: 0).restore(Array(bytes.dropLast(9))) }
    }

    /// Only a faulty member makes a batch of so many.
    @Test func aBatchOfTheSmallestCommandsIsExecuted() {
        let bench = Bench(partitions: 3, threads: 2)
        let payload = UnsafeMutableRawBufferPointer.allocate(byteCount: 61_312, alignment: 8)
        defer { payload.deallocate() }
        payload.initializeMemory(as: UInt8.self, repeating: 1)
        let batch = BatchDescriptor(
            lane: ReplicaID(0), generation: .zero, sequence: 1, payloadBytes: 61_312, payloadChecksum: 0,
            count: 61_312, stride: 1, digest: 0)
        bench.host.apply(batch, payload: payload.baseAddress!, slot: 1, timestamp: 1, isOwn: true)
        #expect(bench.sink.batches.map(\.count) == [4 * 61_312])
    }

    /// What was handed over before would change the restored state.
    @Test func aRestoreWaitsForWhatIsUnderWay() throws {
        let bench = Bench(partitions: 2, threads: 2)
        for _ in 0..<5 { bench.execute([[1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0]], isOwn: true) }
        #expect(bench.host.underWay == 5)
        try bench.host.beginRestore(slot: 0)
        #expect(bench.host.underWay == 0)
        bench.settle()
    }

    /// The order of replies is the clients' own, also where the batches between are others'.
    @Test func skippedBatchesComeAfterThoseThatAreUnderWay() {
        let bench = Bench(partitions: 2, threads: 2)
        for _ in 0..<5 { bench.execute([[1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0]], isOwn: true) }
        bench.host.skipOwn(batches: 3)
        #expect(bench.sink.batches.count == 5)
        #expect(bench.sink.skippedBatches == 3)
        bench.settle()
    }
}

// Replicas of one cluster whose `batchBytes` differ: what one sends, all others log, execute, repair and read back.
import Foundation
import Testing
import Trireme

/// Every reply is a digest over all bytes of all commands so far.
private struct Tally: StateMachine {
    private(set) var digest: UInt64 = 0

    static func add(_ word: UInt64, to digest: UInt64) -> UInt64 { (digest ^ word) &* 0x9E37_79B9_7F4A_7C15 }
    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        var commands = batch.commands
        while let command = commands.next() {
            for offset in stride(from: 0, to: command.byteCount, by: 8) {
                digest = Self.add(command.load(UInt64.self, at: offset), to: digest)
            }
            replies.append(digest)
            replies.finish()
        }
    }
    func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(digest) }
    mutating func restore(from reader: inout SnapshotReader) throws { digest = try reader.read() }
}

@Suite(.serialized) struct UnequalBatchTests {
    private final class Load {
        let cluster = TestCluster()
        var expected: UInt64 = 0
        var sent: UInt64 = 0

        func start(_ id: Int, batchBytes: Int, format: Bool = false) async throws {
            (cluster.configuration.segmentMebibytes, cluster.configuration.batchBytes) = (4, batchBytes)
            try await cluster.start(id, format: format, Tally())
        }

        /// Submits a command of so many bytes, and compares its reply with what all commands so far amount to.
        func submit(_ bytes: Int, at id: Int) async throws {
            var command: [UInt8] = []
            for _ in 0..<bytes / 8 {
                sent &+= 0x1234_5678_9ABC_DEF1
                expected = Tally.add(sent, to: expected)
                withUnsafeBytes(of: sent.littleEndian) { command.append(contentsOf: $0) }
            }
            let reply = try await cluster.replicas[id]!.submit(command)
            let found = reply.withUnsafeBytes { $0.count == 8 ? $0.loadUnaligned(as: UInt64.self) : 0 }
            #expect(found == expected, "a command of \(bytes) bytes at replica \(id)")
        }
    }

    @Test func theSmallestOwnBatchesDoNotLimitWhatIsReceived() async throws {
        let load = Load()
        let small = 4_096
        let large = 61_440
        try await load.start(0, batchBytes: small, format: true)
        for id in 1...2 { try await load.start(id, batchBytes: large, format: true) }
        for _ in 0..<20 {
            try await load.submit(61_304, at: 1)
            try await load.submit(3_960, at: 0)
        }
        // It lacks what was sent meanwhile, and asks the others for it.
        load.cluster.stop(0)
        for _ in 0..<40 { try await load.submit(61_304, at: 2) }
        try await load.start(0, batchBytes: small)
        try await load.submit(8, at: 0)
        // The size changes over old data, at all and in both directions.
        for id in 0..<3 { load.cluster.stop(id) }
        try await load.start(0, batchBytes: large)
        for id in 1...2 { try await load.start(id, batchBytes: small) }
        for id in 0..<3 { try await load.submit(3_960, at: id) }
        try await load.submit(61_304, at: 0)
        try await load.submit(8, at: 1)
    }
}

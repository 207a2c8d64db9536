// A state machine that makes an embedder's mistakes on request.
import Foundation
import Synchronization
import Trireme

struct Misbehaving: PartitionedStateMachine {
    enum Act: Int { case add, skipReply, replyTwice, replyBytes, block, trap }
    struct NoInk: Error, CustomStringConvertible { let description = "no ink" }
    /// What a test switches while the replica runs.
    final class Switches: Sendable {
        let isBlocking = Atomic(true)
        let blocksRestore = Atomic(false)
        /// The piece of a snapshot that throws, from 0 on; negative: none.
        let failingPiece = Atomic(-1)
        let endedSnapshots = Atomic(0)
    }

    var switches = Switches()
    var newestVersion = 1
    var total = 0
    private var piece = 0
    var digest: UInt64 { UInt64(total) }

    init(_ switches: Switches = Switches(), newestVersion: Int = 1) {
        self.switches = switches
        self.newestVersion = newestVersion
    }

    /// Its reply ends with its tag, which also chooses its partition.
    static func command(_ act: Act, _ argument: Int = 0, tag: Int = 0) -> [UInt8] {
        [act.rawValue, argument, tag].withUnsafeBytes { Array($0) }
    }
    static func tag(of reply: some Collection<UInt8>) -> Int? {
        reply.count < 8 ? nil : Array(reply.suffix(8)).withUnsafeBytes { $0.loadUnaligned(as: Int.self) }
    }

    static func partition(of command: borrowing RawSpan) -> Int? { command.load(Int.self, at: 16) }
    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        var commands = batch.commands
        while let command = commands.next() {
            let argument = command.load(Int.self, at: 8)
            switch Act(rawValue: command.load(Int.self, at: 0))! {
            case .add: total += argument
            case .skipReply: continue
            case .replyTwice: replies.finish()
            case .replyBytes: replies.append([UInt8](repeating: 7, count: argument - 8))
            case .block: while switches.isBlocking.load(ordering: .relaxed) { usleep(1_000) }
            case .trap: kill(getpid(), SIGKILL)
            }
            replies.append(command.load(Int.self, at: 16))
            replies.finish()
        }
    }

    func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(total) }
    mutating func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress {
        piece = 0
        try writer.write(total)
        return try continueSnapshot(to: &writer, budgetBytes: 0)
    }
    mutating func continueSnapshot(to writer: inout SnapshotWriter, budgetBytes: Int) throws -> SnapshotProgress {
        guard switches.failingPiece.load(ordering: .relaxed) != piece else { throw NoInk() }
        try writer.write([UInt8](repeating: 0, count: 400_000))
        piece += 1
        return piece == 4 ? .finished : .unfinished
    }
    mutating func endSnapshot() { switches.endedSnapshots.add(1, ordering: .relaxed) }
    mutating func restore(from reader: inout SnapshotReader) throws {
        while switches.blocksRestore.load(ordering: .relaxed) { usleep(1_000) }
        total = try reader.read()
        _ = try reader.read(bytes: reader.leftBytes)
    }
}

extension Client {
    /// Submits commands of `Misbehaving` as one batch. Returns, for each, the tag in its reply, "empty", or the error's code.
    mutating func outcomes(ofBatch commands: [[UInt8]]) throws -> [String] {
        let bytes = commands.flatMap { $0 }
        while try submit(bytes.span.bytes, each: 24, tag: 0) == 0 {}
        var found: [String] = []
        collectAll { _, outcome in
            switch outcome {
            case .reply(let reply): found.append(Misbehaving.tag(of: reply).map(String.init) ?? "empty")
            case .refused(let error), .unknown(let error): found.append(error.code.description)
            }
        }
        return found
    }
}

extension Journal.Lines {
    func containing(_ text: String) -> [String] { texts.withLock { $0.filter { $0.contains(text) } } }
}

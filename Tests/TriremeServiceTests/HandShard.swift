// The key-value store as a shard, step by step without a cluster.
import Synchronization
import Testing
import Trireme
import TriremeClient
import TriremeKeyValue

final class HandShard {
    let signal = ShardSignal()
    var machine: KeyValueShard
    var version = 5
    /// In milliseconds.
    var now: UInt64 = 1_000

    private let expectsSteps: Bool

    init(expectsSteps: Bool = true) {
        self.expectsSteps = expectsSteps
        machine = KeyValueShard(signal: signal, expectsSteps: expectsSteps)
    }

    func apply(_ bytes: [UInt8], version: Int? = nil, session: UInt64? = nil) -> [UInt8] {
        let version = version ?? self.version
        if machine.nextTimer ?? .max <= now * 1_000 {
            machine.fire(at: Moment(timestamp: now * 1_000, version: version))
        }
        let batch = CommandBatch([bytes], timestamp: now * 1_000, version: version, session: session)
        var replies = ReplyWriter(for: batch)
        machine.apply(batch, replies: &replies)
        return replies.all[0]
    }
    func read(_ bytes: [UInt8]) -> [UInt8] {
        let batch = CommandBatch([bytes], timestamp: now * 1_000, version: version)
        var replies = ReplyWriter(for: batch)
        machine.answer(queries: batch, replies: &replies)
        return replies.all[0]
    }
    @discardableResult func run(_ operation: KeyValueOperation, _ arguments: [String] = [], amount: Int64? = nil)
        -> String
    {
        let bytes = encode(operation, arguments, amount: amount)
        return String(decoding: operation.isRead ? read(bytes) : apply(bytes), as: UTF8.self)
    }
    @discardableResult func send(_ step: TransactionStep) throws -> TransactionStanding {
        try TransactionCoding.standings.decode(apply(TransactionCoding.Encoder().encode(step)))
    }

    /// What has become of the command or read that got this reply.
    func late(_ reply: String) -> String {
        guard case .waiting(let ticket) = Array(reply.utf8).withUnsafeBytes(KeyValueRefusal.init(reply:)) else {
            return "not waiting: \(reply)"
        }
        let heard = Mutex("still waiting")
        let isKnown = signal.lateReplies.listen(to: ticket) { bytes in
            heard.withLock { $0 = bytes.map { String(decoding: $0, as: UTF8.self) } ?? "lost" }
        }
        return isKnown ? heard.withLock { $0 } : "unknown"
    }

    var snapshot: [UInt8] {
        get throws {
            var writer = SnapshotWriter(version: 5)
            var progress = try machine.beginSnapshot(to: &writer)
            while progress == .unfinished { progress = try machine.continueSnapshot(to: &writer, budgetBytes: 1_000) }
            machine.endSnapshot()
            return writer.bytes
        }
    }
    /// Goes on in a new machine, from a snapshot in small pieces.
    func restart() throws {
        let (bytes, digest) = (try snapshot, machine.digest)
        machine = KeyValueShard(signal: signal, expectsSteps: expectsSteps)
        try machine.beginRestore()
        var (start, end) = (0, 0)
        while end < bytes.count {
            end = min(bytes.count, end + max(7, bytes.count / 50))
            var reader = SnapshotReader(Array(bytes[start..<end]), isLast: end == bytes.count, version: 5)
            try machine.continueRestore(from: &reader)
            start = end - reader.leftBytes
        }
        try machine.endRestore()
        let restored = machine.digest
        #expect(restored == digest)
    }
}

/// Shard 0 has `bar` and `hello`, and shard 1 has `foo`.
protocol HandShards { var shards: [HandShard] { get } }

extension HandShards {
    func header(commands: Int) -> TransactionHeader {
        let isCounted = shards.allSatisfy { $0.version >= 6 }
        return .init(
            id: isCounted ? TransactionHeader.ID.random().counted : .random(),
            members: (0..<2).map { .init(shard: $0, deadline: shards[$0].now * 1_000 + 5_000_000) },
            commandCount: commands)
    }
    func decide(_ header: TransactionHeader, _ prepares: [TransactionStep], between: () throws -> Void) throws
        -> VoteCount
    {
        var count = VoteCount(header)
        for (member, step) in prepares.enumerated() { count.note(try shards[member].send(step), from: member) }
        try between()
        for (member, step) in count.lastSteps { count.note(try shards[member].send(step), from: member) }
        return count
    }

    func spread(_ command: [UInt8], between: () throws -> Void = {}) throws -> String {
        String(decoding: try spreadBytes(command, between: between), as: UTF8.self)
    }
    func spreadBytes(_ command: [UInt8], between: () throws -> Void = {}) throws -> [UInt8] {
        let spread = try command.withUnsafeBytes { try KeyValueSpread($0) }
        guard !spread.commands.isEmpty else {
            return try spread.reply(to: .committed(replies: [], outputs: []))
        }
        let header = header(commands: spread.commands.count)
        let prepares = (0..<2).map { member in
            let own = spread.commands.enumerated().filter { $1.ranges[0] / 8_192 == member }
            return TransactionStep.prepare(
                header, member: member, commands: own.map { .init(index: $0, bytes: $1.bytes) })
        }
        let count = try decide(header, prepares, between: between)
        let outcome: Coordinator.Outcome =
            switch count.verdict {
            case .commit: .committed(replies: [], outputs: count.outputs)
            case .abort(.declined(let reply), _): .declined(reply)
            default: .declined(.init(index: 0, bytes: []))
            }
        return try spread.reply(to: outcome)
    }

    func freeze(_ keys: [String]) throws -> RangeMove {
        let request = RangeMove.Request(id: .init(1), source: 0, target: 1, ranges: KeyRanges(keys.map(KeyRange.of)))
        guard case .frozen(let move) = try shards[0].send(.move(.freeze(request))) else {
            throw TriremeError(.conflict, "not frozen")
        }
        return move
    }
    func finish(_ move: RangeMove, between: () throws -> Void = {}) throws {
        for index in 0..<move.pieceCount {
            let bytes = shards[0].read(TransactionCoding.Encoder().encode(.piece(move, index: index)))
            try shards[1].send(.move(.piece(move, index: index, bytes: bytes)))
        }
        shards[1].now = max(shards[1].now, move.frozenAt / 1_000) + 1
        let header = header(commands: 2)
        _ = try decide(header, (0..<2).map { .handOver(header, member: $0, move) }, between: between)
    }
}

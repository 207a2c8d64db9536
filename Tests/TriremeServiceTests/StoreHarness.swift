// How tests talk to the state machine: one command in, its reply as text out.
import Trireme
import TriremeKeyValue

/// An encoded command whose arguments are bytes.
func encode(_ operation: KeyValueOperation, bytes arguments: [[UInt8]], flags: KeyValueFlags = []) -> [UInt8] {
    var encoder = KeyValueEncoder(bytesMaximum: arguments.reduce(8) { $0 + 4 + $1.count })
    encoder.begin(operation, flags, count: arguments.count)
    for argument in arguments { argument.withUnsafeBytes { encoder.add($0) } }
    return Array(encoder.command)
}
/// A number as an argument.
func bytes(_ number: Int64) -> [UInt8] { withUnsafeBytes(of: number.littleEndian) { Array($0) } }

/// An encoded command.
func encode(
    _ operation: KeyValueOperation, _ arguments: [String] = [], flags: KeyValueFlags = [], amount: Int64? = nil
) -> [UInt8] {
    var encoder = KeyValueEncoder(bytesMaximum: arguments.reduce(20) { $0 + 4 + $1.utf8.count })
    encoder.begin(operation, flags, count: arguments.count + (amount == nil ? 0 : 1))
    for argument in arguments { Array(argument.utf8).withUnsafeBytes { encoder.add($0) } }
    if let amount { encoder.add(amount: amount) }
    return Array(encoder.command)
}

extension KeyValueStore {
    /// Applies commands as one batch, at a time in milliseconds and with a version of the state machine in force. Returns the replies, or empty
    /// ones when `isOwn` is false.
    mutating func run(_ commands: [[UInt8]], isOwn: Bool = true, at time: UInt64 = 0, version: Int = 1) -> [String] {
        runBytes(commands, isOwn: isOwn, at: time, version: version).map { String(decoding: $0, as: UTF8.self) }
    }
    /// The same with replies that need not be text.
    mutating func runBytes(
        _ commands: [[UInt8]], isOwn: Bool = true, at time: UInt64 = 0, version: Int = 1
    ) -> [[UInt8]] {
        var payload: [UInt8] = []
        for command in commands {
            let start = payload.count
            payload += [UInt8](repeating: 0, count: CommandLayout.footprint(command.count))
            payload.withUnsafeMutableBytes { payload in
                _ = command.withUnsafeBytes { CommandLayout.store($0, at: payload.baseAddress! + start) }
            }
        }
        var writer = ReplyWriter()
        writer.beginBatch(count: commands.count, isWanted: isOwn)
        payload.withUnsafeBytes { payload in
            let batch = CommandBatch(
                payload: payload, count: commands.count, stride: 0, slot: 1, timestamp: time * 1_000, isOwn: isOwn,
                version: version)
            apply(batch, replies: &writer)
        }
        let range = writer.endBatch()
        return writer.withBytes { bytes in
            var replies = Replies(UnsafeRawBufferPointer(rebasing: bytes[range]))
            return commands.map { _ in Array(replies.next()) }
        }
    }

    /// Answers a read. Returns its reply, and the first millisecond in which that may be another one.
    func read(_ query: [UInt8], at time: UInt64, version: Int = 3) -> (reply: [UInt8], expiresAt: UInt64?) {
        let queries = CommandBatch([query], timestamp: time * 1_000, version: version)
        var replies = ReplyWriter(for: queries)
        answer(queries: queries, replies: &replies)
        return (replies.all[0], replies.expiresAt == .max ? nil : replies.expiresAt / 1_000)
    }

    mutating func run(_ command: [UInt8], at time: UInt64 = 0, version: Int = 1) -> String {
        run([command], at: time, version: version)[0]
    }
}

extension KeyValueStore {
    /// The bytes of a snapshot that is written in pieces. `between` runs before each piece.
    mutating func snapshotInPieces(
        version: Int = 4, budgetBytes: Int = 1_000, between: (inout KeyValueStore) -> Void = { _ in }
    ) throws -> [UInt8] {
        var writer = SnapshotWriter(version: version)
        var progress = try beginSnapshot(to: &writer)
        while progress == .unfinished {
            between(&self)
            progress = try continueSnapshot(to: &writer, budgetBytes: budgetBytes)
        }
        endSnapshot()
        return writer.bytes
    }

    /// A store that is restored from pieces of so many bytes.
    init(restoring bytes: [UInt8], pieceBytes: Int = 777) throws {
        self.init()
        try beginRestore()
        var (start, end) = (0, 0)
        while end < bytes.count {
            end = min(bytes.count, end + pieceBytes)
            try bytes[start..<end].withUnsafeBytes { piece in
                var reader = SnapshotReader(piece, isLast: end == bytes.count, version: 4)
                try continueRestore(from: &reader)
                start = end - reader.leftBytes
            }
        }
        try endRestore()
    }
}

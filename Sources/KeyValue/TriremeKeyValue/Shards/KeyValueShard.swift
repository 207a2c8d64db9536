// The key-value service as one shard of a cluster: its store, guarded by the locks of transactions and by the ranges that move.
import Trireme

/// Until its first transaction or move, it behaves as its store does, and writes the same snapshots.
package struct KeyValueShard: StateMachine, ~Copyable {
    /// It adds steps and nothing else, so a cluster without shards stays at the store's version.
    private static var stepsVersion: Int { 5 }
    /// The participant's state, followed by a snapshot of the store.
    private static var snapshotFormat: UInt32 { 4 }
    private static let storedWire: Wire<Participant.Stored> = TransactionCoding.wire()

    package private(set) var store: KeyValueStore
    private let participant: Participant
    private let index: KeyValueRangeIndex = KeyValueRangeIndex()
    private var hasReadPrefix: Bool = false

    package init(figures: KeyValueFigures? = nil, signal: ShardSignal? = nil) {
        store = KeyValueStore(figures: figures)
        participant = Participant(signal: signal)
    }

    package var newestVersion: Int { Self.stepsVersion }
    package var digest: UInt64 { store.digest &+ (participant.stored.map(Self.storedWire.digest) ?? 0) }
    package var nextTimer: UInt64? { store.nextTimer }
    package mutating func fire(at moment: Moment) { store.fire(at: moment) }

    package mutating func tidy() -> Bool { store.tidy() }

    // MARK: Commands and reads

    package mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        if !store.waste.isEmpty { store.waste.release() }
        store.beginChanges(batch)
        if index.isActive { index.expire(at: store.now) }
        var hasSteps = false
        withUnsafeTemporaryAllocation(of: KeyValueLookahead.Entry.self, capacity: KeyValueLookahead.capacity) {
            var commands = batch.commands
            var originals = batch.commands
            var lookahead = KeyValueLookahead($0, skipsReads: !replies.isWanted)
            while let entry = lookahead.next(from: &commands, store), let original = originals.next() {
                if let command = entry.command {
                    if participant.hasObstacles, refuses(command, &replies) { continue }
                    if index.isActive, !command.operation.isRead { command.visitKeys { index.note($0, in: store) } }
                } else if batch.version >= Self.stepsVersion,
                    let step = original.withUnsafeBytes(TransactionCoding.step)
                {
                    execute(step, at: batch.timestamp, &replies)
                    hasSteps = true
                    continue
                }
                store.execute(entry.command, entry.hash, &replies)
            }
        }
        if hasSteps { keepLockedKeys() }
        store.tellFigures()
    }

    @inline(never)
    private mutating func execute(_ step: TransactionStep, at now: UInt64, _ replies: inout ReplyWriter) {
        let (participant, index, isWanted) = (participant, index, replies.isWanted)
        let standing = withUnsafeMutablePointer(to: &store) {
            participant.execute(
                step,
                on: KeyValueContents(
                    now: now, version: $0.pointee.version, store: $0, index: index, participant: participant,
                    isWanted: isWanted)
            )
        }
        if isWanted { replies.write(TransactionCoding.standings.encode(standing)) }
    }

    private mutating func keepLockedKeys() {
        store.keepsDeadlinesFrom = participant.oldestLockTime.map { $0 / 1_000 } ?? .max
    }

    package func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        store.begin(queries)
        let takesSteps = queries.version >= Self.stepsVersion
        withUnsafeTemporaryAllocation(of: KeyValueLookahead.Entry.self, capacity: KeyValueLookahead.capacity) {
            var commands = queries.commands
            var originals = queries.commands
            var lookahead = KeyValueLookahead($0, skipsReads: false)
            while let entry = lookahead.next(from: &commands, store), let original = originals.next() {
                if let query = entry.command {
                    if participant.hasObstacles, refuses(query, &replies) { continue }
                } else if let inquiry = original.withUnsafeBytes(TransactionCoding.inquiry) {
                    replies.write(
                        participant.answer(
                            inquiry, takesSteps: takesSteps, canMove: takesSteps, hasSurveyed: index.isComplete))
                    continue
                }
                store.answer(entry, &replies)
            }
        }
        replies.expires(at: store.moment.expiresAt)
    }

    /// Answers a command that meets a lock or a range that is elsewhere ◆. Returns whether it has.
    @inline(never)
    private func refuses(_ command: KeyValueCommand, _ replies: inout ReplyWriter) -> Bool {
        var refusal: KeyValueRefusal? =
            command.removesAll && (participant.holdsKeys || participant.expectsKeys) ? .locked : nil
        var isFirst = refusal == nil
        command.visitKeys { bytes in
            let key = ShardKey(bytes)
            let found = KeyValueRefusal(
                participant.obstacle(to: key, writes: !command.operation.isRead), range: key.range)
            refusal = exchange(&isFirst, with: false) ? found : KeyValueRefusal.joining(refusal, found)
        }
        refusal?.write(to: &replies)
        return refusal != nil
    }

    // MARK: Snapshots

    private func writePrefix(to writer: inout SnapshotWriter) throws {
        guard let stored = participant.stored else { return }
        try writer.write(Self.snapshotFormat)
        try writer.write(Self.storedWire.encode(stored))
    }

    package func snapshot(to writer: inout SnapshotWriter) throws {
        try writePrefix(to: &writer)
        try store.snapshot(to: &writer)
    }
    package mutating func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress {
        try writePrefix(to: &writer)
        return try store.beginSnapshot(to: &writer)
    }
    package mutating func continueSnapshot(to writer: inout SnapshotWriter, budgetBytes: Int) throws -> SnapshotProgress
    {
        try store.continueSnapshot(to: &writer, budgetBytes: budgetBytes)
    }
    package mutating func endSnapshot() { store.endSnapshot() }
    package var snapshotBacklogBytes: Int { store.snapshotBacklogBytes }

    package mutating func restore(from reader: inout SnapshotReader) throws {
        try beginRestore()
        try continueRestore(from: &reader)
        guard reader.leftBytes == 0 else { throw SnapshotError.malformed("\(reader.leftBytes) bytes are left over") }
        try endRestore()
    }
    package mutating func beginRestore() throws {
        try store.beginRestore()
        index.reset()
        hasReadPrefix = false
    }
    package mutating func continueRestore(from reader: inout SnapshotReader) throws {
        guard try hasReadPrefix || readPrefix(&reader) else { return }
        try store.continueRestore(from: &reader)
    }
    package mutating func endRestore() throws { try store.endRestore() }

    /// Returns false and reads nothing where the piece ends too early.
    private mutating func readPrefix(_ reader: inout SnapshotReader) throws -> Bool {
        guard reader.leftBytes >= 12 || reader.isLast else { return false }
        var stored: Participant.Stored?
        if reader.peek(UInt32.self) == Self.snapshotFormat {
            guard
                reader.isLast
                    || reader.unread.loadUnaligned(fromByteOffset: 4, as: UInt64.self) <= reader.leftBytes - 12
            else { return false }
            _ = try reader.read(UInt32.self)
            stored = try Self.storedWire.decode(try reader.read([UInt8].self))
        }
        participant.restore(stored)
        keepLockedKeys()
        hasReadPrefix = true
        return true
    }
}

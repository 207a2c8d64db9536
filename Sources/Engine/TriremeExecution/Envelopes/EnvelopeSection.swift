// The start of a snapshot from cluster version 9 on: a length, and so many bytes of ``Envelopes`` and of the schema (docs/internals/disk-format.md). The reactor's thread.
import TriremeStateMachine

/// Copies that state at the snapshot's slot ◆, and holds the copy until it is written. The limits of sessions and commands bound the pause.
struct EnvelopeSection: ~Copyable {
    private static var lengthBytes: Int { 8 }

    private var writer: SnapshotWriter?
    private var given = 0
    private var schema: [UInt8] = []
    private var error: SnapshotError?
    /// Snapshots whose batches have not all finished. All but the last one were given up.
    private var unfinished = 0
    /// What has come of the section that is being restored.
    private var gathered: [UInt8]?
    private var slot: UInt64 = 0
    /// From the first piece of a snapshot to its last.
    private(set) var isRestoring = false

    // MARK: Out

    /// Every batch of the snapshot's slot is judged.
    ///
    /// - Parameter envelopes: `nil` where the cluster version has no such section.
    mutating func begin(_ envelopes: Envelopes?, schema: [UInt8]) {
        end()
        self.schema = schema
        unfinished += 1
        guard let envelopes else { return }
        writer = SnapshotWriter(capacity: Self.lengthBytes)
        write { (writer) throws(SnapshotError) in
            try writer.write(UInt64(0))
            if !envelopes.isUnused || !schema.isEmpty { try envelopes.writeVerdicts(to: &writer) }
        }
    }
    /// Every batch before a ``begin(_:)`` has finished, and no later one.
    mutating func batchesFinished(_ envelopes: Envelopes) {
        unfinished -= 1
        guard unfinished == 0 else { return }
        write { [schema] (writer) throws(SnapshotError) in
            guard writer.byteCount > Self.lengthBytes else { return }
            try envelopes.writeReplies(to: &writer)
            if !schema.isEmpty { try writer.write(schema) }
            writer.replaceFirst(UInt64(writer.byteCount - Self.lengthBytes))
        }
    }
    private mutating func write(_ body: (inout SnapshotWriter) throws(SnapshotError) -> Void) {
        guard var taken = writer.take() else { return }
        do { try body(&taken) } catch { self.error = error }
        writer = consume taken
    }
    /// Puts the next bytes into `memory`, and returns how many; `nil` when all were taken.
    mutating func take(into memory: UnsafeMutableRawBufferPointer) throws(SnapshotError) -> Int? {
        if let error { throw error }
        guard let taken = writer.take() else { return nil }
        let range = given..<min(taken.byteCount, given + memory.count)
        taken.withBytes { memory.copyMemory(from: UnsafeRawBufferPointer(rebasing: $0[range])) }
        given = range.upperBound
        if given < taken.byteCount { writer = consume taken }
        return range.count
    }
    mutating func end() {
        writer = nil
        (given, error) = (0, nil)
    }

    // MARK: In

    /// - Parameter isThere: whether the snapshot's cluster version has the section.
    mutating func beginRestore(_ envelopes: Envelopes, schemas: SchemaWarden, slot: UInt64, isThere: Bool) throws {
        self.slot = slot
        _ = try envelopes.restore(from: UnsafeRawBufferPointer(start: nil, count: 0))
        if !isThere { try schemas.restore([], slot: slot) }
        (gathered, isRestoring) = (isThere ? [] : nil, true)
    }
    /// Returns what the piece has after the section; `nil` while that is not whole.
    mutating func restore(
        _ piece: UnsafeRawBufferPointer, isLast: Bool, into envelopes: Envelopes, _ schemas: SchemaWarden
    ) throws -> UnsafeRawBufferPointer? {
        isRestoring = !isLast
        guard var bytes = gathered.take() else { return piece }
        var rest = piece[...]
        while Self.missing(from: bytes) > 0, !rest.isEmpty {
            let part = rest.prefix(Self.missing(from: bytes))
            bytes.append(contentsOf: UnsafeRawBufferPointer(rebasing: part))
            rest = rest.dropFirst(part.count)
        }
        guard Self.missing(from: bytes) == 0 else {
            if isLast { throw SnapshotError.truncated(neededBytes: Self.missing(from: bytes), leftBytes: 0) }
            gathered = bytes
            return nil
        }
        try schemas.restore(
            bytes.withUnsafeBytes { try envelopes.restore(from: .init(rebasing: $0[Self.lengthBytes...])) }, slot: slot)
        envelopes.withholdReplies(through: schemas.foreignRepliesThrough)
        return UnsafeRawBufferPointer(rebasing: rest)
    }
    private static func missing(from bytes: [UInt8]) -> Int {
        guard bytes.count >= lengthBytes else { return lengthBytes - bytes.count }
        return Int(clamping: bytes.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }) - (bytes.count - lengthBytes)
    }
}

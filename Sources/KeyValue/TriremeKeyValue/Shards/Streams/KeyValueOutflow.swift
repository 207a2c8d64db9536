// Makes one piece of a stream from the store of its source. It changes nothing, and keeps nothing between two pieces.
import CTrireme
import Trireme

/// It takes records as they are, also expired ones: a transaction may still commit on those.
struct KeyValueOutflow {
    /// So many large hashes and long strings may wait for their walks. The cursor has to fit into a query.
    private static var openMaximum: Int { 1_024 }
    /// A longer string goes in slices.
    private static var sliceBytes: Int { 64 << 10 }

    private let store: UnsafePointer<KeyValueStore>
    private let sessions: KeyValueSessions
    private let journal: ChangeJournal
    private var cursor: StreamCursor
    private var piece: KeyValuePiece = KeyValuePiece()
    /// The large hash whose fields are being added.
    private var present: UnsafeMutableRawPointer?

    static func piece(
        of journal: ChangeJournal, in store: UnsafePointer<KeyValueStore>, _ sessions: KeyValueSessions,
        from cursor: inout StreamCursor, bytes: Int
    )
        -> [UInt8]
    {
        var outflow = KeyValueOutflow(store: store, sessions: sessions, journal: journal, cursor: cursor)
        if !cursor.hasSeenAll { outflow.piece.reserve(min(bytes, StreamPace.bytesMaximum) + Self.sliceBytes) }
        outflow.addChanges(upTo: cursor.hasSeenAll ? bytes : bytes / 2)
        outflow.walk(
            upTo: outflow.piece.bytes.count + max(bytes / 2, bytes - outflow.piece.bytes.count), looks: bytes / 8)
        cursor = outflow.cursor
        return outflow.piece.bytes
    }

    private mutating func addChanges(upTo end: Int) {
        guard cursor.open.count < Self.openMaximum else { return }
        var offset = cursor.changes
        journal.visit(from: &offset) { change in
            add(change)
            return piece.bytes.count < end && cursor.open.count < Self.openMaximum
        }
        cursor.changes = offset
    }

    /// Where the key has another kind of value by now, a later change brings all of it.
    private mutating func add(_ change: ChangeJournal.Change) {
        let record = store.pointee.table.find(change.key, store.pointee.hash(change.key))?.record
        switch KeyValueChange(rawValue: change.kind) {
        case .key, nil: if let record { add(record) } else { piece.add(.nothing, change.key) }
        case .field:
            guard let record, let large = record.large else { return }
            select(record)
            let value = large.find(change.detail)?.value
            piece.add(value == nil ? .noField : .field, change.detail, value)
        case .bytes:
            guard let record, !record.form.contains(.hash), change.detail.count == 16 else { return }
            let (first, end) = change.detail.loadUnaligned(as: (Int, Int).self)
            guard (0..<record.valueBytes).contains(first), end > first else { return }
            piece.add(
                .bytes, record.key, .init(rebasing: record.value[first..<min(end, record.valueBytes)]),
                number: UInt64(first))
        case .deadline:
            if let record, !record.form.contains(.hash) {
                piece.add(.deadline, record.key, number: record.deadlineIfAny)
            }
        case .session, .sessionGroup:
            guard change.key.count == 16 else { return }
            let (number, shard) = change.key.loadUnaligned(as: (UInt64, UInt64).self)
            let names =
                change.kind == KeyValueChange.session.rawValue
                ? [KeyValueSessions.Name(shard: UInt16(clamping: shard), number: number)]
                : sessions.names(inGroup: number)
            KeyValueSessions.updates.encode(
                sessions.update(of: names, in: journal.ranges, at: store.pointee.now * 1_000)
            ).withUnsafeBytes { piece.add(.sessions, $0) }
        }
    }

    private mutating func add(_ record: KeyValueRecord) {
        if record.large != nil {
            piece.add(.nothing, record.key)
        } else if record.form.contains(.hash) {
            return piece.add(.smallHash, record.key, record.value, number: record.deadlineIfAny)
        } else {
            piece.add(
                .string, record.key, .init(rebasing: record.value.prefix(Self.sliceBytes)),
                number: journal.isPostponed(record.key) ? 0 : record.deadlineIfAny
            )
            guard record.valueBytes > Self.sliceBytes else { return }
        }
        let hash = store.pointee.hash(record.key)
        // ◆ The target has just dropped what it had of the value.
        if cursor.open.first == hash { cursor.place = 0 }
        if !cursor.open.contains(hash) { cursor.open.append(hash) }
    }

    private mutating func select(_ record: KeyValueRecord) {
        if exchange(&present, with: record.base) != record.base { piece.add(.hash, record.key) }
    }

    /// Whatever stays as it is from the stream's start to the walk's end is added at least once ◆.
    private mutating func walk(upTo end: Int, looks most: Int) {
        let store = store
        if journal.ranges.all.allSatisfy({ store.pointee.rangeSizes[$0].keys == 0 }) { cursor.walk = nil }
        var looks = 0
        // Most of a walk's time would go into cache misses.
        var ahead = store.pointee.table.scan(from: cursor.walk ?? 0, records: 8) { trm_prefetch_write($0.base) }
        repeat {
            if let hash = cursor.open.first {
                addParts(ofKeysWith: hash, upTo: end)
            } else if let start = cursor.walk {
                ahead = store.pointee.table.scan(from: ahead, records: 1) { record in
                    for line in 0..<4 { trm_prefetch_write(record.base + 64 * line) }
                }
                let next = store.pointee.table.scan(from: start, records: 1) { record in
                    if journal.covers(range: KeyRange.of(record.key)) { add(record) }
                }
                cursor.walk = next == 0 ? nil : next
            }
            looks += 1
        } while !cursor.hasSeenAll && piece.bytes.count < end && looks < most
    }

    /// The place is a field's rank, or an offset in a string. There is hardly ever more than one key with the hash.
    private mutating func addParts(ofKeysWith hash: UInt64, upTo end: Int) {
        let store = store
        var next: UInt64?
        store.pointee.table.visit(hash: hash) { record in
            guard journal.covers(range: KeyRange.of(record.key)), let own = addPart(of: record, upTo: end) else {
                return
            }
            next = min(next ?? own, own)
        }
        if next == nil { cursor.open.removeFirst() }
        cursor.place = next ?? 0
    }

    /// Returns where to go on; `nil` at the value's end.
    private mutating func addPart(of record: KeyValueRecord, upTo end: Int) -> UInt64? {
        if let large = record.large {
            select(record)
            return large.visit(from: cursor.place) { field in
                piece.add(.field, field.name, field.value)
                return piece.bytes.count < end
            }
        }
        let first = max(Self.sliceBytes, Int(clamping: cursor.place))
        guard !record.form.contains(.hash), first < record.valueBytes else { return nil }
        piece.add(
            .bytes, record.key, .init(rebasing: record.value[first...].prefix(Self.sliceBytes)), number: UInt64(first))
        return first + Self.sliceBytes < record.valueBytes ? UInt64(first + Self.sliceBytes) : nil
    }

    /// The deadlines of the large hashes, in an order that all replicas share. If pieces had them, a hash could expire at the target while
    /// the source prolongs it, and lose its fields ◆.
    static func deadlines(in ranges: KeyRanges, of store: borrowing KeyValueStore) -> [UInt8] {
        var records: [KeyValueRecord] = []
        for large in store.largeHashes.all where ranges.contains(range: large.range) {
            store.table.visit(hash: large.keyHash) {
                if $0.large === large, $0.form.contains(.expires) { records.append($0) }
            }
        }
        var piece = KeyValuePiece()
        for record in records.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            piece.add(.deadline, record.key, number: record.deadline)
        }
        return piece.bytes
    }
}

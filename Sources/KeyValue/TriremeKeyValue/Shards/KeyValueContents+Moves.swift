// How ranges leave a key-value store and enter it, during one step.
import Trireme

extension KeyValueContents {
    var canMove: Bool { true }
    var canStream: Bool { storeVersion >= KeyValueShard.queuesVersion }
    /// The store has no events.
    func announce(_ change: RangeChange) {}

    // MARK: In a stream

    private struct Rest {
        /// A piece with deadlines, and then tokens.
        let deadlines: [UInt8]
        let sessions: KeyValueSessionList
    }
    private static let rests: Wire<Rest> = TransactionCoding.wire()

    func bytes(leaving ranges: KeyRanges) -> Int { store.pointee.rangeSizes.bytes(of: ranges) }

    func checkTakes(_ stream: RangeStream) throws(TransactionRefusal) {
        // If the stream were abandoned, they would be cleared.
        guard bytes(leaving: stream.request.ranges) == 0 else { throw .occupied }
        guard stream.bytes <= store.pointee.room else {
            throw .noRoom(neededBytes: stream.bytes, freeBytes: store.pointee.room)
        }
    }

    var hasLeanStreams: Bool { storeVersion >= KeyValueShard.leanStreamsVersion }
    func beginLean(_ stream: RangeStream, isSource: Bool) {
        // ◆ Guests of an earlier stream may lack replies in these ranges.
        guard isSource else { return sessions.insert(.init(), with: stream.request.ranges, at: now) }
        for group in sessions.groupNumbers { store.pointee.journal?.note(sessionGroup: group) }
    }
    func follow(_ journal: ChangeJournal?, hiding hidden: KeyRanges) {
        store.pointee.journal = journal
        store.pointee.rangeSizes.hide(hidden)
    }

    func apply(_ piece: [UInt8], of stream: RangeStream) throws(TransactionRefusal) {
        let inflow = KeyValueInflow(
            store: store, ranges: stream.request.ranges, sessions: stream.isLean ? sessions : nil)
        guard inflow.apply(piece) else { throw .unfitContents }
        guard store.pointee.usedBytes > store.pointee.limits.memoryBytes else { return }
        let own = bytes(leaving: stream.request.ranges)
        throw .noRoom(
            neededBytes: max(own, stream.bytes),
            freeBytes: max(0, store.pointee.limits.memoryBytes - store.pointee.usedBytes + own))
    }

    func exportRest(of stream: RangeStream) -> [UInt8] {
        let ranges = stream.request.ranges
        let rest = Rest(
            deadlines: KeyValueOutflow.deadlines(in: ranges, of: store.pointee) + store.pointee.watches.export(ranges),
            sessions: stream.isLean ? .init() : sessions.export(ranges, at: now))
        return rest.deadlines.isEmpty && rest.sessions.isEmpty ? [] : Self.rests.encode(rest)
    }
    func accepts(rest: [UInt8]) -> Bool {
        rest.isEmpty || (try? Self.rests.decode(rest))?.sessions.isWellFormed == true
    }
    /// The replies stay, so the shard still answers retries itself.
    func removeRest(of ranges: KeyRanges) {}

    func insert(rest bytes: [UInt8], of stream: RangeStream, sourceTime: UInt64) {
        let ranges = stream.request.ranges
        let inflow = KeyValueInflow(store: store, ranges: ranges)
        let rest = try? Self.rests.decode(bytes)
        _ = inflow.apply(rest?.deadlines ?? [])
        if hasTokens { store.pointee.watches.replace(ranges, from: rest?.deadlines ?? []) }
        if !stream.isLean { sessions.insert(rest?.sessions ?? .init(), with: ranges, at: now) }
        // ◆ An earlier survey lacks the keys that have come.
        index.reset()
        // ◆ A read at the source may have found them expired.
        if sourceTime / 1_000 > store.pointee.now { inflow.removeExpired(before: sourceTime / 1_000) }
    }

    func clear(_ ranges: KeyRanges, from place: UInt64) -> (left: KeyRanges, next: UInt64) {
        KeyValueInflow(store: store, ranges: ranges).clear(from: place)
    }

    // MARK: All at once, as before version 6

    func survey(_ ranges: KeyRanges) { index.advance(for: ranges, in: store.pointee) }

    /// The contents are the snapshot of a store that has only these keys.
    func export(_ ranges: KeyRanges, bytesMaximum: Int) throws(TransactionRefusal) -> [UInt8] {
        guard !sessions.hasGuestReplies(in: ranges, at: now) else { throw .immovable }
        let records = index.records(of: ranges, in: store.pointee)
        // It may be less than the snapshot takes, and is never more.
        let least = records.reduce(0) { $0 + $1.bytesInSnapshots + ($1.large?.usedBytes ?? 0) / 8 }
        guard least <= bytesMaximum else { throw .tooLarge }
        var writer = SnapshotWriter(capacity: least + 8 * records.count + 4_096, limitBytes: bytesMaximum)
        do { try store.pointee.snapshot(of: records, to: &writer) } catch { throw .tooLarge }
        return writer.bytes
    }

    private func staged(_ contents: [UInt8]) -> KeyValueStore? {
        var staged = KeyValueStore(limits: store.pointee.limits)
        do {
            try contents.withUnsafeBytes { bytes in
                var reader = SnapshotReader(bytes, version: version)
                try staged.restore(from: &reader)
            }
        } catch { return nil }
        return staged
    }

    func accepts(_ contents: [UInt8]) -> Bool {
        guard staged(contents) != nil else { return false }
        return true
    }

    func remove(_ ranges: KeyRanges) {
        // A removal leaves the other records where they are.
        for record in index.records(of: ranges, in: store.pointee) {
            let hash = store.pointee.hash(record.key)
            if let place = store.pointee.table.find(record.key, hash) { store.pointee.remove(place, hash) }
        }
        index.drop(ranges)
    }

    func insert(_ contents: [UInt8], of ranges: KeyRanges, sourceTime: UInt64) {
        sessions.insert(.init(), with: ranges, at: now)
        store.pointee.watches.replace(ranges, from: [])
        guard let staged = staged(contents) else { return }
        staged.table.visitAll { record in
            // ◆ A read at the source may have found it expired.
            guard !record.isExpired(sourceTime / 1_000) else { return }
            if index.isActive { index.note(record.key, in: store.pointee) }
            store.pointee.copy(record)
        }
    }
}

extension KeyValueStore {
    /// No string is in blocks there, since some members of the target may not know that form ◆.
    fileprivate func snapshot(of records: [KeyValueRecord], to writer: inout SnapshotWriter)
        throws(SnapshotError)
    {
        try writer.write(Self.newestFormat)
        try writer.write(UInt64(records.count))
        try writer.write(
            Self.digest(sum: records.reduce(0) { $0 &+ digestWithoutBlocks(of: $1) }, count: records.count))
        try writer.write(UInt32(0))
        for (number, record) in records.enumerated() {
            func write(_ bytes: UnsafeRawBufferPointer) throws(SnapshotError) { try writer.write(bytes) }
            guard let large = record.large else {
                try KeyValueElement.emit(record, without: .inBlocks, write)
                continue
            }
            var fields: [KeyValueField] = []
            large.visitAll { fields.append($0) }
            fields.sort { $0.rank != $1.rank ? $0.rank < $1.rank : $0.name.lexicographicallyPrecedes($1.name) }
            try KeyValueElement.emit(record, number: UInt64(number), fields: fields.count, write)
            for field in fields { try KeyValueElement.emit(field, number: UInt64(number), write) }
        }
    }

    private func digestWithoutBlocks(of record: KeyValueRecord) -> UInt64 {
        guard record.form.contains(.inBlocks) else { return record.digest }
        let hash: UInt64 = hash(record.key)
        return KeyValueStringDigest.of(record.value, hash, []) &+ Self.digest(ofDeadline: record.deadlineIfAny, hash)
    }

    /// Stores a copy of another store's record.
    fileprivate mutating func copy(_ record: KeyValueRecord) {
        let hash = hash(record.key)
        if let place = table.find(record.key, hash) { remove(place, hash) }
        guard let large = record.large else {
            return store(
                record.key, hash, record.value, nil, deadline: record.deadlineIfAny, isHash: record.form.contains(.hash)
            )
        }
        let copy = KeyValueLargeHash(in: fieldMemory)
        large.visitAll { _ = copy.set($0.name, $0.value) { _, _ in } }
        _ = create(record.key, hash, copy, deadline: record.deadlineIfAny)
    }
}

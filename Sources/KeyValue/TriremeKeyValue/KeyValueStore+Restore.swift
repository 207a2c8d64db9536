// Restores the key-value store from a snapshot, piece by piece.
import Trireme

extension KeyValueStore {
    package mutating func restore(from reader: inout SnapshotReader) throws {
        try beginRestore()
        try continueRestore(from: &reader)
        guard reader.leftBytes == 0 else {
            throw SnapshotError.malformed("\(reader.leftBytes) bytes are left over")
        }
        try endRestore()
    }

    package mutating func beginRestore() throws {
        endSnapshot()
        removeAll()
        cursor.forgetMarks()
        (restoring, watches) = (KeyValueRestore(), KeyValueWatches())
    }
    package mutating func continueRestore(from reader: inout SnapshotReader) throws {
        // As fast as the new state comes, so that both together take no more than one.
        if !waste.isEmpty { waste.release() }
        guard try restoring.hasHeader || readHeader(&reader) else { return }
        while restoring.left > 0 || !restoring.openHashes.isEmpty, let sizes = reader.peek(UInt64.self) {
            let (keyBytes, word) = (Int(sizes & 0xFFFF_FFFF), UInt32(sizes >> 32))
            let isField = restoring.format >= 3 && word & KeyValueElement.fieldBit != 0
            let isRead =
                try isField
                ? readField(&reader, nameBytes: keyBytes, valueBytes: Int(word ^ KeyValueElement.fieldBit))
                : readRecord(&reader, keyBytes: keyBytes, word: word)
            guard isRead else { return }
        }
    }

    /// Like the two readers after it, this returns false and reads nothing where the piece ends too early.
    private mutating func readHeader(_ reader: inout SnapshotReader) throws -> Bool {
        var bytes = reader.peek(UInt32.self) == 3 ? 24 : 20
        if bytes == 24, reader.leftBytes >= bytes {
            let flags = reader.unread.loadUnaligned(fromByteOffset: 20, as: UInt32.self)
            if flags & 2 != 0 { bytes += KeyValueQuota.bytesInSnapshots }
            if flags & 4 != 0 { bytes += KeyValueWatches.bytesInSnapshot(reader.unread, at: bytes) }
        }
        guard reader.leftBytes >= bytes || reader.isLast else { return false }
        let format = try reader.read(UInt32.self)
        guard (1...Self.newestFormat).contains(format) else {
            throw SnapshotError.malformed("format \(format); this binary reads \(Self.newestFormat) at most")
        }
        restoring.format = format
        restoring.left = try reader.read(UInt64.self)
        restoring.digest = try reader.read(UInt64.self)
        let flags = try format >= 3 ? reader.read(UInt32.self) : 0
        guard flags <= 7 else { throw SnapshotError.malformed("flags that this binary does not know") }
        hasTimer = flags & 1 != 0
        use(flags & 2 == 0 ? KeyValueQuota() : try KeyValueQuota(from: &reader))
        if flags & 4 != 0 { restoring.watches = try KeyValueWatches(from: &reader) }
        restoring.hasHeader = true
        return true
    }

    private mutating func readRecord(_ reader: inout SnapshotReader, keyBytes: Int, word: UInt32) throws -> Bool {
        let known: KeyValueForm = restoring.format < 2 ? [] : restoring.format < 3 ? [.hash, .expires] : .all
        guard let (valueBytes, form) = KeyValueRecord.value(word), known.isSuperset(of: form),
            !form.contains([.hash, .inBlocks]),
            !form.contains(.large) || form.contains(.hash) && valueBytes == KeyValueElement.largeValueBytes
        else { throw SnapshotError.malformed("a value of a form that this binary does not know") }
        guard restoring.left > 0 else { throw SnapshotError.malformed("more keys than it names") }
        // Version 2 lets a hash pass the limit, by an HSET that names a field twice.
        let fits =
            form.contains(.hash)
            ? KeyValueRecord.sizeClass(keyBytes, valueBytes, form) < KeyValueArena.classes
            : valueBytes <= limits.valueBytes(version: restoring.format < 3 ? 3 : 4)
        guard keyBytes <= limits.keyBytes, fits else {
            throw SnapshotError.malformed("a key of \(keyBytes) or value of \(valueBytes) bytes is over the limit")
        }
        let bytes = KeyValueRecord.bytesInSnapshots(keyBytes, valueBytes, form)
        guard reader.leftBytes >= 8 + bytes else { return false }
        _ = try reader.read(UInt64.self)
        let record = try reader.read(bytes: bytes)
        try record.withUnsafeBytes { try insert($0, keyBytes: keyBytes, valueBytes: valueBytes, form) }
        restoring.left -= 1
        return true
    }

    private mutating func readField(_ reader: inout SnapshotReader, nameBytes: Int, valueBytes: Int) throws -> Bool {
        // A field of version 2 may be as long as its record, whatever the limit.
        guard max(nameBytes, valueBytes) <= max(limits.valueBytes(version: 4), 2 << 20) else {
            throw SnapshotError.malformed("a field of \(nameBytes) or value of \(valueBytes) bytes is over the limit")
        }
        guard reader.leftBytes >= 16 + nameBytes + valueBytes else { return false }
        _ = try reader.read(UInt64.self)
        let number = try reader.read(UInt64.self)
        guard let (record, left) = restoring.openHashes[number], let large = record.large else {
            throw SnapshotError.malformed("a field that belongs to no hash")
        }
        let field = try reader.read(bytes: nameBytes + valueBytes)
        let isNew = field.withUnsafeBytes {
            setField(.init(rebasing: $0[..<nameBytes]), .init(rebasing: $0[nameBytes...]), of: large, record)
        }
        guard isNew else { throw SnapshotError.malformed("a field occurs twice") }
        restoring.openHashes[number] = left > 1 ? (record, left - 1) : nil
        return true
    }

    private mutating func insert(
        _ record: UnsafeRawBufferPointer, keyBytes: Int, valueBytes: Int, _ form: KeyValueForm
    ) throws {
        let key = UnsafeRawBufferPointer(rebasing: record[..<keyBytes])
        let value = UnsafeRawBufferPointer(rebasing: record[keyBytes..<keyBytes + valueBytes])
        let hash = hash(key)
        guard table.find(key, hash) == nil else { throw SnapshotError.malformed("a key stands twice") }
        guard !form.contains(.hash) || form.contains(.large) || KeyValueFields(value).isWhole else {
            throw SnapshotError.malformed("a hash whose fields do not fill it")
        }
        let deadline =
            form.contains(.expires)
            ? UInt64(littleEndian: record.loadUnaligned(fromByteOffset: keyBytes + valueBytes, as: UInt64.self)) : 0
        guard deadline != 0 || !form.contains(.expires) else { throw SnapshotError.malformed("a deadline of 0") }
        guard form.contains(.large) else {
            return store(key, hash, value, nil, deadline: deadline, form)
        }
        let number = UInt64(bitPattern: KeyValueCommand.number(value))
        let fields = UInt64(bitPattern: KeyValueCommand.number(value, at: 8))
        guard fields > 0, restoring.openHashes[number] == nil else {
            throw SnapshotError.malformed("a hash without fields, or with the number of another one")
        }
        restoring.openHashes[number] = (
            create(key, hash, KeyValueLargeHash(in: fieldMemory), deadline: deadline), fields
        )
    }
    package mutating func endRestore() throws {
        guard restoring.hasHeader, restoring.left == 0, restoring.openHashes.isEmpty else {
            throw SnapshotError.truncated(neededBytes: 8, leftBytes: 0)
        }
        watches = exchange(&restoring.watches, with: KeyValueWatches())
        guard digest == restoring.digest else {
            throw SnapshotError.malformed("its keys and values do not have the digest that it names")
        }
        tellFigures()
    }
}

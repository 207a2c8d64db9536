// Snapshots of the key-value store: written and read in pieces, while commands go on.
import Trireme

package struct DamagedMemory: Error, CustomStringConvertible {
    package let description =
        "a key or a value has changed in memory without a command; test this machine's memory. The disk has the right state, "
        + "so a restart repairs it"
}

extension KeyValueStore {
    /// Format 2 has forms and deadlines. It is written once version 2 of the state machine is in force, which alone has any.
    private static let formats: ClosedRange<UInt32> = 1...2

    /// A record is about to change: if a snapshot still has to write it, its present image is set aside. One comparison while no
    /// snapshot runs.
    @inline(__always)
    mutating func preserve(_ record: KeyValueRecord) {
        if cursor.isActive, record.mark != cursor.mark { cursor.setAside(record, isIntact: isIntact(record)) }
    }

    /// Memory that has changed by itself must not get into a snapshot: no replica could restore that one.
    @inline(never)
    private func isIntact(_ record: KeyValueRecord) -> Bool {
        let key = UnsafeRawBufferPointer(start: record.keyStart, count: record.keyBytes)
        guard !record.form.contains(.hash) || KeyValueFields(record.value).isWhole else { return false }
        return record.digest == Self.digest(of: record, hash(key))
    }

    private func header(to writer: inout SnapshotWriter) throws {
        try writer.write(writer.version < 2 ? Self.formats.lowerBound : Self.formats.upperBound)
        try writer.write(UInt64(table.count))
        try writer.write(digest)
    }
    private func write(_ record: KeyValueRecord, to writer: inout SnapshotWriter) throws {
        guard isIntact(record) else { throw DamagedMemory() }
        try writer.write(UInt32(record.keyBytes))
        try writer.write(record.valueWord)
        try writer.write(UnsafeRawBufferPointer(start: record.keyStart, count: record.bytesInSnapshots))
    }

    /// Format, number of keys and digest, then each key and value behind their lengths, and its deadline if it has one.
    package func snapshot(to writer: inout SnapshotWriter) throws {
        try header(to: &writer)
        try table.visitAll { try write($0, to: &writer) }
    }

    package mutating func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress {
        if !cursor.begin() {
            let mark = cursor.mark
            table.visitAll { $0.mark = mark }
            _ = cursor.begin()
        }
        table.beginWalk()
        try header(to: &writer)
        return .unfinished
    }

    package mutating func continueSnapshot(
        to writer: inout SnapshotWriter, budgetBytes: Int
    ) throws -> SnapshotProgress {
        if !waste.isEmpty { waste.release() }
        guard !cursor.hasDamagedImage else { throw DamagedMemory() }
        let start = writer.byteCount
        try cursor.takeImages(budgetBytes) { try writer.write($0) }
        let mark = cursor.mark
        // Many that were written as images in a row take time, too.
        var looks = budgetBytes / 16 + 1
        while writer.byteCount - start < budgetBytes, looks > 0 {
            guard let record = cursor.frozen?.table.nextOfWalk() ?? (cursor.frozen == nil ? table.nextOfWalk() : nil)
            else {
                guard cursor.imageBytes == 0 else { return .unfinished }
                finishSnapshot(isWhole: true)
                return .finished
            }
            looks -= 1
            guard record.mark != mark else { continue }
            try write(record, to: &writer)
            record.mark = mark
        }
        return .unfinished
    }
    package mutating func endSnapshot() { if cursor.isActive { finishSnapshot(isWhole: false) } }
    private mutating func finishSnapshot(isWhole: Bool) {
        table.endWalk()
        cursor.end(isWhole: isWhole, &waste)
    }
    package var snapshotBacklogBytes: Int { cursor.imageBytes }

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
        restoring = KeyValueRestore()
    }
    package mutating func continueRestore(from reader: inout SnapshotReader) throws {
        // As fast as the new state comes, so that both together take no more than one.
        if !waste.isEmpty { waste.release() }
        if !restoring.hasHeader {
            guard reader.leftBytes >= 20 || reader.isLast else { return }
            let format = try reader.read(UInt32.self)
            guard Self.formats.contains(format) else {
                throw SnapshotError.malformed("format \(format); this binary reads \(Self.formats.upperBound) at most")
            }
            restoring.format = format
            restoring.left = try reader.read(UInt64.self)
            restoring.digest = try reader.read(UInt64.self)
            restoring.hasHeader = true
        }
        while restoring.left > 0 {
            guard let sizes = reader.peek(UInt64.self) else { break }
            let (keyBytes, word) = (Int(sizes & 0xFFFF_FFFF), UInt32(sizes >> 32))
            guard let (valueBytes, form) = KeyValueRecord.value(word), form.isEmpty || restoring.format > 1 else {
                throw SnapshotError.malformed("a value of a form that this binary does not know")
            }
            // Version 2 lets a hash pass the limit, by an HSET that names a field twice.
            let fits =
                form.contains(.hash)
                ? KeyValueRecord.sizeClass(keyBytes, valueBytes, form) < KeyValueArena.classes
                : valueBytes <= limits.valueBytes(version: KeyValueLimits.newestVersion)
            guard keyBytes <= limits.keyBytes, fits else {
                throw SnapshotError.malformed("a key of \(keyBytes) or value of \(valueBytes) bytes is over the limit")
            }
            let bytes = KeyValueRecord.bytesInSnapshots(keyBytes, valueBytes, form)
            guard reader.leftBytes >= 8 + bytes else { break }
            _ = try reader.read(UInt64.self)
            let record = try reader.read(bytes: bytes)
            try record.withUnsafeBytes { try insert($0, keyBytes: keyBytes, valueBytes: valueBytes, form) }
            restoring.left -= 1
        }
    }
    private mutating func insert(
        _ record: UnsafeRawBufferPointer, keyBytes: Int, valueBytes: Int, _ form: KeyValueForm
    ) throws {
        let key = UnsafeRawBufferPointer(rebasing: record[..<keyBytes])
        let value = UnsafeRawBufferPointer(rebasing: record[keyBytes..<keyBytes + valueBytes])
        let hash = hash(key)
        guard table.find(key, hash) == nil else { throw SnapshotError.malformed("a key stands twice") }
        guard !form.contains(.hash) || KeyValueFields(value).isWhole else {
            throw SnapshotError.malformed("a hash whose fields do not fill it")
        }
        let deadline =
            form.contains(.expires)
            ? UInt64(littleEndian: record.loadUnaligned(fromByteOffset: keyBytes + valueBytes, as: UInt64.self)) : 0
        guard deadline != 0 || !form.contains(.expires) else { throw SnapshotError.malformed("a deadline of 0") }
        store(key, hash, value, nil, deadline: deadline, isHash: form.contains(.hash))
    }
    package mutating func endRestore() throws {
        guard restoring.hasHeader, restoring.left == 0 else {
            throw SnapshotError.truncated(neededBytes: 8, leftBytes: 0)
        }
        guard digest == restoring.digest else {
            throw SnapshotError.malformed("its keys and values do not have the digest that it names")
        }
    }
}

// Snapshots of the key-value store: written in pieces, while commands go on.
import Trireme

package struct DamagedMemory: Error, CustomStringConvertible {
    package let description =
        "a key or a value has changed in memory without a command; test this machine's memory. The disk has the right state, "
        + "so a restart repairs it"
}

extension KeyValueStore {
    /// Format 2 has forms and deadlines. It is written once version 2 of the state machine is in force, which alone has any.
    /// Format 3 has large hashes and the timer's flag, and belongs to version 4 in the same way. A second flag says that limits follow,
    /// and a third one that watched keys follow.
    static let newestFormat: UInt32 = 3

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
        guard !record.form.contains(.hash) || record.form.contains(.large) || KeyValueFields(record.value).isWhole
        else { return false }
        return record.digest == Self.digest(of: record, hash(key))
    }

    private func header(to writer: inout SnapshotWriter) throws {
        let format: UInt32 = writer.version < 2 ? 1 : writer.version < 4 ? 2 : 3
        try writer.write(format)
        try writer.write(UInt64(table.count))
        try writer.write(digest)
        guard format >= 3 else { return }
        try writer.write(UInt32((hasTimer ? 1 : 0) | (quota.lowest == nil ? 0 : 2) | (watches.wasUsed ? 4 : 0)))
        if quota.lowest != nil { try quota.write(to: &writer) }
        if watches.wasUsed { try watches.write(to: &writer) }
    }

    /// Format, number of keys and digest, then each key and value behind their lengths, and its deadline if it has one.
    package func snapshot(to writer: inout SnapshotWriter) throws {
        try header(to: &writer)
        var number: UInt64 = 0
        try table.visitAll { record in
            guard isIntact(record) else { throw DamagedMemory() }
            guard let large = record.large else { return try KeyValueElement.emit(record) { try writer.write($0) } }
            try KeyValueElement.emit(record, number: number, fields: large.count) { try writer.write($0) }
            try large.visitAll { field in
                guard large.isIntact(field) else { throw DamagedMemory() }
                try KeyValueElement.emit(field, number: number) { try writer.write($0) }
            }
            number += 1
        }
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
            guard !cursor.hasOpenHashes else {
                try cursor.writeFields(to: &writer, endBytes: start + budgetBytes, looks: &looks, &waste)
                continue
            }
            guard let record = cursor.frozen?.table.nextOfWalk() ?? (cursor.frozen == nil ? table.nextOfWalk() : nil)
            else {
                guard cursor.imageBytes == 0 else { return .unfinished }
                finishSnapshot(isWhole: true)
                return .finished
            }
            looks -= 1
            guard record.mark != mark else { continue }
            guard isIntact(record) else { throw DamagedMemory() }
            if let large = record.large {
                try KeyValueElement.emit(record, number: cursor.open(large), fields: large.count) {
                    try writer.write($0)
                }
            } else {
                try KeyValueElement.emit(record) { try writer.write($0) }
            }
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
}

// A snapshot of a store that goes on changing: a walk through the table, and the old images of what changed ahead of it.
import Trireme

/// Every record bears a mark. While a snapshot runs those with its mark have gone into it, or came after it began; the others
/// still have to. Between snapshots all records bear the last one's mark, or an earlier one's that was given up.
struct KeyValueCursor: ~Copyable {
    private(set) var isActive = false
    /// The mark of this snapshot, or of the last one: what new records get.
    private(set) var mark: UInt16 = 0
    /// Snapshots given up in a row: their marks are still about.
    private(set) var givenUp = 0
    /// The table to walk through where it is no longer the store's own.
    private(set) var frozen: FrozenStore?
    /// Old images, as they stand in the snapshot, oldest first.
    private(set) var images = KeyValueImages()
    var imageBytes: Int { images.count }
    /// Large hashes whose records are in the snapshot and whose fields are not all there, each with the rank to go on with.
    private var openHashes: [(hash: KeyValueLargeHash, rank: UInt64)] = []
    private var nextNumber: UInt64 = 0
    var hasOpenHashes: Bool { !openHashes.isEmpty }
    /// A record did not have its digest when it was set aside.
    private(set) var hasDamagedImage = false
    /// Most snapshots given up in a row, at one a second nine hours of a full disk: after them all records are visited at once.
    static let givenUpMaximum = 32_000

    init() {}

    /// - Returns: false where marks of snapshots that were given up fill the range: the caller sets all records to ``mark`` first.
    mutating func begin() -> Bool {
        guard givenUp < Self.givenUpMaximum else {
            givenUp = 0
            return false
        }
        (isActive, hasDamagedImage, nextNumber) = (true, false, 0)
        mark = (mark &+ 1) & KeyValueRecord.markMaximum
        return true
    }
    /// What was kept goes to `waste`, which gives it back bit by bit.
    mutating func end(isWhole: Bool, _ waste: inout KeyValueWaste) {
        givenUp = isWhole ? 0 : givenUp + 1
        isActive = false
        while hasOpenHashes { closeLastHash(isWhole: false, &waste) }
        if let frozen { waste.add(frozen) }
        frozen = nil
        waste.take(&images)
    }
    /// Nothing bears a mark any more.
    mutating func forgetMarks() { givenUp = 0 }

    /// The walk goes on in what the store was.
    mutating func freeze(_ store: FrozenStore) { frozen = store }

    mutating func setAside(_ record: KeyValueRecord, isIntact: Bool) {
        if !isIntact { hasDamagedImage = true }
        record.mark = mark
        guard let large = record.large else { return KeyValueElement.emit(record) { images.append($0) } }
        // Only the record: the walk still finds the fields.
        KeyValueElement.emit(record, number: open(large), fields: large.count) { images.append($0) }
    }
    mutating func setAside(_ field: KeyValueField, of large: KeyValueLargeHash, number: UInt64) {
        if !large.isIntact(field) { hasDamagedImage = true }
        KeyValueElement.emit(field, number: number) { images.append($0) }
    }

    /// The record of a large hash goes into the snapshot now. Returns the number by which its fields name it.
    mutating func open(_ large: KeyValueLargeHash) -> UInt64 {
        defer { nextNumber += 1 }
        large.beginSnapshot(number: nextNumber)
        openHashes.append((large, 0))
        return nextNumber
    }
    /// Writes fields of one open hash, until the writer has `endBytes` or the looks are used up.
    mutating func writeFields(
        to writer: inout SnapshotWriter, endBytes: Int, looks: inout Int, _ waste: inout KeyValueWaste
    ) throws {
        guard let (large, rank) = openHashes.last, let number = large.snapshotNumber else { return }
        let next = try large.visit(from: rank) { field in
            looks -= 1
            if large.markWritten(field) {
                guard large.isIntact(field) else { throw DamagedMemory() }
                try KeyValueElement.emit(field, number: number) { try writer.write($0) }
            }
            return writer.byteCount < endBytes && looks > 0
        }
        if let next { openHashes[openHashes.count - 1].rank = next } else { closeLastHash(isWhole: true, &waste) }
    }
    private mutating func closeLastHash(isWhole: Bool, _ waste: inout KeyValueWaste) {
        let large = openHashes.removeLast().hash
        large.endSnapshot(isWhole: isWhole)
        if large.place == nil { waste.add(large) }
    }

    /// Hands out up to `limit` bytes of images.
    mutating func takeImages(_ limit: Int, _ body: (UnsafeRawBufferPointer) throws -> Void) throws {
        try images.take(limit, body)
    }
}

/// How far a restore has come.
struct KeyValueRestore {
    var hasHeader = false
    var format: UInt32 = 1
    var left: UInt64 = 0
    var digest: UInt64 = 0
    /// The store gets them at the end, since each restored key would count as a write.
    var watches: KeyValueWatches = KeyValueWatches()
    /// Large hashes that still lack fields, by their numbers in the snapshot.
    var openHashes: [UInt64: (record: KeyValueRecord, left: UInt64)] = [:]
}

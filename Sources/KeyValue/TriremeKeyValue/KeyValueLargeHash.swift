// A hash that has outgrown its record, from version 4 on. The record only points here.

/// Fields with an index: finding, setting or removing one costs the same however many there are.
///
/// The fields depend neither on the key nor on the store, so RENAME only hands the object over.
final class KeyValueLargeHash {
    private static var seed: UInt64 { 0x4649_454C_4453_5631 }

    /// The hash and the range of its present key.
    @exclusivity(unchecked) fileprivate(set) var keyHash: UInt64 = 0
    @exclusivity(unchecked) fileprivate(set) var range: Int = 0
    @exclusivity(unchecked) private var index: KeyValueFieldIndex
    /// The sum of the fields' digests.
    @exclusivity(unchecked) private var sum: UInt64 = 0
    /// Depends on the fields alone, so that replicas refuse alike.
    @exclusivity(unchecked) private(set) var usedBytes = 256
    /// The longest name and value that it has had. It differs between replicas.
    @exclusivity(unchecked) private var longestField: Int = 0
    /// Its place in ``KeyValueLargeHashes``; `nil` once its key is gone.
    fileprivate(set) var place: Int?
    /// Its number in the running snapshot, while that has fields of it to write.
    @exclusivity(unchecked) private(set) var snapshotNumber: UInt64?
    /// Fields with this mark are in the running snapshot, or came after it began. Each snapshot has another mark.
    @exclusivity(unchecked) private var mark: UInt16 = 0
    /// Snapshots that were given up in a row. Some fields still have their marks.
    private var givenUp = 0

    init(in memory: KeyValueFieldMemory) { index = KeyValueFieldIndex(in: memory) }

    var memory: KeyValueFieldMemory { index.memory }
    var count: Int { index.count }
    typealias Sizes = (field: Int, whole: Int)
    var sizes: Sizes { (longestField, usedBytes) }
    /// Its part of the state's digest under a key.
    func digest(_ keyHash: UInt64) -> UInt64 {
        withUnsafeBytes(of: sum.littleEndian) { KeyValueHash.hash($0, seed: keyHash &+ 2) }
    }

    private func hash(_ name: UnsafeRawBufferPointer) -> (seed: UInt64, rank: UInt64) {
        let seed = KeyValueHash.hash(name, seed: Self.seed)
        return (seed, seed >> (64 - KeyValueField.rankBits))
    }
    func find(_ name: UnsafeRawBufferPointer) -> KeyValueField? { index.find(name, rank: hash(name).rank).field }

    /// Returns whether the field is new.
    ///
    /// - Parameter setAside: gets the old field first if the running snapshot lacks it, and the hash's number there.
    func set(
        _ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, setAside: (KeyValueField, UInt64) -> Void
    ) -> Bool {
        let (seed, rank) = hash(name)
        let place = index.find(name, rank: rank)
        if let old = place.field { subtract(old, setAside) }
        let field: KeyValueField
        if let old = place.field, old.value.count == value.count {
            field = old
        } else {
            field = KeyValueField(name: name, valueBytes: value.count, rank: rank, in: memory)
            index.put(field, at: place)
        }
        UnsafeMutableRawBufferPointer(mutating: field.value).copyMemory(from: value)
        field.mark = mark
        field.digest = KeyValueHash.hash(value, seed: seed)
        sum &+= field.digest
        usedBytes += field.cost
        longestField = max(longestField, name.count + value.count)
        return place.field == nil
    }
    /// Returns whether the field was there.
    func remove(_ name: UnsafeRawBufferPointer, setAside: (KeyValueField, UInt64) -> Void) -> Bool {
        let place = index.find(name, rank: hash(name).rank)
        guard let old = place.field else { return false }
        subtract(old, setAside)
        index.remove(at: place)
        return true
    }
    private func subtract(_ field: KeyValueField, _ setAside: (KeyValueField, UInt64) -> Void) {
        if let snapshotNumber, field.mark != mark { setAside(field, snapshotNumber) }
        sum &-= field.digest
        usedBytes -= field.cost
    }

    /// From now on the running snapshot lacks all fields.
    func beginSnapshot(number: UInt64) {
        if givenUp >= KeyValueCursor.givenUpMaximum {
            visitAll { $0.mark = mark }
            givenUp = 0
        }
        mark &+= 1
        snapshotNumber = number
    }
    /// Returns whether the snapshot lacked a field. From now on it counts as written.
    func markWritten(_ field: KeyValueField) -> Bool {
        defer { field.mark = mark }
        return field.mark != mark
    }
    func endSnapshot(isWhole: Bool) {
        givenUp = isWhole ? 0 : givenUp + 1
        snapshotNumber = nil
    }

    /// Whether a field still has its digest.
    func isIntact(_ field: KeyValueField) -> Bool {
        field.digest == KeyValueHash.hash(field.value, seed: hash(field.name).seed)
    }

    /// As ``KeyValueFieldIndex/visit(from:_:)``.
    func visit<E>(from rank: UInt64, _ body: (KeyValueField) throws(E) -> Bool) throws(E) -> UInt64? {
        try index.visit(from: rank, body)
    }
    func visitAll<E>(_ body: (KeyValueField) throws(E) -> Void) throws(E) {
        _ = try index.visit(from: 0) { (field) throws(E) in
            try body(field)
            return true
        }
    }
    fileprivate func moveFields(from rank: UInt64) -> UInt64? { index.moveFields(from: rank) }
    /// As ``KeyValueFieldIndex/release(_:)``.
    func release(_ fields: Int) -> Bool { index.release(fields) }
}

/// Keeps a store's large hashes alive, because a record's pointer does not.
struct KeyValueLargeHashes {
    private(set) var all: [KeyValueLargeHash] = []
    /// The hashes whose fields are still to move, and how far the last of them is. A removal only puts a later hash among them.
    private var walk: (left: Int, rank: UInt64) = (0, 0)
    /// Where its hashes have their fields, which after a RENAME may be another partition's memory, and the walks that those have asked for.
    private var memories: [KeyValueFieldMemory] = []
    private var walks: Int = 0

    private mutating func isWalkDue(_ own: KeyValueFieldMemory) -> Bool {
        let asked = memories.reduce(own.review()) { $0 + $1.review() }
        return exchange(&walks, with: asked) != asked
    }

    /// Takes one step of moving fields, if that pays. Returns whether it did.
    mutating func tidy(_ memory: KeyValueFieldMemory) -> Bool {
        if walk.left > all.count || walk.left == 0 && isWalkDue(memory) { walk = (all.count, 0) }
        guard walk.left > 0 else { return false }
        walk = all[walk.left - 1].moveFields(from: walk.rank).map { (walk.left, $0) } ?? (walk.left - 1, 0)
        return true
    }

    mutating func add(_ hash: KeyValueLargeHash, keyHash: UInt64, range: Int) {
        (hash.keyHash, hash.range) = (keyHash, range)
        hash.place = all.count
        all.append(hash)
        if !memories.contains(where: { $0 === hash.memory }) { memories.append(hash.memory) }
    }
    mutating func remove(_ hash: KeyValueLargeHash) {
        guard let place = hash.place else { preconditionFailure("a large hash was removed twice") }
        all.swapAt(place, all.count - 1)
        all[place].place = place
        all.removeLast().place = nil
    }
}

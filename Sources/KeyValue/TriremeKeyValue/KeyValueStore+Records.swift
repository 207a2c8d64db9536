// How records come, change and go.
import Trireme

extension KeyValueStore {
    /// The record of a key, for a command that changes nothing.
    @inline(__always)
    func find(_ key: UnsafeRawBufferPointer, _ hash: UInt64) -> KeyValueTable.Place? {
        guard let place = table.find(key, hash) else { return nil }
        guard place.record.form.contains(.expires) else { return place }
        guard place.record.deadline >= now else { return nil }
        moment.holds(through: place.record.deadline)
        return place
    }
    /// The same for one that may change it: what has expired goes first.
    @inline(__always)
    mutating func findToChange(_ key: UnsafeRawBufferPointer, _ hash: UInt64) -> KeyValueTable.Place? {
        guard let place = table.find(key, hash) else { return nil }
        guard place.record.isExpired(now) else { return place }
        remove(place, hash)
        return nil
    }

    /// Memory that is counted for a record: its piece, a slot with its share of empty ones, and a place among the deadlines.
    static func cost(_ keyBytes: Int, _ valueBytes: Int, _ form: KeyValueForm = []) -> Int {
        KeyValueArena.pieceBytes(KeyValueRecord.sizeClass(keyBytes, valueBytes, form)) + 32
            + (form.contains(.expires) ? 32 : 0)
    }
    static func cost(_ record: KeyValueRecord) -> Int { cost(record.keyBytes, record.valueBytes, record.form) }

    /// Whether a value of this size may be stored under the key. If not, that is the reply.
    @inline(__always)
    func admit(
        _ key: UnsafeRawBufferPointer, _ valueBytes: Int, _ place: KeyValueTable.Place?, _ replies: inout ReplyWriter
    ) -> Bool {
        guard key.count <= limits.keyBytes, valueBytes <= valueBytesMaximum else {
            refuseSize(key.count, &replies)
            return false
        }
        if limits.memoryBytes == .max { return true }
        let old = place.map { Self.cost($0.record) } ?? 0
        if Self.cost(key.count, valueBytes) - old <= room { return true }
        replies.append(KeyValueError.outOfMemory)
        return false
    }

    /// From version 4 on: whether a hash may get fields that need so much more memory. If not, that is the reply.
    ///
    /// - Parameter longest: bytes of the longest name or value.
    func admitFields(
        _ key: UnsafeRawBufferPointer, longest: Int, moreBytes: Int, isNew: Bool, _ replies: inout ReplyWriter
    ) -> Bool {
        guard key.count <= limits.keyBytes, longest <= valueBytesMaximum else {
            refuseSize(key.count, &replies)
            return false
        }
        let needed = moreBytes + (isNew ? Self.cost(key.count, KeyValueFields.headerBytes) : 0)
        if needed <= room { return true }
        replies.append(KeyValueError.outOfMemory)
        return false
    }

    private func refuseSize(_ keyBytes: Int, _ replies: inout ReplyWriter) {
        let isKey = keyBytes > limits.keyBytes
        replies.append(isKey ? "-ERR key exceeds the limit of " : "-ERR value exceeds the limit of ")
        replies.append(decimal: Int64(isKey ? limits.keyBytes : valueBytesMaximum))
        replies.append(" bytes\r\n")
    }

    /// Sets the value, whether the key was there (`place`) or not. It expires at `deadline`, or never if that is 0.
    @inline(__always)
    mutating func store(
        _ key: UnsafeRawBufferPointer, _ hash: UInt64, _ value: UnsafeRawBufferPointer, _ place: KeyValueTable.Place?,
        deadline: UInt64 = 0, isHash: Bool = false
    ) {
        store(key, hash, value, place, deadline: deadline, isHash ? .hash : form(ofString: value.count))
    }
    @inline(__always)
    func form(ofString bytes: Int) -> KeyValueForm {
        bytes > KeyValueStringDigest.shortBytesMaximum && version >= KeyValueStringDigest.blocksVersion ? .inBlocks : []
    }
    @inline(__always)
    mutating func store(
        _ key: UnsafeRawBufferPointer, _ hash: UInt64, _ value: UnsafeRawBufferPointer, _ place: KeyValueTable.Place?,
        deadline: UInt64, _ kind: KeyValueForm
    ) {
        let form: KeyValueForm = deadline == 0 ? kind : kind.union(.expires)
        let hadDeadline = place?.record.form.contains(.expires) ?? false
        let record: KeyValueRecord
        if let place {
            record = resize(place, hash, valueBytes: value.count, form)
        } else {
            record = create(key, hash, valueBytes: value.count, form)
        }
        UnsafeMutableRawBufferPointer(start: record.valueStart, count: value.count).copyMemory(from: value)
        if deadline != 0 { schedule(record, hash, deadline, isScheduled: hadDeadline) }
        seal(record, hash)
    }

    /// A new record without a value. If it expires, its deadline is still to be scheduled.
    mutating func create(
        _ key: UnsafeRawBufferPointer, _ hash: UInt64, valueBytes: Int, _ form: KeyValueForm
    ) -> KeyValueRecord {
        let record = KeyValueRecord(arena.allocate(KeyValueRecord.sizeClass(key.count, valueBytes, form)))
        list(record, key, hash, valueBytes: valueBytes, form)
        return record
    }
    /// Makes a piece the record of a key.
    @inline(__always)
    mutating func list(
        _ record: KeyValueRecord, _ key: UnsafeRawBufferPointer, _ hash: UInt64, valueBytes: Int, _ form: KeyValueForm
    ) {
        record.setKeyBytes(key.count, mark: cursor.mark)
        record.setValue(bytes: valueBytes, form)
        UnsafeMutableRawBufferPointer(start: record.keyStart, count: key.count).copyMemory(from: key)
        usedBytes += Self.cost(key.count, valueBytes, form)
        rangeSizes.change(KeyRange.of(key), keys: 1, bytes: Self.cost(key.count, valueBytes, form))
        note(.key, key)
        watches.noteWrite(hash)
        sizes?.change(hash, from: 0, to: KeyValueArena.pieceBytes(record.sizeClass))
        table.insert(record, hash)
    }

    /// Gives a record room for a value of another length or form; what fits of the old value stays, and so does a deadline if the form has one.
    /// Its digest is still the old one, and no longer counts.
    ///
    /// - Parameter isNoted: the journal has the change already, or does not need it.
    mutating func resize(
        _ place: KeyValueTable.Place, _ hash: UInt64, valueBytes: Int, _ form: KeyValueForm, isNoted: Bool = false
    ) -> KeyValueRecord {
        let old = place.record
        if !isNoted { note(.key, old.key) }
        watches.noteWrite(hash)
        preserve(old)
        sum &-= old.digest
        let scheduled = old.form.contains(.expires) ? (deadline: old.deadline, place: old.deadlinePlace) : nil
        let (oldClass, newClass) = (old.sizeClass, KeyValueRecord.sizeClass(old.keyBytes, valueBytes, form))
        var record = old
        if oldClass != newClass || form != old.form {
            let more = Self.cost(old.keyBytes, valueBytes, form) - Self.cost(old)
            usedBytes += more
            rangeSizes.change(KeyRange.of(old.key), keys: 0, bytes: more)
            if !form.contains(.large), let large = old.large { discard(large) }
        }
        if oldClass != newClass || form.contains(.inBlocks) != old.form.contains(.inBlocks) {
            sizes?.change(hash, from: KeyValueArena.pieceBytes(oldClass), to: KeyValueArena.pieceBytes(newClass))
            record = KeyValueRecord(arena.allocate(newClass))
            record.fill(from: old, valueBytes: valueBytes, form)
            table.replace(place, record, hash)
            arena.deallocate(old.base, oldClass)
        }
        record.setValue(bytes: valueBytes, form)
        if let scheduled { moveDeadline(record, scheduled.deadline, from: scheduled.place) }
        return record
    }

    /// Counts the keys of each range from now on. That costs a cache miss for each new key, so a cluster without shards puts it off.
    mutating func keepRangeSizes() {
        guard !rangeSizes.isKept else { return }
        var counted = KeyValueRangeSizes(isKept: true)
        table.visitAll {
            counted.change(KeyRange.of($0.key), keys: 1, bytes: Self.cost($0) + ($0.large?.sizes.whole ?? 0))
        }
        rangeSizes = counted
    }

    mutating func remove(_ place: KeyValueTable.Place, _ hash: UInt64) {
        let record: KeyValueRecord = place.record
        unlist(place, hash)
        arena.deallocate(record.base, record.sizeClass)
    }
    /// Removes a record, and leaves its piece to the caller.
    @inline(__always)
    mutating func unlist(_ place: KeyValueTable.Place, _ hash: UInt64) {
        let record = place.record
        preserve(record)
        sum &-= record.digest
        usedBytes -= Self.cost(record)
        rangeSizes.change(KeyRange.of(record.key), keys: -1, bytes: -Self.cost(record))
        note(.key, record.key)
        sizes?.change(hash, from: KeyValueArena.pieceBytes(record.sizeClass), to: 0)
        if record.form.contains(.expires) { deadlines.remove(at: record.deadlinePlace) }
        if let large = record.large { discard(large) }
        table.remove(place, hash)
    }
    /// Returns whether the key was there.
    mutating func remove(_ key: UnsafeRawBufferPointer) -> Bool {
        let hash = hash(key)
        guard let place = findToChange(key, hash) else { return false }
        remove(place, hash)
        return true
    }

    /// Takes no longer for many keys than for few: what was there is given back bit by bit.
    mutating func removeAll() {
        var oldTable = KeyValueTable()
        var oldArena = KeyValueArena()
        var oldDeadlines = KeyValueDeadlines()
        swap(&table, &oldTable)
        swap(&arena, &oldArena)
        swap(&deadlines, &oldDeadlines)
        let old = FrozenStore(oldTable, oldArena, oldDeadlines, largeHashes)
        largeHashes = KeyValueLargeHashes()
        // A snapshot goes on in what is put away; no copy is made.
        if cursor.isActive, cursor.frozen == nil { cursor.freeze(old) } else { waste.add(old) }
        sum = 0
        usedBytes = 0
        sizes?.removeAll()
        rangeSizes.removeAll()
        journal?.lose(.abandoned)
        wasEmptied = true
    }

    /// Counts a record whose value and deadline are complete in the digest.
    @inline(__always)
    mutating func seal(_ record: KeyValueRecord, _ hash: UInt64) {
        let digest = Self.digest(of: record, hash)
        record.digest = digest
        sum &+= digest
    }
    @inline(__always)
    static func digest(of record: KeyValueRecord, _ hash: UInt64) -> UInt64 {
        guard !record.form.isEmpty else { return KeyValueStringDigest.of(record.value, hash, []) }
        let value =
            record.form.contains(.hash)
            ? record.large?.digest(hash) ?? KeyValueFields(record.value).digest(hash)
            : KeyValueStringDigest.of(record.value, hash, record.form)
        return value &+ digest(ofDeadline: record.deadlineIfAny, hash)
    }
    /// A deadline's part of its record's digest.
    static func digest(ofDeadline deadline: UInt64, _ hash: UInt64) -> UInt64 {
        guard deadline != 0 else { return 0 }
        return withUnsafeBytes(of: deadline.littleEndian) { KeyValueHash.hash($0, seed: ~hash) }
    }
}

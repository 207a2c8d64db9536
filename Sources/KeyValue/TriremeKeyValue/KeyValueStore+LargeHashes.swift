// How large hashes come, change, are listed and go.
import Trireme

extension KeyValueStore {
    /// Moves the fields of a hash out of its record. Returns the record's new place.
    mutating func enlarge(_ place: KeyValueTable.Place, _ hash: UInt64) -> KeyValueTable.Place {
        let large = KeyValueLargeHash(in: fieldMemory)
        KeyValueFields(place.record.value).visitAll { _ = large.set($0.name, $0.value) { _, _ in } }
        waste.releaseFields(2 * large.count)
        let record = resize(
            place, hash, valueBytes: KeyValueRecord.largeValueBytes, place.record.form.union(.large))
        adopt(large, record, hash)
        return table.find(record.key, hash)!
    }
    /// Adds a key that is absent, with a hash that belongs to no key.
    mutating func create(_ key: UnsafeRawBufferPointer, _ hash: UInt64, _ large: KeyValueLargeHash, deadline: UInt64)
        -> KeyValueRecord
    {
        let form: KeyValueForm = deadline == 0 ? [.hash, .large] : [.hash, .large, .expires]
        let record = create(key, hash, valueBytes: KeyValueRecord.largeValueBytes, form)
        if deadline != 0 { schedule(record, hash, deadline, isScheduled: false) }
        adopt(large, record, hash)
        return record
    }
    private mutating func adopt(_ large: KeyValueLargeHash, _ record: KeyValueRecord, _ hash: UInt64) {
        largeHashes.add(large, keyHash: hash, range: KeyRange.of(record.key))
        record.point(to: large)
        recount(large, from: (0, 0), to: large.sizes)
        seal(record, hash)
    }
    @inline(__always)
    private mutating func recount(
        _ large: KeyValueLargeHash, from old: KeyValueLargeHash.Sizes, to new: KeyValueLargeHash.Sizes
    ) {
        usedBytes += new.whole - old.whole
        rangeSizes.change(large.range, keys: 0, bytes: new.whole - old.whole)
        sizes?.change(large.keyHash, from: old.field, to: new.field)
        sizes?.change(~large.keyHash, from: old.whole, to: new.whole)
    }

    /// The hash's key is gone or has another value. Takes no longer for many fields than for few.
    @inline(never)
    mutating func discard(_ large: KeyValueLargeHash) {
        recount(large, from: large.sizes, to: (0, 0))
        largeHashes.remove(large)
        // Otherwise the snapshot hands it over when it has written the fields.
        if large.snapshotNumber == nil { waste.add(large) }
    }

    /// Returns whether the field is new.
    mutating func setField(
        _ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, of large: KeyValueLargeHash,
        _ record: KeyValueRecord
    ) -> Bool {
        // Fields are freed faster than they are allocated, so waste does not pile up.
        if !waste.isEmpty { waste.releaseFields(2) }
        note(.field, record.key, name)
        watches.noteWrite(large.keyHash)
        return change(large, record) { cursor in
            large.set(name, value) { cursor.setAside($0, of: large, number: $1) }
        }
    }
    /// Returns whether the field was there. The caller removes a hash that is empty afterwards.
    mutating func removeField(
        _ name: UnsafeRawBufferPointer, of large: KeyValueLargeHash, _ record: KeyValueRecord
    ) -> Bool {
        note(.field, record.key, name)
        let wasThere = change(large, record) { cursor in
            large.remove(name) { cursor.setAside($0, of: large, number: $1) }
        }
        if wasThere { watches.noteWrite(large.keyHash) }
        return wasThere
    }
    @inline(__always)
    private mutating func change(
        _ large: KeyValueLargeHash, _ record: KeyValueRecord, _ body: (inout KeyValueCursor) -> Bool
    ) -> Bool {
        preserve(record)
        let (digest, sizes) = (large.digest(large.keyHash), large.sizes)
        let result = body(&cursor)
        let difference = large.digest(large.keyHash) &- digest
        record.digest &+= difference
        sum &+= difference
        recount(large, from: sizes, to: large.sizes)
        return result
    }

    /// For RENAME: removes a key that has a large hash, and returns the hash.
    ///
    /// - Parameter leavesStore: another partition gets it. If this one's snapshot still reads the hash, that has to be a copy.
    mutating func takeLarge(_ key: UnsafeRawBufferPointer, leavesStore: Bool) -> KeyValueLargeHash {
        let hash = hash(key)
        guard let place = table.find(key, hash), let large = place.record.large else {
            preconditionFailure("the key has no large hash")
        }
        defer { remove(place, hash) }
        preserve(place.record)
        if leavesStore, large.snapshotNumber != nil {
            let copy = KeyValueLargeHash(in: fieldMemory)
            large.visitAll { _ = copy.set($0.name, $0.value) { _, _ in } }
            return copy
        }
        recount(large, from: large.sizes, to: (0, 0))
        largeHashes.remove(large)
        place.record.setValue(bytes: place.record.valueBytes, place.record.form.subtracting(.large))
        return large
    }

    /// HGETALL, HKEYS, HVALS and HSCAN of a large hash.
    func list(_ large: KeyValueLargeHash, _ listing: KeyValueListing, _ replies: inout ReplyWriter) {
        var found: [KeyValueField] = []
        var (looked, bytes) = (0, 0)
        // A page ends early where its fields are long. It has one field at least, so that the cursor advances.
        var next: UInt64?
        var lastRank: UInt64?
        let stop = large.visit(from: listing.page?.cursor ?? 0) { field in
            looked += 1
            if listing.matches(field.name) {
                let more = listing.replyBytes(field.name, field.value)
                if listing.page != nil, bytes + more > limits.replyBytes / 2, let lastRank, lastRank < field.rank {
                    next = field.rank
                }
                guard next == nil else { return false }
                found.append(field)
                bytes += more
                lastRank = field.rank
            }
            return listing.page.map { looked < $0.count } ?? (bytes <= limits.replyBytes)
        }
        guard listing.page != nil && replies.openBytes == 0 || admit(replyBytes: bytes, &replies) else { return }
        listing.begin(count: found.count, cursor: next ?? stop ?? 0, &replies)
        for field in found { listing.append(field.name, field.value, &replies) }
    }
}

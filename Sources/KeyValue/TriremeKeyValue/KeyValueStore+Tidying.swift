// Gives memory back that churn has left unused. Records move, and the state stays the same.

extension KeyValueStore {
    /// Takes one step of some ten microseconds. Returns whether there may be another.
    package mutating func tidy() -> Bool {
        guard waste.isEmpty else {
            waste.release()
            return true
        }
        // Hidden keys may be about to go, and then copying them would be in vain.
        guard rangeSizes.hiddenKeys == 0 else { return false }
        // A restore holds the records of its large hashes.
        guard arena.wantsEvacuation, restoring.openHashes.isEmpty else {
            return table.shrinkOneShard() || largeHashes.tidy(fieldMemory)
        }
        var work = 0
        while work < 65_536, let record = arena.nextToEvacuate() { work += 256 + record.keyBytes + move(record) }
        return true
    }

    /// Returns the bytes that it has copied: none for a free piece.
    private mutating func move(_ old: KeyValueRecord) -> Int {
        let hash = hash(old.key)
        guard let place = table.find(old.key, hash), place.record.base == old.base else { return 0 }
        let (record, bytes) = (KeyValueRecord(arena.allocate(old.sizeClass)), KeyValueArena.pieceBytes(old.sizeClass))
        record.base.copyMemory(from: old.base, byteCount: bytes)
        table.replace(place, record, hash)
        if record.form.contains(.expires) { deadlines.update(at: record.deadlinePlace, record) }
        return bytes
    }
}

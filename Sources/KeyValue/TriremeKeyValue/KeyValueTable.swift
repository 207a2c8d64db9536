// From keys to records: an open-addressing index that grows in small steps.
import CTrireme

/// An index from hashes to records.
///
/// 256 shards, chosen by the hash's upper bits, each a power of two of 16-byte slots (hash, record's address) with linear
/// probing. A shard doubles by itself when it is three quarters full, and shards reach that point at different times:
/// at ten million keys one doubling moves 40,000 slots, well below a millisecond. The hash stands in the slot, so growing does
/// not touch records, and a wrong record is hardly ever looked at.
struct KeyValueTable: ~Copyable {
    private static let shardCount = 256
    private static let slotsMinimum = 16
    /// No shard shrinks below this: all of them then take 1 MiB.
    private static let keptSlots: Int = 256

    private struct Slot {
        /// 0 is an empty slot; see ``KeyValueTable/nonZero(_:)``.
        var hash: UInt64
        var record: UInt64
    }

    private struct Shard {
        var slots: UnsafeMutablePointer<Slot>
        var mask: Int
        var count: Int
        var bytes: Int { (mask + 1) * MemoryLayout<Slot>.stride }
    }

    private let shards: UnsafeMutablePointer<Shard>
    private var memory: KeyValueSlotMemory = KeyValueSlotMemory()
    private(set) var count = 0
    /// Shards that were given back.
    private var removed = 0
    /// The shard that has shrunk last.
    private var shrunk: Int = 0
    /// Where a walk through all records stands, while there is one.
    private var cursor: Cursor?
    private struct Cursor {
        var shard = 0
        var index = 0
    }

    init() {
        shards = .allocate(capacity: Self.shardCount)
        for shard in 0..<Self.shardCount { (shards + shard).initialize(to: emptyShard(Self.slotsMinimum)) }
    }

    deinit {
        var memory = memory
        for shard in removed..<Self.shardCount { memory.deallocate(shards[shard].slots, bytes: shards[shard].bytes) }
        shards.deallocate()
    }
    /// Gives one shard back. Returns whether there was one. The table can only be ended afterwards.
    mutating func removeShard() -> Bool {
        guard removed < Self.shardCount else { return false }
        memory.deallocate(shards[removed].slots, bytes: shards[removed].bytes)
        removed += 1
        return true
    }

    private mutating func emptyShard(_ capacity: Int) -> Shard {
        let slots = memory.allocate(capacity * MemoryLayout<Slot>.stride).bindMemory(to: Slot.self, capacity: capacity)
        return Shard(slots: slots, mask: capacity - 1, count: 0)
    }

    /// Hashes must not be 0 here.
    @inline(__always)
    static func nonZero(_ hash: UInt64) -> UInt64 { hash == 0 ? 1 : hash }

    @inline(__always)
    private func shard(_ hash: UInt64) -> UnsafeMutablePointer<Shard> { shards + Int(truncatingIfNeeded: hash &>> 56) }

    /// Fetches the first three slots of a probe into the cache. Few probes are longer.
    @inline(__always)
    func prefetchSlot(_ hash: UInt64) {
        let shard = shard(hash)
        let slot = shard.pointee.slots + (Int(truncatingIfNeeded: hash) & shard.pointee.mask)
        trm_prefetch_write(slot)
        trm_prefetch_write(slot + 2)
    }

    /// Fetches the first two cache lines of the record with this hash, if there is one. They hold all of a small record.
    @inline(__always)
    func prefetchRecord(_ hash: UInt64) {
        let shard = shard(hash).pointee
        var index = Int(truncatingIfNeeded: hash) & shard.mask
        while shard.slots[index].hash != hash {
            if shard.slots[index].hash == 0 { return }
            index = (index &+ 1) & shard.mask
        }
        let record = KeyValueRecord(bits: shard.slots[index].record).base
        trm_prefetch_write(record)
        trm_prefetch_write(record + 64)
    }

    /// A slot that holds a record, until the next insertion or removal.
    struct Place {
        fileprivate let index: Int
        let record: KeyValueRecord
    }

    /// The record with this key.
    @inline(__always)
    func find(_ key: UnsafeRawBufferPointer, _ hash: UInt64) -> Place? {
        let shard = shard(hash).pointee
        var index = Int(truncatingIfNeeded: hash) & shard.mask
        while true {
            let slot = shard.slots[index]
            if slot.hash == hash {
                let record = KeyValueRecord(bits: slot.record)
                if bytesAreEqual(record.key, key) { return Place(index: index, record: record) }
            }
            if slot.hash == 0 { return nil }
            index = (index &+ 1) & shard.mask
        }
    }

    /// Calls `body` for the records with this hash. There is hardly ever more than one.
    func visit(hash: UInt64, _ body: (KeyValueRecord) -> Void) {
        let shard = shard(hash).pointee
        var index = Int(truncatingIfNeeded: hash) & shard.mask
        while shard.slots[index].hash != 0 {
            if shard.slots[index].hash == hash { body(KeyValueRecord(bits: shard.slots[index].record)) }
            index = (index &+ 1) & shard.mask
        }
    }

    /// Adds a record whose key is not there.
    mutating func insert(_ record: KeyValueRecord, _ hash: UInt64) {
        let shard = shard(hash)
        if (shard.pointee.count &+ 1) &* 4 > (shard.pointee.mask &+ 1) &* 3 {
            resize(shard, to: (shard.pointee.mask + 1) * 2)
        }
        Self.place(shard, Slot(hash: hash, record: record.bits))
        shard.pointee.count &+= 1
        count &+= 1
    }

    /// Puts another record for the same key into its place.
    @inline(__always)
    func replace(_ place: Place, _ record: KeyValueRecord, _ hash: UInt64) {
        shard(hash).pointee.slots[place.index].record = record.bits
    }

    /// Removes a record. Later ones of the same probe move up, so there are no tombstones.
    mutating func remove(_ place: Place, _ hash: UInt64) {
        let shard = shard(hash)
        let (slots, mask) = (shard.pointee.slots, shard.pointee.mask)
        var hole = place.index
        var index = hole
        while true {
            index = (index &+ 1) & mask
            if slots[index].hash == 0 { break }
            let home = Int(truncatingIfNeeded: slots[index].hash) & mask
            // It may move to the hole unless its home lies after the hole on the way here.
            if (index &- home) & mask >= (index &- hole) & mask {
                slots[hole] = slots[index]
                if cursor != nil { moved(shard, from: index, to: hole) }
                hole = index
            }
        }
        slots[hole] = Slot(hash: 0, record: 0)
        shard.pointee.count &-= 1
        count &-= 1
    }

    @inline(__always)
    private static func place(_ shard: UnsafeMutablePointer<Shard>, _ slot: Slot) {
        var index = Int(truncatingIfNeeded: slot.hash) & shard.pointee.mask
        while shard.pointee.slots[index].hash != 0 { index = (index &+ 1) & shard.pointee.mask }
        shard.pointee.slots[index] = slot
    }

    /// A record has moved: where that is past the walk, the walk goes back to it.
    private mutating func moved(_ shard: UnsafeMutablePointer<Shard>, from index: Int, to hole: Int) {
        guard let cursor, shards + cursor.shard == shard, hole < cursor.index, index >= cursor.index else { return }
        self.cursor?.index = hole
    }

    /// Halves the next shard that is less than a third full. Returns whether there was one.
    mutating func shrinkOneShard() -> Bool {
        let sparse = (shrunk..<shrunk + Self.shardCount).first {
            let shard = shards[$0 % Self.shardCount]
            return shard.mask >= Self.keptSlots && shard.count * 3 < shard.mask
        }
        guard let sparse else { return false }
        shrunk = sparse % Self.shardCount
        resize(shards + shrunk, to: (shards[shrunk].mask + 1) / 2)
        return true
    }

    @inline(never)
    private mutating func resize(_ shard: UnsafeMutablePointer<Shard>, to slots: Int) {
        // Records change places: the walk begins this shard again.
        if let cursor, shards + cursor.shard == shard { self.cursor?.index = 0 }
        let old = shard.pointee
        shard.pointee = emptyShard(slots)
        for index in 0...old.mask where old.slots[index].hash != 0 { Self.place(shard, old.slots[index]) }
        shard.pointee.count = old.count
        memory.deallocate(old.slots, bytes: old.bytes)
    }

    // MARK: Walking through

    /// Begins a walk through all records. Records come and go meanwhile: those that stay all the time are met at least once.
    mutating func beginWalk() { cursor = Cursor() }
    mutating func endWalk() { cursor = nil }
    /// The next record of the walk, or nil at its end.
    mutating func nextOfWalk() -> KeyValueRecord? {
        guard var at = cursor else { return nil }
        while at.shard < Self.shardCount {
            let shard = shards[at.shard]
            while at.index <= shard.mask {
                let slot = shard.slots[at.index]
                at.index &+= 1
                guard slot.hash != 0 else { continue }
                // The records that come next are fetched meanwhile.
                let ahead = at.index &+ 8
                if ahead <= shard.mask, let record = UnsafeRawPointer(bitPattern: UInt(shard.slots[ahead].record)) {
                    trm_prefetch_write(record)
                }
                cursor = at
                return KeyValueRecord(bits: slot.record)
            }
            at = Cursor(shard: at.shard + 1, index: 0)
        }
        cursor = at
        return nil
    }

    /// Shows the records of some hashes, and returns where to go on: 0 at the end. Keeps nothing between two calls. Records that are there
    /// from the first call to the last are shown at least once, however the table changes its size meanwhile, and at whichever replica.
    ///
    /// The order is that of the hashes' bits, lowest first. So what a shard has shown stays one part of it when it doubles.
    func scan(from cursor: UInt64, records: Int, _ body: (KeyValueRecord) -> Void) -> UInt64 {
        var shard = Int(cursor & 255)
        var home = cursor >> 8
        var (found, slots) = (0, 0)
        while found < records, slots < 65_536 {
            let (all, mask) = (shards[shard].slots, shards[shard].mask)
            if shards[shard].count == 0 {
                home = 0
            } else {
                let first = Int(truncatingIfNeeded: home) & mask
                var index = first
                while all[index].hash != 0 {
                    if Int(truncatingIfNeeded: all[index].hash) & mask == first {
                        body(KeyValueRecord(bits: all[index].record))
                        found += 1
                    }
                    index = (index &+ 1) & mask
                    slots += 1
                }
                home = Self.following(home, mask: UInt64(mask))
            }
            slots += 1
            guard home == 0 else { continue }
            shard += 1
            if shard == Self.shardCount { return 0 }
        }
        return home << 8 | UInt64(shard)
    }
    /// Counts up from the highest bit of the mask to the lowest.
    private static func following(_ home: UInt64, mask: UInt64) -> UInt64 {
        var bit = (mask &+ 1) >> 1
        var next = home & mask
        while bit != 0, next & bit != 0 {
            next ^= bit
            bit >>= 1
        }
        return next | bit
    }

    /// Shows the records of a slice of all hashes, about 16 of them, and returns the next slice: 0 after the last. Unlike those of
    /// ``scan(from:records:_:)``, the slices depend on the keys alone, and so are the same at every replica.
    ///
    /// - Parameter slice: a shard, and below that 32 bits that count up from the highest. Reversed, they are the slice's lowest bits.
    func visitSlice(at slice: UInt64, _ body: (KeyValueRecord) -> Void) -> UInt64 {
        let (shard, part) = (shards[Int(slice >> 32) % Self.shardCount], UInt32(truncatingIfNeeded: slice))
        let bits = min(32, max(Int.bitWidth - (shard.count / 16).leadingZeroBitCount, 32 - part.trailingZeroBitCount))
        let (width, low) = (1 << bits, (0..<bits).reduce(0) { $0 | Int(part >> (31 - $1) & 1) << $1 })
        for home in stride(from: low & shard.mask, through: shard.count == 0 ? -1 : shard.mask, by: width) {
            var index = home
            while shard.slots[index].hash != 0 {
                let hash = Int(truncatingIfNeeded: shard.slots[index].hash)
                if hash & shard.mask == home, hash & (width - 1) == low {
                    body(KeyValueRecord(bits: shard.slots[index].record))
                }
                index = (index &+ 1) & shard.mask
            }
        }
        return (slice &+ 1 << (32 - bits)) % (UInt64(Self.shardCount) << 32)
    }

    /// Calls `body` for every record, in no particular order.
    func visitAll<E>(_ body: (KeyValueRecord) throws(E) -> Void) throws(E) {
        for shard in 0..<Self.shardCount {
            for index in 0...shards[shard].mask where shards[shard].slots[index].hash != 0 {
                try body(KeyValueRecord(bits: shards[shard].slots[index].record))
            }
        }
    }
}

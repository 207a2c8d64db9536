// One generation of ``KeyValueWatches``. It belongs to the thread that executes.
import Trireme

/// A table from the hashes of keys to tokens, with linear probing. Each write looks its key up here, and `Dictionary` would hash it again.
struct KeyValueTokens {
    private struct Entry {
        /// 0 in a free slot. No key has that hash.
        var hash: UInt64 = 0
        var token: UInt64 = 0

        var digest: UInt64 { hash &* 0x9E37_79B9_7F4A_7C15 &+ token }
    }

    /// None, or a power of two. At most half of them are taken.
    private var slots: [Entry] = []
    private(set) var count: Int = 0
    private(set) var digest: UInt64 = 0

    subscript(hash: UInt64) -> UInt64? { find(hash).map { slots[$0].token } }

    private func find(_ hash: UInt64) -> Int? {
        guard count > 0 else { return nil }
        let slot: Int = probe(hash)
        return slots[slot].hash == 0 ? nil : slot
    }

    /// The slot that has the hash, or the free one where it belongs.
    private func probe(_ hash: UInt64) -> Int {
        let mask: Int = slots.count &- 1
        var slot: Int = Int(truncatingIfNeeded: hash) & mask
        while slots[slot].hash != 0, slots[slot].hash != hash { slot = (slot &+ 1) & mask }
        return slot
    }

    mutating func insert(_ token: UInt64, for hash: UInt64) {
        precondition(hash != 0 && find(hash) == nil, "a key has two tokens")
        if 2 * count >= slots.count {
            let former: [Entry] = exchange(&slots, with: Array(repeating: Entry(), count: max(1_024, 2 * slots.count)))
            for entry in former where entry.hash != 0 { slots[probe(entry.hash)] = entry }
        }
        let entry: Entry = Entry(hash: hash, token: token)
        slots[probe(hash)] = entry
        count += 1
        digest &+= entry.digest
    }

    /// Returns the token, if the hash had one.
    mutating func remove(_ hash: UInt64) -> UInt64? {
        guard var gap = find(hash) else { return nil }
        let (removed, mask): (Entry, Int) = (slots[gap], slots.count - 1)
        // An entry after the gap moves into it, if the gap lies on that entry's probe.
        var next: Int = (gap + 1) & mask
        while slots[next].hash != 0 {
            if (next &- Int(truncatingIfNeeded: slots[next].hash)) & mask >= (next - gap) & mask {
                slots[gap] = slots[next]
                gap = next
            }
            next = (next + 1) & mask
        }
        slots[gap] = Entry()
        count -= 1
        digest &-= removed.digest
        return removed.token
    }

    /// Hashes with their tokens, in no defined order.
    func all(where isWanted: (_ token: UInt64) -> Bool) -> [(UInt64, UInt64)] {
        slots.filter { $0.hash != 0 && isWanted($0.token) }.map { ($0.hash, $0.token) }
    }

    func write(to writer: inout SnapshotWriter) throws(SnapshotError) {
        for entry in slots where entry.hash != 0 {
            try writer.write(entry.hash)
            try writer.write(entry.token)
        }
    }
}

extension KeyValueTokens {
    init(from reader: inout SnapshotReader, count: Int) throws(SnapshotError) {
        // The entries come in the order of their slots, so a table that grew meanwhile would have long probes.
        if count > 0 { slots = Array(repeating: Entry(), count: 2 << (Int.bitWidth - (count - 1).leadingZeroBitCount)) }
        for _ in 0..<count {
            let (hash, token): (UInt64, UInt64) = (try reader.read(UInt64.self), try reader.read(UInt64.self))
            guard hash != 0, find(hash) == nil else { throw .malformed("its list of watched keys is damaged") }
            insert(token, for: hash)
        }
    }
}

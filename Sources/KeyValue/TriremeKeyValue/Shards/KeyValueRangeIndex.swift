// Which keys some ranges have, while those are about to move. The table itself cannot tell without a walk through all keys.
import Trireme

/// It is not replicated: a replica that lacks it walks through the table at once, and comes to the same keys.
final class KeyValueRangeIndex {
    /// The shard executes nothing else during a step, so a step is small.
    private static let recordsInStep: Int = 2_048
    private static let idleMilliseconds: UInt64 = 60_000

    private var ranges: KeyRanges = KeyRanges([])
    /// Where the walk goes on; `nil` once it has ended.
    private var cursor: UInt64?
    /// By range. Some may be of keys that are gone.
    private var hashes: [Int: Set<UInt64>] = [:]
    private var usedAt: UInt64 = 0
    /// While it is set, each key that is written has to be noted.
    @exclusivity(unchecked) private(set) var isActive: Bool = false

    func isComplete(for wanted: KeyRanges) -> Bool { cursor == nil && covers(wanted) }
    private func covers(_ wanted: KeyRanges) -> Bool { wanted.all.allSatisfy(ranges.contains) }

    func note(_ key: UnsafeRawBufferPointer, in store: borrowing KeyValueStore) {
        let range = KeyRange.of(key)
        if ranges.contains(range: range) { hashes[range, default: []].insert(store.hash(key)) }
    }

    /// Walks a little further.
    func advance(for wanted: KeyRanges, in store: borrowing KeyValueStore) {
        usedAt = store.now
        if !covers(wanted) { (ranges, cursor, isActive) = (KeyRanges(ranges.all + wanted.all), 0, true) }
        guard let start = cursor else { return }
        let next = store.table.scan(from: start, records: Self.recordsInStep) { note($0.key, in: store) }
        cursor = next == 0 ? nil : next
    }

    /// The records of these ranges, in an order that all replicas share. They are valid until the store changes.
    func records(of wanted: KeyRanges, in store: borrowing KeyValueStore) -> [KeyValueRecord] {
        repeat { advance(for: wanted, in: store) } while cursor != nil
        var records: [KeyValueRecord] = []
        for range in wanted.all {
            let sorted = hashes[range]?.sorted() ?? []
            for (place, hash) in sorted.enumerated() {
                if place + 16 < sorted.count {
                    store.table.prefetchSlot(sorted[place + 16])
                    store.table.prefetchRecord(sorted[place + 8])
                }
                let first = records.count
                store.table.visit(hash: hash) { if KeyRange.of($0.key) == range { records.append($0) } }
                if records.count > first + 1 { records[first...].sort { $0.key.lexicographicallyPrecedes($1.key) } }
            }
        }
        return records
    }

    /// The ranges have left.
    func drop(_ left: KeyRanges) {
        for range in left.all { hashes[range] = nil }
        ranges = KeyRanges(ranges.all.filter { !left.contains(range: $0) })
        if ranges.isEmpty { reset() }
    }

    /// A mover that has given up leaves no cost behind.
    func expire(at now: UInt64) { if now > usedAt + Self.idleMilliseconds { reset() } }

    func reset() { (ranges, cursor, hashes, isActive) = (KeyRanges([]), nil, [:], false) }
}

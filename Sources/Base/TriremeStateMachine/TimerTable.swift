// When each timer is due, by its number. A `Dictionary` spends more on SipHash than a typical command spends on its work.
import CTriremeMemory

/// A hash table with linear probing. The order of its entries differs between processes, and must not reach the state.
struct TimerTable: Sendable {
    typealias Entry = Timers.Entry

    /// The number that marks an empty bucket. The timer with this number is stored in `timeOfVacant`.
    private static var vacant: UInt64 { .max }
    private static var leastBuckets: Int { 16 }

    private let hash: TimerHash = TimerHash()
    /// None, or a power of two, of which at most half are in use.
    private var buckets: [Entry] = []
    private var timeOfVacant: UInt64?
    private var used: Int = 0

    init() {}
    /// An empty table that takes so many timers without growing.
    init(room: Int) { resize(to: max(Self.leastBuckets, 1 << (Int.bitWidth - (2 * room).leadingZeroBitCount))) }

    var count: Int { timeOfVacant == nil ? used : used + 1 }
    var entries: [Entry] {
        var all: [Entry] = Entry.filter(buckets[...]) { $0.id != Self.vacant }
        if let timeOfVacant { all.append(Entry(time: timeOfVacant, id: Self.vacant)) }
        return all
    }

    @inline(__always) subscript(id: UInt64) -> UInt64? {
        id == Self.vacant ? timeOfVacant : find(id).map { buckets[$0].time }
    }

    /// Starts to load the timer's bucket.
    @inline(__always) func prefetch(_ id: UInt64) {
        buckets.withUnsafeBufferPointer { if let base = $0.baseAddress { trm_prefetch_line(base + home(of: id)) } }
    }

    @inline(__always) func contains(_ entry: Entry) -> Bool { self[entry.id] == entry.time }

    /// Returns the timer's former time.
    @inline(__always) mutating func update(_ entry: Entry) -> UInt64? {
        if entry.id == Self.vacant { return exchange(&timeOfVacant, with: entry.time) }
        if 2 * used >= buckets.count { resize(to: max(Self.leastBuckets, 2 * buckets.count)) }
        let former: Entry = exchange(&buckets[probe(for: entry.id)], with: entry)
        if former.id == entry.id { return former.time }
        used += 1
        return nil
    }

    /// Returns the timer's time.
    mutating func remove(_ id: UInt64) -> UInt64? {
        if id == Self.vacant { return timeOfVacant.take() }
        guard var hole = find(id) else { return nil }
        let (time, mask): (UInt64, Int) = (buckets[hole].time, buckets.count - 1)
        // A probe stops at an empty bucket, so each entry whose probe passes the hole moves into it.
        var next: Int = (hole + 1) & mask
        while buckets[next].id != Self.vacant {
            if (next - home(of: buckets[next].id)) & mask >= (next - hole) & mask {
                buckets[hole] = buckets[next]
                hole = next
            }
            next = (next + 1) & mask
        }
        buckets[hole].id = Self.vacant
        used -= 1
        // Keeps the cost of `entries` in proportion to the count.
        if buckets.count > 16 * (used + Self.leastBuckets) { resize(to: buckets.count / 2) }
        return time
    }

    @inline(__always) private func find(_ id: UInt64) -> Int? {
        guard used > 0 else { return nil }
        let index: Int = probe(for: id)
        return buckets[index].id == id ? index : nil
    }

    /// Returns the timer's bucket, or the empty one where it belongs.
    @inline(__always) private func probe(for id: UInt64) -> Int {
        var index: Int = home(of: id)
        while buckets[index].id != id, buckets[index].id != Self.vacant { index = (index + 1) & (buckets.count - 1) }
        return index
    }

    @inline(__always) private func home(of id: UInt64) -> Int {
        hash.low(id) & (buckets.count - 1)
    }

    private mutating func resize(to count: Int) {
        let entries: [Entry] = Entry.filter(buckets[...]) { $0.id != Self.vacant }
        buckets = Array(repeating: Entry(time: 0, id: Self.vacant), count: count)
        for entry in entries { buckets[probe(for: entry.id)] = entry }
    }
}

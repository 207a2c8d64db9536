// Timers whose numbers and times both rise, such as those of orders or requests with one lifetime.

/// One array has them in both orders, so setting and firing one need no hashing, and touch only the array's ends.
struct RisingTimers: Sendable {
    typealias Entry = Timers.Entry

    /// The time that marks a removed timer. Its entry stays until such entries outnumber the others.
    private static var removed: UInt64 { .max }

    private var slots: [Entry] = []
    /// The first entry that is not removed.
    private var head: Int = 0
    private var lastTime: UInt64 = 0
    private(set) var count: Int = 0

    var first: Entry? { count > 0 ? slots[head] : nil }
    var entries: [Entry] { slots.filter { $0.time != Self.removed } }

    subscript(id: UInt64) -> UInt64? { find(id).map { slots[$0].time } }

    func admits(_ entry: Entry) -> Bool {
        entry.time != Self.removed && (count == 0 || entry.id > slots[slots.count - 1].id && entry.time >= lastTime)
    }

    mutating func append(_ entry: Entry) {
        assert(admits(entry))
        slots.append(entry)
        (lastTime, count) = (entry.time, count + 1)
    }

    /// Returns the timer's time.
    mutating func remove(_ id: UInt64) -> UInt64? {
        guard let index = find(id) else { return nil }
        let time: UInt64 = exchange(&slots[index].time, with: Self.removed)
        count -= 1
        if count == 0 || slots.count > 2 * count + 64 {
            compact()
        } else {
            while slots[head].time == Self.removed { head += 1 }
        }
        return time
    }

    private mutating func compact() {
        var kept: Int = 0
        let head: Int = head
        var all: MutableSpan<Entry> = slots.mutableSpan
        // Without a branch, since removed entries come at random.
        for index in head..<all.count {
            let entry: Entry = all[index]
            all[kept] = entry
            kept &+= entry.time == Self.removed ? 0 : 1
        }
        assert(kept == count)
        slots.removeLast(slots.count - count)
        self.head = 0
        if slots.capacity > 16 * (count + 64) { slots = entries }
    }

    @inline(__always) private func find(_ id: UInt64) -> Int? {
        guard count > 0, case let last = slots[slots.count - 1].id, id >= slots[head].id, id <= last else { return nil }
        guard id != slots[head].id else { return head }
        // The numbers differ by 1 at least, so a young timer is near the end.
        var length: Int = Int(min(last - id, UInt64(slots.count - head - 1))) + 1
        var index: Int = slots.count - length
        while length > 1 {
            let half: Int = length / 2
            // The sign bit is the borrow of id - other. A comparison would become a branch, which the CPU mispredicts half of the time.
            let other: UInt64 = slots[index &+ half].id
            let borrow: UInt64 = ~id & other | ~(id ^ other) & (id &- other)
            index &+= half & ~(Int(truncatingIfNeeded: borrow) >> 63)
            length &-= half
        }
        return slots[index].id == id && slots[index].time != Self.removed ? index : nil
    }
}

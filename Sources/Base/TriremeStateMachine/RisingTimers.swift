// Timers whose numbers and times both rise, such as those of orders or requests with one lifetime.

/// They are in runs of bounded length, so that no call moves or copies many of them.
struct RisingTimers: Sendable {
    typealias Entry = Timers.Entry

    private static var runTimers: Int { 4_096 }

    /// Oldest first. None is empty.
    private var closed: [RisingRun] = []
    private var open: RisingRun = RisingRun()
    private var closedCount: Int = 0

    var count: Int { closedCount + open.count }
    @inline(__always) var first: Entry? { closedCount > 0 ? closed[0].first : open.first }
    var entries: [Entry] { closed.flatMap(\.entries) + open.entries }

    subscript(id: UInt64) -> UInt64? { place(of: id).map { closed[$0][id] } ?? open[id] }

    @inline(__always) func admits(_ entry: Entry) -> Bool {
        open.count > 0 || closedCount == 0 ? open.admits(entry) : closed[closed.count - 1].admits(entry)
    }

    @inline(__always) mutating func append(_ entry: Entry) {
        if open.count == Self.runTimers { closeRun() }
        open.append(entry)
    }
    private mutating func closeRun() {
        closed.append(exchange(&open, with: RisingRun(room: Self.runTimers)))
        closedCount += Self.runTimers
    }

    @inline(__always) mutating func removeFirst() {
        guard closedCount > 0 else { return open.removeFirst() }
        closedCount -= 1
        if closed[0].count == 1 { closed.removeFirst() } else { closed[0].removeFirst() }
    }

    /// Returns the timer's time.
    @inline(__always) mutating func remove(_ id: UInt64) -> UInt64? { count > 0 ? removeFromRun(id) : nil }
    private mutating func removeFromRun(_ id: UInt64) -> UInt64? {
        guard let place = place(of: id) else { return open.remove(id) }
        guard let time = closed[place].remove(id) else { return nil }
        closedCount -= 1
        if closed[place].count == 0 { closed.remove(at: place) }
        return time
    }

    /// The closed run that would have this number.
    @inline(__always) private func place(of id: UInt64) -> Int? {
        guard closedCount > 0, id <= closed[closed.count - 1].lastID else { return nil }
        guard id > closed[0].lastID else { return 0 }
        var range: Range<Int> = 1..<closed.count - 1
        while !range.isEmpty {
            let middle: Int = range.lowerBound + range.count / 2
            range = closed[middle].lastID < id ? middle + 1..<range.upperBound : range.lowerBound..<middle
        }
        return range.lowerBound
    }
}

/// One array has them in both orders, so setting and firing one need no hashing, and touch only the array's ends.
private struct RisingRun: Sendable {
    typealias Entry = Timers.Entry

    /// The time that marks a removed timer. Its entry stays until such entries outnumber the others.
    private static var removed: UInt64 { .max }

    private var slots: [Entry] = []
    /// The first entry that is not removed.
    private var head: Int = 0
    private var lastTime: UInt64 = 0
    /// No timer of the run has a higher number.
    private(set) var lastID: UInt64 = 0
    private(set) var count: Int = 0

    init(room: Int = 0) { if room > 0 { slots.reserveCapacity(room) } }

    @inline(__always) var first: Entry? { count > 0 ? slots[head] : nil }
    var entries: [Entry] { slots.filter { $0.time != Self.removed } }

    subscript(id: UInt64) -> UInt64? { find(id).map { slots[$0].time } }

    @inline(__always) func admits(_ entry: Entry) -> Bool {
        entry.time != Self.removed && (count == 0 || entry.id > lastID && entry.time >= lastTime)
    }

    @inline(__always) mutating func append(_ entry: Entry) {
        assert(admits(entry))
        slots.append(entry)
        (lastID, lastTime, count) = (entry.id, entry.time, count + 1)
    }

    /// Returns the timer's time.
    mutating func remove(_ id: UInt64) -> UInt64? { find(id).map { remove(at: $0) } }
    @inline(__always) mutating func removeFirst() { _ = remove(at: head) }

    @inline(__always) private mutating func remove(at index: Int) -> UInt64 {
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

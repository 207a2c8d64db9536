// Finds the earliest timer.
import CTriremeMemory

/// Timers with one lifetime, such as leases, come in the order in which they fire. A queue takes those, and a binary heap takes the others.
///
/// The entry of a cancelled timer stays until it is the first, or until such entries outnumber the others. The table says which these are.
struct TimerOrder: Sendable {
    typealias Entry = Timers.Entry

    /// It ascends from `head` on.
    private var queue: [Entry] = []
    private var head: Int = 0
    private var heap: [Entry] = []

    @inline(__always) var first: Entry? {
        head < queue.count ? min(queue[head], heap.first ?? queue[head]) : heap.first
    }

    /// Starts to load the heap's last entry and two above it. That cache miss then overlaps with the table's.
    @inline(__always) func prefetchEnd() {
        heap.withUnsafeBufferPointer { entries in
            guard let base = entries.baseAddress else { return }
            for level in 0..<3 { trm_prefetch_line(base + entries.count &>> level) }
        }
    }

    /// The table has the entry already.
    mutating func insert(_ entry: Entry, _ table: borrowing TimerTable) {
        // Otherwise one distant timer would keep all later ones out of the queue.
        if !fitsQueue(entry), case let last = queue.removeLast(), table.contains(last) { push(last) }
        if fitsQueue(entry) { queue.append(entry) } else { push(entry) }
    }

    /// The table no longer has the entry.
    mutating func forget(_ entry: Entry, _ table: borrowing TimerTable) {
        guard count <= 2 * table.count + 64 else { return keepOnly(table) }
        if heap.first == entry {
            repeat { pop() } while heap.first.map({ isCancelled($0, table) }) ?? false
        }
        guard head < queue.count, queue[head] == entry else { return }
        repeat { head += 1 } while head < queue.count && isCancelled(queue[head], table)
        if 2 * head >= queue.count { queue.removeFirst(exchange(&head, with: 0)) }
    }

    /// Some of the timers, with a table of their own. Call `tidy` first.
    func part(_ isTaken: (UInt64) -> Bool) -> (table: TimerTable, order: TimerOrder) {
        var order: TimerOrder = TimerOrder()
        order.queue = Entry.filter(queue[head...]) { isTaken($0.id) }
        order.heap = Entry.filter(heap[...]) { isTaken($0.id) }
        order.makeHeap()
        // The part doubles before it splits again, so it gets most of that room now.
        var table: TimerTable = TimerTable(room: 3 * order.count / 2)
        for entry in order.queue { _ = table.update(entry) }
        for entry in order.heap { _ = table.update(entry) }
        return (table, order)
    }

    /// Drops the entries of cancelled timers.
    mutating func tidy(_ table: borrowing TimerTable) { if count > table.count { keepOnly(table) } }

    private var count: Int { queue.count - head + heap.count }

    /// The counts save a lookup, which would often miss the cache.
    @inline(__always) private func isCancelled(_ entry: Entry, _ table: borrowing TimerTable) -> Bool {
        count > table.count && !table.contains(entry)
    }

    private func fitsQueue(_ entry: Entry) -> Bool { head == queue.count || queue[queue.count - 1] < entry }

    private mutating func keepOnly(_ table: borrowing TimerTable) {
        (queue, heap) = (
            Entry.filter(queue[head...]) { table.contains($0) }, Entry.filter(heap[...]) { table.contains($0) }
        )
        head = 0
        // A timer that was cancelled, and then set to the same time, may have two entries.
        if count > table.count { (queue, heap) = ([], table.entries) }
        makeHeap()
    }
    private mutating func makeHeap() { for place in (0..<heap.count / 2).reversed() { sink(heap[place], from: place) } }

    private mutating func push(_ entry: Entry) {
        var place = heap.count
        heap.append(entry)
        while place > 0, entry < heap[(place - 1) / 2] {
            heap.swapAt(place, (place - 1) / 2)
            place = (place - 1) / 2
        }
    }

    private mutating func pop() {
        let last: Entry = heap.removeLast()
        if !heap.isEmpty { sink(last, from: 0) }
    }

    /// Stores the entry at `start` or below it, in place of the one at `start`.
    private mutating func sink(_ entry: Entry, from start: Int) {
        var entries: MutableSpan<Entry> = heap.mutableSpan
        var (place, child): (Int, Int) = (start, 2 &* start &+ 1)
        // Most entries belong near the leaves. So the hole goes down all the way, with one comparison a level, and then rises.
        while child < entries.count {
            // The loop has no branch to guess, so the CPU does not load the eight entries two levels down by itself.
            entries.withUnsafeBufferPointer { all in
                for step in 0..<3 { trm_prefetch_line(all.baseAddress.unsafelyUnwrapped + (4 &* (child &+ step) &+ 3)) }
            }
            if child &+ 1 < entries.count {
                child &+= entries[unchecked: child &+ 1] < entries[unchecked: child] ? 1 : 0
            }
            entries[unchecked: place] = entries[unchecked: child]
            (place, child) = (child, 2 &* child &+ 1)
        }
        while place > start, case let parent = (place &- 1) &>> 1, entry < entries[parent] {
            entries[place] = entries[parent]
            place = parent
        }
        entries[place] = entry
    }
}

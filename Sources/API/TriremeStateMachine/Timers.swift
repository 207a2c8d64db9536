// A set of timers that a state machine keeps in its state.

/// Timers by number, each due at an agreed time in microseconds since 1970. They fire in the order of time, and then of number.
///
/// Return ``next`` from ``StateMachine/nextTimer``, and call ``takeDue(at:)`` in ``StateMachine/fire(at:)``. They are part of the state:
/// write them into snapshots, and add their ``digest``.
///
/// Setting, cancelling and taking a timer cost O(log n), amortized. ``next`` and ``digest`` cost O(1).
public struct Timers: Sendable {
    private struct Entry: Comparable {
        var time: UInt64
        var id: UInt64
        static func < (a: Entry, b: Entry) -> Bool { (a.time, a.id) < (b.time, b.id) }
        var hash: UInt64 {
            var word = (time &* 0x9E37_79B9_7F4A_7C15 &+ id &+ 1) &* 0xBF58_476D_1CE4_E5B9
            word = (word ^ word >> 31) &* 0x94D0_49BB_1331_11EB
            return word ^ word >> 29
        }
    }
    package private(set) var times: [UInt64: UInt64] = [:]
    /// A binary heap. Cancelled entries stay until they reach the top, or outnumber the others.
    private var heap: [Entry] = []
    /// The same for the same timers, whatever led to them.
    public private(set) var digest: UInt64 = 0

    /// Starts with no timer set.
    public init() {}

    /// How many timers are set.
    public var count: Int { times.count }
    /// Whether no timer is set.
    public var isEmpty: Bool { times.isEmpty }
    /// When the earliest timer is due.
    public var next: UInt64? { heap.first?.time }
    /// When this timer is due; `nil` if it is not set.
    public subscript(id: UInt64) -> UInt64? { times[id] }

    /// Sets a timer, or moves it if it is set.
    public mutating func set(_ id: UInt64, at time: UInt64) {
        let former = times.updateValue(time, forKey: id)
        guard former != time else { return }
        let entry = Entry(time: time, id: id)
        digest &+= entry.hash
        push(entry)
        if let former { forget(Entry(time: former, id: id)) }
    }
    /// Returns whether the timer was set.
    @discardableResult public mutating func cancel(_ id: UInt64) -> Bool {
        guard let time = times.removeValue(forKey: id) else { return false }
        forget(Entry(time: time, id: id))
        return true
    }
    /// Removes the earliest timer if it is due at `timestamp`, and returns its number.
    public mutating func takeDue(at timestamp: UInt64) -> UInt64? {
        guard let first = heap.first, first.time <= timestamp else { return nil }
        cancel(first.id)
        return first.id
    }

    /// Writes the timers, in the order in which they fire.
    public func write(to writer: inout SnapshotWriter) throws(SnapshotError) {
        try writer.write(UInt64(count))
        for entry in sorted {
            try writer.write(entry.id)
            try writer.write(entry.time)
        }
    }
    /// Reads what ``write(to:)`` wrote.
    public init(from reader: inout SnapshotReader) throws(SnapshotError) {
        for _ in 0..<(try reader.read(UInt64.self)) { set(try reader.read(), at: try reader.read()) }
    }

    private var sorted: [Entry] { times.map { Entry(time: $0.value, id: $0.key) }.sorted() }

    private mutating func forget(_ entry: Entry) {
        digest &-= entry.hash
        // A sorted array is a heap.
        if heap.count > 2 * times.count + 64 { heap = sorted }
        while let first = heap.first, times[first.id] != first.time { removeFirst() }
    }
    private mutating func push(_ entry: Entry) {
        var place = heap.count
        heap.append(entry)
        while place > 0, entry < heap[(place - 1) / 2] {
            heap.swapAt(place, (place - 1) / 2)
            place = (place - 1) / 2
        }
    }
    private mutating func removeFirst() {
        heap.swapAt(0, heap.count - 1)
        heap.removeLast()
        var place = 0
        while 2 * place + 1 < heap.count {
            var child = 2 * place + 1
            if child + 1 < heap.count, heap[child + 1] < heap[child] { child += 1 }
            guard heap[child] < heap[place] else { return }
            heap.swapAt(place, child)
            place = child
        }
    }
}

// A set of timers that a state machine keeps in its state.

/// Timers by number, each due at an agreed time in microseconds since 1970. They fire in the order of time, and then of number.
///
/// Return ``next`` from ``StateMachine/nextTimer``, and call ``takeDue(at:)`` in ``StateMachine/fire(at:)``. They are part of the state:
/// write them into snapshots, and add their ``digest``.
///
/// Setting, cancelling and taking a timer cost O(log n), and no call passes over more than a small part of them, also after a copy.
/// They are fastest while numbers and times rise. ``next`` and ``digest`` cost O(1).
public struct Timers: Sendable {
    struct Entry: Comparable {
        var time: UInt64
        var id: UInt64
        static func < (a: Entry, b: Entry) -> Bool { a.rank < b.rank }
        /// Chooses without a branch, which the CPU would mispredict half of the time.
        @inline(__always) static func earlier(_ a: Entry, _ b: Entry) -> Entry {
            let mask: UInt64 = 0 &- (b < a ? 1 : 0)
            return Entry(time: a.time ^ (a.time ^ b.time) & mask, id: a.id ^ (a.id ^ b.id) & mask)
        }
        /// Filters without a branch, for the same reason.
        @inline(__always) static func filter(_ entries: ArraySlice<Entry>, _ isKept: (Entry) -> Bool) -> [Entry] {
            // With no capacity, this initializer writes its count into the empty array that all threads share.
            guard !entries.isEmpty else { return [] }
            return Array(unsafeUninitializedCapacity: entries.count) { kept, count in
                var next: Int = 0
                for entry in entries {
                    kept.initializeElement(at: next, to: entry)
                    next &+= isKept(entry) ? 1 : 0
                }
                count = next
            }
        }
        /// Compares without a branch.
        private var rank: UInt128 { UInt128(time) << 64 | UInt128(id) }
        var hash: UInt64 {
            var word = (time &* 0x9E37_79B9_7F4A_7C15 &+ id &+ 1) &* 0xBF58_476D_1CE4_E5B9
            word = (word ^ word >> 31) &* 0x94D0_49BB_1331_11EB
            return word ^ word >> 29
        }
    }
    /// A timer is in one of these two.
    private var rising: RisingTimers = RisingTimers()
    private var scattered: ScatteredTimers = ScatteredTimers()
    /// The same for the same timers, whatever led to them.
    public private(set) var digest: UInt64 = 0

    /// Starts with no timer set.
    public init() {}

    /// How many timers are set.
    public var count: Int { rising.count + scattered.count }
    /// Whether no timer is set.
    public var isEmpty: Bool { count == 0 }
    /// When the earliest timer is due.
    public var next: UInt64? { first?.time }
    /// When this timer is due; `nil` if it is not set.
    public subscript(id: UInt64) -> UInt64? { rising[id] ?? scattered[id] }
    /// When each timer is due, by its number. It costs O(n).
    package var times: [UInt64: UInt64] { Dictionary(uniqueKeysWithValues: entries.map { ($0.id, $0.time) }) }

    /// Sets a timer, or moves it if it is set.
    public mutating func set(_ id: UInt64, at time: UInt64) {
        let entry = Entry(time: time, id: id)
        if rising.admits(entry), scattered[id] == nil {
            digest &+= entry.hash
            return rising.append(entry)
        }
        let former: UInt64? = rising.remove(id)
        noteRemoved(id, scattered.update(entry) ?? former)
        digest &+= entry.hash
    }
    /// Returns whether the timer was set.
    @discardableResult public mutating func cancel(_ id: UInt64) -> Bool {
        let time: UInt64? = rising.remove(id) ?? scattered.remove(id)
        noteRemoved(id, time)
        return time != nil
    }
    /// Removes the earliest timer if it is due at `timestamp`, and returns its number.
    public mutating func takeDue(at timestamp: UInt64) -> UInt64? {
        guard let first, first.time <= timestamp else { return nil }
        if first == rising.first { rising.removeFirst() } else { _ = scattered.remove(first.id) }
        digest &-= first.hash
        return first.id
    }

    /// Writes the timers, in the order in which they fire.
    public func write(to writer: inout SnapshotWriter) throws(SnapshotError) {
        try writer.write(UInt64(count))
        for entry in entries.sorted() {
            try writer.write(entry.id)
            try writer.write(entry.time)
        }
    }
    /// Reads what ``write(to:)`` wrote.
    public init(from reader: inout SnapshotReader) throws(SnapshotError) {
        for _ in 0..<(try reader.read(UInt64.self)) { set(try reader.read(), at: try reader.read()) }
    }

    private var entries: [Entry] { rising.entries + scattered.entries }
    @inline(__always) private var first: Entry? { scattered.first.map { min($0, rising.first ?? $0) } ?? rising.first }

    private mutating func noteRemoved(_ id: UInt64, _ time: UInt64?) {
        if let time { digest &-= Entry(time: time, id: id).hash }
    }
}

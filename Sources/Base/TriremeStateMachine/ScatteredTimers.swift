// Timers that come in any order.

/// Growing, tidying and the first write after a copy each pass over a whole table. So many timers are spread over small tables by their
/// numbers, and a tournament among those finds the earliest. The tables split one at a time, as in linear hashing.
struct ScatteredTimers: Sendable {
    typealias Entry = Timers.Entry

    /// On average. A part has up to twice as many when it splits, and that is the longest pause.
    private static var timersPerPart: Int { 3_800 }
    /// Stands for an empty part. No timer comes after it.
    private static var never: Entry { Entry(time: .max, id: .max) }

    private let hash: TimerHash = TimerHash()
    /// Has all timers while there are no parts.
    private var few: TimerPart = TimerPart()
    private var parts: [TimerPart] = []
    private var countInParts: Int = 0
    /// A binary tree from place 1 on, whose leaves are the parts' first timers. Each node has the earlier of its children.
    private var winners: [Entry] = []
    /// The least power of two that is not below the number of parts.
    private var leaves: Int { winners.count / 2 }

    var count: Int { few.count + countInParts }
    var entries: [Entry] { few.entries + parts.flatMap(\.entries) }
    @inline(__always) var first: Entry? { countInParts > 0 ? winners[1] : few.first }

    @inline(__always) subscript(id: UInt64) -> UInt64? {
        // A copy of the part would retain its arrays.
        countInParts > 0
            ? parts.withUnsafeBufferPointer { ($0.baseAddress.unsafelyUnwrapped + part(of: id)).pointee[id] } : few[id]
    }

    /// Returns the timer's former time.
    @inline(__always) mutating func update(_ entry: Entry) -> UInt64? {
        countInParts == 0 && few.count < 2 * Self.timersPerPart ? few.update(entry) : updateAmongMany(entry)
    }

    /// Returns the timer's time.
    @inline(__always) mutating func remove(_ id: UInt64) -> UInt64? {
        countInParts == 0 ? few.remove(id) : removeAmongMany(id)
    }

    private mutating func updateAmongMany(_ entry: Entry) -> UInt64? {
        if countInParts == 0 {
            (countInParts, winners) = (few.count, [Self.never, few.first ?? Self.never])
            parts = [exchange(&few, with: TimerPart())]
        }
        let part: Int = part(of: entry.id)
        parts[part].order.prefetchEnd()
        let former: UInt64? = parts[part].update(entry)
        if case let first = winners[leaves + part], entry < first || entry.id == first.id { review(part) }
        if former == nil { countInParts += 1 }
        if countInParts > parts.count * Self.timersPerPart { split() }
        return former
    }

    private mutating func removeAmongMany(_ id: UInt64) -> UInt64? {
        let part: Int = part(of: id)
        parts[part].order.prefetchEnd()
        guard let time = parts[part].remove(id) else { return nil }
        countInParts -= 1
        if countInParts == 0 {
            (parts, winners) = ([], [])
        } else if winners[leaves + part].id == id {
            review(part)
            // The earliest timer most often goes next.
            parts[self.part(of: winners[1].id)].table.prefetch(winners[1].id)
        }
        return time
    }

    @inline(__always) private func part(of id: UInt64) -> Int {
        let place: Int = hash.high(id) & (leaves &- 1)
        return place &- (place < parts.count ? 0 : leaves &>> 1)
    }

    private mutating func split() {
        if parts.count == leaves {
            winners = Array(repeating: Self.never, count: 4 * leaves)
            for part in parts.indices { review(part) }
        }
        let (bit, source): (Int, Int) = (leaves / 2, parts.count - leaves / 2)
        parts.append(parts[source].split { [hash] in hash.high($0) & bit != 0 })
        review(source)
        review(parts.count - 1)
    }

    @inline(__always) private mutating func review(_ part: Int) {
        var (place, winner): (Int, Entry) = (leaves + part, parts[part].first ?? Self.never)
        var nodes: MutableSpan<Entry> = winners.mutableSpan
        while place > 0, nodes[place] != winner {
            nodes[place] = winner
            (place, winner) = (place &>> 1, Entry.earlier(winner, nodes[place ^ 1]))
        }
    }
}

/// Timers by number and by time.
private struct TimerPart: Sendable {
    typealias Entry = Timers.Entry

    fileprivate var table: TimerTable = TimerTable()
    fileprivate var order: TimerOrder = TimerOrder()

    var count: Int { table.count }
    var entries: [Entry] { table.entries }
    @inline(__always) var first: Entry? { order.first }
    @inline(__always) subscript(id: UInt64) -> UInt64? { table[id] }

    mutating func update(_ entry: Entry) -> UInt64? {
        let former: UInt64? = table.update(entry)
        guard former != entry.time else { return former }
        order.insert(entry, table)
        if let former { order.forget(Entry(time: former, id: entry.id), table) }
        return former
    }

    mutating func remove(_ id: UInt64) -> UInt64? {
        guard let time = table.remove(id) else { return nil }
        order.forget(Entry(time: time, id: id), table)
        return time
    }

    /// Moves some timers to a new part.
    mutating func split(_ leaves: (UInt64) -> Bool) -> TimerPart {
        order.tidy(table)
        let other: (table: TimerTable, order: TimerOrder) = order.part(leaves)
        (table, order) = order.part { !leaves($0) }
        return TimerPart(table: other.table, order: other.order)
    }
}

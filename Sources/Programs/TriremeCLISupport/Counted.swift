// What `status` and the benchmarks hand to `StageTable`.

/// Counters by name, in the order of the counters page.
package struct Counted: Sendable {
    package private(set) var entries: [(name: String, value: UInt64)]
    private var places: [String: Int] = [:]

    package init(_ entries: [(name: String, value: UInt64)] = []) {
        self.entries = []
        for (name, value) in entries { add(name, value) }
    }

    package mutating func add(_ name: String, _ value: UInt64) {
        let place = place(name)
        entries[place].value &+= value
    }
    package mutating func raise(_ name: String, to value: UInt64) {
        let place = place(name)
        entries[place].value = max(entries[place].value, value)
    }
    private mutating func place(_ name: String) -> Int {
        if let place = places[name] { return place }
        places[name] = entries.count
        entries.append((name, 0))
        return entries.count - 1
    }

    /// 0 for a name that the replicas do not count.
    package subscript(name: String) -> UInt64 { places[name].map { entries[$0].value } ?? 0 }
}

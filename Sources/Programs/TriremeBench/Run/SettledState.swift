// What replicas must agree about when nothing is under way.

/// How many commands a replica has executed is no part of it: one that took over another one's snapshot has executed fewer.
package struct SettledState: Hashable {
    package var commitIndex: UInt64
    package var executedSlot: UInt64
    package var hash: UInt64

    package init(_ counters: [(name: String, value: UInt64)]) {
        let values = Dictionary(counters.map { ($0.name, $0.value) }) { first, _ in first }
        commitIndex = values["commitIndex"] ?? 0
        executedSlot = values["executedSlot"] ?? 0
        hash = values["stateHash"] ?? 0
    }
}

// Backups that keep one shard from preparing transactions with other shards. Replicated state.

struct Pauses {
    private struct Pause {
        let id: TransactionHeader.ID
        /// So a backup that has died blocks nothing for ever.
        let until: UInt64
    }
    private var all: [Pause] = []

    var isEmpty: Bool { all.isEmpty }
    var ids: [TransactionHeader.ID] { all.map(\.id) }

    mutating func begin(_ id: TransactionHeader.ID, microseconds: UInt64, at now: UInt64) {
        all.append(Pause(id: id, until: now + min(microseconds, .max - now)))
    }
    mutating func prolong(_ id: TransactionHeader.ID, microseconds: UInt64, at now: UInt64) -> Bool {
        guard end(id) else { return false }
        begin(id, microseconds: microseconds, at: now)
        return true
    }
    /// A transaction that is admitted removes the pauses that have run out. So their backups learn of it, whatever the clocks do ◆.
    mutating func admits(at now: UInt64) -> Bool {
        all.removeAll { $0.until < now }
        return all.isEmpty
    }
    /// Returns whether the pause has held.
    mutating func end(_ id: TransactionHeader.ID) -> Bool {
        defer { all.removeAll { $0.id == id } }
        return all.contains { $0.id == id }
    }
}

// Takes the reply to a command that has waited for a lock from the thread that executes to whoever holds its ticket. Any thread.
import Synchronization

/// It is not replicated. A reply may come before its listener does.
package final class LateReplies: Sendable {
    /// Gets `nil` where this replica will not learn the reply. It must not wait.
    package typealias Listener = @Sendable ([UInt8]?) -> Void

    private struct Entry {
        /// A session may ask again, so its reply stays until ``forget(_:)``.
        let isKept: Bool
        var reply: [UInt8]?
        var listeners: [Listener] = []
    }
    private struct State {
        var entries: [UInt64: Entry] = [:]
        /// The last replies that had no listener yet, oldest first. Most are claimed a moment later.
        var unclaimed: [(ticket: UInt64, bytes: Int)] = []
        var unclaimedBytes: Int = 0

        /// A ticket may never reach a listener, as that of a read which is repeated.
        mutating func noteUnclaimed(_ ticket: UInt64, bytes: Int) {
            unclaimed.append((ticket, 1_024 + bytes))
            unclaimedBytes += 1_024 + bytes
            guard unclaimedBytes > 256 << 20 else { return }
            var count = 0
            while unclaimedBytes > 192 << 20 {
                entries[unclaimed[count].ticket] = nil
                (unclaimedBytes, count) = (unclaimedBytes - unclaimed[count].bytes, count + 1)
            }
            unclaimed.removeFirst(count)
        }
    }
    private let state: Mutex<State> = Mutex(State())

    package init() {}

    // MARK: The thread that executes

    package func expect(_ ticket: UInt64, isKept: Bool) {
        state.withLock { $0.entries[ticket] = Entry(isKept: isKept) }
    }
    package func isExpected(_ ticket: UInt64) -> Bool { state.withLock { $0.entries[ticket] != nil } }

    package func deliver(_ reply: [UInt8], to ticket: UInt64) {
        let listeners: [Listener] = state.withLock { state in
            guard let entry = state.entries[ticket] else { return [] }
            let isNeeded = entry.isKept || entry.listeners.isEmpty
            state.entries[ticket] = isNeeded ? Entry(isKept: entry.isKept, reply: reply) : nil
            if isNeeded, !entry.isKept { state.noteUnclaimed(ticket, bytes: reply.count) }
            return entry.listeners
        }
        for listener in listeners { listener(reply) }
    }

    func forget(_ ticket: UInt64) { state.withLock { $0.entries[ticket] = nil } }

    /// Another state replaces this one. Only sessions may ask for what that has.
    func reset(to queue: LockQueue.Stored?) {
        var next = State()
        for case .command(let ticket, _, .some) in queue?.waiters.map(\.work) ?? [] {
            next.entries[ticket] = Entry(isKept: true)
        }
        for reply in queue?.replies ?? [] { next.entries[reply.ticket] = Entry(isKept: true, reply: reply.bytes) }
        for entry in state.withLock({ [next] in exchange(&$0, with: next) }).entries.values {
            for listener in entry.listeners { listener(nil) }
        }
    }

    // MARK: Whoever holds a ticket

    /// Calls the listener once, perhaps before it returns. Returns false, and never calls it, for a ticket that is unknown here.
    package func listen(to ticket: UInt64, _ listener: @escaping Listener) -> Bool {
        let entry: Entry? = state.withLock { state in
            guard let entry = state.entries[ticket] else { return nil }
            if entry.reply == nil {
                state.entries[ticket]?.listeners.append(listener)
            } else if !entry.isKept {
                state.entries[ticket] = nil
            }
            return entry
        }
        if let reply = entry?.reply { listener(reply) }
        return entry != nil
    }

    /// The ticket's listeners get `nil` now.
    package func giveUp(_ ticket: UInt64) {
        let entry = state.withLock { state in
            let entry = state.entries[ticket]
            state.entries[ticket] = entry.flatMap { $0.isKept ? Entry(isKept: true, reply: $0.reply) : nil }
            return entry
        }
        for listener in entry?.listeners ?? [] { listener(nil) }
    }
}

// Who waits for one shard's locks, and which readers share them (PROTOCOL §19). Replicated state, and pure.

/// First come, first served: a transaction takes no lock that an earlier waiter needs, and a command passes no earlier command ◆.
package struct LockQueue {
    struct Waiter {
        enum Work {
            case command(ticket: UInt64, bytes: [UInt8], session: UInt64?)
            case prepare(TransactionHeader, member: Int, commands: [TransactionPart])
            /// Keeps transactions away from a key, while its sender repeats a command or a read.
            case claim(TransactionHeader.ID)
        }
        let work: Work
        /// None for a command that needs all keys.
        let locks: [KeyLock]
        var until: UInt64

        var id: TransactionHeader.ID? {
            switch work {
            case .command: nil
            case .prepare(let header, _, _): header.id
            case .claim(let id): id
            }
        }
        var session: UInt64? { if case .command(_, _, let session) = work { session } else { nil } }
        /// About what it takes in memory.
        fileprivate var bytes: Int {
            switch work {
            case .command(_, let bytes, _): 16 * locks.count + bytes.count
            case .prepare(_, _, let commands): commands.reduce(16 * locks.count) { $0 + 48 + $1.bytes.count }
            case .claim: 16
            }
        }
    }
    struct Reader {
        let id: TransactionHeader.ID
        let keys: [UInt64]
    }
    /// A no to a prepare that has waited. It is kept for the coordinator alone.
    struct Refusal {
        let id: TransactionHeader.ID
        let reason: TransactionRefusal
        let until: UInt64
    }
    /// To a session's command that has waited. The session itself keeps only the ticket.
    struct Reply {
        let ticket: UInt64
        let bytes: [UInt8]
    }
    package struct Stored {
        var waiters: [Waiter] = []
        var readers: [Reader] = []
        var refusals: [Refusal] = []
        var replies: [Reply] = []
        var tickets: UInt64 = 0
    }

    /// Of the prepares that wait.
    var waitingCommands: [TransactionPart] {
        (stored?.waiters ?? []).flatMap { waiter -> [TransactionPart] in
            if case .prepare(_, _, let commands) = waiter.work { commands } else { [] }
        }
    }

    /// A command waits so long at most, and not at all for an older lock. Such a lock belongs to a shard without a quorum.
    package static let timeoutMicroseconds: UInt64 = 10_000_000
    /// A claim lasts so long, unless its sender repeats it.
    package static let claimMicroseconds: UInt64 = 2_000_000
    package static let waitersMaximum: Int = 16_384
    /// The last waiter may pass it, so that a command of any length can wait.
    private static let bytesMaximum: Int = 64 << 20
    private static let replyBytesMaximum: Int = 16 << 20

    private var state: Stored = Stored()
    private var readerCounts: [UInt64: Int] = [:]
    private var ofCommands: NeededLocks = NeededLocks()
    private var ofAll: NeededLocks = NeededLocks()
    private var needsAllKeys: Bool = false
    private var waitingBytes: Int = 0
    private var replyBytes: Int = 0
    /// When the first waiter's time is up.
    private(set) var dueAt: UInt64 = .max

    init(_ stored: Stored? = nil) {
        guard let stored else { return }
        state = Stored(refusals: stored.refusals, replies: stored.replies, tickets: stored.tickets)
        replyBytes = stored.replies.reduce(0) { $0 + 64 + $1.bytes.count }
        for reader in stored.readers { share(reader.keys, with: reader.id) }
        for waiter in stored.waiters { keep(waiter) }
    }

    /// `nil` while it has nothing, so that a snapshot is as an earlier program writes it.
    var stored: Stored? {
        state.tickets == 0 && state.waiters.isEmpty && state.readers.isEmpty && state.refusals.isEmpty ? nil : state
    }

    // MARK: Readers

    var hasReaders: Bool { !readerCounts.isEmpty }
    var sharedKeys: some Collection<UInt64> { readerCounts.keys }
    func isShared(_ key: UInt64) -> Bool { readerCounts[key] != nil }
    func sharedKeys(of id: TransactionHeader.ID) -> [UInt64] { state.readers.first { $0.id == id }?.keys ?? [] }

    mutating func share(_ keys: [UInt64], with id: TransactionHeader.ID) {
        guard !keys.isEmpty else { return }
        state.readers.append(Reader(id: id, keys: keys))
        for key in keys { readerCounts[key, default: 0] += 1 }
    }
    mutating func release(_ id: TransactionHeader.ID) {
        guard let place = state.readers.firstIndex(where: { $0.id == id }) else { return }
        for key in state.readers.remove(at: place).keys {
            readerCounts[key] = readerCounts[key].flatMap { $0 > 1 ? $0 - 1 : nil }
        }
    }

    // MARK: Waiters

    var count: Int { state.waiters.count }
    var hasRoom: Bool { count < Self.waitersMaximum && waitingBytes < Self.bytesMaximum }
    subscript(id: TransactionHeader.ID) -> Waiter? { state.waiters.first { $0.id == id } }

    func hasWaiter(of session: UInt64) -> Bool { state.waiters.contains { $0.session == session } }
    func holdsBackCommand(_ lock: KeyLock) -> Bool { ofCommands.conflicts(with: lock) }
    func holdsBackTransaction(_ locks: [KeyLock]) -> Bool { needsAllKeys || locks.contains(where: ofAll.conflicts) }

    mutating func nextTicket() -> UInt64 {
        state.tickets += 1
        return state.tickets
    }

    mutating func keep(_ waiter: Waiter) {
        state.waiters.append(waiter)
        ofAll.add(waiter.locks)
        if case .command = waiter.work { ofCommands.add(waiter.locks) }
        needsAllKeys = needsAllKeys || waiter.locks.isEmpty
        (waitingBytes, dueAt) = (waitingBytes + waiter.bytes, min(dueAt, waiter.until))
    }

    /// Empties the queue. Try each waiter as a newcomer, and ``keep(_:)`` those that have to wait again.
    mutating func takeAll() -> [Waiter] {
        (ofCommands, ofAll, needsAllKeys, waitingBytes, dueAt) = (NeededLocks(), NeededLocks(), false, 0, .max)
        return exchange(&state.waiters, with: [])
    }

    /// Lets a waiter stay until then. With 0 it is dropped at the next review. Returns whether there is one.
    @discardableResult mutating func prolong(_ id: TransactionHeader.ID, until: UInt64) -> Bool {
        guard let place = state.waiters.firstIndex(where: { $0.id == id }) else { return false }
        state.waiters[place].until = until
        dueAt = state.waiters.lazy.map { $0.until }.min() ?? .max
        return true
    }

    // MARK: Outcomes

    func refusal(of id: TransactionHeader.ID) -> TransactionRefusal? { state.refusals.last { $0.id == id }?.reason }
    mutating func keep(_ refusal: Refusal) { state.refusals.append(refusal) }
    /// They are in the order of their times, nearly.
    mutating func forgetRefusals(at now: UInt64) {
        if let first = state.refusals.first, first.until < now { state.refusals.removeAll { $0.until < now } }
    }

    /// Returns the tickets whose replies have made room.
    mutating func keep(_ reply: Reply) -> [UInt64] {
        state.replies.append(reply)
        replyBytes += 64 + reply.bytes.count
        guard replyBytes > Self.replyBytesMaximum else { return [] }
        var count = 0
        // An eighth at once, since each removal moves the rest.
        while replyBytes > Self.replyBytesMaximum / 8 * 7, count < state.replies.count - 1 {
            replyBytes -= 64 + state.replies[count].bytes.count
            count += 1
        }
        defer { state.replies.removeFirst(count) }
        return state.replies[..<count].map(\.ticket)
    }
}

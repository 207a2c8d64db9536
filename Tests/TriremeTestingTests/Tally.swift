// A small raw state machine, into which a test plants one mistake.
import Glibc
import Trireme

/// Adds amounts to accounts. Each command emits its account, and replies with the new balance.
struct Tally: PartitionedStateMachine {
    enum Mistake: CaseIterable {
        case wallClock, wallClockInSeconds, dictionaryOrder, hashValue, forgottenField, forgottenTimer, restoreAdds
        case perBatch, perBatchInDigest, stride, isOwn, isOwnInDigest, isWanted, skipsReply, snapshotThrows,
            onlyInVersion2
    }
    /// Commands with these accounts do something else than add.
    enum Special: UInt64 {
        /// Sets a timer so many microseconds ahead, which emits the time at which it fires.
        case timer = 100
        /// Moves an amount from account 0 to account 1, which may be in another partition.
        case transfer
        /// Shows the planted mistake.
        case trigger
    }
    static func add(_ amount: UInt64, to account: UInt64) -> [UInt8] { bytes(account) + bytes(amount) }
    static func command(_ special: Special, _ amount: UInt64 = 0) -> [UInt8] { add(amount, to: special.rawValue) }

    var mistake: Mistake?
    private(set) var balances: [UInt64: UInt64] = [:]
    private(set) var commands: UInt64 = 0
    private var chain: UInt64 = 0
    private var timers = Timers()

    init(_ mistake: Mistake? = nil) { self.mistake = mistake }
    static func maker(_ mistake: Mistake? = nil) -> () -> Tally { { Tally(mistake) } }
    var total: UInt64 { balances.values.reduce(0, &+) }
    var newestVersion: Int { mistake == .onlyInVersion2 ? 2 : 1 }

    static func partition(of command: borrowing RawSpan) -> Int? {
        let account = command.load(UInt64.self, at: 0)
        return account == Special.transfer.rawValue ? nil : Int(account)
    }
    static func apply(
        _ batch: borrowing CommandBatch, to partitions: borrowing Partitions<Tally>, replies: inout ReplyWriter
    ) {
        batch.forEach(replies: &replies) { command, reply in
            let amount = command.load(UInt64.self, at: 8)
            partitions[for: 0].balances[0, default: 0] &-= amount
            partitions[for: 1].balances[1, default: 0] &+= amount
            reply.emit(bytes(Special.transfer.rawValue))
        }
    }

    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        var (all, index) = (batch.commands, 0)
        while let command = all.next() {
            let (account, amount) = (command.load(UInt64.self, at: 0), command.load(UInt64.self, at: 8))
            commands += 1
            defer { index += 1 }
            switch Special(rawValue: account) {
            case .timer:
                timers.set(commands, at: batch.timestamp + amount)
                replies.write(bytes(batch.timestamp + amount))
            case .trigger:
                if mistake == .isWanted, replies.isWanted { chain += 1 }
                if mistake == .isOwnInDigest, batch.isOwn { chain += 1 }
                if mistake == .perBatchInDigest { chain += UInt64(index) }
                if mistake != .skipsReply { replies.write(bytes(trigger(batch, index: index))) }
            default:
                balances[account, default: 0] &+= amount
                replies.emit(bytes(account).span.bytes, of: index, in: batch)
                replies.write(bytes(balances[account, default: 0]))
            }
        }
    }
    private func trigger(_ batch: borrowing CommandBatch, index: Int) -> UInt64 {
        switch mistake {
        case .wallClock:
            var time = timespec()
            clock_gettime(CLOCK_REALTIME, &time)
            return UInt64(time.tv_sec * 1_000_000_000 + time.tv_nsec)
        case .wallClockInSeconds: return UInt64(time(nil))
        case .dictionaryOrder: return balances.keys.reduce(0) { $0 &* 31 &+ $1 }
        case .hashValue: return UInt64(truncatingIfNeeded: "account".hashValue)
        case .perBatch: return UInt64(index)
        case .stride: return UInt64(batch.stride)
        case .isOwn: return batch.isOwn ? 1 : 0
        case .onlyInVersion2: return batch.version == 2 && batch.isOwn ? 1 : 0
        default:
            return commands &+ batch.context(of: index).position.slot &* UInt64(batch.context(of: index).position.index)
        }
    }

    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        queries.forEach(replies: &replies) { query, reply in reply.append(balances[query.load(UInt64.self, at: 0)] ?? 0)
        }
    }
    var nextTimer: UInt64? { timers.next }
    mutating func fire(at moment: Moment, events: inout EventWriter) {
        while timers.takeDue(at: moment.timestamp) != nil { events.emit(bytes(moment.timestamp)) }
    }
    mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment, events: inout EventWriter) {
        events.emit(Array("session \(session) \(reason)".utf8))
    }

    func snapshot(to writer: inout SnapshotWriter) throws {
        if mistake == .snapshotThrows, commands > 3 { throw SnapshotError.malformed("planted") }
        try writer.write(mistake == .forgottenField ? 0 : commands)
        try writer.write(chain)
        try (mistake == .forgottenTimer ? Timers() : timers).write(to: &writer)
        for (account, balance) in balances.sorted(by: <) {
            try writer.write(account)
            try writer.write(balance)
        }
    }
    mutating func restore(from reader: inout SnapshotReader) throws {
        (commands, chain, timers) = (try reader.read(), try reader.read(), try Timers(from: &reader))
        if mistake != .restoreAdds { balances = [:] }
        while reader.leftBytes > 0 {
            let account = try reader.read(UInt64.self)
            balances[account, default: 0] &+= try reader.read(UInt64.self)
        }
    }
    /// It does not cover `commands` and the timers, so that their loss shows in other ways.
    var digest: UInt64 { balances.reduce(chain) { $0 &+ ($1.key &+ 1) &* 0x9E37_79B9_7F4A_7C15 &* $1.value } }
}

func bytes(_ number: UInt64) -> [UInt8] { withUnsafeBytes(of: number) { Array($0) } }
func number(_ bytes: [UInt8]) -> UInt64 { bytes.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) } }

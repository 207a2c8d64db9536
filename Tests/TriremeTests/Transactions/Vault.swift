// A service with transactions for tests, and one shard of it without a cluster.
import Testing
import TriremeShards

/// Each account remembers who has written it, so that a test can check the order.
struct Vault: MovableService, TimedService, Sendable {
    enum Action: Equatable {
        case add(Int)
        /// Takes the balance that another command of the transaction has read.
        case copy(from: Int)
        case reply(bytes: Int)
        /// The timer with the account's number adds 1,000 to it. Timers from 100 on do not say so.
        case schedule(at: UInt64)
        case cancel
        case novelty
        /// Only reads.
        case look
    }
    struct Command: Equatable {
        var account: Int
        var action: Action
        var author: Int = 0
    }
    struct Account: Equatable {
        var balance: Int = 100
        var authors: [Int] = []
    }
    /// The account before the command.
    struct Reply: Equatable {
        var balance: Int
        var writes: Int
        var padding: [UInt8] = []
    }
    enum Event: Equatable {
        case committed(Int, version: Int, session: UInt64?)
        case fired(UInt64)
        case ended(UInt64, isClosed: Bool)
    }
    var accounts: [Int: Account] = [:]

    static var newestVersion: Int { 3 }
    static var transactionsVersion: Int { 2 }
    static func version(of command: Command) -> Int { command.action == .novelty ? 4 : 1 }
    static func key(of command: Command) -> ShardKey { ShardKey(command.account) }
    static func key(ofQuery account: Int) -> ShardKey { ShardKey(account) }
    static func isReadOnly(_ command: Command, version: Int) -> Bool { command.action == .look }
    func keys(ofTimer timer: UInt64) -> [ShardKey]? { timer < 100 ? [ShardKey(timer)] : nil }
    func keys(ofSession session: UInt64) -> [ShardKey]? {
        session < 100 ? [ShardKey(session), ShardKey(session + 1)] : nil
    }

    func prepare(_ command: Command, in context: borrowing Context) -> Vote {
        var reply = answer(command.account)
        if case .reply(let bytes) = command.action { reply.padding = [UInt8](repeating: 1, count: bytes) }
        if case .add(let amount) = command.action, reply.balance + amount < 0 { return .no(reply) }
        return .yes(reply)
    }
    mutating func commit(_ command: Command, replies: [Reply], in context: inout Context) {
        guard command.action != .look else { return }
        if case .copy(let index) = command.action {
            accounts[command.account, default: .init()].balance = replies[index].balance
        }
        _ = execute(command, in: &context)
        context.emit(.committed(command.account, version: context.version, session: context.session))
    }
    mutating func execute(_ command: Command, in context: inout Context) -> Reply {
        let before = answer(command.account)
        accounts[command.account, default: .init()].authors.append(command.author)
        switch command.action {
        case .add(let amount): accounts[command.account]?.balance += amount
        case .schedule(let time): context.schedule(UInt64(command.account), at: time)
        case .cancel: context.cancel(UInt64(command.account))
        case .copy, .reply, .novelty, .look: break
        }
        return before
    }
    func answer(_ number: Int) -> Reply {
        let account = accounts[number] ?? Account()
        return Reply(balance: account.balance, writes: account.authors.count)
    }
    func contents(of ranges: KeyRanges, in context: borrowing Context) -> [Int: Account] {
        accounts.filter { ranges.contains(ShardKey($0.key)) }
    }
    mutating func remove(_ ranges: KeyRanges) { accounts = accounts.filter { !ranges.contains(ShardKey($0.key)) } }
    mutating func insert(_ contents: [Int: Account]) { accounts.merge(contents) { _, new in new } }
    mutating func fire(_ timer: UInt64, in context: inout Context) {
        accounts[Int(timer), default: .init()].balance += 1_000
        context.emit(.fired(timer))
    }
    mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, in context: inout Context) {
        context.emit(.ended(session, isClosed: reason == .closed))
    }
}

final class LoneShard {
    private(set) var machine: ServiceMachine<Vault>
    var now: UInt64 = 1_000_000
    var version: Int = 2
    var events: [Vault.Event] = []
    var hasQueues = false { didSet { (machine.schemaLink as? any SchemaFollower)?.allow(queues: hasQueues) } }
    private let coder: ServiceCoder<Vault>

    init() throws {
        machine = try ServiceMachine(Vault())
        coder = try ServiceCoder()
    }

    func balance(_ account: Int) -> Int { machine.service.answer(account).balance }

    /// Timers that are due fire first, as in a replica.
    func apply(_ bytes: [UInt8]) throws -> [UInt8] {
        try between { $0.fire(at: $1, events: &$2) }
        let batch = CommandBatch([bytes], timestamp: now, version: version, session: 5)
        var replies = ReplyWriter(for: batch)
        machine.apply(batch, replies: &replies)
        events += try replies.allEvents.map(Wire().decode)
        return replies.all[0]
    }
    func between(_ body: (inout ServiceMachine<Vault>, Moment, inout EventWriter) -> Void) throws {
        var writer = EventWriter()
        body(&machine, Moment(timestamp: now, version: version), &writer)
        events += try writer.all.map(Wire().decode)
    }
    func read(_ bytes: [UInt8]) -> [UInt8] {
        let batch = CommandBatch([bytes], timestamp: now, version: version)
        var replies = ReplyWriter(for: batch)
        machine.answer(queries: batch, replies: &replies)
        return replies.all[0]
    }

    @discardableResult func send(_ step: TransactionStep) throws -> TransactionStanding {
        try TransactionCoding.standings.decode(apply(coder.wires.steps.encode(step)))
    }
    /// `nil` where the key is locked.
    @discardableResult func submit(_ command: Vault.Command) throws -> Vault.Reply? {
        let bytes = coder.wires.command.encode(command)
        return try unlessLocked { try coder.reply(apply(bytes), to: bytes) }
    }
    func query(_ account: Int) throws -> Vault.Reply? {
        let bytes = coder.wires.query.encode(account)
        return try unlessLocked { try coder.answer(read(bytes), to: bytes) }
    }
    private func unlessLocked(_ body: () throws -> Vault.Reply) throws -> Vault.Reply? {
        do { return try body() } catch let error as TriremeError where error.code == .conflict { return nil }
    }
    var backlog: TransactionBacklog {
        get throws { try TransactionCoding.backlogs.decode(read(coder.wires.steps.encode(.backlog))) }
    }

    func ask(_ inquiry: ShardInquiry) -> [UInt8] { read(coder.wires.steps.encode(inquiry)) }

    var snapshot: [UInt8] {
        get throws {
            var writer = SnapshotWriter()
            try machine.snapshot(to: &writer)
            return writer.bytes
        }
    }
    /// Goes on in a new machine, from a snapshot.
    func restart() throws {
        let (bytes, digest) = (try snapshot, machine.digest)
        var reader = SnapshotReader(bytes)
        machine = try ServiceMachine(Vault())
        (machine.schemaLink as? any SchemaFollower)?.allow(queues: hasQueues)
        try machine.restore(from: &reader)
        let (left, restored) = (reader.leftBytes, machine.digest)
        #expect(left == 0 && restored == digest)
    }
}

extension TransactionHeader {
    /// One command in each of the shards 0 and 1.
    init(_ number: UInt128, deadline: UInt64 = 6_000_000) {
        self.init(id: .init(number), members: (0..<2).map { .init(shard: $0, deadline: deadline) }, commandCount: 2)
    }
    func prepare(_ account: Int, _ action: Vault.Action = .add(-10), at member: Int = 0, author: Int = 0) throws
        -> TransactionStep
    {
        let bytes = try Wire().encode(Vault.Command(account: account, action: action, author: author))
        return .prepare(self, member: member, commands: [.init(index: member, bytes: bytes)])
    }
    var ask: TransactionStep { .ask(id, deadline: members[0].deadline) }
    var abort: TransactionStep { .abort(id, deadline: members[0].deadline) }
    var commit: TransactionStep {
        get throws {
            .commit(id, replies: try [100, 77].map { try Wire().encode(Vault.Reply(balance: $0, writes: 0)) })
        }
    }
}

extension TransactionStanding {
    var isPrepared: Bool { if case .prepared = self { true } else { false } }
    var isCommitted: Bool { if case .committed = self { true } else { false } }
}

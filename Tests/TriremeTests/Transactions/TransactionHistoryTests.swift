// Seeded histories of transfers, commands and reads over three shards without a cluster. Steps are late or lost, coordinators die, clocks jump
// and shards restart. The sum never changes, and every history is strictly serializable.
import Foundation
import Testing
import TriremeShards

private final class History {
    private struct Operation {
        let begin: Int
        /// When its client was answered.
        var end: Int = .max
        /// By account, how many writes it has seen.
        var seen: [Int: Int] = [:]
        var accounts: [Int] = []
        var isCommitted: Bool?
    }
    private static let accounts = 0..<9

    private let shards: [LoneShard]
    private var state: UInt64
    private var pending: [() throws -> Void] = []
    private var operations: [Operation] = []
    private var clock = 0
    private var hasFaults = true
    private(set) var counts: [String: Int] = [:]

    init(seed: UInt64) throws { (state, shards) = (seed, try (0..<3).map { _ in try LoneShard() }) }

    private func draw(_ count: Int) -> Int {
        state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return Int(state >> 33) % count
    }
    private var isLost: Bool { hasFaults && draw(12) == 0 }

    /// The step and its answer may each be late, or lost.
    private func send(_ step: TransactionStep, to shard: Int, then: @escaping (TransactionStanding) throws -> Void) {
        guard !isLost else { return }
        pending.append { [self] in
            let standing = try shards[shard].send(step)
            if !isLost { pending.append { try then(standing) } }
        }
    }

    private func decide(
        _ header: TransactionHeader, first: [TransactionStep]?, then: @escaping (VoteCount.Verdict) -> Void
    ) {
        var (count, isDecided) = (VoteCount(header), false)
        for (member, shard) in header.members.map(\.shard).enumerated() {
            let note: (TransactionStanding) -> Void = { [self] standing in
                count.note(standing, from: member)
                guard let verdict = count.verdict, !exchange(&isDecided, with: true) else { return }
                for (member, step) in count.lastSteps { send(step, to: header.members[member].shard) { _ in } }
                then(verdict)
            }
            send(first?[member] ?? count.question(for: member), to: shard, then: note)
            // A coordinator asks after a timeout.
            if first != nil, draw(4) == 0 {
                pending.append { [self] in send(count.question(for: member), to: shard, then: note) }
            }
        }
    }

    private func transfer() throws {
        let number = operations.count
        var accounts = [draw(9)]
        for account in [draw(9), draw(9)] where !accounts.contains(account) { accounts.append(account) }
        let amount = draw(60)
        let commands = try accounts.enumerated().map { index, account in
            let action = Vault.Action.add(index == 0 ? -amount * (accounts.count - 1) : amount)
            return TransactionPart(
                index: index, bytes: try Wire().encode(Vault.Command(account: account, action: action, author: number)))
        }
        let members = Set(accounts.map { $0 % 3 }).sorted().map {
            TransactionHeader.Member(shard: $0, deadline: shards[$0].now + 5_000_000)
        }
        let header = TransactionHeader(id: .init(UInt128(number)), members: members, commandCount: accounts.count)
        let prepares = members.indices.map { member in
            TransactionStep.prepare(
                header, member: member, commands: commands.filter { accounts[$0.index] % 3 == members[member].shard })
        }
        operations.append(Operation(begin: clock, accounts: accounts))
        decide(header, first: prepares) { [self] verdict in
            counts[String("\(verdict)".prefix { $0 != "(" }), default: 0] += 1
            switch verdict {
            case .commit(let replies):
                (operations[number].isCommitted, operations[number].end) = (true, clock)
                for (account, reply) in zip(accounts, replies) {
                    operations[number].seen[account] = (try? Wire<Vault.Reply>().decode(reply))?.writes
                }
            case .abort: operations[number].isCommitted = false
            case .forgotten: break
            }
        }
    }

    private func single(writes: Bool) throws {
        let (account, number) = (draw(9), operations.count)
        let shard = shards[account % 3]
        guard
            let reply = try writes
                ? shard.submit(.init(account: account, action: .add(0), author: number)) : shard.query(account)
        else {
            counts["locked", default: 0] += 1
            return
        }
        operations.append(
            Operation(
                begin: clock, end: clock, seen: [account: reply.writes], accounts: writes ? [account] : [],
                isCommitted: true))
    }

    private func finish(at shard: Int) throws {
        for header in try shards[shard].backlog.prepared {
            decide(header, first: nil) { [self] in if case .commit = $0 { counts["finished", default: 0] += 1 } }
        }
    }
    private func sweep(at shard: Int) throws {
        let backlog = try shards[shard].backlog
        var (sweep, left) = (TransactionSweep(of: backlog, before: shards[shard].now), backlog.partners)
        func next() {
            guard let partner = left.popLast() else { return send(.forget(sweep), to: shard) { _ in } }
            pending.append { [self] in
                if !isLost { sweep.note(try shards[partner].backlog, of: partner, for: shard) }
                next()
            }
        }
        next()
    }

    func run(steps: Int) throws {
        for _ in 0..<steps {
            clock += 1
            let shard = draw(3)
            switch draw(100) {
            case 0..<8: try transfer()
            case 8..<14: try single(writes: draw(2) == 0)
            case 14..<18: try finish(at: shard)
            case 18..<24: try sweep(at: shard)
            case 24..<30: shards[shard].now += UInt64(draw(4_000_000))
            case 30: try shards[shard].restart()
            // The oldest step mostly stays behind.
            default: if !pending.isEmpty { try pending.remove(at: max(draw(pending.count), draw(pending.count)))() }
            }
        }
        hasFaults = false
        for _ in 0..<3 {
            while !pending.isEmpty { try pending.removeFirst()() }
            for shard in shards.indices {
                shards[shard].now += 10_000_000
                try finish(at: shard)
                try sweep(at: shard)
            }
        }
        while !pending.isEmpty { try pending.removeFirst()() }
    }

    /// The first promise that the history breaks.
    func fault() throws -> String? {
        guard try shards.allSatisfy({ try $0.backlog.prepared.isEmpty && $0.backlog.dueAt == nil }) else {
            return "a record is left"
        }
        let accounts = Self.accounts.map { shards[$0 % 3].machine.service.accounts[$0] ?? .init() }
        guard accounts.reduce(0, { $0 + $1.balance }) == 900, accounts.allSatisfy({ $0.balance >= 0 }) else {
            return "the sum has changed"
        }
        var later = [Set<Int>](repeating: [], count: operations.count)
        for authors in accounts.map(\.authors) {
            for (a, b) in zip(authors, authors.dropFirst()) { later[a].insert(b) }
        }
        for (number, operation) in operations.enumerated() {
            let written = Set(operation.accounts.map { account in accounts[account].authors.count { $0 == number } })
            guard
                written.isSubset(of: [1]) && operation.isCommitted != false
                    || written == [0] && operation.isCommitted != true
            else {
                return "operation \(number) has not taken effect as its client was told"
            }
            for (account, writes) in operation.seen {
                let authors = accounts[account].authors
                if writes > 0 { later[authors[writes - 1]].insert(number) }
                if writes < authors.count, authors[writes] != number { later[number].insert(authors[writes]) }
            }
            later[number].formUnion(operations.indices.filter { operations[$0].begin > operation.end })
        }
        var waiting = [Int](repeating: 0, count: later.count)
        for number in later.joined() { waiting[number] += 1 }
        var free = waiting.indices.filter { waiting[$0] == 0 }
        while let number = free.popLast() {
            for next in later[number] {
                waiting[next] -= 1
                if waiting[next] == 0 { free.append(next) }
            }
        }
        return waiting.contains { $0 > 0 } ? "no serial order fits the history" : nil
    }
}

@Suite struct TransactionHistoryTests {
    @Test func everyHistoryIsStrictlySerializable() throws {
        var counts: [String: Int] = [:]
        for seed in 1...(ProcessInfo.processInfo.environment["TRIREME_HUNT"] == nil ? 40 : 4_000) as ClosedRange<UInt64>
        {
            let history = try History(seed: seed)
            try history.run(steps: 1_000)
            try #require(try history.fault() == nil, "seed \(seed)")
            counts.merge(history.counts, uniquingKeysWith: +)
        }
        #expect(
            ["commit", "abort", "forgotten", "locked", "finished"].allSatisfy { counts[$0, default: 0] > 0 },
            "\(counts)")
    }
}

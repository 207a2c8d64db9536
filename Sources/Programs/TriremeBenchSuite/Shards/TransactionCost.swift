// What a transaction over two shards takes beside a command, how long a dead coordinator's locks stay, and what other commands pay.
import TriremeBench
import TriremeShards
import TriremeTerminal

package struct TransactionCost: Sendable {
    private struct Plain: ShardedService {
        var total: Int = 0
        static func key(of key: Int) -> ShardKey { ShardKey(key) }
        mutating func execute(_ key: Int, in context: inout Context) -> Int {
            total = total &* 3 &+ key
            return total
        }
    }
    private struct Counter: MovableService {
        var total: Int = 0
        static func key(of key: Int) -> ShardKey { ShardKey(key) }
        mutating func execute(_ key: Int, in context: inout Context) -> Int {
            total = total &* 3 &+ key
            return total
        }
        func prepare(_ key: Int, in context: borrowing Context) -> Vote { .yes(key) }
        mutating func commit(_ key: Int, replies: [Int], in context: inout Context) { total &+= key }
        func contents(of ranges: KeyRanges, in context: borrowing Context) -> Int { 0 }
        mutating func remove(_ ranges: KeyRanges) {}
        mutating func insert(_ contents: Int) {}
    }
    private enum Obstacle { case none, lock, movedRange }

    private let bench: ShardsBench
    private let say: @Sendable (String) -> Void

    package init(_ bench: ShardsBench, say: @escaping @Sendable (String) -> Void) {
        (self.bench, self.say) = (bench, say)
    }

    package func measure() async throws -> [ShardFigure] {
        let costs = try (0..<bench.rounds).map { _ in
            (
                plain: try nanoseconds(Plain()), free: try nanoseconds(Counter()),
                busy: try nanoseconds(Counter(), beside: .lock), moved: try nanoseconds(Counter(), beside: .movedRange)
            )
        }
        return try await bench.withHosts(of: Counter()) { hosts in
            var (rounds, locks) = ([(command: Double, transaction: Double)](), [Double]())
            for number in 1...bench.rounds {
                let round = try await latencies(at: hosts[0])
                rounds.append(round)
                locks.append(try await lockSeconds(at: hosts[0]))
                say("Transactions, round \(number): \(Format.significant(round.transaction)) ms")
            }
            return [
                ShardFigure("a command, ms", rounds.map(\.command)),
                ShardFigure("a transaction, ms", rounds.map(\.transaction)),
                ShardFigure("a transaction, in commands", rounds.map { $0.transaction / $0.command }, .atMost(2.2)),
                ShardFigure("a dead coordinator's locks, s", locks, .atMost(2)),
                ShardFigure("executing a command without transactions, ns", costs.map(\.plain)),
                ShardFigure("the same with them, no key locked, ns", costs.map(\.free)),
                ShardFigure("the same while another key is locked, ns", costs.map(\.busy), .atMost(30)),
                ShardFigure("the same once another range has moved away, ns", costs.map(\.moved), .atMost(30)),
            ]
        }
    }

    /// The medians of interleaved commands and transactions, in milliseconds.
    private func latencies(at host: ServiceHost<Counter>) async throws -> (command: Double, transaction: Double) {
        let (keys, clock) = ((0..<2).map(host.key), ContinuousClock())
        var (commands, transactions) = ([Double](), [Double]())
        let end = clock.now + .seconds(bench.seconds)
        repeat {
            try bench.sleep(milliseconds: 0)
            for key in keys {
                commands.append(
                    try await clock.measure { try await host.submit(key, timeout: .seconds(30)) } / .milliseconds(1))
            }
            transactions.append(try await clock.measure { _ = try await host.transact(keys) } / .milliseconds(1))
        } while clock.now < end
        return (commands.median, transactions.median)
    }

    private func lockSeconds(at host: ServiceHost<Counter>) async throws -> Double {
        let header = Self.header(at: host.raw.replicas[0]?.agreedTime ?? 0)
        let rounds = TransactionRounds(host.raw.router, .init())
        for shard in 0..<2 {
            let step = try Self.prepare(header, key: host.key(in: shard), at: shard)
            guard case .prepared = try await rounds.send(step, to: shard, timeout: .seconds(5)) else {
                throw CLIError("shard \(shard) has not voted yes")
            }
        }
        return try await ContinuousClock().measure { for shard in 0..<2 { try await host.submit(host.key(in: shard)) } }
            / .seconds(1)
    }

    /// For one command in the state machine alone.
    private func nanoseconds<Service: ShardedService>(_ service: Service, beside obstacle: Obstacle = .none) throws
        -> Double
    where Service.Command == Int {
        var machine = try ServiceMachine(service)
        let wire = try Wire<Int>()
        @discardableResult func apply(_ step: TransactionStep) throws -> TransactionStanding {
            let batch = CommandBatch([TransactionCoding.Encoder().encode(step)])
            var replies = ReplyWriter(for: batch)
            machine.apply(batch, replies: &replies)
            return try TransactionCoding.standings.decode(replies.all[0])
        }
        let header = Self.header(at: 0)
        if obstacle == .lock { try apply(Self.prepare(header, key: -1, at: 0)) }
        if obstacle == .movedRange {
            let request = RangeMove.Request(id: .init(1), source: 0, target: 1, ranges: KeyRanges([ShardKey(-1).range]))
            guard case .frozen(let move) = try apply(.move(.freeze(request))),
                case .prepared = try apply(.handOver(header, member: 0, move))
            else { throw CLIError("the shard has not given its range away") }
            try apply(.commit(header.id, replies: [0, 0].map(Wire<UInt64>().encode)))
        }
        let batch = CommandBatch((0..<1_000).map(wire.encode), isOwn: false, isPacked: true)
        var replies = ReplyWriter(for: batch)
        return ContinuousClock().measure { for _ in 0..<5_000 { machine.apply(batch, replies: &replies) } }
            / .nanoseconds(5_000_000)
    }

    private static func header(at time: UInt64) -> TransactionHeader {
        TransactionHeader(
            id: .init(.random(in: .min ... .max)),
            members: (0..<2).map { .init(shard: $0, deadline: time + TransactionHeader.lifeMicroseconds) },
            commandCount: 2)
    }
    private static func prepare(_ header: TransactionHeader, key: Int, at shard: Int) throws -> TransactionStep {
        .prepare(header, member: shard, commands: [.init(index: shard, bytes: try Wire<Int>().encode(key))])
    }
}

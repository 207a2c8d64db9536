// The examples that docs/coding/raw-layer.md links to, or quotes word for word (DocumentedCodeTests).
import Testing
import Trireme

@Suite(.serialized) struct RawLayerExamples {
    private let cluster: TestCluster
    private let bytes: [UInt8] = Array(repeating: 1, count: 16)
    private var configuration: Configuration { cluster.configuration }
    init() { cluster = TestCluster(members: 1, durability: .memory) }

    struct Sum: StateMachine {
        var total: UInt64 = 0

        mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
            batch.forEach(replies: &replies) { command, reply in
                let amount = command.byteCount == 8 ? command.load(UInt64.self, at: 0) : 0
                if amount <= .max - total { total += amount }
                reply.append(total)
            }
        }
        func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(total) }
        mutating func restore(from reader: inout SnapshotReader) throws { total = try reader.read(UInt64.self) }
        var digest: UInt64 { total }
    }

    struct Fees: StateMachine {
        var total: UInt64 = 0

        let newestVersion = 2

        mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
            // From version 2 on each command costs a fee.
            total += UInt64(batch.count) * (batch.version >= 2 ? 9 : 10)
        }
        func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(total) }
        mutating func restore(from reader: inout SnapshotReader) throws { total = try reader.read(UInt64.self) }
        var digest: UInt64 { total }
    }

    /// Accounts in partitions. A deposit is an account and an amount; a transfer is two accounts and an amount.
    struct Accounts: PartitionedStateMachine {
        var balances: [Int: Int] = [:]

        static func partition(of command: borrowing RawSpan) -> Int? {
            command.byteCount == 24 ? nil : command.byteCount == 16 ? command.load(Int.self, at: 0) : 0
        }
        mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
            batch.forEach(replies: &replies) { deposit, reply in
                if deposit.byteCount == 16 {
                    balances[deposit.load(Int.self, at: 0), default: 0] &+= deposit.load(Int.self, at: 8)
                    reply.append(balances[deposit.load(Int.self, at: 0)]!)
                }
            }
        }
        static func apply(
            _ batch: borrowing CommandBatch, to partitions: borrowing Partitions<Accounts>, replies: inout ReplyWriter
        ) {
            batch.forEach(replies: &replies) { transfer, _ in
                let (from, to) = (transfer.load(Int.self, at: 0), transfer.load(Int.self, at: 8))
                partitions[for: from].balances[from, default: 0] &-= transfer.load(Int.self, at: 16)
                partitions[for: to].balances[to, default: 0] &+= transfer.load(Int.self, at: 16)
            }
        }
        func snapshot(to writer: inout SnapshotWriter) throws {
            try writer.write(balances.count)
            for (account, balance) in balances {
                try writer.write(account)
                try writer.write(balance)
            }
        }
        mutating func restore(from reader: inout SnapshotReader) throws {
            balances = [:]
            for _ in 0..<(try reader.read(Int.self)) { balances[try reader.read()] = try reader.read(Int.self) }
        }
        var digest: UInt64 { balances.reduce(0) { $0 &+ UInt64(bitPattern: Int64($1.key &* 31 &+ $1.value)) } }
    }

    @Test func partitions() async throws {
        let directory = cluster.directory
        var configuration = configuration
        configuration.partitions = 8
        let replica = try await Replica(
            configuration, id: 0, dataDirectory: directory, format: true, partition: { _ in Accounts() })
        func bytes(_ numbers: Int...) -> [UInt8] { numbers.withUnsafeBytes { Array($0) } }
        for account in 0..<20 { _ = try await replica.submit(bytes(account, 100)) }
        for account in 0..<20 { _ = try await replica.submit(bytes(account, (account + 7) % 20, account)) }
        #expect(try await replica.submit([1]) == [])
        for account in 0..<20 {
            let balance = try await replica.submit(bytes(account, 0))
            #expect(balance == bytes(100 - account + (account + 13) % 20))
        }
        replica.stop()
    }

    @Test func theLastMemberOfPartitions() async throws {
        let cluster = TestCluster(members: 1)
        var configuration = cluster.configuration
        configuration.partitions = 8
        let replica = try await Replica(
            configuration, id: 0, dataDirectory: cluster.directory, format: true, partition: { _ in Accounts() })
        _ = try await replica.submit(bytes)
        replica.stop()
        let clusterID = try await Replica.recover(
            configuration, dataDirectory: cluster.directory, partition: { _ in Accounts() },
            to: cluster.directory + "/b", acceptsLoss: { $0.slot > 0 })
        #expect(clusterID != nil)
    }

    @Test func theVersionInForceDecides() {
        var fees = Fees()
        var replies = ReplyWriter(for: CommandBatch([[1]]))
        fees.apply(CommandBatch([[1], [2]]), replies: &replies)
        fees.apply(CommandBatch([[3]], version: 2), replies: &replies)
        #expect(fees.total == 29)
    }

    @Test func theFirstCommand() async throws {
        let directory = cluster.directory
        let replica = try await Replica(
            configuration, id: 0, dataDirectory: directory, format: true, stateMachine: Sum())
        let total = try await replica.submit([5, 0, 0, 0, 0, 0, 0, 0])
        #expect(total == [5, 0, 0, 0, 0, 0, 0, 0])
    }

    @Test func theFastClient() async throws {
        try await cluster.start(0, format: true)
        let replica = cluster.replicas[0]!
        func take(_ tag: UInt64, _ outcome: Client.Outcome) {
            switch outcome {
            case .reply(let reply): print(tag, "has a reply of \(reply.count) bytes")
            case .refused(let error): print(tag, "was not executed: \(error)")
            case .unknown(let error): print(tag, "may have been executed: \(error)")
            }
        }
        var client = try replica.client()
        for number in 0..<1_000 as Range<UInt64> { client.send(bytes.span.bytes, tag: number, take) }
        client.collectAll(take)
    }

    @Test func aStateMachineAlone() throws {
        var sum = Sum()
        let batch = CommandBatch([[5, 0, 0, 0, 0, 0, 0, 0], [7]])
        var replies = ReplyWriter(for: batch)
        sum.apply(batch, replies: &replies)
        #expect(replies.all.map(\.first) == [5, 5])

        var writer = SnapshotWriter()
        try sum.snapshot(to: &writer)
        var reader = SnapshotReader(writer.bytes)
        var copy = Sum()
        try copy.restore(from: &reader)
        #expect(copy.digest == sum.digest)
    }
}

// Clients of bytes, in Swift and in C, after a typed service has moved their keys.
import CTriremeAPI
import Testing
import TriremeCAPI
import TriremeClientProtocol
import TriremeShards

extension ShardHostTests {
    @Suite struct MovedBytes {
        private typealias Bank = TransactionExamples.Bank
        private let account = (0...).first { ShardKey($0).range < KeyRange.count / 2 }!

        private func deposit(_ amount: Int, to other: Int? = nil) throws -> [UInt8] {
            try Wire<Bank.Command>().encode(.init(account: other ?? account, amount: amount))
        }

        @Test func everyRouterFollowsAMoveAndNoNoticeLooksLikeAReply() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            let host = try await cluster.start(0, format: true, service: Bank())
            let (key, settings) = (ShardKey(account), RemoteSettings(addresses: cluster.configuration.guideAddresses))
            let (writer, reader) = (try await RemoteShards(settings), try await RemoteShards(settings))
            let source = try await RemoteCluster(settings.ofShard(writer.map.shards[0]))
            try await host.submit(.init(account: account, amount: 100), timeout: .seconds(60))
            try await host.move(ranges: [key.range], to: 1)

            #expect(try await Wire<Int>().decode(writer.submit(deposit(1), key: key)) == 101)
            #expect(try await Wire<Int>().decode(host.raw.submit(deposit(1), key: key)) == 102)
            #expect(try await Wire<Int>().decode(host.raw.session().submit(deposit(1), key: key)) == 103)
            #expect(try await Wire<Int>().decode(reader.read(Wire().encode(account), key: key, .local)) == 103)
            #expect(await thrown { try await source.submit(deposit(1)) }?.code == .conflict)
            #expect(await thrown { try await host.raw.replicas[0]!.submit(deposit(1)) }?.code == .conflict)
        }

        /// Each client has connected before the change that it meets, and has sent nothing since.
        @Test func bothRoutersFollowAKeyThereAndBack() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            let host = try await cluster.found(Bank())[0]
            let (address, range) = (cluster.configuration.guideAddresses[0], ShardKey(account).range)
            var balance = 0
            func check(after change: () async throws -> some Any) async throws {
                var clients: [any BankRouter] = []
                for _ in 0..<3 {
                    clients.append(try await RemoteShardedService<Bank>(RemoteSettings(addresses: [address])))
                    clients.append(try await onThread { try RoutingClient(address, hasSchema: true) })
                }
                _ = try await change()
                let position = try await host.submitWithPosition(.init(account: account, amount: 1)).position
                balance += 1
                for reader in clients[..<2] { #expect(try await reader.balance(of: account, at: position) == balance) }
                for reader in clients[2..<4] { #expect(try await reader.balance(of: account, at: nil) == balance) }
                for writer in clients[4...] {
                    #expect(try await writer.deposit(to: account, times: 300) == Array(balance + 1...balance + 300))
                    balance += 300
                }
            }
            try await check { try await host.move(ranges: [range], to: 1) }
            try await check {
                try await host.raw.change(.addShard())
                return try await host.move(ranges: [range], to: 2)
            }
            try await check { try await host.raw.change(.removeShard(2)) }
        }

        @Test func aSourceThatEndsDuringTheDrainDoesNotKeepItsMovedKeys() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            let source = try await cluster.start(0, format: true, service: Bank())
            let target = try await cluster.start(1, format: true, service: Bank())
            let client = try RoutingClient(cluster.configuration.guideAddresses[1], failsFast: true)
            let (command, key) = (try deposit(1), "\(account)")
            _ = try await onThread { client.pipeline(command, key: key, count: 1) }
            try await target.move(ranges: [ShardKey(account).range], to: 1)

            try await end(source, duringDrainOf: client)
            let replies = try await onThread { client.pipeline(command, key: key, count: 3, sentBefore: 2) }
            #expect(try [replies[0], replies[2]].map(Wire<Int>().decode) == [2, 3])
        }

        @Test func aMapThatComesDuringADrainKeepsTheRoutesAndHoldsBackARemovedShard() async throws {
            let cluster = try Hosts(2, shards: [[0], [1], [1]])
            let source = try await cluster.start(0, format: true, service: Bank())
            let target = try await cluster.start(1, format: true, service: Bank())
            let others = Array(((account + 1)...).lazy.filter { ShardKey($0).range < KeyRange.count / 4 }.prefix(2))
            let (settled, orphaned, account) = (others[0], others[1], account)
            let client = try RoutingClient(cluster.configuration.guideAddresses[1])
            for (key, shard) in [(settled, 1), (orphaned, 2), (account, 0)] {
                try await target.move(ranges: [ShardKey(key).range], to: shard)
                let command = try deposit(1, to: key)
                _ = try await onThread { client.pipeline(command, key: "\(key)", count: 1) }
            }
            try await target.move(ranges: [ShardKey(account).range, ShardKey(orphaned).range], to: 1)
            _ = try await target.raw.change(.removeShard(2))
            try await end(source, duringDrainOf: client)

            let command = try deposit(1, to: orphaned)
            let takenLate = try await onThread {
                _ = client.pipeline(command, key: "", count: 1, sentBefore: 1)
                // The removed shard refuses this one, and the client asks for the map.
                if client.submit(command, key: Array("\(orphaned)".utf8), tag: 0) {
                    _ = client.pipeline(command, key: "", count: 1, sentBefore: 1)
                }
                return (0..<10).count { _ in
                    _ = client.poll()
                    return client.submit(command, key: Array("\(orphaned)".utf8), tag: 0)
                }
            }
            #expect(takenLate == 0)
            #expect([account, settled].map { client.shard(of: "\($0)") } == [0, 1])
        }

        /// Submits two commands for the moved account. The client reads the first one's notice only when the second one is outstanding.
        private func end(_ source: ServiceHost<Bank>, duringDrainOf client: RoutingClient) async throws {
            let (command, key) = (try deposit(1), Array("\(account)".utf8))
            let before = try source.raw.replicas[0]!.counter("ownCommands")
            #expect(client.submit(command, key: key, tag: 0))
            try await eventually { try source.raw.replicas[0]!.counter("ownCommands") > before }
            // The listener has sent that notice by the time it has sent a later one.
            let settings = RemoteSettings(addresses: source.raw.configuration.guideAddresses)
            let later = try await RemoteCluster(settings.ofShard(RemoteShards(settings).map.shards[0]))
            #expect(await thrown { try await later.submit(command) }?.code == .conflict)
            source.stop()
            #expect(client.submit(command, key: key, tag: 1))
        }

        @Test func theFeedOfCommandsHasCommittedTransactionsAndNoRefusals() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            cluster.configuration.feeds.commandBytes = 1 << 20
            let host = try await cluster.start(0, format: true, service: Bank())
            let other = (0...).first { ShardKey($0).range >= KeyRange.count / 2 }!
            try await host.submit(.init(account: account, amount: 100), timeout: .seconds(60))
            _ = try await host.transact([.init(account: account, amount: -500), .init(account: other, amount: 500)])
            _ = try await host.transact([.init(account: account, amount: -5), .init(account: other, amount: 5)])
            try await host.move(ranges: [ShardKey(account).range], to: 1)
            let source = host.replicas[0]!
            #expect(await thrown { try await source.submit(.init(account: account, amount: 1)) }?.code == .conflict)
            let staying = (0...).first { ShardKey($0).range < KeyRange.count / 2 && $0 != account }!
            try await host.submit(.init(account: staying, amount: 7))
            #expect(try await source.commands(after: nil).take(3).map(\.value.amount) == [100, -5, 7])
        }
    }
}

private protocol BankRouter: Sendable {
    /// Without a position, the read is linearizable.
    func balance(of account: Int, at position: CommandPosition?) async throws -> Int?
    /// Returns the balances in the order of the deposits.
    func deposit(to account: Int, times: Int) async throws -> [Int]
}

extension RemoteShardedService: BankRouter where Service == TransactionExamples.Bank {
    fileprivate func balance(of account: Int, at position: CommandPosition?) async throws -> Int? {
        try await queryWithPosition(account, position.map { .atLeast($0) } ?? .linearizable).answer
    }
    fileprivate func deposit(to account: Int, times: Int) async throws -> [Int] {
        var balances: [Int] = []
        for _ in 0..<times { balances.append(try await submitWithPosition(.init(account: account, amount: 1)).reply) }
        return balances
    }
}

extension RoutingClient: BankRouter {
    func balance(of account: Int, at position: CommandPosition?) async throws -> Int? {
        let (query, key) = (try Wire().encode(account), Array("\(account)".utf8))
        return try await onThread { try self.read(query, key: key, at: position).map(Wire<Int>().decode) }
    }
    func deposit(to account: Int, times: Int) async throws -> [Int] {
        let command = try Wire<TransactionExamples.Bank.Command>().encode(.init(account: account, amount: 1))
        return try await onThread {
            try self.pipeline(command, key: "\(account)", count: times).map(Wire<Int>().decode)
        }
    }
}

private final class RoutingClient: @unchecked Sendable {
    private var client: UnsafeMutableRawPointer?

    init(_ address: String, failsFast: Bool = false, hasSchema: Bool = false) throws {
        let code = address.withCString { address in
            var options = trireme_connect_options()
            (options.size, options.addresses, options.flags) = (
                UInt32(MemoryLayout.size(ofValue: options)), address, UInt32(TRIREME_BY_KEY)
            )
            (options.timeout_ms, options.session_idle_ms) = (3_600_000, 3_600_000)
            if failsFast {
                options.flags |= UInt32(TRIREME_FAIL_FAST)
                options.silence_timeout_ms = 500
            }
            var schema: UnsafeMutableRawPointer?
            defer { freeSchema(schema) }
            if hasSchema, case let code = fetchSchema(&options, 60_000, &schema, nil), code != 0 { return code }
            options.schema = OpaquePointer(schema)
            return connectClient(&options, 60_000, &client, nil)
        }
        try #require(code == 0)
    }
    deinit { freeClient(client) }

    /// Submits three commands between two polls, and returns the replies by their tags. After earlier ones, it first waits for a reply.
    func pipeline(_ bytes: [UInt8], key: String, count: Int, sentBefore: Int = 0) -> [[UInt8]] {
        var (replies, sent, answered) = ([[UInt8]](repeating: [], count: count), sentBefore, 0)
        let end = ContinuousClock.now + .seconds(120)
        while answered < count, .now < end {
            for _ in 0..<3
            where sent < count && (sentBefore == 0 || answered > 0) && submit(bytes, key: Array(key.utf8), tag: sent) {
                sent += 1
            }
            guard let completion = poll() else { continue }
            replies[Int(completion.tag)] = Array(
                UnsafeRawBufferPointer(start: completion.data, count: completion.length))
            answered += 1
        }
        return replies
    }

    /// `nil` for a refusal.
    func read(_ bytes: [UInt8], key: [UInt8], at position: CommandPosition?) -> [UInt8]? {
        let code = bytes.withUnsafeBytes { bytes in
            key.withUnsafeBytes { key in
                var (query, key) = (trireme_query(), trireme_bytes(data: key.baseAddress, length: key.count))
                (query.size, query.data, query.length) = (
                    UInt32(MemoryLayout.size(ofValue: query)), bytes.baseAddress, bytes.count
                )
                if let position {
                    (query.position.cluster.high, query.position.cluster.low) = (
                        position.cluster.high, position.cluster.low
                    )
                    (query.position.slot, query.position.index) = (position.slot, position.index)
                    query.strength = UInt32(TRIREME_AT_LEAST)
                }
                return readByKey(client, &query, &key, 1, nil, nil)
            }
        }
        var completion: trireme_completion?
        for _ in 0..<1_200 where code == 0 && completion == nil { completion = poll() }
        guard let completion, completion.code == 0 else { return nil }
        return Array(UnsafeRawBufferPointer(start: completion.data, count: completion.length))
    }

    func poll() -> trireme_completion? {
        var (completion, polled) = (trireme_completion(), 0)
        completion.size = UInt32(MemoryLayout.size(ofValue: completion))
        _ = pollClient(client, &completion, 1, 100, &polled, nil)
        return polled == 1 ? completion : nil
    }

    func shard(of key: String) -> UInt32? {
        var shard: UInt32 = 0
        return shardOfKey(client, key, key.utf8.count, &shard, nil) == 0 ? shard : nil
    }

    func submit(_ bytes: [UInt8], key: [UInt8], tag: Int) -> Bool {
        bytes.withUnsafeBytes { bytes in
            key.withUnsafeBytes { key in
                var (command, key) = (trireme_command(), trireme_bytes(data: key.baseAddress, length: key.count))
                command.size = UInt32(MemoryLayout.size(ofValue: command))
                (command.data, command.length, command.tag) = (bytes.baseAddress, bytes.count, UInt64(tag))
                return submitByKey(client, &command, &key, 1, nil, nil) == 0
            }
        }
    }
}

// Transactions through real hosts and a remote client.
import Foundation
import Testing
import TriremeShards

extension ServiceHost<Vault> {
    fileprivate func account(in shard: Int, _ place: Int = 0) -> Int {
        Array((0...).lazy.filter { raw.map.shard(of: ShardKey($0)) == shard }.prefix(place + 1))[place]
    }
    fileprivate var hasRecords: Bool {
        get async throws {
            for replica in raw.replicas.values {
                let backlog = try TransactionCoding.backlogs.decode(
                    await replica.read(TransactionCoding.Encoder().encode(.backlog)))
                if !backlog.prepared.isEmpty || backlog.dueAt != nil { return true }
            }
            return false
        }
    }
    /// Prepares a transfer of 10 from shard 0 to shard 1 in some of the two, as a coordinator that dies then. Returns its accounts.
    fileprivate func abandonTransfer(preparedIn shards: [Int], from first: Int = 0) async throws -> [Int] {
        let rounds = TransactionRounds(raw.router, .init())
        let now = try #require(raw.replicas.values.first?.agreedTime)
        let header = TransactionHeader(UInt128(first), deadline: now + 14_000_000)
        let accounts = (0..<2).map { account(in: $0, first) }
        for shard in shards {
            let step = try header.prepare(accounts[shard], .add(shard == 0 ? -10 : 10), at: shard)
            // On a slow machine a finisher may come between the two.
            guard try await rounds.send(step, to: shard, timeout: .seconds(60)).isPrepared else {
                try #require(first % 100 < 9)
                return try await abandonTransfer(preparedIn: shards, from: first + 1)
            }
        }
        return accounts
    }
    fileprivate func balances(_ accounts: [Int]) async throws -> [Int] {
        var balances: [Int] = []
        for account in accounts { balances.append(try await query(account, timeout: .seconds(60)).balance) }
        return balances
    }
}
private func transfer(_ amount: Int, from: Int, to: Int) -> [Vault.Command] {
    [.init(account: from, action: .add(-amount)), .init(account: to, action: .add(amount))]
}

extension ShardHostTests {
    @Suite struct Transactions {
        private func start(_ cluster: Hosts) async throws -> [ServiceHost<Vault>] {
            var hosts: [ServiceHost<Vault>] = []
            for id in cluster.configuration.members.indices {
                hosts.append(try await cluster.start(id, format: true, service: Vault()))
            }
            for host in hosts {
                try await eventually { host.raw.replicas.values.allSatisfy { $0.status.stateMachineVersion == 3 } }
            }
            return hosts
        }

        @Test func theManualsExampleRuns() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            let host = try await cluster.start(0, format: true, service: TransactionExamples.Bank())
            #expect(host.raw.map.shard(of: ShardKey(7)) != host.raw.map.shard(of: ShardKey(8)))
            try await host.submit(.init(account: 7, amount: 50))
            #expect(try await TransactionExamples.transfer(at: host) == "account 7 has 20, and account 8 has 30")
            #expect(try await TransactionExamples.transfer(at: host) == "change 0 does not fit a balance of 20")
            #expect(try await host.query(8) == 30)
        }

        @Test func aBackupUnderTransfersHasEachWhollyOrNotAtAll() async throws {
            let (old, new) = (
                try Hosts(1, shards: [[0], [0]], durability: .disk),
                try Hosts(1, shards: [[0], [0]], durability: .disk)
            )
            let host = try await old.start(0, format: true, service: TransactionExamples.Bank())
            try await host.submit(.init(account: 7, amount: 30_000_000))
            let load = Task { while true { _ = try await TransactionExamples.transfer(at: host) } }
            try await eventually { try await host.query(8, timeout: .seconds(60)) > 0 }
            let lapse = await thrown {
                try await host.pausingTransactions(atMost: .milliseconds(1)) {
                    for (shard, replica) in host.raw.replicas {
                        _ = try await replica.backup(to: "\(old.directory)/shard-\(shard)")
                    }
                    _ = try await TransactionExamples.transfer(at: host)
                }
            }
            #expect(lapse?.message.contains("discard them") == true)
            try await TransactionExamples.backUp(host, to: old.directory + "/set")
            load.cancel()
            host.stop()
            try new.restore(0, from: old.directory + "/set")
            let restored = try await new.start(0, service: TransactionExamples.Bank())
            let moved = try await restored.query(8)
            #expect(try await restored.query(7) == 30_000_000 - moved && moved > 0)
        }

        @Test func aPauseWaitsForWhatIsPreparedAndFailsOnceItHasRunOut() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            let host = try await start(cluster)[0]
            let accounts = try await host.abandonTransfer(preparedIn: [0, 1])
            let commands = transfer(1, from: accounts[0], to: accounts[1])
            try await host.pausingTransactions(atMost: .seconds(300)) {
                #expect(try await host.replicas[0]?.query(accounts[0]).balance == 90)
                try await eventually {
                    await thrown { try await host.transact(commands, timeout: .milliseconds(200)) }?.message.contains(
                        "a backup") == true
                }
            }
            let refusal = await thrown {
                try await host.pausingTransactions(atMost: .milliseconds(1)) {
                    try await host.transact(commands, timeout: .seconds(60))
                }
            }
            #expect(refusal?.code == .expired)
        }

        @Test func everyCallerOfOneHotKeyGetsItsTurn() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            let host = try await start(cluster)[0]
            let (a, b) = (host.account(in: 0), host.account(in: 1))
            try await eventually {
                try await TransactionRounds(host.raw.router, .init()).ask(.queues, of: 1, timeout: nil) == [1]
            }
            try await withThrowingDiscardingTaskGroup { group in
                for caller in 0..<12 {
                    group.addTask {
                        for _ in 0..<10 {
                            switch caller % 4 {
                            case 0: _ = try await host.transact(transfer(1, from: a, to: b), timeout: .seconds(60))
                            case 1: _ = try await host.transact(transfer(1, from: b, to: a), timeout: .seconds(60))
                            case 2: try await host.submit(.init(account: a, action: .add(1)), timeout: .seconds(60))
                            default: _ = try await host.query(b, timeout: .seconds(60))
                            }
                        }
                    }
                }
            }
            #expect(try await host.balances([a, b]) == [130, 100])
            try await eventually {
                host.raw.replicas[0]?.metrics.first { $0.name.contains("lock_waits") }?.samples.first?.value ?? 0 > 0
            }
        }

        @Test func rivalTransfersKeepTheSumAndLeaveNoRecords() async throws {
            let cluster = try Hosts(3, shards: [[0, 1], [1, 2], [2]])
            let hosts = try await start(cluster)
            let port = try #require(cluster.configuration.members[0].clientPort)
            let remote = try await RemoteShardedService<Vault>(RemoteSettings(addresses: ["127.0.0.1:\(port)"]))
            let accounts = (0..<6).map { hosts[0].account(in: $0 % 3, $0 / 3) }
            try await withThrowingDiscardingTaskGroup { group in
                for (number, host) in hosts.enumerated() {
                    group.addTask {
                        for turn in 0..<30 {
                            let commands = transfer(
                                1, from: accounts[(turn + number) % 6], to: accounts[(turn + 2 * number + 1) % 6])
                            guard case .committed = try await host.transact(commands, timeout: .seconds(60)) else {
                                throw CancellationError()
                            }
                            try await host.submit(
                                .init(account: accounts[turn % 6], action: .add(0)), timeout: .seconds(60))
                        }
                    }
                }
                for _ in 0..<10 {
                    let audit = try await remote.transact(
                        accounts.map { .init(account: $0, action: .add(0)) }, timeout: .seconds(60))
                    guard case .committed(let replies) = audit else { throw CancellationError() }
                    #expect(replies.reduce(0) { $0 + $1.balance } == 600)
                }
            }
            var writes = 0
            for account in accounts { writes += try await remote.query(account).writes }
            #expect(writes == 90 * 3 + 60)
            await remote.close()
            for host in hosts { try await eventually { try await !host.hasRecords } }
        }

        @Test func theShardsFinishWhatADeadCoordinatorHasLeft() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            let hosts = try await start(cluster)
            let whole = try await hosts[0].abandonTransfer(preparedIn: [0, 1])
            let half = try await hosts[0].abandonTransfer(preparedIn: [0], from: 100)
            #expect(try await hosts[1].balances(whole + half) == [90, 110, 100, 100])
        }

        @Test func aLockOutlastsAShardThatIsDownAndNothingElseWaits() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]], durability: .disk)
            let hosts = try await start(cluster)
            let host = hosts[0]
            hosts[1].stop()
            let stuck = try await host.abandonTransfer(preparedIn: [0])
            let others = (0..<2).map { host.account(in: $0, 100) }
            try await eventually {
                await thrown { try await host.query(stuck[0], timeout: .seconds(2)) }?.code == .conflict
            }
            try await eventually {
                await thrown {
                    try await host.transact(transfer(0, from: stuck[0], to: others[0]), timeout: .seconds(1))
                }?.code == .conflict
            }
            try await eventually {
                let refusal = await thrown {
                    try await host.transact(transfer(0, from: others[0], to: others[1]), timeout: .seconds(1))
                }
                return refusal?.message.hasPrefix("the transaction had no effect: shard 1") == true
            }
            #expect(try await host.balances([others[0]]) == [100])
            _ = try await cluster.start(1, service: Vault())
            #expect(try await host.balances(stuck) == [100, 100])
        }

        @Test func aShardWithAnEarlierProgramMakesNoOtherLockAKey() async throws {
            struct Earlier: ShardedService, Sendable {
                static func key(of command: Vault.Command) -> ShardKey { ShardKey(command.account) }
                mutating func execute(_ command: Vault.Command, in context: inout Context) -> Vault.Reply {
                    .init(balance: 0, writes: 0)
                }
            }
            let cluster = try Hosts(2, shards: [[0], [1]])
            let host = try await cluster.start(0, format: true, service: Vault())
            _ = try await cluster.start(1, format: true, service: Earlier())
            try await eventually { host.raw.replicas[0]?.status.stateMachineVersion == 3 }
            let commands = transfer(1, from: host.account(in: 0), to: host.account(in: 1))
            #expect(
                await thrown { try await host.transact(commands, timeout: .seconds(60)) }?.message.contains(
                    "shard 1 takes no transactions") == true)
            #expect(try await !host.hasRecords)
        }

        @Test func whatCannotBeATransactionIsRefusedWithItsCause() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            let host = try await start(cluster)[0]
            let (near, far) = (host.account(in: 0), host.account(in: 1))
            func refusal(_ commands: [Vault.Command]) async -> String {
                await thrown { try await host.transact(commands) }?.message ?? ""
            }
            #expect(try await host.transact([]) == .committed([]))
            #expect(
                await refusal(transfer(1, from: near, to: near)).hasPrefix(
                    "commands 0 and 1 of the transaction have the same key"))
            #expect(
                await refusal((0..<257).map { .init(account: $0, action: .add(0)) }).contains(
                    "257 commands; 256 are possible"))
            #expect(
                await refusal([
                    .init(account: near, action: .add(1)), .init(account: far, action: .reply(bytes: 30_000)),
                ]).contains("24576 bytes"))
            #expect(
                await refusal([.init(account: near, action: .novelty), .init(account: far, action: .add(1))]).contains(
                    "know its command 0"))
            for account in [near, far] { #expect(try await host.query(account).writes == 0) }
            cluster.configuration.usersFile = "users"
            #expect(
                await thrown { try await cluster.start(0, service: Vault()) }?.message.contains(
                    "has to reach it to finish transactions") == true)
        }
    }
}

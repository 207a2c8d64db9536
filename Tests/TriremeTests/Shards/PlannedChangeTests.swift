// Clients notice no planned change, and each change ends.
import Synchronization
import Testing
import TriremePlacement
import TriremeShards

extension ShardHostTests {
    @Suite(.timeLimit(.minutes(3))) struct PlannedChanges {
        private typealias Bank = TransactionExamples.Bank
        private let long = Duration.seconds(60)

        /// Replies with the count of its key, and with the session that has sent the command.
        struct Tally: ShardedService {
            struct Reply: Equatable { let count: Int, session: UInt64? }
            var counts: [Int: Int] = [:]
            static func key(of command: Int) -> ShardKey { ShardKey(command) }
            mutating func execute(_ command: Int, in context: inout Context) -> Reply {
                counts[command, default: 0] += 1
                return Reply(count: counts[command] ?? 0, session: context.session)
            }
        }

        @Test func clientsAndSessionsGoOnThroughADrain() async throws {
            let cluster = try Hosts(2, shards: [[0]], durability: .disk)
            let hosts = try await cluster.found(Tally())
            let remote = try await RemoteShardedService<Tally>(
                RemoteSettings(addresses: cluster.configuration.guideAddresses))
            let (busy, idle) = (try hosts[0].session(), try hosts[0].session())
            let first = try await idle.submit(9, timeout: long)
            let ways: [@Sendable (Int) async throws -> Tally.Reply] = [
                { try await hosts[0].submit($0) }, { try await hosts[1].submit($0) }, { try await remote.submit($0) },
                { try await busy.submit($0) }, { try await busy.submit($0) },
            ]
            let clients = ways.enumerated().map { key, way in
                Task {
                    for count in 1...
                    where try await Task(operation: { try await way(key) }).value.count != count || Task.isCancelled {
                        return Task.isCancelled && count > 1
                    }
                    return false
                }
            }
            defer { for client in clients { client.cancel() } }
            try await hosts[1].raw.change(.drainHost(0))
            try await eventually { !cluster.hasData(of: 0, at: 0) }
            #expect(try await idle.submit(9, timeout: long) == .init(count: 2, session: first.session))
            for client in clients {
                client.cancel()
                #expect(try await client.value)
            }
        }

        /// The client stands for a router whose map is old. Only a refusal lets that send a command to another shard.
        @Test func aRemovedShardAnswersAllThatItHasTaken() async throws {
            struct Anywhere: ShardedService {
                var count = 0
                static func key(of command: Int) -> ShardKey { "" }
                mutating func execute(_ command: Int, in context: inout Context) { count += command }
            }
            let cluster = try Hosts(2, shards: [[0]])
            let hosts = try await cluster.found(Anywhere())
            try await hosts[0].raw.change(.addShard(on: [0, 1]))
            let shard = try #require(hosts[0].raw.map[1])
            let remote = try await RemoteCluster(
                RemoteSettings(addresses: cluster.configuration.guideAddresses).ofShard(shard))
            let (command, limit) = (try Wire<Int>().encode(1), long)
            _ = try await remote.submit(command, timeout: limit)
            let clients = (0..<4).map { _ in
                Task {
                    await thrown { () async throws -> Void in
                        while true { _ = try await remote.submit(command, timeout: limit) }
                    }
                }
            }
            try await hosts[0].raw.change(.removeShard(1)) { #expect(!$0.contains("accept-loss")) }
            for client in clients { #expect(await client.value?.code == .wrongCluster) }
        }

        /// A pause of transactions holds the first move up until the second has begun.
        @Test(arguments: [false, true]) func aMoveEndsWhenItIsCancelledOrReversed(isCancelled: Bool) async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            let hosts = try await cluster.found(Bank())
            try await hosts[0].move(ranges: [0], to: 1)
            let first = try await hosts[1].pausingTransactions(atMost: long) {
                let first = Task { try await hosts[0].move(ranges: 1..<100, to: 1) }
                try await eventually {
                    try await hosts[1].raw.runningChanges().map { $0.summary.contains("a backup has paused") } == [true]
                }
                if isCancelled {
                    try await hosts[1].raw.change(hosts[1].raw.runningChanges()[0].cancellation)
                    #expect(try await hosts[1].raw.runningChanges().isEmpty)
                } else {
                    try await hosts[1].move(ranges: 50..<100, to: 0)
                }
                return first
            }
            #expect(await thrown { try await first.value }?.code == .conflict)
            #expect(try await hosts[1].presentMap().shards[0].ranges == [(isCancelled ? 1 : 50)...8_191])
        }

        @Test func aLostShardIsGivenUpWithItsRangesAndLocks() async throws {
            let cluster = try Hosts(3, shards: [[0], [1], [2]])
            let hosts = try await cluster.found(Bank())
            try await eventually { hosts[0].raw.clusterStatus?.hosts.allSatisfy(\.isKeeper) == true }
            let accounts = (0..<3).map { shard in
                (0...).first { hosts[0].raw.map.shard(of: ShardKey($0)) == shard } ?? 0
            }
            _ = try await hosts[0].transact(accounts.map { .init(account: $0, amount: 5) }, timeout: long)
            #expect(
                await thrown { try await hosts[0].raw.plan(.giveUpShards([2])) }?.message.contains("has its quorum")
                    == true)
            hosts[2].stop()
            let deadline = (hosts[0].raw.replicas[0]?.agreedTime ?? 0) + 2 * TransactionHeader.lifeMicroseconds
            let header = TransactionHeader(
                id: .random(), members: [0, 2].map { .init(shard: $0, deadline: deadline) }, commandCount: 2)
            let part = TransactionPart(
                index: 0, bytes: try Wire<Bank.Change>().encode(.init(account: accounts[0], amount: 1)))
            try await TransactionRounds(hosts[0].raw.router, .init()).send(
                .prepare(header, member: 0, commands: [part]), to: 0, timeout: long)

            let words = try await hosts[1].raw.plan(.giveUpShards([2])).steps.joined()
            #expect(
                words.contains("-16383. Shard 0 takes")
                    && words.contains("locked the ranges \(ShardKey(accounts[0]).range) "))
            for _ in 0..<2 { try await hosts[1].raw.change(.giveUpShards([2])) }
            let outcome = try await hosts[1].transact(accounts.map { .init(account: $0, amount: 1) }, timeout: long)
            #expect(outcome == .committed([6, 6, 1]))
            try await hosts[1].move(ranges: [ShardKey(accounts[2]).range], to: 1)
            #expect(try await hosts[0].query(accounts[2], timeout: long) == 1)
        }

        @Test func aRouterForgetsWhatOnlyALostShardHasTold() throws {
            var file = try Hosts(1, shards: [[0]]).configuration.addingShard(on: [0])
            let atlas = ShardAtlas(try file.shardMap)
            let told = [RangePlaces.Run(7...7, shard: 1, epoch: 1)]
            atlas.learn(told)
            file.removedShards = [RemovedShard(lost: file.shards.removeLast(), of: file.clusterID, runs: [])]
            atlas.extend(to: try file.shardMap)
            #expect(!atlas.learn(told) && atlas.owner(ofRange: 7) == 0)
            #expect(file.removedShards[0].wasGivenUp)
            let end = FeedPosition(cluster: file.clusterID, slot: 9, index: 0, number: 0).description
            #expect(!RemovedShard(id: 1, ranges: KeyRanges([7]), runs: [], lastEvent: end, lastCommand: end).wasGivenUp)
        }

        @Test func aRouterAsksAgainUntilTheHostKnowsOfARemoval() async throws {
            var file = try Hosts(1, shards: [[0]]).configuration.addingShard(on: [0])
            let before = try file.shardMap
            file.removedShards = [RemovedShard(lost: file.shards.removeLast(), of: file.clusterID, runs: [])]
            let answers = Mutex([try file.shardMap, before])
            let atlas = ShardAtlas(before) { known in answers.withLock { $0.popLast() ?? known } }
            await atlas.awaitRemoval(of: 1)
            #expect(atlas.wasRemoved(1))
        }

        @Test func aShardKeepsItsCPUsUntilItsHostStops() async throws {
            let cluster = try Hosts(1, shards: [[0]])
            let host = try await cluster.start(0, format: true)
            host.replicas[0]?.stop()
            #expect(RunningShards[cluster.directory + "/0/shard-0"] != nil)
            host.stop()
            #expect(RunningShards[cluster.directory + "/0/shard-0"] == nil)
        }
    }
}

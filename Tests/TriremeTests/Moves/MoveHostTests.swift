// Moves between the shards of real hosts.
import Foundation
import Testing
import TriremeShards

extension ShardHostTests {
    @Suite struct Moves {
        private typealias Bank = TransactionExamples.Bank

        private func start(_ cluster: Hosts) async throws -> [ServiceHost<Bank>] {
            var hosts: [ServiceHost<Bank>] = []
            for id in cluster.configuration.members.indices {
                hosts.append(try await cluster.start(id, format: true, service: Bank()))
            }
            return hosts
        }
        private func account(in shard: Int, of host: ServiceHost<Bank>) -> Int {
            (0...).first { host.raw.map.shard(of: ShardKey($0)) == shard } ?? 0
        }

        @Test func aClusterGrowsUnderTransfersAndAnOldClientFollows() async throws {
            let cluster = try Hosts(3, shards: [[0, 1, 2], [0, 1, 2]])
            let hosts = try await start(cluster)
            let client = try await RemoteShardedService<Bank>(
                RemoteSettings(addresses: cluster.configuration.guideAddresses))
            let session = try hosts[2].session()
            for account in 0..<40 {
                try await hosts[0].submit(.init(account: account, amount: 100), timeout: .seconds(60))
            }
            for host in hosts { try await MoveExamples.grow(host, from: cluster.configuration) }
            let transfers = Task {
                var deposits = 0
                while !Task.isCancelled {
                    let (from, to) = (deposits % 40, (deposits + 7) % 40)
                    // Tasks of their own, so that the end cuts nothing off.
                    try await Task {
                        _ = try await client.transact(
                            [.init(account: from, amount: -1), .init(account: to, amount: 1)], timeout: .seconds(60))
                    }.value
                    try await Task {
                        _ = try await session.submit(.init(account: to, amount: 1), timeout: .seconds(60))
                    }.value
                    deposits += 1
                }
                return deposits
            }
            try await MoveExamples.balance(hosts[1])
            transfers.cancel()
            var sum = -(try await transfers.value)
            for account in 0..<40 { sum += try await client.query(account, timeout: .seconds(60)) }
            #expect(sum == 4_000)
            #expect(
                try await hosts[0].presentMap().shards.map { KeyRanges(spans: $0.ranges).count } == [
                    5_462, 5_461, 5_461,
                ])
            #expect(try await hosts[0].move(ranges: hosts[0].raw.map.shards[2].ranges.joined(), to: 2).movedRanges == 0)
        }

        @Test func weakReadsSeeAKeyAfterItHasMoved() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            let hosts = try await start(cluster)
            let account = account(in: 0, of: hosts[0])
            let late = try await RemoteShardedService<Bank>(
                RemoteSettings(addresses: cluster.configuration.guideAddresses))
            let before = try await hosts[0].submitWithPosition(
                .init(account: account, amount: 5), timeout: .seconds(60)
            ).position
            try await hosts[0].move(ranges: [ShardKey(account).range], to: 1)
            let after = try await hosts[0].submitWithPosition(.init(account: account, amount: 1)).position
            #expect(try await late.query(account, .atLeast(after)) == 6)
            for strength in [.atLeast(before), .local, .atLeast(before), .atLeast(after)] as [ReadStrength] {
                #expect(try await hosts[0].query(account, strength) == 6)
            }
        }

        @Test func theHostThawsWhatADeadMoverHasFrozen() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            let host = try await start(cluster)[0]
            let account = account(in: 0, of: host)
            let request = RangeMove.Request(
                id: .init(1), source: 0, target: 1, ranges: KeyRanges([ShardKey(account).range]))
            let standing = try await TransactionRounds(host.raw.router, .init()).send(
                .move(.freeze(request)), to: 0, timeout: .seconds(60))
            guard case .frozen = standing else { throw TriremeError(.conflict, "\(standing)") }
            #expect(try await host.submit(.init(account: account, amount: 5), timeout: .seconds(30)) == 5)
        }

        @Test func aRangeFollowsTheSiteThatUsesIt() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            (cluster.configuration.members[0].site, cluster.configuration.members[1].site) = ("east", "west")
            cluster.configuration.rangesFollowSeconds = 2
            let hosts = try await start(cluster)
            let (account, end) = (account(in: 0, of: hosts[0]), ContinuousClock.now + .seconds(60))
            var balance = 0
            while hosts[1].raw.map.shard(of: ShardKey(account)) == 0, .now < end {
                balance += 1
                try #require(
                    try await hosts[1].submit(.init(account: account, amount: 1), timeout: .seconds(60)) == balance)
                try await Task.sleep(for: .milliseconds(2))
            }
            #expect(try await hosts[0].presentMap().shards.map { KeyRanges(spans: $0.ranges).count } == [8_191, 8_193])
            #expect(try await hosts[0].query(account) == balance)
        }

        @Test func aFeedOfAllShardsTakesAnAddedOne() async throws {
            let cluster = try Hosts(1, shards: [[0]])
            let host = try await cluster.start(0, format: true, service: Vault())
            try await eventually { host.raw.replicas[0]?.status.stateMachineVersion == 3 }
            let client = try await RemoteShardedService<Vault>(
                RemoteSettings(addresses: cluster.configuration.guideAddresses))
            var feeds = [host.events(after: nil), client.events(after: nil)].map { $0.makeAsyncIterator() }
            for shard in 0..<2 {
                if shard == 1 {
                    try await host.raw.reload(cluster.configuration.addingShard(on: [0]), founding: 1)
                    try await eventually { host.raw.replicas[1]?.status.stateMachineVersion == 3 }
                    try await host.move(ranges: [ShardKey(7).range], to: 1)
                }
                _ = try await host.transact([.init(account: 7, action: .add(1))], timeout: .seconds(60))
                for place in feeds.indices { #expect(try await feeds[place].next()?.shard == shard) }
            }
        }

        @Test func aStoredCursorGetsAllEventsOfAShardThatWasAddedMeanwhile() async throws {
            let cluster = try Hosts(1, shards: [[0]])
            let host = try await cluster.start(0, format: true, service: Vault())
            try await eventually { host.raw.replicas[0]?.status.stateMachineVersion == 3 }
            _ = try await host.transact([.init(account: 7, action: .add(1))], timeout: .seconds(60))
            var first = host.events(after: nil).makeAsyncIterator()
            _ = try await first.next()
            try await host.raw.reload(cluster.configuration.addingShard(on: [0]), founding: 1)
            try await eventually { host.raw.replicas[1]?.status.stateMachineVersion == 3 }
            try await host.move(ranges: [ShardKey(7).range], to: 1)
            for account in [7, 8] {
                _ = try await host.transact([.init(account: account, action: .add(1))], timeout: .seconds(60))
            }
            var second = host.events(after: first.cursor).fromNewest().makeAsyncIterator()
            #expect(try await second.next()?.shard == 1)
        }

        @Test func aShardThatHasForgottenAMoveIsFound() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            let host = try await start(cluster)[0]
            let rounds = TransactionRounds(host.raw.router, .init())
            try await host.move(ranges: [5], to: 1)
            #expect(try await rounds.disputedRanges(timeout: .seconds(60)).isEmpty)
            host.raw.router.atlas.learn([.init(8...9, shard: 1, epoch: 1)])
            #expect(try await rounds.disputedRanges(timeout: .seconds(60)) == KeyRanges([8, 9]))
        }

        @Test func aMoveSaysWhatIsWrong() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            let host = try await start(cluster)[0]
            #expect(
                await thrown { try await host.move(ranges: 16_000..., to: 0) }?.message.contains("no range 16384")
                    == true)
            #expect(await thrown { try await host.move(ranges: [1], to: 5) }?.message.contains("no shard 5") == true)
        }

        @Test func anAddedShardThatHasLostItsDirectoryIsNotFoundedAgain() async throws {
            let cluster = try Hosts(1, shards: [[0]], durability: .disk)
            let grown = try cluster.configuration.addingShard(on: [0])
            try await cluster.start(0, format: true).reload(grown, founding: 1)
            cluster.running[0]?.stop()
            try FileManager.default.removeItem(atPath: cluster.directory + "/0/shard-1")
            let host = try await cluster.start(0)
            #expect(
                await thrown { try await host.reload(grown, founding: 1) }?.message.contains("has run here") == true)
        }
    }
}

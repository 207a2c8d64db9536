// Views over several shards. Tests/EndToEnd/sites.sh cuts real sites apart.
import Testing
import TriremeClient
import TriremeServer
import TriremeShards

private struct Total: ShardedService, Sendable {
    var sum = 0
    static func key(of amount: Int) -> ShardKey { ShardKey(amount) }
    static func key(ofQuery factor: Int) -> ShardKey { "" }
    mutating func execute(_ amount: Int, in context: inout Context) -> Int {
        sum += amount
        return sum
    }
    func answer(_ factor: Int) -> Int { sum * factor }
}

extension ShardHostTests {
    @Suite struct Views {
        @Test func aViewHasEachShardOnceOrFails() async throws {
            let cluster = try Hosts(2, shards: [[0], [0], [1]])
            let (host, other) = (
                try await cluster.start(0, format: true, service: Total()),
                try await cluster.start(1, format: true, service: Total())
            )
            for amount in 1...30 { try await host.submit(amount) }
            let view = try await host.view(2, into: 0) { sum, _, answer in sum += answer }
            #expect(view.value == 930 && view.positions.keys.sorted() == [0, 1, 2])
            let some = try await other.view(1, of: [2, 0, 2], atLeast: view.positions, into: [Int]()) { all, shard, _ in
                all.append(shard)
            }
            #expect(some.value == [0, 2] && some.positions[1] == view.positions[1])

            let position = try #require(view.positions[0])
            let ahead = CommandPosition(cluster: position.cluster, slot: position.slot + 1_000, index: 0)
            for positions in [[0: ahead], [7: position]] {
                #expect(
                    await thrown {
                        try await host.view(1, atLeast: positions, strength: .local, timeout: .seconds(1), into: 0) {
                            _, _, _ in
                        }
                    } != nil)
            }
            other.stop()
            let error = await thrown { try await host.view(1, timeout: .milliseconds(300), into: 0) { _, _, _ in } }
            #expect(error?.message.contains("shard 2") == true && error?.message.contains("no learner") == true)
        }

        @Test func aHostWithoutItsQuorumGivesOnlyALocalView() async throws {
            let cluster = try Hosts(3, shards: [[0, 1, 2]])
            let hosts = try await cluster.found(Total())
            try await hosts[0].submit(5)
            for host in hosts[1...] { host.stop() }
            let error = await thrown { try await hosts[0].view(1, timeout: .milliseconds(100), into: 0) { $0 += $2 } }
            #expect(error?.code == .unavailable)
            #expect(try await hosts[0].view(1, strength: .local, into: 0) { $0 += $2 }.value == 5)
        }

        @Test func aShardRefusesAnotherShardsKey() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            let host = try await cluster.start(0, format: true, service: Total())
            let replica = try #require(host.replicas[1 - host.raw.map.shard(of: ShardKey(5))])
            let session = try await replica.openSession()
            let bytes = try Wire<Int>().encode(5)
            let foreign = try #require(
                (0...).lazy.map { ShardKey($0) }.first {
                    host.raw.map.shard(of: $0) != host.raw.map.shard(of: ShardKey(5))
                })
            let remote = try await RemoteShards(RemoteSettings(addresses: ["127.0.0.1:\(TestPorts.shards)"]))
            let errors = [
                await thrown { try await replica.submit(5) }, await thrown { try await session.submit(5) },
                await thrown { try await replica.submit(contentsOf: [5]).get() },
                await thrown { try await remote.submit(bytes, key: foreign) },
            ]
            #expect(errors.allSatisfy { $0?.message.contains("does not own") == true }, "\(errors)")
            _ = try await remote.submit(bytes, key: ShardKey(5))
            #expect(try await host.view(1, into: 0) { $0 += $2 }.value == 5)
        }

        @Test func aShardWithMovesCatchesUpBeforeItRefusesAKey() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            let host = try await cluster.start(0, format: true, service: Exchange())
            let remote = try await RemoteShards(RemoteSettings(addresses: ["127.0.0.1:\(TestPorts.shards)"]))
            let order = try Wire<Exchange.Order>().encode(.init(id: 1, symbol: "bar", quantity: 1))
            let other = try #require(
                (0...).lazy.map { ShardKey($0) }.first { host.raw.map.shard(of: $0) != host.raw.map.shard(of: "bar") })
            #expect(
                await thrown { try await remote.submit(order, key: other) }?.message.contains("does not own") == true)
            let foreign = try #require(host.replicas[host.raw.map.shard(of: other)])
            let id = CommandID(session: try await foreign.raw.openSession().id, number: 0, oldestUnanswered: 0)
            let direct = await thrown { try await foreign.submit(.init(id: 1, symbol: "bar", quantity: 1), id: id) }
            #expect(direct?.message.contains("does not own") == true)
            try await eventually {
                (try? await host.move(ranges: [ShardKey(text: "bar").range], to: host.raw.map.shard(of: other))) != nil
            }
            _ = try await remote.submit(order, key: other)
            #expect(try await host.query("bar") == 1)
        }

        @Test func aCatchUpCountsOnlyForTheCommandThatBeganIt() {
            var catchUp = RangeCatchUp()
            let first = [catchUp.begin(), catchUp.begin()]
            catchUp.noteSuccess()
            catchUp.finish()
            let second = [catchUp.takeFinished(), catchUp.begin()]
            catchUp.finish()
            let third = [catchUp.takeFinished(), catchUp.takeFinished()]
            #expect([first, second, third] == [[true, false], [false, true], [true, false]])
        }

        @Test func rangesThatMayMoveHaveNoView() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            let host = try await cluster.start(0, format: true, service: Vault())
            let error = await thrown { try await host.view(7, into: 0) { _, _, _ in } }
            #expect(error?.message.contains("MovableService") == true)
        }
    }
}

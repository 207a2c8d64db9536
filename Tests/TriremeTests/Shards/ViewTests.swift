// Views over several shards. Tests/EndToEnd/sites.sh cuts real sites apart.
import Testing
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

        @Test func rangesThatMayMoveHaveNoView() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]])
            let host = try await cluster.start(0, format: true, service: Vault())
            let error = await thrown { try await host.view(7, into: 0) { _, _, _ in } }
            #expect(error?.message.contains("MovableService") == true)
        }
    }
}

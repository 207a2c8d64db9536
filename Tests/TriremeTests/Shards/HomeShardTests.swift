// Real hosts send commuting commands to their sites' home shards.
import Testing
import TriremeShards

/// The examples of docs/coding/home-shards.md.
struct Pages: CommutingService, Sendable {
    enum Command {
        case count(page: String)
        case setTitle(page: String, String)
    }
    enum Query {
        case count(page: String)
        case titleLength(page: String)
    }
    var counts: [String: Int] = [:]
    var titles: [String: String] = [:]

    static func commutes(_ command: Command) -> Bool { if case .count = command { true } else { false } }
    static func readsShare(_ query: Query) -> Bool { if case .count = query { true } else { false } }
    static func key(of command: Command) -> ShardKey {
        switch command {
        case .count(let page), .setTitle(let page, _): ShardKey(text: page)
        }
    }
    static func key(ofQuery query: Query) -> ShardKey {
        switch query {
        case .count(let page), .titleLength(let page): ShardKey(text: page)
        }
    }

    mutating func execute(_ command: Command, in context: inout Context) {
        switch command {
        case .count(let page): counts[page, default: 0] += 1
        case .setTitle(let page, let title): titles[page] = title
        }
    }
    func answer(_ query: Query) -> Int {
        switch query {
        case .count(let page): counts[page] ?? 0
        case .titleLength(let page): titles[page]?.count ?? 0
        }
    }
}

private struct Confused: CommutingService, TransactionalService, Sendable {
    static func key(of command: Int) -> ShardKey { "" }
    static func commutes(_ command: Int) -> Bool { true }
    static func readsShare(_ query: Never) -> Bool {}
    func prepare(_ command: Int, in context: borrowing Context) -> Vote { .yes(0) }
    mutating func commit(_ command: Int, replies: [Int], in context: inout Context) {}
    mutating func execute(_ command: Int, in context: inout Context) -> Int { 0 }
}

extension ShardHostTests {
    @Suite struct Homes {
        private let long = Duration.seconds(60)

        private func sites() throws -> Hosts {
            let cluster = try Hosts(3, shards: [[0]])
            for id in 0..<3 { cluster.configuration.members[id].site = "site\(id)" }
            cluster.configuration.shards = try Configuration.Shard.onePerSite(over: cluster.configuration.members)
            return cluster
        }

        @Test func eachSiteCountsAtHomeAndTheSumSurvivesADeath() async throws {
            let cluster = try sites()
            let hosts = try await cluster.found(Pages())
            let client = try await RemoteShardedService<Pages>(
                RemoteSettings(addresses: cluster.configuration.guideAddresses.reversed()))
            try await hosts[0].submit(.count(page: "a"), timeout: long)
            let session = try hosts[1].session()
            for _ in 0..<2 { try await session.submit(.count(page: "a"), timeout: long) }
            try await client.submit(.setTitle(page: "a", "four"), timeout: long)
            try await withThrowingDiscardingTaskGroup { group in
                for number in 0..<300 {
                    group.addTask { try await client.submit(.count(page: "a"), timeout: long) }
                    guard number == 150 else { continue }
                    try await client.submit(.count(page: "b"), timeout: long)
                    group.addTask { hosts[2].stop() }
                }
            }
            let remote = try await client.view(.count(page: "a"), strength: .linearizable, timeout: long, into: [Int]())
            { $0.append($2) }
            let local = try await hosts[0].view(.count(page: "a"), strength: .linearizable, timeout: long, into: 0) {
                $0 += $2
            }
            #expect(remote.value == [1, 2, 300] && local.value == 303)
            #expect(try await hosts[1].query(.titleLength(page: "a"), timeout: long) == 4)
            #expect(
                await thrown { try await client.query(.count(page: "a")) }?.message.contains("ask it with view") == true
            )
            for change in [ClusterChange.removeShard(2), .giveUpShards([2])] {
                #expect(
                    await thrown { try await hosts[0].raw.change(change) }?.message.contains("holds a share") == true)
            }
            let stranger = ClusterChange.addHost(at: "127.0.0.9", site: "moon")
            #expect(await thrown { try await hosts[0].raw.change(stranger) }?.message.contains("a home shard") == true)
        }

        @Test func aSiteKeepsItsHomeShardWithoutAHost() throws {
            var file = try sites().configuration
            file.members.removeFirst()
            #expect(file.homeSites == ["site0", "site1", "site2"])
        }

        @Test func aStartRefusesWhatWouldLoseAShare() async throws {
            let cluster = try sites()
            #expect(
                await thrown { try await cluster.start(0, format: true, service: Confused()) }?.message.contains(
                    "transactions") == true)
            cluster.configuration.shards[0].sequencer = nil
            #expect(
                await thrown { try await cluster.start(0, format: true, service: Pages()) }?.message.contains(
                    "no home shard") == true)
            cluster.configuration.members[1].site = nil
            #expect(
                await thrown { try Configuration.Shard.onePerSite(over: cluster.configuration.members) }?.message
                    .contains("host 1") == true)
        }
    }
}

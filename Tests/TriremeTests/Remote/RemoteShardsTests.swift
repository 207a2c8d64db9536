// Remote clients of real shards.
import Testing
import Trireme
import TriremeClient
import TriremeClientProtocol
import TriremeServer

@Suite(.serialized, .timeLimit(.minutes(5))) struct RemoteShardsTests {
    private typealias Event = ShardEntry<[UInt8]>

    private static func take(_ count: Int, of feed: MergedFeed<[UInt8]>) async throws -> [Event] {
        try await feed.prefix(count).reduce(into: []) { $0.append($1) }
    }
    private func refusal(of settings: RemoteSettings) async -> TriremeError? {
        await #expect(throws: TriremeError.self) { _ = try await RemoteCluster(settings) }
    }

    @Test func aKillUnderLoadExecutesEachCommandOnceAndKeepsTheMergedOrder() async throws {
        let cluster = try await ListeningShards([[0, 1, 2], [0, 2, 1]]).start()
        let remote = try await RemoteShards(cluster.settings())
        let (tasks, each) = (40, 30)
        async let followed = Self.take(tasks * each, of: remote.events(after: nil))
        let counts = try await withThrowingTaskGroup(of: (Int, [UInt64]).self) { group in
            for task in 0..<tasks {
                group.addTask {
                    var counts: [UInt64] = []
                    for _ in 0..<each { counts.append(tally(try await remote.submit([1], key: ShardKey(task)))) }
                    return (remote.map.shard(of: ShardKey(task)), counts)
                }
            }
            // A new shard has sessions only once it has heard every member.
            for shard in 0..<2 {
                while tally(try await remote.read([], key: cluster.key(in: shard), .local)) < 100 {}
            }
            cluster.kill(host: 0)
            return try await group.reduce(into: [[UInt64]](repeating: [], count: 2)) { $0[$1.0] += $1.1 }
        }
        let events = try await followed
        for shard in 0..<2 {
            let expected = Array(1...UInt64(counts[shard].count))
            #expect(counts[shard].sorted() == expected)
            #expect(events.filter { $0.shard == shard }.map { tally($0.value) } == expected)
            #expect(tally(try await remote.read([], key: cluster.key(in: shard))) == expected.last)
        }
        #expect(zip(events, events.dropFirst()).allSatisfy { ($0.timestamp, $0.shard) <= ($1.timestamp, $1.shard) })

        // Another client goes on after a cursor, at another host.
        let cursor = events.prefix(500).reduce(into: ShardCursor()) { $0.advance(past: $1) }
        let other = try await RemoteShards(cluster.settings(of: 2, shard: 1))
        #expect(try await Self.take(events.count - 500, of: other.events(after: cursor)) == Array(events[500...]))
    }

    @Test func anIdleShardDelaysNoEntryAndADeadOneNoOtherShard() async throws {
        let cluster = try await ListeningShards([[0], [0], [1]]).start()
        let remote = try await RemoteShards(cluster.settings())
        var feed = remote.events(after: nil).makeAsyncIterator()
        for count in 1...3 as ClosedRange<UInt64> {
            _ = try await remote.submit([], key: cluster.key(in: 1))
            let event = try await feed.next()
            #expect(event?.shard == 1 && event.map { tally($0.value) } == count)
        }
        cluster.kill(host: 1)
        let waiting = Task { [key = try cluster.key(in: 2)] in try await remote.submit([], key: key) }
        #expect(tally(try await remote.submit([], key: cluster.key(in: 0))) == 1)
        #expect(try await Self.take(4, of: remote.events(of: [0, 1], after: nil)).count == 4)
        await remote.close()
        let error = await #expect(throws: TriremeError.self) { try await waiting.value }
        #expect(error?.code == .stopped)
    }

    /// The subscription is far behind when the request for a time arrives.
    @Test func aTimeMarkFollowsAllEntriesBeforeIt() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        let remote = try await RemoteCluster(cluster.settings)
        for _ in 0..<40 { _ = try await remote.submit([UInt8](repeating: 0, count: 12_000)) }
        let all: [UInt64] = try await remote.events(after: nil).prefix(40).reduce(into: []) { $0.append($1.timestamp) }
        for wanted in [all[20], all[39]] {
            let client = try BareConnection(cluster.listeners[0]!)
            ClientMessage.subscribe(id: 4, .events, .first).write(to: client.stream.output)
            ClientMessage.awaitTime(id: 4, time: wanted).write(to: client.stream.output)
            var (times, passed): ([UInt64], UInt64?) = ([], nil)
            _ = try await client.exchange { message in
                if case .entry(4, let entry) = message { times.append(entry.timestamp) }
                if case .passed(4, let time) = message { passed = time }
                return passed != nil
            }
            let mark = try #require(passed)
            #expect(mark > wanted && all.dropFirst(times.count).allSatisfy { $0 >= mark })
        }
    }

    @Test func aClientThatDoesNotRouteIsRefused() async throws {
        let cluster = try await ListeningShards([[0], [0]]).start()
        var naming = cluster.settings(shard: 1)
        naming.cluster = cluster.file.clusterID
        for settings in [cluster.settings(), cluster.settings(shard: 0), naming] {
            let error = await refusal(of: settings)
            #expect(error?.code == .invalidConfiguration && error?.message.contains("does not route by key") == true)
        }
    }

    @Test func aHostWithOtherRangesGetsNoKey() async throws {
        let cluster = try await ListeningShards([[0], [0]]).start()
        let other = ListeningShards([[0], [0], [0]], clusterID: cluster.file.clusterID)
        other.file.members = cluster.file.members
        let error = await refusal(of: cluster.settings().ofShard(try other.file.shardMap.shards[0]))
        #expect(error?.code == .wrongCluster && error?.message.contains("ranges differ") == true)
        withExtendedLifetime(cluster) {}
    }

    @Test func aHostSaysWhereItsShardIsNow() async throws {
        let cluster = try await ListeningShards([[0, 1, 2]]).start()
        let moved = try ClientListener(cluster.shards[0].replicas[2]!, on: "127.0.0.1:0", advertising: nil)
        let expected = [cluster.address(of: 0, shard: 0), cluster.address(of: 1, shard: 0), moved.address]
        try await eventually { try await ShardMap(fetchingWith: cluster.settings()).shards[0].addresses == expected }

        // Nothing listens at the client's only address of the shard.
        var old = try cluster.file.shardMap.shards[0]
        old.addresses = [cluster.address(of: 0, shard: 3)]
        #expect(tally(try await RemoteCluster(cluster.settings().ofShard(old)).submit([])) == 1)
        withExtendedLifetime(cluster) {}
    }

    @Test func aClusterWithoutShardsIsOneShard() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        let remote = try await RemoteShards(cluster.settings)
        #expect(remote.map.shards.map(\.cluster) == [cluster.configuration.clusterID])
        #expect(tally(try await remote.submit([], key: "any")) == 1)
        #expect(try await Self.take(1, of: remote.events(after: nil)).map(\.shard) == [0])
    }
}

// Hosts with shards through the public API, all in one process.
import Foundation
import Synchronization
import Testing
import TriremeShards

extension ShardHost {
    fileprivate func key(in shard: Int) -> ShardKey {
        (0...).lazy.map { ShardKey($0) }.first { map.shard(of: $0) == shard }!
    }
    /// Returns the shard's count of commands.
    @discardableResult fileprivate func count(in shard: Int, bytes: Int = 1) async throws -> UInt64 {
        tally(try await submit([UInt8](repeating: UInt8(shard), count: bytes), key: key(in: shard)))
    }
}
extension MergedFeed<[UInt8]> {
    fileprivate func take(_ count: Int) async throws -> (entries: [Element], cursor: ShardCursor) {
        var (iterator, entries) = (makeAsyncIterator(), [Element]())
        while entries.count < count, let entry = try await iterator.next() { entries.append(entry) }
        return (entries, iterator.cursor)
    }
}
@Suite(.serialized, .timeLimit(.minutes(5))) struct ShardHostTests {
    @Test func anyHostReachesEveryShard() async throws {
        let cluster = try Hosts(4, shards: [[0, 1], [1, 2], [2]])
        let hosts = try await cluster.startAll()
        #expect(hosts.map { $0.replicas.keys.sorted() } == [[0], [0, 1], [1, 2], []])
        for shard in 0..<3 {
            let key = hosts[0].key(in: shard)
            for (place, host) in hosts.enumerated() {
                let (reply, position) = try await host.submitWithPosition([1], key: key)
                #expect(tally(reply) == 2 * place + 1)
                #expect(position.cluster == host.map[shard]?.cluster)
                #expect(tally(try await hosts[3 - place].read([], key: key, .atLeast(position))) == tally(reply))
                let session = try host.session()
                #expect(tally(try await session.submit([1], key: key)) == 2 * place + 2)
                await session.close()
                #expect(await thrown { try await session.submit([1], key: key) }?.code == .stopped)
            }
        }
        let foreign = try await hosts[0].submitWithPosition([1], key: hosts[0].key(in: 0)).position
        #expect(
            await thrown { try await hosts[2].read([], key: hosts[0].key(in: 2), .atLeast(foreign)) }?.code
                == .wrongCluster)
    }

    @Test func subscribersAgreeAndResumeWithoutGaps() async throws {
        let cluster = try Hosts(3, shards: [[0, 1], [1, 2], [2, 0], [1]])
        let hosts = try await cluster.startAll()
        // Shard 3 stays idle.
        async let live = hosts[0].events(after: nil).take(300).entries
        try await withThrowingDiscardingTaskGroup { group in
            for task in 0..<6 {
                group.addTask { for _ in 0..<50 { try await hosts[task / 2].count(in: task % 3) } }
            }
        }
        let all = try await live
        let keys = all.map { [$0.timestamp, UInt64($0.shard), tally($0.value)] }
        #expect(zip(keys, keys.dropFirst()).allSatisfy { $0.lexicographicallyPrecedes($1) })
        for shard in 0..<3 { #expect(all.filter { $0.shard == shard }.map { tally($0.value) } == Array(1...100)) }

        #expect(try await hosts[1].events(of: [2, 0], after: nil).take(200).entries == all.filter { $0.shard != 1 })
        var (pieces, cursor) = ([ShardEntry<[UInt8]>](), ShardCursor())
        for turn in 0..<6 {
            let piece = try await hosts[turn % 3].events(after: ShardCursor(stored: cursor.description)).take(50)
            (pieces, cursor) = (pieces + piece.entries, piece.cursor)
        }
        #expect(pieces == all)
        #expect(await thrown { try await hosts[0].events(of: [9], after: nil).take(1) }?.code == .invalidArgument)
    }

    @Test func aCursorFromTheNewestEntriesHasEveryShard() async throws {
        let cluster = try Hosts(2, shards: [[0], [0], [1]])
        let host = try await cluster.startAll()[0]
        for shard in 0..<3 { try await host.count(in: shard) }
        let writer = Task { while true { try await host.count(in: 0) } }
        let cursor = try await host.events(after: nil).fromNewest().take(1).cursor
        writer.cancel()
        for shard in 1..<3 { try await host.count(in: shard) }
        #expect(try await host.events(of: [1, 2], after: cursor).take(2).entries.map { tally($0.value) } == [2, 2])
    }

    @Test(arguments: [0, 1]) func aCursorFromTheOldestEntriesNeverSkips(at id: Int) async throws {
        let cluster = try Hosts(2, shards: [[0], [0]])
        cluster.configuration.feeds.eventBytes = 4_096
        let host = try await cluster.startAll()[id]
        try await host.count(in: 0)
        let cursor = try await host.events(after: nil).fromOldestKept().take(1).cursor
        for _ in 0..<20 { try await host.count(in: 1, bytes: 3_000) }
        #expect(await thrown { try await host.events(after: cursor).fromOldestKept().take(1) }?.code == .trimmed)
    }

    @Test func anEarlierTimeReplacesAnOpenRequest() async throws {
        let cluster = try Hosts(2, shards: [[0]])
        for host in try await cluster.startAll() {
            let source = try host.router.link(to: 0).follow(.events, from: .first)
            let now = UInt64(Date.now.timeIntervalSince1970 * 1e6)
            source.want(beyond: now + 86_400_000_000)
            try await Task.sleep(for: .milliseconds(200))
            source.want(beyond: now)
            while try await source.next().passed <= now, !Task.isCancelled {}
            #expect(!Task.isCancelled)
        }
    }

    @Test func aReadOfAStuckShardIsRefused() async throws {
        let cluster = try Hosts(1, shards: [[0]])
        (cluster.configuration.execution, cluster.configuration.refuseAfterMilliseconds) = (.split, 1_500)
        let switches = Misbehaving.Switches()
        defer { switches.isBlocking.store(false, ordering: .relaxed) }
        let host = try await cluster.start(0, format: true, Misbehaving(switches))
        // The shard may still be founding, and the next command has little time.
        _ = try await host.submit(Misbehaving.command(.add), key: "a")
        _ = await thrown { try await host.submit(Misbehaving.command(.block), key: "a", timeout: .milliseconds(100)) }
        #expect(await thrown { try await host.read([], key: "a", .local) }?.code == .unavailable)
    }

    @Test func aSubscriptionFailsWhereAShardHasLetItsPositionGo() async throws {
        let cluster = try Hosts(1, shards: [[0], [0]])
        cluster.configuration.feeds.eventBytes = 4_096
        let host = try await cluster.startAll()[0]
        try await host.count(in: 0)
        for _ in 0..<20 { try await host.count(in: 1, bytes: 3_000) }
        let error = await thrown { try await host.events(after: nil).take(1) }
        #expect(error?.code == .trimmed && error?.message.hasPrefix("shard 1: ") == true)
        #expect(try await host.events(after: nil).fromOldestKept().take(2).entries.map(\.shard) == [0, 1])
    }

    @Test func aHostGoesOnAtOthersWhenItsOwnReplicaEnds() async throws {
        let cluster = try Hosts(3, shards: [[0, 1, 2], [0]], durability: .disk)
        let host = try await cluster.startAll()[0]
        var feed = host.events(after: nil).makeAsyncIterator()
        try await host.count(in: 0)
        #expect(try await feed.next().map { tally($0.value) } == 1)
        host.replicas[0]?.stop()
        #expect(try await host.count(in: 0) == 2)
        #expect(try await feed.next().map { tally($0.value) } == 2)
        // Each shard agrees on its own time. Only the delivery above proves that shard 1's time has passed that of the event.
        try await host.count(in: 1)
        #expect(try await feed.next()?.shard == 1)
        try await host.restart(shard: 0)
        #expect(tally(try await #require(host.replicas[0]).submit([0])) == 3)
        host.stop()
        #expect(await thrown { try await host.count(in: 0) }?.code == .stopped)
    }

    @Test func aStuckShardHoldsUpNoOther() async throws {
        let cluster = try Hosts(1, shards: [[0], [0], [0], [0]])
        let switches = Misbehaving.Switches()
        defer { switches.isBlocking.store(false, ordering: .relaxed) }
        let host = try await cluster.start(0, format: true, Misbehaving(switches))
        let stuck = await thrown {
            try await host.submit(Misbehaving.command(.block), key: host.key(in: 0), timeout: .milliseconds(100))
        }
        #expect(stuck != nil)
        for shard in 1..<4 {
            #expect(
                Misbehaving.tag(
                    of: try await host.submit(Misbehaving.command(.add, tag: shard), key: host.key(in: shard))) == shard
            )
        }
    }

    @Test func aHostWithOtherRangesReachesNobody() async throws {
        let cluster = try Hosts(2, shards: [[0], [0], [0]], durability: .disk)
        try await cluster.start(0, format: true).count(in: 1)
        (cluster.configuration.shards[1].ranges, cluster.configuration.shards[2].ranges) = (
            [5_461...9_999], [10_000...16_383]
        )
        let router = try await cluster.start(1, format: true)
        #expect(try await router.count(in: 0) == 1)
        #expect(await thrown { try await router.submit([1], key: router.key(in: 1), timeout: .seconds(1)) } != nil)

        // A host with the directory goes by that, whatever its file says.
        #expect(try await cluster.start(0).count(in: 1) == 2)
    }

    @Test func aShardThatHasLostItsDiskIsNeverFormatted() async throws {
        let cluster = try Hosts(3, shards: [[0, 1, 2], [0, 1, 2]], durability: .disk)
        try await cluster.startAll()[0].count(in: 1)
        cluster.running[0]?.stop()
        try FileManager.default.removeItem(atPath: cluster.directory + "/0/shard-1")
        let host = try await cluster.start(0, format: true)
        #expect(host.failures.keys.sorted() == [1])
        #expect(try await host.count(in: 1) == 2)
        try await host.restart(shard: 1, joins: true)
        #expect(host.failures.isEmpty)
        try await eventually { (try? await host.replicas[1]?.read([], .local)).map(tally) == 2 }
    }

    @Test func aHostWhoseClientPortIsTakenSaysSo() async throws {
        let (cluster, other) = (try Hosts(1, shards: [[0]]), try Hosts(1, shards: [[0]]))
        try await cluster.start(0, format: true)
        #expect(await thrown { try await other.start(0, format: true) }?.code == .network)
    }

    @Test func aShardWithTwoDirectoriesStopsNoOther() async throws {
        let cluster = try Hosts(1, shards: [[0], [0]])
        cluster.configuration.members[0].disks = ["a", "b"].map { "\(cluster.directory)/\($0)" }
        for disk in cluster.configuration.members[0].disks {
            try FileManager.default.createDirectory(atPath: disk + "/shard-1", withIntermediateDirectories: true)
        }
        let host = try await cluster.start(0, format: true)
        #expect(try await host.count(in: 0) == 1)
        #expect(host.failures[1]?.message.contains("two directories") == true)
    }

    @Test func aShardDoesNotVoteWhileItCouldBeFormattedAgain() async throws {
        let cluster = try Hosts(1, shards: [[0]], durability: .disk)
        let record = cluster.directory + "/shards"
        let error = await thrown {
            try await ShardHost(cluster.configuration, id: 0, dataDirectory: cluster.directory, format: true) { _ in
                // No file can be renamed over a directory.
                try? FileManager.default.removeItem(atPath: record)
                try? FileManager.default.createDirectory(atPath: record, withIntermediateDirectories: false)
                return Turnstile()
            }
        }
        #expect(error?.message.contains("shards cannot be written") == true)
    }

    @Test func theManualsCodeRuns() async throws {
        struct Enough: Error {}
        let cluster = try Hosts(1, shards: [[0], [0]])
        let (host, balances) = try await ShardExamples.start(cluster.configuration, id: 0, directory: cluster.directory)
        cluster.running[0] = host.raw
        #expect(balances == [100, 0])
        #expect(try await host.session().submit(.init(account: 8, amount: 5)) == 5)
        var (rows, stored) = ([Int](), String?.none)
        for _ in 0..<2 {
            let database = ShardExamples.Database(storedCursor: stored) { row, cursor in
                (rows, stored) = (rows + [row.amount], cursor)
                throw Enough()
            }
            await #expect(throws: Enough.self) { try await ShardExamples.follow(host, into: database) }
        }
        #expect(rows == [100, 5])
    }

    @Test func aCursorThatWasCutShortIsRefused() {
        let position = FeedPosition(cluster: .random(), slot: 7, index: 8, number: 19)
        let text = ShardCursor([0: position, 12: position]).description
        #expect(ShardCursor(text)?.positions == [0: position, 12: position])
        #expect(ShardCursor("[]") == ShardCursor())
        for length in 0..<text.count { #expect(ShardCursor(String(text.prefix(length))) == nil) }
        for wrong in ["[0=\(position),0=\(position)]", "[-1=\(position)]", "[,]", "\(position)"] {
            #expect(ShardCursor(wrong) == nil)
        }
    }
}

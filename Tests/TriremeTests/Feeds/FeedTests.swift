// Feeds and holds through the public API, at replicas in one process.
import Foundation
import Testing
import Trireme
import TriremeStorage

/// Each command has one event, which begins with its number. So has each query.
private struct Numbers: StateMachine, Sendable {
    var digest: UInt64 = 0
    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        batch.forEach(replies: &replies) { command, reply in
            digest += 1
            reply.emit(withUnsafeBytes(of: digest, Array.init) + command.withUnsafeBytes(Array.init))
        }
    }
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        queries.forEach(replies: &replies) { _, reply in reply.emit([UInt8](repeating: 0, count: 8)) }
    }
    func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(digest) }
    mutating func restore(from reader: inout SnapshotReader) throws { digest = try reader.read() }
}

extension Feed<[UInt8]> {
    fileprivate func take(_ count: Int) async throws -> [Element] {
        try await prefix(count).reduce(into: []) { $0.append($1) }
    }
}
extension [FeedEntry<[UInt8]>] {
    fileprivate var numbers: [Int] { map { $0.value.withUnsafeBytes { $0.loadUnaligned(as: Int.self) } } }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct FeedTests {
    @discardableResult
    private func start(_ cluster: TestCluster, _ id: Int, format: Bool = false) async throws -> Replica {
        cluster.stop(id)
        cluster.configuration.execution = [.fused, .split, .fused][id]
        try await cluster.start(id, format: format, Numbers())
        return cluster.replicas[id]!
    }
    private func submit(_ count: Int, bytes: Int = 8, at replica: Replica) async throws {
        for _ in 0..<count { _ = try await replica.submit([UInt8](repeating: 7, count: bytes)) }
    }
    private func failure(_ body: () async throws -> some Any) async -> TriremeError? {
        do { _ = try await body() } catch { return error as? TriremeError }
        return nil
    }

    @Test func aPositionReadsItsDescriptionBack() {
        let position = FeedPosition(cluster: .random(), slot: 7, index: 8, number: .max)
        #expect(FeedPosition(position.description) == position)
        #expect(FeedPosition(CommandPosition(cluster: position.cluster, slot: 7, index: 8)) == position)
        for text in ["", ":", "\(position.cluster):7:8", "\(position):1", "\(position)0"] {
            #expect(FeedPosition(text) == nil)
        }
    }

    /// The first commands of a new cluster may run before its cluster version has risen.
    @Test func aConsumerChangesReplicasAcrossRestartsAndAnInstalledSnapshot() async throws {
        let cluster = TestCluster()
        for id in 0..<3 { try await start(cluster, id, format: true) }
        let waiting = Task { [replica = cluster.replicas[2]!] in try await replica.events(after: nil).take(10) }
        try await submit(10, at: cluster.replicas[0]!)
        var seen = try await waiting.value
        #expect(try await cluster.replicas[2]!.holds().isEmpty)
        for id in 0..<2 {
            try await submit(5, at: cluster.replicas[id]!)
            _ = try await cluster.replicas[id]!.read([1])
            try await cluster.replicas[id]!.snapshot()
            try await submit(5, at: cluster.replicas[id]!)
            seen += try await start(cluster, id).events(after: seen.last!.position).take(10)
        }
        // More than the others' logs hold.
        cluster.stop(2)
        try await submit(900, bytes: 12_000, at: cluster.replicas[0]!)
        let late = try await start(cluster, 2)
        seen += try await late.events(after: seen.last!.position).take(900)
        #expect(seen.numbers == Array(1...930))
        while late.metrics.first(where: { $0.name.contains("snapshots_installed") })?.samples.first?.value == 0 {
            try await Task.sleep(for: .milliseconds(10))
        }
        let isSame = try await cluster.replicas[1]!.events(after: nil).take(930) == seen
        #expect(isSame)
    }

    @Test func aFeedEndsWithItsTaskAndThrowsAfterTheLastEntryOfItsReplica() async throws {
        let cluster = TestCluster(members: 1)
        let replica = try await start(cluster, 0, format: true)
        try await submit(2, at: replica)
        let (_, position) = try await replica.submitWithPosition([1])
        let cancelled = Task { try await replica.events(after: FeedPosition(position)).take(1) }
        let stopped = Task { await failure { try await replica.events(after: nil).take(4) } }
        try await Task.sleep(for: .milliseconds(20))
        cancelled.cancel()
        #expect(try await cancelled.value.isEmpty)
        replica.stop()
        #expect(await stopped.value?.code == .stopped)
        #expect(try await replica.events(after: nil).take(3).numbers == [1, 2, 3])
    }

    @Test func aStalledConsumerDelaysNothingAndHearsWhatIsGone() async throws {
        let cluster = TestCluster(members: 1)
        cluster.configuration.feeds.eventBytes = 10_000
        let replica = try await start(cluster, 0, format: true)
        try await submit(1, bytes: 3_000, at: replica)
        var stalled = replica.events(after: nil).makeAsyncIterator()
        _ = try await stalled.next()
        try await submit(49, bytes: 3_000, at: replica)
        let error = try #require(await failure { try await stalled.next() })
        let oldest = try #require(error.cause as? TrimmedFeed).oldest
        #expect(error.code == .trimmed && error.message.contains(oldest.description))
        let kept = try await replica.events(after: oldest).take(5)
        #expect(kept.numbers == [46, 47, 48, 49, 50])
        #expect(replica.feedBounds().map { [$0.oldest, $0.newest] } == [oldest, kept[4].position])
    }

    @Test func aFeedFromTheOldestKeptEntryBeginsWhereverThatIsByThen() async throws {
        let cluster = TestCluster(members: 1)
        cluster.configuration.feeds.eventBytes = 10_000
        let replica = try await start(cluster, 0, format: true)
        var events = replica.events(after: nil).fromOldestKept().makeAsyncIterator()
        try await submit(50, bytes: 3_000, at: replica)
        #expect([try #require(try await events.next())].numbers == [46])
    }

    @Test func anEntryThatDoesNotDecodeIsNotSkipped() async throws {
        let cluster = TestCluster(members: 1)
        let replica = try await start(cluster, 0, format: true)
        try await submit(2, at: replica)
        var events = replica.feed(.events, after: nil) { (bytes, _, _) throws(TriremeError) -> UInt8? in
            guard bytes[0] > 1 else { throw TriremeError(.unsupportedVersion, "unknown") }
            return bytes[0]
        }.makeAsyncIterator()
        for _ in 0..<2 { #expect(await failure { try await events.next() }?.code == .unsupportedVersion) }
    }

    @Test func aHoldOutlastsRestartsAndKeepsCommandsThatTheSettingDrops() async throws {
        let cluster = TestCluster()
        cluster.configuration.feeds.eventBytes = 1
        for id in 0..<3 { try await start(cluster, id, format: true) }
        let first = cluster.replicas[0]!
        let error = await failure { try await first.commands(after: nil).take(1) }
        #expect(error?.code == .invalidConfiguration && error?.message.contains("feeds.commandBytes") == true)
        let hold = try await first.hold("billing", after: nil, atMostBytes: 1 << 20)
        let audit = try await first.hold("audit", of: .commands, after: nil, atMostBytes: 1 << 20)
        try await submit(30, bytes: 3_000, at: first)
        _ = try await cluster.replicas[1]!.read([1])
        try await cluster.replicas[1]!.snapshot()
        for id in 1...2 { #expect(try await start(cluster, id).commands(after: audit.position).take(30).count == 30) }
        let other = cluster.replicas[1]!
        let events = try await other.events(after: hold.position).take(30)
        #expect(events.numbers == Array(1...30))
        #expect(try await hold.advance(to: events[19].position) == events[19].position)
        #expect(try await other.hold("billing", after: nil, atMostBytes: 1 << 20).position == events[19].position)
        while await failure({ try await other.events(after: nil).take(1) })?.code != .trimmed { await Task.yield() }
        try await audit.release()
        #expect(try await other.holds().map { "\($0.name) \($0.position)" } == ["billing \(events[19].position)"])
        #expect(await failure { try await audit.advance(to: events[0].position) }?.code == .invalidArgument)
        for (name, bound) in [("", 1), (String(repeating: "x", count: 65), 1), ("x", 0), ("x", 257 << 20)] {
            #expect(
                await failure { try await other.hold(name, after: nil, atMostBytes: bound) }?.code == .invalidArgument)
        }
    }

    /// More than memory keeps, and more than the logs hold.
    @Test func heldEventsAreInFilesAndOutlastAnInstallAndABackup() async throws {
        let cluster = TestCluster()
        for id in 0..<3 { try await start(cluster, id, format: true) }
        _ = try await cluster.replicas[0]!.hold("away", after: nil, atMostBytes: 64 << 20)
        cluster.stop(2)
        try await withThrowingTaskGroup(of: Void.self) { [replica = cluster.replicas[0]!] group in
            for _ in 0..<8 {
                group.addTask {
                    for _ in 0..<250 { _ = try await replica.submit([UInt8](repeating: 7, count: 12_000)) }
                }
            }
            try await group.waitForAll()
        }
        try await cluster.replicas[0]!.snapshot()
        for file in ["0", "1"] {
            let size = try FileManager.default.attributesOfItem(atPath: "\(cluster.directory)/0/snapshot/\(file)")[
                .size]
            #expect(try #require(size as? Int) < 100_000)
        }
        let late = try await start(cluster, 2)
        #expect(try await late.events(after: nil).take(2_000).numbers == Array(1...2_000))

        let file = cluster.directory + "/backup"
        let new = TestCluster(members: 1, clusterID: try await late.backup(to: file).newClusterID)
        try FileManager.default.createDirectory(atPath: new.directory, withIntermediateDirectories: true)
        try await Replica.restore(new.configuration, id: 0, dataDirectory: new.directory + "/0", from: file)
        #expect(try await start(new, 0).events(after: nil).take(2_000).numbers == Array(1...2_000))

        new.stop(0)
        let folder = new.directory + "/0/feeds"
        let superblock = try LogInspection<ReadOnlyDirectory>.open(directory: new.directory + "/0").superblock
        let first = try #require(FileManager.default.contentsOfDirectory(atPath: folder).min())
        try Data([1]).write(to: URL(filePath: "\(folder)/\(first)"))
        #expect(try superblock.damagedFeedFiles(in: new.directory + "/0").count == 1)
        try FileManager.default.removeItem(atPath: folder)
        try FileManager.default.copyItem(atPath: cluster.directory + "/2/feeds", toPath: folder)
        #expect(await failure { try await start(new, 0).events(after: nil).take(1) }?.code == .trimmed)

        let whole = try Data(contentsOf: URL(filePath: file))
        var flipped = whole
        flipped[whole.count / 2] ^= 1
        for damaged in [whole.dropLast(56), whole.prefix(8_192), flipped] {
            try damaged.write(to: URL(filePath: file))
            #expect(await failure { try await Replica.verifyBackup(at: file) }?.code == .damagedLog)
        }
    }

    @Test(arguments: [8, 9]) func anOlderClusterVersionKeepsNoEventsInItsSnapshot(level: Int) async throws {
        let cluster = TestCluster(members: 1)
        cluster.configuration.storedLevel = level
        let replica = try await start(cluster, 0, format: true)
        try await submit(3, at: replica)
        let events = try await replica.events(after: nil).take(3)
        let slot = try await replica.snapshot()
        cluster.configuration.storedLevel = nil
        let upgraded = try await start(cluster, 0)
        let cause = await failure { try await upgraded.events(after: events[1].position).take(1) }?.cause
        let oldest = try #require(cause as? TrimmedFeed).oldest
        #expect(oldest.slot == slot)
        _ = try await upgraded.hold("a", after: oldest, atMostBytes: 1)
        try await submit(1, at: upgraded)
        #expect(try await upgraded.events(after: oldest).take(1).numbers == [4])
    }

    @Test(arguments: [Configuration.Durability.disk, .memory])
    func aSecondFoundingRefusesThePositionsAndSessionsOfTheFirst(durability: Configuration.Durability) async throws {
        let cluster = TestCluster(members: 1, durability: durability)
        let first = try await start(cluster, 0, format: true)
        let session = try await first.openSession().id
        try await submit(1, at: first)
        let position = try await first.events(after: nil).take(1)[0].position
        _ = try await first.read(
            [], .atLeast(CommandPosition(cluster: position.cluster, slot: position.slot, index: 0)))
        cluster.stop(0)
        try FileManager.default.removeItem(atPath: cluster.directory + "/0")

        let second = try await start(cluster, 0, format: true)
        _ = try await second.openSession()
        try await submit(8, at: second)
        let refusal = await failure { try await second.events(after: position).take(1) }
        #expect(refusal?.code == .wrongCluster && refusal?.message.contains("begin without a position") == true)
        #expect(try await second.events(after: nil).take(1).numbers == [1])
        let retry = CommandID(session: session, number: 0, oldestUnanswered: 0)
        #expect(await failure { try await second.submit([7], id: retry) }?.code == .sessionEnded)
    }

    @Test(arguments: [false, true]) func aFeedGoesOnInAClusterThatABackupHasFounded(isRecovered: Bool) async throws {
        let old = TestCluster(members: 1)
        var replica = try await start(old, 0, format: true)
        _ = try await replica.hold("a", after: nil, atMostBytes: 1_000)
        try await submit(2, at: replica)
        let third = try await replica.submitWithPosition([7]).position
        try await submit(2, at: replica)
        let file = old.directory + "/backup"
        var identity: ClusterID?
        if isRecovered {
            old.stop(0)
            identity = try await Replica.recover(
                old.configuration, dataDirectory: old.directory + "/0", stateMachine: Numbers(), to: file
            ) { _ in true }
            replica = try await start(old, 0)
        } else {
            identity = try await replica.backup(to: file).newClusterID
        }
        try await submit(1, at: replica)
        let before = try await replica.events(after: nil).take(6)

        let new = TestCluster(members: 1, clusterID: try #require(identity))
        try FileManager.default.createDirectory(atPath: new.directory, withIntermediateDirectories: true)
        try await Replica.restore(new.configuration, id: 0, dataDirectory: new.directory + "/0", from: file)
        try await submit(2, at: try await start(new, 0))
        for _ in 0..<2 {
            let founded = new.replicas[0]!
            let after = try await founded.events(after: before[2].position).take(4)
            #expect(after.numbers == [4, 5, 6, 7] && after[..<2] == before[3..<5])
            #expect(after[2].position.cluster != before[0].position.cluster)
            #expect(try await founded.events(after: FeedPosition(third)).take(1).numbers == [4])
            #expect(try await founded.holds().map(\.name) == ["a"])
            for position in [before[5].position, FeedPosition(cluster: .random(), slot: 1, index: 0, number: 0)] {
                #expect(await failure { try await founded.events(after: position).take(1) }?.code == .wrongCluster)
                #expect(
                    await failure { try await founded.hold("a", after: position, atMostBytes: 1) }?.code
                        == .wrongCluster)
            }
            try await founded.snapshot()
            try await start(new, 0)
        }
    }
}

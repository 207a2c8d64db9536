// A consumer reads the state, and then follows the events from the read's position.
import Testing
import Trireme
import TriremeExecution

/// Counts commands and firings, and emits each value. A command makes the timer due at once.
private struct Counter: StateMachine, Sendable {
    var digest: UInt64 = 0
    var nextTimer: UInt64?

    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        nextTimer = batch.timestamp
        batch.forEach(replies: &replies) { _, reply in
            digest += 1
            reply.emit(withUnsafeBytes(of: digest, Array.init))
        }
    }
    mutating func fire(at moment: Moment, events: inout EventWriter) {
        (digest, nextTimer) = (digest + 1, moment.timestamp + 200)
        events.emit(withUnsafeBytes(of: digest, Array.init))
    }
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        queries.forEach(replies: &replies) { _, reply in reply.append(digest) }
    }
    func snapshot(to writer: inout SnapshotWriter) throws {
        for word in [digest, nextTimer ?? 0] { try writer.write(word) }
    }
    mutating func restore(from reader: inout SnapshotReader) throws {
        (digest, nextTimer) = (try reader.read(), try reader.read(UInt64.self))
    }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct ReadThenFollowTests {
    @Test func theFirstEventAfterAReadIsTheFirstThatItsAnswerLacks() async throws {
        let cluster = TestCluster()
        for id in 0..<3 {
            cluster.configuration.execution = [.fused, .split, .fused][id]
            try await cluster.start(id, format: true, Counter())
        }
        let replicas = (0..<3).map { cluster.replicas[$0]! }
        // Returns at the cluster version of holds.
        _ = try await replicas[0].hold("a", after: nil, atMostBytes: 1)
        let load = (0..<6).map { number in
            Task { while !Task.isCancelled { _ = try? await replicas[number % 3].submit([1]) } }
        }
        defer { for task in load { task.cancel() } }
        try await withThrowingTaskGroup { group in
            for number in 0..<6 {
                group.addTask { try await Self.follow(reading: replicas[number % 3], at: replicas[number / 2]) }
            }
            try await group.waitForAll()
        }
    }
    private static func follow(reading replica: Replica, at other: Replica) async throws {
        func number(_ bytes: [UInt8]) -> UInt64 { bytes.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) } }
        // Under a sanitizer, all turns could take longer than the test's time limit.
        let end = ContinuousClock.now + .seconds(60)
        for _ in 0..<100 where .now < end {
            let (answer, position) = try await replica.readWithPosition([0])
            var events = other.events(after: FeedPosition(position)).makeAsyncIterator()
            let first = try #require(try await events.next())
            try #require(number(first.value) == number(answer) + 1, "after \(position)")
            let (later, laterPosition) = try await other.readWithPosition([0], .atLeast(position))
            try #require(number(later) >= number(answer) && laterPosition >= position)
        }
    }

    @Test func aReadBetweenAnyTwoBatchesOfASlotHasAnExactPlace() {
        let cluster = HandCluster([(0, 0), (1, 1)], timersPerCall: 1, feeds: FeedSettings())
        for key: UInt8 in 1...4 { cluster.ask(Scribe.command(key, reply: 0, timer: 1)) }
        cluster[0].client.send(Scribe.command(5))
        let (empty, command) = (HandBatch([], count: 0, form: .plain), cluster[0].sealAll()[0].moved())
        for replica in cluster.replicas {
            var reads: [(position: CommandPosition, seen: Int)] = []
            for batch in [empty, empty, command, empty] {
                let place = replica.host.placeOfRead(within: 5)
                let position = CommandPosition(cluster: .init(high: 0, low: 1), slot: place.slot, index: place.index)
                reads.append((position, replica.read().entries.count))
                replica.execute(batch, slot: 5, time: 2_000, isOwn: false)
                replica.settle()
            }
            #expect(reads.map(\.seen) == [0, 1, 2, 5] && reads.allSatisfy { $0.position.slot == 5 })
            #expect(
                reads.map { 6 - replica.read(after: FeedPosition($0.position).place).entries.count } == [0, 1, 2, 5])
            #expect(reads.map(\.position).sorted() == reads.map(\.position))
        }
    }
}

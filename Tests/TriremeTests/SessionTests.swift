// Sessions, deadlines, timers and large commands through the public API, at replicas in one process.
import Foundation
import Synchronization
import Testing
import Trireme

/// Four counters. A command's first byte names one, or 255 for all. The reply is the new value, the position, and a sum over the command's bytes.
/// A second byte of 1 also sets a timer for 20 ms, and one of 2 makes the reply 5,000 bytes longer.
private struct Counters: PartitionedStateMachine, Sendable {
    final class Notes: Sendable {
        let ended = Mutex<[(session: UInt64, reason: SessionEnd)]>([])
        let fired = Mutex<[(due: UInt64, moment: Moment)]>([])
    }
    let notes: Notes
    var values = [UInt64](repeating: 0, count: 4)
    var timers = Timers()

    static func partition(of command: borrowing RawSpan) -> Int? {
        command.load(UInt8.self, at: 0) == 255 ? nil : Int(command.load(UInt8.self, at: 0))
    }
    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        batch.forEachWithContext(replies: &replies) { command, context, reply in
            let (counter, wish) = (Int(command.load(UInt8.self, at: 0)), command.load(UInt8.self, at: 1))
            values[counter] += 1
            if wish == 1 { timers.set(values[counter], at: batch.timestamp + 20_000) }
            reply.append(values[counter])
            reply.append(context.position.slot)
            reply.append(UInt64(context.position.index))
            reply.append(command.withUnsafeBytes(checksum))
            if wish == 2 { reply.append([UInt8](repeating: 0, count: 5_000)) }
        }
    }
    static func apply(
        _ batch: borrowing CommandBatch, to partitions: borrowing Partitions<Counters>, replies: inout ReplyWriter
    ) {
        let sum = (0..<partitions.count).reduce(0) { $0 + partitions[$1].values.reduce(0, +) }
        batch.forEach(replies: &replies) { _, reply in reply.append(sum) }
    }
    var nextTimer: UInt64? { timers.next }
    mutating func fire(at moment: Moment) {
        while let due = timers.next, timers.takeDue(at: moment.timestamp) != nil {
            notes.fired.withLock { $0.append((due, moment)) }
        }
    }
    mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment) {
        notes.ended.withLock { $0.append((session, reason)) }
    }
    func snapshot(to writer: inout SnapshotWriter) throws {
        for value in values { try writer.write(value) }
        try timers.write(to: &writer)
    }
    mutating func restore(from reader: inout SnapshotReader) throws {
        for number in values.indices { values[number] = try reader.read() }
        timers = try Timers(from: &reader)
    }
    var digest: UInt64 { values.reduce(timers.digest, &+) }
}

/// Of every 61st byte, and of their places.
private func checksum(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
    stride(from: 0, to: bytes.count, by: 61).reduce(UInt64(bytes.count)) { $0 &* 31 &+ UInt64(bytes[$1]) }
}
private func word(_ reply: [UInt8], _ number: Int = 0) -> UInt64 {
    reply.withUnsafeBytes { $0.loadUnaligned(fromByteOffset: 8 * number, as: UInt64.self) }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct SessionTests {
    private let cluster = TestCluster()
    private let notes = (0..<3).map { _ in Counters.Notes() }

    init() { cluster.configuration.partitions = 2 }

    /// Each replica executes in another way.
    private func start(format: Bool = true) async throws -> [Replica] {
        try FileManager.default.createDirectory(atPath: cluster.directory, withIntermediateDirectories: true)
        for id in 0..<3 {
            cluster.configuration.execution = [.fused, .split, .partitions][id]
            cluster.replicas[id] = try await Replica(
                cluster.configuration, id: id, dataDirectory: "\(cluster.directory)/\(id)", format: format,
                partition: { _ in Counters(notes: notes[id]) })
        }
        return (0..<3).map { cluster.replicas[$0]! }
    }
    private func code(_ body: () async throws -> some Any) async -> TriremeError.Code? {
        do { _ = try await body() } catch { return (error as? TriremeError)?.code }
        return nil
    }

    @Test func aRetryHasTheFirstOutcomeAtEveryReplicaAndAfterARestart() async throws {
        var replicas = try await start()
        let session = try await replicas[0].openSession(idle: .seconds(600))
        let (before, after) = (try session.prepare([1, 0]), try session.prepare([1, 0]))
        let first = try await session.submitWithPosition(before)
        #expect(word(first.reply, 1) == first.position.slot && word(first.reply, 2) == first.position.index)
        for replica in replicas { _ = try await replica.snapshot() }
        let second = try await session.submitWithPosition(after)
        for id in 0..<3 { cluster.stop(id) }
        #expect(await code { try await session.submit([1, 0]) } == .stopped)
        replicas = try await start(format: false)
        for replica in replicas {
            try session.use([replica])
            #expect(try await session.submitWithPosition(before) == first)
            #expect(try await session.submitWithPosition(after) == second)
        }
        #expect(word(try await replicas[0].submit([255, 0])) == 2)
    }

    @Test func commandsInFlightAtAReplicaThatEndsAreExecutedOnce() async throws {
        let replicas = try await start()
        let session = try await replicas[0].openSession(idle: .seconds(600))
        try session.use(replicas)
        let values = try await withThrowingTaskGroup(of: UInt64.self) { group in
            for _ in 0..<5_000 { group.addTask { word(try await session.submit([2, 0])) } }
            var values: [UInt64] = []
            for try await value in group {
                values.append(value)
                if values.count == 100 { replicas[0].stop() }
            }
            return values
        }
        #expect(values.sorted() == Array(1...5_000))
        #expect(word(try await replicas[1].submit([255, 0])) == 5_000)
    }

    @Test func aLateCommandIsExecutedNowhere() async throws {
        let replicas = try await start()
        let session = try await replicas[1].openSession()
        #expect(await code { try await replicas[0].submit([0, 0], deadline: .at(1)) } == .expired)
        #expect(await code { try await session.submit([0, 0], deadline: .after(.seconds(-1))) } == .expired)
        let deadline = Deadline.after(.milliseconds(1))
        try await Task.sleep(for: .milliseconds(500))
        #expect(await code { try await session.submit([0, 0], deadline: deadline) } == .expired)
        #expect(word(try await session.submit([0, 0], deadline: .after(.seconds(200)))) == 1)
        let time = try #require(replicas[2].agreedTime)
        #expect(word(try await replicas[2].submit([0, 0], deadline: .at(time + 200_000_000))) == 2)
    }

    @Test func timersAndExpiryReachEveryReplicaOfAnIdleCluster() async throws {
        let replicas = try await start()
        let closed = try await replicas[0].openSession()
        for counter in 0..<2 as Range<UInt8> { _ = try await closed.submit([counter, 1]) }
        try await eventually { notes.allSatisfy { $0.fired.withLock { $0.count == 2 } } }
        let fired = notes.map { $0.fired.withLock { $0.sorted { $0.due < $1.due } } }
        #expect(fired.allSatisfy { $0.map(\.moment) == fired[0].map(\.moment) })
        #expect(fired[0].allSatisfy { $0.moment.timestamp >= $0.due })

        try await closed.close()
        try await closed.close()
        let idle = try await replicas[1].openSession(idle: .milliseconds(10))
        try await eventually { notes.allSatisfy { $0.ended.withLock { $0.count == 4 } } }
        for ended in notes.map({ $0.ended.withLock { $0 } }) {
            #expect(ended.count { $0 == (closed.id.number, .closed) } == 2)
            #expect(ended.count { $0 == (idle.id.number, .expired) } == 2)
        }
        for session in [closed, idle] { #expect(await code { try await session.submit([0, 0]) } == .sessionEnded) }
    }

    @Test func aLargeCommandIsExecutedWholeAndOnce() async throws {
        let replicas = try await start()
        let session = try await replicas[2].openSession(idle: .seconds(600))
        var count: UInt64 = 0
        // Around the most that a batch holds, and more than the whole log.
        for bytes in Array(stride(from: 16_184, through: 16_264, by: 4)) + [32_457, 16 << 20] {
            let command = [3, 0] + (2..<bytes).map { UInt8(truncatingIfNeeded: $0 &* $0 >> 5) }
            let request = try session.prepare(command)
            let replies = [try await replicas[0].submit(command), try await session.submit(request)]
            #expect(replies.map { word($0) } == [count + 1, count + 2])
            #expect(replies.allSatisfy { word($0, 3) == command.withUnsafeBytes(checksum) })
            if bytes < 1 << 20 { #expect(try await session.submit(request) == replies[1]) }
            count += 2
        }
        let tooLarge = [UInt8](repeating: 0, count: 16 << 20 + 1)
        #expect(await code { try await replicas[0].submit(tooLarge) } == .commandTooLarge)
    }

    @Test func limitsAndMistakesHaveTheirCodes() async throws {
        cluster.configuration.sessions.maximum = 1
        cluster.configuration.sessions.replyBytes = 1_000
        let replica = try await start()[0]
        let session = try await replica.openSession(idle: .seconds(600))
        #expect(await code { try await replica.openSession() } == .tooManySessions)
        #expect(await code { try await replica.openSession(idle: .zero) } == .invalidArgument)
        let request = try session.prepare([0, 2])
        #expect(try await session.submit(request).count == 5_032)
        #expect(await code { try await session.submit(request) } == .replyDropped)

        func submit(_ id: SessionID, _ number: UInt64, oldest: UInt64) async -> TriremeError.Code? {
            await code {
                try await replica.submit([0, 0], id: CommandID(session: id, number: number, oldestUnanswered: oldest))
            }
        }
        let id = try #require(SessionID("\(session.id)"))
        #expect(await submit(id, 10, oldest: 10) == nil)
        #expect(await submit(id, 9, oldest: 9) == .numberRetired)
        #expect(await submit(id, 11, oldest: 12) == .invalidArgument)
        #expect(await submit(id, 10 + 65_536, oldest: 10) == .invalidArgument)
        #expect(await submit(SessionID(cluster: .random(), number: id.number), 11, oldest: 11) == .wrongCluster)
        #expect(await submit(SessionID(cluster: id.cluster, number: id.number + 1), 0, oldest: 0) == .sessionEnded)
        #expect(word(try await replica.submit([255, 0])) == 2)
    }
}

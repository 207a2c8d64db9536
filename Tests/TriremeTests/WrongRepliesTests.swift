// A state machine that finishes too many replies, too few, or one that is too large.
import Testing
import Trireme

@Suite(.serialized, .timeLimit(.minutes(5))) struct WrongRepliesTests {
    private let cluster = TestCluster(members: 1, durability: .memory)
    private let unknown = "outcomeUnknown"

    private func start(
        _ execution: Configuration.Execution, _ change: (inout Configuration) -> Void = { _ in }
    ) async throws -> (Replica, Journal.Lines) {
        var configuration = cluster.configuration
        configuration.execution = execution
        change(&configuration)
        let (logger, lines) = Journal.make()
        let (directory, machine) = (cluster.directory, Misbehaving())
        guard execution == .partitions else {
            let replica = try await Replica(
                configuration, id: 0, dataDirectory: directory, format: true, stateMachine: machine, logger: logger)
            return (replica, lines)
        }
        configuration.partitions = 2
        let replica = try await Replica(
            configuration, id: 0, dataDirectory: directory, format: true, partition: { _ in machine }, logger: logger)
        return (replica, lines)
    }
    /// Four commands with the tags 0 to 3, of which the second does something wrong.
    private func batch(_ act: Misbehaving.Act, _ argument: Int = 0) -> [[UInt8]] {
        (0..<4).map { Misbehaving.command($0 == 1 ? act : .add, argument, tag: $0) }
    }
    /// With partitions only the commands of the wrong one fail.
    private func failed(_ execution: Configuration.Execution) -> [String] {
        execution == .partitions ? ["0", unknown, "2", unknown] : Array(repeating: unknown, count: 4)
    }

    @Test(arguments: [Configuration.Execution.fused, .split, .partitions])
    func tooManyFailTheBatchAndTheReplicaLives(execution: Configuration.Execution) async throws {
        let (replica, lines) = try await start(execution)
        var client = try replica.client()
        for _ in 0..<3 {
            #expect(try client.outcomes(ofBatch: batch(.replyTwice)) == failed(execution))
            #expect(try client.outcomes(ofBatch: batch(.add)) == ["0", "1", "2", "3"])
        }
        let error = await #expect(throws: TriremeError.self) {
            try await replica.submit(Misbehaving.command(.replyTwice))
        }
        #expect(error?.code == .outcomeUnknown && error?.message.hasPrefix("the command was executed") == true)
        replica.stop()
        let said = lines.containing("calls finish() twice")
        #expect(lines.counts(every: .seconds(60)).contains(said.count) && said[0].contains("in slot "))
    }

    @Test(arguments: [Misbehaving.Act.replyTwice, .replyBytes]) func aCommandWhoseReplyIsLostWasExecutedOnce(
        act: Misbehaving.Act
    ) async throws {
        struct Counting: StateMachine {
            var inner = Misbehaving()
            var count = 0
            func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(count) }
            mutating func restore(from reader: inout SnapshotReader) throws { count = try reader.read() }
            var digest: UInt64 { UInt64(count) }
            mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
                count += batch.count
                replies.append(count)
                inner.apply(batch, replies: &replies)
            }
        }
        cluster.configuration.maximumReplyBytes = 100
        let replica = try await Replica(
            cluster.configuration, id: 0, dataDirectory: cluster.directory, format: true, stateMachine: Counting())
        defer { replica.stop() }
        let error = await thrown { try await replica.submit(Misbehaving.command(act, 200)) }
        #expect(error?.message.contains("executed and its reply is lost") == true)
        #expect(try await replica.submit(Misbehaving.command(.replyBytes, 50)).first == 2)
    }

    @Test func tooFewArePaddedAndLoggedUnlessStrict() async throws {
        let (replica, lines) = try await start(.fused) { $0.strictReplies = false }
        var client = try replica.client()
        #expect(try client.outcomes(ofBatch: batch(.skipReply)) == ["0", "2", "3", "empty"])
        replica.stop()
        #expect(lines.containing("apply finished 3 replies for 4 commands").count == 1)
    }

    @Test(arguments: [Configuration.Execution.fused, .split, .partitions])
    func tooFewFailTheBatch(execution: Configuration.Execution) async throws {
        let (replica, _) = try await start(execution)
        var client = try replica.client()
        #expect(try client.outcomes(ofBatch: batch(.skipReply)) == failed(execution))
    }

    @Test func aServiceWithoutRepliesMakesNoMistake() async throws {
        let (replica, lines) = try await start(.fused)
        var client = try replica.client()
        #expect(try client.outcomes(ofBatch: [Misbehaving.command(.skipReply)]) == ["empty"])
        replica.stop()
        #expect(lines.containing("state machine: in slot").isEmpty)
    }

    @Test(arguments: [Configuration.Execution.fused, .partitions], [100, 1 << 20])
    func aReplyPastTheLimitFailsItsCommandAlone(execution: Configuration.Execution, limit: Int) async throws {
        let (replica, lines) = try await start(execution) { $0.maximumReplyBytes = limit }
        var client = try replica.client()
        #expect(try client.outcomes(ofBatch: batch(.replyBytes, limit)) == ["0", "1", "2", "3"])
        for bytes in [limit + 1, limit * 3] {
            #expect(try client.outcomes(ofBatch: batch(.replyBytes, bytes)) == ["0", unknown, "2", "3"])
        }
        replica.stop()
        let said = lines.containing("a reply of more than \(limit) bytes")
        #expect(lines.counts(every: .seconds(60)).contains(said.count))
    }

    @Test func aBufferShrinksWhenItIsNoLongerNeeded() {
        var writer = ReplyWriter(capacity: 4_096)
        func capacity(afterReplyOf bytes: Int) -> Int {
            writer.beginBatch(count: 1, isWanted: true)
            writer.write([UInt8](repeating: 1, count: bytes))
            writer.removeAll(freesLarge: true)
            writer.trim()
            return writer.capacityBytes
        }
        #expect(capacity(afterReplyOf: 8 << 20) == 4_096)
        #expect(capacity(afterReplyOf: 1 << 20) > 1 << 20, "one that is in use stays")
        #expect(capacity(afterReplyOf: 8) == 4_096)
    }

    @Test func theLoopFinishesEveryReply() {
        let batch = CommandBatch([[0], [1], [2], [3], [4], [5]])
        var replies = ReplyWriter(for: batch)
        batch.forEach(replies: &replies) { command, reply in
            switch command.load(UInt8.self, at: 0) {
            case 0: reply.append([1, 2])
            case 1: return
            case 2: reply.append(String(repeating: "é", count: 2))
            case 3: reply.append(true)
            case 4: reply.append(1.0)
            default: reply.append(1)
            }
        }
        #expect(
            replies.all == [
                [1, 2], [], [0xC3, 0xA9, 0xC3, 0xA9], [1], [0, 0, 0, 0, 0, 0, 0xF0, 0x3F], [1, 0, 0, 0, 0, 0, 0, 0],
            ])
    }

    @Test func snapshotsTakePlainValues() throws {
        var writer = SnapshotWriter()
        try writer.write([1, 2, 3])
        for text in ["", "é", String(repeating: "long ", count: 9)] { try writer.write(text) }
        try writer.write(true)
        try writer.write(-0.5)
        try writer.write(2)
        try writer.write([0xFF])
        try writer.write(UInt8(2))
        var reader = SnapshotReader(writer.bytes)
        let bytes: [UInt8] = try reader.read()
        let texts: [String] = [try reader.read(), try reader.read(), try reader.read()]
        let rest: (Bool, Double, Int) = (try reader.read(), try reader.read(), try reader.read())
        #expect(
            bytes == [1, 2, 3] && texts == ["", "é", String(repeating: "long ", count: 9)] && rest == (true, -0.5, 2))
        let (text, flag) = (try? reader.read(String.self), try? reader.read(Bool.self))
        #expect(text == nil && flag == nil)
    }
}

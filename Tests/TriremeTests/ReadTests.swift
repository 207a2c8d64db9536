// Reads and positions through the public API, at replicas in one process.
import Foundation
import Testing
import Trireme
import TriremeCore

/// Counters by number. A command `[n]` adds 1 to counter n and replies with its value, and a query `[n]` reads it, whatever follows the first byte.
/// Query 255 is the sum of all. Query 254 is the time, and holds for a millisecond.
private struct Counters: PartitionedStateMachine, Sendable {
    private var values = [UInt64](repeating: 0, count: 256)

    static func partition(of command: borrowing RawSpan) -> Int? {
        command.load(UInt8.self, at: 0) == 255 ? nil : Int(command.load(UInt8.self, at: 0))
    }
    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        precondition(batch.count > 0, "a state machine has seen an empty batch")
        batch.forEach(replies: &replies) { command, reply in
            values[Int(command.load(UInt8.self, at: 0))] += 1
            reply.append(values[Int(command.load(UInt8.self, at: 0))])
        }
    }
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        let now = queries.timestamp
        queries.forEach(replies: &replies) { query, reply in
            let number = Int(query.load(UInt8.self, at: 0))
            if number == 254 { reply.expires(at: now + 1_000) }
            reply.append(number == 254 ? now : number == 255 ? digest : values[number])
        }
    }
    static func answer(
        queries: borrowing CommandBatch, from partitions: borrowing Partitions<Counters>, replies: inout ReplyWriter
    ) {
        let sum = (0..<partitions.count).reduce(0) { $0 + partitions[$1].digest }
        queries.forEach(replies: &replies) { _, reply in reply.append(sum) }
    }
    func snapshot(to writer: inout SnapshotWriter) throws { for value in values { try writer.write(value) } }
    mutating func restore(from reader: inout SnapshotReader) throws {
        for number in values.indices { values[number] = try reader.read() }
    }
    var digest: UInt64 { values.reduce(0, +) }
}

private func number(_ reply: [UInt8]) -> UInt64 { reply.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) } }

@Suite(.serialized, .timeLimit(.minutes(5))) struct ReadTests {
    private func start(_ cluster: TestCluster) async throws -> [Replica] {
        let ids = 0..<cluster.configuration.members.count
        try FileManager.default.createDirectory(atPath: cluster.directory, withIntermediateDirectories: true)
        for id in ids {
            cluster.replicas[id] = try await Replica(
                cluster.configuration, id: id, dataDirectory: "\(cluster.directory)/\(id)", format: true,
                partition: { _ in Counters() })
        }
        return ids.map { cluster.replicas[$0]! }
    }
    private func error(_ body: () async throws -> [UInt8]) async -> TriremeError? {
        do { _ = try await body() } catch { return error as? TriremeError }
        return nil
    }

    @Test(arguments: [Configuration.Durability.disk, .memory])
    func aWriteIsReadAtEveryReplica(durability: Configuration.Durability) async throws {
        let cluster = TestCluster(durability: durability)
        let replicas = try await start(cluster)
        var last: CommandPosition?
        for round in 1...60 as ClosedRange<UInt64> {
            let (writer, reader) = (replicas[Int(round % 3)], replicas[Int(round / 3 % 3)])
            let (_, position) = try await writer.submitWithPosition([7])
            #expect(last.map { $0 < position } ?? true)
            let strength = round % 2 == 0 ? ReadStrength.linearizable : .atLeast(CommandPosition("\(position)")!)
            let read = try await reader.readWithPosition([7], strength)
            #expect(number(read.reply) == round && read.position > position)
            #expect(number(try await writer.read([7], .local)) == round)
            last = read.position
        }
    }

    @Test func commandsOfOneSlotHavePositionsInTheOrderOfTheirExecution() async throws {
        let cluster = TestCluster(durability: .memory)
        let replicas = try await start(cluster)
        let replies = try await withThrowingTaskGroup(of: (reply: [UInt8], position: CommandPosition).self) { group in
            for task in 0..<600 {
                group.addTask {
                    try await replicas[task % 3].submitWithPosition([7], durability: .quorumPlus(task % 2))
                }
            }
            return try await group.reduce(into: []) { $0.append($1) }
        }
        #expect(replies.sorted { $0.position < $1.position }.map { number($0.reply) } == Array(1...600))
        #expect(Set(replies.map(\.position)).count == 600 && replies.contains { $0.position.index > 0 })
    }

    @Test func aReplicaThatIsCutOffRefusesOnlyWhatItCannotKnow() async throws {
        let cluster = TestCluster()
        cluster.configuration.refuseAfterMilliseconds = 2_000
        let replica = try await start(cluster)[0]
        let position = try await replica.submitWithPosition([7]).position
        for id in 1...2 { cluster.stop(id) }
        #expect(await error { try await replica.read([7], timeout: .milliseconds(20)) }?.code == .unavailable)
        let refusal = await error { try await replica.read([7]) }
        #expect(refusal?.code == .unavailable && refusal?.message.contains("hears too few") == true)
        #expect(await error { try await replica.submit([7]) }?.code == .unavailable, "it knows that already")
        #expect(number(try await replica.read([7], .local)) == 1)
        #expect(number(try await replica.read([7], .atLeast(position))) == 1)
        #expect(number(try await replica.read([254], .local)) > 0, "a local read takes the time that there is")
        cluster.replicas[1] = try await Replica(
            cluster.configuration, id: 1, dataDirectory: "\(cluster.directory)/1", partition: { _ in Counters() })
        try await eventually { await error({ try await replica.read([7]) }) == nil }
        #expect(number(try await replica.read([7])) == 1)
    }

    @Test(arguments: [Configuration.Execution.fused, .partitions])
    func timeGoesOnUnderReadsAlone(execution: Configuration.Execution) async throws {
        let cluster = TestCluster()
        (cluster.configuration.partitions, cluster.configuration.execution) = (2, execution)
        let replicas = try await start(cluster)
        _ = try await replicas[0].submit([7])
        var last: UInt64 = 0
        for replica in replicas + replicas {
            try await Task.sleep(for: .milliseconds(100))
            let time = number(try await replica.read([254]))
            #expect(time > last)
            last = time
        }
    }

    @Test func aReplicaThatHasLostItsStateAnswersNoLocalReadFromNothing() async throws {
        let cluster = TestCluster(durability: .memory)
        cluster.configuration.refuseAfterMilliseconds = 1_000
        for id in 0..<3 { try await cluster.start(id, format: true, Counters()) }
        while await error({ try await cluster.replicas[0]!.submit([7]) }) != nil {
            try await Task.sleep(for: .milliseconds(10))
        }
        for id in 0..<3 { cluster.stop(id) }
        try await cluster.start(0, Counters())
        #expect(await error { try await cluster.replicas[0]!.read([7], .local) }?.code == .unavailable)
    }

    @Test func recoveryPassesOverEmptyBatches() async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.start(0, format: true, Counters())
        _ = try await cluster.replicas[0]!.submit([7])
        try await Task.sleep(for: .milliseconds(10))
        _ = try await cluster.replicas[0]!.read([254])
        _ = try await cluster.replicas[0]!.submit([7])
        cluster.stop(0)
        let file = cluster.directory + "/backup"
        _ = try await Replica.recover(
            cluster.configuration, dataDirectory: cluster.directory + "/0", stateMachine: Counters(), to: file
        ) { _ in true }
        #expect(try await Replica.verifyBackup(at: file).digest == 2)
    }

    @Test func wrongReadsAreRefusedWithTheirCause() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        let replica = try await start(cluster)[0]
        let own = try await replica.submitWithPosition([7]).position
        let foreign = CommandPosition(cluster: .random(), slot: own.slot, index: 0)
        #expect(await error { try await replica.read([7], .atLeast(foreign)) }?.code == .wrongCluster)
        for slot in [own.slot + 1_000, .max] {
            let future = CommandPosition(cluster: own.cluster, slot: slot, index: 0)
            #expect(await error { try await replica.read([7], .atLeast(future)) }?.code == .invalidArgument)
        }
        #expect(await error { try await replica.read(Array(repeating: 7, count: 20_000)) }?.code == .commandTooLarge)
        for text in ["", "1:2:3", "\(own):1", "\(own.cluster):-1:0", "\(own.cluster):1"] {
            #expect(CommandPosition(text) == nil)
        }
        replica.stop()
        #expect(await error { try await replica.read([7]) }?.code == .stopped)

        let plain = TestCluster(members: 1, durability: .memory)
        try await plain.start(0, format: true)
        #expect(await error { try await plain.replicas[0]!.read([7]) }?.message.contains("implement answer") == true)
    }

    /// Reads of all strengths and sizes go round the ring many times, between commands.
    @Test(arguments: [(1, Configuration.Execution.fused), (3, .fused), (1, .split), (4, .partitions)])
    func aClientsReadsKeepTheirPlaceAmongItsCommands(partitions: Int, execution: Configuration.Execution) async throws {
        let cluster = TestCluster(durability: .memory)
        (cluster.configuration.partitions, cluster.configuration.execution) = (partitions, execution)
        let replica = try await start(cluster)[1]
        let position = try await replica.submitWithPosition([0]).position
        var random = CoreRandom(seed: UInt64(partitions))
        var client = try replica.client(outstanding: 256)
        // For each tag, the least and the most that its reply may be.
        var bounds: [ClosedRange<UInt64>] = []
        var isRead: [Bool] = []
        var (written, answered, lastRead, outcomes): (UInt64, UInt64, UInt64?, Int) = (0, 0, nil, 0)
        func take(_ tag: UInt64, _ outcome: Client.Outcome) {
            outcomes += 1
            guard case .reply(let reply) = outcome else {
                _ = Issue.record("\(tag): \(outcome)")
                return
            }
            #expect(bounds[Int(tag)].contains(reply.loadUnaligned(as: UInt64.self)))
            guard isRead[Int(tag)] else {
                answered += 1
                return
            }
            #expect(lastRead.map { $0 < tag } ?? true)
            lastRead = tag
        }
        for tag in 0..<8_000 as Range<UInt64> {
            if random.below(40) == 0 { client.collectAll(take) }
            isRead.append(random.below(12) > 0)
            guard isRead.last! else {
                written += 1
                bounds.append(written...written)
                client.send([7 as UInt8].span.bytes, tag: tag, take)
                continue
            }
            let kind: UInt8 = [7, 7, 7, 7, 7, 7, 255, 254][Int(random.below(8))]
            let least = kind == 254 ? 0 : kind == 255 ? written + 1 : written
            bounds.append(least...(kind == 254 || answered < written ? .max : least))
            let query = [kind] + Array(repeating: 0, count: Int(random.below(random.below(8) == 0 ? 9_000 : 20)))
            let strength = [ReadStrength.linearizable, .local, .atLeast(position)][Int(random.below(3))]
            client.sendRead(query.span.bytes, strength, tag: tag, take)
        }
        client.collectAll(take)
        #expect(outcomes == 8_000)
    }
}

// Short requests with long replies, from threads, tasks and remote clients.
import Synchronization
import Testing
import Trireme
import TriremeClient
import TriremeRuntime
import TriremeServer

/// A request names the length of its reply and a tag. The reply ends with that tag and its partition's count of commands.
private struct Fountain: PartitionedStateMachine {
    final class Meter: Sendable {
        let answers = Atomic(0)
        let largestBuffer = Atomic(0)
    }
    let meter = Meter()
    var commands = 0
    var digest: UInt64 { UInt64(commands) }
    private static let zeros = [UInt8](repeating: 0, count: 1 << 20)

    static func request(_ bytes: Int = 1 << 20, tag: Int = 0) -> [UInt8] { [bytes, tag].withUnsafeBytes { Array($0) } }
    static func ending(_ reply: some BidirectionalCollection<UInt8>) -> [Int] {
        Array(reply.suffix(16)).withUnsafeBytes { Array($0.bindMemory(to: Int.self)) }
    }

    static func partition(of command: borrowing RawSpan) -> Int? { command.load(Int.self, at: 8) }
    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        commands += batch.count
        batch.forEach(replies: &replies) { write($0, &$1) }
        meter.largestBuffer.max(replies.byteCount, ordering: .relaxed)
    }
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        queries.forEach(replies: &replies) {
            if $1.isWanted { meter.answers.add(1, ordering: .relaxed) }
            write($0, &$1)
        }
    }
    private func write(_ request: RawSpan, _ reply: inout CommandBatch.Reply) {
        let (bytes, tag) = (request.load(Int.self, at: 0), request.load(Int.self, at: 8))
        Self.zeros[16..<bytes].withUnsafeBytes { reply.append($0) }
        reply.append(tag)
        reply.append(commands)
    }
    func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(commands) }
    mutating func restore(from reader: inout SnapshotReader) throws { commands = try reader.read() }
}

extension Client {
    fileprivate mutating func endings() -> (replies: [[Int]], errors: [TriremeError.Code]) {
        var (replies, errors): ([[Int]], [TriremeError.Code]) = ([], [])
        collectAll { _, outcome in
            switch outcome {
            case .reply(let reply): replies.append(Fountain.ending(reply))
            case .refused(let error), .unknown(let error): errors.append(error.code)
            }
        }
        return (replies, errors)
    }

    /// As one batch. Returns how many were taken.
    fileprivate mutating func submit(_ count: Int, of bytes: Int = 1 << 20, id: CommandID? = nil) throws -> Int {
        let commands = (0..<count).flatMap { Fountain.request(bytes, tag: $0) }
        return try submit(commands.span.bytes, each: 16, id: id, tag: 0)
    }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct ReplyBudgetTests {
    private let cluster = TestCluster(members: 1, durability: .memory)
    private let machine = Fountain()
    private static let executions: [Configuration.Execution] = [.fused, .split, .partitions]

    private func start(_ execution: Configuration.Execution = .fused, mebibytes: Int = 32) async throws -> Replica {
        var configuration = cluster.configuration
        (configuration.execution, configuration.replyBudgetMebibytes) = (execution, mebibytes)
        configuration.partitions = execution == .partitions ? 2 : 1
        let replica = try await Replica(
            configuration, id: 0, dataDirectory: cluster.directory, format: true, partition: { [machine] _ in machine })
        cluster.replicas[0] = replica
        _ = try await replica.read(Fountain.request(16))
        return replica
    }

    @Test(arguments: executions)
    func readsWaitForTheirClientAndDelayNobody(execution: Configuration.Execution) async throws {
        let replica = try await start(execution)
        var lazy = try replica.client()
        for tag in 0..<200 {
            let query = Fountain.request(tag: 2 * tag)
            try lazy.submitRead(query.span.bytes, tag: 0)
            _ = try await replica.submit(Fountain.request(16))
        }
        let made = machine.meter.answers.load(ordering: .relaxed)
        #expect(made < 20)
        // Its own command follows all its reads, although 200 batches have passed them.
        _ = try lazy.submit(1, of: 16)
        let (replies, errors) = lazy.endings()
        #expect(errors.isEmpty && replies.map { $0[0] } == (0..<200).map { 2 * $0 } + [0])
        #expect(replies.suffix(2).map { $0[1] } == [200, 201])
    }

    @Test(arguments: executions)
    func aBurstOfReadsIsAnsweredInSmallRuns(execution: Configuration.Execution) async throws {
        var client = try await start(execution).client()
        for tag in 0..<300 {
            let query = Fountain.request(tag % 3 == 0 ? 16 : 1 << 20, tag: tag)
            try client.submitRead(query.span.bytes, tag: 0)
        }
        let (replies, errors) = client.endings()
        #expect(errors.isEmpty && replies.map { $0[0] } == Array(0..<300))
    }

    @Test(arguments: executions)
    func oneBatchCannotPassTheBudgetAndLaterCommandsWait(execution: Configuration.Execution) async throws {
        let replica = try await start(execution)
        var client = try replica.client()
        #expect(try client.submit(200) == 200)
        let (replies, errors) = client.endings()
        #expect(
            (31...35).contains(replies.count) && errors == Array(repeating: .replyDropped, count: 200 - replies.count))
        try await eventually { replica.host.clients.budget?.chargedBytes == 0 }
        var (taken, lost) = (0, 0)
        while taken < 100 {
            taken += try client.submit(100 - taken)
            lost += client.endings().errors.count
        }
        #expect(lost == 0)
        // The commands whose replies were dropped have been executed once.
        var executed = 0
        for tag in 0..<(execution == .partitions ? 2 : 1) {
            executed += Fountain.ending(try await replica.submit(Fountain.request(16, tag: tag)))[1] - 1
        }
        #expect(executed == 300)
    }

    @Test(arguments: executions)
    func readsThatMustPrecedeACommandStayWithinTheBudget(execution: Configuration.Execution) async throws {
        let replica = try await start(execution)
        let gateway = replica.host.clients
        var client = Client(
            port: try #require(gateway.makePort(capacity: 200)), capacity: 200, largestCommandBytes: 1_000)
        let query = Fountain.request()
        for _ in 0..<200 { try client.submitRead(query.span.bytes, .local, tag: 0) }
        try client.wait()
        _ = try await replica.submit(Fountain.request(16))
        let (replies, errors) = client.endings()
        #expect(replies.count < 45 && errors == Array(repeating: .overloaded, count: 200 - replies.count))
    }

    @Test func repliesThatWaitForCopiesHoldTheirClientUp() async throws {
        let cluster = TestCluster(durability: .memory)
        cluster.configuration.replyBudgetMebibytes = 32
        for id in 0..<3 { try await cluster.start(id, format: true, machine) }
        for id in 0..<3 { _ = try await cluster.replicas[id]!.submit(Fountain.request(16)) }
        cluster.stop(2)
        let replica = cluster.replicas[0]!
        var client = try replica.client(durability: .quorumPlus(1))
        for _ in 0..<40 {
            _ = try? client.submit(1)
            _ = try await replica.submit(Fountain.request(16))
        }
        let (charged, outstanding) = (replica.host.clients.budget?.chargedBytes ?? 0, client.outstanding)
        #expect(charged < 12 << 20 && outstanding > 20)
    }

    @Test func aSlowClientsReadsDoNotTimeOut() async throws {
        cluster.configuration.refuseAfterMilliseconds = 1_000
        var client = try await start().client()
        let query = Fountain.request()
        for _ in 0..<20 { try client.submitRead(query.span.bytes, tag: 0) }
        try client.wait()
        _ = try client.submit(1, of: 16)
        try client.submitRead(query.span.bytes, tag: 0)
        try await Task.sleep(for: .milliseconds(1_200))
        let errors = client.endings().errors
        #expect(errors.isEmpty)
    }

    @Test func tasksGetEveryReply() async throws {
        let replica = try await start(mebibytes: 80)
        try await withThrowingTaskGroup { group in
            for tag in 0..<400 {
                group.addTask {
                    let request = Fountain.request(tag: tag)
                    let reply = try await tag % 4 == 0 ? replica.read(request) : replica.submit(request)
                    #expect(Fountain.ending(reply)[0] == tag)
                }
            }
            try await group.waitForAll()
        }
    }

    @Test func aRemoteClientWithAShortPastGetsEveryReply() async throws {
        cluster.listeners[0] = try await start().listen(on: "127.0.0.1:0")
        let remote = try await RemoteCluster(cluster.settings)
        for _ in 0..<700 { _ = try await remote.submit(Fountain.request(16)) }
        try await withThrowingTaskGroup { group in
            for tag in 0..<600 {
                group.addTask {
                    let reply = try await remote.submit(Fountain.request(tag: tag))
                    #expect(Fountain.ending(reply)[0] == tag)
                }
            }
            try await group.waitForAll()
        }
    }

    /// Every replica makes a session's replies, and only one has a client for the long ones.
    @Test func allReplicasKeepTheSameRepliesWhateverTheyDrop() async throws {
        let (cluster, machines) = (TestCluster(durability: .memory), [Fountain(), Fountain(), Fountain()])
        for id in 0..<3 { try await cluster.start(id, format: true, machines[id]) }
        var origin = try cluster.replicas[0]!.client()
        var other = try cluster.replicas[1]!.client()
        let session = try await cluster.replicas[0]!.openSession()
        let id = CommandID(session: session.id, number: 0, oldestUnanswered: 0)
        let commands = (0..<40).flatMap { Fountain.request($0 % 2 == 0 ? 1 << 20 : 60_000, tag: $0) }
        _ = try origin.submit(commands.span.bytes, each: 16, id: id, tag: 0)
        let first = origin.endings()
        _ = try other.submit(commands.span.bytes, each: 16, id: id, tag: 0)
        let (retried, largest) = (other.endings(), machines[1].meter.largestBuffer.load(ordering: .relaxed))
        #expect(first.replies.count == 40 && retried.replies == first.replies.filter { $0[0] % 2 == 1 })
        #expect(largest < 3 << 20)
        try await eventually {
            let kept = cluster.replicas.values.map {
                $0.metrics.first { $0.name == "trireme_session_reply_bytes" }?.samples[0].value ?? 0
            }
            return kept[0] > 0 && Set(kept).count == 1
        }
        withExtendedLifetime(session) {}
    }
}

// The examples of docs/coding/reads.md, which has them word for word (DocumentedCodeTests).
import Testing
import Trireme

@Suite(.serialized, .timeLimit(.minutes(5))) struct ReadingExamples {
    struct Sum: StateMachine {
        var total: UInt64 = 0

        mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
            batch.forEach(replies: &replies) { command, _ in total &+= command.load(UInt64.self, at: 0) }
        }
        func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
            queries.forEach(replies: &replies) { _, reply in reply.append(total) }
        }
        func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(total) }
        mutating func restore(from reader: inout SnapshotReader) throws { total = try reader.read(UInt64.self) }
        var digest: UInt64 { total }
    }

    /// Each command takes the lease for 50 ms.
    struct Lease: StateMachine {
        var leaseEnd: UInt64 = 0

        mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
            leaseEnd = batch.timestamp + 50_000
        }
        func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
            let isHeld = queries.timestamp < leaseEnd
            queries.forEach(replies: &replies) { _, reply in
                reply.append(isHeld)
                if isHeld { reply.expires(at: leaseEnd) }
            }
        }
        func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(leaseEnd) }
        mutating func restore(from reader: inout SnapshotReader) throws { leaseEnd = try reader.read(UInt64.self) }
        var digest: UInt64 { leaseEnd }
    }

    private let cluster = TestCluster(members: 1, durability: .memory)

    @Test func readsSeeTheSum() async throws {
        try await cluster.start(0, format: true, Sum())
        let (replica, five, query) = (cluster.replicas[0]!, [5, 0, 0, 0, 0, 0, 0, 0] as [UInt8], [0 as UInt8])
        let total = try await replica.read([])
        let (_, position) = try await replica.submitWithPosition(five)
        let cookie = position.description
        let mine = try await replica.read([], CommandPosition(cookie).map(ReadStrength.atLeast) ?? .linearizable)
        #expect(total == Array(repeating: 0, count: 8) && mine == five)

        var positions: [CommandPosition] = []
        func print(_ tag: UInt64, _ bytes: Int, _ position: CommandPosition) { positions.append(position) }
        var client = try replica.client()
        for tag in 0..<1_000 as Range<UInt64> { try client.submitRead(query.span.bytes, tag: tag) }
        while client.outstanding > 0 {
            client.collectWithPositions(waitingAtMost: .seconds(1)) { tag, outcome, position in
                if case .reply(let reply) = outcome { print(tag, reply.count, position!) }
            }
        }
        #expect(positions.count == 1_000 && positions.allSatisfy { $0 > position })
    }

    @Test func aLeaseRunsOutUnderReadsAlone() async throws {
        try await cluster.start(0, format: true, Lease())
        _ = try await cluster.replicas[0]!.submit([])
        try await Task.sleep(for: .milliseconds(60))
        #expect(try await cluster.replicas[0]!.read([]) == [0])
    }
}

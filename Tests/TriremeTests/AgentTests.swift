// Clients on the reactor's thread, with real replicas.
import Foundation
import Synchronization
import Testing
import Trireme

@Suite(.timeLimit(.minutes(5))) struct AgentTests {
    private final class Seen: Sendable {
        let lines = Mutex<[String]>([])
        var all: [String] { lines.withLock { $0 } }
        func add(_ line: String) { lines.withLock { $0.append(line) } }
    }
    private typealias Typed = EmbeddingExamples.Ledger

    private static func socketPair() -> (outside: Int32, inside: Int32) {
        var ends: [Int32] = [0, 0]
        precondition(socketpair(AF_UNIX, Int32(SOCK_SEQPACKET.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends) == 0)
        return (ends[0], ends[1])
    }

    @Test(arguments: [Configuration.IO.automatic, .threads]) func theManualsGateway(io: Configuration.IO) async throws {
        let cluster = TestCluster(durability: .memory)
        cluster.configuration.io = io
        for id in 1...2 { try await cluster.start(id, format: true, service: Typed()) }
        let replica = try await cluster.start(0, format: true, service: Typed())
        let (outside, socket) = Self.socketPair()
        defer { close(outside) }
        @Sendable func answer(_ balance: Int?) {
            withUnsafeBytes(of: balance ?? -1) { _ = send(socket, $0.baseAddress, 8, Int32(MSG_DONTWAIT)) }
        }
        let agent = try replica.startAgent(watching: socket) { client in
            client.collect { _, outcome in
                if case .reply(let balance) = outcome { answer(balance) } else { answer(nil) }
            }
            var amount = 0
            guard client.isReadable, recv(socket, &amount, 8, Int32(MSG_DONTWAIT)) == 8 else { return }
            do { try client.submit(.book(account: 7, amount: amount), tag: 0) } catch { answer(nil) }
        }
        var word = 0
        for round in 0..<30 {
            // The second one needs a further call, for which no new data comes.
            for _ in 0..<2 { _ = withUnsafeBytes(of: 1) { write(outside, $0.baseAddress, 8) } }
            for place in 1...2 {
                try await eventually { recv(outside, &word, 8, Int32(MSG_DONTWAIT)) == 8 }
                #expect(word == 2 * round + place)
            }
        }
        agent.stop()
        close(socket)
        // The replica has let the socket go.
        try await eventually { recv(outside, &word, 8, Int32(MSG_DONTWAIT)) == 0 }
        #expect(agent.hasEnded)
    }

    @Test func aQuerySeesTheCommandBeforeItAndKeepsItsKind() async throws {
        let (cluster, seen) = (TestCluster(members: 1, durability: .memory), Seen())
        let replica = try await cluster.start(0, format: true, service: Typed())
        var isFirst = true
        try replica.startAgent { client in
            if exchange(&isFirst, with: false) {
                try? client.submit(.book(account: 1, amount: 5), tag: 9)
                try? client.submitQuery(1, tag: 9)
            }
            client.collect { seen.add("\($0) \($1)") }
        }
        try await eventually { seen.all.count == 2 }
        #expect(seen.all == ["9 reply(5)", "9 answer(5)"])
    }

    private struct Echo: StateMachine {
        var digest: UInt64 { 0 }
        func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {}
        func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
            queries.forEach(replies: &replies) { $1.append($0.load(UInt64.self, at: 0)) }
        }
        func snapshot(to writer: inout SnapshotWriter) throws {}
        func restore(from reader: inout SnapshotReader) throws {}
    }

    /// Both rings wrap several times.
    @Test func manyReadsKeepTheirTags() async throws {
        let (cluster, seen) = (TestCluster(members: 1, durability: .memory), Seen())
        try await cluster.start(0, format: true, Echo())
        let queries = Array(0..<400_000 as Range<UInt64>)
        var (sent, right) = (0, 0)
        try cluster.replicas[0]!.startAgent { client in
            client.collect { tag, outcome in
                if case .reply(let bytes) = outcome, bytes.loadUnaligned(as: UInt64.self) == 2 * tag { right += 1 }
                if tag == 199_999 { seen.add("\(right)") }
            }
            sent +=
                queries[(2 * sent)...].withUnsafeBytes {
                    try? client.submitReads($0, each: 9, stride: 16, tag: UInt64(sent))
                } ?? 0
        }
        try await eventually { !seen.all.isEmpty }
        #expect(seen.all == ["200000"])
    }

    @Test func aBacklogIsWrittenInPlaceAsRoomComes() async throws {
        let (cluster, seen) = (TestCluster(), Seen())
        for id in 0..<3 { try await cluster.start(id, format: true) }
        var (sent, answered): (UInt64, UInt64) = (0, 0)
        try cluster.replicas[1]!.startAgent(outstanding: 2_500) { client in
            client.collect { tag, outcome in
                answered += 1
                guard case .reply(let bytes) = outcome, bytes.loadUnaligned(as: UInt64.self) == answered,
                    tag + 1 == answered
                else { return seen.add("wrong") }
                if answered == 50_000 { seen.add("done") }
            }
            client.wantsRoom = sent < 50_000
            guard client.hasRoom else { return }
            let taken = try? client.submit(count: Int(50_000 - sent), each: 16, tag: sent) {
                $0.initializeMemory(as: UInt64.self, repeating: 1)
            }
            sent += UInt64(taken ?? 0)
        }
        try await eventually { !seen.all.isEmpty }
        #expect(seen.all == ["done"])
    }

    @Test(arguments: [true, false]) func theLastCallReturnsEveryTag(endsReplica: Bool) async throws {
        let (cluster, seen) = (TestCluster(durability: .memory), Seen())
        try await cluster.start(0, format: true)
        let agent = try cluster.replicas[0]!.startAgent { client in
            let command = [UInt8](repeating: 0, count: 16)
            if client.outstanding == 0, (try? client.submit(command.span.bytes, tag: 3)) != nil { seen.add("sent") }
            client.collect { if case .unknown = $1 { seen.add("unknown \($0)") } }
            if client.isLastCall { seen.add("last") }
        }
        try await eventually { seen.all == ["sent"] }
        if endsReplica { cluster.stop(0) } else { agent.stop() }
        #expect(seen.all == ["sent", "unknown 3", "last"] && agent.hasEnded)
    }

    @Test func anAgentThatWaitsForRoomLearnsOfALostQuorum() async throws {
        let (cluster, seen) = (TestCluster(durability: .memory), Seen())
        cluster.configuration.refuseAfterMilliseconds = 1_000
        for id in 0..<3 { try await cluster.start(id, format: true) }
        let command = [UInt8](repeating: 0, count: 16)
        try cluster.replicas[0]!.startAgent { client in
            client.collect { _, _ in if seen.all.isEmpty { seen.add("answered") } }
            client.wantsRoom = true
            if client.hasRoom { try? client.submit(command.span.bytes, tag: 0) }
            guard client.isRefusing, seen.all == ["answered", "stopped"] else { return }
            do throws(TriremeError) { try client.submit(command.span.bytes, tag: 0) } catch {
                seen.add("\(error.code == .unavailable)")
            }
        }
        try await eventually { !seen.all.isEmpty }
        for id in 1...2 { cluster.stop(id) }
        seen.add("stopped")
        try await eventually { seen.all.count == 3 }
        #expect(seen.all.last == "true")
    }

    @Test func aPauseIsReportedAsTheAgentsAndHoldsNoStopUp() async throws {
        let (cluster, seen) = (TestCluster(members: 1, durability: .memory), Seen())
        let (logger, lines) = Journal.make()
        let replica = try await ServiceReplica(
            cluster.configuration, id: 0, dataDirectory: cluster.directory, format: true, service: Typed(),
            logger: logger)
        let agent = try replica.startAgent { client in
            repeat { usleep(11_000) } while client.isLastCall && seen.all.isEmpty
        }
        try await eventually { lines.texts.withLock { $0.contains { $0.contains(/agent: one call took \d\d+ ms/) } } }
        await replica.stop(within: .milliseconds(100))
        agent.stop()
        #expect(!agent.hasEnded)
        seen.add("go on")
        try await eventually { !replica.raw.host.isLeftBehind }
    }

    @Test func wrongStartsAreRefused() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        try await cluster.start(0, format: true)
        let (replica, folder) = (cluster.replicas[0]!, open(cluster.directory, O_RDONLY | O_CLOEXEC))
        defer { close(folder) }
        func refusal(_ descriptor: Int32?) -> TriremeError.Code? {
            do { try replica.startAgent(watching: descriptor) { _ in } } catch { return error.code }
            return nil
        }
        #expect(refusal(-1) == .invalidArgument && refusal(folder) == .invalidArgument)
        let agents = try (0..<16).map { _ in try replica.startAgent { _ in } }
        #expect(refusal(nil) == .overloaded)
        agents[0].stop()
        #expect(refusal(nil) == nil)
        replica.stop()
        #expect(refusal(nil) == .stopped)
    }
}

// The library's clients and the listener under more load than the state machine executes.
import Foundation
import Synchronization
import Testing
import Trireme
import TriremeClient
import TriremeRuntime
import TriremeServer

/// Counts commands. Each command and read takes a millisecond.
private struct Sluggish: StateMachine {
    var digest: UInt64 = 0

    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        usleep(UInt32(batch.count) * 1_000)
        batch.forEach(replies: &replies) { _, reply in
            digest += 1
            reply.append(digest)
        }
    }
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        usleep(UInt32(queries.count) * 1_000)
        queries.forEach(replies: &replies) { _, reply in reply.append(digest) }
    }
    func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(digest) }
    mutating func restore(from reader: inout SnapshotReader) throws { digest = try reader.read() }
}

@Suite(.timeLimit(.minutes(2))) struct OverloadTests {
    private func start(refuseAfter milliseconds: Int = 100, execution: Configuration.Execution = .automatic)
        async throws -> (
            TestCluster, Replica
        )
    {
        let cluster: TestCluster = TestCluster(members: 1, durability: .memory)
        cluster.configuration.refuseAfterMilliseconds = milliseconds
        cluster.configuration.execution = execution
        try await cluster.start(0, format: true, Sluggish())
        let replica: Replica = try #require(cluster.replicas[0])
        cluster.listeners[0] = try replica.listen(on: "127.0.0.1:0")
        return (cluster, replica)
    }

    /// So many tasks repeat a request until an overload has refused one. Returns that error.
    private func flood(tasks: Int, _ request: @escaping @Sendable (Int) async throws -> Void) async -> TriremeError? {
        let found: Found = Found()
        await withDiscardingTaskGroup { group in
            for task in 0..<tasks {
                group.addTask {
                    while found.error.withLock({ $0 == nil }), !Task.isCancelled {
                        do { try await request(task) } catch let error as TriremeError
                            where error.message.contains("is overloaded")
                        {
                            found.error.withLock { $0 = error }
                        } catch {
                            try? await Task.sleep(for: .milliseconds(10))
                        }
                    }
                }
            }
        }
        return found.error.withLock { $0 }
    }
    private final class Found: Sendable { let error: Mutex<TriremeError?> = Mutex(nil) }

    /// The reactor answers after so many hours.
    @Test(arguments: [(0, 400), (3, 33)] as [(UInt64, Int)])
    func aThreadHasLessRoomAfterLateReplies(hours: UInt64, room: Int) throws {
        let hour: UInt64 = 3_600_000_000_000
        var now: UInt64 = hour
        let reactor: HandReactor = HandReactor(clock: { now })
        reactor.gateway.overload = Overload(refuseAfterNanoseconds: 2 * hour)
        var client: PortClient = PortClient(port: try #require(reactor.gateway.makePort(capacity: 400)), capacity: 400)
        defer { client.leave() }
        func submit(_ count: Int) -> Int {
            [UInt64](repeating: 1, count: count).withUnsafeBytes { client.submit($0, each: 8, tag: 0).taken }
        }
        reactor.turn()
        #expect(submit(100) == 100)
        now += hours * hour + 1
        reactor.turn()
        client.collect { _, _ in }
        #expect(submit(1_000) == room)
    }

    /// What happens between the refusals of a stuck replica and the moment when the client has taken them all.
    enum Meanwhile: CaseIterable { case nothing, anAnswerComes, theClientTakesSome, noRoundIsOpen }

    @Test(arguments: Meanwhile.allCases)
    func aThreadHasTheLeastRoomAfterReadsWereRefusedAsStuck(meanwhile: Meanwhile) throws {
        let reactor: HandReactor = HandReactor(clock: { monotonicNanoseconds() })
        let gateway: ClientGateway = reactor.gateway
        gateway.overload = Overload(refuseAfterNanoseconds: 3_600_000_000_000)
        var client: PortClient = PortClient(port: try #require(gateway.makePort(capacity: 400)), capacity: 400)
        defer { client.leave() }
        let nothing: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0)
        func read(_ count: Int) -> Int {
            (0..<count).count { _ in client.read(nothing, mode: .linearizable, tag: 0) == nil }
        }
        func numbers(_ range: Range<UInt64>) -> Range<UInt64> {
            (1 << 63 + range.lowerBound)..<(1 << 63 + range.upperBound)
        }
        reactor.turn()
        let queue: ReadQueue = client.port.reads
        #expect(read(100) == 100)
        switch meanwhile {
        case .nothing: gateway.refuse(queue, numbers(0..<100), .unread(.stuck))
        case .anAnswerComes:
            gateway.refuse(queue, numbers(0..<99), .unread(.stuck))
            gateway.answer(queue, numbers(99..<100), replies: nothing, at: OrderPosition(slot: 1, index: 0))
        case .theClientTakesSome:
            gateway.refuse(queue, numbers(0..<100), .unread(.stuck))
            client.collect(limit: 92) { _, _ in }
            #expect(read(1) == 0)
        case .noRoundIsOpen:
            // The round began with the first 8 reads.
            gateway.answer(queue, numbers(0..<10), replies: nothing, at: OrderPosition(slot: 1, index: 0))
            client.collect { _, _ in }
            gateway.refuse(queue, numbers(10..<100), .unread(.stuck))
        }
        client.collect { _, _ in }
        #expect(client.outstanding == 0)
        #expect(read(100) == 8)
    }

    /// On a thread of its own, the state machine seems stuck with the first 500 reads.
    @Test(
        arguments: [("command", .automatic), ("group", .automatic), ("read", .fused), ("read", .split)]
            as [(String, Configuration.Execution)])
    func aTaskIsRefusedIfItsReplyWouldBeLate(kind: String, execution: Configuration.Execution) async throws {
        let (cluster, replica) = try await start(execution: execution)
        let error: TriremeError? = await flood(tasks: 500) { task in
            let timeout: Duration = .milliseconds(100 + task / 2)
            switch kind {
            case "command": _ = try await replica.submit([1], timeout: timeout)
            case "group": _ = try await replica.submit(contentsOf: [[1], [2]], timeout: timeout).first?.get()
            default: _ = try await replica.read([1], .local, timeout: timeout)
            }
        }
        #expect(error?.code == (kind == "read" ? .unavailable : .notSubmitted))
        try await eventually { replica.host.clients.refusedByOverload > 0 }
        withExtendedLifetime(cluster) {}
    }

    @Test func theListenerRefusesWhatFindsNoRoom() async throws {
        let (cluster, replica) = try await start()
        var connected: [RemoteCluster] = []
        for _ in 0..<24 { connected.append(try await RemoteCluster(cluster.settings)) }
        let error: TriremeError? = await flood(tasks: connected.count) { [connected] task in
            for outcome in await connected[task].submit(contentsOf: Array(repeating: [1], count: 16)) {
                _ = try outcome.get()
            }
        }
        #expect(error?.code == .overloaded && replica.host.clients.refusedByOverload > 0)
        for remote in connected { _ = try await remote.submit([1]) }
        withExtendedLifetime(cluster) {}
    }
}

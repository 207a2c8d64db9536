// A listener under clients that break the protocol or do not read.
import Glibc
import Testing
import Trireme
import TriremeClient
import TriremeClientProtocol
import TriremeServer

@Suite(.serialized, .timeLimit(.minutes(5))) struct ListenerTests {
    @Test(arguments: [
        (Array("GET / HTTP/1.1\r\n\r\n".utf8), "TRIREME"),
        (Array("TRIREME".utf8) + [7, 0, 0, 1, 0, 1, 0, 0, 0], "the hello has 65536 bytes"),
        (Array("TRIREME".utf8) + [9, 8, 0, 0, 0, 6, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0], "no hello"),
    ])
    func aStrangerIsToldWhatIsWrong(bytes: [UInt8], words: String) async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        let client = try BareConnection(cluster.listeners[0]!, greets: false)
        client.send(bytes)
        #expect(try await client.goodbye()?.message.contains(words) == true)
        withExtendedLifetime(cluster) {}
    }

    @Test(arguments: [1, 6] as [UInt8]) func anOlderClientIsToldToUpgrade(version: UInt8) async throws {
        let cluster: TestCluster = try await TestCluster(members: 1, durability: .memory).listen()
        let client: BareConnection = try BareConnection(port: cluster.listeners[0]!.port, version: version)
        let refusal: TriremeError = try #require(try await client.goodbye())
        #expect(refusal.code == .unsupportedVersion)
        #expect(refusal.message.hasSuffix("version 7 of the protocol, and this client \(version): upgrade the client"))
        withExtendedLifetime(cluster) {}
    }

    /// Release 0.9.0 greets with version 1 where it refuses a client before that has greeted.
    @Test(arguments: [(1, "this port needs TLS"), (6, "upgrade the replica")] as [(UInt8, String)])
    func aClientReadsTheGoodbyeOfTheReleaseAndLeavesAnOlderReplica(version: UInt8, words: String) async throws {
        let port: Int32 = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        defer { close(port) }
        try #require(IPAddress(v4: 0x7F00_0001).withSocketAddress(port: 0) { bind(port, $0, $1) } == 0)
        try #require(listen(port, 1) == 0)
        var address: sockaddr_in = sockaddr_in()
        var length: socklen_t = socklen_t(MemoryLayout<sockaddr_in>.size)
        withUnsafeMutableBytes(of: &address) {
            _ = getsockname(port, $0.baseAddress!.assumingMemoryBound(to: sockaddr.self), &length)
        }
        let settings: RemoteSettings = RemoteSettings(addresses: ["127.0.0.1:\(address.sin_port.bigEndian)"])
        async let refusal: TriremeError? = thrown { try await RemoteCluster(settings).submit([]) }
        let stream: SocketStream = SocketStream(descriptor: try await onThread { accept(port, nil, nil) }, tls: nil)
        ClientProtocol.greet(stream.output, version: version)
        ReplicaMessage.goodbye(TriremeError(.unauthenticated, "this port needs TLS")).write(to: stream.output)
        try stream.flush()
        #expect(await refusal?.message.contains(words) == true)
        withExtendedLifetime(stream) {}
    }

    /// Each kind of other work meets a loop that the reactor has, and takes it back to the listener's thread.
    @Test func theReactorServesLoneRequestsAndLeavesTheRestToTheThread() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        let (listener, remote) = (cluster.listeners[0]!, try await RemoteCluster(cluster.settings))
        var count: UInt64 = 0
        func submit(_ command: [UInt8] = [], at remote: RemoteCluster) async throws {
            count += 1
            #expect(tally(try await remote.submit(command)) == count)
            #expect(tally(try await remote.read([])) == count)
        }
        func reachReactor() async throws {
            let before = listener.stepsOnReactor
            while listener.stepsOnReactor < before + 20 { try await submit(at: remote) }
        }
        try await reachReactor()
        try await submit(at: RemoteCluster(cluster.settings))
        try await reachReactor()
        try await submit([UInt8](repeating: 1, count: 1 << 20), at: remote)
        try await reachReactor()
        #expect(try await remote.read([255]).count == 8 + 255 << 12)
        try await reachReactor()
        for try await event in remote.events(after: nil).prefix(1) { #expect(tally(event.value) == 1) }
        try await reachReactor()
        cluster.stop(0)
        listener.stop()
    }

    @Test func aMessageBeyondTheLimitIsRefusedByItsHeader() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        let client = try BareConnection(cluster.listeners[0]!)
        client.send([65, 0, 0, 4, 2, 0, 0, 0])
        #expect(try await client.goodbye()?.message.contains("has 67108929 bytes") == true)
        withExtendedLifetime(cluster) {}
    }

    @Test func silentConnectionsAndUnfinishedMessagesEnd() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        cluster.limits.admission.timeoutNanoseconds = 200_000_000
        try await cluster.listen()
        let (silent, unfinished) = (
            try BareConnection(cluster.listeners[0]!, greets: false), try BareConnection(cluster.listeners[0]!)
        )
        unfinished.send([0, 0, 0, 1, 2, 0, 0, 0, 9])
        for client in [unfinished, silent] { #expect(try await client.exchange { _ in false } == false) }
        withExtendedLifetime(cluster) {}
    }

    /// Its replies would have 4 GB. It gets all that it waits for once it reads, so the listener has neither closed it nor kept them.
    @Test func aClientThatDoesNotReadWaitsAndDelaysNobody() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        cluster.limits.allOutputBytes = 40 << 20
        try await cluster.listen()
        let (lazy, remote) = (try BareConnection(cluster.listeners[0]!), try await RemoteCluster(cluster.settings))
        for _ in 0..<4_000 { lazy.read([255]) }
        #expect(try await lazy.exchange { _ in true })
        // The listener closes a client that reads nothing for 60 s, so this loop must end sooner on a slow machine.
        let end = ContinuousClock.now + .seconds(10)
        var count: UInt64 = 0
        repeat {
            count += 1
            try? lazy.stream.flush()
            #expect(tally(try await remote.submit([])) == count)
            #expect(tally(try await remote.read([], .local)) == count)
        } while count < 200 && .now < end
        var counts: [UInt64] = []
        let isOpen = try await lazy.exchange { message in
            if case .replies(_, _, _, let items) = message { counts.append(tally(items.first)) }
            return counts.count == 100
        }
        // The later ones were answered only now.
        #expect(isOpen && counts.last == count)
    }

    /// Each client alone stays below the limit, and both together exceed it.
    @Test func theClientWithTheMostUnreadRepliesIsClosed() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        (cluster.limits.allOutputBytes, cluster.limits.outputBytes, cluster.limits.expectedBytes) = (
            32 << 20, 1 << 30, 1 << 30
        )
        try await cluster.listen()
        let (greedy, modest) = (try BareConnection(cluster.listeners[0]!), try BareConnection(cluster.listeners[0]!))
        for client in [greedy, modest] { #expect(try await client.exchange { _ in true }) }
        for (client, reads) in [(greedy, 31), (modest, 15)] {
            for _ in 0..<reads { client.read([255]) }
            try client.stream.flush()
        }
        try await eventually {
            greedy.read([0])
            return (try? greedy.stream.flush()) == nil
        }
        var replies = 0
        let isOpen = try await modest.exchange { message in
            if case .replies(_, _, _, let items) = message { replies += items.count }
            return replies == 15
        }
        #expect(isOpen)
        #expect(tally(try await RemoteCluster(cluster.settings).submit([])) == 1)
    }

    /// The decoders are fuzzed by themselves. This gives the replica what they let through.
    @Test func extremeNumbersGetOutcomes() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        let remote = try await RemoteCluster(cluster.settings)
        _ = try await remote.submit([])
        let (client, session) = (try BareConnection(cluster.listeners[0]!), try #require(remote.session))
        let extremes: [UInt64] = [0, 1, 65_535, (1 << 61) - 1, 1 << 62, (1 << 63) - 1, 1 << 63, .max]
        var expected = 0
        [UInt8](repeating: 0, count: 24).withUnsafeBytes { bytes in
            for (a, b) in extremes.flatMap({ a in extremes.map { (a, $0) } }) {
                let items = Items(count: a % 2 == 0 ? 3 : 6, each: a % 2 == 0 ? 8 : 0, bytes: bytes)
                let position = CommandPosition(cluster: session.cluster, slot: a, index: UInt32(truncatingIfNeeded: b))
                let messages: [ClientMessage] = [
                    .commands(
                        CommandHeader(session: session.number, number: a, oldestUnanswered: b, deadline: 0), items),
                    .commands(CommandHeader(session: a, number: b, oldestUnanswered: b, deadline: b), items),
                    .reads(.atLeast(position), items), .openSession(idleMicroseconds: a),
                    .keepAlive(session: a, oldestUnanswered: b),
                    .closeSession(b), .subscribe(id: 0, .events, .after(FeedPosition(position))), .unsubscribe(id: 0),
                ]
                for message in messages { message.write(to: client.stream.output) }
                expected += 3 * items.count + 3
            }
        }
        let isOpen = try await client.exchange { message in
            if case .replies(_, _, _, let items) = message { expected -= items.count }
            if case .failure = message { expected -= 1 }
            if case .goodbye(let error) = message { Issue.record("\(error)") }
            return expected == 0
        }
        #expect(isOpen && cluster.replicas[0]?.failure == nil)
    }

    @Test func aPortThatIsTakenIsNamed() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        let (replica, listener) = (cluster.replicas[0]!, cluster.listeners[0]!)
        let error = #expect(throws: TriremeError.self) { try replica.listen(on: listener.address) }
        #expect(error?.code == .network && error?.message.contains(listener.address) == true)
        listener.stop()
        #expect(try replica.listen(on: listener.address, advertising: "Gateway:9").address == "gateway:9")
    }
}

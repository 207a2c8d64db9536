// Remote clients against real replicas.
import Glibc
import Testing
import Trireme
import TriremeClient
import TriremeClientProtocol
import TriremeServer

@Suite(.serialized, .timeLimit(.minutes(5))) struct RemoteClientTests {
    private func code(_ body: () async throws -> Void) async -> TriremeError.Code? {
        await #expect(throws: TriremeError.self) { try await body() }?.code
    }

    @Test func eachCommandAndEventComesOnceThroughTheEndOfTheOnlyKnownReplica() async throws {
        let cluster = try await TestCluster(members: 3, durability: .memory).listen()
        let client = try RemoteClient(cluster.settings)
        let replicas = cluster.replicas
        let (replies, events) = try await onThread {
            try client.connect(timeout: .seconds(200))
            while client.addresses.count < 3 { client.collect(waitingAtMost: .milliseconds(10)) { _, _, _ in } }
            try client.subscribe(to: .events, from: .first, tag: .max)
            var (next, replies, events, hasStopped) = (UInt64(0), [UInt64](), [UInt64](), false)
            while replies.count < 20_000 || events.count < 20_000 {
                while next < 20_000, client.outstanding < 2_000 {
                    let command = [UInt8](repeating: 1, count: Int(next / 50 % 3))
                    try client.submit(command.span.bytes, tag: next)
                    next += 1
                }
                client.collect(limit: 700, waitingAtMost: .seconds(1)) { _, entry in
                    events.append(tally(entry.value))
                } _: { tag, outcome, _ in
                    guard case .reply(let bytes) = outcome, tag == replies.count else { return replies.append(0) }
                    replies.append(tally(bytes))
                }
                if replies.count > 5_000, !exchange(&hasStopped, with: true) { replicas[0]?.stop() }
            }
            return (replies, events)
        }
        #expect(replies.sorted() == Array(1...20_000))
        #expect(events == Array(1...20_000))
    }

    @Test func aClientComesOverIPv6() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        let listener = try #require(cluster.replicas[0]).listen(on: "[0::1]:0")
        #expect(listener.address == "[::1]:\(listener.port)")
        let client = try RemoteClient(RemoteSettings(addresses: [listener.address]))
        try await onThread { try client.connect(timeout: .seconds(200)) }
        withExtendedLifetime(cluster) {}
    }

    @Test(arguments: [true, false]) func listeningWithoutAnAddressNeedsAClientPort(hasPort: Bool) async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        // The cluster has this number to itself, and uses it only for UDP.
        let port = cluster.configuration.group.port
        cluster.configuration.members[0].clientPort = hasPort ? port : nil
        let replica = try #require(try await cluster.listen().replicas[0])
        guard hasPort else {
            #expect(await code { try replica.listen() } == .invalidConfiguration)
            return
        }
        cluster.listeners[0] = try replica.listen()
        let client = try RemoteClient(RemoteSettings(addresses: ["127.0.0.1:\(port)"]))
        try await onThread { try client.connect(timeout: .seconds(200)) }
        withExtendedLifetime(cluster) {}
    }

    @Test func aClientFollowsAClusterThatLeavesItsFirstMemberBehind() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        let founder = cluster.replicas[0]!
        let client = try RemoteClient(cluster.settings)
        try await onThread { try client.connect(timeout: .seconds(200)) }
        try await eventually { (try? await founder.addMember(address: "127.0.0.1")) != nil }
        let joiner = try await Replica(
            founder.configurationInForce, id: 1, dataDirectory: cluster.directory + "/1", joins: true,
            stateMachine: Turnstile())
        cluster.replicas[1] = joiner
        let address = try joiner.listen(on: "127.0.0.1:0").address
        try await onThread {
            while !client.addresses.contains(address) {
                client.collect(waitingAtMost: .milliseconds(10)) { _, _, _ in }
            }
        }
        cluster.listeners[0]?.stop()
        let reply: UInt64? = try await onThread {
            var reply: UInt64?
            try client.submit(UnsafeRawBufferPointer(start: nil, count: 0), tag: 0)
            while client.outstanding > 0 {
                client.collect(waitingAtMost: .seconds(1)) { _, outcome, _ in
                    if case .reply(let bytes) = outcome { reply = tally(bytes) }
                }
            }
            return reply
        }
        #expect(reply == 1 && client.replica == address)
    }

    /// Keep-alives are due all the time, and the replica refuses them, as it does the command.
    @Test func aReplicaWithoutAQuorumStillAnswersLocalReads() async throws {
        let cluster = TestCluster(members: 3, durability: .memory)
        cluster.configuration.refuseAfterMilliseconds = 1_000
        var settings = try await cluster.listen().settings
        (settings.sessionIdle, settings.silenceTimeout) = (.seconds(3), .milliseconds(250))
        let remote = try await RemoteCluster(settings)
        try await eventually { (try? await remote.submit([])) != nil }
        for id in 1...2 { cluster.stop(id) }
        let replica = cluster.replicas[0]!
        try await eventually {
            await code { _ = try await replica.submit([], timeout: .milliseconds(100)) } == .unavailable
        }
        #expect(await code { _ = try await remote.submit([], timeout: .milliseconds(100)) } != nil)
        for _ in 0..<3 { #expect(tally(try await remote.read([], .local)) >= 1) }
    }

    @Test func aSilentAddressIsLeft() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        // It accepts connections in the kernel, and says nothing.
        let (silent, port) = (try makeSocket(), TestPorts.alone(0))
        defer { close(silent) }
        #expect(
            IPAddress(v4: 0x7F00_0001).withSocketAddress(port: port) { bind(silent, $0, $1) } == 0
                && listen(silent, 8) == 0)
        var settings = cluster.settings
        (settings.addresses, settings.silenceTimeout) = (["localhost:\(port)"] + settings.addresses, .milliseconds(250))
        #expect(tally(try await RemoteCluster(settings).submit([])) == 1)
    }

    @Test func tasksShareOneClient() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        var settings = cluster.settings
        settings.outstanding = 50
        let remote = try await RemoteCluster(settings)
        let counts = try await withThrowingTaskGroup { group in
            for _ in 0..<1_000 { group.addTask { tally(try await remote.submit([1])) } }
            return try await group.reduce(into: []) { $0.append($1) }
        }
        #expect(counts.sorted() == Array(1...1_000))
        let (_, position) = try await remote.submitWithPosition([UInt8](repeating: 1, count: 3 << 20))
        for strength in [.linearizable, .local, .atLeast(position)] as [ReadStrength] {
            #expect(tally(try await remote.read([], strength)) == 1_001)
        }
        #expect(try await remote.read([255]).count == 8 + 255 << 12)
    }

    @Test func refusalsComeBackAndTheClientGoesOn() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        cluster.configuration.maximumCommandBytes = 1 << 20
        let remote = try await RemoteCluster(cluster.listen().settings)
        let foreign = CommandPosition(cluster: .random(), slot: 1, index: 0)
        #expect(await code { _ = try await remote.submit([UInt8](repeating: 0, count: 2 << 20)) } == .commandTooLarge)
        #expect(await code { _ = try await remote.submit([], deadline: .after(.nanoseconds(1))) } == .expired)
        #expect(await code { _ = try await remote.read([], .atLeast(foreign)) } == .wrongCluster)
        #expect(await code { for try await _ in remote.commands(after: nil) {} } == .invalidConfiguration)
        #expect(tally(try await remote.submit([], deadline: .after(.seconds(200)))) == 1)
        await remote.close()
        #expect(await code { _ = try await remote.submit([]) } == .stopped)
    }

    @Test(arguments: [true, false]) func anEndedSessionRefusesItsCommandsBeforeItIsRenewed(renews: Bool) async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        var settings = cluster.settings
        (settings.renewsSession, settings.outstanding) = (renews, 2)
        let remote = try await RemoteCluster(settings)
        _ = try await remote.submit([])
        let (first, replica) = (try #require(remote.session), cluster.replicas[0]!)
        try await onThread {
            var client = try replica.client()
            try client.submitCloseSession(first, tag: 0)
            client.collectAll { _, _ in }
        }
        let outcomes = await remote.submit(contentsOf: Array(repeating: [], count: 10))
        #expect(outcomes.count == 10)
        for outcome in outcomes { #expect(await code { _ = try outcome.get() } == .sessionEnded) }
        guard renews else { return #expect(await code { _ = try await remote.submit([]) } == .sessionEnded) }
        #expect(tally(try await remote.submit([])) == 2 && remote.session != first)
    }

    @Test func closingEndsTheSession() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        let remote = try await RemoteCluster(cluster.settings)
        _ = try await remote.submit([])
        let id = CommandID(session: try #require(remote.session), number: 1, oldestUnanswered: 1)
        await remote.close(timeout: .seconds(200))
        #expect(await code { _ = try await cluster.replicas[0]!.submit([], id: id) } == .sessionEnded)
    }

    @Test func withoutAnyReplicaRequestsEndAndTheErrorNamesTheAddress() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        let (patient, address) = (try await RemoteCluster(cluster.settings), cluster.listeners[0]!.address)
        var settings = cluster.settings
        cluster.listeners[0]?.stop()
        #expect(await code { _ = try await patient.read([], timeout: .milliseconds(20)) } == .unavailable)
        settings.timeout = .seconds(2)
        let client = try RemoteClient(settings)
        let errors = try await onThread {
            var errors: [TriremeError] = []
            try client.submit(UnsafeRawBufferPointer(start: nil, count: 0), tag: 0)
            try client.subscribe(to: .events, from: .newest, tag: 1)
            var ready = pollfd(fd: try client.descriptor, events: Int16(POLLIN), revents: 0)
            while client.outstanding > 0, poll(&ready, 1, -1) >= 0 {
                client.collect(limit: 1) { _, outcome, _ in
                    if case .refused(let error) = outcome { errors.append(error) }
                }
            }
            return errors
        }
        #expect(
            errors.count == 2
                && errors.allSatisfy {
                    $0.code == .unavailable && $0.message.contains("\(address): connection refused")
                })
    }

    @Test func anotherClustersReplicaIsRefused() async throws {
        let cluster = try await TestCluster(members: 1, durability: .memory).listen()
        var settings = cluster.settings
        settings.cluster = .random()
        #expect(await code { _ = try await RemoteCluster(settings) } == .wrongCluster)
        withExtendedLifetime(cluster) {}
    }

    @Test func aConsumerThatFallsBehindMissesNothingAndHoldsUpNoReply() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        cluster.configuration.feeds.eventBytes = 64 << 20
        let remote = try await RemoteCluster(cluster.listen().settings)
        var events = remote.events(after: nil).makeAsyncIterator()
        for _ in 0..<1_500 { _ = try await remote.submit([UInt8](repeating: 1, count: 12_000)) }
        for count in 1...1_500 as ClosedRange<UInt64> {
            #expect(try await events.next().map { tally($0.value) } == count)
        }
        _ = try await remote.submit([])
        #expect(try await events.next().map { tally($0.value) } == 1_501)
        withExtendedLifetime(cluster) {}
    }
}

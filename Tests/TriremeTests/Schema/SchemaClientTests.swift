// Remote clients whose types differ from the service's, or that have none.
import Testing
import Trireme
import TriremeClient
import TriremeClientProtocol

@Suite(.serialized, .timeLimit(.minutes(5))) struct SchemaClientTests {
    private typealias Grown = Tills.Grown

    @Test func aClientThatDoesNotFitIsRefusedBeforeItSendsAnything() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        try await cluster.start(0, format: true, service: Tills.First())
        let settings = try cluster.settings(at: 0)
        let error = await thrown { try await RemoteService<Tills.Shaped<Tills.Swapped, Tills.Receipt>>(settings) }
        #expect(error?.code == .unsupportedVersion && error?.message.contains("Command.book.account has moved") == true)
    }

    @Test func aNewerClientUsesItsAdditionsOnceTheyAreInForce() async throws {
        let cluster = TestCluster()
        try await cluster.found(Tills.First())
        try await cluster.restart(0, as: Grown())
        let client = try await RemoteService<Grown>(cluster.settings(at: 0))
        let novelty = Grown.Command.book(account: 7, cents: 1, .chf, memo: "m")
        #expect(await thrown { try await client.submit(novelty) }?.message.contains(".chf, which") == true)
        let outcomes = await client.submit(contentsOf: [novelty, .book(account: 7, cents: 5, .eur)])
        #expect(await thrown { try outcomes[0].get() }?.code == .unsupportedVersion)
        #expect(try outcomes[1].get().balance == 5)
        for id in 1..<3 { try await cluster.restart(id, as: Grown()) }
        try await eventually { (try? await client.submit(novelty)) == .init(balance: 6, echo: "m") }
    }

    @Test func anOlderClientReadsWhatItKnowsAndItsFeedSkipsNothing() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        cluster.configuration.feeds.commandBytes = 1 << 20
        let replica = try await cluster.found(Grown())[0]
        let client = try await RemoteService<Tills.First>(cluster.settings(at: 0))
        #expect(try await client.submit(.book(account: 7, cents: 5, .eur)) == .init(balance: 5))
        #expect(await thrown { try await client.raw.submit([1, 2, 3]) }?.code == .invalidArgument)
        #expect(await thrown { try await client.raw.read([1, 2, 3]) }?.code == .invalidArgument)
        try await client.submit(.reset)
        try await replica.submit(.book(account: 7, cents: 1, .eur, memo: "m"))
        #expect(try await client.commands(after: nil).take(2).count == 2)
        #expect(await thrown { try await client.commands(after: nil).take(3) }?.code == .unsupportedVersion)
    }

    @Test func aClientOfTheReleaseGetsTheBytesThatItKnowsAndIsCounted() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        let replica = try await cluster.found(Grown())[0]
        let typed = try await RemoteService<Grown>(cluster.settings(at: 0))
        var old: BareConnection? = try BareConnection(port: cluster.listeners[0]!.port, version: 2)
        let booking = try Wire().encode(Tills.First.Command.book(account: 7, cents: 5, .eur))
        for command in [booking, [1, 2, 3], booking] {
            command.withUnsafeBytes {
                ClientMessage.commands(
                    .init(session: 0, number: 0, oldestUnanswered: 0, deadline: 0),
                    Items(count: 1, each: $0.count, bytes: $0)
                )
                .write(to: old!.stream.output)
            }
        }
        var replies: [[UInt8]] = []
        _ = try await old!.exchange { message in
            guard case .replies(_, _, _, var items) = message else { return false }
            while items.count > 0 { replies.append(Array(items.removeFirst())) }
            return replies.count == 3
        }
        #expect(replies == [try Wire().encode(5), [], try Wire().encode(10)])
        try await eventually { replica.raw.status.clientsWithoutSchema == 1 }
        old = nil
        try await eventually { replica.raw.status.clientsWithoutSchema == 0 }
        await typed.close()
    }

    @Test func aClientFromBeforeSchemasGetsNoTypedFeed() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        cluster.configuration.feeds.commandBytes = 1 << 20
        let replica = try await cluster.found(Grown())[0]
        try await replica.submit(.reset)
        _ = try cluster.settings(at: 0)
        let old = try BareConnection(port: cluster.listeners[0]!.port, version: 2)
        ClientMessage.subscribe(id: 1, .commands, .oldestKept).write(to: old.stream.output)
        var (entries, end) = (0, TriremeError?.none)
        _ = try await old.exchange { message in
            if case .entry = message { entries += 1 }
            if case .subscriptionEnded(_, let error) = message { end = error }
            return end != nil || entries > 0
        }
        #expect(entries == 0 && end?.message.contains("upgrade the client") == true)
    }

    @Test func aRetryOfARefusedCommandIsRefusedAndNotInDoubt() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        let session = try await cluster.found(Tills.First())[0].raw.openSession()
        let request = try session.prepare([1, 2, 3])
        for _ in 0..<2 { #expect(await thrown { try await session.submit(request) }?.code == .invalidArgument) }
    }

    @Test func hundredsOfTasksFollowOneClientsEvents() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        try await cluster.found(Grown())
        let client = try await RemoteService<Grown>(cluster.settings(at: 0))
        let feeds = (0..<200).map { _ in client.events(after: nil).makeAsyncIterator() }
        try await client.submit(.book(account: 7, cents: 5, .eur))
        for var feed in feeds { #expect(try await feed.next()?.value.cents == 5) }
        await client.close()
        var last = feeds[199]
        #expect(await thrown { try await last.next() }?.code == .stopped)
    }
}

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

    @Test func aClientWithoutTypesIsCounted() async throws {
        let cluster = TestCluster(members: 1, durability: .memory)
        let replica = try await cluster.found(Grown())[0]
        let typed = try await RemoteService<Grown>(cluster.settings(at: 0))
        let untyped: RemoteCluster = try await RemoteCluster(cluster.settings(at: 0))
        try await eventually { replica.raw.status.clientsWithoutSchema == 1 }
        await untyped.close()
        try await eventually { replica.raw.status.clientsWithoutSchema == 0 }
        await typed.close()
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

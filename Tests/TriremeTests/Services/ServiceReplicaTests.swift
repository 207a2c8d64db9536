// Typed services in real replicas.
import Foundation
import Testing
import Trireme

@Suite(.serialized, .timeLimit(.minutes(5))) struct ServiceReplicaTests {
    private func start(_ id: Int, of cluster: TestCluster, format: Bool = true) async throws -> ServiceReplica<Probe> {
        let replica = try await ServiceReplica(
            cluster.configuration, id: id, dataDirectory: "\(cluster.directory)/\(id)", format: format,
            partition: { _ in Probe() })
        cluster.replicas[id] = replica.raw
        return replica
    }
    private func code(_ body: () async throws -> some Any) async -> TriremeError.Code? {
        await #expect(throws: TriremeError.self) { _ = try await body() }?.code
    }

    @Test(arguments: [Configuration.Execution.fused, .partitions])
    func commandsQueriesAndTimersFindTheirPartitions(execution: Configuration.Execution) async throws {
        let cluster = TestCluster(members: 1)
        (cluster.configuration.partitions, cluster.configuration.execution) = (3, execution)
        var replica = try await start(0, of: cluster)
        let session = try await replica.openSession()
        for key in 0..<6 { #expect(try await session.submit(.add(key: key, key + 10)) == .total(key + 10)) }
        for key in 0..<6 { #expect(try await replica.query(key) == key + 10) }

        let (total, position) = try await replica.queryWithPosition(nil)
        #expect(total == 75)
        guard case .drawn(let dice) = try await session.submit(.wakeAll(20)) else { throw CancellationError() }
        #expect(Set(dice).count == 3)
        var events: [Probe.Event] = []
        for try await entry in replica.events(after: FeedPosition(position)).prefix(6) {
            if case .fired(let timer, _) = entry.value {
                events.append(.fired(timer, now: 0))
            } else {
                events.append(entry.value)
            }
        }
        #expect(events == [0, 1, 2].map { .added($0) } + [20, 21, 22].map { .fired($0, now: 0) })

        _ = try await replica.raw.snapshot()
        cluster.stop(0)
        replica = try await start(0, of: cluster, format: false)
        #expect(try await replica.query(4) == 14)
    }

    @Test func refusalsSayWhyAndAreNotInTheFeedOfCommands() async throws {
        let cluster = TestCluster(members: 1)
        cluster.configuration.feeds.commandBytes = 1 << 20
        let replica = try await start(0, of: cluster)
        #expect(await code { try await replica.submit(.future) } == .unsupportedVersion)
        #expect(await code { try await replica.submit(.forbidden) } == .invalidArgument)
        #expect(await code { try await replica.raw.submit([1, 2, 3]) } == .invalidArgument)
        #expect(await code { try await replica.raw.read([9, 9, 9]) } == .invalidArgument)
        try await replica.submit(.add(key: 1, 1))
        var commands: [Probe.Command] = []
        for try await entry in replica.commands(after: nil).prefix(1) { commands.append(entry.value) }
        #expect(commands == [.add(key: 1, 1)])
        // A command that has changed the state was not refused.
        #expect(await code { try await replica.submit(.halfDone) } == .outcomeUnknown)
    }

    @Test func theClientReturnsEachTagWithItsOutcome() async throws {
        let cluster = TestCluster(members: 1)
        let replica = try await start(0, of: cluster)
        let id = try #require(SessionNumbers(try await replica.openSession().id).next)
        var client = try replica.client()
        var outcomes: [String] = []
        func take(_ tag: UInt64, _ outcome: ServiceClient<Probe>.Outcome) {
            switch outcome {
            case .reply(let reply): outcomes.append("\(tag) \(reply)")
            case .refused(let error), .unknown(let error): outcomes.append("\(tag) \(error.code)")
            }
        }
        try client.submit(.add(key: 1, 5), id: id, tag: 1)
        client.send(.add(key: 1, 5), id: id, tag: 2, take)
        client.send(.forbidden, tag: 3, take)
        try client.submit(.add(key: 1, 1), tag: 4)
        client.collectAll(take)
        #expect(outcomes == ["1 total(5)", "2 total(5)", "3 invalidArgument", "4 total(6)"])
    }

    @Test func aPreparedCommandIsExecutedOnceAtAnyReplica() async throws {
        let cluster = TestCluster()
        var replicas: [ServiceReplica<Probe>] = []
        for id in 0..<3 { replicas.append(try await start(id, of: cluster)) }
        let session = try await replicas[0].openSession()
        try session.use(replicas)
        let request = try session.prepare(.add(key: 1, 5))
        #expect(try await session.submit(prepared: request) == .total(5))
        cluster.stop(0)
        #expect(try await session.submit(prepared: request) == .total(5))
        #expect(try await session.submit(.add(key: 1, 1)) == .total(6))
    }

    private struct Hooked: ReplicatedService {
        var onChange: (@Sendable () -> Void)?
        mutating func execute(_ command: Int, in context: inout Context) {}
    }
    @Test func aStateWithoutAnEncodingIsRefusedAtTheStart() async throws {
        let cluster = TestCluster(members: 1)
        let error = await #expect(throws: TriremeError.self) {
            try await cluster.start(0, format: true, service: Hooked())
        }
        #expect(error?.code == .invalidArgument && error?.message.contains("onChange") == true)
    }

    private struct Nesting: ReplicatedService {
        struct Tree { var branches: [Tree] = [] }
        typealias Event = Tree
        mutating func execute(_ depth: Int, in context: inout Context) -> Tree {
            let tree = (0..<depth).reduce(Tree()) { tree, _ in Tree(branches: [tree]) }
            context.emit(tree)
            return tree
        }
    }
    @Test func aReplyWithoutAnEncodingIsNoRefusalAndSuchAnEventIsAGap() async throws {
        let cluster = TestCluster(members: 1)
        let replica = try await cluster.start(0, format: true, service: Nesting())
        #expect(try await replica.submit(1).branches.count == 1)
        #expect(await code { try await replica.submit(100) } == .outcomeUnknown)
        #expect(await code { for try await _ in replica.events(after: nil).prefix(2) {} } == .trimmed)
    }

    private struct Misspelt: ReplicatedService {
        let newestVersion = 2
        mutating func execute(_ command: Int, in context: inout Context) {}
    }
    @Test func aVersionThatIsNotStaticIsRefusedAtTheStart() async throws {
        let cluster = TestCluster(members: 1)
        let error = await #expect(throws: TriremeError.self) {
            try await cluster.start(0, format: true, service: Misspelt())
        }
        #expect(error?.message.contains("static") == true)
    }

    private struct Terse: ReplicatedService {
        typealias Event = Bool
        mutating func execute(_ command: Bool, in context: inout Context) { context.emit(command) }
    }
    private struct Verbose: ReplicatedService {
        typealias Event = String
        mutating func execute(_ command: Int, in context: inout Context) {}
    }
    @Test func anEventThatDoesNotDecodeIsAnErrorAndNoGap() async throws {
        let cluster = TestCluster(members: 1)
        // With a schema, no such program would start.
        cluster.configuration.storedLevel = 13
        let former = try await cluster.start(0, format: true, service: Terse())
        try await former.openSession().submit(true)
        _ = try await former.raw.snapshot()
        cluster.stop(0)
        #expect(await code { try await cluster.start(0, service: Verbose()) } == .stateMachine)
        try FileManager.default.removeItem(atPath: cluster.directory + "/0/service")
        let replica = try await cluster.start(0, service: Verbose())
        #expect(await code { for try await _ in replica.events(after: nil) { break } } == .unsupportedVersion)
    }

    private struct DeepEvents: ReplicatedService {
        indirect enum Event: Equatable, Sendable {
            case end(Int)
            case more(Event)
        }
        mutating func execute(_ depth: Int, in context: inout Context) {
            context.emit((0..<depth).reduce(Event.end(depth)) { inner, _ in .more(inner) })
        }
    }
    @Test func aConsumerGoesOnAfterAnEventThatNestsTooDeep() async throws {
        let cluster = TestCluster(members: 1)
        let replica = try await cluster.found(DeepEvents())[0]
        for depth in [0, 100, 1] { try await replica.submit(depth) }
        #expect(try await replica.events(after: nil).take(1).map(\.value) == [.end(0)])
        let error = await thrown { try await replica.events(after: nil).take(2) }
        let lost = try #require(error?.cause as? TrimmedFeed)
        #expect(try await replica.events(after: lost.oldest).take(1).map(\.value) == [.more(.end(1))])
    }
}

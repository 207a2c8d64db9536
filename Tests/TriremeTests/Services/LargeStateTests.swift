// Typed services whose snapshots and digests run beside execution.
import Foundation
import Synchronization
import Testing
import Trireme
import TriremeClient
import TriremeWire

/// Stops a thread that writes a copy, when it comes here.
private struct Gate: WireRepresentable, Sendable {
    static let isClosed = Atomic(false)
    static let stopped = Atomic(0)

    var representation: Int {
        guard Self.isClosed.load(ordering: .relaxed),
            (try? String(contentsOfFile: "/proc/thread-self/comm", encoding: .utf8)) == "trireme-encode\n"
        else { return 0 }
        Self.stopped.add(1, ordering: .relaxed)
        while Self.isClosed.load(ordering: .relaxed) { usleep(1_000) }
        return 0
    }
    init(representation: Int = 0) {}
}

private protocol Table: Sendable {
    init()
    subscript(key: Int) -> String? { get set }
}
extension Dictionary: Table where Key == Int, Value == String {}
extension LargeTable: Table where Key == Int, Value == String {}

private struct Memos<Entries: Table>: PartitionedService, TimedService, Sendable {
    struct Fill { var keys: Range<Int>, text: String }
    var entries = Entries()
    var gate = Gate()

    static func partition(of fill: Fill) -> Int? { fill.keys.lowerBound / 100_000 }
    static func partition(ofQuery key: Int) -> Int? { key / 100_000 }
    mutating func execute(_ fill: Fill, in context: inout Context) {
        for key in fill.keys { entries[key] = fill.text }
        context.schedule(UInt64(fill.keys.lowerBound), after: .seconds(3_600))
    }
    mutating func fire(_ timer: UInt64, in context: inout Context) {}
    func answer(_ key: Int) -> String? { entries[key] }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct LargeStateTests {
    private typealias Plain = Memos<[Int: String]>
    private typealias Large = Memos<LargeDictionary<Int, String>>

    @Test(arguments: [(Configuration.Execution.fused, 1), (.split, 1), (.partitions, 3)])
    func commandsGoOnWhileASnapshotOfAnEarlierSlotIsWritten(execution: Configuration.Execution, partitions: Int)
        async throws
    {
        let cluster = TestCluster(members: 1)
        (cluster.configuration.execution, cluster.configuration.partitions) = (execution, partitions)
        func start(format: Bool) async throws -> ServiceReplica<Large> {
            cluster.stop(0)
            let replica = try await ServiceReplica(
                cluster.configuration, id: 0, dataDirectory: cluster.directory, format: format,
                partition: { _ in Large() })
            cluster.replicas[0] = replica.raw
            return replica
        }
        let replica = try await start(format: true)
        // The third partition stays small.
        for first in [0, 100_000] {
            try await replica.submit(.init(keys: first..<first + 60_000, text: "before the snapshot"))
        }

        Gate.stopped.store(0, ordering: .relaxed)
        Gate.isClosed.store(true, ordering: .relaxed)
        defer { Gate.isClosed.store(false, ordering: .relaxed) }
        let snapshot = Task { try await replica.raw.snapshot() }
        try await eventually { Gate.stopped.load(ordering: .relaxed) > 0 }
        try await replica.submit(.init(keys: 0..<70_000, text: "meanwhile"))
        #expect(try await replica.query(69_999) == "meanwhile")
        Gate.isClosed.store(false, ordering: .relaxed)
        _ = try await snapshot.value

        // The start compares the restored state with the digest of the snapshot's slot.
        let again = try await start(format: false)
        #expect(try await [again.query(0), again.query(159_999)] == ["meanwhile", "before the snapshot"])
    }

    @Test func aServiceSwapsItsDictionaryWhileItRuns() async throws {
        let cluster = TestCluster()
        let old = try await cluster.found(Plain())
        try await old[0].submit(.init(keys: 0..<90_000, text: "first"))
        _ = try await old[2].query(0)
        _ = try await old[2].raw.snapshot()
        try await cluster.restart(2, as: Large()).submit(.init(keys: 5..<7, text: "second"))
        _ = try await old[1].query(0)

        // Each kind of program falls so far behind that it replaces its large state by a snapshot.
        func fallBehind<Service>(_ id: Int, as service: Service) async throws -> ServiceReplica<Service>
        where Service: Sendable {
            cluster.stop(id)
            for _ in 0..<12 { _ = try? await old[0].raw.submit([UInt8](repeating: 0, count: 1 << 20)) }
            return try await cluster.start(id, service: service)
        }
        _ = try await old[1].raw.snapshot()
        #expect(try await fallBehind(1, as: Plain()).query(6) == "second")
        let new = try await fallBehind(2, as: Large())
        #expect(try await [new.query(5), new.query(89_999)] == ["second", "first"])
        try await eventually { new.raw.host.board.report.members[0].state.lastEqualSlot > 0 }
        #expect(cluster.replicas.values.allSatisfy { $0.status.divergence == nil && $0.failure == nil })
    }

    @Test func aHookSeesEachCommandBeforeItExecutes() throws {
        struct Counts: ReplicatedService {
            static let calls = Mutex<[String]>([])
            var counts = LargeDictionary(uniqueKeysWithValues: (0..<1_000).map { ($0, 0) })

            func prefetch(_ key: Int, with prefetcher: Prefetcher) {
                Self.calls.withLock { $0.append("prefetch \(key)") }
                // More keys than one run takes, and a table that is gone before they are loaded.
                for other in key..<key + 10 { counts.prefetch(other, with: prefetcher) }
                counts.mapValues { [$0] }.prefetch(key, with: prefetcher)
            }
            mutating func execute(_ key: Int, in context: inout Context) {
                Self.calls.withLock { $0.append("execute \(key)") }
                counts[key, default: 0] += 1
            }
        }
        var machine = try ServiceMachine(Counts())
        let batch = CommandBatch(try [[1]] + (990..<1_010).map { try Wire().encode($0) } + [[1]])
        var replies = ReplyWriter(for: batch)
        machine.apply(batch, replies: &replies)

        let calls = Counts.calls.withLock { $0 }
        for key in 990..<1_010 {
            #expect(calls.filter { $0.hasSuffix(" \(key)") }.map(\.first) == ["p", "e"])
            #expect(machine.service.counts[key] == 1)
        }
    }

    @Test func aServiceWithoutAHookKeepsItsResultsWhileItsKeysAreLearned() throws {
        struct Counts: ReplicatedService {
            var counts: LargeDictionary<Int, Int>
            mutating func execute(_ key: Int, in context: inout Context) {
                if key < 0 { counts.removeAll() } else { counts[key, default: 0] += 1 }
            }
        }
        var model = Dictionary(uniqueKeysWithValues: (0..<KeyPredictor.leastEntries).map { ($0, 0) })
        var machine = try ServiceMachine(Counts(counts: LargeDictionary(uniqueKeysWithValues: model.map { ($0, $1) })))
        var copies = [(machine.service.counts, model)]
        for round in 0..<6 {
            let keys = (0..<500).map { $0 == 250 && round == 4 ? -1 : ($0 + 400 * round) * 37 }
            let batch = CommandBatch(try [[1]] + keys.map { try Wire().encode($0) })
            var replies = ReplyWriter(for: batch)
            machine.apply(batch, replies: &replies)
            for key in keys { if key < 0 { model = [:] } else { model[key, default: 0] += 1 } }
            copies.append((machine.service.counts, model))
        }
        for (table, model) in copies { #expect(try Wire().digest(of: table) == Wire().digest(of: model)) }
    }

    @Test func commandsThatAreDecodedAheadGiveTheirEventsInOrder() throws {
        enum Note {
            case short(Bool)
            case long(UInt8, Int, UInt16?)
        }
        struct Echo: ReplicatedService {
            typealias Event = Note
            mutating func execute(_ note: Note, in context: inout Context) { context.emit(note) }
        }
        let wire = try Wire<Note>()
        let commands: [[UInt8]] = (0..<999).map {
            $0 % 7 == 0 ? [1] : wire.encode($0 % 3 == 0 ? .short(true) : .long(9, -$0, $0 % 2 == 0 ? nil : 5))
        }
        var machine = try ServiceMachine(Echo())
        let batch = CommandBatch(commands)
        var replies = ReplyWriter(for: batch)
        machine.apply(batch, replies: &replies)
        let events = replies.allEvents
        #expect(events == commands.filter { $0 != [1] })
    }

    @Test func nothingExecutesBeyondABatchsCountOrOutsideTheSchemaInForce() throws {
        struct Older: ReplicatedService {
            enum Command { case add }
            mutating func execute(_ command: Command, in context: inout Context) {}
        }
        struct Newer: ReplicatedService {
            enum Command { case add, clear }
            var sum = 0
            mutating func execute(_ command: Command, in context: inout Context) { sum = command == .add ? sum + 1 : 0 }
        }
        var machine = try ServiceMachine(Newer())
        let link = machine.schemaLink
        let runtime = try #require(link as? ServiceRuntime<Newer>)
        runtime.obey(SchemaRules(of: runtime.types.schema, under: try ServiceWires<Older>().schema))
        let wire = try Wire<Newer.Command>()
        let (add, clear) = ([4, 0, 0, 0] + wire.encode(.add), [4, 0, 0, 0] + wire.encode(.clear))
        for (last, count) in [(add, 2), (clear, 3)] {
            Array([add, add, last].joined()).withUnsafeBytes { payload in
                let batch = CommandBatch(payload: payload, count: count, stride: 0, slot: 1, timestamp: 0, isOwn: false)
                var replies = ReplyWriter(for: batch)
                machine.apply(batch, replies: &replies)
            }
        }
        #expect(machine.service.sum == 4)
    }

    @Test func aStateWithAClassIsWrittenInOneStep() throws {
        final class Shared: WireRepresentable {
            var representation: [Int]
            init(representation: [Int]) { self.representation = representation }
        }
        struct Holder: ReplicatedService {
            let numbers = Shared(representation: [])
            mutating func execute(_ number: Int, in context: inout Context) { numbers.representation.append(number) }
        }
        let copies = [try ServiceMachine(Holder()).frozenCopy(), try ServiceMachine(Plain()).frozenCopy()]
        #expect(copies.map { $0 == nil } == [true, false])
    }

    @Test func aSubscriptionGoesOnAtAReplicaThatStillHasItsEntries() async throws {
        let cluster = TestCluster(durability: .memory)
        for id in 0..<3 {
            cluster.configuration.feeds.eventBytes = id == 2 ? 1 << 20 : 4_096
            try await cluster.start(id, format: true, Turnstile())
        }
        let settings = try (0..<3).map(cluster.settings)
        for _ in 0..<40 { _ = try await cluster.replicas[0]!.submit([UInt8](repeating: 0, count: 2_000)) }
        #expect(await thrown { try await cluster.replicas[0]!.events(after: nil).take(1) }?.code == .trimmed)
        var all = settings[0]
        all.addresses = settings.flatMap(\.addresses)
        #expect(try await RemoteCluster(all).events(after: nil).take(40).map { tally($0.value) } == Array(1...40))
        cluster.stop(2)
        #expect(await thrown { try await RemoteCluster(all).events(after: nil).take(1) }?.code == .trimmed)
    }
}

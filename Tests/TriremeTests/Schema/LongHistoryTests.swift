// Logs, snapshots and kept replies that are older than the program, in clusters of real replicas.
import Foundation
import Synchronization
import Testing
import Trireme

@Suite(.serialized, .timeLimit(.minutes(5))) struct LongHistoryTests {
    private typealias First = Shops.Service<Shops.Plain, Shops.InEuros>
    private typealias Second = Shops.Service<Shops.Plain, Shops.InBoth>
    private typealias Third = Shops.Service<Shops.Plain, Shops.InCents>

    @Test func anOnlyMemberEndsUntilItsSnapshotLetsTheOldCodeGo() async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.found(First())[0].submit(.pay(7, 5))
        #expect(
            await thrown { try await cluster.restart(0, as: Third()) }?.message.contains("version 1 is in force")
                == true)
        var second = try await cluster.restart(0, as: Second())
        try await eventually { second.raw.status.stateMachineVersion == 2 }
        #expect(second.raw.status.oldestNeededVersion == 1)
        let early = try await reasonOfEnd { try await cluster.restart(0, as: Third()) }
        #expect(early.contains("needs the code of version 1"))
        second = try await cluster.restart(0, as: Second())
        try await second.submit(.pay(7, 1))
        try await second.raw.snapshot()
        try await eventually { second.raw.status.oldestNeededVersion == 2 }
        #expect(try await cluster.restart(0, as: Third()).query(0) == 600)
    }

    @Test(arguments: [Configuration.Execution.fused, .split]) func aMemberTakesASnapshotForSlotsThatItLacksTheCodeFor(
        execution: Configuration.Execution
    ) async throws {
        let cluster = TestCluster()
        cluster.configuration.execution = execution
        try await cluster.found(First())[0].submit(.pay(7, 5))
        let second = try await cluster.roll(to: Second())
        try await eventually { second.allSatisfy { $0.raw.status.stateMachineVersion == 2 } }
        #expect(try await cluster.rejoin(1, as: Third()).query(0) == 500)
        for replica in try await cluster.roll(to: Third()) { #expect(try await replica.query(0) == 500) }
    }

    @Test(arguments: [false, true]) func aJoinerBeginsWithASnapshotIfThereIsOne(hasOne: Bool) async throws {
        let cluster = TestCluster()
        for replica in try await cluster.found(First()) {
            try await replica.submit(.pay(7, 1))
            if hasOne { try await replica.raw.snapshot() }
        }
        let joiner = try await cluster.rejoin(2, as: First())
        #expect(try await joiner.query(0) == 300 && (joiner.raw.host.board.report.snapshotSlot > 0) == hasOne)
    }

    @Test func aHoldKeepsTheWayBackThroughAllRestarts() async throws {
        let cluster = TestCluster()
        try await cluster.found(First())[1].raw.holdUpgrades()
        for replica in try await cluster.roll(to: Shops.Service<Shops.Retiring, Shops.InBoth>()) {
            try await replica.submit(.pay(7, 1))
        }
        try await Task.sleep(for: .milliseconds(300))
        try await cluster.roll(to: First())[0].submit(.pay(7, 1))
        let again = try await cluster.roll(to: Second())
        #expect(
            again.map(\.raw.status.holdsUpgrades) == [false, true, false] && again[0].raw.status.schemaEdition == 1)
        try await again[1].raw.releaseUpgrades()
        try await eventually { again.allSatisfy { $0.raw.status.stateMachineVersion == 2 } }
        #expect(try await again[2].query(0) == 400)
    }

    @Test func aRetryNeverGetsAReplyOfAnotherType() async throws {
        struct Renumbered: ReplicatedService, Sendable {
            var balances: [Int: Int] = [:]
            static var newestVersion: Int { 2 }
            mutating func execute(_ command: Tills.First.Command, in context: inout Context) -> (
                number: Int32, fee: Int32
            ) { (1, 2) }
        }
        let cluster = TestCluster(members: 1)
        let old = try await cluster.found(Tills.First())[0]
        let session = try await old.openSession(idle: .seconds(600)).id
        let ids = [0, 1].map { CommandID(session: session, number: $0, oldestUnanswered: 0) }
        try await old.submit(.book(account: 7, cents: 4_200, .eur), id: ids[0])
        try await old.raw.snapshot()
        // The second time from its own snapshot.
        for _ in 0..<2 {
            let new = try await cluster.restart(0, as: Renumbered())
            try await cluster.awaitEdition(2)
            #expect(await thrown { try await new.submit(.reset, id: ids[0]) }?.code == .replyDropped)
            #expect(try await new.submit(.reset, id: ids[1]).fee == 2)
            try await new.raw.snapshot()
        }
    }

    @Test(arguments: [false, true]) func aFieldThatDidNotBeginWithZeroCanGo(logsLackTheirStart: Bool) async throws {
        struct WithRates: ReplicatedService, Sendable {
            var rates = Array(1...200_000), total = 0
            mutating func execute(_ cents: Int, in context: inout Context) {
                if cents == 0 { rates = [] } else { total += cents + rates.count }
            }
            func answer(_: Int) -> Int { total }
        }
        struct Without: ReplicatedService, Evolving, Sendable {
            var total = 0
            static var edits: [TypeEdit] { [.retired("rates")] }
            mutating func execute(_ cents: Int, in context: inout Context) { total += cents }
            func answer(_: Int) -> Int { total }
        }
        let cluster = TestCluster()
        let file = cluster.directory + "/backup"
        var old = try await cluster.found(WithRates())
        try await old[2].submit(1)
        _ = try await old[2].raw.backup(to: file).slot
        for id in 0..<3 where logsLackTheirStart { old[id] = try await cluster.rejoin(id, as: WithRates()) }
        try await old[2].submit(0)
        // The only snapshot still has the rates.
        #expect(try await cluster.rejoin(0, as: Without()).query(0) == 200_001)
        for id in logsLackTheirStart ? [1, 2] : [2] { try await old[id].raw.snapshot() }
        for replica in try await cluster.roll(to: Without()) { #expect(try await replica.query(0) == 200_001) }
        #expect(
            await thrown { try await ServiceReplica<Without>.verifyBackup(at: file) }?.message.contains(
                "acceptsLossyRestore") == true)
        let (new, replica) = try await TestCluster.restored(from: file, acceptsLoss: true, as: Without())
        #expect(try await replica.query(0) == 200_001 && new.replicas.count == 1)
    }

    @Test func theCheckOfABackupTriesItsMigrations() async throws {
        struct Watched: ShopBooks {
            static let migratedCents = Atomic(0)
            static var versions: ClosedRange<Int> { 1...2 }
            var euros: [Shops.Narrow: Int] = [:]
            func add(_ amount: Int, to account: Int, version: Int) {}
            func migrate() { Self.migratedCents.add(totalCents, ordering: .relaxed) }
            var totalCents: Int { 100 * euros.values.reduce(0, +) }
        }
        let cluster = TestCluster(members: 1)
        let (first, file) = (try await cluster.found(First())[0], cluster.directory + "/backup")
        try await first.submit(.pay(1, 5))
        _ = try await first.raw.backup(to: file).slot
        try await ServiceReplica<Shops.Service<Shops.Plain, Watched>>.verifyBackup(at: file)
        #expect(Watched.migratedCents.load(ordering: .relaxed) == 500)

        struct Guarded<Books: ShopBooks>: MigratingService, Sendable {
            typealias Event = Shops.Plain
            var books = Books()
            static var newestVersion: Int { 2 }
            static var migrations: [Int: StateMigration] { [2: { $0.books.migrate() }] }
            static var formerProperties: [Int: [PartialKeyPath<Self>]] { [2: [\.euros]] }
            var euros: [Shops.Narrow: Int] { (books as? Watched)?.euros ?? (books as? Shops.InBoth)?.euros ?? [:] }
            mutating func execute(_ command: Shops.Plain, in context: inout Context) {}
            func answer(_: Int) -> Int { 0 }
        }
        try await ServiceReplica<Guarded<Shops.InBoth>>.verifyBackup(at: file)
        let refusal = await thrown { try await ServiceReplica<Guarded<Watched>>.verifyBackup(at: file) }
        #expect(refusal?.message.contains("has left data in formerProperties[2][0]") == true)
    }

    @Test func aProgramFromBeforeAMigrationIsToldToUpgrade() async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.found(Second())[0].submit(.pay(1, 5))
        let refusal = await thrown { _ = try await cluster.restart(0, as: First()) }
        #expect(refusal?.message.contains("start the newer release here") == true)
        #expect(try await cluster.restart(0, as: Second()).query(0) == 500)
    }

    @Test func aBackupsTimerFiresAfterTheMigration() async throws {
        struct Reminder<Books: ShopBooks>: TimedService, MigratingService, Sendable {
            var books = Books()
            static var oldestVersion: Int { Books.versions.lowerBound }
            static var newestVersion: Int { Books.versions.upperBound }
            static var migrations: [Int: StateMigration] { newestVersion > 1 ? [2: { $0.books.migrate() }] : [:] }
            mutating func execute(_: Int, in context: inout Context) { context.schedule(1, after: .milliseconds(500)) }
            mutating func fire(_ timer: UInt64, in context: inout Context) {
                books.add(1, to: 7, version: context.version)
            }
            func answer(_: Int) -> Int { books.totalCents }
        }
        let cluster = TestCluster(members: 1)
        let (old, file) = (try await cluster.found(Reminder<Shops.InEuros>())[0], cluster.directory + "/backup")
        // A hold withdraws the only offer that names the backup's cluster.
        try await old.raw.holdUpgrades()
        try await old.submit(0)
        _ = try await old.raw.backup(to: file).slot
        try await eventually { (try? await old.query(0)) == 100 }
        let (new, replica) = try await TestCluster.restored(from: file, members: 3, as: Reminder<Shops.InCents>())
        try await eventually { (try? await replica.query(0)) == 100 || replica.raw.failure != nil }
        #expect(new.replicas.values.compactMap(\.failure) == [])
    }

    @Test(arguments: [0, 100_000]) func aSnapshotThatWouldNotLoadReplacesNoLog(padding: Int) async throws {
        struct Percent: WireRepresentable {
            var representation = 0
            init() {}
            init?(representation: Int) {
                if representation > 100 { return nil } else { self.representation = representation }
            }
        }
        struct Gauge: ReplicatedService, Sendable {
            var padding: [Int], level = Percent()
            mutating func execute(_ step: Int, in context: inout Context) { level.representation += step }
        }
        let (cluster, gauge) = (TestCluster(members: 1), Gauge(padding: Array(0..<padding)))
        let replica = try await cluster.found(gauge)[0]
        try await replica.submit(101)
        #expect(
            await thrown { try await replica.raw.snapshot() }?.message.contains("would not load (Gauge.level") == true)
        let again = try await cluster.restart(0, as: gauge)
        try await again.submit(-1)
        #expect(try await again.raw.snapshot() > 0)
    }

    @Test func aBackupThatLoadsWithAnotherDigestIsNotWhole() async throws {
        struct Count: StateMachine, Sendable {
            var digest: UInt64 = 0, lost: UInt64 = 0
            mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
                digest += UInt64(batch.count)
            }
            func snapshot(to writer: inout SnapshotWriter) throws { try writer.write(digest) }
            mutating func restore(from reader: inout SnapshotReader) throws {
                digest = try reader.read(UInt64.self) - lost
            }
        }
        let cluster = TestCluster(members: 1)
        try await cluster.start(0, format: true, Count())
        let (replica, file) = (try #require(cluster.replicas[0]), cluster.directory + "/backup")
        _ = try await replica.submit([1])
        #expect(try await replica.backup(to: file).summary == Replica.verifyBackup(at: file, stateMachine: Count()))
        #expect(
            await thrown { try await Replica.verifyBackup(at: file, stateMachine: Count(lost: 1)) }?.message.contains(
                "digest is 0") == true)
    }

    @Test(arguments: [Configuration.Execution.fused, .split]) func textKeysChangeTheirRuleWithTheClusterVersion(
        execution: Configuration.Execution
    ) async throws {
        struct Payees: ReplicatedService, Sendable {
            var counts = LargeSortedDictionary<String, Int>()
            mutating func execute(_ name: String, in context: inout Context) { counts[name, default: 0] += 1 }
            func answer(_: Int) -> Int { counts.count }
        }
        let (cluster, names) = (TestCluster(members: 1), ["\u{1ec7}", "\u{1ec7}a", "e\u{323}\u{302}"])
        (cluster.configuration.storedLevel, cluster.configuration.execution) = (16, execution)
        let old = try await cluster.found(Payees())[0]
        for name in names { try await old.submit(name) }
        cluster.configuration.storedLevel = nil
        let new = try await cluster.restart(0, as: Payees())
        try await eventually { new.raw.status.level > 16 }
        for name in names { try await new.submit("\u{1ec9}" + name) }
        try await new.raw.snapshot()
        #expect(try await cluster.restart(0, as: Payees()).query(0) == 3 + 2)
    }

    @Test func anEventKeepsARetiredValue() async throws {
        struct Refunds<Way: ShopCommand>: ReplicatedService, Sendable {
            struct Event { var refunded: Way }
            var last: Way?
            mutating func execute(_ way: Way, in context: inout Context) {
                if let former = exchange(&last, with: way) { context.emit(Event(refunded: former)) }
            }
        }
        let cluster = TestCluster(members: 1)
        try await cluster.found(Refunds<Shops.Plain>())[0].submit(.cheque(7, 1))
        let new = try await cluster.restart(0, as: Refunds<Shops.Retiring>())
        try await cluster.awaitEdition(2)
        for euros in 2...3 { try await new.submit(.card(7, euros)) }
        #expect(try await new.events(after: nil).take(1).map(\.value.refunded.payment.euros) == [1])
    }
}

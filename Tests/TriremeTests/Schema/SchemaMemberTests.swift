// Members whose types differ from the schema in force, in clusters of real replicas.
import Foundation
import Testing
import Trireme
import TriremeClient

@Suite(.serialized, .timeLimit(.minutes(5))) struct SchemaMemberTests {
    private typealias Grown = Tills.Grown
    private let additions: [Grown.Command] = [
        .book(account: 7, cents: 50, .chf), .book(account: 7, cents: 50, .eur, memo: "m"),
    ]

    @Test(arguments: [Configuration.Execution.fused, .split])
    func additionsComeIntoForceWhenEveryMemberHasThem(execution: Configuration.Execution) async throws {
        let cluster = TestCluster()
        (cluster.configuration.execution, cluster.configuration.feeds.commandBytes) = (execution, 1 << 20)
        let old = try await cluster.found(Tills.First())
        try await old[0].submit(.book(account: 7, cents: 100, .eur))
        let new = try await cluster.restart(2, as: Grown())
        try await cluster.restart(1, as: Grown())
        #expect(try await new.submit(.book(account: 7, cents: 1, .eur)).balance == 101)
        let session = try await new.openSession()
        for command in additions {
            let atOrigin = await thrown { try await new.submit(command) }
            #expect(
                atOrigin?.code == .unsupportedVersion
                    && atOrigin?.message.contains(command == additions[0] ? "chf, " : "uses Command.book.memo, ")
                        == true
            )
            // These two are ordered, and members of both releases refuse them.
            #expect(await thrown { try await session.submit(command) }?.code == .unsupportedVersion)
            #expect(await thrown { try await old[0].raw.submit(Wire().encode(command)) }?.code == .invalidArgument)
        }
        #expect(try await [old[0].query(7), new.query(7)] == [101, 101])
        try await eventually { new.raw.host.board.report.schema.awaitedMembers == 1 }

        let last = try await cluster.restart(0, as: Grown())
        try await cluster.awaitEdition(2)
        for command in additions { try await new.submit(command) }
        // The last member has executed the earlier commands again with the new program.
        for replica in [new, last] {
            #expect(try await replica.query(7) == 201)
            #expect(try await replica.events(after: nil).take(2).map(\.value.cents) == [50, 50])
            #expect(try await replica.commands(after: nil).take(4).dropFirst(2).map(\.value) == additions)
        }
        let back = await thrown { try await cluster.restart(0, as: Tills.First()) }
        #expect(back?.code == .stateMachine && back?.message.contains("is missing") == true)
    }

    @Test func anUpgradeCanBeTakenBackFromItsOwnSnapshot() async throws {
        let cluster = TestCluster()
        try await cluster.found(Tills.First())
        let new = try await cluster.restart(2, as: Grown())
        try await new.submit(.book(account: 7, cents: 5, .eur))
        _ = try await new.raw.snapshot()
        let back = try await cluster.restart(2, as: Tills.First())
        #expect(try await back.submit(.book(account: 7, cents: 1, .eur)).balance == 6)
        #expect(back.raw.status.schemaEdition == 1 && back.raw.status.divergence == nil)
    }

    @Test func aProgramThatDoesNotFitIsRefusedWithTheFieldAndTheRemedy() async throws {
        let cluster = TestCluster(members: 1)
        try await cluster.start(0, format: true, service: Tills.First()).submit(.book(account: 7, cents: 5, .eur))
        func refusal(_ service: some ReplicatedService & Sendable) async -> String {
            await thrown { try await cluster.restart(0, as: service) }?.message ?? ""
        }
        #expect(await refusal(Tills.Shaped<Tills.Swapped, Tills.Receipt>()).contains("Command.book.account has moved"))
        #expect(
            await refusal(Tills.Shaped<Tills.First.Command, String>()).contains("Reply was an Int64, and is a String"))
        #expect(await refusal(Tills.Renamed()).contains("declare .renamed(\"accounts\", from: \"balances\")"))
        #expect(await thrown { try await cluster.start(0, Turnstile()) }?.message.contains("no typed service") == true)
        #expect(try await cluster.restart(0, as: Tills.First()).query(7) == 5)
    }

    @Test(arguments: [false, true]) func aNewMemberThatDoesNotFitEndsBeforeItsCommandsLeave(fromSnapshot: Bool)
        async throws
    {
        let cluster = TestCluster()
        let old = try await cluster.found(Tills.First())
        if fromSnapshot {
            for _ in 0..<12 { _ = try? await old[0].raw.submit([UInt8](repeating: 0, count: 1 << 20)) }
        }
        let new = try await cluster.replace(2, by: Tills.Shaped<Tills.Swapped, Tills.Receipt>())
        #expect(await thrown { try await new.submit(.book(cents: 500, account: 7, .eur)) } != nil)
        try await eventually { new.raw.failure != nil }
        #expect(new.raw.failure?.contains("Command.book.account has moved") == true)
        #expect(new.raw.failure?.contains("snapshot") == fromSnapshot)
        #expect(try await [old[0].query(7), old[0].query(500)] == [0, 0])
    }

    @Test func aNewMemberWithAnotherInitialStateEnds() async throws {
        let cluster = TestCluster()
        try await cluster.found(Tills.First())
        let new = try await cluster.replace(2, by: Tills.First(balances: [7: 1]))
        try await eventually { new.raw.failure != nil }
        #expect(new.raw.failure?.contains("initial state") == true)
    }

    @Test func aLogFromBeforeTheSchemaReplaysToTheSameState() async throws {
        let cluster = TestCluster()
        cluster.configuration.storedLevel = 12
        for id in 0..<3 { try await cluster.start(id, format: true, service: Tills.First()) }
        _ = try await cluster.replicas[0]!.submit(Wire().encode(Grown.Command.book(account: 7, cents: 100, .eur)))
        for command in additions {
            #expect(await thrown { try await cluster.replicas[0]!.submit(Wire().encode(command)) } != nil)
        }
        let early = await thrown { try await cluster.restart(0, as: Grown()) }
        #expect(early?.message.contains("adopted no schema yet") == true)

        cluster.configuration.storedLevel = nil
        for id in 0..<3 { try await cluster.restart(id, as: Tills.First()) }
        try await cluster.awaitEdition(1)
        // One remembers the first schema, and the other learns it only after those commands.
        let (restarted, joined) = (try await cluster.restart(1, as: Grown()), try await cluster.replace(2, by: Grown()))
        try await eventually { joined.raw.status.isReady && joined.raw.status.schemaEdition == 1 }
        #expect(try await [restarted.query(7), joined.query(7)] == [100, 100])
        try await cluster.restart(0, as: Grown())
        try await cluster.awaitEdition(2)
        try await joined.submit(.book(account: 7, cents: 1, .eur))
        for replica in [restarted, joined] {
            #expect(try await replica.events(after: nil).take(1).map(\.value.cents) == [1])
        }
    }

    @Test func aCaseIsRetiredFirstAndRemovedLater() async throws {
        typealias Without = Tills.Shaped<Tills.Removed, Tills.Receipt>
        let cluster = TestCluster(members: 1)
        try await cluster.found(Tills.First())[0].submit(.reset)
        #expect(
            await thrown { try await cluster.restart(0, as: Without()) }?.message.contains("still in force") == true)
        let retiring = try await cluster.restart(0, as: Tills.Shaped<Tills.Retiring, Tills.Receipt>())
        try await cluster.awaitEdition(2)
        #expect(await thrown { try await retiring.submit(.reset) }?.message.contains("has retired") == true)
        #expect(
            await thrown { try await retiring.raw.submit(Wire().encode(Tills.Retiring.reset)) }?.code
                == .invalidArgument)

        // The log still has the case, and the replica must not skip it.
        let early = try await reasonOfEnd { try await cluster.restart(0, as: Without()) }
        #expect(early.contains("valid command with Command.reset"))
        let forgetful = await thrown {
            try await cluster.restart(0, as: Tills.Shaped<Tills.Forgotten, Tills.Receipt>())
        }
        #expect(forgetful?.message.contains("Command.reset is no longer declared") == true)
        let again = try await cluster.restart(0, as: Tills.Shaped<Tills.Retiring, Tills.Receipt>())
        _ = try await again.query(7)
        _ = try await again.raw.snapshot()
        try await cluster.restart(0, as: Without())
        try await cluster.awaitEdition(3)
        let old = try await RemoteService<Tills.First>(cluster.settings(at: 0))
        try await old.submit(.book(account: 7, cents: 1, .eur))
        #expect(await thrown { try await old.submit(.reset) }?.message.contains("has retired") == true)
        #expect(
            await thrown { try await cluster.restart(0, as: Tills.First()) }?.message.contains("retired and removed")
                == true)
    }

    @Test func aCaseThatTheFirstSchemaRetiresWasValidBeforeIt() async throws {
        let cluster = TestCluster(members: 1)
        cluster.configuration.storedLevel = 12
        try await cluster.start(0, format: true, service: Tills.Counting<Tills.First.Command>()).submit(.reset)
        cluster.configuration.storedLevel = nil
        for _ in 0..<2 {
            #expect(try await cluster.restart(0, as: Tills.Counting<Tills.Retiring>()).query(0) == 1)
            try await cluster.awaitEdition(1)
        }
    }

    @Test func aFieldThatWasAlwaysThereIsNotTakenAsAddedBeforeTheFirstSchema() async throws {
        struct Plain { var memo: String? }
        struct Declared: Evolving {
            var memo: String?
            static var edits: [TypeEdit] { [.addedAsZero("memo")] }
        }
        let cluster = TestCluster(members: 1)
        cluster.configuration.storedLevel = 12
        try await cluster.start(0, format: true, service: Tills.Counting<Plain>()).submit(Plain(memo: "m"))
        let error = await thrown { try await cluster.restart(0, as: Tills.Counting<Declared>()) }
        #expect(error?.message.contains("was always there") == true)
    }

    @Test func aReplicaThatHasGuessedWaitsForAnotherMembersState() async throws {
        let cluster = TestCluster()
        cluster.configuration.storedLevel = 12
        for id in 0..<3 { try await cluster.start(id, format: true, service: Tills.First()) }
        _ = await thrown { try await cluster.replicas[2]!.submit(Wire().encode(additions[0])) }
        cluster.configuration.storedLevel = nil
        for id in 0..<3 { try await cluster.restart(id, as: Tills.First()) }
        try await cluster.awaitEdition(1)
        // The log says what was decided once a later batch is durable.
        _ = try await cluster.replicas[2]!.submit(Wire().encode(Tills.First.Command.reset))
        for id in 0..<3 { cluster.stop(id) }
        for file in ["schema", "service"] { unlink("\(cluster.directory)/2/\(file)") }
        let doubtful = try await cluster.start(2, service: Grown())
        for id in 0..<2 { try await cluster.start(id, service: Tills.First()) }
        try await eventually { doubtful.raw.status.isReady && doubtful.raw.status.schemaEdition == 1 }
        #expect(try await doubtful.query(7) == 0)
    }

    @Test func theRightProgramDoesNotKeepTheSnapshotOfARefusedOne() async throws {
        let cluster = TestCluster()
        cluster.configuration.storedLevel = 12
        for id in 0..<2 { try await cluster.start(id, format: true, service: Tills.First()) }
        let wrong = try await cluster.start(2, format: true, service: Tills.Shaped<Tills.Swapped, Tills.Receipt>())
        try await wrong.submit(.book(cents: 7, account: 500, .eur))
        _ = try await wrong.raw.snapshot()
        cluster.configuration.storedLevel = nil
        for id in 0..<2 { try await cluster.restart(id, as: Tills.First()) }
        let refused = try await reasonOfEnd {
            try await cluster.restart(2, as: Tills.Shaped<Tills.Swapped, Tills.Receipt>())
        }
        #expect(refused.contains("has moved"))
        let right = try await cluster.restart(2, as: Tills.First())
        try await eventually { (try? await right.query(7)) != nil }
        #expect(try await right.query(7) == 500)
    }

    @Test func aWitnessTakesAdditions() async throws {
        let cluster = TestCluster()
        let founder = try await cluster.found(Tills.First())[0].raw
        try await eventually { (try? await founder.addMember(address: "127.0.0.1", role: .witness)) == 3 }
        try await eventually { founder.configurationInForce.members.count == 4 }
        cluster.configuration = founder.configurationInForce
        cluster.replicas[3] = try await ServiceReplica(
            cluster.configuration, id: 3, dataDirectory: cluster.directory + "/3", joins: true, service: Tills.First()
        ).raw
        #expect(try await cluster.restart(3, as: Grown()).raw.failure == nil)
    }

    @Test func aProgramThatWasRefusedDoesNotKeepTheRightOneOut() async throws {
        let cluster = TestCluster()
        try await cluster.found(Grown())[0].submit(additions[1])
        cluster.stop(2)
        try FileManager.default.removeItem(atPath: cluster.directory + "/2")
        let stale = try await ServiceReplica(
            cluster.configuration, id: 2, dataDirectory: cluster.directory + "/2", joins: true,
            service: Tills.First(balances: [7: 1]))
        try await eventually { stale.raw.failure != nil }
        stale.raw.stop()
        #expect(try await cluster.start(2, service: Grown()).query(7) == 50)
    }

    @Test func aClusterFromABackupAdoptsItsOwnProgramsTypes() async throws {
        let cluster = TestCluster(members: 1)
        let (old, file) = (try await cluster.found(Tills.First())[0], cluster.directory + "/backup")
        let new = TestCluster(members: 1, clusterID: try await old.raw.backup(to: file).newClusterID)
        try FileManager.default.createDirectory(atPath: new.directory, withIntermediateDirectories: true)
        try await Replica.restore(new.configuration, id: 0, dataDirectory: new.directory + "/0", from: file)
        let restored = try await new.start(0, service: Grown())
        try await new.awaitEdition(2)
        #expect(try await restored.submit(additions[0]).balance == 50)
    }

    @Test func aNewVersionMayChangeItsRepliesAndThenRefusesOlderClients() async throws {
        struct Wordy: ReplicatedService, Sendable {
            var balances: [Int: Int] = [:]
            static var newestVersion: Int { 2 }
            mutating func execute(_ command: Tills.First.Command, in context: inout Context) -> String { "done" }
        }
        let cluster = TestCluster(members: 1)
        try await cluster.found(Tills.First())
        #expect(try await cluster.restart(0, as: Wordy()).submit(.reset) == "done")
        let settings = try cluster.settings(at: 0)
        #expect(
            await thrown { try await RemoteService<Tills.First>(settings) }?.message.contains("was a String")
                == true)
    }

    @Test func aVersionAndItsEventsBeginAtTheSameCommand() async throws {
        struct Second: ReplicatedService, Sendable {
            var balances: [Int: Int] = [:]
            static var newestVersion: Int { 2 }
            mutating func execute(_ command: Tills.First.Command, in context: inout Context) -> Tills.Receipt {
                if context.version >= 2 { context.emit(context.position) }
                return Tills.Receipt(balance: context.version)
            }
            func answer(_ account: Int) -> Int { 0 }
            typealias Event = OrderPosition
        }
        let cluster = TestCluster(members: 1)
        try await cluster.found(Tills.First())
        let new = try await cluster.restart(0, as: Second())
        var first = try await new.submitWithPosition(.reset)
        while first.reply.balance < 2 { first = try await new.submitWithPosition(.reset) }
        try await cluster.awaitEdition(2)
        try await new.submit(.reset)
        #expect(try await new.events(after: nil).take(1).map(\.value.slot) == [first.position.slot])
    }

    @Test func deletingTheRecordsAsAdvisedKeepsTheState() async throws {
        let cluster = TestCluster(members: 1)
        func forget() {
            cluster.stop(0)
            for file in ["schema", "service"] { unlink("\(cluster.directory)/0/\(file)") }
        }
        cluster.configuration.storedLevel = 12
        try await cluster.start(0, format: true, service: Tills.First()).submit(.book(account: 7, cents: 100, .eur))
        _ = await thrown { try await cluster.replicas[0]!.submit(Wire().encode(additions[0])) }
        cluster.configuration.storedLevel = nil
        let first = try await cluster.restart(0, as: Tills.First())
        try await cluster.awaitEdition(1)
        try await first.submit(.reset)
        forget()
        let wrong = try await reasonOfEnd { try await cluster.start(0, service: Grown()) }
        #expect(wrong.contains("delete the files schema and service"))
        forget()
        #expect(try await cluster.start(0, service: Tills.First()).query(7) == 100)
    }
}
extension String: Tills.Zero { static var zero: String { "" } }

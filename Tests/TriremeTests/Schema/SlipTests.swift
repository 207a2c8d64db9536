// Slips in a new release of a service. Each is refused with advice that works, and no earlier value changes its meaning.
import Foundation
import Testing
import Trireme
import TriremeClient

private enum Limits {
    struct Plain: Sendable { var balance = 0 }
    struct Undeclared: Sendable { var balance = 0, limit = 100 }
    struct Declared: Sendable, Evolving {
        var balance = 0, limit = 100
        static var edits: [TypeEdit] { [.addedAsZero("limit")] }
    }
    struct Nested<Account: Sendable>: ReplicatedService, Sendable {
        var accounts: [Int: Account] = [:]
        mutating func execute(_ account: Int, in context: inout Context) { accounts[account] = Plain() as? Account }
        func answer(_ account: Int) -> Int? { (accounts[account] as? Declared)?.limit }
    }
    struct Outer: ReplicatedService, Sendable {
        var accounts: [Int: Plain] = [:], limit = 100
        mutating func execute(_ account: Int, in context: inout Context) {}
        func answer(_ account: Int) -> Int? { limit }
    }
}

private protocol InCents: ReplicatedService, Sendable where Command == Int, Reply == Void, Query == Int, Answer == Int {
    var cents: Int { get set }
}
extension InCents {
    static var newestVersion: Int { 2 }
    static var oldestVersion: Int { 2 }
    mutating func execute(_ euros: Int, in context: inout Context) { cents += 100 * euros }
    func answer(_: Int) -> Int { cents }
}
private enum Purses {
    struct InEuros: ReplicatedService, Sendable {
        var euros = 0
        mutating func execute(_ amount: Int, in context: inout Context) { euros += amount }
        func answer(_: Int) -> Int { 100 * euros }
    }
    struct Migrating: InCents, MigratingService {
        var euros = 0, cents = 0
        static var migrations: [Int: StateMigration] { [2: { ($0.cents, $0.euros) = (100 * $0.euros, 0) }] }
    }
    struct Emptied: InCents, MigratingService {
        var euros = 0, cents = 0
        static var migrations: [Int: StateMigration] { [2: { _ in }] }
    }
    struct Forgetful: InCents { var euros = 0, cents = 0 }
    struct Unchanged: MigratingService, Sendable {
        var euros = 0
        static var newestVersion: Int { 2 }
        static var oldestVersion: Int { 2 }
        static var migrations: [Int: StateMigration] { [:] }
        static var formerProperties: [Int: [PartialKeyPath<Self>]] { [2: []] }
        mutating func execute(_ amount: Int, in context: inout Context) { euros += amount }
        func answer(_: Int) -> Int { 100 * euros }
    }
}

@Suite(.serialized, .timeLimit(.minutes(5))) struct SlipTests {
    private func reason(restoring file: String, as service: some ReplicatedService & Sendable) async throws -> String {
        var kept: TestCluster?
        defer { extendLifetime(kept) }
        return try await reasonOfEnd {
            let (cluster, replica) = try await TestCluster.restored(from: file, as: service)
            kept = cluster
            return replica
        }
    }

    @Test func aNewFieldIsZeroOnlyWhereThatIsDeclared() async throws {
        let cluster = TestCluster(members: 1)
        let (old, file) = (try await cluster.found(Limits.Nested<Limits.Plain>())[0], cluster.directory + "/backup")
        try await old.submit(7)
        _ = try await old.raw.backup(to: file).slot
        let slip = Limits.Nested<Limits.Undeclared>()
        #expect(try await reasonOfEnd { try await cluster.restart(0, as: slip) }.contains(#".addedAsZero("limit")"#))
        #expect(try await reason(restoring: file, as: slip).contains(#".addedAsZero("limit")"#))
        #expect(try await reason(restoring: file, as: Limits.Outer()).contains("Outer.limit, which would get zero"))
        #expect(try await cluster.restart(0, as: Limits.Nested<Limits.Declared>()).query(7) == 0)
    }

    @Test func aCommandsNewLabelsAndNestingAreRefused() async throws {
        struct Cents { var account: Int, cents: Int }
        struct Euros { var account: Int, euros: Int }
        struct Wrapped { var payment: Cents }
        struct Limited: Evolving {
            var account: Int, cents: Int, limit: Int? = 100
            static var edits: [TypeEdit] { [.added("limit")] }
        }
        struct Accepting: ReplicatedService {
            var count = 0
            static var acceptedChanges: Set<String> { ["Command.account", "Command.cents", "Command.payment"] }
            mutating func execute(_ command: Wrapped, in context: inout Context) { count += 1 }
            func answer(_ query: Int) -> Int { count }
        }
        let cluster = TestCluster(members: 1)
        try await cluster.found(Tills.Counting<Cents>())[0].submit(Cents(account: 1, cents: 5))
        let settings = try cluster.settings(at: 0)
        let client = await thrown { try await RemoteService<Tills.Counting<Euros>>(settings).query(0) }
        #expect(client?.message.contains("Command.euros has taken another field's place") == true)
        func reason<Command: Sendable>(_: Command.Type) async throws -> String {
            try await reasonOfEnd { try await cluster.restart(0, as: Tills.Counting<Command>()) }
        }
        #expect(try await reason(Euros.self).contains("declare it as .renamed"))
        #expect(try await reason(Wrapped.self).contains("clients in Python"))
        #expect(try await reason(Limited.self).contains(#".addedAsZero("limit")"#))
        #expect(try await cluster.restart(0, as: Accepting()).query(0) == 1)
    }

    @Test func aProgramWithoutItsMigrationRefusesTheOlderBackup() async throws {
        let cluster = TestCluster(members: 1)
        let (old, file) = (try await cluster.found(Purses.InEuros())[0], cluster.directory + "/backup")
        try await old.submit(5)
        _ = try await old.raw.backup(to: file).slot
        #expect(try await reason(restoring: file, as: Purses.Emptied()).contains("put the migration to version 2 back"))
        #expect(try await reason(restoring: file, as: Purses.Forgetful()).contains("formerProperties[2]"))
        let migrated = try await TestCluster.restored(from: file, as: Purses.Migrating())
        let unchanged = try await TestCluster.restored(from: file, as: Purses.Unchanged())
        defer { extendLifetime((migrated, unchanged)) }
        try await eventually { migrated.replica.raw.status.isReady && unchanged.replica.raw.status.isReady }
        #expect(try await [migrated.replica.query(0), unchanged.replica.query(0)] == [500, 500])
    }

    @Test func aMistypedHookIsRefusedAtTheStart() async throws {
        struct Mistyped: ReplicatedService {
            mutating func execute(_ command: Int, in context: inout Context) {}
            mutating func sessionEnded(_ session: UInt64, in context: inout Context) {}
        }
        struct WithHelper: ReplicatedService {
            mutating func execute(_ command: Int, in context: inout Context) {}
            mutating func sessionEnded(_ session: UInt64) {}
            mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, in context: inout Context) {
                sessionEnded(session)
            }
        }
        struct Strict: ReplicatedService {
            mutating func execute(_ command: Int, in context: inout Context) {}
            mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, in context: inout Context) {
                Issue.record("only a session's end may call the right hook")
            }
        }
        _ = try ServiceMachine(Strict())
        let cluster = TestCluster(members: 1)
        let error = await thrown { try await cluster.start(0, format: true, service: Mistyped()) }
        #expect(
            error?.message.contains("write mutating func sessionEnded(_ session: UInt64, reason: SessionEnd") == true)
        try await cluster.start(0, format: true, service: WithHelper()).submit(1)
    }

    @Test func positionsAndTokensRiseAcrossRestores() async throws {
        struct Tokens: ReplicatedService {
            mutating func execute(_: Int, in context: inout Context) -> FencingToken { context.token }
        }
        let cluster = TestCluster(members: 1)
        var (replica, kept) = (try await cluster.found(Tokens())[0], [cluster])
        for round in 0..<2 {
            let file = "\(cluster.directory)/backup\(round)"
            try await replica.submit(0)
            _ = try await replica.raw.backup(to: file).slot
            for _ in 0..<20 { try await replica.submit(0) }
            let (lost, position) = try await replica.submitWithPosition(0)
            let restored = try await TestCluster.restored(from: file, as: Tokens())
            (replica, kept) = (restored.replica, kept + [restored.cluster])
            let token = try await replica.submit(0)
            #expect(lost < token && lost.position < token.position)
            // The slots between the two clusters belong to neither, so a consumer still learns of its loss.
            #expect(
                await thrown { try await replica.raw.events(after: FeedPosition(position)).take(1) }?.code
                    == .wrongCluster)
        }
        extendLifetime(kept)
    }
}

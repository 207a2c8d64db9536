// The code of docs/coding/changes.md and new-versions.md.
import Foundation
import Testing
import Trireme

@Suite struct ChangeExamples {
    struct Ledger: ReplicatedService, Evolving {
        enum Command: Evolving {
            case deposit(account: Int, cents: Int, note: String?)
            case close(account: Int)

            static var edits: [TypeEdit] { [.added("deposit.note")] }
        }
        var accounts: [Int: Int] = [:]
        static var edits: [TypeEdit] { [.renamed("accounts", from: "balances")] }

        mutating func execute(_ command: Command, in context: inout Context) {}
    }
    struct Wallets: MigratingService {
        /// The balances under version 1. Version 2 keeps this empty.
        var euros: [Int: Int128] = [:]
        var cents: [Int: Int128] = [:]

        static var newestVersion: Int { 2 }
        static var migrations: [Int: StateMigration] {
            [2: { state in (state.cents, state.euros) = (state.euros.mapValues { $0 * 100 }, [:]) }]
        }
        static var formerProperties: [Int: [PartialKeyPath<Self>]] { [2: [\.euros]] }

        mutating func execute(_ deposit: (account: Int, euros: Int), in context: inout Context) {
            guard context.version >= 2 else {
                euros[deposit.account, default: 0] += Int128(deposit.euros)
                return
            }
            cents[deposit.account, default: 0] += Int128(deposit.euros) * 100
        }
        func answer(_ account: Int) -> Int128 { cents[account] ?? euros[account, default: 0] * 100 }
    }

    @Test func theWalletsKeepTheirBalance() throws {
        var machine = try ServiceMachine(Wallets(euros: [7: 3]))
        machine.migrateState(toVersion: 2)
        let migrated = machine.service
        #expect(migrated.answer(7) == 300 && migrated.euros.isEmpty)
    }

    private struct Released: ReplicatedService {
        enum Command { case deposit(account: Int, cents: Int) }
        var balances: [Int: Int] = [:]
        mutating func execute(_ command: Command, in context: inout Context) {}
    }

    @Test func theLedgerFollowsItsRelease() throws {
        let path = NSTemporaryDirectory() + "trireme-test-\(UUID().uuidString).json"
        try ServiceSchema(Released.self).json.write(toFile: path, atomically: true, encoding: .utf8)
        defer { unlink(path) }
        let released = try ServiceSchema(json: String(contentsOfFile: path, encoding: .utf8))
        try ServiceSchema(Ledger.self).check(after: released)
        #expect(throws: TriremeError.self) { try released.check(after: ServiceSchema(Ledger.self)) }
    }
}

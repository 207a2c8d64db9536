// The code of docs/coding/changes.md.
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

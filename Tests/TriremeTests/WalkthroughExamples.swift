// The code of docs/coding/payment.md and docs/coding/three-releases.md, which have it word for word (DocumentedCodeTests).
import Trireme
import TriremeClient

enum PaymentExample {
    struct Payments: ReplicatedService {
        enum Command { case pay(id: String, from: Int, to: Int, cents: Int) }
        enum Reply { case paid, declined }
        var balances = [7: 10_000]
        var outcomes = LargeDictionary<String, Reply>()

        mutating func execute(_ command: Command, in context: inout Context) -> Reply {
            switch command {
            case .pay(let id, let from, let to, let cents):
                if let earlier = outcomes[id] { return earlier }
                let outcome: Reply = cents > 0 && cents <= answer(from) ? .paid : .declined
                if outcome == .paid {
                    balances[from, default: 0] -= cents
                    balances[to, default: 0] += cents
                }
                outcomes[id] = outcome
                return outcome
            }
        }
        func answer(_ account: Int) -> Int { balances[account] ?? 0 }
    }

    struct Order { var id: String, customer: Int, cents: Int }
    protocol OrderDatabase {
        func pendingOrders() async throws -> [Order]
        func finish(_ order: Order, as outcome: Payments.Reply) async throws
    }

    static func settle(_ database: some OrderDatabase, at addresses: [String]) async throws {
        let payments = try await RemoteService<Payments>(RemoteSettings(addresses: addresses))
        for order in try await database.pendingOrders() {
            let outcome = try await payments.submit(.pay(id: order.id, from: order.customer, to: 8, cents: order.cents))
            try await database.finish(order, as: outcome)
        }
        await payments.close()
    }

    static func retry(at replica: ServiceReplica<Payments>) async throws {
        let session = try await replica.openSession()
        let request = try session.prepare(.pay(id: "order-1042", from: 7, to: 8, cents: 3_000))
        do {
            print(try await session.submit(prepared: request, timeout: .milliseconds(500)))
        } catch {
            guard error.code == .outcomeUnknown else { throw error }
            print(try await session.submit(prepared: request))
        }
    }
}

enum LedgerRelease1 {
    struct Ledger: ReplicatedService {
        enum Command { case deposit(account: Int, cents: Int) }
        var balances: [Int: Int128] = [:]

        mutating func execute(_ command: Command, in context: inout Context) {
            switch command {
            case .deposit(let account, let cents): balances[account, default: 0] += Int128(cents)
            }
        }
    }
}

enum LedgerRelease2 {
    struct Ledger: ReplicatedService, Evolving {
        enum Command: Evolving {
            case deposit(account: Int, cents: Int, note: String?)
            case close(account: Int)

            static var edits: [TypeEdit] { [.added("deposit.note")] }
        }
        var accounts: [Int: Int128] = [:]
        var lastNotes: [Int: String] = [:]
        static var edits: [TypeEdit] { [.renamed("accounts", from: "balances")] }

        mutating func execute(_ command: Command, in context: inout Context) {
            switch command {
            case .deposit(let account, let cents, let note):
                accounts[account, default: 0] += Int128(cents)
                if let note { lastNotes[account] = note }
            case .close(let account): (accounts[account], lastNotes[account]) = (nil, nil)
            }
        }
    }
}

enum LedgerRelease3 {
    struct Ledger: ReplicatedService, Evolving {
        typealias Command = LedgerRelease2.Ledger.Command
        var accounts: [Int: Int128] = [:]
        var lastNotes: [Int: String] = [:]
        static var edits: [TypeEdit] { LedgerRelease2.Ledger.edits }
        static var newestVersion: Int { 2 }

        mutating func execute(_ command: Command, in context: inout Context) {
            switch command {
            case .deposit(let account, let cents, let note):
                let fee: Int128 = context.version >= 2 ? 1 : 0
                accounts[account, default: 0] += Int128(cents) - fee
                if let note { lastNotes[account] = note }
            case .close(let account): (accounts[account], lastNotes[account]) = (nil, nil)
            }
        }
    }
}

// The code of docs/coding/transactions.md. DocumentedCodeTests compares the two, and the tests of hosts run it.
import TriremeShards

enum TransactionExamples {
    struct Bank: TransactionalService {
        struct Change { var account: Int, amount: Int }
        var balances: [Int: Int] = [:]

        static func key(of change: Change) -> ShardKey { ShardKey(change.account) }
        static func key(ofQuery account: Int) -> ShardKey { ShardKey(account) }

        func prepare(_ change: Change, in context: borrowing Context) -> Vote {
            let (balance, overflows) = answer(change.account).addingReportingOverflow(change.amount)
            return overflows || balance < 0 ? .no(answer(change.account)) : .yes(balance)
        }
        mutating func commit(_ change: Change, replies: [Int], in context: inout Context) {
            balances[change.account, default: 0] += change.amount
        }

        mutating func execute(_ change: Change, in context: inout Context) -> Int {
            if case .yes(let balance) = prepare(change, in: context) { balances[change.account] = balance }
            return answer(change.account)
        }
        func answer(_ account: Int) -> Int { balances[account] ?? 0 }
    }

    static func transfer(at host: ServiceHost<Bank>) async throws -> String {
        switch try await host.transact([.init(account: 7, amount: -30), .init(account: 8, amount: 30)]) {
        case .committed(let balances): return "account 7 has \(balances[0]), and account 8 has \(balances[1])"
        case .declined(let index, let balance): return "change \(index) does not fit a balance of \(balance)"
        }
    }

    static func backUp(_ host: ServiceHost<Bank>, to directory: String) async throws {
        try await host.backup(to: directory)
    }
}

extension TransactionExamples.Bank {
    func keys(ofTimer account: UInt64) -> [ShardKey]? { [ShardKey(account)] }
    func keys(ofSession session: UInt64) -> [ShardKey]? { [] }
}

// The ledger of Trireme's README, as it stands there.
import TriremeByzantine

/// Accounts with balances. The stored properties are the replicated state.
struct Ledger: ReplicatedService {
    enum Command { case book(account: Int, amount: Int) }
    enum Event { case overdrawn(account: Int) }
    var balances: [Int: Int] = [:]

    mutating func execute(_ command: Command, in context: inout Context) -> Int {
        switch command {
        case .book(let account, let amount):
            let (balance, overflows) = answer(account).addingReportingOverflow(amount)
            guard !overflows else { return answer(account) }
            balances[account] = balance
            if balance < 0 { context.emit(.overdrawn(account: account)) }
            return balance
        }
    }
    func answer(_ account: Int) -> Int { balances[account] ?? 0 }
}

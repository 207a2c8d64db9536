// The service of the transfers mix. Each account remembers who has written it, so that the order can be checked.
import TriremeConfiguration
import TriremeTyped

struct SimulatedBank: MovableService {
    struct Change {
        var account: Int
        var amount: Int
        var author: Int
        var onlyReads: Bool = false
    }
    struct Account: Equatable {
        var balance: Int = 100
        var authors: [Int] = []
        /// The time of its last write, and whether that was ever before the one before it.
        var writtenAt: UInt64 = 0
        var hasTimeFallen: Bool = false
        /// The first account takes two pieces.
        var padding: [UInt8] = []
    }
    static var numbers: Range<Int> { 0..<9 }

    var accounts: [Int: Account] = [:]

    static func key(of change: Change) -> ShardKey { ShardKey(change.account) }
    static func key(ofQuery account: Int) -> ShardKey { ShardKey(account) }

    static func isReadOnly(_ change: Change, version: Int) -> Bool { change.onlyReads }

    /// Replies and answers are the number of the account's earlier writes.
    func answer(_ account: Int) -> Int { accounts[account]?.authors.count ?? 0 }

    func prepare(_ change: Change, in context: borrowing Context) -> Vote {
        (accounts[change.account] ?? Account()).balance + change.amount < 0 ? .no(0) : .yes(answer(change.account))
    }
    mutating func commit(_ change: Change, replies: [Int], in context: inout Context) {
        if !change.onlyReads { _ = execute(change, in: &context) }
    }

    mutating func execute(_ change: Change, in context: inout Context) -> Int {
        var account =
            accounts[change.account]
            ?? Account(padding: .init(repeating: 7, count: change.account == 0 ? RangeMove.pieceBytes : 0))
        account.hasTimeFallen = account.hasTimeFallen || context.now < account.writtenAt
        (account.balance, account.writtenAt) = (account.balance + change.amount, context.now)
        account.authors.append(change.author)
        accounts[change.account] = account
        return account.authors.count - 1
    }

    func contents(of ranges: KeyRanges, in context: borrowing Context) -> [Int: Account] {
        accounts.filter { ranges.contains(ShardKey($0.key)) }
    }
    mutating func remove(_ ranges: KeyRanges) { accounts = accounts.filter { !ranges.contains(ShardKey($0.key)) } }
    mutating func insert(_ contents: [Int: Account]) { accounts.merge(contents) { _, new in new } }
}

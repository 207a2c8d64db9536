// The service of the transfers mix. Each account remembers who has written it, so that the order can be checked.
import TriremeConfiguration
import TriremeTyped

package struct SimulatedBank: StreamableService {
    package struct Change {
        var account: Int
        var amount: Int
        var author: Int
        var onlyReads: Bool = false
    }
    package struct Account: Equatable {
        var balance: Int = 100
        var authors: [Int] = []
        /// The time of its last write, and whether that was ever before the one before it.
        var writtenAt: UInt64 = 0
        var hasTimeFallen: Bool = false
        /// The first account takes two pieces.
        var padding: [UInt8] = []
    }
    // Its types have an encoding, which every run relies on.
    // swift-format-ignore: NeverUseForceTry
    package static let wires: ServiceWires<SimulatedBank> = try! ServiceWires()
    static var numbers: Range<Int> { 0..<9 }

    package var accounts: [Int: Account] = [:]

    package init() {}

    package static func key(of change: Change) -> ShardKey { ShardKey(change.account) }
    package static func key(ofQuery account: Int) -> ShardKey { ShardKey(account) }

    package static func isReadOnly(_ change: Change, version: Int) -> Bool { change.onlyReads }

    /// Replies and answers are the number of the account's earlier writes.
    package func answer(_ account: Int) -> Int { accounts[account]?.authors.count ?? 0 }

    package func prepare(_ change: Change, in context: borrowing Context) -> Vote {
        (accounts[change.account] ?? Account()).balance + change.amount < 0 ? .no(0) : .yes(answer(change.account))
    }
    package mutating func commit(_ change: Change, replies: [Int], in context: inout Context) {
        if !change.onlyReads { _ = execute(change, in: &context) }
    }

    package mutating func execute(_ change: Change, in context: inout Context) -> Int {
        var account =
            accounts[change.account]
            ?? Account(padding: .init(repeating: 7, count: change.account == 0 ? RangeMove.pieceBytes : 0))
        account.hasTimeFallen = account.hasTimeFallen || context.now < account.writtenAt
        (account.balance, account.writtenAt) = (account.balance + change.amount, context.now)
        account.authors.append(change.author)
        accounts[change.account] = account
        context.noteChange(to: UInt64(change.account), of: ShardKey(change.account))
        return account.authors.count - 1
    }

    package func contents(of ranges: KeyRanges, in context: borrowing Context) -> [Int: Account] {
        accounts.filter { ranges.contains(ShardKey($0.key)) }
    }
    package mutating func remove(_ ranges: KeyRanges) {
        accounts = accounts.filter { !ranges.contains(ShardKey($0.key)) }
    }
    package mutating func insert(_ contents: [Int: Account]) { accounts.merge(contents) { _, new in new } }

    package func parts(of ranges: KeyRanges, from first: UInt64, limit: Int) -> [UInt64] {
        Array(
            accounts.keys.map(UInt64.init).filter { $0 >= first && ranges.contains(ShardKey($0)) }.sorted().prefix(
                limit))
    }
    package func contents(ofParts parts: [UInt64], version: Int) -> [Int: Account] {
        accounts.filter { parts.contains(UInt64($0.key)) }
    }
    package mutating func remove(parts: [UInt64]) { for part in parts { accounts[Int(part)] = nil } }
}

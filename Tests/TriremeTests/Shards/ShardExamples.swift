// The code of docs/coding/sharding.md. DocumentedCodeTests compares the two, and ShardHostTests runs it.
import TriremeShards

enum ShardExamples {
    struct Bank: ShardedService {
        struct Deposit { var account: Int, amount: Int }
        typealias Event = Deposit
        var balances: [Int: Int] = [:]

        static func key(of deposit: Deposit) -> ShardKey { ShardKey(deposit.account) }
        static func key(ofQuery account: Int) -> ShardKey { ShardKey(account) }

        mutating func execute(_ deposit: Deposit, in context: inout Context) -> Int {
            if case (let sum, false) = answer(deposit.account).addingReportingOverflow(deposit.amount) {
                balances[deposit.account] = sum
                context.emit(deposit)
            }
            return answer(deposit.account)
        }
        func answer(_ account: Int) -> Int { balances[account] ?? 0 }
    }

    static func start(_ configuration: Configuration, id: Int, directory: String) async throws -> (
        ServiceHost<Bank>, [Int]
    ) {
        let host = try await ServiceHost(configuration, id: id, dataDirectory: directory, format: true) { _ in Bank() }
        let balance = try await host.submit(.init(account: 7, amount: 100))
        let other = try await host.query(8)
        return (host, [balance, other])
    }

    static func fold(_ host: ServiceHost<Bank>, positions: inout [Int: CommandPosition]) async throws -> Int {
        let view = try await host.view(7, atLeast: positions, strength: .local, into: 0) { $0 += $2 }
        positions = view.positions
        return view.value
    }

    struct Database {
        var storedCursor: String?
        let commit: (_ row: Bank.Deposit, _ cursor: String) async throws -> Void
        func commit(row: Bank.Deposit, cursor: String) async throws { try await commit(row, cursor) }
    }

    static func follow(_ host: ServiceHost<Bank>, into database: Database) async throws {
        let stored = try database.storedCursor.map(ShardCursor.init(stored:))
        var feed = host.events(of: [0, 1], after: stored).makeAsyncIterator()
        while let event = try await feed.next() {
            try await database.commit(row: event.value, cursor: feed.cursor.description)
        }
    }
}

// The code of docs/coding/moves.md.
import TriremeShards

private typealias Bank = TransactionExamples.Bank

extension Bank: MovableService {
    func contents(of ranges: KeyRanges, in context: borrowing Context) -> [Int: Int] {
        balances.filter { ranges.contains(ShardKey($0.key)) }
    }
    mutating func remove(_ ranges: KeyRanges) { balances = balances.filter { !ranges.contains(ShardKey($0.key)) } }
    mutating func insert(_ contents: [Int: Int]) { balances.merge(contents) { _, new in new } }
}

enum MoveExamples {
    static func grow(_ host: ServiceHost<TransactionExamples.Bank>, from configuration: Configuration) async throws {
        let grown = try configuration.addingShard(on: [0, 1, 2])
        try await host.raw.reload(grown, founding: 2)
    }

    static func balance(_ host: ServiceHost<TransactionExamples.Bank>) async throws {
        for move in try await host.presentMap().movesToBalance() {
            try await host.move(ranges: move.ranges.all, to: move.target)
        }
    }
}

/// Each order is a part, and all orders of a symbol share its range.
struct Exchange: TransactionalService, Sendable {
    struct Order { var id: UInt64, symbol: String, quantity: Int }
    enum Event: Equatable { case moved(RangeChange) }
    var orders: LargeSortedDictionary<UInt64, Order> = [:]

    static func key(of order: Order) -> ShardKey { ShardKey(text: order.symbol) }
    static func key(ofQuery symbol: String) -> ShardKey { ShardKey(text: symbol) }
    func answer(_ symbol: String) -> Int {
        orders.reduce(0) { $0 + ($1.value.symbol == symbol ? $1.value.quantity : 0) }
    }
    func prepare(_ order: Order, in context: borrowing Context) -> Vote { .yes(order.id) }
    mutating func commit(_ order: Order, replies: [UInt64], in context: inout Context) {
        _ = execute(order, in: &context)
    }

    mutating func execute(_ order: Order, in context: inout Context) -> UInt64 {
        orders[order.id] = order
        context.noteChange(to: order.id, of: ShardKey(text: order.symbol))
        return order.id
    }

    func contents(of ranges: KeyRanges, in context: borrowing Context) -> [Order] {
        contents(ofParts: parts(of: ranges, from: 0, limit: .max), version: context.version)
    }
    mutating func remove(_ ranges: KeyRanges) { remove(parts: parts(of: ranges, from: 0, limit: .max)) }
    mutating func insert(_ contents: [Order]) { for order in contents { orders[order.id] = order } }

    static func event(for change: RangeChange, version: Int) -> Event? { .moved(change) }
}

extension Exchange: StreamableService {
    func parts(of ranges: KeyRanges, from first: UInt64, limit: Int) -> [UInt64] {
        let own = orders.entries(from: first).lazy.filter { ranges.contains(ShardKey(text: $0.value.symbol)) }
        return Array(own.map(\.key).prefix(limit))
    }
    func contents(ofParts parts: [UInt64], version: Int) -> [Order] { parts.compactMap { orders[$0] } }
    mutating func remove(parts: [UInt64]) { for part in parts { orders[part] = nil } }
}

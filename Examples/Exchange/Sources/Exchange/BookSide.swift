// The resting orders of one symbol and side, by price and then by age.

struct BookSide {
    private struct Level {
        var price: UInt32
        var quantity: UInt64 = 0
        /// The oldest order comes first.
        var orders: [UInt64] = []
    }
    private let side: Side
    /// The best price comes last, where most changes happen.
    private var levels: [Level] = []

    init(_ side: Side) { self.side = side }

    var isEmpty: Bool { levels.isEmpty }
    var best: Quote? { levels.last.map { Quote(price: $0.price, quantity: $0.quantity) } }

    /// The next order to trade with one of the other side that has this limit.
    func first(within limit: UInt32) -> UInt64? {
        guard let level = levels.last, !isBetter(limit, than: level.price) else { return nil }
        return level.orders.first
    }

    mutating func add(_ order: UInt64, quantity: UInt32, at price: UInt32) {
        var place = levels.lastIndex { !isBetter($0.price, than: price) } ?? -1
        if place < 0 || levels[place].price != price {
            place += 1
            levels.insert(Level(price: price), at: place)
        }
        levels[place].quantity += UInt64(quantity)
        levels[place].orders.append(order)
    }

    mutating func reduce(_ order: UInt64, by quantity: UInt32, at price: UInt32, isGone: Bool) {
        guard let place = levels.lastIndex(where: { $0.price == price }) else { return }
        levels[place].quantity -= UInt64(quantity)
        if isGone, let age = levels[place].orders.firstIndex(of: order) { levels[place].orders.remove(at: age) }
        if levels[place].orders.isEmpty { levels.remove(at: place) }
    }

    private func isBetter(_ price: UInt32, than other: UInt32) -> Bool { side == .buy ? price > other : price < other }
}

// A matching engine with price and time priority. Each partition has the books of some symbols.
import Trireme

package struct Exchange: PartitionedService, TimedService, Sendable {
    private struct Resting {
        var order: Order
        var session: UInt64
    }
    private struct Book: Hashable {
        var symbol: UInt32
        var side: Side
    }
    private var books: [Book: BookSide] = [:]
    /// By number, which is also that of the order's timer.
    private var resting: [UInt64: Resting] = [:]
    private var lastNumber: UInt64 = 0

    package init() {}

    package static func partition(of command: Command) -> Int? {
        switch command {
        case .place(let order): Int(order.symbol)
        case .cancel(let id): Int(id.symbol)
        }
    }
    package static func partition(ofQuery query: Query) -> Int? {
        switch query {
        case .top(let symbol): Int(symbol)
        case .order(let id): Int(id.symbol)
        }
    }

    package mutating func execute(_ command: Command, in context: inout Context) -> Reply {
        // Without a session a retry would trade twice.
        guard let session = context.session else { return .needsSession }
        switch command {
        case .place(let order):
            return order.quantity > 0 ? place(order, for: session, in: &context) : .needsQuantity
        case .cancel(let id):
            guard find(id)?.session == session else { return .noSuchOrder }
            reduce(id.number, in: &context)
            context.emit(.cancelled(id))
            return .cancelled
        }
    }

    package mutating func fire(_ timer: UInt64, in context: inout Context) {
        if let id = reduce(timer, in: &context) { context.emit(.expired(id)) }
    }

    /// Cancel on disconnect.
    package mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, in context: inout Context) {
        // Sorted, because each process has its own order of a dictionary.
        for number in resting.filter({ $0.value.session == session }).keys.sorted() {
            if let id = reduce(number, in: &context) { context.emit(.cancelled(id)) }
        }
    }

    package func answer(_ query: Query) -> Answer {
        switch query {
        case .top(let symbol):
            .top(
                bid: books[Book(symbol: symbol, side: .buy)]?.best, ask: books[Book(symbol: symbol, side: .sell)]?.best)
        case .order(let id): .resting(quantity: find(id)?.order.quantity ?? 0)
        }
    }

    private func find(_ id: OrderID) -> Resting? {
        resting[id.number].flatMap { $0.order.symbol == id.symbol ? $0 : nil }
    }

    private mutating func place(_ order: Order, for session: UInt64, in context: inout Context) -> Reply {
        lastNumber += 1
        let id = OrderID(symbol: order.symbol, number: lastNumber)
        let opposite = Book(symbol: order.symbol, side: order.side == .buy ? .sell : .buy)
        var rest = order
        while rest.quantity > 0, let number = books[opposite]?.first(within: order.price),
            let maker = resting[number]?.order
        {
            let quantity = min(rest.quantity, maker.quantity)
            rest.quantity -= quantity
            reduce(number, by: quantity, in: &context)
            let makerID = OrderID(symbol: order.symbol, number: number)
            context.emit(.fill(Fill(maker: makerID, taker: id, price: maker.price, quantity: quantity)))
        }
        if rest.quantity > 0 {
            resting[id.number] = Resting(order: rest, session: session)
            books[Book(symbol: order.symbol, side: order.side), default: BookSide(order.side)]
                .add(id.number, quantity: rest.quantity, at: order.price)
            if let lifetime = order.lifetime { context.schedule(id.number, after: lifetime) }
        }
        return .accepted(id, filled: order.quantity - rest.quantity)
    }

    /// Takes some of a resting order out of its book, or all of it.
    @discardableResult
    private mutating func reduce(_ number: UInt64, by most: UInt32 = .max, in context: inout Context) -> OrderID? {
        guard let order = resting[number]?.order else { return nil }
        let (book, isGone) = (Book(symbol: order.symbol, side: order.side), most >= order.quantity)
        books[book]?.reduce(number, by: min(most, order.quantity), at: order.price, isGone: isGone)
        if isGone {
            resting[number] = nil
            context.cancel(number)
            if books[book]?.isEmpty == true { books[book] = nil }
        } else {
            resting[number]?.order.quantity -= most
        }
        return OrderID(symbol: order.symbol, number: number)
    }
}

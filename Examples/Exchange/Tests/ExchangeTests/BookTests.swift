// The book and the table of orders, beside a plain list. No cluster runs.
import Testing
import TriremeTesting

@testable import Exchange

@Test(arguments: [Side.buy, .sell]) func aBookAgreesWithAList(side: Side) throws {
    var random: SimulationRandom = SimulationRandom(seed: 1)
    var (book, resting): (Book, RestingOrders) = (Book(), RestingOrders())
    var (list, gone): ([RestingOrder], [OrderID]) = ([], [])
    let taker: Order = side == .buy ? Order(.sell, 1, of: 0, at: 0) : Order(.buy, 1, of: 0, at: .max)
    for step in 0..<4_000 {
        // The book grows and drains twice, and orders leave from any place in their queues.
        if step % 2_000 < 1_000, Bool.random(using: &random) {
            let order: RestingOrder = RestingOrder(
                id: OrderID(symbol: 0, number: resting.nextNumber()), session: 1, side: side,
                price: .random(in: 98...102, using: &random), quantity: .random(in: 1...2, using: &random))
            book.add(order, to: &resting)
            list.append(order)
        } else if let index = list.indices.randomElement(using: &random) {
            book.reduce(try #require(resting.find(list[index].id)), by: 1, in: &resting)
            list[index].quantity -= 1
            if list[index].quantity == 0 { gone.append(list.remove(at: index).id) }
        }
        let price: UInt32? = side == .buy ? list.map(\.price).max() : list.map(\.price).min()
        let queue: [RestingOrder] = list.filter { $0.price == price }
        let quantity: UInt64 = queue.reduce(0) { $0 + UInt64($1.quantity) }
        try #require((book.bids.best ?? book.asks.best) == price.map { Quote(price: $0, quantity: quantity) })
        try #require(book.match(for: taker) == queue.first?.id.number)
        try #require(resting.numbers(of: 1) == list.map(\.id.number))
        if let id = gone.randomElement(using: &random) { try #require(resting.find(id) == nil) }
    }
    #expect(book.isEmpty)
}

// The matching rules, in a simulated cluster whose members crash and lose messages.
import Testing
import TriremeTesting

@testable import Exchange

extension Exchange.Reply {
    fileprivate var id: OrderID {
        get throws { try #require({ if case .accepted(let id, _) = self { id } else { nil } }()) }
    }
}

private func randomOrder(using random: inout some RandomNumberGenerator) -> Order {
    Order(
        Bool.random(using: &random) ? .buy : .sell, .random(in: 1...9, using: &random),
        of: .random(in: 0...2, using: &random), at: .random(in: 98...102, using: &random),
        lifetime: Bool.random(using: &random) ? .milliseconds(20) : nil)
}

@Test func theBestPriceTradesFirstAndThenTheOldestOrder() throws {
    try simulate(Exchange.init, partitions: 2, seeds: 1...3) { cluster in
        let dear = try cluster.submit(.place(Order(.sell, 5, of: 1, at: 102))).id
        let old = try cluster.submit(.place(Order(.sell, 5, of: 1, at: 101))).id
        let young = try cluster.submit(.place(Order(.sell, 5, of: 1, at: 101))).id
        try cluster.submit(.place(Order(.sell, 5, of: 1, at: 103)))
        try cluster.kill(.sequencer)
        let taker = try cluster.submit(.place(Order(.buy, 17, of: 1, at: 102))).id
        let fills = [(old, 101), (young, 101), (dear, 102)].map {
            Fill(maker: $0, taker: taker, price: $1, quantity: 5)
        }
        #expect(cluster.events == fills.map { .fill($0) })
        #expect(try cluster.query(.order(taker)) == .resting(quantity: 2))
        guard case .top(let bid, let ask) = try cluster.query(.top(symbol: 1)) else { throw CancellationError() }
        #expect(bid?.price == 102 && ask?.price == 103)
    }
}

@Test func anOrderEndsWithItsLifetimeItsSessionOrItsOwnersWord() throws {
    try simulate(Exchange.init, partitions: 2, seeds: 1...3) { cluster in
        let trader = try cluster.openSession()
        let ids = try [Duration.seconds(60), nil, nil].map {
            try trader.submit(.place(Order(.buy, 1, of: 1, at: 100, lifetime: $0))).id
        }
        #expect(try cluster.submit(.cancel(ids[1])) == .noSuchOrder)
        #expect(try trader.submit(.cancel(ids[1])) == .cancelled)
        try cluster.advance(by: .seconds(61))
        try cluster.settle()
        try trader.close()
        #expect(try cluster.query(.top(symbol: 1)) == .top(bid: nil, ask: nil))
        #expect(cluster.events == [.cancelled(ids[1]), .expired(ids[0]), .cancelled(ids[2])])
    }
}

@Test func eachFillOfAReplyIsOneEvent() throws {
    try simulate(Exchange.init, partitions: 2, seeds: 1...10) { cluster in
        cluster.invariant("no book is crossed") { exchange in
            (UInt32(0)...2).allSatisfy { symbol in
                guard case .top(let bid?, let ask?) = exchange.answer(.top(symbol: symbol)) else { return true }
                return bid.price < ask.price
            }
        }
        var (replied, published) = ([OrderID: UInt32](), [OrderID: UInt32]())
        for _ in 0..<40 {
            let reply = try cluster.submit(.place(randomOrder(using: &cluster.random)))
            if case .accepted(let id, let filled) = reply, filled > 0 { replied[id] = filled }
        }
        for case .fill(let fill) in cluster.events { published[fill.taker, default: 0] += fill.quantity }
        #expect(!replied.isEmpty && published == replied)
    }
}

@Test func theExchangeIsDeterministic() throws {
    var random = SimulationRandom(seed: 1)
    let orders = (0..<60 as Range<UInt64>).map {
        DeterminismStep<Exchange.Command>.command(.place(randomOrder(using: &random)), session: 1 + $0 % 2)
    }
    try checkDeterminism(
        { _ in Exchange() }, partitions: 2, steps: orders + [.wait(.seconds(1)), .endSession(1), .endSession(2)])
}

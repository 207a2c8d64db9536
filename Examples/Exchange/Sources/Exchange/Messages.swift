// What goes into the exchange, and what comes out. Trireme encodes all of it.

package enum Side: Sendable { case buy, sell }

/// A limit order. What does not trade at once rests in the book.
package struct Order: Equatable, Sendable {
    package var side: Side
    package var quantity: UInt32
    package var symbol: UInt32
    package var price: UInt32
    /// How long it rests; `nil`: until it is cancelled, or its session ends.
    package var lifetime: Duration?

    package init(_ side: Side, _ quantity: UInt32, of symbol: UInt32, at price: UInt32, lifetime: Duration? = nil) {
        (self.side, self.quantity, self.symbol, self.price, self.lifetime) = (side, quantity, symbol, price, lifetime)
    }
}

/// The symbol leads to the partition, and the partition counts its orders.
package struct OrderID: Hashable, Sendable {
    package var symbol: UInt32
    package var number: UInt64
}

/// One trade, at the price of the order that rested.
package struct Fill: Hashable, Sendable {
    package var maker: OrderID
    package var taker: OrderID
    package var price: UInt32
    package var quantity: UInt32
}

/// The best price of one side, and how much rests there.
package struct Quote: Equatable, Sendable {
    package var price: UInt32
    package var quantity: UInt64
}

extension Exchange {
    package enum Command: Sendable {
        case place(Order)
        case cancel(OrderID)
    }
    package enum Reply: Equatable, Sendable {
        case accepted(OrderID, filled: UInt32)
        case cancelled
        case needsSession, needsQuantity, noSuchOrder
    }
    package enum Query: Sendable {
        case top(symbol: UInt32)
        case order(OrderID)
    }
    package enum Answer: Equatable, Sendable {
        case top(bid: Quote?, ask: Quote?)
        case resting(quantity: UInt32)
    }
    package enum Event: Hashable, Sendable {
        case fill(Fill)
        case cancelled(OrderID)
        case expired(OrderID)
    }
}

// `--payload orders`: the messages that a gateway sends to an exchange. The thread that makes the load.

/// Copies from a mebibyte of orders that were made at the start. Each pass adds to their ids and times, so both rise for ever.
///
/// An order has these fields, little-endian. The counter service takes the symbol as its key, and the price as its addend.
///
///     +0   u64  id                            +40  u64  id of the order to cancel or replace, or 0
///     +8   u64  nanoseconds since 1970        +48  4 letters: kind, side, type, time in force
///     +16  8 letters: symbol                  +52  4 letters: firm
///     +24  u64  price in 1/10,000             +56  u32  the client's own number for the message
///     +32  u32  quantity; +36  u32  account   +60  u32  shown quantity, or 0 for all of it
final class OrderSource: LoadSource {
    static let orderBytes: Int = 64
    private static let poolOrders: Int = 16_384

    let stride: Int
    private let pool: [UInt8]
    private let passNanoseconds: UInt64
    @exclusivity(unchecked) private var written: Int = 0

    /// - Parameter commandBytes: a multiple of ``orderBytes``. A longer command has several orders.
    init(lane: Int, commandBytes: Int) {
        stride = commandBytes
        var market = Market(lane: lane)
        let start = market.nanoseconds
        var words: [UInt64] = []
        for _ in 0..<Self.poolOrders { words += market.nextOrder().map(\.littleEndian) }
        pool = words.withUnsafeBytes { Array($0) }
        passNanoseconds = market.nanoseconds - start
    }

    func count(fitting bytes: Int) -> Int { bytes / stride }

    func fill(_ target: UnsafeMutableRawPointer, count: Int) -> Int {
        let (first, orders) = (written, count * stride / Self.orderBytes)
        pool.copyCyclically(from: first % Self.poolOrders * Self.orderBytes, count: count * stride, to: target)
        for index in 0..<orders {
            let order = target + index &* Self.orderBytes
            func add(_ amount: UInt64, at offset: Int) {
                let value = UInt64(littleEndian: order.loadUnaligned(fromByteOffset: offset, as: UInt64.self))
                order.storeBytes(
                    of: (value == 0 ? 0 : value &+ amount).littleEndian, toByteOffset: offset, as: UInt64.self)
            }
            let pass = UInt64(truncatingIfNeeded: (first &+ index) / Self.poolOrders)
            add(pass &* UInt64(Self.poolOrders), at: 0)
            add(pass &* passNanoseconds, at: 8)
            add(pass &* UInt64(Self.poolOrders), at: 40)
        }
        written += orders
        return count * stride
    }
}

/// Makes orders from a seed. A few symbols and accounts have much of the traffic. Cancels and replacements name a recent order.
private struct Market {
    private struct Order {
        var id: UInt64
        var symbol: Int
        var account: Int
        var isBuy: Bool
        var cents: UInt64
        var quantity: UInt64
    }
    private static let symbolCount: Int = 3_000
    private static let accountCount: Int = 500

    private(set) var nanoseconds: UInt64 = 1_767_277_800_000_000_000
    private var random: UInt64 = 0x2545_F491_4F6C_DD1D
    private var id: UInt64
    private var symbols: [(name: UInt64, cents: UInt64)] = []
    private var accounts: [(number: UInt64, firm: UInt64, messages: UInt64)] = []
    private var resting: [Order] = []

    /// All lanes trade the same symbols, with orders of their own.
    init(lane: Int) {
        id = UInt64(lane + 1) * 1_000_000_000_000_000
        for _ in 0..<Self.symbolCount {
            let symbol = (name: letters(3 + Int(below(2)), of: 8), cents: 200 + below(500) * below(100))
            symbols.append(symbol)
        }
        let firms = (0..<40).map { _ in letters(4, of: 4) }
        for _ in 0..<Self.accountCount {
            let account = (
                number: 100_000 + below(900_000), firm: firms[skewed(firms.count)], messages: below(1_000_000)
            )
            accounts.append(account)
        }
        random &*= UInt64(2 * lane + 3)
    }

    /// The eight words of a message: 55 % new orders, 35 % cancels and 10 % replacements.
    mutating func nextOrder() -> [UInt64] {
        id += 1
        nanoseconds += 50 + UInt64(skewed(20_000))
        let choice = resting.isEmpty ? 0 : below(100)
        let kind: Unicode.Scalar = choice < 55 ? "N" : choice < 90 ? "C" : "R"
        var order = kind == "N" ? newOrder() : resting.remove(at: resting.count - 1 - skewed(resting.count))
        let original = kind == "N" ? 0 : order.id
        order.id = id
        if kind != "C" { order.cents = price(of: order) }
        let isImmediate = kind == "N" && below(100) < 15
        if kind != "C", !isImmediate { resting.append(order) }
        accounts[order.account].messages += 1
        let account = accounts[order.account]
        let codes: [Unicode.Scalar] = [kind, order.isBuy ? "B" : "S", "L", isImmediate ? "I" : "D"]
        let flags: UInt64 = codes.reversed().reduce(0) { $0 << 8 | UInt64($1.value) }
        let shown: UInt64 = order.quantity >= 1_000 ? 100 : 0
        func word(_ low: UInt64, _ high: UInt64) -> UInt64 { low | high << 32 }
        return [
            id, nanoseconds, symbols[order.symbol].name, order.cents * 100, word(order.quantity, account.number),
            original, word(flags, account.firm), word(account.messages, shown),
        ]
    }

    private mutating func newOrder() -> Order {
        let quantity = below(100) < 25 ? 1 + below(99) : 100 * UInt64(1 + skewed(20))
        return Order(
            id: id, symbol: skewed(Self.symbolCount), account: skewed(Self.accountCount), isBuy: below(2) == 0,
            cents: 0,
            quantity: quantity)
    }

    /// The symbol's price walks by a cent at most, and the order stays a few cents on its own side.
    private mutating func price(of order: Order) -> UInt64 {
        let middle = max(100, symbols[order.symbol].cents + below(3) - 1)
        symbols[order.symbol].cents = middle
        let distance = UInt64(skewed(20))
        return order.isBuy ? middle - distance : middle + distance
    }

    private mutating func below(_ limit: UInt64) -> UInt64 {
        random = CounterLoad.next(random)
        return random.multipliedFullWidth(by: limit).high
    }
    /// The lowest 1 % of the numbers come a fifth of the time.
    private mutating func skewed(_ limit: Int) -> Int {
        let part = Double(below(1 << 30)) / Double(1 << 30)
        return Int(part * part * part * Double(limit))
    }
    /// Capital letters, and spaces after them.
    private mutating func letters(_ count: Int, of width: Int) -> UInt64 {
        var word: UInt64 = 0
        for place in 0..<width {
            let letter: UInt64 = place < count ? 65 + below(26) : 32
            word |= letter << UInt64(8 * place)
        }
        return word
    }
}

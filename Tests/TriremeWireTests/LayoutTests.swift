import Testing
import TriremeWire

/// Values in every layout that the compiler has. These tests fail if a new runtime stores values or metadata differently.
struct LayoutTests {
    /// The fast and the general path must agree on each value, and on seeded changes of its bytes.
    private func check<Value: Equatable>(_ values: [Value], at place: SourceLocation = #_sourceLocation) throws {
        let (wire, arrays, optionals) = (try Wire<Value>(), try Wire<[Value]>(), try Wire<[Value?]>())
        var random = Seeded(state: 1)
        var wrong: [String] = []
        for value in values {
            let bytes = wire.encode(value)
            if wire.value(fromUnaligned: bytes) != value { wrong.append("\(value) on the data path") }
            if try optionals.decode(optionals.encode([value, nil])) != [value, nil] {
                wrong.append("\(value) in an optional")
            }
            for changed in [bytes] + (0..<60).map({ _ in random.mutate(bytes) }) {
                let fast = wire.value(fromUnaligned: changed)
                if fast != (try? wire.decode(changed)) { wrong.append("decoding \(changed)") }
                guard let fast else { continue }
                if wire.encode(fast) != changed || arrays.encode([fast]) != [1, 0, 0, 0] + changed {
                    wrong.append("encoding \(changed)")
                }
            }
        }
        #expect(wrong.isEmpty, sourceLocation: place)
    }

    private struct Padded: Equatable {
        var a: UInt8 = 0xF1
        private var b: UInt64 = 0x0102_0304_0506_0708
        var c = true
        var d: UInt32 = 0xFFFF_FFFE
        var side = Side.sell
        var e: Int16 = -2
        var f = false
    }

    private struct Pair<First: Equatable, Second: Equatable>: Equatable {
        var first: First
        var second: Second
        struct Inner: Equatable { var value: Second }
    }

    private enum Either<Left: Equatable, Right: Equatable>: Equatable {
        case left(Left)
        case right(Right)
        case neither, other
    }

    @Test func structsWithPaddingAndNesting() throws {
        try check([Padded()])
        try check([Pair(first: Padded(), second: Pair(first: UInt8(3), second: Int128(-5)))])
        try check([Pair(first: Pair(first: UInt64.max, second: UInt8(1)), second: UInt8(2))])
        try check([Pair(first: true, second: UInt16(0xABCD))])
        try check([Pair<Int, String>.Inner(value: "a string that is too long to be stored inline")])
        try check([true, false])
    }

    @Test func enumsThatKeepTheirTagInSpareBits() throws {
        enum Flags: Equatable {
            case a(Bool)
            case b(Bool)
            case c(Side)
            case d, e
        }
        enum Padding: Equatable {
            case a(UInt8, UInt64)
            case b(UInt16, UInt64)
            case c(x: UInt8)
            case d
        }
        enum Nested: Equatable {
            case a(Flags)
            case b(Flags)
            case c(Side, Bool)
        }
        try check([Flags.a(true), .a(false), .b(true), .c(.sell), .c(.buy), .d, .e])
        try check([Padding.a(.max, .max), .b(.max, 1), .c(x: 9), .d])
        try check([Nested.a(.e), .b(.c(.sell)), .b(.b(true)), .c(.sell, true)])
    }

    @Test func enumsWithAnExtraTagOrNone() throws {
        enum Wide: Equatable {
            case a(UInt64)
            case b(Padded)
            case c(Int32, Int32)
            case d, e
        }
        enum One: Equatable {
            case a
            case b(Bool)
            case c
        }
        enum Only: Equatable { case a(UInt32) }
        enum Unit: Equatable { case a }
        enum Hollow: Equatable {
            case a(Never)
            case b(Unit)
            case c(UInt8)
            case d
        }
        try check([Wide.a(.max), .b(Padded()), .c(-1, 2), .d, .e])
        try check([One.a, .b(true), .b(false), .c])
        try check([Only.a(7)])
        try check([Pair(first: Unit.a, second: UInt8(1))])
        try check([Hollow.b(.a), .c(1), .d])
        try check(Side.allCases)
    }

    @Test func optionalsInEveryCombination() throws {
        struct Order: Equatable {
            var side = Side.sell
            var limit: UInt32?
            var lifetime: Duration?
            var isHidden = true
            var tier: UInt8?
            var pair: Pair<UInt8, UInt64>?
            var last: UInt16 = .max
        }
        enum Tagged: Equatable {
            case a(UInt64?)
            case b(UInt64?)
            case c(Int32?, Int32?)
            case d, e
        }
        let orders = (0..<16).map {
            Order(
                limit: $0 & 1 == 0 ? nil : .max, lifetime: $0 & 2 == 0 ? nil : .seconds(-1),
                tier: $0 & 4 == 0 ? nil : 1,
                pair: $0 & 8 == 0 ? nil : Pair(first: .max, second: .max))
        }
        try check(orders)
        try check(orders.flatMap { [Either<Order, Order>.left($0), .right($0)] } + [.neither, .other])
        try check([Tagged.a(nil), .a(0), .b(nil), .b(.max), .c(nil, 1), .c(1, nil), .c(nil, nil), .c(-1, -1), .d, .e])
        try check([UInt8?.none, 0, 1])
        try check([Int??.none, .some(nil), 1])
        try check([Padded?.none, Padded()])
        try check([Pair(first: Bool?.none, second: Int?.some(1)), Pair(first: false, second: nil)])
    }

    @Test func genericEnums() throws {
        try check([Either<UInt8, Padded>.left(1), .right(Padded()), .neither, .other])
        try check([Either<String, [Bool]>.left("x"), .right([true]), .neither, .other])
        try check([Either<Side?, Either<Bool, Int>>.left(nil), .left(.sell), .right(.other), .right(.right(-1))])
    }

    @Test func enumsWithReferencesAndBoxes() throws {
        enum Mixed: Equatable {
            case a([Int])
            case b([String])
            case c(UInt32)
            case d
            case e(Counted)
        }
        indirect enum Tree<Leaf: Equatable>: Equatable {
            case leaf(Leaf)
            case node(left: Tree, right: Tree)
            case wide(Int128)
            case none
        }
        try check([Mixed.a([1]), .b(["b"]), .c(.max), .d, .e(Counted(representation: 1)!)])
        try check([Tree.node(left: .leaf(UInt8(1)), right: .node(left: .none, right: .wide(-1)))])
    }

    @Test func aPayloadThatCannotBeCopiedAsBytes() throws {
        struct Cached: WireRepresentable, Equatable {
            weak var cache: Counted?
            var representation: Int
            init(representation: Int) { self.representation = representation }
        }
        try check([Either<Cached, String>.left(Cached(representation: 3)), .right("r"), .neither])
    }

    @Test func valuesThatAreTooLargeForTheFastPath() throws {
        typealias Four<Value: Equatable> = Pair<Pair<Value, Value>, Pair<Value, Value>>
        func four<Value>(_ value: Value) -> Four<Value> {
            Pair(first: Pair(first: value, second: value), second: Pair(first: value, second: value))
        }
        try check([Either<Four<Four<Four<Padded>>>, Int>.left(four(four(four(Padded())))), .right(1)])
        // 256 bytes in memory, and four times as many on the wire.
        try check([four(four(four(four(Side.sell))))])
    }
}

// Which values have a key that is slow to hash or to compare.
import Foundation
import Testing
import TriremeWire

struct KeyLimitTests {
    private struct Order: Evolving {
        var note = ""
        var labels: [String: String]?
        static var edits: [TypeEdit] { [.added("labels")] }
    }
    private struct Name: Hashable { var parts: [String?] }

    private func text(_ marks: Int, of mark: String = "\u{301}") -> String {
        "a" + String(repeating: mark, count: marks)
    }
    private func isSlow<Value>(_ value: Value) throws -> Bool {
        let wire = try Wire<Value>()
        return wire.encode(value).withUnsafeBytes(wire.brokenLimit) != nil
    }

    @Test(arguments: ["\u{301}", "\u{f73}", "\u{1d165}"]) func theLimitIs64Marks(mark: String) throws {
        for padding in [0, 1, 129, 130, 500].map({ String(repeating: "x", count: $0) }) {
            #expect(try !isSlow([padding + text(64, of: mark) + text(64, of: mark): 1]))
            #expect(try isSlow([padding + text(65, of: mark): 1]))
        }
    }

    @Test func everyKindOfKeyCounts() throws {
        let slow = text(65)
        var table = LargeDictionary<String, Int>()
        table[slow] = 1
        #expect(try isSlow(Set([Name(parts: [nil, slow])])) && isSlow(Set([Character(slow)])) && isSlow(table))
        #expect(try isSlow(slow...slow) && isSlow([1: [Set([slow])]]) && isSlow(Order(labels: [slow: ""])))
    }

    @Test func keysThatFoundationHashesAlikeCountTogether() throws {
        func data(_ count: Int, sharing bytes: Int) -> Set<Data> {
            Set((0..<count).map { Data(repeatElement(7, count: bytes) + [UInt8($0), 0]) })
        }
        func decimals(_ count: Int, from first: Int) -> Set<[Decimal]> {
            Set((0..<count).map { [Decimal(first + 10 * $0)] })
        }
        #expect(try isSlow(data(65, sharing: 80)) && !isSlow(data(64, sharing: 80)) && !isSlow(data(200, sharing: 79)))
        #expect(
            try isSlow(decimals(65, from: 1_000_000_000_000_001)) && !isSlow(decimals(64, from: 1_000_000_000_000_001)))
        #expect(try !isSlow(decimals(200, from: 100_000_000_000_001)) && !isSlow(Array(data(65, sharing: 80))))
        // The limits rest on this.
        #expect(Set(data(200, sharing: 79).map(\.hashValue)).count == 200)
        #expect(Set(decimals(200, from: 100_000_000_000_001).map(\.hashValue)).count == 200)
    }

    private indirect enum Everything {
        enum Plain { case a, b }
        struct Empty {}
        case all(
            Bool, Plain, Int8?, [Empty], [UInt16], [(UInt8, UInt32)], InlineArray<2, String>, Decimal, UUID,
            [Int: Data], Range<Int>, Order)
        case pair(Everything, Set<String>)
    }

    @Test func theWalkFindsAKeyBehindEveryKindOfValueAndSurvivesAnyBytes() throws {
        let all = Everything.all(
            true, .b, 1, [.init(), .init()], [1, 2], [(1, 2)], ["a", "é"], 1.5, UUID(), [1: Data([1])], 0..<4,
            Order(labels: ["": ""]))
        #expect(try isSlow(Everything.pair(all, [text(65)])) && !isSlow(Everything.pair(all, [text(64) + text(64)])))
        let wire = try Wire<Everything>()
        let bytes = wire.encode(.pair(all, [text(65)]))
        for number in 0..<2 * bytes.count {
            let (place, flip): (Int, UInt8) = (number / 2, number % 2 == 0 ? 1 : 0xFF)
            var changed = bytes
            changed[place] ^= flip
            let limit = changed.withUnsafeBytes(wire.brokenLimit)
            if case .pair(_, let keys)? = try? wire.decode(changed), keys == [text(65)] { #expect(limit == .marks) }
            _ = bytes.prefix(place).withUnsafeBytes(wire.brokenLimit)
        }
    }

    @Test func otherTextsAndBytesDoNotCount() throws {
        let slow = text(65)
        #expect(try !isSlow(slow) && !isSlow(["key": slow]) && !isSlow(Order(note: slow, labels: ["key": ""])))
        #expect(try !isSlow([String(repeating: "я", count: 500): 1]) && !isSlow(["key": Array(slow.utf8)]))
        #expect(try Wire<Set<String>>().decode(Wire<Set<String>>().encode([slow])) == [slow])
    }
}

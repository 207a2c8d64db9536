// `LargeDictionary` and `LargeSortedDictionary` beside a `Dictionary`.
import Testing
import TriremeStateMachine
import TriremeWire

@Suite struct LargeTableTests {
    /// The table grows to three levels and shrinks again, while copies of it live on.
    private func compare<Order: KeyOrder>(_: Order.Type, seed: UInt64) where Order.Key == String {
        var dice = Seeded(state: seed)
        var (table, model) = (LargeTable<Order, [Int]>(), [String: [Int]]())
        var copies = [(table, model)]
        for step in 0..<40_000 {
            let key = "a key that is not inline \(Int.random(in: 0..<3_000, using: &dice))"
            switch (Int.random(in: 0..<20, using: &dice), step / 10_000 % 2) {
            case (0, _): #expect(table[key] == model[key])
            case (1, _): _ = (table[key]?.append(step), model[key]?.append(step))
            case (2, 0): #expect(table.updateValue([step], forKey: key) == model.updateValue([step], forKey: key))
            case (_, 0): _ = (table[key, default: []].append(step), model[key, default: []].append(step))
            default: #expect(table.removeValue(forKey: key) == model.removeValue(forKey: key))
            }
            if step % 2_500 == 0 { copies.append((table, model)) }
        }
        for (table, model) in copies {
            let keys = Array(table.keys)
            #expect(table.count == model.count && table.allSatisfy { model[$0.key] == $0.value })
            #expect(table == LargeTable(model) && table.reversed().map(\.key) == keys.reversed())
            guard let place = keys.indices.randomElement(using: &dice) else { continue }
            var without = table
            without[keys[place]] = nil
            #expect(table.entries(from: keys[place]).map(\.key) == Array(keys[place...]))
            #expect(without.entries(from: keys[place]).map(\.key) == Array(keys[(place + 1)...]))
            #expect(table.entries(downFrom: keys[place]).map(\.key) == keys[...place].reversed())
            #expect(without.entries(downFrom: keys[place]).map(\.key) == keys[..<place].reversed())
        }
        table.removeAll { _ in true }
        #expect(table.isEmpty && table.first == nil && table.last == nil)
    }

    @Test(arguments: 1...2 as ClosedRange<UInt64>) func bothFormsBehaveLikeADictionary(seed: UInt64) {
        compare(HashOrder<String>.self, seed: seed)
        compare(AscendingOrder<String>.self, seed: seed)
    }

    @Test func theOrderNeverChanges() {
        let numbers = LargeDictionary(uniqueKeysWithValues: (0..<8).map { ($0, ()) })
        #expect(Array(numbers.keys) == [3, 5, 7, 4, 1, 2, 6, 0])
        let prices: LargeSortedDictionary<Double, Int> = [.nan: 0, 2: 1, -1: 2, .infinity: 3]
        #expect(Array(prices.values) == [2, 1, 3, 0] && prices[.nan] == 0)
    }

    @Test func keysThatAreEqualFindOneEntry() {
        struct Key: Hashable { var name: String, weight: Double }
        let table: LargeDictionary<Key, Int> = [Key(name: "caf\u{E9}", weight: 0): 1]
        #expect(table[Key(name: "cafe\u{301}", weight: -0.0)] == 1)
    }

    @Test func keysThatTieStayApart() {
        struct Bid: Comparable {
            var price: Int, id: Int
            static func < (a: Bid, b: Bid) -> Bool { a.price < b.price }
        }
        let bids = (0..<200).map { Bid(price: $0 % 2, id: $0) }
        let table = LargeSortedDictionary(uniqueKeysWithValues: bids.map { ($0, $0.id) })
        #expect(bids.allSatisfy { table[$0] == $0.id })
    }

    @Test func keysWithOneHashStayApart() {
        // The hash of such a number is its low half plus a mix of its high half.
        let rank = HashOrder<UInt128>.rank
        let keys = (1...200 as ClosedRange<UInt64>).map { high in
            var word = (high ^ high >> 30) &* 0xBF58_476D_1CE4_E5B9
            word = (word ^ word >> 27) &* 0x94D0_49BB_1331_11EB
            return UInt128(high) << 64 | UInt128(0 &- (word ^ word >> 31))
        }
        #expect(Set(keys.map(rank)).count == 1)
        let table = LargeDictionary(uniqueKeysWithValues: keys.map { ($0, $0) })
        #expect(keys.allSatisfy { table[$0] == $0 })
        #expect(table == LargeDictionary(uniqueKeysWithValues: keys.reversed().map { ($0, $0) }))
    }

    @Test func aValueChangesInPlaceAndLeavesWithItsEntry() {
        final class Box {}
        var table = LargeDictionary(uniqueKeysWithValues: (0..<100).map { ($0, Box()) })
        func isUnique(_ box: inout Box?) -> Bool { isKnownUniquelyReferenced(&box) }
        let wasUnique = isUnique(&table[7])
        weak let removed = table[8]
        table[8] = nil
        #expect(wasUnique && removed == nil)
    }

    @Test func itHasTheBytesAndTheDigestOfADictionary() throws {
        let plain = Dictionary(uniqueKeysWithValues: (0..<500).map { ("\($0)", $0) })
        let (hashed, sorted) = (LargeDictionary(plain), LargeSortedDictionary(plain))
        #expect(try Set([Wire().encode(plain), Wire().encode(hashed), Wire().encode(sorted)]).count == 1)
        #expect(try Set([Wire().digest(of: plain), Wire().digest(of: hashed), Wire().digest(of: sorted)]).count == 1)
        #expect(try Wire<LargeDictionary<String, Int>>().decode(Wire().encode(plain)) == hashed)
        #expect(hashed.filter { $0.value < 2 }.mapValues { -$0 } == ["0": 0, "1": -1])
        var merged = sorted.filter { $0.value == 1 }
        merged.merge(["1": 5, "2": 7], uniquingKeysWith: +)
        #expect("\(merged)" == #"["1": 6, "2": 7]"#)
    }
}

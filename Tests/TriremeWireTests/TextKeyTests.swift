// Sorted tables whose keys are one text in several spellings, under the former rule and the present one.
import Testing
import TriremeWire

struct TextKeyTests {
    private typealias Table = LargeSortedDictionary<String, Int>
    private struct Payee: Hashable, Comparable {
        var rank: Int, name: String
        static func < (a: Self, b: Self) -> Bool { (b.rank, a.name) < (a.rank, b.name) }
    }
    private let composed = "Nguy\u{1ec5}n Vi\u{1ec7}t", decomposed = "Nguye\u{302}\u{303}n Vie\u{323}\u{302}t"

    private func name(_ random: inout Seeded) -> String {
        let pieces = [
            "\u{1ec7}", "e\u{323}\u{302}", "e\u{302}\u{323}", "e", "a", "\u{d55c}", "\u{1112}\u{1161}\u{11ab}",
            "\u{378}",
        ]
        return (0...random.below(4)).map { _ in pieces[random.below(pieces.count)] }.joined()
    }

    private func actsAsADictionary<Key: Hashable & Comparable>(seed: UInt64, _ key: (inout Seeded) -> Key) throws
        -> [Key]
    {
        var (random, table, model) = (Seeded(state: seed), LargeSortedDictionary<Key, Int>(), [Key: Int]())
        for step in 0..<2_000 {
            let (key, value) = (key(&random), random.below(4) == 0 ? nil : step)
            try #require(table[key] == model[key], "seed \(seed), step \(step)")
            (table[key], model[key]) = (value, value)
        }
        #expect(try digest(table) == digest(model) && restore(snapshot(table), as: type(of: table)) == table)
        return Array(table.keys)
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>) func allSpellingsAreOneKey(seed: UInt64) throws {
        let names = try actsAsADictionary(seed: seed, name).map { Array($0.canonical.utf8) }
        #expect(names == names.sorted { $0.lexicographicallyPrecedes($1) })
        let ranks = try actsAsADictionary(seed: seed) { Payee(rank: $0.below(2), name: name(&$0)) }.map(\.rank)
        #expect(ranks == ranks.sorted(by: >))
    }

    @Test func marksThatSwiftLeavesUnsortedMakeNoDouble() {
        var table = LargeSortedDictionary<Payee, Int>()
        for name in [composed, composed + " An", decomposed] {
            table[Payee(rank: 0, name: "\u{f73}\u{f73} " + name), default: 0] += 1
        }
        #expect(Array(table.values) == [2, 1])
    }

    @Test func anInitialStateFollowsTheFormerRuleToo() {
        var table: Table = ["Zoe\u{308}": 0]
        TextKeyRule { _ in }.during { for name in [composed, composed + " An", decomposed] { table[name] = 1 } }
        #expect(table.count == 4)
    }

    @Test func aTypeThatTellsSpellingsApartKeepsThem() {
        struct Exact: Comparable {
            var text: String
            static func == (a: Self, b: Self) -> Bool { a.text.utf8.elementsEqual(b.text.utf8) }
            static func < (a: Self, b: Self) -> Bool { a.text.utf8.lexicographicallyPrecedes(b.text.utf8) }
        }
        let table: LargeSortedDictionary = [Exact(text: composed): 1, Exact(text: decomposed): 2]
        #expect(Array(table.values) == [2, 1])
    }

    @Test(arguments: [false, true]) func aStoredDoubleOpensAndIsTold(isFormer: Bool) throws {
        var (table, told) = (Table(), [String]())
        let rule = TextKeyRule { told.append($0) }
        rule.during {
            for (name, cents) in [(composed, 100), (composed + " An", 1), (decomposed, 50)] {
                table[name, default: 0] += cents
            }
            table[composed + " An"] = nil
        }
        try #require(table.count == 2, "earlier slots no longer replay as they did")
        rule.isFormer = isFormer
        var opened = try rule.during { try restore(snapshot(table), as: Table.self) }
        rule.isFormer = false
        #expect(
            try digest(opened) == digest(table) && opened[composed] == table[decomposed]
                && opened.values.sorted() == [50, 100])
        #expect(told.first?.contains(": 100") == true && told.first?.contains(": 50") == true)
        opened.mergeDoubles(+)
        #expect(opened == [composed: 150])
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>) func noEntryOfAFormerTableIsLost(seed: UInt64) throws {
        var (random, table, model) = (Seeded(state: seed), Table(), [String: Int]())
        let rule = TextKeyRule { _ in }
        rule.during {
            for _ in 0..<3_000 {
                let key = name(&random)
                table[key, default: 0] += 1
                model[key, default: 0] += 1
            }
        }
        // Another member has restarted before the rule changes.
        let other = try rule.during { try restore(snapshot(table), as: Table.self) }
        rule.isFormer = false
        try #require(
            table.count > model.count && table == other
                && Array(table.reversed().map(\.value).reversed()) == Array(table.values))
        #expect(
            try restore(snapshot(table), as: Table.self) == table
                && table.filter { _ in true }.mapValues(\.self) == table)
        for (key, sum) in model.sorted(by: { $0.key.canonical < $1.key.canonical }) {
            try #require(table.entries(from: key).prefix { $0.key == key }.map(\.value).reduce(0, +) == sum)
            var removed = 0
            while let value = table.removeValue(forKey: key) { removed += value }
            try #require(removed == sum)
        }
        #expect(table.isEmpty)
    }

    /// The releases hashed what Swift 6.3 gives, and stored tables depend on that.
    @Test func theCanonicalSpellingIsFrozen() throws {
        let texts = (UInt32(0)..<0x30000).compactMap(Unicode.Scalar.init).map { "e\u{301}\($0)\u{323}\($0)\($0)" }
        let found = try digest(texts.map(\.canonical))
        #expect(found == 5_558_200_670_688_893_011)
        #if compiler(>=6.3) && !compiler(>=6.4)
            #expect(try digest(texts.map(\._nfcCodeUnits)) == found)
        #endif
    }
}

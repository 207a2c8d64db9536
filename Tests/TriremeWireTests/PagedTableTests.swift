// A `LargeDictionary` that is large enough for pages, beside a simple model; and the digests that its rows cache.
import CAllocations
import Synchronization
import Testing
import TriremeStateMachine
import TriremeWire

private let step: UInt64 = 0x9E37_79B9_7F4A_7C15

private func mix(_ word: UInt64) -> UInt64 {
    var word = (word ^ word >> 30) &* 0xBF58_476D_1CE4_E5B9
    word = (word ^ word >> 27) &* 0x94D0_49BB_1331_11EB
    return word ^ word >> 31
}

private func unmix(_ word: UInt64) -> UInt64 {
    var word = (word ^ word >> 31 ^ word >> 62) &* 0x3196_42B2_D24D_8EC3
    word = (word ^ word >> 27 ^ word >> 54) &* 0x96DE_1B17_3F11_9089
    return word ^ word >> 30 ^ word >> 60
}

/// A client can choose a key for any hash.
private func key(hash: UInt64, high: UInt64 = 0) -> UInt128 {
    UInt128(high) << 64 | UInt128(unmix(hash) &- step &- mix(high))
}

/// The order of the first release with large tables: by the hash, and then by the key's bytes.
private func place(_ key: UInt128) -> (UInt64, UInt128) {
    (mix(UInt64(truncatingIfNeeded: key) &+ mix(UInt64(key >> 64)) &+ step), key.byteSwapped)
}

/// Counts how often a digest or a snapshot reads it.
private struct Watched: WireRepresentable {
    static let reads = Atomic(0)
    var number: Int

    var representation: Int {
        Self.reads.add(1, ordering: .relaxed)
        return number
    }
    init(representation: Int) { number = representation }
}

@Suite(.serialized) struct PagedTableTests {
    enum Keys: CaseIterable { case spread, neighbouringTags, sharedTags, extremeTags }

    private func keys(_ kind: Keys, _ dice: inout Seeded) -> [UInt128] {
        (0..<3_000 as Range<UInt64>).map { number in
            switch kind {
            case .spread: UInt128(number)
            case .neighbouringTags: key(hash: (0x1234_0000 + number) << 32)
            case .sharedTags:
                key(hash: mix(number % 1_500) & ~0xFFFF_FFFF | dice.next() % 2, high: number)
            case .extremeTags: key(hash: number % 2 == 0 ? number << 31 : ~(number / 2 << 32))
            }
        }
    }

    private func snapshot<Value>(of value: Value, isOrdered: Bool = false) throws -> [UInt8] {
        var (value, bytes) = (value, [UInt8]())
        try Wire<Value>().write(consuming: &value, isOrdered: isOrdered) {
            bytes += $0
            return true
        }
        return bytes
    }

    @Test(arguments: Keys.allCases) func mapValuesKeepsTheOrderAndLeaksNothing(with kind: Keys) throws {
        final class Box {}
        var dice = Seeded(state: 2)
        let all = Set(keys(kind, &dice))
        let table = LargeDictionary(uniqueKeysWithValues: all.shuffled(using: &dice).map { ($0, $0) })
        var calls = 0
        var mapped = table.mapValues { value in
            calls += 1
            return ["\(value)", "\(calls)"]
        }
        let expected = all.sorted { place($0) < place($1) }.enumerated().map { ($1, ["\($1)", "\($0 + 1)"]) }
        #expect(mapped.elementsEqual(expected) { $0 == $1 } && expected.allSatisfy { mapped[$0] == $1 })
        #expect(try Wire().digest(of: mapped) == Wire().digest(of: Dictionary(uniqueKeysWithValues: expected)))
        for key in all { mapped[key] = nil }
        #expect(mapped.isEmpty && all.allSatisfy { table[$0] == $0 })

        var box = Box()
        #expect(throws: CancellationError.self) {
            try table.mapValues { [box] value in
                guard value != expected[1_000].0 else { throw CancellationError() }
                return box
            }
        }
        let isUnique = isKnownUniquelyReferenced(&box)
        #expect(isUnique)
    }

    /// The table gets pages and loses them twice, while copies of it live on.
    @Test(arguments: Keys.allCases) func itBehavesLikeItsModel(with kind: Keys) throws {
        var dice = Seeded(state: 1)
        let keys = keys(kind, &dice)
        var (table, model) = (LargeDictionary<UInt128, String>(), [UInt128: String]())
        var copies = [(table, model)]
        for round in 0..<4 {
            for (step, key) in keys.shuffled(using: &dice).dropLast(40).enumerated() {
                let value = round % 2 == 0 ? "a value that is not inline \(step)" : nil
                (table[key], model[key]) = (value, value)
                let other = keys[Int(dice.next() % 3_000)]
                _ = (table[other]?.append("!"), model[other]?.append("!"))
                guard step % 740 == 739 else { continue }
                copies.append((table, model))
                #expect(try Wire().digest(of: table) == Wire().digest(of: model))
            }
        }
        for (table, model) in copies {
            let order = model.keys.map { ($0, place($0)) }.sorted { $0.1 < $1.1 }.map(\.0)
            #expect(Array(table.keys) == order && table.reversed().map(\.key) == order.reversed())
            #expect(table.count == model.count && keys.allSatisfy { table[$0] == model[$0] })
            for key in keys.shuffled(using: &dice).prefix(12) {
                let first = order.firstIndex { place($0) >= place(key) } ?? order.count
                let end = first + (model[key] == nil ? 0 : 1)
                #expect(table.entries(from: key).prefix(5).map(\.key) == Array(order[first...].prefix(5)))
                #expect(table.entries(downFrom: key).prefix(5).map(\.key) == order[..<end].suffix(5).reversed())
            }
            var reader = SnapshotReader(try snapshot(of: table))
            #expect(try Wire().read(from: &reader) == table)
        }
    }

    /// A table that comes in pieces sizes its index for spread keys, whatever keys come.
    @Test(arguments: Keys.allCases) func itLoadsInPieces(with kind: Keys) throws {
        var dice = Seeded(state: 1)
        let keys = Set(keys(kind, &dice) + (kind == .spread ? Array(0..<70_000) : []))
        let table = LargeDictionary(uniqueKeysWithValues: keys.map { ($0, UInt8(truncatingIfNeeded: $0)) })
        let (loader, bytes) = (StateLoader(try Wire<LargeDictionary<UInt128, UInt8>>()), try snapshot(of: table))
        var (start, end, loaded) = (0, 0, LargeDictionary<UInt128, UInt8>?.none)
        while end < bytes.count {
            end = min(end + 8_000, bytes.count)
            var reader = SnapshotReader(Array(bytes[start..<end]))
            loaded = try loader.take(from: &reader, isLast: end == bytes.count)
            start = end - reader.leftBytes
        }
        var restored = try #require(loaded)
        let order = Array(table.keys)
        #expect(Array(restored.keys) == order && keys.allSatisfy { restored[$0] == table[$0] })
        for key in order.dropFirst(200) { restored[key] = nil }
        #expect(Array(restored.keys) == Array(order.prefix(200)))
    }

    /// Few entries fill a page here, so the directory soon gets its second level.
    @Test func copiesAndDigestsOutliveTheDirectorysLevels() throws {
        typealias Wide = (InlineArray<127, Int>, Int)
        var (table, model) = (LargeDictionary<Int, Wide>(), [Int: Wide]())
        var copies: [(LargeDictionary<Int, Wide>, UInt64)] = []
        for (step, key) in (Array(0..<4_500) + Array(0..<4_400)).enumerated() {
            let value: Wide? = step < 4_500 ? (.init(repeating: 0), key) : nil
            (table[key], model[key]) = (value, value)
            guard step % 1_100 == 600 else { continue }
            copies.append((table, try Wire().digest(of: model)))
            #expect(try Wire().digest(of: table) == copies.last?.1)
        }
        for (table, digest) in copies {
            #expect(try Wire().digest(of: table) == digest && table.allSatisfy { $0.key == $0.value.1 })
        }
    }

    @Test func theUsualKeysHashAsTheirDigestsDo() throws {
        func check<Key: Hashable>(_ keys: Key...) throws {
            for key in keys { #expect(try HashOrder.rank(of: key) == Wire().digest(of: key)) }
        }
        try check(0, -7, Int.max)
        try check(UInt64.max, 5)
        try check(Int32(-7), .max)
        try check(UInt32.max)
        try check(Int128(-7), .max)
        try check(UInt128.max, 1 << 64)
        try check("", "a text of more than eight bytes", "caf\u{E9}")
    }

    @Test func rowsWithFewWideOrSetFieldsHaveTheDigestOfADictionary() throws {
        struct Amounts { var rare: UInt64, wide: Int128 }
        var entries: [(Int, Amounts)] = (0..<2_000).map { ($0, Amounts(rare: 0, wide: 0)) }
        (entries[300].1.rare, entries[900].1.wide, entries[1_999].1.wide) = (7, 5, Int128.min)
        #expect(
            try Wire().digest(of: LargeDictionary(uniqueKeysWithValues: entries))
                == Wire().digest(of: Dictionary(uniqueKeysWithValues: entries)))
    }

    /// Its directory grows a second level, and loses it again.
    @Test func removalsReleaseTheirValues() {
        final class Box {}
        var table = LargeDictionary(uniqueKeysWithValues: (0..<17_000).map { ($0, Box()) })
        weak let (removed, kept) = (table[8], table[16_999])
        for key in 0..<16_400 { table[key] = nil }
        #expect(removed == nil && kept != nil && table.keys.sorted() == Array(16_400..<17_000))
        table[16_999] = nil
        #expect(kept == nil)
    }

    /// It runs in a process of its own, since other tests allocate too.
    @Test func removalsGiveTheMemoryBack() async {
        await #expect(processExitsWith: .success) {
            func bytes() -> (full: Int, left: Int) {
                let before = Int(trm_heap_bytes())
                var table = LargeDictionary(uniqueKeysWithValues: (0..<40_000).lazy.map { ($0, $0) })
                let full = Int(trm_heap_bytes()) - before
                for key in 0..<40_000 where key % 10 != 0 { table[key] = nil }
                return withExtendedLifetime(table) { (full, Int(trm_heap_bytes()) - before) }
            }
            // The first run fills the caches of the runtime and of the allocator.
            _ = bytes()
            let (full, left) = bytes()
            #expect(full < 40 * 40_000 && left <= full / 5)
        }
    }

    @Test func anEarlierReleaseGetsTheTablesOrder() throws {
        let table = LargeDictionary(uniqueKeysWithValues: (0..<2_000).map { ($0, ()) })
        func stored(_ bytes: [UInt8]) -> [Int] {
            bytes.suffix(16_000).withUnsafeBytes { bytes in
                (0..<2_000).map { bytes.loadUnaligned(fromByteOffset: 8 * $0, as: Int.self) }
            }
        }
        #expect(try stored(snapshot(of: table, isOrdered: true)) == Array(table.keys))
        #expect(try stored(snapshot(of: table)).suffix(1_000) == Array(1_000..<2_000).suffix(1_000))
    }

    private func digestsOnlyWhatHasChanged<Order: KeyOrder>(_: Order.Type) throws where Order.Key == Int {
        var model = Dictionary(uniqueKeysWithValues: (0..<5_000).map { ($0, $0) })
        var table = LargeTable<Order, Watched>(
            uniqueKeysWithValues: (0..<5_000).map { ($0, .init(representation: $0)) })
        let (copy, before) = (table, try Wire().digest(of: table))
        (table[7], table[4_000], table[5_000]) = (.init(representation: 1), nil, .init(representation: 2))
        (model[7], model[4_000], model[5_000]) = (1, nil, 2)
        Watched.reads.store(0, ordering: .relaxed)
        #expect(try Wire().digest(of: table) == Wire().digest(of: model) && Wire().digest(of: copy) == before)
        #expect((1...512).contains(Watched.reads.load(ordering: .relaxed)))
    }

    @Test func aDigestReadsOnlyWhatHasChanged() throws {
        try digestsOnlyWhatHasChanged(HashOrder<Int>.self)
        try digestsOnlyWhatHasChanged(AscendingOrder<Int>.self)
    }

    @Test func aValueWithAClassIsReadEachTime() throws {
        final class Shared: WireRepresentable {
            var representation: Int
            init(representation: Int) { self.representation = representation }
        }
        let table: LargeDictionary = [1: Shared(representation: 1)]
        let before = try Wire().digest(of: table)
        table[1]?.representation = 2
        #expect(try Wire().digest(of: table) != before)
    }

    @Test(arguments: 0..<3) func aSnapshotFindsABitThatHasFlippedUnderACachedDigest(way: Int) throws {
        var table = LargeDictionary(uniqueKeysWithValues: (0..<2_000).map { ($0, $0) })
        let value = withUnsafeMutablePointer(to: &table[1_500, default: 0]) { $0 }
        let before = try Wire().digest(of: table)
        value.pointee ^= 4
        #expect(try Wire().digest(of: table) == before)
        let error = #expect(throws: WireError.self) {
            var writer = SnapshotWriter()
            if way == 2 {
                try Wire().write(table, to: &writer)
            } else {
                _ = try snapshot(of: table, isOrdered: way == 1)
            }
        }
        #expect(error?.description.contains("has changed in memory without a command") == true)
        #expect(try Wire().digest(of: table) != before, "the replicas now find the difference")
    }

    @Test func damageInOneTableHidesNoneInAnother() throws {
        let tables = try (0..<2).map { _ in
            var table = LargeDictionary(uniqueKeysWithValues: (0..<2_000).map { ($0, $0) })
            let value = withUnsafeMutablePointer(to: &table[1_500, default: 0]) { $0 }
            _ = try Wire().digest(of: table)
            value.pointee ^= 4
            return table
        }
        for table in tables { #expect(throws: WireError.self) { try snapshot(of: table) } }
        #expect(try !snapshot(of: tables[0]).isEmpty, "the damage fails only one snapshot")
    }

    @Test func aSnapshotWithOneKeyTwiceIsRefused() throws {
        var bytes = try snapshot(of: LargeDictionary(uniqueKeysWithValues: (0..<2_000).map { ($0, ()) }))
        bytes.replaceSubrange((bytes.count - 8)..., with: bytes.dropLast(800).suffix(8))
        var reader = SnapshotReader(bytes)
        #expect(throws: WireError.self) { try Wire<LargeDictionary<Int, Void>>().read(from: &reader) }
    }
}

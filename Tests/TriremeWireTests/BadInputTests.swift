import Testing
import TriremeWire

struct BadInputTests {
    private func refusal<Value>(_ type: Value.Type, _ digits: String) throws -> String {
        let wire = try Wire<Value>()
        return wire.value(fromUnaligned: hex(digits)) == nil ? failure { try wire.decode(hex(digits)) } : "accepted"
    }

    @Test func anErrorNamesTheFieldTheByteAndTheReason() throws {
        struct Line { var a: UInt8, b: UInt8, on: Bool }
        enum Command { case a(lines: [Line]) }
        #expect(
            try refusal(Command.self, "2c290ce4 02000000 010101 010102")
                == "Command.a.lines[1].on does not decode at byte 13 of 14: the byte is 2, and must be 0 or 1")
        #expect(
            try refusal(Line.self, "01") == "Line.b does not decode at byte 0 of 1: the bytes end before the value does"
        )
        #expect(
            try refusal(Line.self, "01010100") == "Line does not decode at byte 3 of 4: 1 more byte follows the value")
        #expect(
            try refusal(Command.self, "78563412")
                == "Command does not decode at byte 0 of 4: no case has the hash 0x12345678")
    }

    @Test func bytesThatAreNotAValueAreRefused() throws {
        let reasons = [
            (try refusal(UInt16.self, "010203"), "1 more byte"), (try refusal(Void.self, ""), "the bytes end"),
            (try refusal(Void.self, "01"), "must be 0"), (try refusal(UInt8?.self, "0200"), "0 or 1"),
            (try refusal(Side.self, "00000000"), "no case"), (try refusal(Never.self, "00000000"), "no case"),
            (try refusal(String.self, "02000000 c328"), "not UTF-8"),
            (try refusal(String.self, "03000000 eda080"), "not UTF-8"),
            (try refusal(Character.self, "02000000 6162"), "one character"),
            (try refusal(Character.self, "00000000"), "one character"),
            (try refusal(Range<UInt8>.self, "0201"), "refuses"), (try refusal(Counted.self, "ff"), "refuses"),
            (try refusal(ClosedRange<Float>.self, "0000c07f 0000c07f"), "refuses"),
            (try refusal([Void].self, "ffffffff 00"), "the count is 4294967295"),
            (try refusal([UInt16].self, "02000000 010203"), "the count is 2"),
        ]
        #expect(reasons.filter { !$0.0.contains($0.1) }.map(\.0) == [])
    }

    @Test func keysThatAreEqualAreRefusedWhateverTheirBytes() throws {
        struct Key: Hashable {
            var id: UInt8, note: UInt8
            static func == (a: Key, b: Key) -> Bool { a.id == b.id }
            func hash(into hasher: inout Hasher) { hasher.combine(id) }
        }
        let reasons = [
            try refusal([UInt8: Bool].self, "02000000 0100 0101"), try refusal(Set<Key>.self, "02000000 0101 0102"),
            try refusal(Set<Float>.self, "02000000 00000000 00000080"),
            try refusal(Set<String>.self, "02000000 02000000c3a9 0300000065cc81"),
        ]
        #expect(reasons.filter { !$0.hasSuffix("two keys are equal") } == [])
    }

    @Test func aSnapshotRestoresACharacterThatIsTwo() throws {
        // What Character("ß".uppercased()) gives in a release build.
        let stored = try snapshot(unsafeBitCast("SS", to: Character.self))
        #expect(String(try restore(stored, as: Character.self)) == "SS")
    }

    @Test func aNaNIsAKeyOnlyInASnapshot() throws {
        #expect(try refusal(Set<Float>.self, "01000000 0000c07f").contains("not equal to itself"))
        #expect(try refusal([Float: Bool].self, "01000000 0000c07f 00").contains("not equal to itself"))
        #expect(try restore(snapshot([Double.nan: 1]), as: [Double: Int].self).count == 1)
    }

    @Test func nestedCountsCannotClaimTheSameBytes() throws {
        struct Tree { var children: [Tree] }
        // Each count alone fits the bytes that follow it.
        #expect(try refusal(Tree.self, "03000000 02000000 01000000 00000000").contains("byte 4 of 16: the count is 2"))
    }

    private struct Everything: Equatable {
        enum Item: Equatable {
            case plain(Int16, Bool, Side)
            case held(Counted, String)
            case table([Counted: Item], Set<Counted>)
            case list([Item], ContiguousArray<Counted>)
            indirect case boxed(Counted, Item?)
        }
        var first: Counted
        var items: [Item]
        var range: Range<UInt8>
        var last: Counted?

        init(_ random: inout Seeded) {
            func counted() -> Counted { Counted(representation: UInt8(random.below(4)))! }
            func item(_ depth: Int) -> Item {
                switch random.below(depth < 3 ? 5 : 2) {
                case 0: .plain(Int16(truncatingIfNeeded: random.next()), random.below(2) == 0, .sell)
                case 1: .held(counted(), String(repeating: "é", count: random.below(12)))
                case 2: .table(Dictionary(items(depth).map { (counted(), $0) }) { $1 }, [counted(), counted()])
                case 3: .list(items(depth), [counted(), counted()])
                default: .boxed(counted(), items(depth).first)
                }
            }
            func items(_ depth: Int) -> [Item] { (0..<random.below(4)).map { _ in item(depth + 1) } }
            (first, self.items, range, last) = (counted(), items(0) + [item(0)], 1..<9, counted())
        }
    }

    private func expectNoLeak(_ body: () throws -> Void) throws {
        let census = Counted.Census()
        try Counted.$census.withValue(census, operation: body)
        let alive = census.alive.load(ordering: .relaxed)
        #expect(alive == 0)
    }

    @Test func seededValuesSurviveAndTheirChangedBytesNeitherTrapNorLeak() throws {
        let wire = try Wire<Everything>()
        var accepted = 0
        try expectNoLeak {
            for seed in 0..<60 as Range<UInt64> {
                var random = Seeded(state: seed)
                let value = Everything(&random)
                let bytes = wire.encode(value)
                let copies = [try wire.decode(bytes), try restore(snapshot(value), as: Everything.self)]
                #expect(copies == [value, value], "seed \(seed)")
                for _ in 0..<100 {
                    guard let changed = try? wire.decode(random.mutate(bytes)) else { continue }
                    accepted += 1
                    #expect(wire.value(fromUnaligned: wire.encode(changed)) == changed, "seed \(seed)")
                }
            }
        }
        #expect((100..<3000).contains(accepted))
    }

    @Test func aChangedSnapshotNeitherTrapsNorLeaks() throws {
        typealias Old = (state: Everything, gone: Int, pair: InlineArray<2, Counted>)
        typealias New = (pair: InlineArray<2, Counted>, added: String, state: Everything)
        try expectNoLeak {
            var random = Seeded(state: 7)
            let counted = Counted(representation: 1)!
            let bytes = try snapshot((Everything(&random), 0, [counted, counted]) as Old)
            _ = try restore(bytes, as: New.self)
            for _ in 0..<500 {
                _ = try? restore(random.mutate(bytes), as: Old.self)
                _ = try? restore(random.mutate(bytes), as: New.self)
            }
        }
    }
}

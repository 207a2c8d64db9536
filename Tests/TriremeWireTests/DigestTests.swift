import Testing
import TriremeStateMachine
import TriremeWire

struct DigestTests {
    private func expectDistinct<Value>(_ values: [Value], at place: SourceLocation = #_sourceLocation) throws {
        #expect(try Set(values.map(digest)).count == values.count, sourceLocation: place)
    }

    /// Members of different releases compare digests, so this number may never change.
    @Test func theDigestIsTheSameInEveryProcessAndRelease() throws {
        enum Item {
            case a(Int8, Float)
            case b
        }
        let value = (
            table: ["one": Item.a(-1, 2), "a longer key": .b], set: Set(1...9), list: [Side.sell, nil],
            bytes: Array(UInt8(1)...11), wide: Int128(-2), on: true, letter: Character("x"),
            pair: [0, 1] as InlineArray<2, UInt16>
        )
        #expect(try digest(value) == 0x09C1_4EDD_9F87_995D)
    }

    @Test func swappedAndMovedValuesAreNoticed() throws {
        try expectDistinct([(1, 2), (2, 1), (0, 3), (3, 0), (0, 0), (.min, 0), (0, .min)] as [(Int, Int)])
        try expectDistinct([((1, 2), (3, 4)), ((1, 4), (3, 2)), ((3, 4), (1, 2))])
        try expectDistinct([[1: 2, 3: 4], [1: 4, 3: 2], [2: 1, 4: 3], [0: 0], [1: 0], [0: 1], [:]])
        try expectDistinct([[], [0], [0, 0], [1, 2], [2, 1]])
        try expectDistinct([[], [0], [1, 4], [2, 3]] as [Set<Int>])
        try expectDistinct([[[1], []], [[], [1]], [[1]]])
        try expectDistinct(["", "\0", "ab", "ba", "12345678abcdefgh", "abcdefgh12345678", "12345678abcdefgh\0"])
        try expectDistinct([nil, .some(nil), 0, 1] as [Int??])
        try expectDistinct([0.0, -0.0, .nan])
        try expectDistinct([1, 1 << 64, 0] as [UInt128])
        try expectDistinct([[0, 1], [1, 0], [0, 0]] as [InlineArray<2, Int>])
        enum Item {
            case a(Int)
            case b(Int)
            case c, d
        }
        try expectDistinct([Item.a(0), .a(1), .b(0), .b(1), .c, .d])
    }

    @Test func historyAndTheSignOfANaNAreIgnored() throws {
        var roomy = [Int: Int](minimumCapacity: 1000)
        for key in (0..<50).reversed() { roomy[key] = key }
        #expect(try digest(roomy) == digest(Dictionary(uniqueKeysWithValues: zip(0..<50, 0...))))
        #expect(try digest((Double.nan, Float.nan)) == digest((-Double.nan, -Float.nan)))
        var (direct, moved) = (Timers(), Timers())
        for (id, time) in [(1, 5), (2, 9), (2, 6)] as [(UInt64, UInt64)] { moved.set(id, at: time) }
        for (id, time) in [(2, 6), (1, 5)] as [(UInt64, UInt64)] { direct.set(id, at: time) }
        #expect(try digest(direct) == digest(moved))
    }

    @Test func aPayloadInOneCaseDoesNotChangeTheOthers() throws {
        enum Later {
            case sell, buy
            case other(Int)
        }
        #expect(try digest(Side.sell) == digest(Later.sell))
    }
}

import Foundation
import Testing
import TriremeStateMachine
import TriremeWire

/// One example for every rule in docs/reference/encoding.md. Logs hold these bytes, so no expectation here may ever change.
struct FormatTests {
    private func check<Value>(_ value: Value, _ digits: String, at place: SourceLocation = #_sourceLocation) throws {
        let wire = try Wire<Value>()
        let bytes = hex(digits)
        let fast = try #require(wire.value(fromUnaligned: bytes), sourceLocation: place)
        let values = [value, fast, try wire.decode(bytes), try restore(snapshot(value), as: Value.self)]
        #expect(values.map(wire.encode) == [bytes, bytes, bytes, bytes], sourceLocation: place)
    }

    @Test func numbersAreLittleEndian() throws {
        try check((UInt8(1), UInt16(0x0203), UInt32(0x0405_0607), UInt64(8)), "01 0302 07060504 0800000000000000")
        try check((Int8(-1), Int16(-2), Int32(-3), Int64(-4)), "ff feff fdffffff fcffffffffffffff")
        try check((-2, UInt(3)), "feffffffffffffff 0300000000000000")
        try check(UInt128(1) << 64 | 2, "0200000000000000 0100000000000000")
        try check(Int128(-2), "feffffffffffffff ffffffffffffffff")
        try check((Float(1), -0.0, true, false), "0000803f 0000000000000080 01 00")
        try check(Duration.seconds(20), "0000d01309468e15 0100000000000000")
    }

    @Test func textIsCountedUTF8() throws {
        try check("", "00000000")
        try check("né", "03000000 6ec3a9")
        try check(Character("e\u{301}"), "03000000 65cc81")
    }

    @Test func aCaseIsTheHashOfItsName() throws {
        enum Command {
            case deposit(account: UInt32, cents: Int16)
            case a
            case b(UInt8)
        }
        enum Raw: Int {
            case b = 7
            case a
        }
        try check(Command.deposit(account: 7, cents: 300), "b5b7a128 07000000 2c01")
        try check(Command.a, "2c290ce4")
        try check(Raw.a, "2c290ce4")
        try check(Result<UInt8, Never>.success(1), "10bf5f3a 01")
    }

    @Test func anIndirectCaseIsLikeAnyOther() throws {
        indirect enum List {
            case a(UInt8, List)
            case b
        }
        try check(List.a(1, .a(2, .b)), "2c290ce4 01 2c290ce4 02 e52d0ce7")
    }

    @Test func anOptionalStartsWithOneByte() throws {
        try check([nil, .some(nil), 5] as [UInt8??], "03000000 00 0100 010105")
        try check(Never?.none, "00")
    }

    @Test func arraysAreCountedAndInlineArraysAreNot() throws {
        try check([1, 2] as [UInt16], "02000000 0100 0200")
        try check([(1, 2), (3, 4)] as ContiguousArray<(UInt16, UInt8)>, "02000000 0100 02 0300 04")
        try check([1, 2] as InlineArray<2, UInt16>, "0100 0200")
        try check(["a", ""] as InlineArray<2, String>, "01000000 61 00000000")
    }

    @Test func setsAndDictionariesAreSortedByEncodedKey() throws {
        try check([1, 2, 256, 3, 4] as Set<UInt16>, "05000000 0001 0100 0200 0300 0400")
        try check(
            ["b": 1, "aa": 2, "c": 3] as [String: UInt8], "03000000 01000000 62 01 01000000 63 03 02000000 6161 02")
        #expect(try Wire<Set<UInt8>>().decode(hex("02000000 02 01")) == [1, 2])
    }

    @Test func aValueWithoutBytesTakesOneZeroByte() throws {
        struct Empty: Hashable {}
        try check((), "00")
        try check([Empty(), Empty()], "02000000 00 00")
        try check([Empty(): ()], "01000000 00")
        try check((Empty(), UInt8(1), ()), "01")
        try check(Void?.some(()), "01")
    }

    @Test func aRangeIsItsBounds() throws {
        try check((UInt8(1)..<2, UInt8(3)...3), "0102 0303")
    }

    @Test func typesOfTriremeAndFoundationHaveAnEncoding() throws {
        try check(OrderPosition(slot: 1, index: 2), "0100000000000000 02000000")
        var timers = Timers()
        timers.set(9, at: 1)
        timers.set(1, at: 2)
        timers.set(3, at: 7)
        timers.cancel(1)
        timers.cancel(9)
        try check(timers, "01000000 0300000000000000 0700000000000000")
        try check(UUID(uuidString: "00112233-4455-6677-8899-AABBCCDDEEFF")!, "00112233445566778899aabbccddeeff")
        try check(Date(timeIntervalSinceReferenceDate: 1), "000000000000f03f")
    }

    @Test func aSnapshotStartsWithItsSchema() throws {
        struct State { var a: [Int16] }
        let schema =
            "03000000  08 00000000 01000000 01000000 61 01000000  0b 00000000 01000000 00000000 02000000  02 02000000 00000000"
        #expect(
            try snapshot(State(a: [5]))
                == hex("57495245 01000000 3000000000000000 \(schema) 0600000000000000 01000000 0500"))
    }

    @Test func aBufferHoldsTheLastValue() throws {
        let wire = try Wire<[UInt8]>()
        var buffer = WireBuffer()
        for count in [3, 5000, 0] {
            wire.encode([UInt8](repeating: 7, count: count), into: &buffer)
            #expect(Array(buffer.bytes.dropFirst(4)) == [UInt8](repeating: 7, count: count))
        }
        _ = consume buffer
    }
}

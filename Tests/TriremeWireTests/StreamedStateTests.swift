// A large state on its way into a snapshot and back, piece by piece.
import Foundation
import Testing
import TriremeStateMachine
import TriremeWire

@Suite struct StreamedStateTests {
    private enum Archive: Equatable {
        case none
        case some(names: Set<String>)
    }
    private indirect enum Chain: Equatable {
        case end([Int16])
        case link(Chain)
    }
    private struct Before: Equatable {
        struct Payment: Equatable { var cents: Int, memo: String, unused = 0 }
        struct Pair: Equatable { var a: Int32, b: Int32 }
        var unused: [Int] = []
        var payments: [Int: Payment]
        var tenants: [String: [Int: Bool]]?
        var blob: Data
        var archive: Archive
        var chain: Chain
        var pairs: [Pair]
    }
    private struct After: Equatable {
        struct Payment: Equatable { var memo: String, tip: Int?, cents: Int }
        struct Pair: Equatable { var b: Int32, a: Int32 }
        var pairs: [Pair]
        var chain: Chain
        var archive: Archive
        var added: LargeDictionary<Int, Int> = [:]
        var blob: [UInt8]
        var tenants: LargeSortedDictionary<String, LargeDictionary<Int, Bool>>?
        var payments: LargeDictionary<Int, Payment>
    }

    private let before = Before(
        payments: Dictionary(
            uniqueKeysWithValues: (0..<5_000).map { ($0, .init(cents: $0, memo: "a memo of payment \($0)")) }),
        tenants: [
            "small": [1: true], "large": Dictionary(uniqueKeysWithValues: (0..<9_000).map { ($0, $0 % 3 == 0) }),
        ],
        blob: Data((0..<150_001).map { UInt8(truncatingIfNeeded: $0 / 7) }),
        archive: .some(names: Set((0..<9_000).map(String.init))),
        chain: (0..<100).reduce(.end(Array(0..<3_000))) { chain, _ in .link(chain) },
        pairs: (0..<9_000).map { .init(a: $0, b: -$0) })

    private func streamed<Value>(_ value: Value) throws -> [UInt8] {
        var (value, bytes) = (value, [UInt8]())
        try Wire<Value>().write(consuming: &value) {
            bytes += $0
            return true
        }
        return bytes
    }

    /// Also returns the most bytes that had to wait.
    private func load<Value>(_: Value.Type, from bytes: [UInt8], seed: UInt64) throws -> (value: Value?, waiting: Int) {
        var (dice, rest, unread, waiting) = (Seeded(state: seed), bytes[...], [UInt8](), 0)
        let loader = StateLoader(try Wire<Value>())
        while !rest.isEmpty {
            let piece = rest.prefix(Int.random(in: 1...(seed % 2 == 0 ? 900 : 40_000), using: &dice))
            (unread, rest) = (unread + piece, rest.dropFirst(piece.count))
            var reader = SnapshotReader(unread)
            if let value = try loader.take(from: &reader, isLast: rest.isEmpty) { return (value, waiting) }
            unread = unread.suffix(reader.leftBytes)
            waiting = max(waiting, unread.count)
        }
        return (nil, waiting)
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>) func aStateLoadsInPiecesAlsoWithOtherTypes(seed: UInt64) throws {
        var writer = SnapshotWriter()
        try Wire().write(before, to: &writer)
        let bytes = try streamed(before)
        #expect(bytes == writer.bytes)
        let (same, changed) = (
            try load(Before.self, from: bytes, seed: seed), try load(After.self, from: bytes, seed: seed)
        )
        var reader = SnapshotReader(bytes)
        #expect(try same.value == before && changed.value == Wire<After>().read(from: &reader))
        #expect(
            changed.value?.payments[4_999]?.cents == 4_999 && changed.value?.pairs.last == .init(b: -8_999, a: 8_999))
        #expect(max(same.waiting, changed.waiting) < 16_000)
        #expect(try load(Before.self, from: streamed(changed.value!), seed: seed).value == before)
    }

    @Test func aStateThatDoesNotFitIsRefusedAtItsField() throws {
        struct Lacking { var payments: [Int: Before.Payment] }
        let bytes = try streamed(before)
        #expect(
            #expect(throws: WireError.self) { try load(Lacking.self, from: bytes, seed: 2) }?.description.contains(
                "Lacking.tenants") == true)
        #expect(throws: SnapshotError.self) { try load(Before.self, from: bytes.dropLast(), seed: 2) }
    }

    @Test func changedBytesGiveAValueOrAnError() throws {
        var (dice, refusals) = (Seeded(state: 1), 0)
        let whole = try streamed(before)
        for seed in 0..<30 as Range<UInt64> {
            var bytes = whole
            for _ in 0..<3 { bytes[Int.random(in: 1_000..<bytes.count, using: &dice)] ^= 0x81 }
            do { #expect(try load(After.self, from: bytes, seed: 2 * seed + 1).value != nil) } catch { refusals += 1 }
        }
        #expect((1..<30).contains(refusals))
    }

    private final class Counted: WireRepresentable {
        let representation: String
        init(representation: String) { self.representation = representation }
    }

    @Test func aTableGivesBackWhatIsWritten() throws {
        var state = (
            name: "",
            table: LargeSortedDictionary(uniqueKeysWithValues: (0..<20_000).map { ($0, Counted(representation: "x")) })
        )
        weak let first = state.table[0]
        weak let last = state.table[19_999]
        var isHalfFreed = false
        try Wire().write(consuming: &state) { _ in
            isHalfFreed = isHalfFreed || first == nil && last != nil
            return true
        }
        #expect(isHalfFreed)
    }

    @Test func aStateWithAClassIsNoPureValue() throws {
        #expect(
            try Wire<Before>().isPureValue && Wire<After>().isPureValue
                && Wire<(Timers, Decimal, UUID, Range<Int>)>().isPureValue)
        #expect(try !Wire<[Int: (Int, Counted?)]>().isPureValue)
        #expect(
            try Wire().isLonger(before.payments, than: 100_000) && !Wire().isLonger(before.payments, than: 1_000_000))
    }
}

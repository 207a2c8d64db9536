import Synchronization
import Testing
import TriremeStateMachine
import TriremeWire

/// SplitMix64.
struct Seeded: RandomNumberGenerator {
    var state: UInt64

    mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var word = (state ^ state >> 30) &* 0xBF58_476D_1CE4_E5B9
        word = (word ^ word >> 27) &* 0x94D0_49BB_1331_11EB
        return word ^ word >> 31
    }

    mutating func below(_ limit: Int) -> Int { Int(next() % UInt64(limit)) }

    /// Changes, inserts or removes a byte, or cuts off the end.
    mutating func mutate(_ bytes: [UInt8]) -> [UInt8] {
        var bytes = bytes
        let place = below(bytes.count)
        switch below(8) {
        case 0: bytes.insert(UInt8(below(3)), at: below(bytes.count + 1))
        case 1: bytes.remove(at: place)
        case 2: bytes.removeSubrange(place...)
        case 3, 4: bytes[place] ^= 1 << below(8)
        case 5: bytes[place] = UInt8(below(3))
        default: bytes[place] = UInt8(below(256))
        }
        return bytes
    }
}

/// Bytes from hexadecimal digits. Spaces are ignored.
func hex(_ text: String) -> [UInt8] {
    let digits = text.compactMap(\.hexDigitValue)
    return stride(from: 0, to: digits.count, by: 2).map { UInt8(digits[$0] * 16 + digits[$0 + 1]) }
}

/// The text of the error that `body` throws.
func failure(_ body: () throws -> Any) -> String {
    do { return "no error, but \(try body())" } catch { return "\(error)" }
}

func encoded<Value>(_ value: Value) throws -> [UInt8] { try Wire<Value>().encode(value) }
func digest<Value>(_ value: Value) throws -> UInt64 { try Wire<Value>().digest(of: value) }

func snapshot<Value>(_ value: Value) throws -> [UInt8] {
    var writer = SnapshotWriter()
    try Wire<Value>().write(value, to: &writer)
    return writer.bytes
}

func restore<Value>(_ bytes: [UInt8], as type: Value.Type) throws -> Value {
    var reader = SnapshotReader(bytes)
    return try Wire<Value>().read(from: &reader)
}

extension Wire {
    /// Decodes on the data path, from an odd address.
    func value(fromUnaligned bytes: [UInt8]) -> Value? {
        ([0] + bytes).withUnsafeBytes { value(from: UnsafeRawBufferPointer(rebasing: $0[1...])) }
    }
}

enum Side: CaseIterable { case buy, sell }

/// A class that counts its instances, to find leaks and double releases.
final class Counted: WireRepresentable, Hashable {
    @TaskLocal static var census: Census?
    final class Census: Sendable { let alive = Atomic(0) }

    let representation: UInt8
    private let census = Counted.census

    init?(representation: UInt8) {
        self.representation = representation
        census?.alive.add(1, ordering: .relaxed)
        if representation > 200 { return nil }
    }

    deinit { census?.alive.subtract(1, ordering: .relaxed) }

    static func == (a: Counted, b: Counted) -> Bool { a.representation == b.representation }
    func hash(into hasher: inout Hasher) { hasher.combine(representation) }
}

// Foundation's `UUID` and `Date`, whose private fields change between toolchains. Nothing stored depends on those.

/// Each has one field in snapshots, digests and schemas, for ever: `uuid` and `_time`.
struct FrozenFoundation {
    private typealias Bytes = (
        UInt8, UInt8, UInt8, UInt8, UInt8, UInt8, UInt8, UInt8, UInt8, UInt8, UInt8, UInt8, UInt8, UInt8, UInt8, UInt8
    )
    private struct StoredUUID { var uuid: Bytes }
    private struct StoredDate: Evolving {
        var seconds: Double
        static var edits: [TypeEdit] { [.renamed("seconds", from: "_time")] }
    }

    /// Set where the type's memory is its encoding, which is the fast way.
    private(set) var members: [RuntimeType.Member]?
    /// Otherwise each value goes through the type's public `Codable` form.
    private(set) var shape: Shape?

    init?(_ type: Any.Type) {
        let runtime = RuntimeType(type)
        guard runtime.kind == .structure, runtime.module.hasPrefix("Foundation") else { return nil }
        switch runtime.ownName {
        case "UUID":
            let sample = StoredUUID(uuid: (0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 255))
            choose(for: type, .init(name: "uuid", type: Bytes.self), sample, Self.text, Self.uuid)
        case "Date":
            choose(
                for: type, .init(name: "_time", type: Double.self), StoredDate(seconds: 1_234.5), { $0.seconds },
                StoredDate.init)
        default: return nil
        }
    }

    private mutating func choose<Stored, Form>(
        for type: Any.Type, _ field: RuntimeType.Member, _ sample: Stored, _ form: @escaping (Stored) -> Form,
        _ stored: @escaping (Form) -> Stored
    ) {
        func hasSize<Value>(_: Value.Type) -> Bool {
            _isPOD(Value.self) && MemoryLayout<Value>.size == MemoryLayout<Stored>.size
        }
        func examine<Value: Codable>(_: Value.Type) {
            guard let value = try? Value(from: SingleValue(form(sample))), SingleValue.of(value) is Form else { return }
            guard
                !hasSize(Value.self)
                    || withUnsafeBytes(of: value, Array.init) != withUnsafeBytes(of: sample, Array.init)
            else {
                members = [field]
                return
            }
            shape = .represented(
                { (value: Value) -> Stored in
                    guard let coded = SingleValue.of(value) as? Form else {
                        preconditionFailure("a \(Value.self) has no Codable form")
                    }
                    return stored(coded)
                }, { try? Value(from: SingleValue(form($0))) })
        }
        if let codable = type as? any Codable.Type {
            examine(codable)
        } else if _openExistential(type, do: hasSize) {
            members = [field]
        }
    }

    private static func text(_ stored: StoredUUID) -> String {
        withUnsafeBytes(of: stored, Array.init).enumerated().map { place, byte in
            ([4, 6, 8, 10].contains(place) ? "-" : "") + (byte < 16 ? "0" : "") + String(byte, radix: 16)
        }.joined()
    }

    private static func uuid(_ text: String) -> StoredUUID {
        unsafeBitCast(
            text.compactMap(\.hexDigitValue).reduce(UInt128(0)) { $0 << 4 | UInt128($1) }.bigEndian, to: StoredUUID.self
        )
    }
}

/// A coder for a type whose `Codable` form is one number or one string.
private final class SingleValue: Encoder, Decoder, SingleValueEncodingContainer, SingleValueDecodingContainer {
    private struct OtherForm: Error {}
    private var value: Any?

    init(_ value: Any?) { self.value = value }

    static func of(_ value: some Encodable) -> Any? {
        let coder = SingleValue(nil)
        try? value.encode(to: coder)
        return coder.value
    }

    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func singleValueContainer() -> any SingleValueEncodingContainer { self }
    func encodeNil() {}
    func encode<Value: Encodable>(_ value: Value) { self.value = value }
    func container<Key>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
        preconditionFailure("a type encodes otherwise than it decodes")
    }
    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        preconditionFailure("a type encodes otherwise than it decodes")
    }

    func singleValueContainer() -> any SingleValueDecodingContainer { self }
    func decodeNil() -> Bool { false }
    func decode<Value: Decodable>(_ type: Value.Type) throws -> Value {
        guard let value = value as? Value else { throw OtherForm() }
        return value
    }
    func container<Key>(keyedBy type: Key.Type) throws -> KeyedDecodingContainer<Key> { throw OtherForm() }
    func unkeyedContainer() throws -> any UnkeyedDecodingContainer { throw OtherForm() }
}

// From the bytes of a typed value to JSON (docs/reference/encoding.md#values-as-json).
import TriremeConfiguration
import TriremeWire

/// Reads bytes that the grammar has allowed.
struct ValueReader {
    let layout: TypeLayout
    var rest: ArraySlice<UInt8>
    /// A value that JSON has no type for stands in an object that names its type, as in `{"$bytes": "00ff"}`.
    var isTagged: Bool = false
    /// A `UUID` gets its hyphens, and a `Date` becomes a text.
    var isReadable: Bool = false

    /// A whole value, an element or a key takes at least one byte.
    mutating func item(_ type: Int) -> JSON {
        let before = rest.count
        defer { if rest.count == before { rest = rest.dropFirst() } }
        return value(type)
    }

    private mutating func value(_ type: Int) -> JSON {
        let node = layout.nodes[type]
        let inner = node.members.map { Int($0.type) }
        switch layout.kind(of: type) {
        case .unsigned, .signed, .duration:
            return integer(bytes: Int(node.size), isSigned: layout.kind(of: type) != .unsigned)
        case .float:
            let bits = word(Int(node.size))
            let number =
                node.size == 4 ? Double("\(Float(bitPattern: UInt32(bits)))") ?? .nan : Double(bitPattern: UInt64(bits))
            return number.isFinite ? .number(number) : tagged("float", .string("\(number)"))
        case .bool: return .bool(word(1) == 1)
        case .string, .character: return .string(String(decoding: take(Int(word(4))), as: UTF8.self))
        case .optional: return word(1) == 0 ? .null : value(inner[0])
        case .array where layout.kind(of: inner[0]) == .unsigned && layout.nodes[inner[0]].size == 1:
            return tagged("bytes", hex(take(Int(word(4)))))
        case .array, .set: return .array((0..<word(4)).map { _ in item(inner[0]) })
        case .dictionary:
            return tagged("dictionary", .array((0..<word(4)).map { _ in .array([item(inner[0]), value(inner[1])]) }))
        case .inlineArray: return .array((0..<node.size).map { _ in value(inner[0]) })
        case .enumeration:
            let code = word(4)
            guard let member = node.members.first(where: { $0.code == code }) else { return .null }
            let payload = value(Int(member.type))
            return payload == .object([]) ? .string(member.name) : .object([.init(name: member.name, value: payload)])
        case .structure, .represented:
            let start = rest
            let fields = node.members.map { JSON.Member(name: $0.name, value: value(Int($0.type))) }
            if isReadable, layout.isUUID(type) {
                let groups = [0..<4, 4..<6, 6..<8, 8..<10, 10..<16].map {
                    hex(Array(start.prefix(16))[$0]).line.filter(\.isHexDigit)
                }
                return tagged("uuid", .string(groups.joined(separator: "-")))
            }
            if isReadable, layout.isDate(type), case .number(let seconds) = fields[0].value,
                let text = DateText.text(seconds)
            {
                return tagged("date", .string(text))
            }
            if layout.isUUID(type) { return tagged("uuid", hex(start.prefix(16))) }
            guard layout.isDecimal(type) else { return .object(fields) }
            var digits = fields[0].value.line.filter(\.isNumber)
            let (exponent, isNegative) = (Int(fields[1].value.line) ?? 0, fields[2].value == .bool(true))
            guard digits != "0" else { return tagged("decimal", .string(isNegative ? "nan" : "0")) }
            digits =
                String(repeating: "0", count: max(0, 1 - exponent - digits.count)) + digits
                + String(repeating: "0", count: max(0, exponent))
            if exponent < 0 { digits.insert(".", at: digits.index(digits.endIndex, offsetBy: exponent)) }
            return tagged("decimal", .string((isNegative ? "-" : "") + digits))
        }
    }

    private mutating func integer(bytes: Int, isSigned: Bool) -> JSON {
        let (bits, spare) = (word(bytes), 128 - 8 * bytes)
        let text = isSigned ? "\((Int128(truncatingIfNeeded: bits) << spare) >> spare)" : "\(bits)"
        return Int(text).map(JSON.integer) ?? tagged("integer", .string(text))
    }
    private func tagged(_ type: String, _ value: JSON) -> JSON {
        isTagged ? .object([.init(name: "$" + type, value: value)]) : value
    }
    private func hex(_ bytes: ArraySlice<UInt8>) -> JSON {
        func digit(_ value: UInt8) -> UInt8 { value + (value < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10) }
        return .string(
            String(unsafeUninitializedCapacity: 2 * bytes.count) { text in
                for (place, byte) in bytes.enumerated() {
                    (text[2 * place], text[2 * place + 1]) = (digit(byte >> 4), digit(byte & 15))
                }
                return 2 * bytes.count
            })
    }
    private mutating func word(_ bytes: Int) -> UInt128 { take(bytes).reversed().reduce(0) { $0 << 8 | UInt128($1) } }
    private mutating func take(_ count: Int) -> ArraySlice<UInt8> {
        defer { rest = rest.dropFirst(count) }
        return rest.prefix(count)
    }
}

/// A service may have types of its own with the names of Foundation's.
extension TypeLayout {
    func isUUID(_ type: Int) -> Bool {
        nodes[type].name == "UUID" && leafNodes(of: type) == Array(repeating: Node(.unsigned, size: 1), count: 16)
    }
    func isDate(_ type: Int) -> Bool {
        nodes[type].members.map(\.name) == ["_time"] && nodes[type].name == "Date"
            && leafNodes(of: type) == [Node(.float, size: 8)]
    }

    func isDecimal(_ type: Int) -> Bool {
        nodes[type].name == "Decimal" && nodes[type].members.count == 3
            && leafNodes(of: type) == [Node(.unsigned, size: 16), Node(.signed, size: 1), Node(.bool)]
    }
    private func leafNodes(of type: Int) -> [Node] {
        kind(of: type) == .structure ? nodes[type].members.flatMap { leafNodes(of: Int($0.type)) } : [nodes[type]]
    }
}

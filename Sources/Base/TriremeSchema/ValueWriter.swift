// From JSON to the bytes of a typed value, with its added fields in their places (docs/reference/encoding.md#values-as-json).
import TriremeConfiguration
import TriremeWire

struct ValueWriter {
    /// A value that does not fit its type.
    struct Misfit: Error {
        /// As in `.deposit.cents`. It grows while the error rises.
        var path: String = ""
        /// Continues a sentence that begins with the path.
        let reason: String
    }

    private let layout: TypeLayout
    private let isTagged: Bool
    private(set) var bytes: [UInt8] = []

    /// - Parameter isTagged: bytes come as `{"$bytes": "00ff"}`, so that no text is taken for them.
    init(_ layout: TypeLayout, isTagged: Bool) { (self.layout, self.isTagged) = (layout, isTagged) }

    /// A whole value, an element or a key takes at least one byte.
    mutating func write(item json: SettingsTree, as type: Int) throws(Misfit) {
        let before = bytes.count
        try write(json, as: type)
        if bytes.count == before { bytes.append(0) }
    }

    /// - Parameter seen: the bytes of the set's elements, or of the keys, so far.
    private mutating func write(item json: SettingsTree, as type: Int, unlike seen: inout Set<[UInt8]>?) throws(Misfit)
    {
        let before = bytes.count
        try write(item: json, as: type)
        guard seen?.insert(Array(bytes[before...])).inserted != false else {
            throw Misfit(reason: "repeats \(json.excerpt): take one out")
        }
    }

    private mutating func write(_ json: SettingsTree, as type: Int) throws(Misfit) {
        let (node, kind) = (layout.nodes[type], layout.kind(of: type))
        let inner = node.members.first.map { Int($0.type) } ?? 0
        switch (kind, json) {
        case (.unsigned, _), (.signed, _), (.duration, _):
            try write(integer: json, bytes: Int(node.size), isSigned: kind != .unsigned)
        case (.float, _): try write(float: json, bytes: Int(node.size))
        case (.bool, .bool(let flag)): bytes.append(flag ? 1 : 0)
        case (.bool, _): throw json.misfit("true or false")
        case (.string, .string(let text)): append(counted: Array(text.utf8))
        case (.string, _): throw json.misfit("a text")
        case (.character, .string(let text)) where text.count == 1: append(counted: Array(text.utf8))
        case (.character, _): throw json.misfit("a text of one character")
        case (.optional, .none): bytes.append(0)
        case (.optional, _):
            bytes.append(1)
            try write(json, as: inner)
        case (.array, .array(let items)), (.set, .array(let items)):
            append(UInt128(items.count), bytes: 4)
            var seen: Set<[UInt8]>? = kind == .set ? [] : nil
            for (index, item) in items.enumerated() {
                do { try write(item: item, as: inner, unlike: &seen) } catch { throw error.within("[\(index)]") }
            }
        case (.array, _) where layout.kind(of: inner) == .unsigned && layout.nodes[inner].size == 1:
            try write(bytes: json)
        case (.array, _), (.set, _): throw json.misfit("a list")
        case (.inlineArray, .array(let items)) where items.count == node.size:
            for (index, item) in items.enumerated() {
                do { try write(item, as: inner) } catch { throw error.within("[\(index)]") }
            }
        case (.inlineArray, _): throw json.misfit("a list of \(node.size)")
        case (.dictionary, _): try write(dictionary: json, node)
        case (.enumeration, _): try write(case: json, node)
        case (.structure, _), (.represented, _): try write(structure: json, as: type)
        }
    }

    // MARK: Numbers

    private mutating func write(integer json: SettingsTree, bytes count: Int, isSigned: Bool) throws(Misfit) {
        let spare = 128 - 8 * count
        let (least, most) = isSigned ? (Int128.min >> spare, UInt128.max >> (spare + 1)) : (0, UInt128.max >> spare)
        let text = json.numberText ?? ""
        if let number = UInt128(text), number <= most { return append(number, bytes: count) }
        guard let number = Int128(text), (least..<0).contains(number) else {
            throw json.misfit("a whole number from \(least) to \(most)")
        }
        append(UInt128(truncatingIfNeeded: number), bytes: count)
    }

    private mutating func write(float json: SettingsTree, bytes count: Int) throws(Misfit) {
        let text = json.numberText ?? ""
        let parsed =
            count == 4
            ? Float(text).map { (UInt128($0.bitPattern), $0.isFinite) }
            : Double(text).map { (UInt128($0.bitPattern), $0.isFinite) }
        // Digits that overflow must not become infinity.
        guard let (bits, isFinite) = parsed, !text.lowercased().contains("x"),
            isFinite || !text.contains(where: \.isNumber)
        else {
            throw json.misfit("a number that a \(count == 4 ? "Float" : "Double") holds")
        }
        append(bits, bytes: count)
    }

    private mutating func write(decimal text: String) -> Bool {
        var (significand, exponent, isNegative) = (UInt128(0), 0, true)
        if text.lowercased() != "nan" {
            let parts = text.lowercased().split(separator: "e", omittingEmptySubsequences: false)
            isNegative = parts[0].first == "-"
            let halves = parts[0].dropFirst(isNegative ? 1 : 0).split(separator: ".", omittingEmptySubsequences: false)
            var digits = halves.joined()
            guard parts.count <= 2, halves.count <= 2, !digits.isEmpty,
                digits.allSatisfy({ $0.isASCII && $0.isNumber }),
                let power = parts.count == 2 ? Int32(parts[1]) : 0
            else { return false }
            exponent = Int(power) - (halves.count == 2 ? halves[1].count : 0)
            while digits.count > 1, digits.last == "0" { (_, exponent) = (digits.removeLast(), exponent + 1) }
            if exponent > 127 {
                (digits, exponent) = (digits + String(repeating: "0", count: min(exponent - 127, 40)), 127)
            }
            guard let number = UInt128(digits), number == 0 || exponent >= -128 else { return false }
            (significand, exponent, isNegative) = number == 0 ? (0, 0, false) : (number, exponent, isNegative)
        }
        append(significand, bytes: 16)
        bytes += [UInt8(truncatingIfNeeded: exponent), isNegative ? 1 : 0]
        return true
    }

    // MARK: Types with parts

    private mutating func write(dictionary json: SettingsTree, _ node: TypeLayout.Node) throws(Misfit) {
        var pairs: [(key: SettingsTree, value: SettingsTree)] = []
        switch json {
        case .object(let members): pairs = members.sorted { $0.key < $1.key }.map { (.string($0), $1) }
        case .array(let items):
            for item in items {
                guard case .array(let pair) = item, pair.count == 2 else {
                    throw item.misfit("a list of a key and its value").within("[\(pairs.count)]")
                }
                pairs.append((pair[0], pair[1]))
            }
        default: throw json.misfit("an object, or a list of pairs")
        }
        append(UInt128(pairs.count), bytes: 4)
        var seen: Set<[UInt8]>? = []
        for (key, value) in pairs {
            do { try write(item: key, as: Int(node.members[0].type), unlike: &seen) } catch {
                throw error.within(".key")
            }
            do { try write(value, as: Int(node.members[1].type)) } catch { throw error.within("[\(key.excerpt)]") }
        }
    }

    private mutating func write(case json: SettingsTree, _ node: TypeLayout.Node) throws(Misfit) {
        let cases = node.members.filter { !node.retired.contains($0.name) }
        guard !cases.isEmpty else { throw Misfit(reason: "has no values in this service") }
        var named: (key: String, value: SettingsTree)?
        if case .string(let name) = json { named = (name, .object([:])) }
        if case .object(let members) = json, members.count == 1 { named = members.first }
        guard let (name, payload) = named else {
            throw json.misfit("a case's name, or an object with one of \(Self.list(cases))")
        }
        guard let member = cases.first(where: { $0.name == name }) else {
            throw Misfit(reason: "has no case \(SettingsTree.string(name).excerpt); its cases are \(Self.list(cases))")
        }
        if case .string = json, layout.kind(of: Int(member.type)) != .structure {
            throw json.misfit("an object with this case's payload")
        }
        append(UInt128(member.code), bytes: 4)
        do { try write(payload, as: Int(member.type)) } catch { throw error.within("." + name) }
    }

    private mutating func write(structure json: SettingsTree, as type: Int) throws(Misfit) {
        let node = layout.nodes[type]
        if layout.isDecimal(type), let text = json.numberText {
            guard write(decimal: text) else { throw json.misfit("a decimal number of 38 digits at most") }
            return
        }
        if layout.isUUID(type), case .string(let text) = json {
            guard let decoded = Self.bytes(hex: text.filter { $0 != "-" }), decoded.count == 16 else {
                throw json.misfit("a UUID")
            }
            bytes += decoded
            return
        }
        if isTagged, layout.isDate(type), case .object(let members) = json, members.count == 1,
            let text = members["$date"]
        {
            return try write(structure: text, as: type)
        }
        if layout.isDate(type), let text = json.numberText {
            guard let seconds = DateText.seconds(text) else {
                throw json.misfit("a time with its zone, such as \"2027-01-15T08:00:00Z\",")
            }
            return append(UInt128(seconds.bitPattern), bytes: 8)
        }
        var values: [SettingsTree?] = []
        switch json {
        case .none where node.members.isEmpty: return
        case .array(let items) where items.count == node.members.count: values = items
        case .object(let given):
            if let stray = given.keys.filter({ name in !node.members.contains { $0.name == name } }).min() {
                let known = node.members.isEmpty ? "it has none" : "its fields are \(Self.list(node.members))"
                throw Misfit(reason: "has no field \(SettingsTree.string(stray).excerpt); \(known)")
            }
            values = node.members.map { given[$0.name] }
        default: throw json.misfit(node.members.isEmpty ? "{}" : "an object with \(Self.list(node.members))")
        }
        for (member, value) in zip(node.members, values) {
            guard value != nil || layout.kind(of: Int(member.type)) == .optional else {
                throw Misfit(reason: "lacks the field \(member.name)")
            }
            do { try write(value ?? .none, as: Int(member.type)) } catch { throw error.within("." + member.name) }
        }
    }

    // MARK: Bytes

    private mutating func write(bytes json: SettingsTree) throws(Misfit) {
        var digits: SettingsTree? = isTagged ? nil : json
        if isTagged, case .object(let members) = json, members.count == 1 { digits = members["$bytes"] }
        guard case .string(let text) = digits, let decoded = Self.bytes(hex: text) else {
            throw json.misfit(isTagged ? "a value of bytes" : "a text with two hexadecimal digits for each byte")
        }
        append(counted: decoded)
    }
    private mutating func append(_ word: UInt128, bytes count: Int) {
        for place in 0..<count { bytes.append(UInt8(truncatingIfNeeded: word >> (8 * place))) }
    }
    private mutating func append(counted more: [UInt8]) {
        append(UInt128(more.count), bytes: 4)
        bytes += more
    }
    private static func bytes(hex text: String) -> [UInt8]? {
        let digits = text.utf8.compactMap { byte -> UInt8? in
            switch byte {
            case 48...57: byte - 48
            case 65...70, 97...102: (byte | 32) - 87
            default: nil
            }
        }
        guard digits.count == text.utf8.count, digits.count % 2 == 0 else { return nil }
        return stride(from: 0, to: digits.count, by: 2).map { digits[$0] << 4 | digits[$0 + 1] }
    }
    private static func list(_ members: [TypeLayout.Member]) -> String {
        (members.prefix(24).map(\.name) + (members.count > 24 ? ["…"] : [])).joined(separator: ", ")
    }
}

extension ValueWriter.Misfit {
    fileprivate func within(_ step: String) -> Self { Self(path: step + path, reason: reason) }
}

extension SettingsTree {
    /// Many programs cannot write large numbers, so a text may hold one.
    fileprivate var numberText: String? {
        switch self {
        case .literal(let text), .string(let text): text
        default: nil
        }
    }
    fileprivate var excerpt: String {
        func short(_ text: String) -> String { text.count > 40 ? text.prefix(40) + "…" : text }
        return switch self {
        case .none: "null"
        case .bool(let flag): "\(flag)"
        case .int, .double, .literal: short(numberText ?? "a number")
        case .string(let text): "\"\(short(text))\""
        case .array(let items): "a list of \(items.count)"
        case .object: "an object"
        }
    }
    fileprivate func misfit(_ needed: String) -> ValueWriter.Misfit {
        ValueWriter.Misfit(reason: "is \(excerpt); \(needed) is needed")
    }
}

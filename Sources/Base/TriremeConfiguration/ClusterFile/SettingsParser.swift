// JSON text into settings. Beyond strict JSON it takes what people write into such files: comments, and a comma behind the last
// item.

/// Reads one JSON value in one pass. A refusal names the line and the column, the slip, and what to write instead.
struct SettingsParser {
    /// Deeper than any setting lies; it keeps the recursion short.
    static let depthMaximum = 100

    let bytes: [UInt8]
    private(set) var offset = 0
    private var depth = 0
    /// See ``line(ofName:in:)``.
    private var sought: (name: String, offset: Int?)?
    /// It reads a value of a service, and no settings.
    let keepsLiterals: Bool

    private init(_ bytes: [UInt8], keepsLiterals: Bool) { (self.bytes, self.keepsLiterals) = (bytes, keepsLiterals) }

    /// - Parameter bytes: UTF-8.
    static func parse(_ bytes: [UInt8], keepsLiterals: Bool = false) throws(TriremeError) -> SettingsTree {
        var parser = SettingsParser(bytes, keepsLiterals: keepsLiterals)
        try parser.skipBlanks()
        guard parser.current != nil else {
            throw TriremeError(
                .invalidConfiguration, "the file is empty; one JSON object with the cluster's settings is needed")
        }
        let tree = try parser.value()
        try parser.skipBlanks()
        guard parser.current == nil else { throw parser.slip(.end) }
        return tree
    }

    /// Where a name first stands in an object.
    static func line(ofName name: String, in bytes: [UInt8]) -> Int? {
        var parser = SettingsParser(bytes, keepsLiterals: false)
        parser.sought = (name, nil)
        try? parser.skipBlanks()
        _ = try? parser.value()
        return parser.sought?.offset.map { parser.position($0).line }
    }

    var current: UInt8? { offset < bytes.count ? bytes[offset] : nil }

    private mutating func take(_ character: Unicode.Scalar) -> Bool {
        guard current == UInt8(ascii: character) else { return false }
        offset += 1
        return true
    }

    /// Blanks, line ends and comments.
    private mutating func skipBlanks() throws(TriremeError) {
        while let byte = current {
            switch byte {
            case 32, 9, 10, 13: offset += 1
            case UInt8(ascii: "/"): try skipComment()
            default: return
            }
        }
    }

    private mutating func skipComment() throws(TriremeError) {
        let start = offset
        switch start + 1 < bytes.count ? bytes[start + 1] : 0 {
        case UInt8(ascii: "/"):
            while let byte = current, byte != 10, byte != 13 { offset += 1 }
        case UInt8(ascii: "*"):
            offset += 2
            while offset + 1 < bytes.count {
                if bytes[offset] == UInt8(ascii: "*"), bytes[offset + 1] == UInt8(ascii: "/") {
                    offset += 2
                    return
                }
                offset += 1
            }
            throw refusal(at: start, "this comment has no end: write */ after it")
        default: throw refusal(at: start, "a single / means nothing here; a comment begins with //")
        }
    }

    // MARK: Values

    private mutating func value() throws(TriremeError) -> SettingsTree {
        switch current ?? 0 {
        case UInt8(ascii: "{"): return try object()
        case UInt8(ascii: "["): return try array()
        case UInt8(ascii: "\""): return .string(try string())
        case UInt8(ascii: "-"), UInt8(ascii: "0")...UInt8(ascii: "9"): return try number()
        default:
            let start = offset
            switch word() {
            case "true": return .bool(true)
            case "false": return .bool(false)
            case "null": return .none
            default:
                offset = start
                throw slip(.value)
            }
        }
    }

    /// Whether the object or list that began at `start` ends here.
    private mutating func ends(_ closing: Unicode.Scalar, from start: Int) throws(TriremeError) -> Bool {
        try skipBlanks()
        guard current != nil else {
            throw refusal(at: start, "what begins here has no end: a closing \(closing) is missing")
        }
        guard take(closing) else { return false }
        depth -= 1
        return true
    }

    private mutating func begin() throws(TriremeError) {
        depth += 1
        guard depth <= Self.depthMaximum else {
            throw refusal(
                at: offset,
                "objects and lists are nested more than \(Self.depthMaximum) deep\(keepsLiterals ? "" : "; no setting is")"
            )
        }
        offset += 1
    }

    /// Behind a value comes a comma or the end.
    private mutating func endItem(_ closing: Unicode.Scalar, from start: Int) throws(TriremeError) {
        let end = offset
        try skipBlanks()
        guard current != nil, current != UInt8(ascii: closing), !take(",") else { return }
        throw slip(.comma(closing: closing, valueEnd: end, start: start))
    }

    private mutating func object() throws(TriremeError) -> SettingsTree {
        let start = offset
        var members: [String: SettingsTree] = [:]
        var places: [String: Int] = [:]
        try begin()
        while try !ends("}", from: start) {
            let place = offset
            guard current == UInt8(ascii: "\"") else { throw slip(.name) }
            let name = try string()
            if sought?.name == name, sought?.offset == nil { sought?.offset = place }
            if let first = places.updateValue(place, forKey: name) {
                throw refusal(
                    at: place,
                    "\"\(name)\" stands here for the second time, first in line \(position(first).line): take one of them out"
                )
            }
            try skipBlanks()
            guard take(":") else { throw slip(.colon) }
            try skipBlanks()
            members[name] = try value()
            try endItem("}", from: start)
        }
        return .object(members)
    }

    private mutating func array() throws(TriremeError) -> SettingsTree {
        let start = offset
        var items: [SettingsTree] = []
        try begin()
        while try !ends("]", from: start) {
            items.append(try value())
            try endItem("]", from: start)
        }
        return .array(items)
    }

    /// Letters, digits and what else stands in numbers and names.
    mutating func word() -> String {
        let start = offset
        while let byte = current, byte >= 0x80 || Self.isWordByte(byte) { offset += 1 }
        return String(decoding: bytes[start..<offset], as: UTF8.self)
    }

    private static func isWordByte(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "a")...UInt8(ascii: "z"),
            UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "_"), UInt8(ascii: "."), UInt8(ascii: "-"),
            UInt8(ascii: "+"):
            true
        default: false
        }
    }

    private mutating func number() throws(TriremeError) -> SettingsTree {
        let start = offset
        let isNegative = take("-")
        let digits = offset
        skipDigits()
        // Zeros before a number would be octal to some.
        var isWritten = offset > digits && (bytes[digits] != UInt8(ascii: "0") || offset == digits + 1)
        let isFraction = take(".")
        if isFraction { isWritten = skipDigits() && isWritten }
        let isPower = take("e") || take("E")
        if isPower {
            if !take("-") { _ = take("+") }
            isWritten = skipDigits() && isWritten
        }
        let end = offset
        let rest = word()
        guard isWritten, rest.isEmpty else {
            offset = start
            throw refusal(at: start, "\(Self.excerpt(word())) is not a JSON number, such as 1500")
        }
        if keepsLiterals { return .literal(String(decoding: bytes[start..<end], as: UTF8.self)) }
        if !isFraction, !isPower, end - digits < 19 {
            let number = bytes[digits..<end].reduce(0) { $0 * 10 + Int($1 - UInt8(ascii: "0")) }
            return .int(isNegative ? -number : number)
        }
        let number = Double(String(decoding: bytes[start..<end], as: UTF8.self)) ?? .nan
        // 12.0 is a whole number, too.
        return Int(exactly: number).map { .int($0) } ?? .double(number)
    }

    /// Whether there were any.
    @discardableResult private mutating func skipDigits() -> Bool {
        let start = offset
        while let byte = current, (48...57).contains(byte) { offset += 1 }
        return offset > start
    }

    /// As much of a word as fits a message.
    static func excerpt(_ word: String) -> String { word.count > 40 ? "\(word.prefix(40))…" : word }

    // MARK: Texts

    private mutating func string() throws(TriremeError) -> String {
        let start = offset
        offset += 1
        var content: [UInt8] = []
        while let byte = current, byte != 10, byte != 13 {
            offset += 1
            switch byte {
            case UInt8(ascii: "\""):
                guard let text = String(validating: content, as: UTF8.self) else {
                    throw refusal(
                        at: start,
                        "this text is not UTF-8: \(keepsLiterals ? "convert it" : "save the file with that encoding")")
                }
                return text
            case UInt8(ascii: "\\"): content += Array(String(try escaped()).utf8)
            case 0..<32:
                throw refusal(
                    at: offset - 1, "a text may not hold the control character \(byte); write \\t for a tab")
            default: content.append(byte)
            }
        }
        offset = start
        throw slip(.quote)
    }

    /// What follows a backslash.
    private mutating func escaped() throws(TriremeError) -> Unicode.Scalar {
        let start = offset - 1
        let byte = current
        offset += 1
        switch byte {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): return Unicode.Scalar(byte!)
        case UInt8(ascii: "b"): return "\u{8}"
        case UInt8(ascii: "f"): return "\u{c}"
        case UInt8(ascii: "n"): return "\n"
        case UInt8(ascii: "r"): return "\r"
        case UInt8(ascii: "t"): return "\t"
        case UInt8(ascii: "u"):
            if let high = unit() {
                if let scalar = Unicode.Scalar(high) { return scalar }
                // Two of them are one character beyond the first 65,536.
                if high < 0xDC00, take("\\"), take("u"), let low = unit(), 0xDC00..<0xE000 ~= low {
                    return Unicode.Scalar(0x10000 + (high - 0xD800) << 10 + (low - 0xDC00))!
                }
            }
        default: break
        }
        throw refusal(at: start, "a backslash begins \\\", \\\\, \\n and the like; write \\\\ for one that is meant")
    }

    /// Four hexadecimal digits.
    private mutating func unit() -> UInt32? {
        guard offset + 4 <= bytes.count else { return nil }
        let digits = String(decoding: bytes[offset..<offset + 4], as: UTF8.self)
        guard digits.allSatisfy(\.isHexDigit), let unit = UInt32(digits, radix: 16) else { return nil }
        offset += 4
        return unit
    }

    // MARK: Refusals

    /// Line and column, both from 1; the column in characters as editors count them.
    func position(_ offset: Int) -> (line: Int, column: Int) {
        var (line, column) = (1, 1)
        for (place, byte) in bytes[..<min(offset, bytes.count)].enumerated() {
            if byte == 10 || byte == 13 && (place + 1 == bytes.count || bytes[place + 1] != 10) {
                line += 1
                column = 1
            } else if byte & 0xC0 != 0x80 {
                column += 1
            }
        }
        return (line, column)
    }

    func refusal(at offset: Int, _ sentence: String) -> TriremeError {
        let (line, column) = position(offset)
        return TriremeError(.invalidConfiguration, "line \(line), column \(column): \(sentence)")
    }
}

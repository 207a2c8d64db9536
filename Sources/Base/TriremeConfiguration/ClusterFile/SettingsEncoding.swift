// The encodings that editors save JSON in, as UTF-8.

package enum SettingsEncoding {
    /// A file's bytes as UTF-8 without a byte-order mark. UTF-16 and UTF-32 are known by their marks, or by the zeros that a
    /// first character of ASCII leaves in them.
    package static func utf8(_ bytes: [UInt8]) -> [UInt8] {
        if bytes.starts(with: [0xEF, 0xBB, 0xBF]) { return Array(bytes[3...]) }
        let first = Array(bytes.prefix(4))
        if first == [0xFF, 0xFE, 0, 0] { return text(bytes[4...], UTF32.self, isBigEndian: false) }
        if first == [0, 0, 0xFE, 0xFF] { return text(bytes[4...], UTF32.self, isBigEndian: true) }
        if first.starts(with: [0xFF, 0xFE]) { return text(bytes[2...], UTF16.self, isBigEndian: false) }
        if first.starts(with: [0xFE, 0xFF]) { return text(bytes[2...], UTF16.self, isBigEndian: true) }
        guard first.count == 4 else { return bytes }
        return switch first.map({ $0 == 0 }) {
        case [false, true, true, true]: text(bytes[...], UTF32.self, isBigEndian: false)
        case [true, true, true, false]: text(bytes[...], UTF32.self, isBigEndian: true)
        case [false, true, false, true], [false, true, false, false]: text(bytes[...], UTF16.self, isBigEndian: false)
        case [true, false, true, false], [true, false, false, false]: text(bytes[...], UTF16.self, isBigEndian: true)
        default: bytes
        }
    }

    /// What is no character becomes U+FFFD, which no setting takes.
    private static func text<Encoding: Unicode.Encoding>(
        _ bytes: ArraySlice<UInt8>, _ encoding: Encoding.Type, isBigEndian: Bool
    ) -> [UInt8] where Encoding.CodeUnit: FixedWidthInteger {
        let size = MemoryLayout<Encoding.CodeUnit>.size
        let units = stride(from: bytes.startIndex, to: bytes.endIndex - size + 1, by: size).map { start in
            let unit = bytes[start..<start + size]
            return (isBigEndian ? Array(unit) : unit.reversed()).reduce(Encoding.CodeUnit(0)) {
                $0 << 8 | Encoding.CodeUnit($1)
            }
        }
        return Array(String(decoding: units, as: encoding).utf8)
    }
}

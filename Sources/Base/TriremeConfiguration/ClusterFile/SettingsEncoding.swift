// Text files as editors save them.

package enum SettingsEncoding {
    /// A file's bytes as UTF-8 without a byte-order mark. The file is UTF-8, unless it begins with a mark of UTF-16.
    package static func utf8(_ bytes: [UInt8]) -> [UInt8] {
        if bytes.starts(with: [0xEF, 0xBB, 0xBF]) { return Array(bytes[3...]) }
        guard bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) else { return bytes }
        let high: Int = bytes[0] == 0xFE ? 0 : 1
        let units: [UInt16] = stride(from: 2, to: bytes.count - 1, by: 2).map {
            UInt16(bytes[$0 + high]) << 8 | UInt16(bytes[$0 + 1 - high])
        }
        return Array(String(decoding: units, as: UTF16.self).utf8)
    }
}

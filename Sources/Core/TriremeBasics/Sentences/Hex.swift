// Numbers as hexadecimal digits, for messages and for the names of stored files.

extension UnsignedInteger where Self: FixedWidthInteger {
    /// Lower-case digits, padded with zeros. By default there are two for each byte of the type.
    package func hex(digits: Int = Self.bitWidth / 4) -> String {
        let text: String = String(self, radix: 16)
        return String(repeating: "0", count: Swift.max(0, digits - text.count)) + text
    }
}

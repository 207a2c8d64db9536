// Snapshots of arrays, strings, truth values and floating-point numbers. A literal keeps meaning an integer.

extension SnapshotWriter {
    /// Writes the number of bytes as a `UInt64`, then the bytes.
    @inlinable
    public mutating func write(_ bytes: [UInt8]) throws(SnapshotError) { try writeBytes(bytes.span.bytes) }

    /// Writes the length of its UTF-8 as a `UInt64`, then that.
    @_disfavoredOverload
    public mutating func write(_ text: String) throws(SnapshotError) {
        var text = text
        text.makeContiguousUTF8()
        try writeBytes(text.utf8.span.bytes)
    }

    /// Writes one byte, 0 or 1.
    @inlinable
    public mutating func write(_ value: Bool) throws(SnapshotError) { try write(value ? UInt8(1) : 0) }

    /// Writes the eight bytes of its bit pattern.
    @inlinable @_disfavoredOverload
    public mutating func write(_ value: Double) throws(SnapshotError) { try write(value.bitPattern) }
}

extension SnapshotReader {
    /// Reads bytes that were written with their length, and copies them into an array.
    ///
    /// - Throws: ``SnapshotError/truncated(neededBytes:leftBytes:)``
    @_disfavoredOverload
    public mutating func read(_ type: [UInt8].Type = [UInt8].self) throws(SnapshotError) -> [UInt8] {
        try readBytes().withUnsafeBytes { Array($0) }
    }

    /// Reads a string that was written as its length and its UTF-8 bytes.
    ///
    /// - Throws: also ``SnapshotError/malformed(_:)`` where the bytes are not UTF-8.
    @_disfavoredOverload
    public mutating func read(_ type: String.Type = String.self) throws(SnapshotError) -> String {
        guard let text = try readBytes().withUnsafeBytes({ String(validating: $0, as: UTF8.self) }) else {
            throw .malformed("a string is read where the bytes are not UTF-8")
        }
        return text
    }

    /// Reads one byte as a truth value.
    ///
    /// - Throws: also ``SnapshotError/malformed(_:)`` where the byte is neither 0 nor 1.
    @_disfavoredOverload
    public mutating func read(_ type: Bool.Type = Bool.self) throws(SnapshotError) -> Bool {
        let byte = try read(UInt8.self)
        guard byte <= 1 else { throw .malformed("a Bool is read where the byte is \(byte)") }
        return byte == 1
    }

    /// Reads the eight bytes of a number's bit pattern.
    ///
    /// - Throws: ``SnapshotError/truncated(neededBytes:leftBytes:)``
    @inlinable @_disfavoredOverload
    public mutating func read(_ type: Double.Type = Double.self) throws(SnapshotError) -> Double {
        Double(bitPattern: try read(UInt64.self))
    }
}

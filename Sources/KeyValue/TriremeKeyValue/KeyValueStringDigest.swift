// A string's part of the state's digest.

/// A long string is hashed in blocks, so that APPEND and SETRANGE hash only the blocks that they change.
enum KeyValueStringDigest {
    /// Strings up to this length are hashed whole. Versions 1 to 3 have no longer ones, so their digests stay.
    static var wholeBytesMaximum: Int { 1 << 20 }
    private static var blockBytes: Int { 8_192 }

    @inline(__always)
    static func of(_ value: UnsafeRawBufferPointer, _ hash: UInt64) -> UInt64 {
        value.count <= wholeBytesMaximum
            ? KeyValueHash.hash(value, seed: hash) : ofBlocks(value, touching: 0..<value.count, hash)
    }

    /// The sum over those blocks of a long string that a range touches. The range may reach past the string's end.
    @inline(never)
    static func ofBlocks(_ value: UnsafeRawBufferPointer, touching range: Range<Int>, _ hash: UInt64) -> UInt64 {
        var sum: UInt64 = 0
        let first = range.lowerBound / blockBytes * blockBytes
        for start in stride(from: first, to: min(range.upperBound, value.count), by: blockBytes) {
            let block = UnsafeRawBufferPointer(rebasing: value[start..<min(start + blockBytes, value.count)])
            sum &+= KeyValueHash.hash(block, seed: hash &+ UInt64(start) &* 0x9E37_79B9_7F4A_7C15)
        }
        return sum
    }
}

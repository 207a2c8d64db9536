// A string's part of the state's digest.

/// A long string is hashed in blocks, so that APPEND and SETRANGE hash only the blocks that they change.
///
/// With ``KeyValueForm/inBlocks``, the sum over the blocks is multiplied by the key's hash, made odd. So RENAME can exchange that factor.
/// Earlier versions seed each block with the key, and have blocks only beyond 1 MiB.
enum KeyValueStringDigest {
    /// From this version on, strings beyond ``shortBytesMaximum`` are written with that form ◆.
    static var blocksVersion: Int { 9 }
    static var shortBytesMaximum: Int { 8_192 }
    private static var formerWholeBytesMaximum: Int { 1 << 20 }

    @inline(__always)
    static func hasBlocks(_ bytes: Int, _ form: KeyValueForm) -> Bool {
        form.contains(.inBlocks) || bytes > formerWholeBytesMaximum
    }

    @inline(__always)
    static func of(_ value: UnsafeRawBufferPointer, _ hash: UInt64, _ form: KeyValueForm) -> UInt64 {
        hasBlocks(value.count, form)
            ? ofBlocks(value, touching: 0..<value.count, hash, form) : KeyValueHash.hash(value, seed: hash)
    }

    /// The part of those blocks that a range touches. The range may reach past the string's end.
    @inline(never)
    static func ofBlocks(
        _ value: UnsafeRawBufferPointer, touching range: Range<Int>, _ hash: UInt64, _ form: KeyValueForm
    ) -> UInt64 {
        let (blockBytes, seed, factor): (Int, UInt64, UInt64) =
            form.contains(.inBlocks) ? (2_048, 0, hash | 1) : (8_192, hash, 1)
        var sum: UInt64 = 0
        let first: Int = range.lowerBound / blockBytes * blockBytes
        for start in stride(from: first, to: min(range.upperBound, value.count), by: blockBytes) {
            let block = UnsafeRawBufferPointer(rebasing: value[start..<min(start + blockBytes, value.count)])
            sum &+= KeyValueHash.hash(block, seed: seed &+ UInt64(start) &* 0x9E37_79B9_7F4A_7C15)
        }
        return sum &* factor
    }

    /// The digest of a string in blocks under another key.
    static func renaming(_ digest: UInt64, from old: UInt64, to new: UInt64) -> UInt64 {
        // An odd number is its own inverse in the lowest three bits, and each of Newton's steps doubles those.
        var inverse: UInt64 = old | 1
        for _ in 0..<5 { inverse &*= 2 &- (old | 1) &* inverse }
        return digest &* inverse &* (new | 1)
    }
}

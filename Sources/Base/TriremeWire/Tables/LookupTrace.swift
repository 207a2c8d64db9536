// Records which keys a command looks up in one large table, for ``KeyPredictor``.
import CTriremeMemory

/// One word with a byte of the hash of each of the next seven lookups.
///
/// Copies of a table share the word, and other threads may read those copies. So the accesses are atomic, and a trace is only a hint.
@usableFromInline struct LookupTrace {
    /// A marker bit, which each lookup shifts up by a byte. The trace is full once the marker is the sign bit.
    private static var empty: UInt64 { 1 << 7 }

    @usableFromInline let word: UnsafeMutablePointer<UInt64>

    /// - Parameter owner: a ``TableStore``'s row with its ``EntryPages``. That row caches no digest, so the trace takes the digest's place.
    @inlinable @inline(__always) init(in owner: RawRow) { word = owner.digestSum }

    func begin() { trm_word64_store(word, Self.empty) }

    @inlinable @inline(__always) func note(_ tag: UInt32) {
        guard case let bytes = trm_word64_load(word), Int64(bitPattern: bytes) > 0 else { return }
        trm_word64_store(word, bytes << 8 | UInt64(UInt8(truncatingIfNeeded: tag)))
    }

    /// Returns `nil` if no trace has begun. That happens where a write has replaced the owner by a copy.
    func end() -> Lookups? {
        let bytes: UInt64 = trm_word64_load(word)
        trm_word64_store(word, 0)
        return bytes == 0 ? nil : Lookups(bytes: bytes)
    }

    struct Lookups {
        fileprivate let bytes: UInt64

        var isFull: Bool { Int64(bitPattern: bytes) < 0 }

        /// It is also true for up to 3 % of the other tags.
        func mayInclude(_ tag: UInt32) -> Bool {
            sequence(first: bytes) { $0 >> 8 }.prefix { $0 > LookupTrace.empty }.contains { $0 & 0xFF == tag & 0xFF }
        }
    }
}

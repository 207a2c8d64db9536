// The bytes of a piece of a stream (docs/internals/disk-format.md#the-key-value-store).

/// A list of entries, little-endian: a kind, the `u32` lengths of two strings, a `u64` number unless it is about a field, and the strings.
struct KeyValuePiece {
    enum Kind: UInt8 {
        /// Key, value, deadline.
        case string, smallHash
        /// Key. It is absent, or a large hash whose fields follow.
        case nothing
        /// Key, bytes, their offset in a string.
        case bytes
        /// Key. The next fields are this large hash's.
        case hash
        /// Key and deadline of a large hash, or of a string in a lean stream.
        case deadline
        /// Name, and value if there is one.
        case field, noField
        /// An encoded ``KeyValueSessions/Update``, in a lean stream.
        case sessions
        /// The hash of a watched key, and its token. These end the freeze's piece, since an earlier release stops at the first of them.
        case token

        var hasNumber: Bool { self != .field && self != .noField }
    }
    struct Entry {
        let kind: Kind
        let first: UnsafeRawBufferPointer
        let second: UnsafeRawBufferPointer
        let number: UInt64
    }

    private(set) var bytes: [UInt8] = []

    mutating func reserve(_ count: Int) { bytes.reserveCapacity(count) }

    mutating func add(
        _ kind: Kind, _ first: UnsafeRawBufferPointer, _ second: UnsafeRawBufferPointer? = nil, number: UInt64 = 0
    ) {
        bytes.append(kind.rawValue)
        withUnsafeBytes(of: (UInt32(first.count).littleEndian, UInt32(second?.count ?? 0).littleEndian)) { bytes += $0 }
        if kind.hasNumber { withUnsafeBytes(of: number.littleEndian) { bytes += $0 } }
        bytes += first
        if let second { bytes += second }
    }

    /// Returns false at the first entry that is malformed, or for which `body` does.
    static func visit(_ piece: [UInt8], _ body: (Entry) -> Bool) -> Bool {
        piece.withUnsafeBytes { all in
            var place = 0
            func take<Number: FixedWidthInteger & BitwiseCopyable>(_: Number.Type) -> Number {
                defer { place += Number.bitWidth / 8 }
                return Number(littleEndian: all.loadUnaligned(fromByteOffset: place, as: Number.self))
            }
            while place < all.count {
                guard let kind = Kind(rawValue: take(UInt8.self)), all.count - place >= (kind.hasNumber ? 16 : 8) else {
                    return false
                }
                let (first, second) = (Int(take(UInt32.self)), Int(take(UInt32.self)))
                let number = kind.hasNumber ? take(UInt64.self) : 0
                guard all.count - place >= first + second,
                    body(
                        Entry(
                            kind: kind, first: .init(rebasing: all[place..<place + first]),
                            second: .init(rebasing: all[place + first..<place + first + second]), number: number))
                else { return false }
                place += first + second
            }
            return true
        }
    }
}

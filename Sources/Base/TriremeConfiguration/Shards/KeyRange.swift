// Which of the ranges a key falls into. It is Redis Cluster's hash slot, and it never changes.

/// Keys fall into 16,384 ranges, and each range belongs to one shard.
public enum KeyRange {
    /// How many ranges there are.
    @inlinable public static var count: Int { 16_384 }

    /// The range of a key: the low 14 bits of its CRC-16/XMODEM.
    ///
    /// If something stands between the key's first `{` and the next `}`, only that counts. So `{ada}.in` and `{ada}.out` share a shard.
    public static func of(_ key: UnsafeRawBufferPointer) -> Int {
        let (bytes, sums) = (UnsafeRawBufferPointer(rebasing: tag(of: key)), sums)
        var (sum, place) = (UInt16(0), 0)
        while place &+ 4 <= bytes.count {
            let word =
                Int(UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: place, as: UInt32.self))) ^ Int(sum) << 16
            sum = sums[768 &+ word >> 24] ^ sums[512 &+ word >> 16 & 255]
            sum ^= sums[256 &+ word >> 8 & 255] ^ sums[word & 255]
            place &+= 4
        }
        for byte in bytes[place...] { sum = sum << 8 ^ sums[Int(sum >> 8) ^ Int(byte)] }
        return Int(sum) & (count - 1)
    }
    /// The CRC of each byte that 0 to 3 zeros follow. With them four bytes take one step.
    private nonisolated(unsafe) static let sums: UnsafePointer<UInt16> = {
        let sums = UnsafeMutablePointer<UInt16>.allocate(capacity: 1_024)
        for place in 0..<1_024 {
            sums[place] = (0..<8 + place / 256 * 8).reduce(UInt16(place % 256) << 8) { sum, _ in
                sum << 1 ^ (sum >> 15) &* 0x1021
            }
        }
        return UnsafePointer(sums)
    }()
    /// The range of a number's decimal digits. A CRC is linear, so the digits need not be written out, nor be taken in their order.
    @usableFromInline static func of(decimal key: Int64) -> Int {
        var (sum, rest, row) = (UInt16(0), key.magnitude, groupSums)
        while rest >= 1_000 {
            sum ^= row[Int(truncatingIfNeeded: rest % 1_000)]
            (rest, row) = (rest / 1_000, row + 3_000)
        }
        return Int(sum ^ row[Int(truncatingIfNeeded: rest) &+ (key < 0 ? 2_000 : 1_000)])
    }
    /// For each group of three digits, from the right: the ranges of its 1,000 values with leading zeros, without, and after a minus sign.
    private nonisolated(unsafe) static let groupSums: UnsafePointer<UInt16> = {
        let signs = (0..<22).map { zeros in "0123456789-".utf8.map { UInt16(of([$0] + repeatElement(0, count: zeros))) }
        }
        let sums = UnsafeMutablePointer<UInt16>.allocate(capacity: 21_000)
        for place in 0..<21_000 {
            let (first, form) = (place / 3_000 * 3, place / 1_000 % 3)
            var (sum, rest, next) = (UInt16(0), place % 1_000, first)
            repeat {
                (sum, rest, next) = (sum ^ signs[next][rest % 10], rest / 10, next + 1)
            } while form == 0 ? next < first + 3 : rest > 0
            sums[place] = form == 2 ? sum ^ signs[next][10] : sum
        }
        return UnsafePointer(sums)
    }()

    /// The range of a ``ShardKey/lock``.
    package static func of(lock: UInt64) -> Int { Int(lock & 0x3FFF) }

    /// What counts of a key.
    static func tag(of key: UnsafeRawBufferPointer) -> Slice<UnsafeRawBufferPointer> {
        guard let open = key.firstIndex(of: UInt8(ascii: "{")),
            let close = key[(open + 1)...].firstIndex(of: UInt8(ascii: "}")), close > open + 1
        else { return key[...] }
        return key[(open + 1)..<close]
    }
    /// The range of a key's bytes.
    public static func of(_ key: [UInt8]) -> Int { key.withUnsafeBytes(of) }
    /// The range of a key's UTF-8.
    public static func of(_ key: String) -> Int {
        var key = key
        return key.withUTF8 { of(UnsafeRawBufferPointer($0)) }
    }
}

/// What decides the shard of a command or a query. Equal keys meet in one shard.
public struct ShardKey: Hashable, Sendable, ExpressibleByStringLiteral {
    /// The key's range.
    public let range: Int
    /// What a transaction locks: the range in the low 14 bits, and above them the FNV-1a of the key or of its tag. It is replicated state, so it
    /// never changes.
    @usableFromInline package let lock: UInt64

    /// The bytes of a text as it is spelled, like a key of Redis. If your state finds the text with `==`, use `init(text:)`.
    @inlinable public init(utf8 key: String) {
        range = KeyRange.of(key)
        lock = Self.lock(ofText: key, range)
    }
    /// A key of bytes.
    @inlinable public init(_ key: [UInt8]) { self = key.withUnsafeBytes { ShardKey($0) } }
    /// A key of bytes.
    @inlinable public init(_ key: UnsafeRawBufferPointer) {
        range = KeyRange.of(key)
        lock = Self.lock(of: key, range)
    }
    /// A number, such as an account's. It is the same key as its decimal digits, in every language.
    @inlinable public init(_ key: some BinaryInteger) {
        if let small = Int64(exactly: key) { self.init(decimal: small) } else { self.init(utf8: String(key)) }
    }
    /// Without a `String`, since a shard with locks or moved ranges needs the key of every command.
    @inlinable init(decimal key: Int64) {
        range = KeyRange.of(decimal: key)
        lock = Self.lock(ofDecimal: key, range)
    }

    // These three have no effects, so a caller that needs only the range does not compute the lock.
    @usableFromInline @inline(never) @_effects(readonly)
    static func lock(of key: UnsafeRawBufferPointer, _ range: Int) -> UInt64 {
        let hash: UInt64 = KeyRange.tag(of: key).reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
        return hash & ~0x3FFF | UInt64(range)
    }
    @usableFromInline @inline(never) @_effects(readonly)
    static func lock(ofText key: String, _ range: Int) -> UInt64 {
        var key = key
        return key.withUTF8 { lock(of: UnsafeRawBufferPointer($0), range) }
    }
    @usableFromInline @inline(never) @_effects(readnone)
    static func lock(ofDecimal key: Int64, _ range: Int) -> UInt64 {
        withUnsafeTemporaryAllocation(byteCount: 20, alignment: 1) { digits in
            var (first, rest) = (digits.count, key.magnitude)
            repeat {
                first -= 1
                (digits[first], rest) = (UInt8(ascii: "0") + UInt8(rest % 10), rest / 10)
            } while rest > 0
            if key < 0 {
                first -= 1
                digits[first] = UInt8(ascii: "-")
            }
            return lock(of: UnsafeRawBufferPointer(rebasing: digits[first...]), range)
        }
    }
    /// A key of text.
    public init(stringLiteral key: String) { self.init(utf8: key) }
}

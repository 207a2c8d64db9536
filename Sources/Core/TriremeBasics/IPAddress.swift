// An IPv4 or IPv6 address, as members, hosts and clients use it. A plain value of 16 bytes.

/// The words are the 128 bits of an IPv6 address, XOR those of ::ffff:0:0. So an IPv4 address is ``low`` alone, and messages and
/// records of IPv4 clusters have only that word. A number stands for an IPv4 address, and 0 for "none".
public struct IPAddress: BitwiseCopyable, Hashable, Comparable, Sendable, ExpressibleByIntegerLiteral {
    public var high: UInt64
    public var middle: UInt32
    public var low: UInt32

    @inlinable public init(high: UInt64, middle: UInt32, low: UInt32) {
        (self.high, self.middle, self.low) = (high, middle, low)
    }
    @inlinable public init(v4 address: UInt32) { self.init(high: 0, middle: 0, low: address) }
    @inlinable public init(integerLiteral address: UInt32) { self.init(v4: address) }

    /// - Parameter bytes: 4 or 16, in network order.
    public init(bytes: some Collection<UInt8>) {
        precondition(bytes.count == 4 || bytes.count == 16, "an address has 4 or 16 bytes")
        func word(_ part: some Sequence<UInt8>) -> UInt64 { part.reduce(0) { $0 << 8 | UInt64($1) } }
        self.init(v4: UInt32(word(bytes.suffix(4))))
        guard bytes.count == 16 else { return }
        (high, middle) = (word(bytes.prefix(8)), UInt32(word(bytes.dropFirst(8).prefix(4))) ^ 0xFFFF)
    }
    /// 4 or 16, in network order.
    public var bytes: [UInt8] {
        let all: [UInt8] = withUnsafeBytes(of: (high.bigEndian, (middle ^ 0xFFFF).bigEndian, low.bigEndian), Array.init)
        return isV6 ? all : all.suffix(4)
    }

    @inlinable public var isV6: Bool { high != 0 || middle != 0 }
    /// 0.0.0.0 or ::, which stand for all addresses of their family.
    public var isAny: Bool { high == 0 && low == 0 && (middle == 0 || middle == 0xFFFF) }
    public var isLoopback: Bool { isV6 ? self == Self.loopback(v6: true) : low >> 24 == 127 }
    public var isMulticast: Bool { isV6 ? high >> 56 == 0xFF : low >> 28 == 0xE }
    /// Such an address means something only together with an interface.
    public var isLinkLocalV6: Bool { high >> 54 == 0x3FA }
    /// Whether a member can have it.
    public var isOfMachine: Bool { !isAny && !isMulticast && !isLinkLocalV6 && (isV6 || low >> 28 != 0xF) }

    public static func any(v6: Bool) -> Self { Self(high: 0, middle: v6 ? 0xFFFF : 0, low: 0) }
    public static func loopback(v6: Bool) -> Self { v6 ? Self(high: 0, middle: 0xFFFF, low: 1) : 0x7F00_0001 }

    /// A later address of a range of multicast groups.
    @inlinable public func advanced(by count: Int) -> Self {
        Self(high: high, middle: middle, low: low &+ UInt32(truncatingIfNeeded: count))
    }

    @inlinable public static func == (a: Self, b: Self) -> Bool {
        a.low == b.low && a.middle == b.middle && a.high == b.high
    }
    public static func < (a: Self, b: Self) -> Bool { (a.high, a.middle, a.low) < (b.high, b.middle, b.low) }
}

extension IPAddress: CustomStringConvertible {
    /// IPv6 has the form of RFC 5952: the first longest run of two or more zeros is left out.
    public var description: String {
        let bytes: [UInt8] = bytes
        guard isV6 else { return bytes.map(String.init).joined(separator: ".") }
        let groups: [Int] = (0..<8).map { Int(bytes[2 * $0]) << 8 | Int(bytes[2 * $0 + 1]) }
        var zeros: Range<Int> = 0..<0
        for start in groups.indices {
            let count: Int = groups[start...].prefix { $0 == 0 }.count
            if count > max(1, zeros.count) { zeros = start..<start + count }
        }
        func text(_ part: ArraySlice<Int>) -> String { part.map { String($0, radix: 16) }.joined(separator: ":") }
        return zeros.isEmpty
            ? text(groups[...]) : text(groups[..<zeros.lowerBound]) + "::" + text(groups[zeros.upperBound...])
    }
}

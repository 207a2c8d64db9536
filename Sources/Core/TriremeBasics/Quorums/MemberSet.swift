// Sets of members as bitmaps: what every quorum is judged on.

/// A set of members as a bitmap: bit i stands for member i.
public struct MemberSet: Hashable, Sendable, CustomStringConvertible {
    public var bits: UInt16
    @inlinable public init(bits: UInt16 = 0) { self.bits = bits }
    @inlinable public init(only member: ReplicaID) { bits = 1 << member.rawValue }
    public init(_ members: some Sequence<Int>) {
        self.init()
        for member in members { insert(ReplicaID(member)) }
    }
    @inlinable @inline(__always) public static func first(_ n: Int) -> Self { Self(bits: UInt16((1 << n) - 1)) }
    @inlinable public var count: Int { bits.nonzeroBitCount }
    @inlinable public var isEmpty: Bool { bits == 0 }
    @inlinable @inline(__always) public func contains(_ id: ReplicaID) -> Bool { bits >> id.rawValue & 1 != 0 }
    @inlinable public mutating func insert(_ id: ReplicaID) { bits |= 1 << id.rawValue }
    @inlinable @inline(__always) public mutating func remove(_ id: ReplicaID) { bits &= ~(1 << id.rawValue) }
    @inlinable public func intersection(_ other: Self) -> Self { Self(bits: bits & other.bits) }
    @inlinable public func union(_ other: Self) -> Self { Self(bits: bits | other.bits) }
    @inlinable public func subtracting(_ other: Self) -> Self { Self(bits: bits & ~other.bits) }
    @inlinable public func isSubset(of other: Self) -> Bool { bits & ~other.bits == 0 }
    /// The other members of `n`.
    @inlinable public func complement(_ n: Int) -> Self { Self(bits: ~bits & Self.first(n).bits) }
    /// The highest member, plus one; 0 for the empty set.
    @inlinable public var width: Int { 16 - bits.leadingZeroBitCount }
    /// The places that these members have among `seats`, counted from the lowest.
    @inlinable public func ranks(among seats: Self) -> Self {
        guard seats.width != seats.count else { return intersection(seats) }
        var ranks = Self()
        for (rank, seat) in seats.enumerated() where contains(seat) { ranks.insert(ReplicaID(rank)) }
        return ranks
    }
    /// The reverse of ``ranks(among:)``.
    public func seats(among seats: Self) -> Self {
        Self(seats.enumerated().filter { contains(ReplicaID($0.offset)) }.map(\.element.index))
    }
    /// Those in the set, in rising order.
    public var members: [Int] { (0..<16).filter { bits >> $0 & 1 != 0 } }
    public var description: String { "{" + members.map(String.init).joined(separator: ", ") + "}" }
}

extension MemberSet: Sequence {
    /// Gives the members in rising order.
    public struct Iterator: IteratorProtocol {
        @usableFromInline var left: UInt16
        @inlinable init(left: UInt16) { self.left = left }
        @inlinable public mutating func next() -> ReplicaID? {
            guard left != 0 else { return nil }
            defer { left &= left &- 1 }
            return ReplicaID(left.trailingZeroBitCount)
        }
    }
    @inlinable public func makeIterator() -> Iterator { Iterator(left: bits) }
}

// The members as a circle, in which the lowest follows the highest. The starting point need not be in the set.
extension MemberSet {
    @inlinable public func member(after start: ReplicaID) -> ReplicaID? {
        let above = bits & (0xFFFE << start.rawValue)
        return isEmpty ? nil : ReplicaID((above != 0 ? above : bits).trailingZeroBitCount)
    }
    @inlinable public func member(before start: ReplicaID) -> ReplicaID? {
        let below = bits & ~(0xFFFF << start.rawValue)
        return isEmpty ? nil : ReplicaID(15 - (below != 0 ? below : bits).leadingZeroBitCount)
    }
    /// Each member once, forwards round the circle.
    @inlinable public func circle(after start: ReplicaID) -> Circle { Circle(self, from: start, isForward: true) }
    /// Each member once, backwards round the circle.
    @inlinable public func circle(before start: ReplicaID) -> Circle { Circle(self, from: start, isForward: false) }

    public struct Circle: Sequence, IteratorProtocol {
        @usableFromInline var left: MemberSet
        @usableFromInline let start: ReplicaID
        @usableFromInline let isForward: Bool

        @inlinable init(_ members: MemberSet, from start: ReplicaID, isForward: Bool) {
            left = members
            self.start = start
            self.isForward = isForward
        }
        @inlinable public mutating func next() -> ReplicaID? {
            guard let member = isForward ? left.member(after: start) : left.member(before: start) else { return nil }
            left.remove(member)
            return member
        }
    }
}

// A member's number, and its role (PROTOCOL §2, §10).

/// A member's identity within a configuration, which is also its lane index: 0 ..< 15.
public struct ReplicaID: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let rawValue: UInt8
    @inlinable public init(_ rawValue: UInt8) { self.rawValue = rawValue }
    @inlinable public init(_ rawValue: Int) { self.rawValue = UInt8(truncatingIfNeeded: rawValue) }
    @inlinable public var index: Int { Int(rawValue) }
    @inlinable public static func < (a: Self, b: Self) -> Bool { a.rawValue < b.rawValue }
    public var description: String { "\(rawValue)" }
}

/// What the member in a seat does.
public enum SeatRole: UInt8, Sendable, CaseIterable {
    case vacant
    /// It follows the order, and never promises or votes ◆.
    case learner
    /// It stores and votes, and has no state.
    case witness
    case voter
}

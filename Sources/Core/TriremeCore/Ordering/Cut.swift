// A cut: one position per lane (PROTOCOL §2). Its size is the same at any load.

/// One position per lane, a timestamp and the epoch that it was made in. Cuts form a lattice under ``join(_:)``.
///
/// A plain value of fixed size (about 400 bytes) without references; lanes beyond the configuration are empty.
///
/// Functions take it, and what contains it, as `@_addressable`: Swift would otherwise copy all of it for each element that a loop reads.
public struct Cut: Sendable {
    public var positions: InlineArray<16, Position>
    /// Microseconds since 1970, by its proposer's ``AgreedClock``; execution makes it monotone.
    public var timestamp: UInt64
    public var epoch: UInt32
    /// What is in force after the slots that this cut stands for. A cut that is proposed raises nothing.
    public var versions = Versions.first

    @inlinable public init(epoch: UInt32 = 0) {
        positions = InlineArray(repeating: .empty)
        timestamp = 0
        self.epoch = epoch
    }
    @inlinable public subscript(lane: Int) -> Position {
        get { positions[lane] }
        set { positions[lane] = newValue }
    }
    /// The component-wise maximum, and the later timestamp. Cost: one pass over the lanes.
    public mutating func join(_ other: @_addressable Cut) {
        for lane in 0..<other.width(atLeast: 0) where positions[lane] < other.positions[lane] {
            positions[lane] = other.positions[lane]
        }
        timestamp = max(timestamp, other.timestamp)
        epoch = max(epoch, other.epoch)
        versions.join(other.versions)
    }
    /// Takes up what a decided entry adds.
    public mutating func join(_ entry: @_addressable Entry) {
        switch entry.kind {
        case .cut: join(entry.storage)
        case .configuration: versions.join(entry.versions)
        // Members that were not decided for the epoch after the present one have no effect ◆.
        case .members: if entry.membersEpoch == nextEpoch { epoch = max(epoch, nextEpoch) }
        case .nothing: break
        }
    }
    /// The one that begins with the next members. A cut of no slot belongs to the first.
    var nextEpoch: UInt32 { max(epoch, 1) &+ 1 }
    /// The highest lane that is not empty, plus one; at least `least`.
    @_addressableSelf public func width(atLeast least: Int) -> Int {
        // Bounds that are constants let the compiler unroll it.
        for lane in (0..<Limits.members).reversed() where !positions[lane].isEmpty { return max(least, lane + 1) }
        return least
    }

    /// Whether every position of `other` is at or below this cut's.
    public func covers(_ other: @_addressable Cut) -> Bool {
        for lane in 0..<Limits.members where positions[lane] < other.positions[lane] { return false }
        return true
    }
}

extension Cut: Equatable {
    public static func == (a: @_addressable Cut, b: @_addressable Cut) -> Bool {
        guard a.timestamp == b.timestamp, a.epoch == b.epoch, a.versions == b.versions else { return false }
        for lane in 0..<Limits.members where a.positions[lane] != b.positions[lane] { return false }
        return true
    }
}

// What a shard tells its consumers of a move.
import TriremeConfiguration

/// Ranges have another owner. The source tells it after their last event, and the target before their first.
public struct RangeChange: Sendable, Hashable {
    /// The ranges that have moved together.
    public let ranges: KeyRanges
    /// The shard that has had them.
    public let source: Int
    /// The shard that has them now.
    public let target: Int
    /// True in the target, and false in the source.
    public let hasArrived: Bool

    /// A change from its parts, for a consumer's tests.
    public init(ranges: KeyRanges, source: Int, target: Int, hasArrived: Bool) {
        (self.ranges, self.source, self.target, self.hasArrived) = (ranges, source, target, hasArrived)
    }
}

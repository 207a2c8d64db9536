/// Where a remote client's subscription begins.
public struct FeedStart: Hashable, Sendable {
    package enum Kind: UInt32, CaseIterable, Sendable {
        case after, first, oldestKept, newest
    }
    package let kind: Kind
    package private(set) var position: FeedPosition?

    package init(_ kind: Kind, position: FeedPosition? = nil) {
        (self.kind, self.position) = (kind, kind == .after ? position : nil)
    }

    /// With the entry that follows this position; for `nil` as ``first``.
    public static func after(_ position: FeedPosition?) -> FeedStart {
        position == nil ? first : FeedStart(.after, position: position)
    }
    /// With the cluster's very first entry.
    public static var first: FeedStart { FeedStart(.first) }
    /// With the oldest entry that the replica keeps.
    public static var oldestKept: FeedStart { FeedStart(.oldestKept) }
    /// With what the replica executes after the subscription has reached it.
    public static var newest: FeedStart { FeedStart(.newest) }
}

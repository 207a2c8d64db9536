// Positions in the feeds of one replica.
import TriremeExecution

/// What one replica keeps of a feed at one moment.
public struct FeedBounds: Hashable, Sendable {
    /// All entries after this position are kept. The replica may drop some at once, so use ``Feed/fromOldestKept()`` to read them.
    public let oldest: FeedPosition
    /// Read after this position to get only what the replica has not executed yet.
    public let newest: FeedPosition
}

extension FeedPosition {
    package init(_ place: FeedPlace, in facts: FeedFacts) {
        self.init(cluster: facts.cluster(of: place), slot: place.slot, index: place.index, number: place.number)
    }
    package var place: FeedPlace { FeedPlace(slot: slot, index: index, number: number) }
}

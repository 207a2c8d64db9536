// Whose order a position of the feeds names (PROTOCOL §17, eras). A value, which the reactor posts to the consumers.
import TriremeConfiguration
import TriremeCore

/// This cluster's history, the clusters from whose backups it descends, and the holds.
package struct FeedFacts: Equatable, Sendable {
    /// A cluster whose order this one continues.
    package struct Era: Equatable, Sendable {
        /// With the ID of its history mixed in.
        package let cluster: ClusterID
        /// That of its backup. After `recover`, the last one that is known as decided.
        package let lastSlot: UInt64
    }
    /// As the cluster file has it.
    private let configured: ClusterID
    package var history: ClusterHistory = .unnamed
    /// Oldest first.
    package var eras: [Era] = []
    package var holds: [Hold] = []

    package init(cluster: ClusterID) { configured = cluster }

    /// What the positions of new entries name. A second founding uses the same slots again, so it must not use the same name.
    package var cluster: ClusterID { configured.tagged(with: history.id) }

    /// The cluster that has ordered a place. The place after a command has the name that the command's own position has.
    package func cluster(of place: FeedPlace) -> ClusterID {
        eras.first { place.slot <= $0.lastSlot }?.cluster ?? (place.number == .max ? configured : cluster)
    }

    /// Whether this cluster's order contains, or will contain, that place of a cluster.
    package func continues(_ other: ClusterID, at place: FeedPlace) -> Bool {
        history.isSettled && place.isNamed(cluster, by: other)
            || eras.contains { place.isNamed($0.cluster, by: other) && place.slot <= $0.lastSlot }
    }
    /// The era of which a position is, whatever its slot.
    package func era(of other: ClusterID, at place: FeedPlace) -> Era? {
        eras.first { place.isNamed($0.cluster, by: other) }
    }
    /// Whether a founding with this cluster file has given this name to its positions.
    package func isSomeHistory(_ other: ClusterID) -> Bool { other.isHistory(of: configured) }
}

extension FeedPlace {
    /// Two places come without the history: the one after a command, and the start of a feed that is read during the founding.
    fileprivate func isNamed(_ history: ClusterID, by name: ClusterID) -> Bool {
        name == history || (number == .max || slot == 0) && history.isHistory(of: name)
    }
}

extension ClusterID {
    fileprivate func tagged(with history: UInt64) -> ClusterID {
        let mask = ClusterHistory.mask(of: history)
        return ClusterID(high: high ^ mask.high, low: low ^ mask.low)
    }
    /// Whether this is the cluster file's ID, with or without some history mixed in.
    package func isHistory(of configured: ClusterID) -> Bool {
        configured.tagged(with: low ^ configured.low) == self
    }
}

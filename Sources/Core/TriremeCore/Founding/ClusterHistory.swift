// Which founding of a cluster a data directory belongs to (PROTOCOL §9, founding).

/// A cluster file can be used to found a cluster more than once, so its clusterID does not identify the data. Each founding draws an ID.
public struct ClusterHistory: Equatable, Hashable, Sendable {
    /// The raw values are stored and sent.
    public enum Stage: UInt8, Sendable {
        /// The replica belongs to the history ``id``. Only such a replica takes part in the protocol.
        case settled = 0
        /// A founder's directory is new. It joins a history that exists, and otherwise helps to found one.
        case empty = 1
        /// A founder has agreed to ``id``, and waits until all founders have.
        case pledged = 2
        /// The directory is new, and may only join a history that exists.
        case joining = 3
    }

    public var stage: Stage
    /// 0 in a new directory, and in a cluster that a release before 0.10.0 has founded.
    public var id: UInt64

    public init(_ stage: Stage, id: UInt64 = 0) { (self.stage, self.id) = (stage, id) }

    /// The history of a cluster that a release before 0.10.0 has founded. No later founding draws its ID.
    public static var unnamed: ClusterHistory { ClusterHistory(.settled) }
    public var isSettled: Bool { stage == .settled }

    /// The bits that a history flips in its cluster's 128. History 0 flips none.
    ///
    /// The high word gets a hash of the ID, so another cluster's bits never pass for a history of this one.
    @inlinable public static func mask(of id: UInt64) -> (low: UInt64, high: UInt64) {
        let product: UInt64 = id &* 0x9E37_79B9_7F4A_7C15
        return (id, product ^ product >> 29)
    }
}

// Where an event or a command stands in its feed, as a consumer may store it and show it to any replica.
import TriremeConfiguration

/// An entry's place in a feed. It is the same at every replica, and no two entries of a feed share one.
///
/// Store its ``description`` together with the entry's effect, and go on after it: ``Replica/events(after:)``.
public struct FeedPosition: Hashable, Comparable, Sendable, LosslessStringConvertible {
    /// The cluster that has ordered the entry. That may be one whose backup has founded this cluster.
    ///
    /// Without shards, the ID that the founding has drawn is mixed in. So it differs from the `clusterID`, and from that of a second founding.
    public let cluster: ClusterID
    /// The slot of the command.
    public let slot: UInt64
    /// The command's index in its slot. An event of a timer has the first index of the batch before which it fired.
    public let index: UInt32
    /// How many entries with this slot and index come before it.
    public let number: UInt32

    /// A position from its parts.
    @inlinable public init(cluster: ClusterID, slot: UInt64, index: UInt32, number: UInt32) {
        self.cluster = cluster
        self.slot = slot
        self.index = index
        self.number = number
    }
    /// The position after all entries of a command. For the position of a read, the entries after it are those that the read has not seen.
    public init(_ position: CommandPosition) {
        let (slot, index) = position.isStartOfSlot ? (max(position.slot, 1) - 1, .max) : (position.slot, position.index)
        self.init(cluster: position.cluster, slot: slot, index: index, number: .max)
    }
    /// From the text of ``description``; `nil` for anything else.
    public init?(_ description: String) {
        guard let colon = description.lastIndex(of: ":"), let command = CommandPosition(String(description[..<colon])),
            let number = UInt32(description[colon...].dropFirst())
        else { return nil }
        self.init(cluster: command.cluster, slot: command.slot, index: command.index, number: number)
    }
    /// From a stored ``description``. A consumer that took bad text for no position would get all entries again.
    ///
    /// - Throws: `invalidArgument` for any other text.
    public init(stored text: String) throws(TriremeError) {
        guard let position = FeedPosition(text) else {
            throw TriremeError(
                .invalidArgument,
                "\(String(text.prefix(100)).debugDescription) is no position of a feed; that is a cluster ID and three numbers with colons "
                    + "between them: store an entry's position.description")
        }
        self = position
    }
    /// Cluster, slot, index and number, with colons between them.
    public var description: String { "\(cluster):\(slot):\(index):\(number)" }

    /// The order of the feed, also across a backup. Between positions of unrelated clusters it has no meaning.
    public static func < (a: FeedPosition, b: FeedPosition) -> Bool {
        (a.slot, a.index, a.number, a.cluster.high, a.cluster.low) < (
            b.slot, b.index, b.number, b.cluster.high, b.cluster.low
        )
    }

}

/// One event, or one command that was executed. All of it is the same at every replica.
public struct FeedEntry<Value> {
    /// Go on after this position to get the next entry.
    public let position: FeedPosition
    /// The agreed time of its batch, in microseconds since 1970.
    public let timestamp: UInt64
    /// The session of its command; `nil` for a command without one, and for an event of a timer or of a session's end.
    public let session: UInt64?
    /// The version of the state machine that was in force.
    public let version: Int
    /// The event or the command.
    public let value: Value

    /// An entry from its parts, for a consumer's tests.
    @inlinable public init(position: FeedPosition, timestamp: UInt64, session: UInt64?, version: Int, value: Value) {
        self.position = position
        self.timestamp = timestamp
        self.session = session
        self.version = version
        self.value = value
    }
}
extension FeedEntry: Sendable where Value: Sendable {}
extension FeedEntry: Equatable where Value: Equatable {}

/// The cause of a ``TriremeError/Code/trimmed``.
public struct TrimmedFeed: Error, Hashable, Sendable {
    /// The oldest position after which the replica can go on. Entries up to it are gone there.
    public let oldest: FeedPosition

    package init(oldest: FeedPosition) { self.oldest = oldest }
}

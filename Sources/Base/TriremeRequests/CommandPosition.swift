// Where a command stands in the agreed order, as a client may keep it and show it to any replica.
import TriremeConfiguration
import TriremeStateMachine

/// A command's place in the order of one cluster. It is the same at every replica, and no two commands share one.
///
/// Give it to a read as ``ReadStrength/atLeast(_:)`` to see that command at any replica. Its ``description`` can travel in a cookie or a
/// header, and ``init(_:)`` reads that back.
///
/// The position of a read is that of the last command that it has seen, or the start or the end of a slot. Two indexes that no command has
/// stand for those.
public struct CommandPosition: Hashable, Comparable, Sendable, LosslessStringConvertible {
    /// The cluster whose order this is. A replica of another cluster refuses the position.
    public let cluster: ClusterID
    /// The slot whose cut ordered the command.
    public let slot: UInt64
    /// How many commands of that slot come before it, as ``OrderPosition/index``.
    public let index: UInt32

    /// Puts a position together from parts that you have stored.
    @inlinable public init(cluster: ClusterID, slot: UInt64, index: UInt32) {
        self.cluster = cluster
        self.slot = slot
        self.index = index
    }

    /// From the text of ``description``; `nil` for anything else.
    public init?(_ description: String) {
        let parts = description.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
        guard parts.count == 3, let cluster = ClusterID(String(parts[0])), let slot = UInt64(parts[1]),
            let index = UInt32(parts[2])
        else { return nil }
        self.init(cluster: cluster, slot: slot, index: index)
    }
    /// Cluster, slot and index, with colons between them.
    public var description: String { "\(cluster):\(slot):\(index)" }

    /// The order of execution. Between positions of different clusters it has no meaning.
    public static func < (a: CommandPosition, b: CommandPosition) -> Bool {
        (a.slot, a.rank, a.cluster.high, a.cluster.low) < (b.slot, b.rank, b.cluster.high, b.cluster.low)
    }

    var isStartOfSlot: Bool { index == OrderPosition.startIndex }
    private var rank: Int { isStartOfSlot ? -1 : Int(index) }
}

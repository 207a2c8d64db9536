// How far the own lane lies on how many members: what a reply waits for that wants more copies than a quorum's (PROTOCOL §5).

/// Per number of members, the sequence up to which so many of them report this replica's own lane as durable, in its present
/// generation. What a member's durable snapshot covers counts as durable there (PROTOCOL §8).
public struct CopyReach: Sendable {
    /// The members' sequences, highest first.
    private var sequences = InlineArray<16, UInt64>(repeating: 0)
    public private(set) var members = 0
    /// How many acceptors there are. A client that was made before some were removed may want more.
    private let most: Int
    /// How many the smallest `Q2` has at present.
    public let quorum: Int

    public init(most: Int = Limits.members, quorum: Int = 1) { (self.most, self.quorum) = (most, quorum) }

    /// One more member holds the lane up to `sequence`.
    public mutating func add(_ sequence: UInt64) {
        var place = members
        while place > 0, sequences[place - 1] < sequence {
            sequences[place] = sequences[place - 1]
            place -= 1
        }
        sequences[place] = sequence
        members += 1
    }
    /// The highest sequence that at least `count` members hold, at least one of them; 0 where none is.
    public func reached(by count: Int) -> UInt64 {
        min(count, most) <= members ? sequences[max(min(count, most), 1) - 1] : 0
    }
}

extension ReplicaCore {
    /// What the acceptors report of this replica's own lane, this replica's own disk included. A position of another generation says
    /// nothing of this one's batches (PROTOCOL §4 ◆). Cost: an insertion sort of as many numbers as there are members.
    public func copyReach() -> CopyReach {
        var reach = CopyReach(most: membership.acceptors.count, quorum: membership.quorums.classic)
        for member in membership.acceptors {
            let durable = member == me ? lanes.durable(me) : status(of: member).durable(me.index)
            if durable.generation == generation { reach.add(durable.sequence) }
        }
        return reach
    }
}

// Who the members of the present epoch are, and what a quorum of them is (PROTOCOL §10, members).

/// The membership in force, as one replica sees it. Every loop over members or lanes, and every count of votes, asks it.
///
/// It is a type of its own because a ``Membership`` is copied into log items and messages, which have no use for quorums.
public struct ActiveMembership: Sendable {
    public let all: MemberSet
    /// All but this replica.
    public let others: MemberSet
    /// The number of lanes. A member's index is its lane, so every member lies below it.
    public let width: Int
    public let quorums: Quorums

    /// The members that the cluster file founds the cluster with.
    public init(founding quorums: Quorums, me: ReplicaID) {
        all = .first(quorums.members)
        others = all.subtracting(MemberSet(bits: 1 << me.rawValue))
        width = quorums.members
        self.quorums = quorums
    }

    /// Whether this replica is the only member.
    @inlinable public var isAlone: Bool { others.isEmpty }
}

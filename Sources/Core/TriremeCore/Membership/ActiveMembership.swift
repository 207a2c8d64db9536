// Whom a replica talks to, and what a quorum is in its epoch (PROTOCOL §10, members).

/// The membership in force, as one replica sees it. Every loop over members or lanes, and every count of votes, asks it.
///
/// It is a type of its own because a ``Membership`` is copied into log items and messages, which have no use for tables of quorums.
public struct ActiveMembership: Sendable {
    /// The newest members that this replica knows of, and itself. Those of its own epoch may all be gone while it catches up.
    public let all: MemberSet
    /// All but this replica.
    public let others: MemberSet
    /// Members without a state.
    public let stateless: MemberSet
    /// Whether this replica is a voter or a witness in its epoch.
    public let isAcceptor: Bool
    /// Whether this replica knows of no later epoch than its own.
    public let isLatest: Bool
    /// Whether the sequencer has a learner to promote or to remove.
    let hasPendingChange: Bool
    /// The number of lanes. A member's index is its lane, so every member lies below it. It never falls.
    public internal(set) var width: Int
    /// Those of this replica's own epoch ◆.
    public let quorums: Quorums

    /// The members that the cluster file founds the cluster with.
    public init(founding quorums: Quorums, me: ReplicaID) {
        let shape = Shape(founders: quorums.members)
        self.init(shape, quorums, talksTo: shape.members, isLatest: true, width: quorums.members, me: me)
    }

    init(_ shape: Shape, _ quorums: Quorums, talksTo members: MemberSet, isLatest: Bool, width: Int, me: ReplicaID) {
        let own = MemberSet(bits: 1 << me.rawValue)
        all = members.union(own)
        others = members.subtracting(own)
        stateless = shape.stateless
        isAcceptor = quorums.seats.contains(me)
        self.isLatest = isLatest
        hasPendingChange = !shape.joining.union(shape.leaving).isEmpty
        self.width = width
        self.quorums = quorums
    }

    /// The voters and witnesses of this replica's epoch.
    @inlinable public var acceptors: MemberSet { quorums.seats }
    /// The acceptors that have a state.
    @inlinable public var stateVoters: MemberSet { acceptors.subtracting(stateless) }
    /// Those of ``others`` that are no learners.
    @inlinable public var otherAcceptors: MemberSet { others.intersection(acceptors) }
    /// Those whose latest incarnations this replica names in its messages. An acceptor that has left is one of them for as long as this
    /// replica votes in that acceptor's epoch, so that nobody counts these votes together with those of a closed incarnation ◆.
    var named: MemberSet { all.union(acceptors) }
    /// Whether this replica is the only member.
    @inlinable public var isAlone: Bool { others.isEmpty }
}

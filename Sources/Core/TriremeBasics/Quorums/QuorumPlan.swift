// A quorum system as somebody has described it, before it is checked.

/// Rules number the acceptors from 0, in the order of their seats.
public enum QuorumPlan: Hashable, Sendable {
    case sizes(phase1: Int, classic: Int, fast: Int)
    /// Without `phase1`, whatever meets every `Q2` elects. Without `fast`, the smallest safe size decides on the fast path.
    case rules(phase1: QuorumRule?, classic: QuorumRule, fast: QuorumRule?)

    /// What a cluster gets whose acceptors change. It is ``Quorums/standard(members:)``, except that two members both have to vote.
    public static func majorities(of members: Int) -> QuorumPlan {
        let phase1 = members / 2 + 1
        return .sizes(
            phase1: phase1, classic: members == 2 ? 2 : members - phase1 + 1,
            fast: Quorums.smallestFast(members: members, phase1: phase1))
    }

    /// Checks it exactly.
    public func quorums(members: Int, allowSingleCopy: Bool) throws(QuorumError) -> Quorums {
        switch self {
        case .sizes(let phase1, let classic, let fast):
            try Quorums(
                members: members, phase1: phase1, classic: classic, fast: fast, allowSingleCopy: allowSingleCopy)
        case .rules(let phase1, let classic, let fast):
            try Quorums(
                members: members, phase1: phase1, classic: classic, fast: fast, allowSingleCopy: allowSingleCopy)
        }
    }
}

// What an operator asks of the members, before anything is checked.
import TriremeConfiguration
import TriremeCore
import TriremeRuntime

package enum ChangeRequest: Sendable {
    /// A replacement or a move.
    case seat(SeatChange)
    /// Without an id, the member gets the lowest vacant number.
    case add(address: IPAddress, role: MemberRole, id: Int?)
    /// Without a role, the member is removed.
    case assign(MemberRole?, to: Int, quorums: Configuration.QuorumSystem?)
    case quorums(Configuration.QuorumSystem)

    /// The member that it concerns; `nil` for the quorums.
    package func member(in report: ReplicaReport) -> Int? {
        switch self {
        case .seat(let change): change.member.index
        case .add(_, _, let id): id ?? report.lowestVacant
        case .assign(_, let id, _): id
        case .quorums: nil
        }
    }
}

extension ReplicaReport {
    /// Before this replica says that something holds already. One that is cut off may have missed a change.
    package func checkKnowsMembers() throws(TriremeError) {
        let heard = MemberSet(ids.filter { $0 == me || members[$0].isHeard })
        // Only a Q1 meets every quorum that may have decided one.
        if isInNewestEpoch, let quorums, quorums.isPhase1(heard) { return }
        throw TriremeError(
            .unavailable,
            "this replica is cut off or behind, and may not know the present members, so nothing was changed: ask another one"
        )
    }

    var lowestVacant: Int? { (0..<Limits.members).first { !shape.members.contains(ReplicaID($0)) } }
}

// What an operator asks of the members, before anything is checked.
import TriremeCore
import TriremeRuntime

package enum ChangeRequest: Sendable {
    /// A replacement or a move.
    case seat(SeatChange)
    /// Without an id, the member gets the lowest vacant number.
    case add(address: UInt32, role: MemberRole, id: Int?)
    /// Without a role, the member is removed.
    case assign(MemberRole?, to: Int, quorums: Configuration.QuorumSystem?)
    case quorums(Configuration.QuorumSystem)

    /// The member that it concerns; `nil` for the quorums.
    func member(in report: ReplicaReport) -> Int? {
        switch self {
        case .seat(let change): change.member.index
        case .add(_, _, let id): id ?? report.lowestVacant
        case .assign(_, let id, _): id
        case .quorums: nil
        }
    }
}

extension ReplicaReport {
    var lowestVacant: Int? { (0..<Limits.members).first { !shape.members.contains(ReplicaID($0)) } }
}

// What an operator asks of the members, before anything is checked.
import TriremeCore

package enum ChangeRequest: Sendable {
    /// A replacement or a move.
    case seat(SeatChange)
    /// Without an id, the member gets the lowest vacant number.
    case add(address: UInt32, role: MemberRole, id: Int?)
    /// Without a role, the member is removed.
    case assign(MemberRole?, to: Int, quorums: Configuration.QuorumSystem?)
    case quorums(Configuration.QuorumSystem)

    /// `nil` for the quorums, and for a new member without an id.
    var member: Int? {
        switch self {
        case .seat(let change): change.member.index
        case .add(_, _, let id): id
        case .assign(_, let id, _): id
        case .quorums: nil
        }
    }
}

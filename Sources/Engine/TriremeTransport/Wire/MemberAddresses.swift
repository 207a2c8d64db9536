// Whether a datagram comes from the member that it names. Pure: the UDP network and the simulator judge alike.
import TriremeCore

/// The addresses of all members.
///
/// The cluster's identifier does not tell a member from a stranger: a second cluster may have been set up with a copied
/// configuration, and a data directory may have been copied to another machine. The sender's address does.
public struct MemberAddresses: Equatable, Sendable {
    /// 0 where there is no such member, or no former address: nobody sends from 0.0.0.0.
    private var present: InlineArray<16, IPAddress> = InlineArray(repeating: 0)
    private var former: InlineArray<16, IPAddress> = InlineArray(repeating: 0)

    public init() {}

    /// - Parameter formerAddress: where the member was before, while it moves to `address`. Both are accepted.
    public mutating func set(_ address: IPAddress, formerAddress: IPAddress? = nil, of member: ReplicaID) {
        present[member.index] = address
        former[member.index] = formerAddress ?? 0
    }

    /// The address at which a member is, or to which it moves.
    public subscript(member: ReplicaID) -> IPAddress { present[member.index] }
    public func formerAddress(of member: ReplicaID) -> IPAddress? {
        former[member.index] == 0 ? nil : former[member.index]
    }

    /// Whether `receiver` accepts what `member` sends from `address`. In its own name a replica accepts its present address
    /// alone: whoever uses its identity at the former one has to be stopped.
    @inline(__always) @_addressableSelf
    public func accepts(_ address: IPAddress, from member: ReplicaID, at receiver: ReplicaID) -> Bool {
        guard address != 0 else { return false }
        return address == present[member.index] || (address == former[member.index] && member != receiver)
    }

    public static func == (a: Self, b: Self) -> Bool {
        for index in 0..<Limits.members where a.present[index] != b.present[index] || a.former[index] != b.former[index]
        {
            return false
        }
        return true
    }
}

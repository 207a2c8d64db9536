// Where a member is sent what is for it alone. The reactor's thread.
import TriremeCore

/// A member that moves has two addresses, and nobody says when it has moved: it is sent to where it was last heard, and before
/// that to both in turn.
public struct UnicastAddresses: Sendable {
    private var addresses: InlineArray<16, IPAddress> = InlineArray(repeating: 0)
    private var alternatives: InlineArray<16, IPAddress> = InlineArray(repeating: 0)
    /// Bit i: member i has two addresses.
    private var moving: UInt16 = 0
    /// Those of them that were not heard since this replica started.
    private var unheard: UInt16 = 0
    /// Those of them that are tried at a second address. The first one from which they are heard stays.
    private var sought: UInt16 = 0

    public init(_ members: MemberAddresses) {
        for index in 0..<Limits.members {
            let member = ReplicaID(index)
            addresses[index] = members[member]
            guard let former = members.formerAddress(of: member), former != members[member] else { continue }
            alternatives[index] = former
            moving |= 1 << UInt16(index)
        }
        unheard = moving
    }

    /// The member is at one address alone from now on.
    public mutating func move(_ member: ReplicaID, to address: IPAddress) {
        addresses[member.index] = address
        moving &= ~(1 << UInt16(member.rawValue))
        unheard &= moving
        sought &= moving
    }

    /// The member may be at either address.
    public mutating func seek(_ member: ReplicaID, at address: IPAddress, or other: IPAddress) {
        (addresses[member.index], alternatives[member.index]) = (address, other)
        moving |= 1 << UInt16(member.rawValue)
        unheard |= 1 << UInt16(member.rawValue)
        sought |= 1 << UInt16(member.rawValue)
    }
    func isSought(_ member: ReplicaID) -> Bool { sought & 1 << UInt16(member.rawValue) != 0 }

    /// The address for the next datagram to a member, or for all fragments of the next batch.
    public mutating func next(for member: Int) -> IPAddress {
        if unheard & 1 << UInt16(member) != 0 { exchange(member) }
        return addresses[member]
    }

    /// `member` has sent something from `address`, which is one of its two.
    public mutating func heard(_ member: ReplicaID, from address: IPAddress) {
        guard moving & 1 << UInt16(member.rawValue) != 0 else { return }
        unheard &= ~(1 << UInt16(member.rawValue))
        if addresses[member.index] != address { exchange(member.index) }
    }

    private mutating func exchange(_ member: Int) {
        let other = alternatives[member]
        alternatives[member] = addresses[member]
        addresses[member] = other
    }
}

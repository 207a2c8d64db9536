// What an operator has asked of one replica, and how a learner passes that on (PROTOCOL §10, roles).

public enum MemberRequest: Equatable, Sendable {
    case seat(SeatChange)
    case shape(ShapeChange)

    /// - Parameter epoch: the only one in which it counts, so that a late copy changes nothing.
    public func encode(epoch: UInt32, into w: inout WireWriter) {
        w.put(epoch)
        switch self {
        case .seat(let change):
            Self.put(change.member, at: change.address, into: &w)
            w.put(UInt8(change.keepsData ? 1 : 0))
        case .shape(let change):
            Self.put(change.member, at: change.address, into: &w)
            w.put(change.action.rawValue)
            w.put(change.role.rawValue)
            w.put(change.acceptors.bits)
            if let quorums = change.quorums { w.put(quorums) }
        }
    }

    /// With this bit in the member's byte, the address has 16 bytes instead of 4.
    private static var wideBit: UInt8 { 0x80 }

    private static func put(_ member: ReplicaID, at address: IPAddress, into w: inout WireWriter) {
        w.put(member.rawValue | (address.isV6 ? wideBit : 0))
        w.put(address, isWide: address.isV6)
    }

    package static func decode(_ bytes: UnsafeRawBufferPointer, epoch: UInt32) -> Self? {
        var r = WireReader(bytes)
        guard r.take() == epoch else { return nil }
        let first: UInt8 = r.take()
        guard first & ~wideBit < Limits.members else { return nil }
        let (member, address) = (ReplicaID(first & ~wideBit), r.takeAddress(isWide: first & wideBit != 0))
        let kind: UInt8 = r.take()
        if r.isComplete { return .seat(SeatChange(member, address: address, keepsData: kind != 0)) }
        guard let action = ShapeChange.Action(rawValue: kind), let role = SeatRole(rawValue: r.take()) else {
            return nil
        }
        let acceptors = MemberSet(bits: r.take())
        let change = ShapeChange(
            action: action, member: member, role: role, address: address, quorums: r.hasMore ? r.takeQuorumCode() : nil,
            acceptors: acceptors)
        return r.isComplete ? .shape(change) : nil
    }
}

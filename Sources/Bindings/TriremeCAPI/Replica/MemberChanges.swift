// Changes of members for C: the calling thread waits for them.
import CTriremeAPI
import Trireme

/// A checked copy of a `trireme_change`.
private enum MemberChange: Sendable {
    case add(address: String, role: MemberRole, id: Int?)
    case remove(Int, Configuration.QuorumSystem?)
    case replace(Int, address: String?)
    case move(Int, address: String)
    case role(MemberRole, of: Int, Configuration.QuorumSystem?)
    case quorums(Configuration.QuorumSystem)

    init(_ change: trireme_change, at replica: Replica) throws(TriremeError) {
        try check(reserved: change.reserved, of: "the change")
        let (member, address) = (Int(change.member), text(change.address))
        let role = try choice(change.role, "role", among: MemberRole.numbered)
        // A rule such as "any 3" counts the voters and witnesses after the change.
        let present = replica.members.filter { $0.role != .learner }.map(\.id)
        let others = present.filter { $0 != member }
        func quorums(among ids: [Int]) throws(TriremeError) -> Configuration.QuorumSystem? {
            guard let json = text(change.quorums) else { return nil }
            return try ClusterFile.quorums(json, among: ids.sorted())
        }
        func known() throws(TriremeError) -> Int {
            guard (0...14).contains(member) else {
                throw .argument("member is \(member); a number from 0 to 14 is needed")
            }
            return member
        }
        switch Int(change.kind) {
        case TRIREME_ADD_MEMBER:
            self = try .add(address: required(address, "address"), role: role, id: member == -1 ? nil : known())
        case TRIREME_REMOVE_MEMBER: self = try .remove(known(), quorums(among: others))
        case TRIREME_REPLACE_MEMBER: self = try .replace(known(), address: address)
        case TRIREME_MOVE_MEMBER: self = try .move(known(), address: required(address, "address"))
        case TRIREME_SET_ROLE:
            self = try .role(role, of: known(), quorums(among: role == .learner ? others : others + [member]))
        case TRIREME_SET_QUORUMS: self = .quorums(try required(quorums(among: present), "quorums"))
        default:
            throw .argument(
                "the change's kind is \(change.kind); one from TRIREME_ADD_MEMBER to TRIREME_SET_QUORUMS is needed")
        }
    }

    /// Returns the number of a member that was added.
    func make(at replica: Replica, force: Bool) async throws(TriremeError) -> Int? {
        switch self {
        case .add(let address, let role, let id):
            return try await replica.addMember(address: address, role: role, id: id, force: force)
        case .remove(let member, let quorums): try await replica.removeMember(member, quorums: quorums, force: force)
        case .replace(let member, let address): try await replica.replace(member, address: address, force: force)
        case .move(let member, let address): try await replica.move(member, to: address, force: force)
        case .role(let role, let member, let quorums):
            try await replica.setRole(role, of: member, quorums: quorums, force: force)
        case .quorums(let quorums): try await replica.setQuorums(quorums, force: force)
        }
        return nil
    }
}

@_cdecl("trireme_change_members")
public func changeMembers(
    _ pointer: UnsafeRawPointer?, _ request: UnsafeRawPointer?, _ timeout: Int32,
    _ member: UnsafeMutablePointer<Int32>?,
    _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let (replica, request) = (try ReplicaHandle.at(pointer).replica, try trireme_change(from: request, "change"))
        let (change, force) = (try MemberChange(request, at: replica), request.force != 0)
        let added = try blocking(cancellingAfter: duration(milliseconds: timeout)) { () async throws(TriremeError) in
            do throws(TriremeError) {
                return try await change.make(at: replica, force: force)
            } catch {
                guard Task.isCancelled, error.code == .stopped else { throw error }
                throw TriremeError(
                    .unavailable,
                    "timeout_ms is \(timeout), which was over before the change began: allow a second or more")
            }
        }
        member?.pointee = added.map { Int32($0) } ?? request.member
    }
}

@_cdecl("trireme_is_ok_to_stop")
public func isOkToStop(
    _ pointer: UnsafeRawPointer?, _ member: UInt32, _ result: UnsafeMutablePointer<UInt32>?, _ error: ErrorPointer
) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        let (replica, result) = (try ReplicaHandle.at(pointer).replica, try required(result, "is_ok"))
        let isOk = try blocking { () async throws(TriremeError) in try await replica.isOkToStop(Int(member)) }
        result.pointee = isOk ? 1 : 0
    }
}

/// `trireme_hand_over`.
@_cdecl("trireme_hand_over")
public func handOver(_ pointer: UnsafeRawPointer?, _ member: UInt32, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try ReplicaHandle.at(pointer).replica.handOver(to: Int(member))
    }
}

/// `trireme_readmit`.
@_cdecl("trireme_readmit")
public func readmit(_ pointer: UnsafeRawPointer?, _ error: ErrorPointer) -> Int32 {
    reporting(to: error) { () throws(TriremeError) in
        try ReplicaHandle.at(pointer).replica.readmit()
    }
}

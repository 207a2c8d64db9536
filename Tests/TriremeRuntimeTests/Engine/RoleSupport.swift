// Logs in which the order has given members other roles (PROTOCOL §10, roles).
import ScriptedStorage
import TriremeCore
import TriremeStorage

extension Shape {
    /// The roles after a change. Majorities follow.
    func after(_ change: (Shape) -> ShapeChange) throws -> Shape {
        try change(self).applied(to: self, quorums: try .standard(members: acceptors.count))
    }
    func adding(_ member: Int, as role: SeatRole) throws -> Shape {
        try after { .add(ReplicaID(member), as: role, at: 0, to: $0) }.assigning(role, to: member)
    }
    func assigning(_ role: SeatRole, to member: Int) throws -> Shape {
        try after { .assign(role, to: ReplicaID(member), in: $0) }
    }
}

extension EngineAloneTests {
    /// A log of three founders in which `slot` has begun epoch 2 with these roles. The slots before it order no batch.
    func disk(with shape: Shape, since slot: UInt64 = 2) throws -> ScriptedDisk {
        let disk = try formatted()
        var log = try Log<ScriptedDevice>.open(
            ScriptedDevice(disk), identity: Self.identity, geometry: Self.geometry, members: 3
        ) { _ in }
        var membership = Membership(epoch: 2, slot: slot)
        membership.shape = shape
        let last = [Entry(.base), Entry(membership)]
        for (before, entry) in (Array(repeating: Entry.nothing, count: Int(slot) - 2) + last).enumerated() {
            _ = log.append(.decidedEntry(slot: UInt64(before + 1), entry: entry))
        }
        _ = log.append(.decided(first: 1, last: slot))
        _ = log.append(.members(membership))
        while !log.isIdle {
            log.pump()
            disk.completeAll()
            while log.next() != nil {}
        }
        return disk.afterCrash()
    }
}

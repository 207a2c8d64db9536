// How a host's own port serves the remote clients of registers.
import Trireme
import TriremeClientProtocol

/// Whoever runs a host's registers. Any thread.
package protocol RegisterDesk: Sendable {
    /// A client leaves a host that is not ready.
    var isReady: Bool { get }
    /// Takes an encoded call, and returns its encoded reply.
    func answer(_ call: [UInt8], mayWrite: Bool) async -> [UInt8]
}

/// The listener's thread calls these.
extension RegisterDesk {
    private static var callsOfConnection: Int { 256 }
    private var health: ReplicaHealth { isReady ? .ready : .notReady }

    func welcome(_ connection: Connection, to cluster: ClusterID) {
        connection.send(.welcome(cluster, health, clock: monotonicNanoseconds() / 1_000, []))
    }

    /// Call it with every tick. Returns whether it has sent a status.
    func update(_ connection: Connection) -> Bool {
        connection.told.ticksAgo += 1
        guard connection.told.ticksAgo >= connection.statusTicks else { return false }
        connection.told.ticksAgo = 0
        connection.send(.status(health, clock: monotonicNanoseconds() / 1_000))
        return true
    }

    /// Returns whether the message is taken. Otherwise call it again when there may be room.
    func take(_ message: ClientMessage, from connection: Connection, _ mailbox: Mailbox) throws(Malformed) -> Bool {
        guard case .registerCall(let id, let call) = message else {
            throw Malformed("a client of registers has sent another message than a call")
        }
        guard connection.hasOutputRoom, connection.registerCalls < Self.callsOfConnection else { return false }
        connection.registerCalls += 1
        Task { [owner = connection.id, mayWrite = connection.caller.mayWrite] in
            let reply = await answer(call, mayWrite: mayWrite)
            mailbox.post { $0.finishRegisterCall(id, of: owner, reply) }
        }
        return true
    }
}

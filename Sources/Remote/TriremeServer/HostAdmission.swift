// How a shard's port knows the other hosts of its cluster.
import Trireme
import TriremeClientProtocol

package struct HostAdmission: Sendable {
    /// `nil` where the members' traffic has no key.
    let keyedTLS: @Sendable () -> TLSSession?
    /// Whether a connection from this address may be a host's although it has no key. The members' datagrams are checked alike.
    let admitsUnkeyed: @Sendable (UInt32) -> Bool
    /// Set for the ports of a host without a `clientPort`.
    var isForHostsOnly: Bool = false

    package init(
        keyedTLS: @escaping @Sendable () -> TLSSession?, admitsUnkeyed: @escaping @Sendable (UInt32) -> Bool
    ) {
        (self.keyedTLS, self.admitsUnkeyed) = (keyedTLS, admitsUnkeyed)
    }

    /// `nil` where the connection needs what any client needs.
    func verdict(on connection: Connection) -> Admission? {
        if connection.stream.isKeyed { return .admitted(Caller()) }
        return isForHostsOnly && !admitsUnkeyed(connection.peer.address) ? .onlyHosts : nil
    }
}

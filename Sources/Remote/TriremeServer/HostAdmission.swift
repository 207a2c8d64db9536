// How a shard's port knows the other hosts of its cluster.
import Trireme
import TriremeClientProtocol

package struct HostAdmission: Sendable {
    /// `nil` where the members' traffic has no key.
    let keyedTLS: @Sendable () -> TLSSession?
    /// It rises whenever a secret goes.
    let removedSecrets: @Sendable () -> Int
    /// Whether a connection from this address may be a host's although it has no key. The members' datagrams are checked alike.
    let admitsUnkeyed: @Sendable (IPAddress) -> Bool
    /// Set for the ports of a host without a `clientPort`.
    var isForHostsOnly: Bool = false

    package init(
        keyedTLS: @escaping @Sendable () -> TLSSession?, removedSecrets: @escaping @Sendable () -> Int,
        admitsUnkeyed: @escaping @Sendable (IPAddress) -> Bool
    ) {
        (self.keyedTLS, self.removedSecrets, self.admitsUnkeyed) = (keyedTLS, removedSecrets, admitsUnkeyed)
    }

    /// `nil` where the connection needs what any client needs.
    func verdict(on connection: Connection) -> Admission? {
        if connection.stream.isKeyed {
            return .admitted(Caller { [first = connection.removedSecrets] in removedSecrets() == first })
        }
        return isForHostsOnly && !admitsUnkeyed(connection.peer.address) ? .onlyHosts : nil
    }
}

extension TriremeError {
    /// A host that has one of the present secrets comes again at once.
    static let keysHaveChanged: TriremeError = TriremeError(
        .unavailable, "its key file has lost a secret: connect again")
}

// Which connections a replica refuses while it serves only its own host. Any thread, once for each connection or request.
import TriremePlacement

extension HostRestriction {
    /// A connection from one of this host's addresses has come through loopback, whichever address it was made to.
    ///
    /// - Parameter peer: `nil` where the connection has ended already.
    package func refuses(_ peer: IPAddress?) -> Bool { peer.map(Configuration.isHostAddress) != true }
}

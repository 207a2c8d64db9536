// ADDRESS:PORT, as the cluster's file names what listens beside a replica.

package struct HostPort: Sendable, Equatable, CustomStringConvertible {
    package let address: IPAddress
    package let port: UInt16
    package var host: String { "\(address)" }
    package var description: String { IPAddress.join(host, port) }

    package init(address: IPAddress, port: UInt16) {
        self.address = address
        self.port = port
    }

    /// `nil` unless it is an address and a port above 0.
    package init?(_ text: String) {
        guard let found = Self.toListen(at: text), found.port > 0 else { return nil }
        self = found
    }

    /// The same, but the port may be 0, which lets the system choose one.
    package static func toListen(at text: String) -> HostPort? {
        guard let (host, port) = IPAddress.split(text), let address = IPAddress(host) else { return nil }
        return HostPort(address: address, port: port)
    }
}

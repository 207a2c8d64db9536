// ADDRESS:PORT, as the cluster's file names what listens beside a replica.

package struct HostPort: Sendable, Equatable, CustomStringConvertible {
    package let address: UInt32
    package let port: UInt16
    package var host: String { IPv4.description(address) }
    package var description: String { "\(host):\(port)" }

    package init(address: UInt32, port: UInt16) {
        self.address = address
        self.port = port
    }

    /// `nil` unless it is an IPv4 address and a port above 0.
    package init?(_ text: String) {
        guard let found = Self.toListen(at: text), found.port > 0 else { return nil }
        self = found
    }

    /// The same, but the port may be 0, which lets the system choose one.
    package static func toListen(at text: String) -> HostPort? {
        let parts = text.split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count == 2, let address = IPv4.parse(String(parts[0])), let port = UInt16(parts[1]) else {
            return nil
        }
        return HostPort(address: address, port: port)
    }
}

// HOST:PORT, as clients and listeners name a replica.
import Glibc
import TriremeConfiguration

package struct Endpoint: Hashable, Sendable, CustomStringConvertible {
    /// An IPv4 address or a host name, in lower case.
    package let host: String
    package let port: UInt16
    package var description: String { "\(host):\(port)" }

    /// `nil` unless it is a host and a port above 0. It ignores white space around the text.
    package init?(_ text: String) {
        let words = text.split(whereSeparator: \.isWhitespace)
        guard words.count == 1 else { return nil }
        let parts = words[0].lowercased().split(separator: ":", omittingEmptySubsequences: false)
        guard parts.count == 2, let port = UInt16(parts[1]), port > 0, (1...253).contains(parts[0].utf8.count),
            parts[0].allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }),
            IPv4.parse(String(parts[0])) != nil || parts[0].contains(where: \.isLetter)
        else { return nil }
        (host, self.port) = (String(parts[0]), port)
    }

    /// - Parameter name: of the setting, for the error.
    package init(_ text: String, name: String) throws(TriremeError) {
        guard let endpoint = Endpoint(text) else {
            throw TriremeError(
                .invalidArgument,
                "\(name) has \"\(String(text.prefix(100)).printable)\"; an IPv4 address or a host name with a port is needed, such as 10.0.0.1:7500"
            )
        }
        self = endpoint
    }
}

/// Calls `body` with an IPv4 socket address.
package func withSocketAddress(
    _ address: UInt32, _ port: UInt16, _ body: (UnsafeMutablePointer<sockaddr>, socklen_t) -> Int32
) -> Int32 {
    var place = sockaddr_in()
    (place.sin_family, place.sin_port, place.sin_addr.s_addr) = (
        sa_family_t(AF_INET), port.bigEndian, address.bigEndian
    )
    return withUnsafeMutablePointer(to: &place) {
        $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { body($0, socklen_t(MemoryLayout<sockaddr_in>.size)) }
    }
}

/// A TCP socket that does not block.
package func makeSocket() throws(TriremeError) -> Int32 {
    try checked(socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue), 0))
}

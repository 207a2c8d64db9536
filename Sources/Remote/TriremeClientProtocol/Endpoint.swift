// HOST:PORT, as clients and listeners name a replica.
import Glibc
import TriremeConfiguration

package struct Endpoint: Hashable, Sendable, CustomStringConvertible {
    /// An IP address or a host name, in lower case.
    package let host: String
    package let port: UInt16
    package var description: String { IPAddress.join(host, port) }

    /// `nil` unless it is a host and a port above 0. It ignores white space around the text.
    package init?(_ text: String) {
        let words = text.split(whereSeparator: \.isWhitespace)
        guard words.count == 1 else { return nil }
        guard let (host, port) = IPAddress.split(words[0].lowercased()), port > 0, (1...253).contains(host.utf8.count),
            host.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "._-:".contains($0)) }),
            IPAddress(host) != nil || host.contains(where: \.isLetter)
        else { return nil }
        (self.host, self.port) = (host, port)
    }

    /// - Parameter name: of the setting, for the error.
    package init(_ text: String, name: String) throws(TriremeError) {
        guard let endpoint = Endpoint(text) else {
            throw TriremeError(
                .invalidArgument,
                "\(name) has \"\(String(text.prefix(100)).printable)\"; an address or a host name with a port is needed, such as 10.0.0.1:7500 or [fd00::1]:7500"
            )
        }
        self = endpoint
    }
}

/// A TCP socket that does not block.
package func makeSocket(family: Int32 = AF_INET) throws(TriremeError) -> Int32 {
    try checked(socket(family, Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue), 0))
}

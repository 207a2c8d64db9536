// Looks a host name up on a thread of its own, since that may take seconds.
import Glibc
import Synchronization
import TriremeClientProtocol

final class NameLookup: Sendable {
    private let found: Mutex<Result<UInt32, TriremeError>?> = Mutex(nil)

    /// - Parameter bell: rung when there is a result.
    init(_ host: String, bell: Bell) throws(TriremeError) {
        try detachThread(named: "trireme-lookup") { [self] in
            let result = Self.lookUp(host)
            found.withLock { $0 = result }
            bell.ring()
        }
    }

    var result: Result<UInt32, TriremeError>? { found.withLock { $0 } }

    /// Of several addresses it takes any, so that all are tried in time.
    private static func lookUp(_ host: String) -> Result<UInt32, TriremeError> {
        var (hints, list): (addrinfo, UnsafeMutablePointer<addrinfo>?) = (addrinfo(), nil)
        (hints.ai_family, hints.ai_socktype) = (AF_INET, Int32(SOCK_STREAM.rawValue))
        let status = getaddrinfo(host, nil, &hints, &list)
        guard status == 0, let list else {
            return .failure(
                TriremeError(.unavailable, "the name has no IPv4 address (\(String(cString: gai_strerror(status))))"))
        }
        defer { freeaddrinfo(list) }
        let any = Array(sequence(first: list, next: \.pointee.ai_next)).randomElement() ?? list
        return .success(
            UInt32(bigEndian: UnsafeRawPointer(any.pointee.ai_addr).load(as: sockaddr_in.self).sin_addr.s_addr))
    }
}

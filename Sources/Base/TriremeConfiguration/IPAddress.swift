// Addresses as text and as the kernel's structures.
import Glibc
import TriremeBasics

package typealias IPAddress = TriremeBasics.IPAddress

extension IPAddress {
    /// An IPv4 address has no leading zeros, since some take those for octal.
    package init?(_ text: String) {
        var bytes = [UInt8](repeating: 0, count: text.contains(":") ? 16 : 4)
        guard !text.contains("\0"), inet_pton(bytes.count == 4 ? AF_INET : AF_INET6, text, &bytes) == 1 else {
            return nil
        }
        self.init(bytes: bytes)
    }

    /// Reads a `sockaddr_in` or a `sockaddr_in6`.
    package static func read(_ place: UnsafeRawPointer) -> (address: IPAddress, port: UInt16) {
        let isV4 = place.loadUnaligned(as: sa_family_t.self) == AF_INET
        let bytes = UnsafeRawBufferPointer(start: place + (isV4 ? 4 : 8), count: isV4 ? 4 : 16)
        return (IPAddress(bytes: bytes), UInt16(bigEndian: place.loadUnaligned(fromByteOffset: 2, as: UInt16.self)))
    }

    /// The addresses of a host name, each once, or the address itself. It asks the machine's resolver, so it may take seconds.
    ///
    /// - Parameter prefersV6: which family counts where a name has both.
    package static func all(of host: String, prefersV6: Bool = false) throws(HostName.Failure) -> [IPAddress] {
        if let address = IPAddress(host) { return [address] }
        var (hints, list): (addrinfo, UnsafeMutablePointer<addrinfo>?) = (addrinfo(), nil)
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        var status: Int32 = EAI_NONAME
        for family in prefersV6 ? [AF_INET6, AF_INET] : [AF_INET, AF_INET6] where status != 0 && status != EAI_AGAIN {
            hints.ai_family = family
            status = getaddrinfo(host, nil, &hints, &list)
        }
        guard status == 0, let list else {
            throw HostName.Failure(
                status == EAI_SYSTEM ? String(cString: strerror(errno)) : String(cString: gai_strerror(status)))
        }
        defer { freeaddrinfo(list) }
        return sequence(first: list, next: \.pointee.ai_next).map { read($0.pointee.ai_addr).address }
            .reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
    }

    package var family: Int32 { isV6 ? AF_INET6 : AF_INET }
    /// Whether a member's address or name is written as a loopback address.
    package static func isLoopback(_ text: String) -> Bool { IPAddress(text)?.isLoopback == true }

    /// HOST:PORT, with an IPv6 address in brackets.
    package static func join(_ host: String, _ port: some BinaryInteger) -> String {
        host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
    }

    /// The reverse of ``join(_:_:)``.
    package static func split(_ text: String) -> (host: String, port: UInt16)? {
        guard let colon = text.lastIndex(of: ":"), let port = UInt16(text[colon...].dropFirst()) else { return nil }
        let host = text[..<colon]
        guard host.contains(":") else { return (String(host), port) }
        guard host.first == "[", host.last == "]" else { return nil }
        return IPAddress(String(host.dropFirst().dropLast())).map { ("\($0)", port) }
    }

    package func withSocketAddress(port: UInt16, _ body: (UnsafeMutablePointer<sockaddr>, socklen_t) -> Int32) -> Int32
    {
        var place = sockaddr_in6()
        (place.sin6_family, place.sin6_port) = (sa_family_t(family), port.bigEndian)
        return withUnsafeMutableBytes(of: &place) { memory in
            memory[(family == AF_INET ? 4 : 8)...].copyBytes(from: bytes)
            return body(memory.baseAddress!.assumingMemoryBound(to: sockaddr.self), socklen_t(memory.count))
        }
    }
}

// An IPv4 or IPv6 address, as clients use them. Members use IPv4 among themselves.
import Glibc

package struct IPAddress: Hashable, Sendable, CustomStringConvertible {
    /// 4 or 16, in network order.
    private let bytes: [UInt8]

    package init(v4 address: UInt32) { bytes = withUnsafeBytes(of: address.bigEndian, Array.init) }

    package init?(_ text: String) {
        var bytes = [UInt8](repeating: 0, count: text.contains(":") ? 16 : 4)
        guard !text.contains("\0"), inet_pton(bytes.count == 4 ? AF_INET : AF_INET6, text, &bytes) == 1 else {
            return nil
        }
        self.bytes = bytes
    }

    /// Reads a `sockaddr_in` or a `sockaddr_in6`.
    package static func read(_ place: UnsafeRawPointer) -> (address: IPAddress, port: UInt16) {
        let isV4 = place.loadUnaligned(as: sa_family_t.self) == AF_INET
        let bytes = UnsafeRawBufferPointer(start: place + (isV4 ? 4 : 8), count: isV4 ? 4 : 16)
        return (
            IPAddress(bytes: Array(bytes)), UInt16(bigEndian: place.loadUnaligned(fromByteOffset: 2, as: UInt16.self))
        )
    }
    private init(bytes: [UInt8]) { self.bytes = bytes }

    /// The addresses of a host name, or the address itself. It asks the machine's resolver, so it may take seconds.
    package static func all(of host: String) throws(HostName.Failure) -> [IPAddress] {
        if let address = IPAddress(host) { return [address] }
        var (hints, list): (addrinfo, UnsafeMutablePointer<addrinfo>?) = (addrinfo(), nil)
        hints.ai_socktype = Int32(SOCK_STREAM.rawValue)
        // A name that has both kinds keeps to IPv4, where earlier releases listen.
        var status: Int32 = EAI_NONAME
        for family in [AF_INET, AF_INET6] where status != 0 && status != EAI_AGAIN {
            hints.ai_family = family
            status = getaddrinfo(host, nil, &hints, &list)
        }
        guard status == 0, let list else { throw HostName.Failure(String(cString: gai_strerror(status))) }
        defer { freeaddrinfo(list) }
        return sequence(first: list, next: \.pointee.ai_next).map { read($0.pointee.ai_addr).address }
    }

    package var family: Int32 { bytes.count == 4 ? AF_INET : AF_INET6 }
    package var v4: UInt32? { bytes.count == 4 ? bytes.reduce(0) { $0 << 8 | UInt32($1) } : nil }
    /// 0.0.0.0 or ::, which stand for all addresses of their kind.
    package var isAny: Bool { bytes.allSatisfy { $0 == 0 } }
    package var isLoopback: Bool { bytes.count == 4 ? bytes[0] == 127 : self == IPAddress("::1") }

    package var description: String {
        var text = [UInt8](repeating: 0, count: Int(INET6_ADDRSTRLEN))
        inet_ntop(family, bytes, &text, socklen_t(text.count))
        return String(decoding: text.prefix { $0 != 0 }, as: UTF8.self)
    }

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

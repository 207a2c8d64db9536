// A TCP port that accepts connections without blocking.
import CTrireme
import CTriremeSockets
import Glibc
import Trireme
import TriremeClientProtocol

typealias Peer = (address: IPAddress, port: UInt16)

final class ListeningSocket {
    /// Clients leave so many descriptors to the replica and its service.
    private static let reserve: UInt64 = 64

    let descriptor: Int32
    let address: IPAddress
    private(set) var port: UInt16

    init(_ text: String) throws(TriremeError) {
        guard let place = IPAddress.split(text), let address = IPAddress(place.host) else {
            throw TriremeError(
                .invalidArgument,
                "listen: the address is \"\(String(text.prefix(100)).printable)\"; an address with a port is needed, such as 0.0.0.0:7500 or [::]:7500"
            )
        }
        (descriptor, self.address, port) = (try makeSocket(family: address.family), address, place.port)
        if address.isV6 { Self.set(descriptor, Int32(IPPROTO_IPV6), IPV6_V6ONLY, 1) }
        Self.set(descriptor, SOL_SOCKET, SO_REUSEADDR, 1)
        let bound = address.withSocketAddress(port: port) { place, length in
            var length = length
            guard bind(descriptor, place, length) == 0, listen(descriptor, 1_024) == 0,
                getsockname(descriptor, place, &length) == 0
            else { return errno }
            port = IPAddress.read(place).port
            return 0
        }
        guard bound == 0 else {
            let remedy =
                switch bound {
                case EADDRINUSE: "choose another port, or end the process that `ss -ltnp` shows there"
                case EACCES: "choose a port above 1023"
                default: "name an address of this host, or 0.0.0.0"
                }
            throw TriremeError(
                .network, "listen: \(text) cannot be had (\(String(cString: strerror(bound)))): \(remedy)")
        }
    }
    deinit { close(descriptor) }

    /// `nil` when nobody waits.
    func accept() throws(TriremeError) -> (descriptor: Int32, peer: Peer)? {
        var peer = sockaddr_in6()
        let accepted = trm_socket_accept(descriptor, &peer, UInt32(MemoryLayout<sockaddr_in6>.size))
        guard accepted >= 0 || [EMFILE, ENFILE, ENOBUFS, ENOMEM].contains(errno) else { return nil }
        // The system gives out the lowest free number, so the highest ones stay free.
        if accepted >= 0, case let needed = UInt64(accepted) + Self.reserve + 1, trm_raise_file_limit(needed) < needed {
            close(accepted)
            throw TriremeError(
                .network, "the process may open no more files: raise LimitNOFILE of its unit, or ulimit -n")
        }
        // A client whose host is gone acknowledges no status.
        Self.set(try checked(accepted), Int32(IPPROTO_TCP), TCP_USER_TIMEOUT, 60_000)
        return (accepted, IPAddress.read(&peer))
    }

    private static func set(_ descriptor: Int32, _ level: Int32, _ option: Int32, _ value: Int32) {
        var value = value
        setsockopt(descriptor, level, option, &value, 4)
    }
}

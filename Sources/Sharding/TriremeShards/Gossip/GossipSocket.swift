// A host's UDP port for its gossip. Any thread may send, and one receives.
import CTrireme
import Glibc
import TriremeClientProtocol

struct GossipSocket: Sendable {
    let descriptor: Int32

    /// The caller closes it.
    init(at place: HostPort, dscp: Int) throws(TriremeError) {
        let descriptor = try checked(
            socket(place.address.family, Int32(SOCK_DGRAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue), 0)
        )
        // A machine tells at once that a host's process has ended.
        var on: Int32 = 1
        let isV6: Bool = place.address.isV6
        setsockopt(descriptor, Int32(isV6 ? IPPROTO_IPV6 : IPPROTO_IP), isV6 ? IPV6_RECVERR : IP_RECVERR, &on, 4)
        if dscp != 0 { _ = trm_udp_classify(descriptor, isV6, UInt8(dscp)) }
        // A burst of calls of registers must not push the gossip out. The kernel may grant less.
        var bufferBytes: Int32 = 4 << 20
        if setsockopt(descriptor, SOL_SOCKET, SO_RCVBUFFORCE, &bufferBytes, 4) != 0 {
            setsockopt(descriptor, SOL_SOCKET, SO_RCVBUF, &bufferBytes, 4)
        }
        guard place.address.withSocketAddress(port: place.port, { bind(descriptor, $0, $1) }) == 0 else {
            let reason = String(cString: strerror(errno))
            close(descriptor)
            throw TriremeError(
                .network, "the UDP port \(place) cannot be had (\(reason)): free it, or change group.port")
        }
        self.descriptor = descriptor
    }

    func send(_ datagram: [UInt8], to place: HostPort) {
        // A call may only report the error of an earlier datagram.
        for _ in 0..<3 {
            let sent = place.address.withSocketAddress(port: place.port) {
                Int32(clamping: sendto(descriptor, datagram, datagram.count, 0, $0, $1))
            }
            guard sent < 0, errno != EAGAIN else { return }
        }
    }

    /// `nil` when nothing waits.
    func receive() -> (datagram: [UInt8], from: HostPort)? {
        take(flags: 0) ?? (errno == EAGAIN ? nil : take(flags: 0))
    }
    /// Where an earlier datagram has found no socket or no machine.
    func refusal() -> HostPort? { take(flags: Int32(MSG_ERRQUEUE))?.from }

    private func take(flags: Int32) -> (datagram: [UInt8], from: HostPort)? {
        var (datagram, place) = ([UInt8](repeating: 0, count: 2_048), sockaddr_in6())
        var length = socklen_t(MemoryLayout<sockaddr_in6>.size)
        let count = withUnsafeMutablePointer(to: &place) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                recvfrom(descriptor, &datagram, 2_048, flags, $0, &length)
            }
        }
        guard count >= 0 else { return nil }
        let (address, port) = IPAddress.read(&place)
        return (Array(datagram[..<count]), HostPort(address: address, port: port))
    }
}

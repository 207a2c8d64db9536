// Where a member without `clientAddresses` listens for Redis clients.
import Glibc
import Trireme

extension Configuration.Member {
    /// MOVED sends clients to the member's name, and most of them take its IPv4 address even where the members use IPv6.
    ///
    /// - Parameter resolved: the address at which the other members reach it.
    package func usualRespAddresses(_ resolved: IPAddress?) -> [String] {
        guard bindAddress == nil, let resolved else { return [localAddress] }
        let others: [IPAddress] = resolved.isV6 ? (try? IPAddress.all(of: address)) ?? [] : []
        return ([resolved] + others.filter { !$0.isV6 && Self.canBind($0) }).map(\.description)
    }

    private static func canBind(_ address: IPAddress) -> Bool {
        let probe: Int32 = socket(address.family, Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        defer { close(probe) }
        return address.withSocketAddress(port: 0) { bind(probe, $0, $1) } == 0
    }
}

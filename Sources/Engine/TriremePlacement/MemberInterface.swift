// The interface through which a member talks to the others, and what is odd about it.
import CTrireme
import TriremeConfiguration
import TriremeTransport

package struct MemberInterface {
    /// The one that the configuration names, or else the one that has the member's address.
    package let name: String
    /// That of the interface which the configuration names, where no interface has the member's address.
    package let addressBehindNAT: IPAddress?
    private let address: IPAddress?
    /// `nil` where no card has the address. A host that is routed to has it on loopback.
    private let holder: String?

    /// - Parameter named: the setting `interface`; empty where it is left out.
    package init(named: String, address text: String, prefersV6: Bool = false) {
        address = try? HostName.onlyAddress(text, "", prefersV6: prefersV6)
        let found = address.flatMap { Self.find("\($0.isLoopback ? .loopback(v6: $0.isV6) : $0)") }
        // The start refuses an address that no interface has, and lists those that there are.
        name = named.isEmpty ? found.map(Self.name) ?? text : Self.find(named).map(Self.name) ?? named
        let other = found == nil && !named.isEmpty ? Self.find(named).map { IPAddress($0.address) } : nil
        addressBehindNAT = other?.isLoopback == false && other?.isV6 == address?.isV6 ? other : nil
        holder = found.flatMap { $0.loopback ? nil : Self.withoutLabel(Self.name($0)) }
    }

    /// One sentence for each way by which commands leave through another card than the address'.
    package func warnings(_ configuration: Configuration) -> [String] {
        guard let address, let holder else { return [] }
        let own = "this member's address \(address) is on \(holder)"
        var warnings: [String] = []
        if configuration.way == .multicast, Self.withoutLabel(name) != holder, Self.find(name) != nil {
            warnings.append(
                "interface is \(name), and \(own), so multicast commands leave by \(name): leave interface out, or set it to \(holder)"
            )
        }
        for member in configuration.members {
            var route = trm_interface()
            guard let other = IPAddress(member.address), trm_route_find(address.shim, other.shim, &route) == 0,
                !route.loopback,
                Self.name(route) != holder
            else { continue }
            return warnings + [
                "\(own), and the route to member \(member.id) leaves by \(Self.name(route)), so commands do too: add a route to \(member.address) through \(holder)"
            ]
        }
        return warnings
    }

    private static func find(_ nameOrAddress: String) -> trm_interface? {
        var (found, message): (trm_interface, [CChar]) = (trm_interface(), Array(repeating: 0, count: 512))
        return trm_interface_find(nameOrAddress, &found, &message, message.count) == 0 ? found : nil
    }
    private static func name(_ interface: trm_interface) -> String {
        withUnsafeBytes(of: interface.name) { String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self) }
    }
    private static func withoutLabel(_ name: String) -> String { String(name.prefix { $0 != ":" }) }
}

extension Configuration {
    package func interface(of member: Int) -> MemberInterface {
        MemberInterface(named: interface, address: self.member(member)?.localAddress ?? "", prefersV6: prefersV6)
    }
}

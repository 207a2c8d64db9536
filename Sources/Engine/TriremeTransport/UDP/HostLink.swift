// The link through which a host reaches the other members, as far as the kernel and the driver know it.
import CTrireme
import TriremeCore

/// A host that is routed to has its address on `lo`, and its datagrams still leave through a card. So the routes count, not the interface's name.
public struct HostLink: Equatable, Sendable {
    /// What loopback is taken to carry: memory is its only bound.
    private static var loopbackMegabits: UInt32 { 10_000 }
    /// The MTU towards a member to which there is no route yet.
    private static var usualMTU: Int { 1_500 }

    /// Whether no other host can reach this member.
    public private(set) var isLoopback: Bool
    /// The least MTU of the interface and of the routes.
    public private(set) var mtuBytes: Int
    private(set) var routedMembers: MemberSet = MemberSet()
    private var megabits: UInt32
    /// `nil` where the driver does not say.
    public var bytesPerSecond: UInt64? { megabits > 0 ? UInt64(megabits) * 125_000 : nil }

    /// `nil` if there is no such interface.
    public init?(_ options: UDPNetworkOptions) {
        guard let interface = try? Sockets.find(interface: options.interface) else { return nil }
        self.init(options, interface: interface)
    }
    /// What an interface carries by itself.
    public init?(interface name: String) {
        guard let interface = try? Sockets.find(interface: name) else { return nil }
        self.init(interface)
    }
    private init(_ interface: trm_interface) {
        (isLoopback, mtuBytes) = (interface.loopback, Int(interface.mtu_bytes))
        megabits = isLoopback ? Self.loopbackMegabits : interface.megabits
    }

    init(_ options: UDPNetworkOptions, interface: trm_interface) {
        self.init(interface)
        let own = options.localAddress
        guard !own.isLoopback else { return }
        // Even members that share this host may get others later, and all of them have to agree on sending receipts.
        isLoopback = false
        var hasRoute = false
        for member in options.members where member.id != options.origin.me && member.address != 0 {
            var route = trm_interface()
            guard trm_route_find(own.shim, member.address.shim, &route) == 0, !route.loopback else { continue }
            if interface.loopback { megabits = hasRoute ? min(megabits, route.megabits) : route.megabits }
            hasRoute = true
            if route.routed { routedMembers.insert(member.id) }
            mtuBytes = min(mtuBytes, max(Int(route.mtu_bytes), FragmentPlan.mtuBytesMinimum))
        }
        if interface.loopback, !hasRoute { (mtuBytes, megabits) = (min(mtuBytes, Self.usualMTU), 0) }
    }
}

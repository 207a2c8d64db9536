// The four sockets that a replica shares among all members, opened once at start. Nobody joins their own groups.
import CTrireme
import Glibc
import TriremeCore

/// Owns the descriptors. Roles are also the order of the registered files.
public struct Sockets: ~Copyable {
    public enum Role: Int, CaseIterable {
        /// Receives other lanes' batches by multicast.
        case data = 0
        /// Receives other lanes' control messages by multicast.
        case control = 1
        /// Receives what is for this replica alone; multicasts control messages.
        case unicast = 2
        /// Sends batches, with the segment size. ``PeerSockets`` send those for members that may be switched off.
        case transmit = 3
    }

    public private(set) var descriptors: InlineArray<4, Int32> = InlineArray(repeating: -1)
    private(set) var interface: trm_interface
    private static var receivers: [Role] { [.data, .control, .unicast] }
    private let joined: Bool
    private let timed: Bool
    private var formerDrops: InlineArray<4, UInt64> = InlineArray(repeating: 0)
    /// The lanes whose groups for batches this replica has left, since they would flood its link.
    private(set) var leftLanes: MemberSet = MemberSet()

    public init(
        _ options: UDPNetworkOptions, interface: trm_interface, plan: FragmentPlan, joined: Bool, timed: Bool
    ) throws(TransportError) {
        (self.interface, self.joined, self.timed) = (interface, joined, timed)
        for role in Self.receivers { descriptors[role.rawValue] = try openReceiver(role, options) }
        let transmit = Self.batchOptions(options, interface: interface, plan: plan)
        descriptors[Role.transmit.rawValue] = try Self.open(transmit, groups: [])
    }

    private func openReceiver(_ role: Role, _ options: UDPNetworkOptions) throws(TransportError) -> Int32 {
        let me = options.origin.me
        var socket = Self.commonOptions(options, interface: interface)
        socket.receive_buffer_bytes = UInt32(clamping: options.receiveBufferBytes)
        (socket.gro, socket.arrival_times) = (joined && role != .control, timed && role != .control)
        guard role != .unicast else {
            // Not shared: of several sockets on one unicast port only one would receive, so a second owner is refused.
            socket.reuse_address = self[role] >= 0
            let member = options.members.first { $0.id == me }!
            (socket.bind_address, socket.bind_port) = (
                options.localAddress.shim, options.port + 2 + UInt16(me.rawValue)
            )
            socket.send_buffer_bytes = UInt32(clamping: options.sendBufferBytes)
            return try Self.open(socket, groups: []) { Self.absence(of: member, options, $0) }
        }
        (socket.bind_port, socket.reuse_address) = (options.port + (role == .control ? 1 : 0), true)
        let wanted = options.joinedLanes & ~(role == .data ? leftLanes.bits : 0)
        let lanes = options.members.map(\.id).filter { $0 != me && wanted & (1 << UInt16($0.rawValue)) != 0 }
        return try Self.open(
            socket, groups: lanes.map { options.multicastAddress.advanced(by: (role == .control ? 16 : 0) + $0.index) })
    }

    /// The new sockets take the descriptors and the ring's places of the former ones. A receive that is cancelled starts again by itself.
    mutating func renewReceivers(_ options: UDPNetworkOptions, ring: OpaquePointer) throws(TransportError) {
        // The former socket and the new one have the unicast port together for a moment.
        var shares: Int32 = 1
        setsockopt(self[.unicast], SOL_SOCKET, SO_REUSEADDR, &shares, 4)
        defer {
            shares = 0
            setsockopt(self[.unicast], SOL_SOCKET, SO_REUSEADDR, &shares, 4)
        }
        for role in Self.receivers {
            let new = try openReceiver(role, options)
            defer { close(new) }
            try Self.register(new, at: options.firstFile + UInt32(role.rawValue), with: ring)
            formerDrops[role.rawValue] = drops(role)
            trm_ring_replace_socket(ring, self[role], new)
        }
    }

    /// Datagrams for which the socket had no room.
    func drops(_ role: Role) -> UInt64 { formerDrops[role.rawValue] &+ trm_udp_drops(self[role]) }

    static func batchOptions(_ options: UDPNetworkOptions, interface: trm_interface, plan: FragmentPlan)
        -> trm_udp_options
    {
        var socket = sendOptions(options, interface: interface)
        // Own batches may fit one datagram each, and those of others not, which are sent for repair.
        socket.segment_bytes = segmentBytes(plan, offloads: options.segmentationOffload)
        // One lost IP fragment loses the whole datagram, and the rest fills the receiver's kernel for half a minute.
        socket.dont_fragment = true
        return socket
    }

    /// Gives multicast batches another source port. No send may wait for the present socket.
    mutating func renewTransmit(_ options: UDPNetworkOptions, plan: FragmentPlan, ring: OpaquePointer)
        throws(TransportError)
    {
        let (socket, place) = (Self.batchOptions(options, interface: interface, plan: plan), Role.transmit.rawValue)
        try Self.replace(&descriptors[place], by: socket, at: options.firstFile + UInt32(place), with: ring)
    }
    /// Opens a socket in the place of another one, or of -1. The former one stays if that fails.
    static func replace(
        _ descriptor: inout Int32, by options: trm_udp_options, at place: UInt32, with ring: OpaquePointer
    )
        throws(TransportError)
    {
        var unused = try open(options, groups: [])
        defer { if unused >= 0 { close(unused) } }
        try register(unused, at: place, with: ring)
        swap(&descriptor, &unused)
    }

    private static func commonOptions(_ options: UDPNetworkOptions, interface: trm_interface) -> trm_udp_options {
        var socket = trm_udp_options()
        (socket.interface_index, socket.interface_address) = (interface.index, interface.address)
        (socket.ipv6, socket.loop, socket.ttl, socket.dscp) = (options.isV6, true, options.ttl, options.dscp)
        return socket
    }

    /// The options of a socket that only sends.
    static func sendOptions(_ options: UDPNetworkOptions, interface: trm_interface) -> trm_udp_options {
        var socket = commonOptions(options, interface: interface)
        // Others accept only what comes from this address, whichever others the interface has.
        socket.bind_address = options.localAddress.shim
        socket.send_buffer_bytes = UInt32(clamping: options.sendBufferBytes)
        return socket
    }

    deinit {
        for index in 0..<4 where descriptors[index] >= 0 { close(descriptors[index]) }
    }

    public subscript(role: Role) -> Int32 { descriptors[role.rawValue] }

    /// Puts the descriptors at `first` and the three places after it of the ring's registered files.
    func register(with ring: OpaquePointer, first: UInt32) throws(TransportError) {
        for index in 0..<4 { try Self.register(descriptors[index], at: first + UInt32(index), with: ring) }
    }
    static func register(_ descriptor: Int32, at place: UInt32, with ring: OpaquePointer) throws(TransportError) {
        let result = trm_ring_update_file(ring, place, descriptor)
        guard result < 0 else { return }
        throw TransportError(
            .ring,
            "io_uring: place \(place) of the registered files refused a socket: \(String(cString: strerror(-result)))")
    }

    /// The interface's MTU at this moment; nil where it is gone.
    func interfaceMTU() -> Int? {
        let mtu = withUnsafePointer(to: interface.name) {
            $0.withMemoryRebound(to: CChar.self, capacity: MemoryLayout.size(ofValue: interface.name)) {
                trm_interface_mtu(self[.transmit], $0)
            }
        }
        return mtu >= FragmentPlan.mtuBytesMinimum ? Int(mtu) : nil
    }

    /// Whether another interface has the name of the one whose groups were joined.
    var isInterfaceRemade: Bool {
        let index = withUnsafeBytes(of: interface.name) {
            if_nametoindex($0.baseAddress!.assumingMemoryBound(to: CChar.self))
        }
        return index != 0 && index != interface.index
    }

    /// Bytes that the kernel lets a socket hold, as it accounts for them: twice of what was asked and granted.
    func grantedBytes(_ role: Role) -> Int {
        var buffers = trm_udp_buffers()
        return trm_udp_granted(self[role], &buffers) == 0 ? 2 * Int(buffers.receive_bytes) : 0
    }

    static func segmentBytes(_ plan: FragmentPlan, offloads: Bool) -> UInt16 {
        offloads && !plan.fitsWhole(frameBytes: Limits.batchBytesMaximum) ? UInt16(plan.segmentBytes) : 0
    }
    /// From now on the kernel cuts what it is given as the plan says.
    func cut(_ plan: FragmentPlan, offloads: Bool) {
        _ = trm_udp_cut(self[.transmit], Self.segmentBytes(plan, offloads: offloads))
    }

    /// Leaves the groups for these lanes' batches, and joins again those that it had left before.
    mutating func leave(_ lanes: MemberSet, _ options: UDPNetworkOptions) {
        for lane in lanes.subtracting(leftLanes) {
            trm_udp_leave(self[.data], options.multicastAddress.advanced(by: lane.index).shim, interface.index)
        }
        let back = exchange(&leftLanes, with: lanes).subtracting(lanes)
        if !back.isEmpty { _ = rejoin(options, lanes: back.bits & options.joinedLanes) }
    }

    /// Joins the groups of some lanes anew, and multicasts through the interface as it is now. False while there is none.
    mutating func rejoin(_ options: UDPNetworkOptions, lanes: UInt16) -> Bool {
        guard let found = try? Self.find(interface: options.interface), found.up else { return false }
        var message = [CChar](repeating: 0, count: 512)
        var isDone = true
        for role in Role.allCases {
            let first = options.multicastAddress.advanced(by: role == .control ? 16 : 0)
            let receives = role == .data || role == .control
            let lanes = role == .data ? lanes & ~leftLanes.bits : lanes
            let joined = (0..<Limits.members).filter { receives && lanes & 1 << UInt16($0) != 0 }
            let groups = joined.map { first.advanced(by: $0).shim }
            groups.withUnsafeBufferPointer { list in
                var renewed = Self.commonOptions(options, interface: found)
                renewed.groups = list.baseAddress
                renewed.group_count = UInt32(list.count)
                let error = trm_udp_rejoin(self[role], &renewed, interface.index, &message, message.count)
                if error != 0 { isDone = false }
            }
        }
        interface = found
        return isDone
    }

    /// Why a replica cannot have its address, where that is because this machine has not got it.
    private static func absence(of member: UDPNetworkOptions.Member, _ options: UDPNetworkOptions, _ error: Int32)
        -> TransportError?
    {
        // A new IPv6 address cannot be bound for a second or two, and the start tries again.
        guard error == -EADDRNOTAVAIL, (try? find(interface: "\(options.localAddress)")) == nil else { return nil }
        let path = "members[\(member.id)].\(options.bindAddress == nil ? "address" : "bindAddress")"
        var message =
            "\(path) is \(options.localAddress), which no interface of this machine has (`ip address` lists them): "
        if let former = member.formerAddress, (try? find(interface: "\(former)")) != nil {
            message +=
                "replica \(member.id) moves there from this machine, \(former): stop it here and start it on its new machine, "
                + "with its data directory"
        } else {
            message += "start replica \(member.id) on the machine that has it, or correct \(path)"
            if options.bindAddress == nil { message += "; behind NAT, add the machine's own address as bindAddress" }
        }
        return TransportError(.interface, message)
    }

    static func open(
        _ options: trm_udp_options, groups: [IPAddress], explain: (Int32) -> TransportError? = { _ in nil }
    ) throws(TransportError) -> Int32 {
        var options = options
        var message = [CChar](repeating: 0, count: 512)
        let descriptor = groups.map(\.shim).withUnsafeBufferPointer { list in
            options.groups = list.baseAddress
            options.group_count = UInt32(list.count)
            return trm_udp_open(&options, &message, message.count)
        }
        guard descriptor >= 0 else {
            let code: TransportError.Code = descriptor == -EADDRINUSE ? .portInUse : .socket
            throw explain(descriptor) ?? TransportError(code, Self.text(message))
        }
        return descriptor
    }

    static func find(interface name: String) throws(TransportError) -> trm_interface {
        var found = trm_interface()
        var message = [CChar](repeating: 0, count: 512)
        guard trm_interface_find(name, &found, &message, message.count) == 0 else {
            throw TransportError(.interface, Self.text(message))
        }
        return found
    }

    private static func text(_ message: [CChar]) -> String {
        message.withUnsafeBufferPointer { String(cString: $0.baseAddress!) }
    }
}

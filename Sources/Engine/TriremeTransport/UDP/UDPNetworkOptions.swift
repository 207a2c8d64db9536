// What a UDP network is told at start, and how it refuses.
import TriremeCore

/// A refusal in one sentence: what, the value found, the value needed, how to mend it.
public struct TransportError: Error, Sendable, CustomStringConvertible {
    public enum Code: Sendable { case interface, socket, portInUse, ring, configuration }
    public var code: Code
    public var message: String
    public init(_ code: Code, _ message: String) {
        self.code = code
        self.message = message
    }
    public var description: String { message }
}

public struct UDPNetworkOptions: Sendable {
    public struct Member: Sendable {
        public var id: ReplicaID
        /// At which the others reach it.
        public var address: IPAddress
        /// Where it was before, while it moves to ``address``: its datagrams are accepted from both.
        public var formerAddress: IPAddress?
        public init(id: ReplicaID, address: IPAddress, formerAddress: IPAddress? = nil) {
            self.id = id
            self.address = address
            self.formerAddress = formerAddress
        }
    }

    public var origin: DatagramOrigin
    public var members: [Member]
    /// The only interface in use, by name or by the address that it holds.
    public var interface: String
    /// Base multicast address, of the members' family: lane i's data goes to it + i, its control messages to it + 16 + i.
    public var multicastAddress: IPAddress
    /// P: data at P, control at P + 1, unicast of member i at P + 2 + i.
    public var port: UInt16
    /// Behind NAT: the address that this replica's sockets have.
    public var bindAddress: IPAddress?
    public var ttl: UInt8 = 1
    public var dscp: UInt8 = 0
    /// Most bytes of this replica's own batches on the wire, header included. The others' usually have the same size, so the sockets
    /// are judged by it; whatever its value, batches of up to ``Limits/batchBytesMaximum`` are received and sent.
    public var batchBytes = Limits.batchBytesMaximum
    /// The path's MTU where it is less than the interface's.
    public var mtuBytes: Int?
    /// Every member is sent its own copy of everything, where a network has no multicast.
    public var unicastOnly = false
    /// Batches are spread over time where a link is full. Nil: everywhere but on loopback, which has no queue.
    public var paces: Bool?
    /// GSO and GRO, where fragments are needed.
    public var segmentationOffload = true
    public var receiveOffload = true
    /// Socket receive buffer to ask for, per socket. The kernel doubles it: 16 MiB hold 37 batches of 60 KiB from each
    /// of 14 other lanes, 23 where they come in fragments of 1,500 bytes.
    public var receiveBufferBytes = 16 << 20
    /// What may wait in the kernel for the interface. Less than the interface's queue holds: beyond that a datagram is lost, and here it waits.
    public var sendBufferBytes = 256 << 10
    /// Numbers of the buffers that will be given by ``UDPNetwork/provide(buffer:at:)`` are below this.
    public var providedBuffers = 256
    /// Provided buffers that the kernel does not get, for batches that come in pieces or by unicast.
    public var reservedBuffers = 8
    /// So many more are kept from the kernel for lone batches, which are copied too.
    public var loneBuffers: Int = 0
    /// Buffers that receive control messages: for the statuses of 14 others over several turns. More wait in the socket.
    public var controlBuffers: Int = 1_024
    /// Control messages in the kernel's hands on the way out. Each replica has a few per turn.
    public var controlSends = 256
    /// Datagrams of batches in the kernel's hands on the way out.
    public var batchSends = 64
    /// Batches whose sending has begun or waits; windows hold fewer.
    public var batchQueue = 256
    /// First of ``UDPNetwork/files`` registered files of the ring, and of ``UDPNetwork/bufferGroups`` buffer groups.
    public var firstFile: UInt32 = 0
    public var firstBufferGroup: UInt16 = 1
    /// Lanes whose multicast groups are joined: bit i for lane i. All but one's own; less only in tests.
    public var joinedLanes: UInt16 = .max
    /// Nil: plaintext only.
    package var keys: KeyRing?

    public init(
        origin: DatagramOrigin, members: [Member], interface: String, multicastAddress: IPAddress, port: UInt16
    ) {
        self.origin = origin
        self.members = members
        self.interface = interface
        self.multicastAddress = multicastAddress
        self.port = port
    }

    var isV6: Bool { multicastAddress.isV6 }
    /// What IP and UDP put before a datagram.
    var ipBytes: Int { WireFormat.ipBytes + (isV6 ? 20 : 0) }
    package var localAddress: IPAddress { bindAddress ?? addresses[origin.me] }
    /// Behind NAT, multicast would leave with an address that nobody knows. Linux's loopback carries none of IPv6.
    public var hasMulticast: Bool { bindAddress == nil && !isOnV6Loopback }
    private var isOnV6Loopback: Bool { isV6 && localAddress.isLoopback }

    func plan(mtuBytes: Int) -> FragmentPlan {
        FragmentPlan(mtuBytes: mtuBytes, segmentationOffload: segmentationOffload, ipBytes: ipBytes)
    }

    /// Bit i: replica i is a member.
    var memberBits: UInt16 { members.reduce(0) { $0 | 1 << UInt16($1.id.rawValue) } }
    var addresses: MemberAddresses {
        var addresses = MemberAddresses()
        for member in members { addresses.set(member.address, formerAddress: member.formerAddress, of: member.id) }
        return addresses
    }

    /// Each call draws new salts.
    func makeFraming(plan: FragmentPlan, awaitsRepeats: Bool = false) -> Framing {
        var framing = Framing(
            origin: origin, members: memberBits, addresses: addresses, plan: plan, awaitsRepeats: awaitsRepeats)
        framing.encryption = keys.map {
            DatagramEncryption($0, origin: origin, address: addresses[origin.me], members: memberBits)
        }
        return framing
    }

    func validate() throws(TransportError) {
        func refuse(_ message: String) throws(TransportError) { throw TransportError(.configuration, message) }
        if members.isEmpty || members.count > Limits.members
            || members.contains(where: { $0.id.index >= Limits.members })
            || memberBits.nonzeroBitCount != members.count
        {
            try refuse(
                "members: 1 to \(Limits.members) with different ids below \(Limits.members) are needed, found \(members.map(\.id.index))"
            )
        }
        if memberBits & (1 << UInt16(origin.me.rawValue)) == 0 {
            try refuse("members: replica \(origin.me) is not among \(members.map(\.id.index))")
        }
        if let other = members.first(where: { $0.address != 0 && $0.address.isV6 != isV6 }) {
            try refuse(
                "members: replica \(other.id) is at \(other.address), and the group \(multicastAddress) is of another family"
            )
        }
        if !multicastAddress.isMulticast || !multicastAddress.advanced(by: 31).isMulticast {
            try refuse(
                "group: \(multicastAddress) to + 31 must be multicast addresses, 224.0.0.0 to 239.255.255.255 or in ff00::/8"
            )
        }
        if port == 0 || Int(port) + 2 + Limits.members > 65_536 {
            try refuse(
                "group: port \(port) found, 1 to \(65_534 - Limits.members) needed, for \(Limits.members + 2) ports from it are used"
            )
        }
        if batchBytes < Limits.batchBytesMinimum || batchBytes > Limits.batchBytesMaximum {
            try refuse(
                "batchBytes: \(batchBytes) found, \(Limits.batchBytesMinimum) to \(Limits.batchBytesMaximum) needed")
        }
        if let mtuBytes, mtuBytes < FragmentPlan.mtuBytesMinimum {
            try refuse("mtuBytes: \(mtuBytes) found, at least \(FragmentPlan.mtuBytesMinimum) needed")
        }
        if providedBuffers < 1 || providedBuffers > 32_768 {
            try refuse("buffers: \(providedBuffers) found, 1 to 32768 needed")
        }
    }
}

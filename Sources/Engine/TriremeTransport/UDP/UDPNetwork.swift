// Datagrams over UDP multicast and unicast, through the ring that the reactor shares with storage. The reactor's thread.
import CTrireme
import Glibc
import TriremeCore

/// How the reactor uses it, each turn: hand every completion with ``TransportToken/isOurs(_:)`` to ``complete(_:)``, call
/// ``tick(now:)``, drain ``next()`` until nil; wait no longer than until ``deadline``. Destroy the ring before this, for
/// the kernel reads and writes this network's memory as long as the ring lives.
public struct UDPNetwork: Network, ~Copyable {
    private let pinned = Pinned()
    /// Places that it uses in the ring's registered files and buffer groups.
    public static let files: UInt32 = 4 + PeerSockets.files
    public static let bufferGroups: UInt16 = 3

    public internal(set) var options: UDPNetworkOptions
    /// Of member 0 at the start. ``options`` follows the members.
    let founderAddress: IPAddress?
    /// How frames are cut (UDPNetwork+Paths.swift): it follows what the paths carry.
    public var plan: FragmentPlan { framing.plan }
    /// See ``Inbound/pieces``.
    public var pieces: Bool { inbound.pieces }
    public internal(set) var counters = TransportCounters()
    /// `nil` on loopback, which has no queues and loses no single packets.
    let packetSends: PacketSends?

    let ring: OpaquePointer
    var sockets: Sockets
    var peerSockets: PeerSockets
    var framing: Framing
    var addresses: UnicastAddresses
    var others: UInt16
    public internal(set) var senders: SenderNotes = SenderNotes()
    var paths: Paths
    var inbound: Inbound
    var outbound: Outbound
    /// Whether turns come only with rare heartbeats.
    private var isResting: Bool = false
    var now: UInt64

    /// Opens the sockets, joins the groups, starts to receive. `ring` has registered files with room at
    /// `options.firstFile`, and outlives the network. `boot` differs from that of earlier runs (a real-time clock will do).
    public init(ring: OpaquePointer, options: UDPNetworkOptions, boot: UInt64, now: UInt64) throws(TransportError) {
        try options.validate()
        let interface = try Sockets.find(interface: options.interface)
        guard interface.up else {
            throw TransportError(
                .interface, "interface: \(options.interface) is down; `ip link set \(options.interface) up`")
        }
        let link = HostLink(options, interface: interface)
        let mtu = min(link.mtuBytes, options.mtuBytes ?? .max)
        guard mtu >= FragmentPlan.mtuBytesMinimum else {
            throw TransportError(
                .interface,
                "interface: the MTU of \(options.interface) is \(mtu), at least \(FragmentPlan.mtuBytesMinimum) is needed; `ip link set \(options.interface) mtu 1500`"
            )
        }
        let plan = options.plan(mtuBytes: mtu)
        let paces = options.paces ?? !link.isLoopback
        let joined = !plan.fitsWhole(frameBytes: options.batchBytes) && options.receiveOffload
        let sockets = try Sockets(options, interface: interface, plan: plan, joined: joined, timed: paces)
        try sockets.register(with: ring, first: options.firstFile)
        let peerSockets = try PeerSockets(
            options, interface: interface, plan: plan, ring: ring, firstFile: options.firstFile + 4)
        var inbound = try Inbound(ring: ring, options, plan: plan, joined: joined, timed: paces)

        // Nothing is refused from here on.
        self.options = options
        founderAddress = options.members.first { $0.id == ReplicaID(0) }?.address
        self.ring = ring
        self.now = now
        let me = options.origin.me
        framing = options.makeFraming(plan: plan, awaitsRepeats: paces)
        let peers = MemberSet(bits: options.memberBits).subtracting(MemberSet(only: me))
        others = peers.bits
        packetSends =
            paces ? PacketSends(PacketTransport(me: me, others: peers, seed: boot), capacity: options.batchSends) : nil
        addresses = UnicastAddresses(options.addresses)
        paths = Paths(
            ProbeState(me: me, members: options.memberBits, boot: boot, now: now),
            ceiling: MTUCeiling(
                bytes: mtu, interfaceBytes: min(Int(interface.mtu_bytes), options.mtuBytes ?? .max), now: now),
            routedMembers: link.routedMembers, asksSizes: paces)
        outbound = Outbound(ring: ring, options)
        inbound.arm()
        self.inbound = inbound
        self.sockets = sockets
        self.peerSockets = peerSockets
    }

    deinit {
        // The kernel writes datagrams into memory that goes now.
        trm_ring_release_sockets(ring)
    }

    public mutating func provide(buffer: UInt32, at address: UnsafeMutableRawPointer) {
        inbound.provide(buffer: buffer, at: address)
    }
    public mutating func takeBuffer() -> UInt32? {
        if let buffer = inbound.takeFree() { return buffer.number }
        counters[.noBuffer] &+= 1
        return nil
    }
    public var wantsBuffers: Bool { inbound.wantsBuffers }

    /// Takes one completion whose token has this network's class.
    ///
    /// - Returns: whether it needs a turn. What this replica multicast or said has left: that can wait for the next one.
    @discardableResult public mutating func complete(_ completion: trm_completion) -> Bool {
        let index = TransportToken.index(of: completion.token)
        switch TransportToken.kind(of: completion.token) {
        case .receive:
            guard let role = Sockets.Role(rawValue: index) else { return false }
            if role == .data, completion.result == -ENOBUFS { paths.noteLate(now: now) }
            inbound.complete(completion, on: role, counters: &counters)
            return true
        case .sendControl:
            account(sendResult: completion.result)
            outbound.finishControl(slot: index)
            return false
        case .sendBatch, .sendRun:
            account(sendResult: completion.result)
            let error = -completion.result
            if error == EIO || error == EINVAL || error == EMSGSIZE { cuttingRefused(error: error) }
            if TransportToken.kind(of: completion.token) == .sendRun { return finishRun(slot: index) }
            let isAwaited = outbound.finishTransmission(slot: index)
            pump()
            return isAwaited
        case nil: return false
        }
    }

    /// Follows the core's ``Rest``, after a turn.
    public mutating func rest(_ isResting: Bool, excusing members: MemberSet) {
        self.isResting = isResting
        paths.excuse(members, now: now)
    }
    /// Whether a provided buffer is still here. One that holds a verified batch is not.
    public func isAwaitingData(_ buffer: UInt32) -> Bool { inbound.holds(buffer) }
    /// The next stranger to tell the operator of, if any.
    public mutating func takeStranger(now: UInt64) -> Stranger? { senders.takeStranger(now: now) }

    /// When ``tick(now:)`` has something to do. At rest, probes and their replies wait for the next heartbeat.
    public var deadline: UInt64 {
        min(isResting ? .max : paths.watchAt, packetSends?.transport.deadline ?? .max)
    }

    public var isBackedUp: Bool { packets?.isBackedUp ?? false }
    public var linkBytesPerSecond: UInt64 { packets?.linkBytesPerSecond ?? 0 }

    /// Looks after the paths, sends probes and replies that are due, and tries again what a full submission ring or an error held up. Every
    /// turn: it costs a few comparisons when there is nothing.
    public mutating func tick(now: UInt64) {
        // Something is due every 5 ms, except at rest.
        if now > self.now + 15_000_000, !isResting { paths.noteLate(now: now) }
        self.now = now
        inbound.arm()
        if let transport = packetSends?.transport {
            transport.beginTurn(now: now)
            changeWays(transport)
        }
        // Greetings need no deadline: a status is due more often.
        while let due = framing.encryption?.greetingDue(now: now) {
            send(due, to: addresses.next(for: due.member.index))
        }
        pump()
        if now >= paths.watchAt {
            watchPaths()
            sendProbes()
            paths.endWatch()
        }
    }

    /// Which secrets a member holds, and what is wrong with its datagrams.
    package func keys(of member: ReplicaID, isHeard: Bool) -> (held: MemberKeys, trouble: KeyTrouble?) {
        (
            framing.encryption?.keys(of: member) ?? MemberKeys(),
            senders.keyTroubles.trouble(of: member, isHeard: isHeard, framing.encryption, now: now)
        )
    }

    /// Reads how much the kernel dropped: ``refreshCalls`` system calls, so for a few times a second.
    public mutating func refreshKernelDrops() {
        counters.controlKernelDrops = sockets.drops(.control)
        counters.kernelDrops =
            sockets.drops(.data) &+ counters.controlKernelDrops &+ sockets.drops(.unicast)
    }

    /// The card's queue through which each socket got its first datagram, or 0.
    public var cardQueues: (UInt32, UInt32, UInt32) {
        (trm_socket_queue(sockets[.data]), trm_socket_queue(sockets[.control]), trm_socket_queue(sockets[.unicast]))
    }
    /// Replaces the sockets that receive, and returns whether that has worked. Datagrams that wait in them are lost.
    public mutating func renewReceivers() -> Bool { (try? sockets.renewReceivers(options, ring: ring)) != nil }
    public static let refreshCalls: UInt64 = 3

    /// Send slots and transmissions in use: 0 when everything has left.
    public var sendsInFlight: Int { outbound.sendsInFlight }
}

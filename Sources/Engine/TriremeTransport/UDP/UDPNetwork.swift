// Datagrams over UDP multicast and unicast, through the ring that the reactor shares with storage. The reactor's thread.
import CTrireme
import Glibc
import TriremeCore

/// How the reactor uses it, each turn: hand every completion with ``TransportToken/isOurs(_:)`` to ``complete(_:)``, call
/// ``tick(now:)``, drain ``next()`` until nil; wait no longer than until ``deadline``. Destroy the ring before this, for
/// the kernel reads and writes this network's memory as long as the ring lives.
///
/// Where the path's MTU carries a whole batch, the kernel receives straight into the provided buffers and a batch is
/// handed up where it lies. Otherwise datagrams are received into memory of the network's own and each batch is
/// assembled by one copy into a provided buffer. What comes by unicast is copied too: if it took the engine's buffers, an
/// engine that holds all of them until something is decided could not hear what decides it.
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
    /// Whether the largest of this replica's own batches needs more than one datagram. The others' usually have the same size, so
    /// this decides who fills the provided buffers, the kernel or an assembler. Batches of any size arrive either way.
    public let pieces: Bool
    public internal(set) var counters = TransportCounters()
    public internal(set) var probes: ProbeState
    /// `nil` on loopback, which has no queues and loses no single packets.
    let packetSends: PacketSends?

    let ring: OpaquePointer
    var sockets: Sockets
    var peerSockets: PeerSockets
    var framing: Framing
    var addresses: UnicastAddresses
    public var strangers = Strangers()
    var others: UInt16
    /// Members that are tried at a second address, one bit each.
    var sought: UInt16 = 0
    /// What each member has said of itself last; empty: nothing since it has its address.
    public internal(set) var introductions = [[UInt8]](repeating: [], count: Limits.members)
    /// When a datagram with another clusterID last came from each member's address.
    public internal(set) var otherClusterAt = InlineArray<16, UInt64>(repeating: 0)
    /// The same for a datagram of another history.
    public internal(set) var otherHistoryAt: InlineArray<16, UInt64> = InlineArray(repeating: 0)

    var keyTroubles: KeyTroubles = KeyTroubles()

    // What reaches whom (UDPNetwork+Paths.swift).
    public internal(set) var paths: PathSizes
    var ceiling: MTUCeiling
    var hearing = Hearing()
    var pathReport: PathReport
    /// Those whose route leads through a router.
    var routedMembers: MemberSet
    /// When ``plan`` changed last.
    var cutAt: UInt64 = 0
    /// When groups are joined anew if members are still heard by unicast only, and how long the wait was.
    var rejoinAt = UInt64.max
    /// When the paths, the probes and who is heard are looked after next.
    var watchAt: UInt64 = 0
    var rejoinWait: UInt64 = 0
    var interfaceCheckAt: UInt64 = 0
    var offloadRetryAt: UInt64 = .max

    /// When batches had to wait for buffers here, or this replica for a processor.
    var lateAt: UInt64 = 0
    // Local: half a second covers a round of fast probes.
    package var isLate: Bool { lateAt > 0 && now < lateAt + 500_000_000 }
    /// Whether turns come only with rare heartbeats.
    private var isResting: Bool = false
    var dataRing: ReceiveRing
    var controlRing: ReceiveRing
    var unicastRing: ReceiveRing
    /// Completed receives that ``next()`` has not looked at.
    var received: BoundedQueue<ReceivedBuffer>
    /// What ``next()`` is looking at; its memory is the caller's until the next call.
    var current: OpenBuffer?
    var provided: UnsafeMutablePointer<UnsafeMutableRawPointer?>
    var free: BufferStack

    /// What follows a ``PathQuestion``.
    let zeros: UnsafeMutableRawPointer
    var controlSlots: SendSlots
    var lastControl = OpenDatagram()
    /// When control messages were last multicast in a datagram of their own.
    var apartAt: UInt64 = 0
    /// Where control messages are read that came behind a batch: its buffer is the engine's by then.
    let behindBatch: UnsafeMutableRawPointer
    var batchSlots: SendSlots
    var transmissions: Transmissions
    var encryptedCopies: EncryptedCopies
    var sent: BoundedQueue<UInt32>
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
        let pieces = !plan.fitsWhole(frameBytes: options.batchBytes)
        let paces = options.paces ?? !link.isLoopback
        let joined = pieces && options.receiveOffload
        let sockets = try Sockets(options, interface: interface, plan: plan, joined: joined, timed: paces)
        try sockets.register(with: ring, first: options.firstFile)
        let peerSockets = try PeerSockets(
            options, interface: interface, plan: plan, ring: ring, firstFile: options.firstFile + 4)
        let datagram = joined || !pieces ? WireFormat.datagramBytesMaximum : plan.segmentBytes
        // Room for the longest prefix, a datagram, and no sharing of cache lines.
        let stride = (datagram + ReceiveRing.prefixBytesMaximum + 63) / 64 * 64
        let scratch = max(32, Self.scratchBytes / stride)
        let unicastStride = (WireFormat.datagramBytesMaximum + ReceiveRing.prefixBytesMaximum + 63) / 64 * 64
        let group = options.firstBufferGroup
        let file = options.firstFile
        var dataRing = try ReceiveRing(
            ring: ring, file: file + UInt32(Sockets.Role.data.rawValue), group: group,
            index: Sockets.Role.data.rawValue,
            entries: pieces ? scratch : options.providedBuffers, strideBytes: pieces ? stride : 0, joined: joined,
            timed: paces, isV6: options.isV6)
        var controlRing = try ReceiveRing(
            ring: ring, file: file + UInt32(Sockets.Role.control.rawValue), group: group + 1,
            index: Sockets.Role.control.rawValue, entries: options.controlBuffers, strideBytes: Self.controlBufferBytes,
            joined: false, isV6: options.isV6)
        var unicastRing = try ReceiveRing(
            ring: ring, file: file + UInt32(Sockets.Role.unicast.rawValue), group: group + 2,
            index: Sockets.Role.unicast.rawValue, entries: Self.unicastBuffers, strideBytes: unicastStride,
            joined: joined, timed: paces, isV6: options.isV6)

        // Nothing is refused from here on.
        self.options = options
        founderAddress = options.members.first { $0.id == ReplicaID(0) }?.address
        self.pieces = pieces
        self.ring = ring
        self.now = now
        let me = options.origin.me
        framing = options.makeFraming(plan: plan, awaitsRepeats: paces)
        let peers = MemberSet(bits: options.memberBits).subtracting(MemberSet(only: me))
        others = peers.bits
        packetSends =
            paces ? PacketSends(PacketTransport(me: me, others: peers, seed: boot), capacity: options.batchSends) : nil
        addresses = UnicastAddresses(options.addresses)
        paths = PathSizes(ceiling: mtu)
        ceiling = MTUCeiling(
            bytes: mtu, interfaceBytes: min(Int(interface.mtu_bytes), options.mtuBytes ?? .max), now: now)
        routedMembers = link.routedMembers
        pathReport = PathReport(mtuBytes: mtu)
        probes = ProbeState(me: me, members: options.memberBits, boot: boot, now: now)
        received = BoundedQueue(capacity: dataRing.capacity + controlRing.capacity + unicastRing.capacity)
        provided = .allocate(capacity: options.providedBuffers)
        provided.initialize(repeating: nil, count: options.providedBuffers)
        free = BufferStack(capacity: options.providedBuffers)

        zeros = .allocate(byteCount: WireFormat.datagramBytesMaximum, alignment: 64)
        zeros.initializeMemory(as: UInt8.self, repeating: 0, count: WireFormat.datagramBytesMaximum)
        behindBatch = .allocate(byteCount: Self.sharedBytes, alignment: 64)
        controlSlots = SendSlots(
            count: options.controlSends, vectors: 2, bytes: Framing.controlBytesMaximum, isV6: options.isV6)
        batchSlots = SendSlots(
            count: options.batchSends, vectors: 2 * FragmentPlan.segmentsMaximum + 1,
            bytes: Framing.runHeaderBytes, isV6: options.isV6)
        transmissions = Transmissions(capacity: options.batchQueue)
        // Each transmission with a copy has a send in flight, but for the oldest one that waits.
        encryptedCopies = EncryptedCopies(count: options.keys == nil ? 0 : options.batchSends + 1)
        // Tokens wait here from their last completion, or their refusal, to the next drain of `next()`.
        sent = BoundedQueue(capacity: 4 * options.batchQueue + 1_024)
        dataRing.arm()
        controlRing.arm()
        unicastRing.arm()
        self.dataRing = dataRing
        self.controlRing = controlRing
        self.unicastRing = unicastRing
        self.sockets = sockets
        self.peerSockets = peerSockets
    }

    deinit {
        // The kernel writes datagrams into memory that goes now.
        trm_ring_release_sockets(ring)
        provided.deallocate()
        zeros.deallocate()
        behindBatch.deallocate()
    }

    /// Small datagrams, with room for their prefix: a control message has at most 1,448 bytes.
    static let controlBufferBytes = 2_048
    /// Repair is bounded by its budget; a burst beyond this waits in the socket's buffer.
    static let unicastBuffers = 32
    /// Memory to receive fragments into, before they are copied to their place.
    static let scratchBytes = 2 << 20

    /// The kernel gets all buffers but the reserve. Giving it only the 16 to 64 last used ones, which may still be in a cache, gained no throughput.
    public mutating func provide(buffer: UInt32, at address: UnsafeMutableRawPointer) {
        precondition(Int(buffer) < options.providedBuffers, "a provided buffer's number is out of range")
        provided[Int(buffer)] = address
        if pieces || options.unicastOnly
            || free.count < min(options.reservedBuffers + options.loneBuffers, options.providedBuffers / 2)
        {
            free.push(ProvidedBuffer(number: buffer, address: address))
        } else {
            giveToKernel(Int(buffer), address)
        }
    }

    public mutating func takeBuffer() -> UInt32? {
        guard let buffer = free.pop() else {
            counters[.noBuffer] &+= 1
            return nil
        }
        provided[Int(buffer.number)] = nil
        return buffer.number
    }

    /// Repair comes by unicast and is copied into the reserve: without it a replica that lacks a batch would stay so.
    public var wantsBuffers: Bool { free.count < (min(options.reservedBuffers, options.providedBuffers / 2) + 1) / 2 }

    /// The kernel puts its prefix into the page before `address`, so that the frame header lands at `address`.
    mutating func giveToKernel(_ number: Int, _ address: UnsafeMutableRawPointer) {
        let prefix = dataRing.prefixBytes
        dataRing.add(address - prefix, bytes: prefix + Limits.batchBytesMaximum, number: number)
    }

    /// Takes one completion whose token has this network's class.
    ///
    /// - Returns: whether it needs a turn. What this replica multicast or said has left: that can wait for the next one.
    @discardableResult public mutating func complete(_ completion: trm_completion) -> Bool {
        let index = TransportToken.index(of: completion.token)
        switch TransportToken.kind(of: completion.token) {
        case .receive:
            guard let role = Sockets.Role(rawValue: index) else { return false }
            // First remembered, then armed anew: the queue has room for every buffer the kernel can have.
            if completion.buffer >= 0 {
                received.push(
                    ReceivedBuffer(role: UInt8(index), number: UInt16(completion.buffer), bytes: completion.result))
            }
            switch role {
            case .data:
                if completion.result == -ENOBUFS { lateAt = now }
                dataRing.completed(completion, counters: &counters)
            case .control: controlRing.completed(completion, counters: &counters)
            case .unicast: unicastRing.completed(completion, counters: &counters)
            case .transmit: break
            }
            return true
        case .sendControl:
            account(sendResult: completion.result)
            controlSlots.release(index)
            return false
        case .sendBatch, .sendRun:
            account(sendResult: completion.result)
            let error = -completion.result
            if error == EIO || error == EINVAL || error == EMSGSIZE { cuttingRefused(error: error) }
            if TransportToken.kind(of: completion.token) == .sendRun { return finishRun(slot: index) }
            let isAwaited = finishSend(slot: index)
            pump()
            return isAwaited
        case nil: return false
        }
    }

    /// Follows the core's ``Rest``, after a turn.
    public mutating func rest(_ isResting: Bool, excusing members: MemberSet) {
        self.isResting = isResting
        hearing.excuse(members.bits, now: now)
        watchAt = min(watchAt, hearing.deadline)
    }
    /// Whether a provided buffer is still here. One that holds a verified batch is not.
    public func isAwaitingData(_ buffer: UInt32) -> Bool { provided[Int(buffer)] != nil }

    /// When ``tick(now:)`` has something to do. At rest, probes and their replies wait for the next heartbeat.
    public var deadline: UInt64 {
        min(isResting ? .max : watchAt, packetSends?.transport.deadline ?? .max)
    }

    public var isBackedUp: Bool { packets?.isBackedUp ?? false }
    public var linkBytesPerSecond: UInt64 { packets?.linkBytesPerSecond ?? 0 }

    /// Looks after the paths, sends probes and replies that are due, and tries again what a full submission ring or an error held up. Every
    /// turn: it costs a few comparisons when there is nothing.
    public mutating func tick(now: UInt64) {
        // Something is due every 5 ms, except at rest.
        if now > self.now + 15_000_000, !isResting { lateAt = now }
        self.now = now
        dataRing.arm()
        controlRing.arm()
        unicastRing.arm()
        if let transport = packetSends?.transport {
            transport.beginTurn(now: now)
            changeWays(transport)
        }
        // Greetings need no deadline: a status is due more often.
        while let due = framing.encryption?.greetingDue(now: now) {
            send(due, to: addresses.next(for: due.member.index))
        }
        if transmissions.waiting.first != nil { pump() }
        if now >= watchAt {
            watchPaths()
            sendProbes()
            watchAt = pathDeadline
        }
    }

    /// Which secrets a member holds, and what is wrong with its datagrams.
    package func keys(of member: ReplicaID, isHeard: Bool) -> (held: MemberKeys, trouble: KeyTrouble?) {
        (
            framing.encryption?.keys(of: member) ?? MemberKeys(),
            keyTroubles.trouble(of: member, isHeard: isHeard, framing.encryption, now: now)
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
    public var sendsInFlight: Int {
        controlSlots.count - controlSlots.freeCount + batchSlots.count - batchSlots.freeCount
    }
}

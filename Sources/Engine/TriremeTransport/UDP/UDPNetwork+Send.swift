// Where batches and probes go: to the group, or to members by name.
import CTrireme
import Glibc
import TriremeCore

extension UDPNetwork {
    public var history: UInt64? {
        get { framing.history }
        set { framing.history = newValue }
    }
    public var lastHistory: UInt64 { framing.lastHistory }

    public mutating func multicast(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer) {
        sendControl(kind, body, to: options.unicastOnly ? destinations : destinations | probes.doubtful)
    }

    public mutating func send(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, to peer: ReplicaID) {
        // A machine that has left is still told who the members are.
        let receivers = kind == .members && peer != options.origin.me && address(of: peer) != 0 ? framing.seats : others
        if (receivers & ~others) >> UInt16(peer.rawValue) & 1 != 0,
            let greeting = framing.encryption?.greeting(toFormer: peer)
        {
            send(greeting, to: address(of: peer))
        }
        sendControl(kind, body, to: receivers & 1 << UInt16(peer.rawValue))
    }

    public mutating func callFormerFounder(_ body: UnsafeRawBufferPointer) {
        let founder = ReplicaID(0)
        guard let former = founderAddress, former != 0, former != address(of: founder) else { return }
        if let greeting = framing.encryption?.greeting(toFormer: founder) { send(greeting, to: former) }
        _ = sendControl(.members, body, address: former, port: options.port + 2)
    }

    public mutating func multicast(_ batch: BatchDescriptor, payload: UnsafeRawPointer, token: UInt32) {
        guard !add(batch, payload, token, to: .group) else { return }
        begin(batch, payload, token, to: destinations)
    }

    public mutating func send(_ batch: BatchDescriptor, payload: UnsafeRawPointer, to peer: ReplicaID, token: UInt32) {
        guard !add(batch, payload, token, to: .catchUp(peer)) else { return }
        begin(batch, payload, token, to: others & 1 << UInt16(peer.rawValue), isAwaited: true)
    }

    public mutating func pass(_ batch: BatchDescriptor, payload: UnsafeRawPointer, to peer: ReplicaID, token: UInt32) {
        if !add(batch, payload, token, to: .hop(peer)) { send(batch, payload: payload, to: peer, token: token) }
    }

    /// Where "all other members" are: the group, if anybody hears it, and those by name that do not.
    private var destinations: UInt16 {
        guard !options.unicastOnly else { return others }
        return probes.unicastMembers | (probes.multicastMembers != 0 ? Transmission.multicastBit : 0)
    }

    /// Members that a datagram for one destination is meant for.
    func copies(of destination: UInt16) -> UInt64 {
        destination == Transmission.multicastBit ? UInt64(probes.multicastMembers.nonzeroBitCount) : 1
    }

    public mutating func flush() { _ = trm_ring_submit(ring) }

    // MARK: batches

    private mutating func begin(
        _ batch: BatchDescriptor, _ payload: UnsafeRawPointer, _ token: UInt32, to destinations: UInt16,
        isAwaited: Bool = false
    ) {
        let transmission = Transmission(
            batch: batch, payload: payload, token: token, destinations: destinations, isAwaited: isAwaited)
        outbound.begin(transmission, framing: framing, counters: &counters)
        pump()
    }

    /// Hands datagrams to the kernel, oldest batch first, until none waits, the slots are used up or the ring is full.
    mutating func pump() {
        while let (destination, isNew) = outbound.nextDestination(framing: &framing) {
            let member: Int? = destination == Transmission.multicastBit ? nil : destination.trailingZeroBitCount
            let (address, socket) = (isNew ? nextBatchAddress(of: member) : nil, batchSocket(to: member))
            guard
                let sent = outbound.sendNext(
                    to: address, port: batchPort(of: member), through: socket, framing: &framing)
            else { return }
            if member == nil, sent.fragments == 0 { openBehind(sent.bytes, slot: sent.slot) }
            count(bytes: sent.bytes, fragments: sent.fragments, receivers: copies(of: destination))
        }
    }

    /// `nil` stands for this replica's multicast group.
    mutating func nextBatchAddress(of member: Int?) -> IPAddress {
        member.map { addresses.next(for: $0) } ?? options.multicastAddress.advanced(by: options.origin.me.index)
    }
    func batchPort(of member: Int?) -> UInt16 { member.map { options.port + 2 + UInt16($0) } ?? options.port }

    mutating func batchSocket(to member: Int?) -> SendingSocket {
        if let member, let file = peerSockets.fileForBatches(to: member, now: now) { return (file, PeerSockets.flags) }
        return (options.firstFile + UInt32(Sockets.Role.transmit.rawValue), 0)
    }

    mutating func count(bytes: Int, fragments: Int, receivers: UInt64) {
        let meant = UInt64(max(fragments, 1)) * receivers
        counters.copiesSent &+= meant
        counters.batchDeliveriesMeant &+= meant
        counters.batchDatagramsSent &+= UInt64(max(fragments, 1))
        counters.fragmentsSent &+= UInt64(fragments)
        counters.batchBytesSent &+= UInt64(bytes)
    }

    /// A send that failed (EPERM of a firewall, ENETUNREACH, ENOBUFS …) is a lost datagram.
    mutating func account(sendResult: Int32) {
        guard sendResult < 0 else { return }
        counters.sendErrors &+= 1
        counters.lastSendError = UInt64(-Int64(sendResult))
    }

    // MARK: pacing

    public mutating func pace(by terms: PacingTerms) {
        packetSends?.transport.follow(terms)
    }

    // MARK: probes

    mutating func sendProbes() {
        guard probes.deadline <= now else { return }
        if let (boot, number) = paths.takeProbe(now: now) {
            let me = options.origin.me.index
            if options.hasMulticast {
                sendProbe(
                    probe(boot, number, .controlMulticast), options.multicastAddress.advanced(by: 16 + me),
                    options.port + 1)
                sendProbe(probe(boot, number, .dataMulticast), options.multicastAddress.advanced(by: me), options.port)
            }
            for peer in 0..<Limits.members where others & 1 << UInt16(peer) != 0 {
                sendProbe(
                    probe(boot, number, .unicast), addresses.next(for: peer),
                    options.port + 2 + UInt16(peer))
            }
            if options.hasMulticast { announceName(boot: boot) }
        }
        while case (let peer, var reply)? = paths.takeReply(now: now) {
            // A group that this replica has left is not a fault of the network.
            if sockets.leftLanes.contains(peer) {
                reply.heard[Int(ProbeWay.dataMulticast.rawValue)] = reply.heard[Int(ProbeWay.controlMulticast.rawValue)]
            }
            counters.probeRepliesSent &+= 1
            withUnsafeTemporaryAllocation(byteCount: ProbeReply.bytes, alignment: 8) { body in
                reply.write(to: body.baseAddress!)
                send(.probeReply, UnsafeRawBufferPointer(body), to: peer)
            }
        }
    }

    private func probe(_ boot: UInt64, _ number: UInt64, _ way: ProbeWay) -> Probe {
        Probe(
            boot: boot, number: number, way: way, answersPaths: true, readsSeveral: true, readsBehindBatches: true,
            deafTo: paths.unheardByMulticast(now: now)
        )
    }

    /// Nobody joins its own groups, so two machines that run the same replica would never hear of each other. Each therefore
    /// multicasts a probe in another lane's group. Number 0 proves nothing to the members that hear it.
    private mutating func announceName(boot: UInt64) {
        let lane = others.trailingZeroBitCount
        sendProbe(
            probe(boot, 0, .controlMulticast), options.multicastAddress.advanced(by: 16 + lane), options.port + 1
        )
    }

    private mutating func sendProbe(_ probe: Probe, _ address: IPAddress, _ port: UInt16) {
        counters.probesSent &+= 1
        withUnsafeTemporaryAllocation(byteCount: Probe.bytes, alignment: 8) { body in
            probe.write(to: body.baseAddress!)
            _ = sendControl(.probe, UnsafeRawBufferPointer(body), address: address, port: port)
        }
    }
}

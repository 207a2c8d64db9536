// Connects ``PacketTransport`` to the sockets: it sends the runs and receipts that are due, and carries out the changes of ways.
import CTrireme
import TriremeCore

extension UDPNetwork {
    public var packets: PacketTransport? { packetSends?.transport }
    public var sendBytes: Int { framing.slicing.runBytes }

    /// Returns false where batches do not travel as numbered packets.
    mutating func add(_ batch: BatchDescriptor, _ payload: UnsafeRawPointer, _ token: UInt32, to route: Route) -> Bool {
        guard let packets else { return false }
        packets.add(batch, payload: payload, token: token, to: route, counters: &counters)
        sendRuns(isTurnOver: false)
        return true
    }

    /// After the last arrival of a turn. Returns a token that the receipts have freed.
    mutating func endReceiving(_ transport: PacketTransport) -> UInt32? {
        if let token = transport.takeToken() { return token }
        transport.expire()
        inbound.expireAssemblies(of: &framing, now: now, counters: &counters)
        if transport.excludingOrigins != sockets.leftLanes { sockets.leave(transport.excludingOrigins, options) }
        sendRuns(isTurnOver: false)
        return transport.takeToken()
    }

    public mutating func endSending() {
        guard let sends = packetSends else { return }
        for member in sends.transport.receiptsDue(addressed: exchange(&sends.addressed, with: MemberSet())) {
            sendReceipt(to: member, sends)
        }
        if let notice = sends.transport.takeNotice() { withUnsafeBytes(of: notice) { multicast(.slowLinks, $0) } }
        sendRuns(isTurnOver: true)
    }

    private mutating func sendReceipt(to member: ReplicaID, _ sends: PacketSends) {
        let count = sends.transport.writeReceipt(for: member, clock: trm_realtime_nanoseconds(), to: sends.scratch)
        let body = UnsafeRawBufferPointer(start: sends.scratch, count: count)
        counters.receiptsSent &+= 1
        let (shared, bit) = (outbound.lastControl, MemberSet(only: member).bits)
        let ways = unicastMembers & bit == 0 ? bit | Transmission.multicastBit : bit
        guard shared.destinations & ways == 0 || !join(.receipt, body, shared.destinations) else { return }
        send(.receipt, body, to: member)
        // The next member's receipt may still fit there.
        outbound.keepOpen(shared)
    }

    // MARK: Runs

    private mutating func sendRuns(isTurnOver: Bool) {
        guard let sends = packetSends, sends.transport.mayHaveRun else { return }
        // The turn may have taken a while, which would look like a queue.
        let now = trm_monotonic_nanoseconds()
        while outbound.freeBatchSlots >= others.nonzeroBitCount,
            let run = sends.transport.nextRun(framing.slicing, isTurnOver: isTurnOver, now: now)
        {
            let unreached = MemberSet(bits: options.unicastOnly ? others : probes.unicastMembers)
            let group = sends.transport.multicastReceivers(of: run, unreached: unreached)
            let copies = run.receivers.subtracting(group)
            let encrypted =
                outbound.encrypt(run, sends, framing: &framing)
            let place = sends.begin(run, encrypted: encrypted, sends: copies.count + min(group.count, 1))
            if !group.isEmpty { send(run, encrypted, place: place, to: group, byMulticast: true) }
            for member in copies { send(run, encrypted, place: place, to: MemberSet(only: member), byMulticast: false) }
            guard run.isRepeat else { continue }
            counters.packetsRepeated &+= UInt64(run.packets)
            counters.bytesRepeated &+= UInt64(run.range.count)
        }
    }

    private mutating func send(
        _ run: PacketRun, _ encrypted: EncryptedFrame?, place: Int, to members: MemberSet, byMulticast: Bool
    ) {
        let member = byMulticast ? nil : members.bits.trailingZeroBitCount
        let (address, socket) = (nextBatchAddress(of: member), batchSocket(to: member))
        guard
            let (slot, bytes) = outbound.send(
                run, encrypted, place: place, of: packetSends!, to: address, port: batchPort(of: member),
                through: socket, framing: &framing)
        else {
            // The receipts will show these packets as lost.
            counters.batchSendsDropped &+= 1
            return
        }
        if byMulticast, run.isWhole, members.bits == others { openBehind(bytes, slot: slot) }
        count(bytes: bytes, fragments: run.isWhole ? 0 : run.packets, receivers: UInt64(members.count))
    }

    /// Returns whether the engine has something to do now.
    mutating func finishRun(slot: Int) -> Bool {
        let sends = packetSends!
        let wasFull = outbound.freeBatchSlots < others.nonzeroBitCount
        outbound.finishRun(slot: slot, of: sends)
        return wasFull || sends.transport.hasToken
    }

    // MARK: Ways

    /// A socket is replaced only while no send waits for it.
    mutating func changeWays(_ transport: PacketTransport) {
        while !outbound.isSendingBatches, let change = transport.takeChange() {
            paths.note(change, now: now)
            if case .lossyMulticast = change { counters.multicastLosses &+= 1 }
            guard case .newPort(let member, let ofMulticast, _) = change else { continue }
            counters.sourcePortChanges &+= 1
            // Without a new socket the former one goes on.
            if ofMulticast {
                try? sockets.renewTransmit(options, plan: plan, ring: ring)
            } else {
                renewSocket(.batches, to: member)
            }
        }
    }
    mutating func renewSocket(_ use: PeerSockets.Use, to member: ReplicaID) {
        try? peerSockets.renew(use, to: member, options, interface: sockets.interface, plan: plan, ring: ring)
    }
}

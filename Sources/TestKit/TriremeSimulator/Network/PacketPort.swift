// Runs one process's packet transport and framing over the simulated wire, as ``UDPNetwork`` does over sockets.
import TriremeCore
import TriremeTransport

final class PacketPort {
    let transport: PacketTransport
    /// All empty buffers of the process.
    @exclusivity(unchecked) var free: BufferStack = BufferStack(capacity: 4_096)
    /// The members to which this turn has sent a control message.
    @exclusivity(unchecked) var addressed: MemberSet = MemberSet()
    @exclusivity(unchecked) private(set) var counters: TransportCounters = TransportCounters()
    private(set) var changes: [PathChange] = []

    private unowned let endpoint: Endpoint
    @exclusivity(unchecked) private var framing: Framing
    /// By the process's own clock.
    @exclusivity(unchecked) private var now: UInt64 = 0
    private let headers: UnsafeMutableRawPointer = .allocate(byteCount: Framing.runHeaderBytes, alignment: 64)
    private let scratch: UnsafeMutableRawPointer = .allocate(byteCount: EncryptedFrame.bytesMaximum, alignment: 64)

    init(_ endpoint: Endpoint, mtuBytes: Int) {
        let wire = endpoint.wire
        self.endpoint = endpoint
        transport = PacketTransport(me: endpoint.replica, others: endpoint.others, seed: wire.random.next())
        framing = Framing(
            origin: Framings.origin(of: endpoint.replica.index), members: MemberSet.first(wire.members).bits,
            addresses: wire.addresses, plan: FragmentPlan(mtuBytes: mtuBytes, segmentationOffload: true),
            awaitsRepeats: true)
        framing.encryption = endpoint.process?.encryption
    }
    deinit {
        headers.deallocate()
        scratch.deallocate()
    }

    // MARK: The way in

    func beginTurn(now: UInt64) {
        self.now = now
        transport.beginTurn(now: now)
        while let change = transport.takeChange() { changes.append(change) }
    }

    /// Returns the batch that a packet completes.
    func receive(_ index: UInt32, arrivedAt: UInt64) -> Arrival? {
        let (wire, damaged) = (endpoint.wire, counters[.payloadChecksum])
        var packet = wire.pool[index]
        if wire.encryption != nil {
            // The framing decrypts in place, and other receivers share the pool's bytes.
            scratch.copyMemory(from: packet.bytes, byteCount: packet.length)
            packet.bytes = scratch
        }
        let bytes = UnsafeMutableRawBufferPointer(start: packet.bytes, count: packet.length)
        let message = framing.receive(bytes, from: wire.addresses[packet.from], free: &free, counters: &counters)
            .message
        guard wire.encryption?.passes(packet: index, as: message, at: endpoint.process!) != false else { return nil }
        transport.note(message, arrivedAt: arrivedAt)
        switch message {
        case .batch(let batch):
            guard let buffer = free.pop() else { return nil }
            buffer.address.copyMemory(from: packet.bytes, byteCount: packet.length)
            return .batch(batch.descriptor, from: batch.from, buffer: buffer.number, frame: buffer.address)
        case .fragment(_, let (batch, buffer)?, _):
            return .batch(batch.descriptor, from: batch.from, buffer: buffer.number, frame: buffer.address)
        case .fragment where counters[.payloadChecksum] == damaged: return nil
        default:
            wire.demand(
                wire.checksPayloads, "replica \(packet.from) has sent bytes of a batch whose buffer it had given back")
            return nil
        }
    }

    /// Returns whether a control message is for the engine.
    func passes(_ arrival: Arrival?) -> Bool {
        guard case .control(let kind, let from, let body) = arrival else { return true }
        transport.note(.control(kind, from: from, body: body), arrivedAt: 0)
        guard kind == .receipt || kind == .slowLinks else { return true }
        transport.take(kind, body, from: from, counters: &counters)
        return false
    }

    func endReceiving() -> UInt32? {
        if let token = transport.takeToken() { return token }
        transport.expire()
        framing.expireAssemblies(now: now, free: &free, counters: &counters)
        endpoint.wire.leftGroups[endpoint.replica.index] = transport.excludingOrigins
        sendRuns(isTurnOver: false)
        return transport.takeToken()
    }

    // MARK: The way out

    func send(_ batch: BatchDescriptor, _ payload: UnsafeRawPointer, on route: Route, token: UInt32) {
        transport.add(batch, payload: payload, token: token, to: route, counters: &counters)
        sendRuns(isTurnOver: false)
    }

    func endSending() {
        let wire = endpoint.wire
        for member in transport.receiptsDue(addressed: exchange(&addressed, with: MemberSet())) {
            let count = transport.writeReceipt(for: member, clock: wire.queue.now, to: scratch)
            wire.send(.receipt, UnsafeRawBufferPointer(start: scratch, count: count), from: endpoint, to: member)
        }
        if let notice = transport.takeNotice() {
            withUnsafeBytes(of: notice) { wire.send(.slowLinks, $0, from: endpoint, to: nil) }
        }
        sendRuns(isTurnOver: true)
    }
    /// When the next turn is due, by the process's clock.
    var dueAt: UInt64 { transport.hasToken ? now : transport.deadline }

    /// Writes a run's packets to `scratch`, and returns their length.
    private func write(_ run: PacketRun) -> Int {
        guard !framing.encrypts else { return framing.encrypt(run, headers: headers, into: scratch).bytes.count }
        var count = 0
        return framing.cut(run, headers: headers) { piece, bytes in
            (scratch + count).copyMemory(from: piece, byteCount: bytes)
            count += bytes
        }
    }

    private func sendRuns(isTurnOver: Bool) {
        let wire = endpoint.wire
        while let run = transport.nextRun(framing.slicing, isTurnOver: isTurnOver, now: now) {
            let count = write(run)
            func send(to member: ReplicaID?) {
                for offset in stride(from: 0, to: count, by: framing.plan.segmentBytes) {
                    let packet = UnsafeRawBufferPointer(
                        start: scratch + offset, count: min(framing.plan.segmentBytes, count - offset))
                    wire.send(packet: packet, of: run, from: endpoint, to: member)
                }
            }
            let hasMulticast = wire.isMulticast && !wire.isMulticastSilent
            let group = transport.multicastReceivers(of: run, unreached: hasMulticast ? MemberSet() : run.receivers)
            if !group.isEmpty { send(to: nil) }
            for member in run.receivers.subtracting(group) { send(to: member) }
            transport.noteLeft(run.frame)
            if run.isRepeat { wire.counts.repeatedPackets += run.packets }
        }
    }
}

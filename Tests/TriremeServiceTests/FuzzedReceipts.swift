// Two packet transports whose packets, receipts and notices an input loses, delays and changes.
import CTrireme
import TriremeCore
import TriremeTransport

let exampleReceiptSteps: [UInt8] = [
    0, 200, 0, 1, 9, 0, 2, 0, 0, 3, 20, 0, 0, 3, 2, 1, 0, 0, 2, 28, 4, 4, 3, 0, 3, 27, 0, 1, 0, 0,
]

/// A step has three bytes: what happens, and two arguments. Whatever the receipts say, the sender has to give each buffer back once.
func takeReceiptSteps(_ bytes: [UInt8]) {
    let (sender, receiver) = (FuzzedMember(0), FuzzedMember(1))
    var (now, added, returned) = (UInt64(1), UInt32(0), [UInt32]())
    func turn(after nanoseconds: UInt64) {
        now += nanoseconds
        for member in [sender, receiver] {
            member.transport.beginTurn(now: now)
            member.transport.expire()
            _ = (member.transport.takeChange(), member.transport.report(of: ReplicaID(1)))
        }
        while let token = sender.transport.takeToken() { returned.append(token) }
    }
    for step in stride(from: 0, to: bytes.count - 2, by: 3) {
        let (first, second) = (Int(bytes[step + 1]), Int(bytes[step + 2]))
        switch bytes[step] % 6 {
        case 0:
            sender.add(
                bytes: 1 + first * 240, token: added,
                to: [.group, .hop(ReplicaID(1)), .catchUp(ReplicaID(1))][second % 3])
            added += 1
        case 1:
            sender.send(to: receiver, losing: first, changingTagsBy: second < 224 ? 0 : 1 << (second % 32), now: now)
        case 2:
            var receipt = receiver.receipt(now: now)
            receipt[first % receipt.count] ^= UInt8(second)
            sender.take(.receipt, receipt)
        case 3: turn(after: 1 << UInt64(first % 34))
        case 4: (first % 2 == 0 ? sender : receiver).take(.slowLinks, [UInt8(first), UInt8(second)])
        default: sender.take(.receipt, Array(bytes[(step + 2)...].prefix(first)))
        }
    }
    for _ in 0..<4 {
        sender.send(to: receiver, losing: 255, changingTagsBy: 0, now: now)
        turn(after: 60_000_000_000)
    }
    precondition(returned.sorted() == Array(0..<added), "a buffer did not come back, or came back twice")
}

private final class FuzzedMember {
    let transport: PacketTransport
    private let other: ReplicaID
    private var framing: Framing
    private var counters = TransportCounters()
    private var free = BufferStack(capacity: 1)
    /// The payload of all batches at the sender, and the only buffer at the receiver.
    private let memory = UnsafeMutableRawPointer.allocate(byteCount: Limits.batchBytesMaximum, alignment: 64)
    private let headers = UnsafeMutableRawPointer.allocate(byteCount: Framing.runHeaderBytes, alignment: 64)

    init(_ id: Int) {
        other = ReplicaID(1 - id)
        transport = PacketTransport(me: ReplicaID(id), others: MemberSet(only: other), seed: 1)
        var addresses = MemberAddresses()
        addresses.set(1, of: other)
        framing = Framing(
            origin: DatagramOrigin(cluster: DatagramCluster(low: 1, high: 2), group: 0, me: ReplicaID(id)), members: 3,
            addresses: addresses, plan: FragmentPlan(mtuBytes: 4_000, segmentationOffload: false))
        memory.initializeMemory(as: UInt8.self, repeating: 0, count: Limits.batchBytesMaximum)
        free.push(ProvidedBuffer(number: 0, address: memory))
    }
    deinit {
        memory.deallocate()
        headers.deallocate()
    }

    func add(bytes: Int, token: UInt32, to route: Route) {
        let batch = BatchDescriptor(
            lane: ReplicaID(0), generation: Generation(epoch: 1, counter: 1), sequence: UInt64(token) + 1,
            payloadBytes: UInt32(bytes), payloadChecksum: trm_crc32c(0, memory, bytes), count: 1, stride: UInt32(bytes),
            digest: 0)
        transport.add(batch, payload: memory, token: token, to: route, counters: &counters)
    }

    /// - Parameter pattern: one bit for each of eight packets in a row.
    func send(to receiver: FuzzedMember, losing pattern: Int, changingTagsBy change: UInt32, now: UInt64) {
        var place = 0
        while let run = transport.nextRun(framing.slicing, isTurnOver: true, now: now) {
            defer { transport.noteLeft(run.frame) }
            place = (place + 1) % 8
            guard pattern >> place & 1 == 0 else { continue }
            var packet: [UInt8] = []
            _ = framing.cut(run, headers: headers) { packet += UnsafeRawBufferPointer(start: $0, count: $1) }
            packet.withUnsafeMutableBytes { bytes in
                if !run.isWhole {
                    bytes.baseAddress!.store(
                        UInt64(UnsafeRawBufferPointer(bytes).bytes.word32(36) ^ change) << 32, at: 32)
                    DatagramHeader.seal(bytes.baseAddress!, count: WireFormat.fragmentHeaderBytes)
                }
                receiver.receive(bytes, now: now)
            }
        }
    }
    private func receive(_ packet: UnsafeMutableRawBufferPointer, now: UInt64) {
        let message = framing.receive(packet, from: 1, free: &free, counters: &counters).message
        precondition(counters[.payloadChecksum] == 0, "the packets of a batch do not fit together")
        transport.note(message, arrivedAt: now)
        if case .fragment(_, let whole?, _) = message { free.push(whole.buffer) }
    }

    func receipt(now: UInt64) -> [UInt8] {
        Array(
            UnsafeRawBufferPointer(start: headers, count: transport.writeReceipt(for: other, clock: now, to: headers)))
    }
    func take(_ kind: DatagramKind, _ body: [UInt8]) {
        body.withUnsafeBytes { transport.take(kind, $0, from: other, counters: &counters) }
    }
}

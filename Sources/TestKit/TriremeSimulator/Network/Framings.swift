// The transport's own framing, once for each member: every message that an engine gets has passed through it.
import TriremeCore
import TriremeTransport

/// The fragments of a batch share one fate: they are cut and assembled when the batch is delivered. No framing keeps
/// anything between deliveries, so each serves all incarnations of its member.
final class Framings {
    /// By sender, so that a cluster of three has whole frames and fragments of two sizes.
    private static let mtuBytes = [65_535, 1_500, FragmentPlan.mtuBytesMinimum]

    private let framings: UnsafeMutableBufferPointer<Framing>
    /// Senders get their own address: unknown senders are filtered earlier (Wire+Strangers.swift).
    private let addresses: MemberAddresses
    private let scratch = UnsafeMutableRawPointer.allocate(byteCount: WireFormat.datagramBytesMaximum, alignment: 64)
    private let fragmentHeader = UnsafeMutableRawPointer.allocate(
        byteCount: WireFormat.fragmentHeaderBytes, alignment: 64)
    @exclusivity(unchecked) private var free = BufferStack(capacity: 1)
    @exclusivity(unchecked) private var counters = TransportCounters()

    init(members: Int, addresses: MemberAddresses) {
        self.addresses = addresses
        framings = .allocate(capacity: members)
        for member in 0..<members {
            framings.initializeElement(at: member, to: Self.framing(of: member, members: members, addresses: addresses))
        }
    }

    static func origin(of member: Int) -> DatagramOrigin {
        DatagramOrigin(cluster: DatagramCluster(low: 0x5349_4D55, high: 1), group: 0, me: ReplicaID(member))
    }
    static func framing(of member: Int, members: Int, addresses: MemberAddresses) -> Framing {
        Framing(
            origin: origin(of: member), members: MemberSet.first(members).bits, addresses: addresses,
            plan: FragmentPlan(mtuBytes: mtuBytes[member % mtuBytes.count], segmentationOffload: false))
    }
    deinit {
        framings.deinitialize()
        framings.deallocate()
        scratch.deallocate()
        fragmentHeader.deallocate()
    }

    /// Completes ``Datagram/message`` as its sender would.
    func writeHeader(of datagram: Datagram) {
        let (sender, header) = (datagram.from.index, datagram.message.baseAddress!)
        framings[sender].history = datagram.history
        guard datagram.kind != .batch else { return framings[sender].write(datagram.batch, to: header) }
        let body = UnsafeRawBufferPointer(start: datagram.bytes, count: datagram.length)
        framings[sender].write(datagram.kind, body, to: header)
    }

    /// Nil if the message is refused. The body points into `datagram`.
    func receiveControl(_ datagram: Datagram, at receiver: ReplicaID) -> Arrival? {
        framings[receiver.index].history = datagram.history
        guard case .control(let kind, let from, let body) = receive(datagram.message, datagram.from, receiver) else {
            return nil
        }
        return .control(kind, from: from, body: body)
    }

    /// Nil if the batch is refused.
    func receiveBatch(_ datagram: Datagram, at receiver: ReplicaID, into buffer: ProvidedBuffer) -> Arrival? {
        free.push(buffer)
        defer { _ = free.pop() }
        framings[datagram.from.index].history = datagram.history
        framings[receiver.index].history = datagram.history
        var offset = 0
        while offset < datagram.message.count {
            var count = 0
            _ = framings[datagram.from.index].cut(
                datagram.batch, header: datagram.message.baseAddress!, payload: datagram.bytes, offset: &offset,
                fragmentHeaders: fragmentHeader
            ) { piece, bytes in
                (scratch + count).copyMemory(from: piece, byteCount: bytes)
                count += bytes
            }
            switch receive(UnsafeMutableRawBufferPointer(start: scratch, count: count), datagram.from, receiver) {
            case .batch(let batch):
                buffer.address.copyMemory(from: scratch, byteCount: count)
                return .batch(batch.descriptor, from: batch.from, buffer: buffer.number, frame: buffer.address)
            case .fragment(_, let (batch, buffer)?, _):
                return .batch(batch.descriptor, from: batch.from, buffer: buffer.number, frame: buffer.address)
            case .fragment: continue
            case .control, .greeting, .unknownSender, .refused: return nil
            }
        }
        return nil
    }

    /// The history that a receiver finds in a message, unless the history that it has by now makes it refuse the message.
    func history(of datagram: Datagram, at receiver: ReplicaID, boundTo history: UInt64?) -> UInt64? {
        framings[receiver.index].history = history
        return refusal(of: datagram, flipping: [], at: receiver) == nil ? framings[receiver.index].lastHistory : nil
    }

    /// Why a copy of the whole message is refused after `bits` were flipped in it; nil if it is accepted.
    func refusal(of datagram: Datagram, flipping bits: [UInt64], at receiver: ReplicaID) -> Refusal? {
        let copy = UnsafeMutableRawBufferPointer(start: scratch, count: datagram.message.count)
        copy.copyMemory(from: UnsafeRawBufferPointer(datagram.message))
        for bit in bits { copy[Int(bit / 8)] ^= 1 << UInt8(bit % 8) }
        switch receive(copy, datagram.from, receiver) {
        case .refused(let reason, _): return reason
        case .unknownSender(_, nil): return .address
        case .control, .batch, .fragment, .greeting, .unknownSender: return nil
        }
    }

    private func receive(
        _ bytes: UnsafeMutableRawBufferPointer, _ sender: ReplicaID, _ receiver: ReplicaID
    ) -> Framing.Message {
        framings[receiver.index].receive(bytes, from: addresses[sender], free: &free, counters: &counters).message
    }
}

// The way to one other member: a network of two, with the transport's encryption, repair and pacing. The reactor's thread.
import CTrireme
import Glibc
import TriremeCore
import TriremeTransport

final class PeerLink {
    /// A turn takes so many messages of each member. So a member that floods its link delays the others by one share at most ◆.
    private static let messagesPerTurn: Int = 24
    /// The same for the transport's own: fragments, receipts and probes. So many make a dozen batches at an MTU of 1,500.
    private static let packetsPerTurn: Int = 512
    private static let sendFrames: Int = 48
    /// With loss, every frame in flight may be incomplete, and the transport keeps 16 in reserve.
    private static let receiveFrames: Int = sendFrames + 32

    let peer: Int
    @exclusivity(unchecked) var network: UDPNetwork
    @exclusivity(unchecked) private var outgoing: FramePool = FramePool(count: sendFrames)
    @exclusivity(unchecked) private var incoming: FramePool = FramePool(count: receiveFrames)
    private let me: ReplicaID
    private let other: ReplicaID
    /// These two only tell the fragments of one frame from those of another.
    private let generation: Generation = Generation(rawValue: .random(in: 1 ... .max))
    private var sequence: UInt64 = 0
    /// The last turn has left messages behind.
    private(set) var hasMore: Bool = false

    /// - Parameter place: among the links of this ring.
    init(to peer: Int, _ options: UDPNetworkOptions, place: Int, ring: OpaquePointer) throws(TransportError) {
        var options = options
        (options.firstFile, options.providedBuffers) = (UInt32(place) * UDPNetwork.files, Self.receiveFrames)
        options.firstBufferGroup = 1 + UInt16(place) * UDPNetwork.bufferGroups
        (self.peer, me, other) = (peer, options.origin.me, ReplicaID(1 - options.origin.me.index))
        network = try UDPNetwork(
            ring: ring, options: options, boot: .random(in: 1 ... .max), now: trm_monotonic_nanoseconds())
        while let number = incoming.take() { network.provide(buffer: number, at: incoming[number]) }
    }

    static func place(of token: UInt64) -> Int { Int(TransportToken.file(of: token) / UDPNetwork.files) }

    /// Returns whether the address is a new one.
    func move(to address: IPAddress) -> Bool {
        guard address != network.address(of: other) else { return false }
        network.move(other, to: address)
        return true
    }

    /// Large messages that the member has not confirmed yet.
    var queuedCount: Int { outgoing.usedCount }
    /// Datagrams that did not decrypt, were replayed, or made no sense.
    var droppedDatagrams: UInt64 { Refusal.allCases.reduce(0) { $0 &+ network.counters[$1] } }
    /// When the link last refused a datagram of another history.
    var otherHistoryAt: UInt64 { network.senders.otherHistoryAt[other.index] }

    /// The bytes are valid during the call.
    func receive(_ take: (UnsafeRawBufferPointer) -> Void, founding: (FoundingMessage) -> Void) {
        var (left, packetsLeft) = (Self.messagesPerTurn, Self.packetsPerTurn)
        while left > 0, let arrival = network.next(messagesLeft: &packetsLeft) {
            switch arrival {
            case .sent(let token):
                outgoing.giveBack(token)
                continue
            // The transport hands up some kinds from any address. These two come only from the member, encrypted.
            case .control(.status, _, let body): take(body)
            case .control(.founding, _, let body): if let message = FoundingMessage.decode(body) { founding(message) }
            case .control: break
            case .batch(let batch, _, let number, let frame):
                take(UnsafeRawBufferPointer(start: frame + Limits.headerBytes, count: Int(batch.payloadBytes)))
                network.provide(buffer: number, at: frame)
            }
            left -= 1
        }
        hasMore = left == 0 || packetsLeft < 0
    }

    func send(_ message: FoundingMessage) { network.send(.founding, to: other) { message.encode(into: &$0) } }

    /// A message that finds no room is lost, as on the wire.
    func send(_ message: UnsafeRawBufferPointer) {
        guard message.count > Limits.controlBodyBytes else { return network.send(.status, message, to: other) }
        guard let bytes = message.baseAddress, message.count <= FramePool.payloadBytes, let number = outgoing.take()
        else { return }
        outgoing.payload(number).copyMemory(from: bytes, byteCount: message.count)
        sequence += 1
        let batch = outgoing.descriptor(number, bytes: message.count, lane: me, generation, sequence: sequence)
        network.pass(batch, payload: outgoing.payload(number), to: other, token: number)
    }
}

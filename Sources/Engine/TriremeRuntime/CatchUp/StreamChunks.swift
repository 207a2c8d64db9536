// Cuts a catch-up stream into chunks, and keeps each until the network is done with it (PROTOCOL §8). The reactor's thread.
import CTrireme
import TriremeCore
import TriremeTransport

struct StreamChunks: ~Copyable {
    /// Twice the full chunks of the largest congestion window, since a repair takes a second round trip.
    static var count: Int { 2 * PacketTransport.heldBatches }
    /// So many chunks may wait for the congestion window. Each turn adds more.
    private static var unsentMaximum: Int { 8 }
    /// A stream that has reached the donor's last slot sends at most so many partial chunks in a round trip.
    private static var partialsPerRoundTrip: UInt64 { 48 }

    private let member: ReplicaID
    private let chunkBytes: Int
    private let memory: UnsafeMutableRawPointer
    /// The places that the network does not read. The last one is being filled, so a thin stream touches little memory.
    private var free: [Int] = Array((0..<StreamChunks.count).reversed())
    private var filledBytes: Int = 0
    /// The chunk that is being filled.
    private var next: StreamChunk = StreamChunk(stream: 0, tag: 0, offset: 0)
    private var sentAt: UInt64 = 0
    /// See ``CatchUpPull/window``.
    var window: Range<UInt64> = 0..<0

    init(to member: ReplicaID, chunkBytes: Int) {
        (self.member, self.chunkBytes) = (member, chunkBytes)
        memory = .allocate(byteCount: Self.count * chunkBytes, alignment: Limits.pageBytes)
    }

    deinit { memory.deallocate() }

    var stream: UInt64 { next.stream }
    var isIdle: Bool { free.count == Self.count }

    mutating func open(stream: UInt64, tag: UInt64) {
        (next, filledBytes) = (StreamChunk(stream: stream, tag: tag, offset: 0), 0)
    }

    mutating func noteSent(place: Int) { free.insert(place, at: free.count - (filledBytes > 0 ? 1 : 0)) }

    /// How many bytes the present chunk takes now.
    func room(_ packets: PacketTransport?) -> Int {
        var limit = window.upperBound
        if let packets {
            guard packets.unsentBacklog(of: member) < Self.unsentMaximum, packets.backlog(of: member) < Self.count
            else { return 0 }
            if packets.isAbsent(member) { limit = min(limit, window.lowerBound + UInt64(Limits.pageBytes)) }
        }
        return free.isEmpty
            ? 0 : min(chunkBytes - filledBytes, Int(limit - min(limit, next.offset + UInt64(filledBytes))))
    }

    /// Takes as many bytes as there is room for, and returns how many.
    mutating func append<Wire: Network & ~Copyable>(_ bytes: UnsafeRawBufferPointer, now: UInt64, network: inout Wire)
        -> Int
    {
        var taken = 0
        while case let count = min(bytes.count - taken, room(network.packets)), count > 0 {
            (memory + free.last! * chunkBytes + filledBytes).copyMemory(
                from: bytes.baseAddress! + taken, byteCount: count)
            taken += count
            filledBytes += count
            if filledBytes == chunkBytes { send(now, &network) }
        }
        return taken
    }

    /// Sends a partial chunk, unless it would only wait. Returns when to try again.
    mutating func flush<Wire: Network & ~Copyable>(roundTrip: UInt64, now: UInt64, network: inout Wire) -> UInt64 {
        guard filledBytes > 0, network.packets?.unsentBacklog(of: member) ?? 0 == 0 else { return .max }
        let dueAt = sentAt + max(Rounds.everyNanoseconds / 4, roundTrip / Self.partialsPerRoundTrip)
        guard now >= dueAt else { return dueAt }
        send(now, &network)
        return .max
    }

    private mutating func send<Wire: Network & ~Copyable>(_ now: UInt64, _ network: inout Wire) {
        let (place, bytes) = (free.removeLast(), exchange(&filledBytes, with: 0))
        let payload = memory + place * chunkBytes
        network.send(
            next.frame(payloadBytes: bytes, checksum: trm_crc32c(0, payload, bytes)), payload: payload, to: member,
            token: SendToken.streamChunk(member, place: place).word)
        (next, sentAt) = (StreamChunk(stream: next.stream, tag: next.tag, offset: next.offset + UInt64(bytes)), now)
    }
}

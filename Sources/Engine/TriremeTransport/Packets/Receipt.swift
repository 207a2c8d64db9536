// The message in which a receiver tells one sender which of its packets have arrived.
import TriremeCore

/// A view of a receipt's bytes.
///
///     0 arrival time u64 | 8 held nanoseconds u32 | 12 inflow u32 | 16 addressee u8 | 17 flags u8 | 18, 19 words of each flow's bitmap u8
///     20, 24 each flow's highest number u32 | 28 … the bitmaps
///
/// A bitmap's first word has the 64 numbers around the highest one, with number n in bit n % 64. Each further word has the 64 before.
struct Receipt {
    static var headerBytes: Int { 28 }
    /// The words of one bitmap cover the largest window, and two bitmaps fit a control message.
    static var wordsMaximum: Int { 64 }

    /// The packet that came last: the highest one of its flow.
    struct Latest {
        var flow: Flow = .group
        /// When the receiver's kernel took the packet, by the receiver's clock.
        var arrivedAt: UInt64 = 0
    }
    struct Header {
        var addressee: ReplicaID
        var latest: Latest
        /// The time from the latest packet's arrival to this receipt.
        var heldNanoseconds: UInt32
        /// The bytes that the receiver has got from all senders. The count wraps.
        var inflow: UInt32
        /// Whether the receiver has read all packets of the other flow that came before the latest one.
        var coversBothFlows: Bool

        func write(to bytes: UnsafeMutableRawPointer) {
            bytes.store(latest.arrivedAt, at: 0)
            bytes.store(heldNanoseconds, at: 8)
            bytes.store(inflow, at: 12)
            bytes.store(addressee.rawValue, at: 16)
            bytes.store(UInt8(latest.flow.rawValue) | (coversBothFlows ? 2 : 0), at: 17)
        }
    }

    let header: Header
    private let body: UnsafeRawBufferPointer

    init?(reading body: UnsafeRawBufferPointer) {
        guard body.count >= Self.headerBytes, body[16] < Limits.members, max(body[18], body[19]) <= Self.wordsMaximum,
            body.count == Self.headerBytes + 8 * (Int(body[18]) + Int(body[19]))
        else { return nil }
        self.body = body
        header = Header(
            addressee: ReplicaID(body[16]),
            latest: Latest(flow: body[17] & 1 == 0 ? .group : .direct, arrivedAt: body.bytes.word64(0)),
            heldNanoseconds: body.bytes.word32(8), inflow: body.bytes.word32(12), coversBothFlows: body[17] & 2 != 0)
    }

    static func describe(_ flow: Flow, highest: UInt32, words: Int, in bytes: UnsafeMutableRawPointer) {
        bytes.store(UInt8(words), at: 18 + flow.rawValue)
        bytes.store(highest, at: 20 + 4 * flow.rawValue)
    }

    /// 0 if no packet of the flow has arrived.
    func words(of flow: Flow) -> Int { Int(body[18 + flow.rawValue]) }
    func highest(of flow: Flow) -> UInt32 { body.bytes.word32(20 + 4 * flow.rawValue) }
    func word(_ index: Int, of flow: Flow) -> UInt64 {
        body.bytes.word64(Self.headerBytes + 8 * (index + (flow == .direct ? words(of: .group) : 0)))
    }
}

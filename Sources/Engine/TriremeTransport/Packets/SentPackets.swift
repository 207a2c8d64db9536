// What a sender remembers of the latest packets of one flow.
import TriremeCore

/// Some bytes of a frame.
struct FrameSlice {
    var frame: FrameName = FrameName()
    /// How often these bytes were sent before.
    var repeats: UInt8 = 0
    var offset: UInt16 = 0
    var bytes: UInt16 = 0
}

struct SentPacket {
    var sentAt: UInt64 = 0
    var slice: FrameSlice = FrameSlice()
    /// The members in whose windows the packet counts.
    var inFlight: MemberSet = MemberSet()
    /// The members for which a probe has taken the slice over. Only one packet at a time stands for a byte, so none is confirmed twice.
    var replaced: MemberSet = MemberSet()
    /// The members for which it was declared lost. A later receipt may show that this was wrong.
    var lost: MemberSet = MemberSet()
    var request: PacketTag.Request = .none
}

/// A ring of packets by their numbers.
struct SentPackets {
    /// More than the largest window has at an MTU of 1,500.
    static var capacity: UInt64 { 4_096 }

    private var packets: [SentPacket] = []
    private let first: UInt64
    private(set) var next: UInt64

    /// - Parameter seed: differs between starts, so that a receipt for an earlier start names no packet of this one.
    init(seed: UInt64) {
        var random = CoreRandom(seed: seed)
        first = 1 << 32 + random.below(1 << 32)
        next = first
    }
    /// Takes the ring's memory.
    mutating func open() { if packets.isEmpty { packets = Array(repeating: SentPacket(), count: Int(Self.capacity)) } }

    var oldest: UInt64 { max(first, next - Self.capacity) }

    /// The remembered packet whose number has these low bits.
    func number(endingIn low: UInt32) -> UInt64? {
        let number = next - 1 - UInt64((UInt32(truncatingIfNeeded: next - 1) &- low) & PacketTag.numberMask)
        return number >= oldest ? number : nil
    }
    subscript(number: UInt64) -> SentPacket {
        _read { yield packets[Int(number % Self.capacity)] }
        _modify { yield &packets[Int(number % Self.capacity)] }
    }
    /// Calls `body` with each of these packets and its number. It asks only once whether the ring is shared.
    @inline(__always) mutating func update(_ numbers: Range<UInt64>, _ body: (UInt64, inout SentPacket) -> Void) {
        packets.withUnsafeMutableBufferPointer { ring in
            for number in numbers { body(number, &ring[Int(number % Self.capacity)]) }
        }
    }
    /// Adds the packets of a run, each with `step` bytes of its slice. `forget` gets those that make room while they are in flight.
    @inline(__always) mutating func append(_ run: SentPacket, step: Int, forget: (SentPacket) -> Void) {
        let (first, bytes) = (next, Int(run.slice.bytes))
        next += UInt64((bytes + step - 1) / step)
        update(first..<next) { number, packet in
            if !packet.inFlight.isEmpty { forget(packet) }
            let start = Int(number - first) * step
            packet = run
            (packet.slice.offset, packet.slice.bytes) = (
                run.slice.offset + UInt16(start), UInt16(min(step, bytes - start))
            )
        }
    }
}

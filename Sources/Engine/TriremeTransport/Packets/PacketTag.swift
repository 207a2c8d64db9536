// What a packet of a batch says about itself from cluster version 16 on (docs/internals/transport.md#packets-and-receipts).

/// A sender numbers the packets of each flow separately, so a receiver knows that a gap is a loss.
public enum Flow: Int, Sendable {
    /// The sender's batches for all members, by multicast or as unicast copies.
    case group = 0
    /// Everything for one member: repeated packets, batches along a ring, catch-up.
    case direct = 1

    var other: Flow { self == .group ? .direct : .group }
}

/// One word in a fragment's header, or in the header of a batch that is one packet. A packet without a tag has 0 there.
///
///     bits 0 … 26 number | 27 flow | 28 repeat | 29, 30 request | 31 set
public struct PacketTag: Equatable, Sendable {
    /// When the sender wants a receipt.
    public enum Request: UInt32, Sendable {
        case none = 0
        /// With the receiver's next control message, so that a lone command costs no further datagram.
        case withStatus = 1
        case atOnce = 2
    }
    static var numberMask: UInt32 { 1 << 27 - 1 }

    public let word: UInt32

    public init?(word: UInt32) {
        guard word >> 31 == 1 else { return nil }
        self.word = word
    }
    public init(number: UInt64, flow: Flow, isRepeat: Bool = false, request: Request = .none) {
        let marks: UInt32 = UInt32(flow.rawValue) | (isRepeat ? 2 : 0) | request.rawValue << 2 | 16
        word = UInt32(truncatingIfNeeded: number) & Self.numberMask | marks << 27
    }

    /// The tag of a later packet of the same flow, without a request.
    func advanced(by packets: Int) -> PacketTag {
        PacketTag(number: UInt64(number) + UInt64(packets), flow: flow, isRepeat: isRepeat)
    }

    /// The low bits of the packet's number.
    public var number: UInt32 { word & Self.numberMask }
    public var flow: Flow { word >> 27 & 1 == 0 ? .group : .direct }
    /// Whether these bytes were sent before, under another number.
    public var isRepeat: Bool { word >> 28 & 1 != 0 }
    public var request: Request { Request(rawValue: word >> 29 & 3) ?? .atOnce }
}

// Where the parts of an encrypted message are (docs/internals/transport.md#encryption).
import TriremeCore

/// 128 random bits that name one use of one secret by one process. Every key depends on them, so no two starts share a key.
package struct Salt: Hashable, Sendable {
    package var low: UInt64
    package var high: UInt64

    package init(low: UInt64, high: UInt64) {
        self.low = low
        self.high = high
    }
    init(reading bytes: RawSpan, at offset: Int) {
        self.init(low: bytes.word64(offset), high: bytes.word64(offset + 8))
    }

    func write(to bytes: UnsafeMutableRawPointer, at offset: Int) {
        bytes.store(low, at: offset)
        bytes.store(high, at: offset + 8)
    }
}

///     0 … 31 the common header, with the secret's number at 26 | 32 recipients u16 | 34 zero u16 | 36 sender's address u32
///     40 salt | 56 counter u64 | 64 tag | 80 … the message from its byte 32 on, encrypted
///
/// The tag also covers bytes 0 ..< 64. The checksums are encrypted, since they tell of the plaintext. The payload of a batch stays at byte
/// 128, because its header has 48 spare bytes. A fragment's header is padded to the same length, so that its slice is a whole number of cells.
package struct EncryptedMessage {
    /// What encryption adds to a control message.
    package static let addedBytes: Int = 48
    /// What it adds to a fragment.
    static let addedFragmentBytes: Int = Limits.headerBytes - WireFormat.fragmentHeaderBytes
    static let commonBytes: Int = 32
    static let textOffset: Int = 80
    private static let tagOffset: Int = 64

    let bytes: UnsafeMutableRawPointer
    let count: Int

    /// The secret that a message names; 0 for plaintext. `bytes` has at least 28.
    package static func secret(of bytes: RawSpan) -> UInt16 { bytes.word16(26) }

    /// The first message of a datagram that has a whole common header. Nil if the datagram is shorter than the message says.
    init?(first datagram: UnsafeMutableRawBufferPointer) {
        let view = UnsafeRawBufferPointer(datagram)
        let count = Self.headerBytes(kind: view.bytes.byte(5)) + Int(view.bytes.word32(28))
        guard count <= datagram.count else { return nil }
        self.init(datagram.baseAddress!, count: count)
    }
    init(_ bytes: UnsafeMutableRawPointer, count: Int) {
        self.bytes = bytes
        self.count = count
    }

    private static func headerBytes(kind: UInt8) -> Int {
        DatagramHeader.isOfBatch(kind: kind) ? Limits.headerBytes : Limits.datagramHeaderBytes + addedBytes
    }

    private var view: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: bytes, count: count) }
    var kind: UInt8 { view[5] }
    var sender: ReplicaID { ReplicaID(view[6]) }
    var secret: UInt16 { Self.secret(of: view.bytes) }
    /// One bit for each member that may accept it.
    var recipients: UInt16 { view.bytes.word16(32) }
    /// The last word of the sender's address. Unlike the IP header, nobody else can change it. A whole IPv6 address goes into the key.
    var source: UInt32 { view.bytes.word32(36) }
    var salt: Salt { Salt(reading: view.bytes, at: 40) }
    var counter: UInt64 { view.bytes.word64(56) }

    var open: UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: bytes, count: Self.tagOffset) }
    var tag: UnsafeMutableRawPointer { bytes + Self.tagOffset }
    var text: UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(start: bytes + Self.textOffset, count: count - Self.textOffset)
    }

    /// Whether this has the same open bytes as a fragment, but for its own length and its counter.
    @inline(__always) func isFragment(like model: RawSpan) -> Bool {
        let view = view
        return DatagramHeader.isAlike(view.bytes, model, payloadBytes: count - Limits.headerBytes)
            && view.bytes.word64(32) == model.word64(32) && salt == Salt(reading: model, at: 40)
    }

    /// Completes bytes 0 ..< 64, of which the common header is in place.
    func address(secret: UInt16, recipients: UInt16, source: IPAddress, salt: Salt, counter: UInt64) {
        bytes.store(secret, at: 26)
        bytes.store(UInt32(recipients), at: 32)
        bytes.store(source.low, at: 36)
        salt.write(to: bytes, at: 40)
        bytes.store(counter, at: 56)
    }

    /// After decryption: puts the header together again, right before the payload, and returns the plain message.
    func restore() -> UnsafeMutableRawBufferPointer {
        bytes.store(UInt16(0), at: 26)
        let shift: Int
        switch kind {
        case DatagramKind.batch.rawValue:
            shift = 0
            (bytes + Self.commonBytes).copyMemory(from: bytes + Self.textOffset, byteCount: Self.addedBytes)
            (bytes + Self.textOffset).initializeMemory(as: UInt8.self, repeating: 0, count: Self.addedBytes)
        case DatagramKind.fragment.rawValue:
            shift = Self.addedFragmentBytes
            (bytes + shift + Self.commonBytes).copyMemory(
                from: bytes + Self.textOffset, byteCount: WireFormat.fragmentHeaderBytes - Self.commonBytes)
        default: shift = Self.addedBytes
        }
        (bytes + shift).copyMemory(from: bytes, byteCount: Self.commonBytes)
        return UnsafeMutableRawBufferPointer(start: bytes + shift, count: count - shift)
    }
}

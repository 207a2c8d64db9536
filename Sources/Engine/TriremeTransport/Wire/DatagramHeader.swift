// The common prefix of every datagram: written by the sender's reactor, read first by every receiver's.
// All loads and stores of wire fields are in this folder.
import CTrireme
import TriremeCore

/// The 128 bits that tell one cluster's datagrams and logs from another's, as two little-endian words.
public struct DatagramCluster: Hashable, Sendable {
    public var low: UInt64
    public var high: UInt64
    @inlinable public init(low: UInt64, high: UInt64) {
        self.low = low
        self.high = high
    }

    /// What the datagrams of one history of this cluster carry (PROTOCOL §9, founding). History 0 leaves the cluster's bits as they are.
    public func tagged(with history: UInt64) -> DatagramCluster {
        let mask = ClusterHistory.mask(of: history)
        return DatagramCluster(low: low ^ mask.low, high: high ^ mask.high)
    }
    /// The history in a datagram's bits; `nil` where they are those of another cluster.
    public func history(in found: DatagramCluster) -> UInt64? {
        tagged(with: low ^ found.low) == found ? low ^ found.low : nil
    }
}

/// Numbers of the wire format; they are for ever.
public enum WireFormat {
    /// "TRM1" as it stands in memory.
    public static let magic: UInt32 = 0x314D_5254
    /// Bytes before a fragment's slice: the common prefix, then generation, sequence, offset, total.
    public static let fragmentHeaderBytes = 64
    /// IPv4 and UDP headers without options.
    public static let ipBytes = 28
    /// Most payload of one UDP datagram over IPv4.
    public static let datagramBytesMaximum = 65_507
}

/// Who sends, for whom: what all datagrams of one network have in common.
public struct DatagramOrigin: Equatable, Sendable {
    public var cluster: DatagramCluster
    /// The engine within the process (ARCHITECTURE, principle 9), not a multicast address.
    public var group: UInt16
    public var me: ReplicaID

    public init(cluster: DatagramCluster, group: UInt16, me: ReplicaID) {
        self.cluster = cluster
        self.group = group
        self.me = me
    }
}

/// Bytes 0 ..< 40 of every message, with which its datagram begins; decoded, and nothing of it is verified.
///
///     0 magic u32 | 4 version u8 | 5 kind u8 | 6 sender u8 | 7 lane u8 | 8 cluster 16 bytes | 24 group u16 | 26 secret u16, 0 for plaintext
///     28 payload bytes u32 | 32 header checksum u32 | 36 payload checksum u32                       (little endian)
public struct DatagramHeader: Equatable, Sendable {
    public var magic: UInt32
    public var version: UInt8
    public var kind: UInt8
    public var sender: UInt8
    public var lane: UInt8
    public var cluster: DatagramCluster
    public var group: UInt16
    /// Bytes after the whole header of this kind.
    public var payloadBytes: UInt32
    public var headerChecksum: UInt32
    public var payloadChecksum: UInt32

    /// `bytes` has at least 40.
    @inlinable @inline(__always) public init(reading bytes: RawSpan) {
        magic = bytes.word32(0)
        version = bytes.byte(4)
        kind = bytes.byte(5)
        sender = bytes.byte(6)
        lane = bytes.byte(7)
        cluster = DatagramCluster(low: bytes.word64(8), high: bytes.word64(16))
        group = bytes.word16(24)
        payloadBytes = bytes.word32(28)
        headerChecksum = bytes.word32(32)
        payloadChecksum = bytes.word32(36)
    }

    /// Bytes of a datagram's first message. Control messages may follow each other and a batch in one, each with its header.
    @inline(__always) static func messageBytes(_ datagram: RawSpan) -> Int {
        guard datagram.byteCount >= Limits.datagramHeaderBytes, datagram.byte(5) != DatagramKind.fragment.rawValue
        else {
            return datagram.byteCount
        }
        let headerBytes =
            datagram.byte(5) == DatagramKind.batch.rawValue ? Limits.headerBytes : Limits.datagramHeaderBytes
        return min(datagram.byteCount, headerBytes + Int(datagram.word32(28)))
    }

    /// Whether a message is a batch or a fragment.
    static func isOfBatch(kind: UInt8) -> Bool {
        kind == DatagramKind.batch.rawValue || kind == DatagramKind.fragment.rawValue
    }

    /// The sender that a datagram names.
    @inlinable public static func sender(_ bytes: RawSpan) -> UInt8 { bytes.byte(6) }

    /// Writes bytes 0 ..< 40 with a header checksum of zero.
    @inlinable public static func write(
        to bytes: UnsafeMutableRawPointer, _ kind: DatagramKind, from origin: DatagramOrigin, lane: ReplicaID,
        payloadBytes: Int, payloadChecksum: UInt32 = 0
    ) {
        // The checksum reads whole words. It would wait for narrower stores to reach the cache.
        let names =
            UInt64(Versions.baseLevel) | UInt64(kind.rawValue) << 8 | UInt64(origin.me.rawValue) << 16 | UInt64(
                lane.rawValue)
            << 24
        bytes.store(UInt64(WireFormat.magic) | names << 32, at: 0)
        bytes.store(origin.cluster.low, at: 8)
        bytes.store(origin.cluster.high, at: 16)
        bytes.store(UInt64(origin.group) | UInt64(truncatingIfNeeded: payloadBytes) << 32, at: 24)
        bytes.store(UInt64(payloadChecksum) << 32, at: 32)
    }

    /// Whether a header begins like another one, up to the length of its payload, and has this length.
    @inline(__always) static func isAlike(_ bytes: RawSpan, _ model: RawSpan, payloadBytes: Int) -> Bool {
        bytes.word64(0) == model.word64(0) && bytes.word64(8) == model.word64(8) && bytes.word64(16) == model.word64(16)
            && bytes.word32(24) == model.word32(24) && bytes.word32(28) == payloadBytes
    }

    /// Bytes that a kind's header checksum covers of a datagram of `count` bytes: a control message's is over all of
    /// it, so that one pass verifies it; a batch's and a fragment's are over the header, for the payload has its own.
    @inlinable public static func checkedBytes(of kind: UInt8, in count: Int) -> Int {
        switch kind {
        case DatagramKind.batch.rawValue: Limits.headerBytes
        case DatagramKind.fragment.rawValue: WireFormat.fragmentHeaderBytes
        default: count
        }
    }

    /// Puts the checksum over `count` bytes, of which bytes 32 ..< 36 are zero, into its place.
    @inlinable public static func seal(_ bytes: UnsafeMutableRawPointer, count: Int) {
        bytes.store(trm_crc32c(0, bytes, count), at: 32)
    }
    /// The same of a datagram whose last `restCount` bytes lie elsewhere.
    public static func seal(
        _ bytes: UnsafeMutableRawPointer, count: Int, then rest: UnsafeRawPointer, _ restCount: Int
    ) {
        let first = trm_crc32c(0, bytes, count)
        bytes.store(restCount == 0 ? first : trm_crc32c(first, rest, restCount), at: 32)
    }

    /// Whether the checksum over `count` bytes is right. Leaves the bytes as they were.
    @inlinable @inline(__always) public static func isSealed(_ bytes: UnsafeMutableRawPointer, count: Int) -> Bool {
        let found = UnsafeRawBufferPointer(start: bytes, count: count).bytes.word32(32)
        bytes.store(UInt32(0), at: 32)
        let computed = trm_crc32c(0, bytes, count)
        bytes.store(found, at: 32)
        return computed == found
    }
}

/// A field past the end ends the process, instead of reading other memory.
extension RawSpan {
    @inlinable package func byte(_ offset: Int) -> UInt8 { unsafeLoad(fromByteOffset: offset, as: UInt8.self) }
    @inlinable package func word16(_ offset: Int) -> UInt16 {
        UInt16(littleEndian: unsafeLoadUnaligned(fromByteOffset: offset, as: UInt16.self))
    }
    @inlinable package func word32(_ offset: Int) -> UInt32 {
        UInt32(littleEndian: unsafeLoadUnaligned(fromByteOffset: offset, as: UInt32.self))
    }
    @inlinable package func word64(_ offset: Int) -> UInt64 {
        UInt64(littleEndian: unsafeLoadUnaligned(fromByteOffset: offset, as: UInt64.self))
    }
}

extension UnsafeMutableRawPointer {
    @inlinable package func store<T: FixedWidthInteger>(_ value: T, at offset: Int) {
        storeBytes(of: value.littleEndian, toByteOffset: offset, as: T.self)
    }
}

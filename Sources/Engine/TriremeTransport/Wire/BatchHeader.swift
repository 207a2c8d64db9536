// The frame header of a batch, 128 bytes. Bytes 0 ..< 72 lie where a log record's header has them, so that a receiver
// overwrites a frame header with its own record header in place (ARCHITECTURE, principle 6).
import CTrireme
import TriremeCore

///     0 … 39 as every datagram | 40 generation u64 | 48 sequence u64 | 56 count u32 | 60 stride u32 | 64 digest u64
///     72 ``PacketTag`` u32, where the batch is one packet | 80 … 127 zero: room for encryption
///
/// With a ``BatchDue``, the upper half of the count has its lead, and the upper 24 bits of the word at 72 have its time.
public enum BatchHeader {
    /// Writes all 128 bytes, sealed. `lane` may be another's: any holder repairs with the same bytes.
    public static func write(to bytes: UnsafeMutableRawPointer, _ batch: BatchDescriptor, from origin: DatagramOrigin) {
        DatagramHeader.write(
            to: bytes, .batch, from: origin, lane: batch.lane, payloadBytes: Int(batch.payloadBytes),
            payloadChecksum: batch.payloadChecksum)
        bytes.store(batch.generation.rawValue, at: 40)
        bytes.store(batch.sequence, at: 48)
        bytes.store(batch.count | UInt32(batch.due.leadField) << 16, at: 56)
        bytes.store(batch.stride, at: 60)
        bytes.store(batch.digest, at: 64)
        (bytes + 72).initializeMemory(as: UInt8.self, repeating: 0, count: Limits.headerBytes - 72)
        bytes.store(UInt64(batch.due.timeField) << dueShift, at: 72)
        DatagramHeader.seal(bytes, count: Limits.headerBytes)
    }

    /// Writes the tag, and seals the header again.
    static func add(_ tag: PacketTag, to bytes: UnsafeMutableRawPointer) {
        bytes.store(tag.word, at: 72)
        bytes.store(UInt32(0), at: 32)
        DatagramHeader.seal(bytes, count: Limits.headerBytes)
    }
    /// Where a due time begins in the word at 72.
    @inlinable static var dueShift: UInt64 { 64 - BatchDue.timeBits }
    /// Release 0.9.0 writes a time in the tag's place until it has seen this cluster version in force.
    static var tagLevel: UInt8 { 16 }

    /// What bytes 28 ..< 80 say; `bytes` has at least 128 and its checksum was verified.
    @inlinable public static func read(_ bytes: RawSpan) -> BatchDescriptor {
        var batch = BatchDescriptor(
            lane: ReplicaID(bytes.byte(7)),
            generation: Generation(rawValue: bytes.word64(40)), sequence: bytes.word64(48),
            payloadBytes: bytes.word32(28), payloadChecksum: bytes.word32(36), count: UInt32(bytes.word16(56)),
            stride: bytes.word32(60), digest: bytes.word64(64))
        if bytes.word16(58) != 0 {
            batch.due = BatchDue(timeField: UInt32(bytes.word64(72) >> dueShift), leadField: bytes.word16(58))
        }
        return batch
    }
}

/// One slice of a frame (header and payload) that is longer than the path's MTU allows.
///
///     0 … 39 as every datagram; payload bytes are the slice's, and 36 has the ``PacketTag`` or 0
///     40 generation u64 | 48 sequence u64 | 56 offset u32
///     60 frame bytes u32 | 64 … slice
///
/// The header checksum covers these 64 bytes only: the frame carries two checksums of its own, which are verified
/// when it is whole, and a slice that was damaged costs what a lost one costs.
public struct FragmentHeader: Equatable, Sendable {
    public var lane: ReplicaID
    public var generation: Generation
    public var sequence: UInt64
    public var offset: Int
    public var sliceBytes: Int
    public var frameBytes: Int
    public var tag: PacketTag?

    public init(
        lane: ReplicaID, generation: Generation, sequence: UInt64, offset: Int, sliceBytes: Int, frameBytes: Int,
        tag: PacketTag? = nil
    ) {
        self.tag = tag
        self.lane = lane
        self.generation = generation
        self.sequence = sequence
        self.offset = offset
        self.sliceBytes = sliceBytes
        self.frameBytes = frameBytes
    }

    /// `bytes` has at least 64.
    @inlinable public init(reading bytes: RawSpan) {
        lane = ReplicaID(bytes.byte(7))
        generation = Generation(rawValue: bytes.word64(40))
        sequence = bytes.word64(48)
        offset = Int(bytes.word32(56))
        sliceBytes = Int(bytes.word32(28))
        frameBytes = Int(bytes.word32(60))
        tag = PacketTag(word: bytes.word32(36))
    }

    /// Writes all 64 bytes, sealed.
    public func write(to bytes: UnsafeMutableRawPointer, from origin: DatagramOrigin) {
        DatagramHeader.write(
            to: bytes, .fragment, from: origin, lane: lane, payloadBytes: sliceBytes, payloadChecksum: tag?.word ?? 0)
        bytes.store(generation.rawValue, at: 40)
        bytes.store(sequence, at: 48)
        bytes.store(UInt64(UInt32(truncatingIfNeeded: offset)) | UInt64(truncatingIfNeeded: frameBytes) << 32, at: 56)
        DatagramHeader.seal(bytes, count: WireFormat.fragmentHeaderBytes)
    }
}

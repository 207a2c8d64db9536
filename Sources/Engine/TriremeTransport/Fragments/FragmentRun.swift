// Fragments that have arrived in a row, as the kernel joins them (GRO). They are verified, placed and recorded together.
import TriremeCore

/// Only the first fragment is verified by itself. Each further one counts if its header is exactly the one that has to follow.
public struct FragmentRun {
    public let first: FragmentHeader
    public private(set) var packets: Int = 1
    /// Of all slices.
    public private(set) var bytes: Int
    /// The most urgent request among the packets.
    private(set) var request: PacketTag.Request

    init(_ first: FragmentHeader) {
        (self.first, bytes, request) = (first, first.sliceBytes, first.tag?.request ?? .none)
    }

    /// Whether bytes 32 ..< 64 of a fragment's header are those of the next fragment. Its checksum would prove nothing more.
    @inline(__always) func isContinued(by fields: UnsafeRawPointer) -> Bool {
        let fields = UnsafeRawBufferPointer(start: fields, count: 32)
        let found = PacketTag(word: fields.bytes.word32(4))
        return found?.advanced(by: 0) == first.tag?.advanced(by: packets)
            && fields.bytes.word64(8) == first.generation.rawValue && fields.bytes.word64(16) == first.sequence
            && fields.bytes.word32(24) == first.offset + bytes && fields.bytes.word32(28) == first.frameBytes
    }

    /// Adds datagrams until one does not continue the run, and returns the bytes of those that did.
    ///
    /// - Parameters:
    ///   - joined: datagrams of `segmentBytes` each. The last one may be shorter.
    ///   - headerBytes: what stands before a datagram's slice.
    ///   - vacancy: the part of the frame that follows the run and holds nothing yet.
    ///   - place: writes a datagram's slice to the address. It returns the word of the ``PacketTag``, or `nil` if the datagram does not continue
    ///     the run.
    @inline(__always) mutating func extend(
        over joined: UnsafeMutableRawBufferPointer, segmentBytes: Int, headerBytes: Int,
        into vacancy: UnsafeMutableRawBufferPointer,
        place: (_ datagram: UnsafeMutableRawBufferPointer, UnsafeMutableRawPointer, FragmentRun) -> UInt32?
    ) -> Int {
        assert(packets == 1, "the vacancy begins after the first fragment")
        var taken = 0
        while case let count = min(segmentBytes, joined.count - taken), count > headerBytes {
            let (slice, filled) = (count - headerBytes, bytes - first.sliceBytes)
            guard slice <= vacancy.count - filled,
                slice % FragmentPlan.cellBytes == 0 || first.offset + bytes + slice == first.frameBytes,
                let word = place(
                    UnsafeMutableRawBufferPointer(start: joined.baseAddress! + taken, count: count),
                    vacancy.baseAddress! + filled, self)
            else { break }
            if let wanted = PacketTag(word: word)?.request, wanted.rawValue > request.rawValue { request = wanted }
            (packets, bytes, taken) = (packets + 1, bytes + slice, taken + count)
        }
        return taken
    }

    /// The same for plain datagrams, which follow the first one in memory.
    mutating func extend(
        after datagram: UnsafeMutableRawBufferPointer, joinedBytes: Int, into vacancy: UnsafeMutableRawBufferPointer
    ) -> Int {
        let (model, headerBytes) = (UnsafeRawBufferPointer(datagram), WireFormat.fragmentHeaderBytes)
        let joined = UnsafeMutableRawBufferPointer(start: datagram.baseAddress! + datagram.count, count: joinedBytes)
        return extend(over: joined, segmentBytes: datagram.count, headerBytes: headerBytes, into: vacancy) {
            next, target, run in
            let (header, slice) = (UnsafeRawBufferPointer(next), next.count - headerBytes)
            guard DatagramHeader.isAlike(header.bytes, model.bytes, payloadBytes: slice),
                run.isContinued(by: next.baseAddress! + 32)
            else { return nil }
            target.copyMemory(from: next.baseAddress! + headerBytes, byteCount: slice)
            return header.bytes.word32(36)
        }
    }

    /// The same for encrypted datagrams. The cipher writes each slice straight into the frame.
    mutating func extend(
        after datagram: UnsafeMutableRawBufferPointer, joinedBytes: Int, into vacancy: UnsafeMutableRawBufferPointer,
        decryptingWith successors: consuming KeyChannel.Successors
    ) -> Int {
        let joined = UnsafeMutableRawBufferPointer(start: datagram.baseAddress! + datagram.count, count: joinedBytes)
        var successors = successors
        return extend(over: joined, segmentBytes: datagram.count, headerBytes: Limits.headerBytes, into: vacancy) {
            next, target, run in
            // The cipher is faster with one piece. So the header's text lands on the end of the slice before, which is put back afterwards.
            let text = target - EncryptedMessage.addedBytes
            let covered = text.loadUnaligned(as: InlineArray<6, UInt64>.self)
            defer { text.storeBytes(of: covered, as: InlineArray<6, UInt64>.self) }
            let message = EncryptedMessage(next.baseAddress!, count: next.count)
            guard successors.decrypt(message, to: text, acceptingIf: { run.isContinued(by: text) }) else { return nil }
            return UInt32(littleEndian: text.loadUnaligned(fromByteOffset: 4, as: UInt32.self))
        }
    }
}

// Puts the chunks of a catch-up stream in order, and splits the bytes into records (PROTOCOL §8). The reactor's thread.
import TriremeCore

/// A ring of bytes. Its free part is the window that the donor may fill.
package struct StreamInbox: ~Copyable {
    package enum Record {
        /// The bytes are valid until the next call of ``StreamInbox/first()``.
        case entry(slot: UInt64, UnsafeRawBufferPointer)
        case batch(BatchDescriptor)
        case malformed
    }

    /// A donor has no more chunks in flight.
    private static var islandsMaximum: Int { StreamChunks.count }

    private let capacity: Int
    /// The ring, and then room for the head of one record. Pages take no memory until a stream uses them.
    private let memory: UnsafeMutableRawPointer
    /// 0 while no stream is open.
    package private(set) var stream: UInt64 = 0
    private var tag: UInt64?
    /// The bytes that have arrived without a gap, and are not consumed yet.
    private var ready: Range<UInt64> = 0..<0
    /// The bytes that have arrived after a gap, in order.
    private var islands: [Range<UInt64>] = []
    private var firstRecordBytes: Int = 0

    package init(capacity: Int) {
        precondition(capacity >= StreamRecord.headerBytes + Int(UInt16.max), "a record would not fit")
        self.capacity = capacity
        memory = .allocate(byteCount: capacity + StreamRecord.headBytesMaximum, alignment: 16)
        islands.reserveCapacity(Self.islandsMaximum)
    }

    deinit { memory.deallocate() }

    /// Forgets the present stream.
    package mutating func open(stream: UInt64) {
        (self.stream, tag, ready, firstRecordBytes) = (stream, nil, 0..<0, 0)
        islands.removeAll(keepingCapacity: true)
    }

    package var window: Range<UInt64> { ready.upperBound..<ready.lowerBound + UInt64(capacity) }
    var hasGap: Bool { !islands.isEmpty }

    /// Returns whether the chunk has brought new bytes.
    package mutating func take(_ chunk: StreamChunk, _ bytes: UnsafeRawBufferPointer) -> Bool {
        let place = chunk.offset..<chunk.offset + UInt64(bytes.count)
        let next = islands.firstIndex { $0.upperBound > place.lowerBound } ?? islands.count
        // Bytes of two tags must not mix, or a record could begin with one entry and end with another ◆.
        guard chunk.stream == stream, chunk.tag == tag ?? chunk.tag, !place.isEmpty, place.clamped(to: window) == place,
            next == islands.count || place.upperBound <= islands[next].lowerBound,
            islands.count < Self.islandsMaximum || place.lowerBound == ready.upperBound
        else { return false }
        tag = chunk.tag
        forEachPart(from: place.lowerBound, count: bytes.count) { ring, skipped, count in
            ring.copyMemory(from: bytes.baseAddress! + skipped, byteCount: count)
        }
        if place.lowerBound == ready.upperBound {
            ready = ready.lowerBound..<place.upperBound
        } else if next > 0, islands[next - 1].upperBound == place.lowerBound {
            islands[next - 1] = islands[next - 1].lowerBound..<place.upperBound
        } else {
            islands.insert(place, at: next)
        }
        while islands.first?.lowerBound == ready.upperBound {
            ready = ready.lowerBound..<islands.removeFirst().upperBound
        }
        return true
    }

    /// The next record, once all of it is here.
    package mutating func first() -> Record? {
        guard ready.count >= StreamRecord.headerBytes else { return nil }
        let head = memory + capacity
        copy(from: 0, count: StreamRecord.headerBytes, to: head)
        let kind = StreamRecord(rawValue: head.load(as: UInt8.self))
        let bodyBytes = Int(UInt16(littleEndian: head.loadUnaligned(fromByteOffset: 1, as: UInt16.self)))
        guard ready.count >= StreamRecord.headerBytes + bodyBytes else { return nil }
        firstRecordBytes = StreamRecord.headerBytes + bodyBytes
        let body = UnsafeRawBufferPointer(
            start: head, count: min(bodyBytes, kind == .batch ? BatchDescriptor.encodedBytes : Limits.controlBodyBytes))
        copy(from: StreamRecord.headerBytes, count: body.count, to: head)
        switch kind {
        case .entry:
            var reader = WireReader(body)
            return EntriesHeader.decode(&reader).map { .entry(slot: $0.first, body) } ?? .malformed
        case .batch:
            return BatchDescriptor.decode(body, payloadBytes: bodyBytes - body.count).map(Record.batch) ?? .malformed
        case nil: return .malformed
        }
    }

    /// The first record has to be a batch.
    package func copyPayload(to payload: UnsafeMutableRawPointer) {
        let start = StreamRecord.headerBytes + BatchDescriptor.encodedBytes
        copy(from: start, count: firstRecordBytes - start, to: payload)
    }

    /// Returns the record's length.
    package mutating func removeFirst() -> Int {
        precondition(firstRecordBytes > 0, "a record was removed before it was read")
        ready.removeFirst(firstRecordBytes)
        return exchange(&firstRecordBytes, with: 0)
    }

    private func copy(from start: Int, count: Int, to target: UnsafeMutableRawPointer) {
        assert(count >= 0 && start + count <= ready.count)
        forEachPart(from: ready.lowerBound + UInt64(start), count: count) { ring, skipped, count in
            (target + skipped).copyMemory(from: ring, byteCount: count)
        }
    }

    /// Bytes that pass the ring's end go on at its start.
    private func forEachPart(
        from offset: UInt64, count: Int, _ body: (UnsafeMutableRawPointer, _ skipped: Int, _ count: Int) -> Void
    ) {
        let start = Int(offset % UInt64(capacity))
        let first = min(count, capacity - start)
        body(memory + start, 0, first)
        if first < count { body(memory, first, count - first) }
    }
}

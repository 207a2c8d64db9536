// Looking whether a running log still holds what was written to it (PROTOCOL §9): record by record, with the checks of a start.
import TriremeCore

/// What the next record of a walk is.
public enum ScrubStep {
    case whole
    /// A batch whose payload is not its checksum's, and the record's stream offset.
    case damagedBatch(BatchDescriptor, offset: UInt64)
    /// No record that continues the log, or one that may have held a promise or a vote. The walk goes on in the next segment.
    case damagedSegment
    /// The record was not read, or not all of it.
    case unread
}

/// A walk over the durable records of a log that goes on being written.
public struct LogScrub {
    /// Where the next record begins.
    public private(set) var offset: UInt64
    /// Header checksum of the record before it, where that was read.
    private var predecessor: UInt32?
    private let identity: LogIdentity
    private let geometry: LogGeometry

    /// - Parameter offset: of a record.
    init(at offset: UInt64, _ identity: LogIdentity, _ geometry: LogGeometry) {
        self.offset = offset
        self.identity = identity
        self.geometry = geometry
    }

    /// Looks at the next record.
    ///
    /// - Parameter piece: durable bytes of one segment, from the stream offset `start` on.
    public mutating func next(in piece: UnsafeRawBufferPointer, from start: UInt64) -> ScrubStep {
        let place = Int(offset - start)
        guard offset >= start, place + Limits.pageBytes <= piece.count else { return .unread }
        let base = piece.baseAddress! + place
        guard let header = RecordHeader(base), header.belongs(at: offset, of: identity, geometry: geometry),
            predecessor == nil || header.predecessor == predecessor
        else { return skipSegment() }
        guard place + header.recordBytes <= piece.count else { return .unread }
        let isWhole = header.payloadHolds(base)
        guard isWhole || header.kind == .batch else { return skipSegment() }
        predecessor = header.checksum
        let record = offset
        offset = header.kind == .filler ? endOfSegment : offset + UInt64(header.recordBytes)
        return isWhole ? .whole : .damagedBatch(header.content, offset: record)
    }
    private var endOfSegment: UInt64 { offset + UInt64(geometry.room(offset)) }
    /// Nothing more of this segment can be, or needs to be, looked at.
    public mutating func skipSegment() -> ScrubStep {
        offset = endOfSegment
        predecessor = nil
        return .damagedSegment
    }
}

extension Log where Device: ~Copyable {
    /// A walk over everything that the log keeps.
    public func scrub() -> LogScrub { LogScrub(at: oldestNeeded, identity, geometry) }
    /// Starts to read what comes next of a walk, as far as it is durable: ``LogEvent/read(for:_:)``.
    ///
    /// - Returns: bytes that are being read; 0 where the walk is at the durable end.
    public mutating func read(
        _ scrub: LogScrub, into memory: UnsafeMutableRawBufferPointer, for reader: DiskReader
    ) -> Int {
        guard scrub.offset < durableOffset else { return 0 }
        let durable = Int(min(durableOffset - scrub.offset, UInt64(memory.count)))
        let bytes = min(durable, geometry.room(scrub.offset))
        read(recordAt: scrub.offset, bytes: bytes, into: memory.baseAddress!, for: reader)
        return bytes
    }

    /// Ends the present segment, if `offset` is its end, so that whatever is appended from now on lies behind it.
    ///
    /// - Returns: false while that cannot be had: the log is short of room, or its last record still takes more.
    public mutating func leaveSegment(before offset: UInt64) -> Bool { stream.leaveSegment(before: offset) }
}

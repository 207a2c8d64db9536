// Reads many records of the log at once for a catch-up stream (PROTOCOL §8). The reactor's thread.
import TriremeCore
import TriremeStorage

/// Batches are stored almost in the order of their execution. One read for each would limit small batches to the disk's rate of requests.
struct LogSpan: ~Copyable {
    /// A longer read would hold up the log's writes.
    private static var bytesMaximum: UInt64 { 512 << 10 }

    /// The room beyond a span keeps the check of a wrong record's length within this memory.
    private let memory: UnsafeMutableRawPointer = .allocate(
        byteCount: Int(LogSpan.bytesMaximum) + Limits.batchBytesMaximum, alignment: Limits.pageBytes)
    private var offsets: Range<UInt64> = 0..<0
    private(set) var isReading: Bool = false

    /// Memory that the disk may still write into is never freed.
    deinit { if !isReading { memory.deallocate() } }

    private static func offsets(of stored: StoredBatch) -> Range<UInt64> {
        stored.offset..<stored.offset + UInt64(roundedToPages(Limits.headerBytes + Int(stored.batch.payloadBytes)))
    }

    /// A batch's record, if the last read has brought it. Nothing is verified.
    func frame(of stored: StoredBatch) -> UnsafeRawPointer? {
        let record = Self.offsets(of: stored)
        return !isReading && record.clamped(to: offsets) == record
            ? UnsafeRawPointer(memory + Int(stored.offset - offsets.lowerBound)) : nil
    }

    /// Reads a batch, and as many of those after it as are stored nearby.
    mutating func read<Device: StorageDevice & ~Copyable>(
        _ first: StoredBatch, then walk: OrderWalk, for member: ReplicaID, core: borrowing ReplicaCore,
        batches: borrowing BatchCache, log: inout Log<Device>
    ) {
        guard !isReading, log.canRead, batches.isReadable(first, log: log) else { return }
        var walk = walk
        offsets = Self.offsets(of: first)
        for _ in 0..<2 * Int(Self.bytesMaximum) / Limits.pageBytes {
            guard let item = walk.next(for: member, core: core) else { break }
            guard case .batch(let lane, let generation, let sequence) = item else { continue }
            guard let stored = batches.store.cell(lane, generation, sequence)?.pointee,
                batches.isReadable(stored, log: log),
                log.segmentStart(of: stored.offset) == log.segmentStart(of: first.offset)
            else { break }
            let wider =
                min(offsets.lowerBound, stored.offset)..<max(offsets.upperBound, Self.offsets(of: stored).upperBound)
            guard wider.count <= Self.bytesMaximum else { break }
            offsets = wider
        }
        isReading = true
        log.read(recordAt: offsets.lowerBound, bytes: offsets.count, into: memory, for: .stream(member: member.index))
    }

    mutating func endRead() { isReading = false }

    /// The bytes are of no use, so the next stream reads them again.
    mutating func discard() { offsets = 0..<0 }
}

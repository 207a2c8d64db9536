// Without a disk: keeps the batches that have left their buffers while another member still lacks them (PROTOCOL §8). The reactor's thread.
import TriremeCore

/// A buffer takes 64 KiB however little it holds, so at 5,000 single commands a second the buffers last less than a long round trip. This ring
/// packs the payloads. Its pages take no memory until a member falls behind.
struct MemoryBacklog: ~Copyable {
    private struct Header {
        var slot: UInt64
        /// Of the whole record.
        var bytes: UInt64
    }

    private static var headerBytes: Int { MemoryLayout<Header>.stride }

    private let capacity: UInt64
    /// A record that begins near the ring's end runs on into spare room, so that every payload is in one piece.
    private let memory: UnsafeMutableRawPointer
    /// The records' places, counted in bytes since the start.
    private var held: Range<UInt64> = 0..<0
    /// Where ``freeBytes(above:)`` has stopped.
    private var mark: (slot: UInt64, offset: UInt64) = (0, 0)
    /// All members that are heard have executed the slots up to this one.
    var lackedAbove: UInt64 = .max

    init(capacity: Int) {
        self.capacity = UInt64(capacity - capacity % Self.headerBytes)
        memory = .allocate(byteCount: capacity + Limits.batchBytesMaximum, alignment: Self.headerBytes)
    }

    deinit { memory.deallocate() }

    private func record(at offset: UInt64) -> UnsafeMutableRawPointer { memory + Int(offset % capacity) }

    /// A batch of this slot leaves its buffer. Returns the highest slot of which this replica has lost a batch by that, or 0.
    mutating func keep(_ cell: UnsafeMutablePointer<StoredBatch>, payload: UnsafeRawPointer, slot: UInt64) -> UInt64 {
        let count = Int(cell.pointee.batch.payloadBytes)
        let bytes = UInt64((count + 2 * Self.headerBytes - 1) / Self.headerBytes * Self.headerBytes)
        guard slot > lackedAbove, bytes <= capacity else { return slot }
        var lost: UInt64 = 0
        while UInt64(held.count) + bytes > capacity {
            let oldest = record(at: held.lowerBound).load(as: Header.self)
            lost = max(lost, oldest.slot)
            held.removeFirst(Int(oldest.bytes))
        }
        record(at: held.upperBound).storeBytes(of: Header(slot: slot, bytes: bytes), as: Header.self)
        (record(at: held.upperBound) + Self.headerBytes).copyMemory(from: payload, byteCount: count)
        (cell.pointee.isInBacklog, cell.pointee.offset) = (true, held.upperBound)
        held = held.lowerBound..<held.upperBound + bytes
        return lost
    }

    /// Valid until the next batch is kept.
    func payload(of stored: StoredBatch) -> UnsafeRawPointer? {
        stored.isInBacklog && held.contains(stored.offset)
            ? UnsafeRawPointer(record(at: stored.offset) + Self.headerBytes) : nil
    }

    /// How much more the ring takes before it loses a batch above this slot.
    mutating func freeBytes(above slot: UInt64) -> UInt64 {
        mark = (slot, slot < mark.slot ? held.lowerBound : max(mark.offset, held.lowerBound))
        while mark.offset < held.upperBound, case let next = record(at: mark.offset).load(as: Header.self),
            next.slot <= slot
        {
            mark.offset += next.bytes
        }
        return capacity - (held.upperBound - mark.offset)
    }
}

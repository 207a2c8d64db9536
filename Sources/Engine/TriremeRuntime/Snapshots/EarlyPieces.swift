// Pieces of a snapshot that arrive before their block's turn (PROTOCOL §8). The reactor's thread.
import TriremeCore

/// Later blocks keep arriving while the transport repairs one packet, and while the disk writes. Over a long round trip they are megabytes, which
/// the donor would otherwise have to send again.
struct EarlyPieces: ~Copyable {
    private static var capacity: Int { StreamChunks.count }

    /// Pages take no memory until a piece needs them.
    private let memory: UnsafeMutableRawPointer = .allocate(
        byteCount: EarlyPieces.capacity * Limits.batchBytesMaximum, alignment: 16)
    private var places: [(piece: SnapshotPiece, bytes: Int)?] = []

    deinit { memory.deallocate() }

    /// Returns false if the piece is here already, or finds no room.
    mutating func keep(_ piece: SnapshotPiece, _ bytes: UnsafeRawBufferPointer) -> Bool {
        let place = places.firstIndex { $0 == nil } ?? places.count
        guard place < Self.capacity, !places.contains(where: { $0?.piece == piece }) else { return false }
        if place == places.count { places.append(nil) }
        places[place] = (piece, bytes.count)
        room(at: place).copyMemory(from: bytes)
        return true
    }

    /// Takes out a piece of this block or an earlier one. Its bytes are valid until the next piece is kept.
    mutating func take(through block: UInt64) -> (SnapshotPiece, UnsafeRawBufferPointer)? {
        guard let place = places.firstIndex(where: { $0?.piece.block ?? .max <= block }),
            let kept = places[place].take()
        else { return nil }
        return (kept.piece, UnsafeRawBufferPointer(rebasing: room(at: place)[..<kept.bytes]))
    }

    /// Whether some of a block is here.
    func holds(block: UInt64) -> Bool { places.contains { $0?.piece.block == block } }

    mutating func removeAll() { places.removeAll(keepingCapacity: true) }

    private func room(at place: Int) -> UnsafeMutableRawBufferPointer {
        UnsafeMutableRawBufferPointer(start: memory + place * Limits.batchBytesMaximum, count: Limits.batchBytesMaximum)
    }
}

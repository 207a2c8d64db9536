// A file in memory. A copy shares its pieces until one side writes, so another thread may read a copy.
import TriremeCore

public struct MemoryFile: Sendable {
    private static let pieceBytes = 1 << 20
    /// Written only while nobody else refers to it.
    private final class Piece: @unchecked Sendable {
        let memory = UnsafeMutableRawPointer.allocate(byteCount: MemoryFile.pieceBytes, alignment: Limits.pageBytes)
        deinit { memory.deallocate() }
    }
    private var pieces: [Piece] = []

    mutating func write(_ bytes: UnsafeRawBufferPointer, at offset: Int) {
        while pieces.count * Self.pieceBytes < offset + bytes.count { pieces.append(Piece()) }
        Self.forEachPart(offset, bytes.count) { piece, within, part in
            if !isKnownUniquelyReferenced(&pieces[piece]) {
                let own = Piece()
                own.memory.copyMemory(from: pieces[piece].memory, byteCount: Self.pieceBytes)
                pieces[piece] = own
            }
            (pieces[piece].memory + within).copyMemory(
                from: bytes.baseAddress! + part.lowerBound, byteCount: part.count)
        }
    }
    /// False where the file is shorter.
    func read(at offset: Int, into: UnsafeMutableRawBufferPointer) -> Bool {
        guard offset + into.count <= pieces.count * Self.pieceBytes else { return false }
        Self.forEachPart(offset, into.count) { piece, within, part in
            (into.baseAddress! + part.lowerBound).copyMemory(from: pieces[piece].memory + within, byteCount: part.count)
        }
        return true
    }

    /// `body` gets a piece, a place in it, and which of the bytes lie there.
    private static func forEachPart(_ offset: Int, _ bytes: Int, _ body: (Int, Int, Range<Int>) -> Void) {
        var done = 0
        while done < bytes {
            let (piece, within) = (offset + done).quotientAndRemainder(dividingBy: pieceBytes)
            let count = min(bytes - done, pieceBytes - within)
            body(piece, within, done..<done + count)
            done += count
        }
    }
}

/// A whole snapshot of a replica without a disk.
public struct MemorySnapshot: Sendable {
    let file: SnapshotFile
    let bytes: MemoryFile
    let identity: LogIdentity
    let partitions: Int

    public init(_ file: SnapshotFile, on device: borrowing MemoryDevice, identity: LogIdentity, partitions: Int) {
        self.file = file
        bytes = device.snapshots[file.description.file]
        self.identity = identity
        self.partitions = partitions
    }
}

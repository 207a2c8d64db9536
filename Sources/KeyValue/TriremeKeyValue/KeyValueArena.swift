// Where keys and values lie: pieces of memory in size classes, given back and taken again without the system's allocator.

/// Memory in pieces of a few dozen sizes, four to each doubling, so that at most a fifth of a piece is wasted (a third below
/// 64 bytes). Freed pieces are kept in one list per size and used again for that size. When too many are free, the store *evacuates*
/// all chunks, one after the other: it moves their records to new ones, and each goes back to the system.
///
/// Pieces beyond 2 MiB are the exception: each comes from the system and goes back at once. A value that grows to 16 MiB would
/// otherwise leave a piece of every size behind.
///
/// Pieces are aligned to 16 bytes.
struct KeyValueArena: ~Copyable {
    /// Pieces of 16, 32, 48, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320 … bytes.
    static let classes = 64
    private static var chunkBytes: Int { KeyValuePages.hugeBytes }

    private var freeLists = InlineArray<64, UnsafeMutableRawPointer?>(repeating: nil)
    private var next: UnsafeMutableRawPointer?
    private var leftBytes = 0
    /// Bytes in the lists.
    private var freeBytes: Int = 0
    /// Each with the end of its last piece, once the next chunk has begun.
    private var chunks: [(base: UnsafeMutableRawPointer, end: UnsafeMutableRawPointer)] = []
    /// The chunks that wait for their evacuation, each with the pieces that were not looked at. The last one is next.
    private var leaving: [(base: UnsafeMutableRawPointer, rest: Range<UnsafeMutableRawPointer>)] = []
    private var leavingBases: Set<UnsafeMutableRawPointer> = []
    /// The pieces beyond the classes, with their bytes.
    private var large: [UnsafeMutableRawPointer: Int] = [:]
    /// Bytes taken from the system.
    private(set) var reservedBytes = 0

    init() {}

    deinit {
        for chunk in chunks { KeyValuePages.giveBack(chunk.base, bytes: Self.chunkBytes) }
        for chunk in leaving { KeyValuePages.giveBack(chunk.base, bytes: Self.chunkBytes) }
        for (piece, bytes) in large { KeyValuePages.giveBack(piece, bytes: bytes) }
    }

    /// The size class of pieces of at least `bytes` bytes. Beyond 2 MiB it is ``classes`` or more.
    @inline(__always)
    static func sizeClass(_ bytes: Int) -> Int {
        if bytes <= 128 { return (bytes &- 1) &>> 4 }
        // The place of the highest bit of the last byte's index, and the two bits after it.
        let last = bytes &- 1
        let power = Int.bitWidth &- 1 &- last.leadingZeroBitCount
        return 8 &+ (power &- 7) &* 4 &+ (last &>> (power &- 2)) & 3
    }

    /// Bytes of the pieces of a class.
    @inline(__always)
    static func pieceBytes(_ sizeClass: Int) -> Int {
        if sizeClass < 8 { return (sizeClass &+ 1) &* 16 }
        let power = 7 &+ (sizeClass &- 8) / 4
        return (1 &<< power) &+ ((sizeClass &- 8) % 4 &+ 1) &* (1 &<< (power &- 2))
    }

    /// A piece of the class.
    @inline(__always)
    mutating func allocate(_ sizeClass: Int) -> UnsafeMutableRawPointer {
        guard sizeClass < Self.classes else { return allocateLarge(Self.pieceBytes(sizeClass)) }
        if let piece = freeLists[sizeClass] {
            freeLists[sizeClass] = piece.load(as: UnsafeMutableRawPointer?.self)
            freeBytes &-= Self.pieceBytes(sizeClass)
            return piece
        }
        return carve(Self.pieceBytes(sizeClass))
    }

    /// Gives a piece back. Its first eight bytes now belong to the arena.
    @inline(__always)
    mutating func deallocate(_ piece: UnsafeMutableRawPointer, _ sizeClass: Int) {
        guard sizeClass < Self.classes else { return deallocateLarge(piece) }
        guard leaving.isEmpty || !leavingBases.contains(piece - Int(bitPattern: piece) % Self.chunkBytes) else {
            return
        }
        freeBytes &+= Self.pieceBytes(sizeClass)
        piece.storeBytes(of: freeLists[sizeClass], as: UnsafeMutableRawPointer?.self)
        freeLists[sizeClass] = piece
    }

    @inline(never)
    private mutating func allocateLarge(_ bytes: Int) -> UnsafeMutableRawPointer {
        let piece = KeyValuePages.take(bytes)
        large[piece] = bytes
        reservedBytes += bytes
        return piece
    }
    @inline(never)
    private mutating func deallocateLarge(_ piece: UnsafeMutableRawPointer) {
        guard let bytes = large.removeValue(forKey: piece) else { preconditionFailure("a piece of another arena") }
        reservedBytes -= bytes
        KeyValuePages.giveBack(piece, bytes: bytes)
    }

    private mutating func carve(_ bytes: Int) -> UnsafeMutableRawPointer {
        if leftBytes < bytes { addChunk() }
        let piece = next!
        next = piece + bytes
        leftBytes -= bytes
        return piece
    }

    @inline(never)
    private mutating func addChunk() {
        closeChunk()
        let chunk = KeyValuePages.take(Self.chunkBytes)
        chunks.append((chunk, chunk))
        reservedBytes += Self.chunkBytes
        (next, leftBytes) = (chunk, Self.chunkBytes)
    }
    private mutating func closeChunk() {
        if let next { chunks[chunks.count - 1].end = next }
        (next, leftBytes) = (nil, 0)
    }

    // MARK: Evacuation

    /// An evacuation costs a copy of all records, so it waits until a ninth of the memory is free.
    var wantsEvacuation: Bool { !leaving.isEmpty || freeBytes > Self.chunkBytes / 4 + reservedBytes / 9 }

    /// The next piece of a chunk that is evacuated. It stays until the next call. A free one still has its last record's key and sizes.
    ///
    /// - Returns: `nil` where it has given a chunk back instead.
    mutating func nextToEvacuate() -> KeyValueRecord? {
        if leaving.isEmpty {
            closeChunk()
            leaving = exchange(&chunks, with: []).reversed().map { ($0.base, $0.base..<$0.end) }
            (leavingBases, freeLists, freeBytes) = (Set(leaving.lazy.map(\.base)), InlineArray(repeating: nil), 0)
        }
        guard let (base, rest) = leaving.last else { return nil }
        guard !rest.isEmpty else {
            leaving.removeLast()
            leavingBases.remove(base)
            giveBack(chunk: base)
            return nil
        }
        let record = KeyValueRecord(rest.lowerBound)
        leaving[leaving.count - 1].rest = record.base + Self.pieceBytes(record.sizeClass)..<rest.upperBound
        return record
    }

    private mutating func giveBack(chunk: UnsafeMutableRawPointer) {
        KeyValuePages.giveBack(chunk, bytes: Self.chunkBytes)
        reservedBytes -= Self.chunkBytes
    }

    /// Gives one chunk back, whatever lies in it. Returns whether there was one. Nothing may be allocated afterwards.
    mutating func removeChunk() -> Bool {
        if let piece = large.keys.first {
            deallocateLarge(piece)
            return true
        }
        guard let chunk = chunks.popLast()?.base ?? leaving.popLast()?.base else { return false }
        giveBack(chunk: chunk)
        return true
    }
}

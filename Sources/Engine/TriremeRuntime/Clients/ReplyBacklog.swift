// Replies that found their client's ring full. The reactor's thread.

/// Entries of a ``ReplyRing`` in blocks. No byte moves while it waits, and a block is freed once the ring has taken it.
struct ReplyBacklog {
    private static var blockBytes: Int { 1 << 18 }
    private var blocks: [[UInt8]] = []
    /// Bytes of the first block that the ring has taken.
    private var head: Int = 0
    private(set) var byteCount: Int = 0

    var isEmpty: Bool { byteCount == 0 }

    mutating func append(entry: UnsafeRawBufferPointer) {
        if blocks.isEmpty || blocks[blocks.count - 1].count + entry.count > Self.blockBytes { blocks.append([]) }
        blocks[blocks.count - 1].append(contentsOf: entry)
        byteCount += entry.count
    }

    /// Moves the oldest entries, as far as they fit. Returns whether any did.
    mutating func move(to ring: ReplyRing) -> Bool {
        let before = byteCount
        while let block = blocks.first {
            block.withUnsafeBytes { bytes in
                while head < bytes.count {
                    let length = UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: head, as: UInt32.self))
                    let footprint = ReplyRing.footprint(length)
                    guard ring.push(bytes.baseAddress! + head, footprint: footprint) else { return }
                    (head, byteCount) = (head + footprint, byteCount - footprint)
                }
            }
            guard head == block.count else { break }
            blocks.removeFirst()
            head = 0
        }
        return byteCount < before
    }
}

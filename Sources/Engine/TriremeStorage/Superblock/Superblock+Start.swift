// Reading and writing the four copies while nothing else runs (PROTOCOL §9). At run time: ``SuperblockWriter``.
import TriremeCore

/// What the four copies say.
struct SuperblockCopies {
    /// The newest readable one, if at least two are readable.
    var newest: Superblock
    /// Highest generation of any readable copy (PROTOCOL §9 ◆).
    var highestGeneration: Generation
    /// Copies in the order in which to overwrite them: unreadable and old ones first, so that a crash between the two
    /// pairs always leaves two readable ones.
    var order: [Int]
}

extension SuperblockCopies {
    /// - Parameters:
    ///   - pages: all copies, with zeros where the file has ended. They are changed.
    ///   - bytes: as many as could be read.
    init(_ pages: UnsafeMutableRawBufferPointer, bytes: Int) throws(StorageError) {
        var copies = [Superblock?](repeating: nil, count: Superblock.copies)
        for i in 0..<Superblock.copies where (i + 1) * Limits.pageBytes <= bytes {
            copies[i] = Superblock(pages.baseAddress! + i * Limits.pageBytes)
        }
        let readable = copies.compactMap { $0 }
        if readable.count < 2, let version = Superblock.laterVersion(pages) {
            throw StorageError(
                .version,
                "superblock: it has version \(version), and this binary reads up to version \(Superblock.historyVersion): start the release that "
                    + "wrote it. Nothing was changed")
        }
        guard readable.count >= 2, let newest = readable.max(by: { $0.sequence < $1.sequence }) else {
            throw StorageError(
                .tooFewSuperblocks,
                "superblock: \(readable.count) of 4 copies readable, 2 needed; what this replica has promised is unknown, "
                    + "so it does not start; \(Advice.lostDirectory)")
        }
        self.newest = newest
        highestGeneration = readable.map(\.generation).max() ?? newest.generation
        order = (0..<Superblock.copies).sorted {
            let a = copies[$0]?.sequence
            let b = copies[$1]?.sequence
            return a == b ? $0 < $1 : (a ?? 0) < (b ?? 0)
        }
    }
}

extension Superblock {
    /// The version of a whole copy that a later program wrote, if two have one. `pages` may have been read before.
    static func laterVersion(_ pages: UnsafeMutableRawBufferPointer) -> UInt32? {
        var versions: [UInt32] = []
        for i in 0..<copies {
            let page = pages.baseAddress! + i * Limits.pageBytes
            let found = UnsafeRawPointer(page).get(UInt32.self, at: 4)
            if UnsafeRawPointer(page).get(UInt32.self, at: 0) == magic, found > historyVersion {
                versions.append(found)
            }
        }
        return versions.count < 2 ? nil : versions.max()
    }

    /// Whether the first superblock of an identity was never written, or not to all of its copies. A copy is one sector with zeros
    /// behind it, so a write that was cut off leaves all of it or nothing.
    static func isUnfinished(_ pages: UnsafeMutableRawBufferPointer) -> Bool {
        var isWhole = true
        for i in 0..<copies {
            let page = UnsafeMutableRawBufferPointer(
                rebasing: pages[i * Limits.pageBytes..<(i + 1) * Limits.pageBytes])
            guard page.contains(where: { $0 != 0 }) else {
                isWhole = false
                continue
            }
            let checksum = UnsafeRawPointer(page.baseAddress!).get(UInt32.self, at: 8)
            let first = Superblock(page.baseAddress!)
            page.baseAddress!.put(checksum, at: 8)
            guard let first, first.sequence == 1, first.generation.counter == 0 || first.isForgetful else {
                return false
            }
        }
        return !isWhole
    }
}

extension StorageDevice where Self: ~Copyable {
    mutating func readSuperblock() throws(StorageError) -> SuperblockCopies {
        let bytes = Superblock.copies * Limits.pageBytes
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes, alignment: Limits.pageBytes)
        defer { memory.deallocate() }
        memory.initializeMemory(as: UInt8.self, repeating: 0)
        let got = try readNow(.superblock, at: 0, into: memory)
        if Superblock.isUnfinished(memory) {
            throw StorageError(
                .unformatted,
                "superblock: formatting was interrupted. If this member has never run, start it with \(.format). If it has run, check the path and the mount: "
                    + Advice.lostDirectory)
        }
        return try SuperblockCopies(memory, bytes: got)
    }

    /// Two copies, flush, two copies, flush: durable when all four are.
    mutating func writeSuperblock(_ superblock: Superblock, order: [Int] = [0, 1, 2, 3]) throws(StorageError) {
        let page = UnsafeMutableRawBufferPointer.allocate(byteCount: Limits.pageBytes, alignment: Limits.pageBytes)
        defer { page.deallocate() }
        superblock.encode(to: page.baseAddress!)
        for (i, copy) in order.enumerated() {
            try writeNow(.superblock, at: UInt64(copy * Limits.pageBytes), UnsafeRawBufferPointer(page))
            if i % 2 == 1 { try flushSuperblockNow() }
        }
    }
}

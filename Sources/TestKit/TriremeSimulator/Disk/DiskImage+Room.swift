// A disk without room, and one that cannot read some sectors any more.
import Glibc
import TriremeCore

extension DiskImage {
    /// What a full disk refuses beside files that grow: nothing, where files are overwritten in place.
    enum Overwrites {
        case none
        /// The log was made without copy-on-write.
        case snapshots
        case all
    }

    /// Whether there is no room for a write that ends at `end`. Log segments are preallocated.
    func lacksRoom(for file: Int, to end: Int) -> Bool {
        guard trouble.isFull || lacksRoom else { return false }
        let isSnapshot = (1...2).contains(file)
        if isSnapshot, end > files[file].bytes.count { return true }
        guard refusedOverwrites == .all || (isSnapshot && refusedOverwrites == .snapshots) else { return false }
        counts.fullOverwrites += 1
        return true
    }

    // MARK: unreadable sectors

    static func key(_ file: Int, _ offset: Int) -> Int { file << 40 | offset / sectorBytes }

    func loseSector(_ file: Int, _ offset: Int) { unreadable.insert(Self.key(file, offset)) }
    /// Where something is written again the disk takes another sector.
    func forgetUnreadable(_ file: Int, _ range: Range<Int>) {
        for offset in stride(from: range.lowerBound, to: range.upperBound, by: Self.sectorBytes) {
            unreadable.remove(Self.key(file, offset))
        }
    }
    /// What the kernel answers to a read that meets such a sector: −ENODATA or −EILSEQ, by the kind of disk.
    func mediumError(_ read: Operation) -> Int? {
        guard !unreadable.isEmpty else { return nil }
        for offset in stride(from: read.offset, to: read.offset + read.length, by: Self.sectorBytes)
        where unreadable.contains(Self.key(read.file, offset)) {
            counts.unreadable += 1
            return replica.index % 2 == 0 ? -Int(ENODATA) : -Int(EILSEQ)
        }
        return nil
    }
    /// A start reads around them, page by page, and makes bytes of them that no checksum takes.
    func spoilUnreadable(_ file: Int, _ offset: Int, _ into: UnsafeMutableRawBufferPointer) {
        guard !unreadable.isEmpty else { return }
        for at in stride(from: 0, to: into.count, by: Self.sectorBytes)
        where unreadable.contains(Self.key(file, offset + at)) {
            let page = at / Limits.pageBytes * Limits.pageBytes
            let end = min(page + Limits.pageBytes, into.count)
            UnsafeMutableRawBufferPointer(rebasing: into[page..<end]).initializeMemory(as: UInt8.self, repeating: 0xA5)
        }
    }
}

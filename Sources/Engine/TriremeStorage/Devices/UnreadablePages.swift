// Sectors that a disk can no longer read. To all that look at what was read they are damage, as changed bits are (PROTOCOL §9).
import CTrireme
import Glibc
import TriremeCore

/// What an unreadable page is filled with.
let unreadableByte: UInt8 = 0xA5

/// Whether −errno says that the disk has lost some sectors; otherwise it may be gone as a whole.
func isMediumError(_ result: Int) -> Bool { result == -Int(ENODATA) || result == -Int(EILSEQ) }

/// Reads whole pages with `read`, which returns bytes or −errno, as often as it takes. Of pages that cannot be read it makes bytes that no
/// checksum takes, and that are not the zeros of a place never written.
///
/// - Returns: bytes, less only at the end of the file; −errno where it is not single sectors that are lost.
public func readPages(
    at offset: UInt64, into: UnsafeMutableRawBufferPointer, _ read: (UInt64, UnsafeMutableRawBufferPointer) -> Int
) -> Int {
    let page = Limits.pageBytes
    var done = 0
    var found = 0
    var isByPage = false
    var mayBeGone = false
    while done < into.count {
        let rest = isByPage ? into[done..<done + page] : into[done...]
        let got = read(offset + UInt64(done), UnsafeMutableRawBufferPointer(rebasing: rest))
        if got < 0 {
            guard isMediumError(got) || got == -Int(EIO) else { return got }
            guard isByPage else {
                isByPage = true
                continue
            }
            if got == -Int(EIO) { mayBeGone = true }
            UnsafeMutableRawBufferPointer(rebasing: rest).initializeMemory(as: UInt8.self, repeating: unreadableByte)
            done += page
            continue
        }
        found += got
        done += got
        // Direct reads end at whole pages, except at the end of the file.
        if got == 0 || got % page != 0 { break }
    }
    guard mayBeGone, found == 0 else { return done }
    return hasNeighbour(offset, into.count, read) ? done : -Int(EIO)
}

/// The same for a file of a data directory. A segment on a raw device ends as its file would.
func readPages(
    of file: StorageFile, _ descriptor: Int32, _ layout: DeviceLayout?, at offset: UInt64,
    into: UnsafeMutableRawBufferPointer
) -> Int {
    readPages(at: offset, into: into) { offset, memory in
        let count = layout?.count(memory.count, of: file, at: offset) ?? memory.count
        return Int(trm_file_read(descriptor, memory.baseAddress!, count, offset + (layout?.firstByte(of: file) ?? 0)))
    }
}

/// Whether the page behind or before can be read.
private func hasNeighbour(
    _ offset: UInt64, _ bytes: Int, _ read: (UInt64, UnsafeMutableRawBufferPointer) -> Int
) -> Bool {
    let page = UnsafeMutableRawBufferPointer.allocate(byteCount: Limits.pageBytes, alignment: Limits.pageBytes)
    defer { page.deallocate() }
    if read(offset + UInt64(bytes), page) > 0 { return true }
    return offset >= UInt64(page.count) && read(offset - UInt64(page.count), page) > 0
}

// The folder `state` of a data directory. Every call waits for the disk, so the reactor's thread makes none while it turns.
import CTrireme
import Glibc
import TriremeCore

package struct FileStatus: Equatable, Sendable {
    package var inode: UInt64
    package var length: UInt64
    /// In nanoseconds since 1970.
    package var modifiedAt: Int
    package var isRegular: Bool

    package init(inode: UInt64, length: UInt64, modifiedAt: Int, isRegular: Bool) {
        (self.inode, self.length, self.modifiedAt, self.isRegular) = (inode, length, modifiedAt, isRegular)
    }
}

/// Names are paths within the folder, and "" is the folder itself. A crash may undo or tear what ``sync(_:)`` has not made durable.
package protocol StateDisk: AnyObject, Sendable {
    func path(of name: String) -> String
    var freeBytes: UInt64 { get }
    func drawID() -> UInt128
    /// Sorted; none where the folder is absent.
    func names(in folder: String) throws(StorageError) -> [String]
    /// `nil` where it is absent. It follows no symbolic link.
    func status(of name: String) throws(StorageError) -> FileStatus?
    func makeFolder(_ name: String) throws(StorageError)
    func link(_ name: String, as new: String) throws(StorageError)
    /// Removes a file, or a folder with all that is in it. One that is absent is gone already.
    func remove(_ name: String) throws(StorageError)
    /// Makes the file if it is absent. It then ends with these bytes.
    func write(_ name: String, at offset: UInt64, _ bytes: UnsafeRawBufferPointer) throws(StorageError)
    /// Reads into whole pages, and returns how many bytes there were. Throws `damaged` where they are lost for good.
    ///
    /// - Parameter bypassesCache: the page cache would hide rot, and lose the service's pages to these.
    func read(_ name: String, at offset: UInt64, into pages: UnsafeMutableRawBufferPointer, bypassesCache: Bool)
        throws(StorageError) -> Int
    /// Makes a file's bytes durable, or a folder's names.
    func sync(_ name: String) throws(StorageError)
    /// Whether a backup copies the snapshot of this slot.
    func isPinned(slot: UInt64) -> Bool
}

extension StateDisk {
    /// Has a link to each file of the snapshots, under its ID.
    package static var filesName: String { "files" }
    /// There while the files must not be trusted.
    package static var damagedName: String { "damaged" }

    package func name(of file: FileManifest.File) -> String { "\(Self.filesName)/\(file.storedName)" }

    /// Reads a block of a snapshot's file into whole pages, and checks it.
    package func read(_ block: FileManifest.Block, into memory: UnsafeMutableRawPointer) throws(StorageError) {
        let pages = UnsafeMutableRawBufferPointer(start: memory, count: roundedToPages(block.bytes))
        let count = try read(name(of: block.file), at: block.offset, into: pages, bypassesCache: true)
        guard count == block.bytes else { throw damage(of: block.file, "has another length than in its snapshot") }
        guard block.matches(memory) else {
            throw damage(of: block.file, "does not match its checksum after byte \(block.offset)")
        }
    }

    func damage(of file: FileManifest.File, _ what: String) -> StorageError {
        StorageError(.damaged, "\(path(of: name(of: file))), the state's file \(file.name.debugDescription), \(what)")
    }
}

/// Page-aligned memory for one block of a file.
package final class BlockMemory: @unchecked Sendable {
    package let start: UnsafeMutableRawPointer
    package let count: Int

    package init(bytes: Int) { (start, count) = (.allocate(byteCount: bytes, alignment: Limits.pageBytes), bytes) }
    deinit { start.deallocate() }

    package var pages: UnsafeMutableRawBufferPointer { UnsafeMutableRawBufferPointer(start: start, count: count) }
    package func first(_ bytes: Int) -> UnsafeRawBufferPointer { UnsafeRawBufferPointer(start: start, count: bytes) }
}

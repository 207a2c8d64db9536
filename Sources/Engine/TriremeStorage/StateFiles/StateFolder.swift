// A ``StateDisk`` in a real file system. Any thread.
import CTrireme
import Glibc

package final class StateFolder: StateDisk {
    /// A record lock on one byte of the folder, at the offset of a snapshot's slot. It needs no right to write, and ends with its process.
    final class Pin {
        private let descriptor: Int32

        fileprivate init(_ descriptor: Int32) { self.descriptor = descriptor }
        deinit { close(descriptor) }
    }

    static var name: String { "state" }
    /// `F_OFD_GETLK` and `F_OFD_SETLK`, which Swift does not import.
    private static var lockCommands: (ask: Int32, set: Int32) { (36, 37) }

    private let root: String

    package init(at path: String) { root = path }
    package convenience init(in dataDirectory: String) { self.init(at: "\(dataDirectory)/\(Self.name)") }

    package func path(of name: String) -> String { name.isEmpty ? root : "\(root)/\(name)" }
    package var freeBytes: UInt64 {
        var free: UInt64 = 0
        return trm_free_bytes(root, &free) == 0 ? free : .max
    }
    package func drawID() -> UInt128 { .random(in: 0 ... .max) }

    package func names(in folder: String) throws(StorageError) -> [String] {
        try DirectoryEntries.names(in: path(of: folder)) ?? []
    }
    package func status(of name: String) throws(StorageError) -> FileStatus? {
        var found = stat()
        guard lstat(path(of: name), &found) == 0 else {
            guard errno != ENOENT, errno != ENOTDIR else { return nil }
            throw failure(name, "cannot be examined", errno)
        }
        return FileStatus(
            inode: UInt64(found.st_ino), length: UInt64(found.st_size),
            modifiedAt: found.st_mtim.tv_sec &* 1_000_000_000 &+ found.st_mtim.tv_nsec,
            isRegular: found.st_mode & S_IFMT == S_IFREG)
    }
    package func makeFolder(_ name: String) throws(StorageError) { try DirectoryEntries.makeDirectory(path(of: name)) }
    package func link(_ name: String, as new: String) throws(StorageError) {
        try DirectoryEntries.link(path(of: name), path(of: new))
    }
    package func remove(_ name: String) throws(StorageError) { try DirectoryEntries.removeTree(path(of: name)) }

    package func write(_ name: String, at offset: UInt64, _ bytes: UnsafeRawBufferPointer) throws(StorageError) {
        let descriptor = try open(name, O_WRONLY | O_CREAT | O_NOFOLLOW)
        defer { close(descriptor) }
        guard ftruncate(descriptor, off_t(offset)) == 0 else { throw failure(name, "cannot be written", errno) }
        var done = 0
        while let start = bytes.baseAddress, done < bytes.count {
            let count = Int(trm_file_write(descriptor, start + done, bytes.count - done, offset + UInt64(done)))
            guard count > 0 || count == -EINTR else { throw failure(name, "cannot be written", Int32(-count)) }
            done += max(0, count)
        }
    }

    package func read(_ name: String, at offset: UInt64, into pages: UnsafeMutableRawBufferPointer, bypassesCache: Bool)
        throws(StorageError) -> Int
    {
        var (descriptor, length) = (Int32(-1), UInt64(0))
        if bypassesCache {
            _ = sentence { descriptor = trm_inspect_open(path(of: name), &length, $0, $1) }
        }
        if descriptor < 0 {
            descriptor = try open(name, O_RDONLY)
            length = UInt64(max(0, lseek(descriptor, 0, SEEK_END)))
        }
        defer { close(descriptor) }
        var done = 0
        while let start = pages.baseAddress, done < pages.count, offset + UInt64(done) < length {
            let count = Int(trm_file_read(descriptor, start + done, pages.count - done, offset + UInt64(done)))
            guard count >= 0 else { throw failure(name, "cannot be read", Int32(-count), isRead: true) }
            guard count > 0 else { break }
            done += count
        }
        return done
    }

    package func sync(_ name: String) throws(StorageError) {
        let descriptor = try open(name, O_RDONLY)
        defer { close(descriptor) }
        let result = trm_file_sync(descriptor)
        guard result == 0 else { throw failure(name, "cannot be flushed", -result) }
    }

    // MARK: Backups

    /// Keeps a running replica from removing the files of this snapshot. `nil` where the state has no files.
    func pin(slot: UInt64) -> Pin? {
        guard let descriptor = try? open("", O_RDONLY | O_DIRECTORY) else { return nil }
        _ = Self.lock(descriptor, Self.lockCommands.set, F_RDLCK, slot)
        return Pin(descriptor)
    }
    package func isPinned(slot: UInt64) -> Bool {
        guard let descriptor = try? open("", O_RDONLY | O_DIRECTORY) else { return false }
        defer { close(descriptor) }
        return Self.lock(descriptor, Self.lockCommands.ask, F_WRLCK, slot) != F_UNLCK
    }
    private static func lock(_ descriptor: Int32, _ command: Int32, _ kind: Int32, _ slot: UInt64) -> Int32 {
        var byte = flock()
        (byte.l_type, byte.l_start, byte.l_len) = (Int16(kind), off_t(clamping: slot), 1)
        return fcntl(descriptor, command, &byte) == 0 ? Int32(byte.l_type) : F_UNLCK
    }

    private func open(_ name: String, _ flags: Int32) throws(StorageError) -> Int32 {
        let descriptor = Glibc.open(path(of: name), flags | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw failure(name, "cannot be opened", errno, isRead: flags == O_RDONLY) }
        return descriptor
    }
    private func failure(_ name: String, _ what: String, _ error: Int32, isRead: Bool = false) -> StorageError {
        let isLost = isRead && [ENOENT, EIO, EBADMSG].contains(error)
        return StorageError(
            [ENOSPC, EDQUOT].contains(error) ? .full : isLost ? .damaged : .io,
            "\(path(of: name)) \(what) (\(reason(-error)))")
    }
}

// Writes a backup. A file gets its name when it is whole and durable, and leaves nothing behind otherwise.
import CTrireme
import Glibc

package final class BackupWriter {
    private static let partialPrefix = ".trireme-partial-"
    let place: BackupPlace
    private let directory: String
    /// Whether the file takes the place of one with its name. A reader finds one of the two at any time.
    private let replaces: Bool
    private var descriptor: Int32 = -1
    /// The file's name meanwhile, on a file system that has no unnamed files.
    private var partial: String?
    private let encryptor: BackupEncryptor?
    /// Bytes of an encrypted backup that are written.
    private var encryptedBytes: UInt64 = 0
    /// The offset after the last byte of the plain backup.
    private var end: UInt64 = 0
    /// The bytes in the page cache whose write has not begun.
    private var cachedBytes: Int = 0

    /// Writes a new file with these bytes, for a backup that has a format of its own.
    package static func write(_ parts: [[UInt8]], to path: String) throws(StorageError) {
        let writer = try BackupWriter(.file(path))
        for part in parts { try writer.append(part) }
        try writer.finish()
    }

    init(_ place: BackupPlace, replaces: Bool = false) throws(StorageError) {
        (self.place, self.replaces) = (place, replaces)
        let path = place.description
        directory = path.lastIndex(of: "/").map { String(path[...$0]) } ?? "./"
        encryptor = place.keys.map(BackupEncryptor.init)
        if let given = place.stream {
            descriptor = fcntl(given, F_DUPFD_CLOEXEC, 0)
        } else {
            // Only a file with a name can be renamed over another.
            if !replaces {
                try Backup.checkNew(path)
                descriptor = trm_file_open_unnamed(directory)
            }
            if descriptor < 0 { try openPartial() }
        }
        try encryptor?.header.bytes.withUnsafeBytes { bytes in
            Result { () throws(StorageError) in try appendEncrypted(bytes) }
        }.get()
    }
    deinit {
        if let partial { unlink(partial) }
        if descriptor >= 0 { close(descriptor) }
    }

    /// A writer that was killed leaves its file. It holds no lock on it any more, and the next one removes it.
    private func openPartial() throws(StorageError) {
        for name in (try? DirectoryEntries.names(in: directory)) ?? [] where name.hasPrefix(Self.partialPrefix) {
            let left = open(directory + name, O_RDWR | O_CLOEXEC | O_NOFOLLOW)
            guard left >= 0 else { continue }
            if flock(left, LOCK_EX | LOCK_NB) == 0, lseek(left, 0, SEEK_END) > 0 { unlink(directory + name) }
            close(left)
        }
        let name = directory + Self.partialPrefix + String(UInt64.random(in: 0 ... .max), radix: 16)
        descriptor = open(name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw StorageError(.io, "\(place) cannot be made (\(reason(-errno)))") }
        partial = name
        flock(descriptor, LOCK_EX)
    }

    func write(_ header: BackupHeader) throws(StorageError) {
        try Backup.withPage { (page) throws(StorageError) in
            header.encode(to: page)
            try write(UnsafeRawBufferPointer(page), at: 0)
        }
    }
    /// A stream and an encrypted backup take the bytes in the order of their offsets.
    func write(_ bytes: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError) {
        end = max(end, offset + UInt64(bytes.count))
        guard let encryptor else { return try store(bytes, at: offset) }
        try encryptor.write(bytes, at: offset, to: appendEncrypted)
    }
    func append(_ bytes: UnsafeRawBufferPointer) throws(StorageError) { try write(bytes, at: end) }
    func append(_ bytes: [UInt8]) throws(StorageError) {
        try bytes.span.bytes.withUnsafeBytes { (bytes) throws(StorageError) in try append(bytes) }
    }
    private func appendEncrypted(_ bytes: UnsafeRawBufferPointer) throws(StorageError) {
        try store(bytes, at: encryptedBytes)
        encryptedBytes += UInt64(bytes.count)
    }
    private func store(_ bytes: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError) {
        var done = 0
        while done < bytes.count {
            let (start, count) = (bytes.baseAddress! + done, bytes.count - done)
            let written =
                place.stream == nil
                ? pwrite(descriptor, start, count, off_t(offset) + done) : Glibc.write(descriptor, start, count)
            if written < 0 && errno == EINTR { continue }
            guard written > 0 else { throw failure(errno) }
            done += written
        }
        cachedBytes += done
        guard place.stream == nil, cachedBytes >= 4 << 20 else { return }
        // This starts the disk's writes, which would otherwise wait for the last byte. It also frees the pages that are written.
        posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED)
        cachedBytes = 0
    }
    private func failure(_ error: Int32) -> StorageError {
        let isFull = error == ENOSPC || error == EDQUOT
        return StorageError(
            isFull ? .full : .io,
            "\(place) cannot be written whole (\(reason(-error)))" + (isFull ? ": free some room" : ""))
    }

    func finish() throws(StorageError) {
        try encryptor?.finish(to: appendEncrypted)
        guard place.stream == nil else { return }
        let path = place.description
        guard fsync(descriptor) == 0 else { throw failure(errno) }
        if partial == nil, trm_file_name(descriptor, path) != 0 {
            try Backup.checkNew(path)
            try copyToPartial()
        }
        if let name = partial {
            let result = !replaces ? trm_file_rename_new(name, path) : rename(name, path) == 0 ? 0 : -errno
            if result == -EEXIST { try Backup.checkNew(path) }
            guard result == 0 else { throw StorageError(.io, "\(path) cannot be made (\(reason(result)))") }
            partial = nil
        }
        try DirectoryEntries.sync(directory)
    }

    /// The file system has unnamed files, but no links.
    private func copyToPartial() throws(StorageError) {
        let unnamed = descriptor
        defer { close(unnamed) }
        try openPartial()
        var offset: off_t = 0
        while true {
            let count = sendfile(descriptor, unnamed, &offset, 1 << 30)
            if count == 0 { break }
            guard count > 0 || errno == EINTR else { throw failure(errno) }
        }
        guard fsync(descriptor) == 0 else { throw failure(errno) }
    }
}

// The folder `feeds` of a data directory. Every call waits for the disk, so the reactor's thread makes none while it executes.
import CTrireme
import Glibc

/// A crash may undo or tear what ``sync(_:)`` and ``syncNames()`` have not made durable.
package protocol FeedDisk: AnyObject {
    /// For messages.
    func path(of name: String) -> String
    var freeBytes: Int { get }
    func names() throws(StorageError) -> [String]
    /// At offset 0 this makes a new file.
    func write(_ name: String, at offset: Int, _ bytes: UnsafeRawBufferPointer) throws(StorageError)
    /// Throws `damaged` where the bytes are lost for good.
    func read(_ name: String, at offset: Int, count: Int) throws(StorageError) -> [UInt8]
    func sync(_ name: String) throws(StorageError)
    func rename(_ name: String, to new: String) throws(StorageError)
    func remove(_ name: String) throws(StorageError)
    func syncNames() throws(StorageError)
}

/// The first write makes the folder. Each name begins with a tag of the cluster, so another cluster's files are never read.
package final class FeedFolder: FeedDisk {
    static var name: String { "feeds" }

    private let folder: String
    private var held: [String: Int32] = [:]

    private let prefix: String

    package init(in dataDirectory: String, cluster: (low: UInt64, high: UInt64)) {
        folder = "\(dataDirectory)/\(Self.name)"
        let tag = String(
            withUnsafeBytes(of: cluster) { trm_crc32c(0, $0.baseAddress.unsafelyUnwrapped, 16) }, radix: 16)
        prefix = String(repeating: "0", count: 8 - tag.count) + tag + "-"
    }
    convenience init(in dataDirectory: String, of owner: LogIdentity) {
        self.init(in: dataDirectory, cluster: (owner.clusterLow, owner.clusterHigh))
    }
    deinit { for descriptor in held.values { close(descriptor) } }

    /// Keeps a file readable under this name, even if its replica renames or removes it.
    func hold(_ name: String) throws(StorageError) { held[name] = try open(name, O_RDONLY) }

    package var freeBytes: Int {
        var free: UInt64 = 0
        return trm_free_bytes(folder, &free) == 0 ? Int(clamping: free) : .max
    }

    package func names() throws(StorageError) -> [String] {
        try DirectoryEntries.names(in: folder)?.filter { $0.hasPrefix(prefix) }.map {
            String($0.dropFirst(prefix.count))
        } ?? []
    }
    package func path(of name: String) -> String { "\(folder)/\(prefix)\(name)" }

    package func write(_ name: String, at offset: Int, _ bytes: UnsafeRawBufferPointer) throws(StorageError) {
        if offset == 0, try DirectoryEntries.makeDirectory(folder) { try DirectoryEntries.sync(folder + "/..") }
        let descriptor = try open(name, offset == 0 ? O_WRONLY | O_CREAT | O_TRUNC : O_WRONLY)
        defer { close(descriptor) }
        var done = 0
        while let start = bytes.baseAddress, done < bytes.count {
            let count = pwrite(descriptor, start + done, bytes.count - done, offset + done)
            guard count > 0 || errno == EINTR else { throw failure(name, "cannot be written", errno) }
            done += max(0, count)
        }
    }

    package func read(_ name: String, at offset: Int, count: Int) throws(StorageError) -> [UInt8] {
        let descriptor = if let kept = held[name] { kept } else { try open(name, O_RDONLY) }
        defer { if held[name] == nil { close(descriptor) } }
        var error: Int32 = 0
        let bytes = [UInt8](unsafeUninitializedCapacity: count) { memory, done in
            while let start = memory.baseAddress, done < count, error == 0 {
                let got = pread(descriptor, start + done, count - done, offset + done)
                if got > 0 { done += got } else if got == 0 || errno != EINTR { error = got == 0 ? ENODATA : errno }
            }
        }
        guard error == 0 else { throw failure(name, "cannot be read", error) }
        return bytes
    }

    package func sync(_ name: String) throws(StorageError) {
        let descriptor = try open(name, O_WRONLY)
        defer { close(descriptor) }
        guard fdatasync(descriptor) == 0 else { throw failure(name, "cannot be flushed", errno) }
    }

    package func rename(_ name: String, to new: String) throws(StorageError) {
        guard Glibc.rename(path(of: name), path(of: new)) == 0 else {
            throw failure(name, "cannot be renamed", errno)
        }
    }
    package func remove(_ name: String) throws(StorageError) { try DirectoryEntries.remove(path(of: name)) }
    package func syncNames() throws(StorageError) { if access(folder, F_OK) == 0 { try DirectoryEntries.sync(folder) } }

    private func open(_ name: String, _ flags: Int32) throws(StorageError) -> Int32 {
        let descriptor = Glibc.open(path(of: name), flags | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw failure(name, "cannot be opened", errno) }
        return descriptor
    }
    private func failure(_ name: String, _ what: String, _ error: Int32) -> StorageError {
        let code: StorageError.Code =
            [ENOSPC, EDQUOT].contains(error) ? .full : [ENOENT, ENODATA, EIO, EBADMSG].contains(error) ? .damaged : .io
        return StorageError(code, "\(path(of: name)) \(what) (\(error == ENODATA ? "it ends early" : reason(-error)))")
    }
}

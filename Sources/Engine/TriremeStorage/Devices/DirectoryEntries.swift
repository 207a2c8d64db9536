// Names in a data directory: what is there, and how links and names are changed. Start and tools only.
import CTrireme
import Glibc

package enum DirectoryEntries {
    /// What an empty file system may hold already.
    private static let ofTheFileSystem: Set<String> = ["lost+found"]

    /// The names in a directory, sorted; nil where it is absent.
    package static func names(in path: String) throws(StorageError) -> [String]? {
        guard let directory = opendir(path) else {
            guard errno != ENOENT else { return nil }
            throw failed(path, "cannot be read")
        }
        defer { closedir(directory) }
        var names: [String] = []
        while let entry = readdir(directory) {
            let name = withUnsafePointer(to: &entry.pointee.d_name) {
                $0.withMemoryRebound(to: CChar.self, capacity: Int(NAME_MAX) + 1) { String(cString: $0) }
            }
            if name != ".", name != "..", !ofTheFileSystem.contains(name) { names.append(name) }
        }
        return names.sorted()
    }
    /// Bytes of a file; nil where it is absent.
    static func size(of path: String) throws(StorageError) -> UInt64? {
        var status = stat()
        if stat(path, &status) == 0 { return UInt64(status.st_size) }
        guard errno == ENOENT else { throw failed(path, "cannot be examined") }
        return nil
    }
    /// True where it was made, false where it was there.
    @discardableResult static func makeDirectory(_ path: String, mode: mode_t = 0o700) throws(StorageError) -> Bool {
        if mkdir(path, mode) == 0 { return true }
        guard errno == EEXIST else { throw failed(path, "cannot be made") }
        return false
    }
    /// Makes a directory and those above it that are absent. The names above it are durable when this returns.
    /// Others may pass through those, since root may restore a directory that the replica's user then gets.
    package static func makeDirectories(_ path: String, mode: mode_t = 0o700) throws(StorageError) {
        guard mkdir(path, mode) != 0, errno != EEXIST else { return }
        let above = path.split(separator: "/", omittingEmptySubsequences: true).dropLast().joined(separator: "/")
        guard errno == ENOENT, !above.isEmpty else { throw failed(path, "cannot be made") }
        let parent = (path.hasPrefix("/") ? "/" : "") + above
        try makeDirectories(parent, mode: 0o755)
        try sync("\(parent)/..")
        try makeDirectory(path, mode: mode)
    }
    static func link(_ from: String, _ to: String) throws(StorageError) {
        guard Glibc.link(from, to) == 0 else { throw failed(to, "cannot be linked to \(from)") }
    }
    /// The new name is durable when this returns.
    static func rename(_ from: String, _ to: String, in directory: String) throws(StorageError) {
        guard Glibc.rename(from, to) == 0 else { throw failed(from, "cannot be renamed to \(to)") }
        try sync(directory)
    }
    /// Removes a file, or an empty directory. One that is absent is none the less gone.
    static func remove(_ path: String) throws(StorageError) {
        guard Glibc.remove(path) != 0, errno != ENOENT else { return }
        throw failed(path, "cannot be removed")
    }
    /// Removes a directory and the files in it; one that is absent is gone already.
    static func removeDirectory(_ path: String) throws(StorageError) {
        for name in try names(in: path) ?? [] { try remove("\(path)/\(name)") }
        try remove(path)
    }
    /// Removes a file, or a directory with all that is in it. It follows no link.
    package static func removeTree(_ path: String) throws(StorageError) {
        let result: Int32 = trm_tree_remove(path)
        guard result != 0 else { return }
        errno = -result
        throw failed(path, "cannot be removed")
    }
    static func sync(_ path: String) throws(StorageError) {
        let result = trm_directory_sync(path)
        guard result == 0 else { throw StorageError(.io, "directory \(path): fsync failed (\(reason(result)))") }
    }

    private static func failed(_ path: String, _ what: String) -> StorageError {
        let error = errno
        let mend =
            error == EACCES
            ? "; run this as the user who owns the data directory, or give the directory to that user (chown -R)" : ""
        return StorageError(error == ENOSPC ? .full : .io, "\(path): \(what) (\(reason(-error)))\(mend)")
    }
}

// The files of a new identity. The operator's word that it is new is `--format`.
import CTrireme
import Glibc
import TriremeCore

extension DataDirectory {
    /// Makes the files of a new identity in an absent or empty directory, or in one whose first start was interrupted: real
    /// zeros, so that no later write changes a file's size or an extent's state (ARCHITECTURE, storage rule 3).
    /// ``Log/format(_:identity:geometry:epoch:)`` comes after it; before that the directory is not formatted.
    ///
    /// - Parameters:
    ///   - isRestoring: a backup is to be put into it. Until ``finishRestoring(_:)`` nothing else can begin there.
    ///   - logDevice: a blank raw device for the segments, and whose log it will hold.
    public static func create(
        at path: String, geometry: LogGeometry, isRestoring: Bool = false,
        logDevice: (path: String, owner: LogIdentity)? = nil
    ) throws(StorageError) {
        try geometry.check()
        var device: BlockDevice?
        if let logDevice {
            // A refused device leaves the directory as it is.
            try checkNew(path, isRestoring: isRestoring)
            device = try LogDevice.claim(logDevice.path, for: path, owner: logDevice.owner, geometry)
        }
        if isRestoring { try beginRestoring(path) }
        let lock = try takeNew(path, isRestoring: isRestoring)
        defer { close(lock) }
        let needed = geometry.totalBytes + UInt64(4 * Limits.pageBytes)
        var free: UInt64 = 0
        if device == nil, trm_free_bytes(path, &free) == 0, free < needed {
            throw StorageError(
                .full,
                "data directory \(path): \(needed >> 20) MiB needed for the log, \(free >> 20) MiB free; free some, or lower "
                    + "\(.segments) or \(.segmentMebibytes)")
        }
        FileSystem.prepareLogDirectory(path)
        do throws(StorageError) {
            if let device, let logDevice { try LogDevice.format(device, for: path, owner: logDevice.owner, geometry) }
            try makeFiles(path, geometry, hasSegments: device == nil)
        } catch {
            // A disk that has filled up shall not stay full of zeros that nobody needs.
            try? removeLeftovers(path)
            throw error
        }
    }

    private static func makeFiles(_ path: String, _ geometry: LogGeometry, hasSegments: Bool) throws(StorageError) {
        if hasSegments { try makeLogDirectory("\(path)/log") }
        try DirectoryEntries.makeDirectory("\(path)/snapshot")
        // The superblock last: a directory without it, or with an empty one, is recognised as unfinished.
        for file in files(geometry, hasSegments: hasSegments).reversed() {
            switch file {
            case .superblock: try makeFile(Self.path(path, file), bytes: UInt64(Superblock.copies * Limits.pageBytes))
            case .segment: try makeFile(Self.path(path, file), bytes: UInt64(geometry.segmentBytes))
            case .snapshot: try makeFile(Self.path(path, file), bytes: 0)
            }
        }
        try syncDirectories(path, hasSegments: hasSegments)
        try DirectoryEntries.sync("\(path)/..")
    }

    /// Makes a directory that is to hold segments. That of a data directory of an earlier version does not hand down how its files are
    /// overwritten.
    static func makeLogDirectory(_ path: String) throws(StorageError) {
        try DirectoryEntries.makeDirectory(path)
        FileSystem.prepareLogDirectory(path)
    }
    /// A new file full of written zeros.
    static func makeFile(_ path: String, bytes: UInt64) throws(StorageError) {
        let opened = try open(path, create: true)
        defer { close(opened.descriptor) }
        if bytes > 0 { try call { trm_file_fill_zero(opened.descriptor, bytes, $0, $1) } }
    }

    // MARK: a place for a new identity

    /// Locks a directory for a new identity. An absent one is made, and what an interrupted first start has left in it is removed;
    /// any other is refused.
    static func takeNew(
        _ path: String, patienceMilliseconds: UInt32 = 2_000, isRestoring: Bool = false
    ) throws(StorageError) -> Int32 {
        try checkNew(path, isRestoring: isRestoring)
        try DirectoryEntries.makeDirectories(path)
        let lock = try takeLock(path, patienceMilliseconds)
        do throws(StorageError) {
            // Another process may have finished it meanwhile.
            try checkNew(path, isRestoring: isRestoring)
            try removeLeftovers(path)
            return lock
        } catch {
            close(lock)
            throw error
        }
    }
    private static func checkNew(_ path: String, isRestoring: Bool) throws(StorageError) {
        let stage = try DirectoryStage(of: path)
        if isRestoring, stage == .restoring { return }
        if let refusal = stage.refusalOfFormat(path) { throw refusal }
    }
    /// Marks a directory in which a new identity could begin, or an earlier restore was interrupted.
    private static func beginRestoring(_ path: String) throws(StorageError) {
        let stage = try DirectoryStage(of: path)
        if stage == .restoring { return }
        if let refusal = stage.refusalOfFormat(path) { throw refusal }
        try DirectoryEntries.makeDirectories(path)
        let mark = Glibc.open("\(path)/\(DirectoryStage.restoringName)", O_CREAT | O_WRONLY | O_CLOEXEC, 0o600)
        guard mark >= 0 else { throw StorageError(.io, "\(path) cannot be written (\(reason(-errno)))") }
        close(mark)
        try DirectoryEntries.sync(path)
    }
    /// The superblock is whole: a replica may start.
    static func finishRestoring(_ path: String) throws(StorageError) {
        try DirectoryEntries.remove("\(path)/\(DirectoryStage.restoringName)")
        try DirectoryEntries.sync(path)
    }
    /// Removes what a failed restore has written. The mark goes last, so nothing starts here meanwhile.
    static func abandonRestoring(_ path: String, keepsDirectory: Bool) throws(StorageError) {
        try? LogDevice.erase(of: path)
        let lock = try takeNew(path, isRestoring: true)
        defer { close(lock) }
        for name in ["lock", DirectoryStage.restoringName] { try DirectoryEntries.remove("\(path)/\(name)") }
        if !keepsDirectory { rmdir(path) }
    }

    /// The superblock goes first: without it nothing here counts.
    private static func removeLeftovers(_ path: String) throws(StorageError) {
        for name in ["superblock", "memory.new", DeviceLabel.fileName] {
            try DirectoryEntries.remove("\(path)/\(name)")
        }
        for name in ["log", "snapshot", FeedFolder.name] { try DirectoryEntries.removeDirectory("\(path)/\(name)") }
        try DirectoryEntries.removeTree("\(path)/\(StateFolder.name)")
    }
}

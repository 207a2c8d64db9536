// One consistent state of a cluster in a file of its own: a snapshot as it lies in a data directory, header and checksums included.
import CTrireme
import Glibc
import TriremeCore

/// What a backup is of.
public struct BackupDescription: Sendable, Equatable {
    public var slot: UInt64
    public var lengthBytes: UInt64
    /// Chained over its blocks; the last eight digits of the clusterID of every cluster that begins with it.
    public var checksum: UInt32

    /// A clusterID that a new cluster may have. Its first half is drawn.
    public func drawClusterID() -> String { LogIdentity.drawCluster(backupChecksum: checksum) }
}

public enum Backup {
    /// Copies the newest snapshot out of a data directory, also beside a running replica.
    ///
    /// - Parameters:
    ///   - path: a new file. It appears under this name when it is whole and durable.
    ///   - progress: told how many of how many bytes are there.
    /// - Throws: `damaged` where the snapshot was replaced meanwhile: the next attempt finds the newer one.
    public static func write(
        from directory: String, to path: String, progress: (UInt64, UInt64) -> Void = { _, _ in }
    ) throws(StorageError) -> BackupDescription {
        try checkNew(path)
        var device = try ReadOnlyDirectory(at: directory)
        let superblock = try device.readSuperblock().newest
        guard let snapshot = superblock.snapshot else {
            throw StorageError(.io, "\(directory) has no snapshot yet: write something, and try again")
        }
        guard let source = try device.snapshotFile(snapshot, identity: superblock.identity) else {
            throw snapshot.unreadableHeader
        }
        return try make(path, of: superblock) { (target) throws(StorageError) in
            try source.forEachBlock { (offset, into) throws(StorageError) in
                try device.readNow(.snapshot(snapshot.file), at: offset, into: into)
            } _: { (block, bytes, _) throws(StorageError) in
                try target.write(UnsafeRawBufferPointer(bytes), at: source.offset(block))
                source.report(block, to: progress)
            }
            return source
        }
    }

    /// Writes a state that lies in no snapshot yet.
    ///
    /// - Parameters:
    ///   - superblock: of the replica whose state it is.
    ///   - cut: what the state has executed.
    ///   - digest: of the state.
    ///   - piece: puts the next bytes of it into memory. Returns how many, and whether they were the last.
    public static func write(
        to path: String, of superblock: Superblock, slot: UInt64, cut: Cut, digest: UInt64? = nil,
        _ piece: (UnsafeMutableRawBufferPointer) throws(StorageError) -> (bytes: Int, isFinished: Bool)
    ) throws(StorageError) -> BackupDescription {
        try checkNew(path)
        return try make(path, of: superblock) { (target) throws(StorageError) in
            let options = LogOptions()
            var writer = SnapshotFileWriter(blockBytes: options.snapshotBlockBytes)
            writer.start(
                file: 0,
                name: SnapshotName(
                    origin: superblock.identity.replica, generation: superblock.generation, slot: slot), cut: cut)
            while true {
                let (bytes, isFinished) = try piece(writer.room!)
                writer.fill(bytes)
                if isFinished { writer.finish(digest: digest) }
                while case .block(_, let offset, let block) = writer.next(options) {
                    try target.write(block, at: offset)
                    _ = writer.written(block: UInt32(truncatingIfNeeded: writer.begun - 1))
                }
                if isFinished { return writer.file }
            }
        }
    }

    /// Refuses the name of a file that is there.
    public static func checkNew(_ path: String) throws(StorageError) {
        guard access(path, F_OK) != 0 else {
            throw StorageError(.io, "\(path) exists: name a new file, so that no earlier backup is lost")
        }
    }
    /// The file appears when `blocks` has written all but its header.
    private static func make(
        _ path: String, of superblock: Superblock, _ blocks: (BackupFile) throws(StorageError) -> SnapshotFile
    ) throws(StorageError) -> BackupDescription {
        // Two that write to one name do not meet.
        let partial = "\(path).\(getpid())-\(UInt32.random(in: 0 ... .max)).partial"
        let target = try BackupFile(new: partial)
        do throws(StorageError) {
            let file = try blocks(target)
            try withPage { (page) throws(StorageError) in
                SnapshotHeader.encode(file, superblock.identity, to: page.baseAddress!)
                BackupFile.note(partitions: superblock.quorums?.partitions ?? 1, in: page)
                try target.write(UnsafeRawBufferPointer(page), at: 0)
            }
            try target.finish(as: path)
            return BackupDescription(file)
        } catch {
            unlink(partial)
            throw error
        }
    }

    /// Makes the data directory of a member of a new cluster that begins with the state of a backup. Nobody has voted in it, and its lanes are empty.
    ///
    /// - Parameter path: absent or empty. Until the state is whole there, no replica starts in it.
    public static func restore(
        _ backup: String, to path: String, identity: LogIdentity, geometry: LogGeometry, epoch: UInt32, partitions: Int,
        progress: (UInt64, UInt64) -> Void = { _, _ in }
    ) throws(StorageError) -> BackupDescription {
        let file = try BackupFile(backup)
        let (owner, source, had) = try file.header()
        // Members of both would take each other's votes.
        guard (owner.clusterLow, owner.clusterHigh) != (identity.clusterLow, identity.clusterHigh) else {
            throw StorageError(
                .foreign, "the new cluster has the clusterID of the one that \(backup) is from: \(advice(source))")
        }
        // So members that begin with different backups are strangers to each other, whatever else goes wrong.
        guard UInt32(truncatingIfNeeded: identity.clusterLow) == source.description.checksum else {
            throw StorageError(
                .foreign,
                "the new cluster's clusterID does not belong to \(backup), and a member could begin with another backup: \(advice(source))"
            )
        }
        guard had == partitions else {
            throw StorageError(
                .unsupported,
                "\(backup) has \(had) partitions, and the new cluster's file says \(partitions): set it to \(had)")
        }
        try DataDirectory.create(at: path, geometry: geometry, isRestoring: true)
        var device = RingDevice(try DataDirectory(at: path, geometry: geometry, isRestoring: true))
        // The same at every member: equal names mean equal bytes.
        var copy = source
        copy.name = SnapshotName(
            origin: ReplicaID(0), generation: Generation(epoch: epoch, counter: 0), slot: source.name.slot)
        copy.description.file = 0
        copy.description.cut = Cut(epoch: epoch)
        copy.description.cut.timestamp = source.description.cut.timestamp
        copy.description.cut.versions = source.description.cut.versions
        copy.description.checksum = 0
        try source.forEachBlock { (offset, into) throws(StorageError) in
            try file.read(at: offset, into: into)
        } _: { (block, bytes, contentBytes) throws(StorageError) in
            let sum = SnapshotBlock.seal(bytes.baseAddress!, copy.name, number: block, contentBytes: contentBytes)
            copy.description.checksum = SnapshotBlock.chain(copy.description.checksum, sum)
            try device.writeNow(.snapshot(0), at: source.offset(block), UnsafeRawBufferPointer(bytes))
            source.report(block, to: progress)
        }
        try withPage { (page) throws(StorageError) in
            SnapshotHeader.encode(copy, identity, to: page.baseAddress!)
            try device.writeNow(.snapshot(0), at: 0, UnsafeRawBufferPointer(page))
        }
        try device.flushNow()
        try Log.format(&device, identity: identity, geometry: geometry, epoch: epoch, snapshot: copy.description)
        _ = consume device
        try DataDirectory.finishRestoring(path)
        return BackupDescription(source)
    }

    private static func advice(_ source: SnapshotFile) -> String {
        "write \"clusterID\": \"\(BackupDescription(source).drawClusterID())\" into its file, and into every other member's (each run draws another one; any one will do)"
    }

    private static func withPage(
        _ body: (UnsafeMutableRawBufferPointer) throws(StorageError) -> Void
    ) throws(StorageError) {
        let page = UnsafeMutableRawBufferPointer.allocate(byteCount: Limits.pageBytes, alignment: Limits.pageBytes)
        defer { page.deallocate() }
        try body(page)
    }
}

extension BackupDescription {
    fileprivate init(_ file: SnapshotFile) {
        self.init(
            slot: file.description.slot, lengthBytes: file.description.lengthBytes,
            checksum: file.description.checksum)
    }
}

extension SnapshotFile {
    /// How much is there, with all blocks up to `block`.
    fileprivate func report(_ block: UInt64, to progress: (UInt64, UInt64) -> Void) {
        progress(min(description.lengthBytes, (block + 1) * UInt64(blockBytes)), description.lengthBytes)
    }
}

/// An ordinary file, wherever the operator wants it: read and written through the page cache.
private final class BackupFile {
    private let path: String
    private let descriptor: Int32

    /// One that is there.
    init(_ path: String) throws(StorageError) {
        self.path = path
        descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw StorageError(.io, "\(path) cannot be read (\(reason(-errno)))") }
    }
    init(new path: String) throws(StorageError) {
        self.path = path
        descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw StorageError(.io, "\(path) cannot be made (\(reason(-errno)))") }
    }
    deinit { close(descriptor) }

    func read(at offset: UInt64, into: UnsafeMutableRawBufferPointer) throws(StorageError) -> Int {
        var got = 0
        while got < into.count {
            let count = pread(descriptor, into.baseAddress! + got, into.count - got, off_t(offset) + got)
            if count < 0 && errno == EINTR { continue }
            guard count >= 0 else { throw StorageError(.io, "\(path): reading failed (\(reason(-errno)))") }
            if count == 0 { break }
            got += count
        }
        return got
    }
    func write(_ bytes: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError) {
        let written = pwrite(descriptor, bytes.baseAddress!, bytes.count, off_t(offset))
        guard written == bytes.count else {
            throw StorageError(
                written < 0 && errno != ENOSPC ? .io : .full,
                "\(path) cannot be written whole (\(written < 0 ? reason(-errno) : "the disk is full")): free some room"
            )
        }
    }
    /// Makes it durable, and gives it its name.
    func finish(as name: String) throws(StorageError) {
        // Not `rename`, which would take the place of a file that has appeared meanwhile.
        guard fsync(descriptor) == 0, link(path, name) == 0 else {
            throw StorageError(.io, "\(name) cannot be made (\(reason(-errno)))")
        }
        unlink(path)
        try DirectoryEntries.sync(name.lastIndex(of: "/").map { String(name[...$0]) } ?? ".")
    }

    // MARK: Header

    /// Behind everything that a snapshot's header has: the partitions, and their complement, which no checksum covers.
    private static let partitionsOffset = Limits.pageBytes - 8

    static func note(partitions: UInt16, in page: UnsafeMutableRawBufferPointer) {
        page.storeBytes(of: partitions.littleEndian, toByteOffset: partitionsOffset, as: UInt16.self)
        page.storeBytes(of: (~partitions).littleEndian, toByteOffset: partitionsOffset + 2, as: UInt16.self)
    }

    func header() throws(StorageError) -> (owner: LogIdentity, file: SnapshotFile, partitions: Int) {
        let page = UnsafeMutableRawBufferPointer.allocate(byteCount: Limits.pageBytes, alignment: Limits.pageBytes)
        defer { page.deallocate() }
        let got = try read(at: 0, into: page)
        let partitions = UInt16(littleEndian: page.load(fromByteOffset: Self.partitionsOffset, as: UInt16.self))
        let complement = UInt16(littleEndian: page.load(fromByteOffset: Self.partitionsOffset + 2, as: UInt16.self))
        page.storeBytes(of: 0, toByteOffset: Self.partitionsOffset, as: UInt64.self)
        var status = stat()
        guard got == page.count, partitions == ~complement, let found = SnapshotHeader.decode(page.baseAddress!),
            fstat(descriptor, &status) == 0, found.file.description.lengthBytes <= UInt64(status.st_size),
            found.file.blockBytes == LogOptions().snapshotBlockBytes, found.file.description.slot < 1 << 62
        else { throw StorageError(.damaged, "\(path) is no whole backup: name a file that trireme backup has written") }
        return (found.owner, found.file, Int(partitions))
    }
}

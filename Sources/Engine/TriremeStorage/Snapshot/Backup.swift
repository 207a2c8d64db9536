// One consistent state of a cluster in a file of its own: a snapshot as it lies in a data directory, header and checksums included.
import Glibc
import TriremeCore

/// What a backup is of.
public struct BackupDescription: Sendable, Equatable {
    public var slot: UInt64
    public var lengthBytes: UInt64
    /// Chained over its blocks; the last eight digits of the clusterID of every cluster that begins with it.
    public var checksum: UInt32
    /// The cluster and the member that wrote it.
    public var owner: LogIdentity
    /// The order's time at its slot, in microseconds since 1970.
    public var timestamp: UInt64
    /// Of the state; `nil` below level 7.
    public var digest: UInt64?
    public var partitions: Int
    package var versions: Versions
    /// Of the state's files; `nil` where it has none.
    package var fileBytes: UInt64?

    /// Of the whole state.
    package var totalBytes: UInt64 { lengthBytes + (fileBytes ?? 0) }

    /// A clusterID that a new cluster may have. Its first half is drawn.
    public func drawClusterID() -> String { LogIdentity.drawCluster(backupChecksum: checksum) }
}

public enum Backup {
    /// Is told how many of how many bytes are there, and says whether to go on.
    public typealias Progress = (UInt64, UInt64) -> Bool

    /// Copies the newest snapshot out of a data directory, also beside a running replica.
    ///
    /// - Throws: `damaged` where the snapshot was replaced meanwhile: the next attempt finds the newer one.
    public static func write(
        from directory: String, to place: BackupPlace, progress: Progress
    ) throws(StorageError) -> BackupDescription {
        var device = try ReadOnlyDirectory(at: directory)
        let pinned = try PinnedSnapshot(of: &device, at: directory)
        defer { extendLifetime(pinned) }
        try pinned.folder.checkIsUnmarked()
        let superblock = pinned.superblock
        guard let snapshot = superblock.snapshot else {
            throw StorageError(.io, "\(directory) has no snapshot yet: write something, and try again")
        }
        guard let source = try device.snapshotFile(snapshot, identity: superblock.identity) else {
            throw snapshot.unreadableHeader
        }
        // After the superblock, so that the files have the entries up to its snapshot.
        let feeds = try BackupFeeds(of: directory, owner: superblock.identity, through: snapshot.slot)
        let (header, writer) = (BackupHeader(source, superblock, hasFeeds: feeds != nil), try BackupWriter(place))
        let manifest = try copy(header, to: writer, progress: progress) { (offset, into) throws(StorageError) in
            try device.readNow(.snapshot(snapshot.file), at: offset, into: into)
        }
        try feeds?.write(to: writer, at: source.end, skipsDamage: false) { () throws(StorageError) in
            try source.reportAll(to: progress)
        }
        if let manifest { try BackupFiles(manifest, from: .disk(pinned.folder)).copy(to: writer, progress: progress) }
        try writer.finish()
        return BackupDescription(header, manifest)
    }

    public static func write(
        _ snapshot: MemorySnapshot, to place: BackupPlace, progress: Progress
    ) throws(StorageError) -> BackupDescription {
        let header = BackupHeader(owner: snapshot.identity, file: snapshot.file, partitions: snapshot.partitions)
        let writer = try BackupWriter(place)
        _ = try copy(header, to: writer, progress: progress) { (offset, into) throws(StorageError) in
            snapshot.bytes.read(at: Int(offset), into: into) ? into.count : 0
        }
        try writer.finish()
        return BackupDescription(header)
    }

    /// Shows the payload after its list of files in checked pieces while `body` returns true. It gets the cluster version that wrote them.
    package static func readPayload(of backup: BackupPlace, _ body: (UnsafeRawBufferPointer, _ level: UInt8) -> Bool)
        throws(StorageError)
    {
        let reader = try BackupReader(backup)
        let file = try reader.header().file
        var files = ManifestReader(level: file.description.cut.versions.level)
        do {
            try file.forEachBlock(damaged: backup.damaged) { (_, into) throws(StorageError) in
                try reader.read(into: into)
            } _: { (block, bytes, _) throws(StorageError) in
                guard let content = try files.take(block, of: file, in: bytes) else { return }
                guard body(content, file.description.cut.versions.level) else {
                    throw StorageError(.interrupted, "the reader has all that it needs")
                }
            }
        } catch { guard error.code == .interrupted else { throw error } }
    }

    /// Reads a whole backup and checks it. With a `place` it writes a copy meanwhile.
    public static func check(
        _ backup: BackupPlace, copyingTo place: BackupPlace? = nil, progress: Progress
    ) throws(StorageError) -> BackupDescription {
        let reader = try BackupReader(backup)
        let (header, writer) = (
            try reader.header(), try place.map { (place) throws(StorageError) in try BackupWriter(place) }
        )
        let manifest = try copy(header, to: writer, damaged: backup.damaged, progress: progress) {
            (_, into) throws(StorageError) in
            try reader.read(into: into)
        }
        if header.hasFeeds {
            try BackupFeeds.copy(from: reader, to: writer, at: header.file.end) { () throws(StorageError) in
                try header.file.reportAll(to: progress)
            }
        }
        if let manifest { try BackupFiles(manifest, from: .backup(reader)).copy(to: writer, progress: progress) }
        try writer?.finish()
        try reader.checkEnd()
        return BackupDescription(header, manifest)
    }

    /// Copies the header and the snapshot. Returns its list of files, if it has one.
    private static func copy(
        _ header: BackupHeader, to writer: BackupWriter?, damaged: ((String) -> StorageError)? = nil,
        progress: Progress,
        read: (UInt64, UnsafeMutableRawBufferPointer) throws(StorageError) -> Int
    ) throws(StorageError) -> FileManifest? {
        var files = ManifestReader(level: header.file.description.cut.versions.level)
        try writer?.write(header)
        try header.file.forEachBlock(damaged: damaged, read: read) { (block, bytes, _) throws(StorageError) in
            try writer?.write(UnsafeRawBufferPointer(bytes), at: header.file.offset(block))
            _ = try files.take(block, of: header.file, in: bytes)
            try header.file.report(block, to: progress)
        }
        return files.manifest
    }

    /// Writes a state that lies in no snapshot yet.
    ///
    /// - Parameters:
    ///   - superblock: of the replica whose state it is.
    ///   - cut: what the state has executed.
    ///   - digest: of the state.
    ///   - directory: whose feeds' files follow the state, as far as they are undamaged.
    ///   - disk: has the state's files.
    ///   - piece: puts the next bytes of it into memory. Returns how many, and whether they were the last.
    package static func write(
        to path: String, of superblock: Superblock, slot: UInt64, cut: Cut, digest: UInt64? = nil,
        feedsOf directory: String? = nil, filesOn disk: (any StateDisk)? = nil,
        _ piece: (UnsafeMutableRawBufferPointer) throws(StorageError) -> (bytes: Int, isFinished: Bool)
    ) throws(StorageError) -> BackupDescription {
        let target = try BackupWriter(.file(path))
        let options = LogOptions()
        var writer = SnapshotFileWriter(blockBytes: options.snapshotBlockBytes)
        writer.start(
            file: 0,
            name: SnapshotName(origin: superblock.identity.replica, generation: superblock.generation, slot: slot),
            cut: cut)
        var (isFinished, files) = (false, ManifestReader(level: cut.versions.level))
        while !isFinished {
            let bytes: Int
            (bytes, isFinished) = try piece(writer.room!)
            writer.fill(bytes)
            if isFinished { writer.finish(digest: digest) }
            while case .block(_, let offset, let block) = writer.next(options) {
                try target.write(block, at: offset)
                _ = try files.take(
                    writer.begun - 1, of: writer.file, in: UnsafeMutableRawBufferPointer(mutating: block),
                    isWhole: isFinished)
                _ = writer.written(block: UInt32(truncatingIfNeeded: writer.begun - 1))
            }
        }
        var feeds: BackupFeeds?
        if let directory { feeds = try BackupFeeds(of: directory, owner: superblock.identity, through: slot) }
        try feeds?.write(to: target, at: writer.file.end, skipsDamage: true) {}
        if let manifest = files.manifest, let disk {
            try BackupFiles(manifest, from: .disk(disk)).copy(to: target) { _, _ in true }
        }
        let header = BackupHeader(writer.file, superblock, hasFeeds: feeds != nil)
        try target.write(header)
        try target.finish()
        return BackupDescription(header, files.manifest)
    }

    /// Refuses the name of a file that is there.
    public static func checkNew(_ path: String) throws(StorageError) {
        guard access(path, F_OK) != 0 else {
            throw StorageError(
                .io, Sentence("\(path) exists: name a new file, so that no earlier backup is lost", cause: .fileExists))
        }
    }

    /// Makes the data directory of a member of a new cluster that begins with the state of a backup. Nobody has voted in it, and its lanes are empty.
    ///
    /// - Parameters:
    ///   - path: absent or empty. Until the state is whole there, no replica starts in it.
    ///   - logDevice: a blank raw device for the log.
    ///   - checksum: that the backup must have; `nil`: the one with which the identity ends.
    ///   - whole: for a shard, the identity of the whole cluster.
    public static func restore(
        _ backup: BackupPlace, to path: String, identity: LogIdentity, geometry: LogGeometry, epoch: UInt32,
        partitions: Int, logDevice: String? = nil, checksum: UInt32? = nil, whole: LogIdentity? = nil,
        progress: Progress
    ) throws(StorageError) -> BackupDescription {
        let reader = try BackupReader(backup)
        let header = try reader.header()
        let (owner, source, had) = (header.owner, header.file, header.partitions)
        let advice =
            "write \"clusterID\": \"\(BackupDescription(header).drawClusterID())\" into its \(.clusterFile), the same at every member. Each run draws "
            + "another one, and any of them will do"
        // Members of both would take each other's votes.
        guard (owner.clusterLow, owner.clusterHigh) != (identity.clusterLow, identity.clusterHigh) else {
            throw StorageError(
                .foreign, "the new cluster has the clusterID of the one that \(backup) is from: \(advice)")
        }
        // So members that begin with different backups are strangers to each other, whatever else goes wrong.
        guard checksum ?? UInt32(truncatingIfNeeded: identity.clusterLow) == source.description.checksum else {
            throw StorageError(
                .foreign,
                "the new cluster's clusterID does not belong to \(backup), and a member could begin with another backup: \(advice)"
            )
        }
        guard had == partitions else {
            throw StorageError(
                .settings,
                "\(backup) has \(had) partitions, and the new \(.clusterFile) says \(partitions): set it to \(had)")
        }
        let existed = access(path, F_OK) == 0
        try DataDirectory.create(
            at: path, geometry: geometry, isRestoring: true, logDevice: logDevice.map { ($0, identity) })
        let manifest: FileManifest?
        do throws(StorageError) {
            manifest = try fill(
                path, from: reader, header, as: (whole ?? identity).slot(continuing: source.description),
                identity: identity, geometry: geometry, epoch: epoch, logDevice: logDevice,
                progress: progress)
        } catch {
            // The chunks before a damaged one are plaintext here, and nobody can use them. A missing pool needs another command.
            if backup.keys != nil || error.code == .settings {
                try? DataDirectory.abandonRestoring(path, keepsDirectory: existed)
            }
            throw error
        }
        try DataDirectory.finishRestoring(path)
        return BackupDescription(header, manifest)
    }

    /// Writes the snapshot, and then the superblock that names it. Returns its list of files, if it has one.
    private static func fill(
        _ path: String, from reader: BackupReader, _ header: BackupHeader, as slot: UInt64, identity: LogIdentity,
        geometry: LogGeometry,
        epoch: UInt32, logDevice: String?, progress: Progress
    ) throws(StorageError) -> FileManifest? {
        var device = RingDevice(
            try DataDirectory(at: path, geometry: geometry, logDevice: logDevice, isRestoring: true))
        // The same at every member: equal names mean equal bytes.
        let source = header.file
        var copy = source
        copy.name = SnapshotName(restoring: source.name, as: slot)
        (copy.description.file, copy.description.slot) = (0, slot)
        (copy.description.cut, copy.members) = (Cut(epoch: epoch), nil)
        copy.description.cut.timestamp = source.description.cut.timestamp
        copy.description.cut.versions = source.description.cut.versions
        copy.description.checksum = 0
        var files = ManifestReader(level: source.description.cut.versions.level)
        try source.forEachBlock(damaged: reader.place.damaged) { (_, into) throws(StorageError) in
            try reader.read(into: into)
        } _: { (block, bytes, contentBytes) throws(StorageError) in
            let sum = SnapshotBlock.seal(bytes.baseAddress!, copy.name, number: block, contentBytes: contentBytes)
            copy.description.checksum = SnapshotBlock.chain(copy.description.checksum, sum)
            try device.writeNow(.snapshot(0), at: source.offset(block), UnsafeRawBufferPointer(bytes))
            _ = try files.take(block, of: source, in: bytes)
            try source.report(block, to: progress)
        }
        if header.hasFeeds {
            try BackupFeeds.restore(from: reader, to: path, owner: identity) { () throws(StorageError) in
                try source.reportAll(to: progress)
            }
        }
        if let manifest = files.manifest {
            try BackupFiles(manifest, from: .backup(reader)).restore(to: StateFolder(in: path), progress: progress)
        }
        if reader.place.keys != nil { try reader.checkEnd() }
        try withPage { (page) throws(StorageError) in
            SnapshotHeader.encode(copy, identity, to: page.baseAddress!)
            try device.writeNow(.snapshot(0), at: 0, UnsafeRawBufferPointer(page))
        }
        try device.flushNow()
        try Log.format(
            &device, identity: identity, geometry: geometry, epoch: epoch, snapshot: copy.description,
            history: ClusterHistory(.empty))
        return files.manifest
    }

    static func withPage(
        _ body: (UnsafeMutableRawBufferPointer) throws(StorageError) -> Void
    ) throws(StorageError) {
        let page = UnsafeMutableRawBufferPointer.allocate(byteCount: Limits.pageBytes, alignment: Limits.pageBytes)
        defer { page.deallocate() }
        try body(page)
    }
}

extension BackupDescription {
    fileprivate init(_ header: BackupHeader, _ manifest: FileManifest? = nil) {
        let snapshot = header.file.description
        self.init(
            slot: snapshot.slot, lengthBytes: snapshot.lengthBytes, checksum: snapshot.checksum, owner: header.owner,
            timestamp: snapshot.cut.timestamp, digest: header.file.digest, partitions: header.partitions,
            versions: snapshot.cut.versions, fileBytes: manifest?.bytes)
    }
}

extension ManifestReader {
    /// Takes a block with its header.
    ///
    /// - Parameter isWhole: whether `file` has its last block already.
    fileprivate mutating func take(
        _ block: UInt64, of file: SnapshotFile, in pages: UnsafeMutableRawBufferPointer, isWhole: Bool = true
    )
        throws(StorageError) -> UnsafeRawBufferPointer?
    {
        let content = pages[SnapshotBlock.headerBytes...].prefix(file.contentBytes(block))
        return try take(UnsafeRawBufferPointer(rebasing: content), isLast: isWhole && block + 1 == file.blocks)
    }
}

extension SnapshotFile {
    /// The offset after its last block.
    fileprivate var end: UInt64 { Self.bytes(ofContent: description.lengthBytes, blockBytes: blockBytes) }

    fileprivate func reportAll(to progress: Backup.Progress) throws(StorageError) { try report(blocks, to: progress) }
    /// How much is there, with all blocks up to `block`.
    fileprivate func report(_ block: UInt64, to progress: Backup.Progress) throws(StorageError) {
        guard !progress(min(description.lengthBytes, (block + 1) * UInt64(blockBytes)), description.lengthBytes) else {
            return
        }
        throw StorageError(.interrupted, "it was interrupted before the backup was whole")
    }
}

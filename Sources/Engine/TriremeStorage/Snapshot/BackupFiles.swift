// The files of a state on disk in a backup: at its end, or in a pool that several backups share (docs/internals/disk-format.md#state-files).
import Glibc
import TriremeCore

/// Each block is checked against the manifest on its way. An encrypted backup authenticates the manifest, and each file of its pool.
struct BackupFiles {
    enum Source {
        case disk(any StateDisk)
        /// It has been read up to the end of its feeds.
        case backup(BackupReader)
    }
    /// Gets a block and its bytes.
    private typealias Sink = (FileManifest.Block, UnsafeRawBufferPointer) throws(StorageError) -> Void

    /// The first bytes after the feeds say where the files are.
    private static let marks: (inline: [UInt8], pooled: [UInt8]) = (Array("TRMFHERE".utf8), Array("TRMFPOOL".utf8))

    private let manifest: FileManifest
    private let source: Source
    /// Set where the source is a backup with a pool.
    private let sourcePool: String?
    private let memory: BlockMemory

    init(_ manifest: FileManifest, from source: Source) throws(StorageError) {
        (self.manifest, self.source, memory) = (manifest, source, BlockMemory(bytes: manifest.blockBytes))
        guard case .backup(let reader) = source, case let mark = try reader.read(count: Self.marks.inline.count),
            mark != Self.marks.inline
        else {
            sourcePool = nil
            return
        }
        guard mark == Self.marks.pooled else { throw reader.place.damaged("it does not say where its files are") }
        guard let pool = reader.place.pool else {
            throw StorageError(
                .settings,
                "\(reader.place) keeps its files in a pool: name the folder that it was written with as its pool")
        }
        sourcePool = pool
    }

    /// Appends the files to a backup, or adds those to its pool that are missing there. Without a writer it only checks them.
    func copy(to writer: BackupWriter?, progress: Backup.Progress) throws(StorageError) {
        let pool = writer?.place.pool
        try writer?.append(pool == nil ? Self.marks.inline : Self.marks.pooled)
        if let pool, access(pool, F_OK) != 0 {
            try DirectoryEntries.makeDirectories(pool)
            try DirectoryEntries.sync("\(pool)/..")
        }
        var done: UInt64 = 0
        for file in manifest.files {
            var target = writer
            if let pool, let writer { target = try Self.beginPooled(file, in: pool, keys: writer.place.keys) }
            if pool != nil, target == nil, case .disk = source {
                done += file.length
                continue
            }
            try read(file, &done, progress) { (_, bytes) throws(StorageError) in try target?.append(bytes) }
            // Another backup may have added the same file meanwhile.
            do { if pool != nil { try target?.finish() } } catch {
                guard error.sentence.cause == .fileExists else { throw error }
            }
        }
        // A backup that was killed may have left a file whose name is not durable.
        if let pool { try DirectoryEntries.sync(pool) }
    }

    /// Makes the files of a new data directory.
    func restore(to disk: any StateDisk, progress: Backup.Progress) throws(StorageError) {
        for folder in ["", StateFolder.filesName] { try disk.makeFolder(folder) }
        var done: UInt64 = 0
        for file in manifest.files {
            try disk.write(disk.name(of: file), at: 0, memory.first(0))
            try read(file, &done, progress) { (block, bytes) throws(StorageError) in
                try disk.write(disk.name(of: file), at: block.offset, bytes)
            }
            try disk.sync(disk.name(of: file))
        }
        for folder in [StateFolder.filesName, "", ".."] { try disk.sync(folder) }
    }

    // MARK: A pool

    /// Another secret gets other names, so no backup depends on a secret that its key file has dropped.
    private static func path(of file: FileManifest.File, in pool: String, fingerprint: String?) -> String {
        "\(pool)/\(file.storedName)" + (fingerprint.map { "-\($0)" } ?? "")
    }

    /// Returns `nil` where the pool has the file. One begins with its ID, so that nobody can exchange two encrypted ones.
    private static func beginPooled(_ file: FileManifest.File, in pool: String, keys: BackupKeys?) throws(StorageError)
        -> BackupWriter?
    {
        let path = path(of: file, in: pool, fingerprint: keys?.newest.fingerprint)
        if let bytes = try DirectoryEntries.size(of: path) {
            // A file gets its name only when it is whole, so a short one is damaged.
            guard bytes < UInt64(file.storedName.utf8.count) + file.length else { return nil }
            try DirectoryEntries.removeTree(path)
        }
        let writer: BackupWriter
        do { writer = try BackupWriter(keys.map { .encrypted(.file(path), $0) } ?? .file(path)) } catch {
            guard error.sentence.cause == .fileExists else { throw error }
            return nil
        }
        try writer.append(Array(file.storedName.utf8))
        return writer
    }

    private func openPooled(_ file: FileManifest.File, in pool: String, of backup: BackupReader) throws(StorageError)
        -> BackupReader
    {
        let path = Self.path(of: file, in: pool, fingerprint: backup.fingerprint)
        guard access(path, F_OK) == 0 || errno != ENOENT else {
            throw StorageError(
                .damaged, "\(backup.place) needs \(path), which is missing: name the pool that it was written with")
        }
        let reader = try BackupReader(backup.place.keys.map { .encrypted(.file(path), $0) } ?? .file(path))
        try reader.beginDecrypting()
        guard try reader.read(count: file.storedName.utf8.count).elementsEqual(file.storedName.utf8) else {
            throw reader.place.damaged("it holds another file than its name says")
        }
        return reader
    }

    // MARK: Reading

    private func read(_ file: FileManifest.File, _ done: inout UInt64, _ progress: Backup.Progress, into sink: Sink)
        throws(StorageError)
    {
        var pooled: BackupReader?
        if case .backup(let backup) = source, let sourcePool {
            pooled = try openPooled(file, in: sourcePool, of: backup)
        }
        for index in file.checksums.indices {
            let block = manifest.block(index, of: file)
            switch source {
            case .disk(let disk):
                do { try disk.read(block, into: memory.start) } catch {
                    guard error.code == .damaged else { throw error }
                    throw StorageError(
                        .io,
                        "\(error), so the backup would be damaged: back up another replica. To repair this one, create the empty file \(disk.path(of: StateFolder.damagedName)), and restart it while a quorum of the others runs"
                    )
                }
            case .backup(let backup):
                let (reader, bytes) = (
                    pooled ?? backup, UnsafeMutableRawBufferPointer(rebasing: memory.pages[..<block.bytes])
                )
                let isWhole = try reader.read(into: bytes) == block.bytes
                guard isWhole, block.matches(memory.start) else {
                    let what =
                        isWhole ? "its file \(file.name.debugDescription) does not match its checksum" : "it ends early"
                    guard pooled != nil else { throw reader.place.damaged(what) }
                    throw StorageError(
                        .damaged,
                        "\(reader.place) in the pool is damaged: \(what); delete it, and take a new backup of the same member"
                    )
                }
            }
            try sink(block, memory.first(block.bytes))
            done += UInt64(block.bytes)
            guard progress(done, manifest.bytes) else {
                throw StorageError(.interrupted, "it was interrupted before the backup was whole")
            }
        }
        try pooled?.checkEnd()
    }
}

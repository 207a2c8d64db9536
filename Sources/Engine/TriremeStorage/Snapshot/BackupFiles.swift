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

    /// Appends the files to a backup, or adds those to its pool that are missing or damaged there. Without a writer it only checks them.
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
            if let pool, let writer {
                target = try beginPooled(file, in: pool, keys: writer.place.keys, done: done, progress)
            }
            if pool != nil, target == nil, case .disk = source {
                done += file.length
                continue
            }
            try read(file, from: pooledSource(of: file), &done, progress) { (_, bytes) throws(StorageError) in
                try target?.append(bytes)
            }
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
            try read(file, from: pooledSource(of: file), &done, progress) { (block, bytes) throws(StorageError) in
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

    /// Returns `nil` where the pool has the file, and all of it matches the manifest.
    ///
    /// A damaged file stays until its replacement is whole and durable. An ID names one content, so the older backups get a sound file too.
    private func beginPooled(
        _ file: FileManifest.File, in pool: String, keys: BackupKeys?, done: UInt64, _ progress: Backup.Progress
    ) throws(StorageError) -> BackupWriter? {
        let path = Self.path(of: file, in: pool, fingerprint: keys?.newest.fingerprint)
        let place: BackupPlace = keys.map { .encrypted(.file(path), $0) } ?? .file(path)
        let exists = access(path, F_OK) == 0
        if exists, try isSound(file, in: BackupReader(place), done: done, progress) { return nil }
        let writer: BackupWriter
        do { writer = try BackupWriter(place, replaces: exists) } catch {
            guard error.sentence.cause == .fileExists else { throw error }
            return nil
        }
        try writer.append(Array(file.storedName.utf8))
        return writer
    }

    private func isSound(_ file: FileManifest.File, in reader: BackupReader, done: UInt64, _ progress: Backup.Progress)
        throws(StorageError) -> Bool
    {
        var done = done
        do {
            try Self.readID(of: file, from: reader)
            try read(file, from: reader, &done, progress) { (_, _) throws(StorageError) in }
        } catch {
            // A newer release's file is not damaged. A read that fails may be a bad sector.
            guard error.code != .interrupted, error.code != .version else { throw error }
            return false
        }
        return true
    }

    /// `nil` unless the source is a backup with a pool.
    private func pooledSource(of file: FileManifest.File) throws(StorageError) -> BackupReader? {
        guard case .backup(let backup) = source, let sourcePool else { return nil }
        let path = Self.path(of: file, in: sourcePool, fingerprint: backup.fingerprint)
        guard access(path, F_OK) == 0 || errno != ENOENT else {
            throw StorageError(
                .damaged, "\(backup.place) needs \(path), which is missing: name the pool that it was written with")
        }
        let reader = try BackupReader(backup.place.keys.map { .encrypted(.file(path), $0) } ?? .file(path))
        try Self.readID(of: file, from: reader)
        return reader
    }

    /// A file begins with its ID, so that nobody can exchange two encrypted ones.
    private static func readID(of file: FileManifest.File, from reader: BackupReader) throws(StorageError) {
        try reader.beginDecrypting()
        guard try reader.read(count: file.storedName.utf8.count).elementsEqual(file.storedName.utf8) else {
            throw reader.place.damaged("it holds another file than its name says")
        }
    }

    // MARK: Reading

    /// - Parameter pooled: the file in a pool; `nil` reads the source itself.
    private func read(
        _ file: FileManifest.File, from pooled: BackupReader?, _ done: inout UInt64, _ progress: Backup.Progress,
        into sink: Sink
    ) throws(StorageError) {
        for index in file.checksums.indices {
            let block = manifest.block(index, of: file)
            switch pooled.map(Source.backup) ?? source {
            case .disk(let disk):
                do { try disk.read(block, into: memory.start) } catch {
                    guard error.code == .damaged else { throw error }
                    throw StorageError(
                        .io,
                        "\(error), so the backup would be damaged: back up another replica. To repair this one, create the empty file \(disk.path(of: StateFolder.damagedName)), and restart it while a quorum of the others runs"
                    )
                }
            case .backup(let reader):
                let bytes = UnsafeMutableRawBufferPointer(rebasing: memory.pages[..<block.bytes])
                let isWhole = try reader.read(into: bytes) == block.bytes
                guard isWhole, block.matches(memory.start) else {
                    let what =
                        isWhole ? "its file \(file.name.debugDescription) does not match its checksum" : "it ends early"
                    guard pooled != nil else { throw reader.place.damaged(what) }
                    throw StorageError(
                        .damaged,
                        "\(reader.place) in the pool is damaged: \(what); back up the same member into this pool, which repairs the file if the member still has it"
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

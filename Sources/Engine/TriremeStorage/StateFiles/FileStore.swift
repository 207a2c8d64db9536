// Keeps the files of a replica's snapshots, and makes the folders that its state machine uses (PROTOCOL §8, state files).
import CTrireme
import Synchronization
import TriremeCore

/// One thread at a time. It holds one link to each file, under that file's ID. So a snapshot that shares a file with the last one costs nothing
/// for it, and a file stays although the database deletes its own link.
package final class FileStore: @unchecked Sendable {
    /// What the state machine does with a partition's folders.
    package typealias Open = (_ partition: Int, _ work: String, _ saved: String?) throws -> Void
    package typealias Save = (_ partition: Int, _ folder: String) throws -> Void

    /// The disk may have lost bytes of the state machine's own folder. A second attempt could succeed and save the loss, so the replica ends ◆.
    package struct Loss: Error { package let cause: StorageError }

    /// With a member's number: files of that donor are here, and no snapshot names them yet.
    private static var donorPrefix: String { "donor-" }
    /// What stays free on the disk beside a fetched snapshot.
    private static var spareBytes: UInt64 { 16 << 20 }
    /// A fetched file is flushed after so many blocks, since a long flush would stall the log's writes.
    private static var blocksPerFlush: Int { 8 }

    package let disk: any StateDisk
    package let blockBytes: Int
    private let memory: BlockMemory
    private let isEnding: Atomic<Bool> = Atomic(false)

    /// By slot: the snapshots whose files stay, and those whose files stay while a backup pins them.
    private var kept: [(slot: UInt64, manifest: FileManifest)] = []
    private var retired: [(slot: UInt64, manifest: FileManifest)] = []
    /// Of the snapshot that was saved or opened last. The superblock may come to name it.
    private var coming: FileManifest?
    /// The names of an unfinished fetch's files. They outlast this replica's own snapshots.
    private var fetched: Set<String> = []
    /// The files that are durable and believed to be whole, each with its status at that time.
    private var whole: [UInt128: (file: FileManifest.File, status: FileStatus)] = [:]

    package init(on disk: any StateDisk, blockBytes: Int) {
        (self.disk, self.blockBytes, memory) = (disk, blockBytes, BlockMemory(bytes: blockBytes))
    }

    private var filesName: String { StateFolder.filesName }

    /// Any thread. A long job gives up soon, and nothing is removed any more: somebody may have put another directory at this path.
    package func interrupt() { isEnding.store(true, ordering: .relaxed) }
    private func checkGoesOn() throws(StorageError) {
        if isEnding.load(ordering: .relaxed) { throw StorageError(.interrupted, "the replica has ended") }
    }

    // MARK: A start

    /// Discards the state machine's folders, so that no command executes twice ◆. The directory is locked.
    ///
    /// - Returns: whether the files are marked as damaged, and the donor of an unfinished fetch.
    package func start() throws(StorageError) -> (isDamaged: Bool, donor: Int?) {
        try disk.makeFolder("")
        let names = try disk.names(in: "")
        let donor = names.first { $0.hasPrefix(Self.donorPrefix) }
        for name in names where ![filesName, StateFolder.damagedName, donor].contains(name) { try disk.remove(name) }
        try disk.makeFolder(filesName)
        if donor != nil { fetched = Set(try disk.names(in: filesName)) }
        for folder in ["", ".."] { try disk.sync(folder) }
        try disk.write("probe", at: 0, memory.first(0))
        do { try disk.link("probe", as: "probe-link") } catch {
            guard error.code != .full else { throw error }
            throw StorageError(
                .unsupported,
                "a state machine with files needs hard links, and \(error): put the data directory on a file system such as ext4 or XFS"
            )
        }
        for name in ["probe", "probe-link"] { try disk.remove(name) }
        return (names.contains(StateFolder.damagedName), donor.flatMap { Int($0.dropFirst(Self.donorPrefix.count)) })
    }

    /// Has each partition open a snapshot's files. Of those that it links, this checks only the lengths, since reading them would cost the whole state.
    package func open(_ manifest: FileManifest?, partitions: Int, _ body: Open) throws {
        (coming, whole) = (manifest, [:])
        var found = whole
        // Each opening has its own folder. A database that is still open in a former one can then do no harm.
        let work = "work-" + String(disk.drawID() >> 80, radix: 16)
        try makeFolders(work, partitions)
        try makeFolders("saved", partitions)
        for file in manifest?.files ?? [] {
            guard file.partition < partitions else {
                throw StorageError(
                    .settings, "the snapshot has files of partition \(file.partition): set partitions as it was")
            }
            guard let status = try disk.status(of: disk.name(of: file)) else {
                throw disk.damage(of: file, "is absent")
            }
            guard status.isRegular, status.length == file.length else {
                throw disk.damage(of: file, "has \(status.length) bytes, and should have \(file.length)")
            }
            try disk.link(disk.name(of: file), as: "saved/\(file.partition)/\(file.name)")
            found[file.id] = (file, status)
        }
        let opening = Result {
            for partition in 0..<partitions {
                let isSaved = found.values.contains { $0.file.partition == partition }
                try body(
                    partition, disk.path(of: "\(work)/\(partition)"),
                    isSaved ? disk.path(of: "saved/\(partition)") : nil)
            }
        }
        // Damage may be why the state machine has failed, and a fetch heals that.
        if let manifest { try checkCopied(manifest, statuses: found.mapValues(\.status), into: work, partitions) }
        try opening.get()
        whole = found
        try checkGoesOn()
        for name in try disk.names(in: "") where name == "saved" || name.hasPrefix("work-") && name != work {
            try disk.remove(name)
        }
    }

    /// Reads each file that the state machine has not linked ◆. The next snapshot would give a damaged copy new checksums, and nobody would ever know.
    private func checkCopied(
        _ manifest: FileManifest, statuses: [UInt128: FileStatus], into work: String, _ partitions: Int
    ) throws(StorageError) {
        var linked: Set<UInt64> = []
        for partition in 0..<partitions {
            for name in try disk.names(in: "\(work)/\(partition)") {
                if let status = try disk.status(of: "\(work)/\(partition)/\(name)") { linked.insert(status.inode) }
            }
        }
        let memory = BlockMemory(bytes: manifest.blockBytes)
        for file in manifest.files where statuses[file.id].map({ linked.contains($0.inode) }) != true {
            for index in file.checksums.indices {
                try checkGoesOn()
                try disk.read(manifest.block(index, of: file), into: memory.start)
            }
        }
    }

    private func makeFolders(_ name: String, _ partitions: Int) throws(StorageError) {
        try disk.remove(name)
        try disk.makeFolder(name)
        for partition in 0..<partitions { try disk.makeFolder("\(name)/\(partition)") }
    }

    // MARK: An own snapshot

    /// Has each partition save its files. They are durable when this returns ◆.
    ///
    /// - Returns: `nil` where there are none.
    /// - Throws: `damaged` where a file of the last snapshot has changed, a ``Loss``, or an error that a later attempt may not meet.
    package func save(partitions: Int, _ body: Save) throws -> FileManifest? {
        coming = nil
        // A folder that stays is removed before the next snapshot.
        defer { if !isEnding.load(ordering: .relaxed) { try? disk.remove("saving") } }
        do {
            try sweep()
            try makeFolders("saving", partitions)
            for partition in 0..<partitions { try body(partition, disk.path(of: "saving/\(partition)")) }
            try checkGoesOn()
            let files = try takeSaved(partitions)
            do throws(StorageError) { try disk.sync(filesName) } catch { throw Loss(cause: error) }
            coming = files.isEmpty ? nil : FileManifest(blockBytes: blockBytes, files: files)
            return coming
        } catch {
            _ = try? sweep()
            throw error
        }
    }

    private func takeSaved(_ partitions: Int) throws -> [FileManifest.File] {
        var known: [UInt64: FileManifest.File] = [:]
        for (file, status) in whole.values.sorted(by: { $0.file.id < $1.file.id }) {
            guard try disk.status(of: disk.name(of: file)) == status else {
                throw disk.damage(
                    of: file,
                    "has changed or vanished since a snapshot took it; let no other program touch that folder, and have the state machine copy each file that it changes"
                )
            }
            known[status.inode] = file
        }
        var files: [(file: FileManifest.File, modifiedAt: Int)] = []
        for partition in 0..<partitions {
            for name in try disk.names(in: "saving/\(partition)") {
                let path = "saving/\(partition)/\(name)"
                guard let status = try disk.status(of: path), status.isRegular else {
                    throw StorageError(
                        .stateMachine,
                        "\(path.debugDescription) is no regular file with a name in UTF-8: save no subfolders and no symbolic links"
                    )
                }
                var file = if let file = known.removeValue(forKey: status.inode) { file } else { try add(path, status) }
                (file.partition, file.name) = (partition, name)
                whole[file.id] = (file, status)
                files.append((file, status.modifiedAt))
            }
        }
        return files.sorted { $0.modifiedAt < $1.modifiedAt }.map(\.file)
    }

    /// Gives a new file its checksums and its ID.
    private func add(_ name: String, _ status: FileStatus) throws -> FileManifest.File {
        var file = FileManifest.File(id: disk.drawID(), partition: 0, name: "", length: 0, checksums: [])
        do throws(StorageError) {
            while file.length < status.length {
                try checkGoesOn()
                let count = try disk.read(name, at: file.length, into: memory.pages, bypassesCache: false)
                file.checksums.append(trm_crc32c(0, memory.start, count))
                file.length += UInt64(count)
                if count < blockBytes { break }
            }
        } catch {
            guard error.code == .damaged else { throw error }
            throw Loss(cause: error)
        }
        do throws(StorageError) { try disk.sync(name) } catch { throw Loss(cause: error) }
        guard file.length == status.length, try disk.status(of: name) == status else {
            throw StorageError(
                .stateMachine, "\(name.debugDescription) has changed after it was saved: copy a file that changes")
        }
        try disk.link(name, as: disk.name(of: file))
        return file
    }

    // MARK: Another member's snapshot

    /// Finds out what is here already, and removes the files that an earlier attempt needed and this one does not.
    ///
    /// - Returns: how many blocks of each file are here.
    package func beginFetch(_ manifest: FileManifest, donor: Int) throws(StorageError) -> [Int] {
        fetched = Set(manifest.files.map(\.storedName))
        try sweep()
        try note(donor: donor)
        var (held, missingBytes) = ([Int](), UInt64(0))
        for file in manifest.files {
            held.append(try countBlocks(of: file, in: manifest))
            missingBytes += file.length - min(file.length, UInt64(held[held.count - 1] * blockBytes))
        }
        let free = disk.freeBytes
        guard missingBytes == 0 || free >= missingBytes + Self.spareBytes else {
            throw StorageError(
                .full,
                "\(disk.path(of: "")): another member's files need \((missingBytes + Self.spareBytes) >> 20) MiB more, and \(free >> 20) MiB are free on this disk: free some"
            )
        }
        return held
    }

    /// Only the checksums tell how much of a file an earlier process has left, or whether it is the damaged one ◆.
    private func countBlocks(of file: FileManifest.File, in manifest: FileManifest) throws(StorageError) -> Int {
        let status = try disk.status(of: disk.name(of: file))
        if let known = whole[file.id], known.status == status, known.file.length == file.length,
            known.file.checksums == file.checksums
        {
            return file.checksums.count
        }
        whole[file.id] = nil
        var count = 0
        while status?.isRegular == true, count < file.checksums.count {
            try checkGoesOn()
            do { try disk.read(manifest.block(count, of: file), into: memory.start) } catch {
                guard error.code == .damaged else { throw error }
                break
            }
            count += 1
        }
        // A further byte may follow a last block of whole pages.
        if count == file.checksums.count, status?.length != file.length { count = max(0, count - 1) }
        // The state machine may still read a file of the last snapshot, so a new one takes the place of a damaged one.
        if count < file.checksums.count, kept.contains(where: { $0.manifest.files.contains { $0.id == file.id } }) {
            count = 0
        }
        if count == 0 { try disk.remove(disk.name(of: file)) }
        if file.length == 0 { try disk.write(disk.name(of: file), at: 0, memory.first(0)) }
        if count == file.checksums.count { try flush(file, isWhole: true) }
        return count
    }

    /// Adds a block that follows those which are here. The caller has checked it.
    package func write(_ block: FileManifest.Block, _ bytes: UnsafeRawBufferPointer) throws(StorageError) {
        let name = disk.name(of: block.file)
        // After a failed write, the next block would leave a hole.
        guard try disk.status(of: name)?.length ?? 0 >= block.offset else {
            throw StorageError(.interrupted, "\(disk.path(of: name)) lacks an earlier block")
        }
        try disk.write(name, at: block.offset, bytes)
        if block.isLast || (block.index + 1) % Self.blocksPerFlush == 0 { try flush(block.file, isWhole: block.isLast) }
    }

    private func flush(_ file: FileManifest.File, isWhole: Bool) throws(StorageError) {
        let name = disk.name(of: file)
        do { try disk.sync(name) } catch {
            // After a failed flush, reads may show bytes that the disk lacks.
            try? disk.remove(name)
            throw error
        }
        if isWhole { whole[file.id] = try disk.status(of: name).map { (file, $0) } }
    }

    /// All files are durable when this returns ◆.
    package func endFetch(_ manifest: FileManifest) throws(StorageError) {
        if let file = manifest.files.first(where: { whole[$0.id] == nil }) {
            throw StorageError(.interrupted, "\(disk.path(of: disk.name(of: file))) is not whole")
        }
        try disk.sync(filesName)
    }

    /// `nil`: no fetch is unfinished. A crash may lose the note, which only costs a longer transfer.
    package func note(donor: Int?) throws(StorageError) {
        if donor == nil { fetched = [] }
        let wanted = donor.map { "\(Self.donorPrefix)\($0)" }
        let names = try disk.names(in: "").filter { $0.hasPrefix(Self.donorPrefix) }
        for name in names where name != wanted { try disk.remove(name) }
        guard let wanted, !names.contains(wanted) else { return }
        try disk.write(wanted, at: 0, memory.first(0))
        try disk.sync("")
    }

    // MARK: What stays

    /// Says which snapshots are still needed. The one that the superblock names is among them ◆.
    package func keep(_ snapshots: [(slot: UInt64, manifest: FileManifest)]) {
        retired += kept.filter { former in !snapshots.contains { $0 == former } }
        kept = snapshots
    }

    /// Removes all other files. Returns whether a backup still pins some.
    @discardableResult package func sweep() throws(StorageError) -> Bool {
        try checkGoesOn()
        retired.removeAll { !disk.isPinned(slot: $0.slot) }
        let needed = ((kept + retired).map(\.manifest) + (coming.map { [$0] } ?? [])).flatMap(\.files)
        let names = fetched.union(needed.map(\.storedName))
        whole = whole.filter { names.contains($0.value.file.storedName) }
        for name in try disk.names(in: filesName) where !names.contains(name) {
            try disk.remove("\(filesName)/\(name)")
        }
        return !retired.isEmpty
    }

    /// While the mark is there, no start opens the files, and a fetch reads each one that it wants to keep.
    package func mark(isDamaged: Bool) throws(StorageError) {
        if isDamaged {
            whole = [:]
            try disk.write(StateFolder.damagedName, at: 0, memory.first(0))
        } else {
            try disk.remove(StateFolder.damagedName)
        }
        try disk.sync("")
    }
}

// The newest snapshot of a data directory, for a tool that reads it beside a running replica.

/// The replica keeps the snapshot's files as long as this lives, so that later snapshots cannot overtake a slow copy.
struct PinnedSnapshot {
    let superblock: Superblock
    let folder: StateFolder
    private let pin: StateFolder.Pin?

    init(of device: inout ReadOnlyDirectory, at directory: String) throws(StorageError) {
        folder = StateFolder(in: directory)
        var (found, pin): (Superblock, StateFolder.Pin?) = (try device.readSuperblock().newest, nil)
        // The replica looks for the pin only after its superblock names another snapshot.
        while let snapshot = found.snapshot {
            pin = folder.pin(slot: snapshot.slot)
            found = try device.readSuperblock().newest
            if found.snapshot == snapshot { break }
        }
        (superblock, self.pin) = (found, pin)
    }
}

extension StateFolder {
    /// Refuses files that the replica or its state machine has found damaged.
    func checkIsUnmarked() throws(StorageError) {
        guard try status(of: Self.damagedName) != nil else { return }
        throw StorageError(
            .io,
            "\(path(of: Self.damagedName)) says that the state's files are damaged: take another member's, or stop this one and delete that file to take them all the same"
        )
    }

    /// Reads the files of a data directory's snapshot. Returns one sentence for each damaged one.
    package static func damage(in directory: String) throws(StorageError) -> [String] {
        var device = try ReadOnlyDirectory(at: directory)
        let pinned = try PinnedSnapshot(of: &device, at: directory)
        defer { extendLifetime(pinned) }
        guard let snapshot = pinned.superblock.snapshot,
            let file = try? device.snapshotFile(snapshot, identity: pinned.superblock.identity)
        else { return [] }
        var (reader, found) = (ManifestReader(level: file.description.cut.versions.level), [String]())
        // The check of the log reports a damaged payload.
        try? device.readSnapshot(file) { (piece, isLast) throws(StorageError) in
            guard try reader.take(piece, isLast: isLast) == nil else {
                throw StorageError(.interrupted, "no manifest follows")
            }
        }
        guard let manifest = reader.manifest else { return [] }
        do { try pinned.folder.checkIsUnmarked() } catch { found.append(error.message) }
        return found + (try pinned.folder.damage(of: manifest).map(\.message))
    }
}

extension StateDisk {
    /// Reads every block. Returns one error for each damaged file.
    package func damage(of manifest: FileManifest) throws(StorageError) -> [StorageError] {
        let memory = BlockMemory(bytes: manifest.blockBytes)
        var found: [StorageError] = []
        for file in manifest.files {
            do throws(StorageError) {
                for index in file.checksums.indices { try read(manifest.block(index, of: file), into: memory.start) }
            } catch {
                guard error.code == .damaged else { throw error }
                found.append(error)
            }
        }
        return found
    }
}

// A state of the cluster in a file, and new clusters that begin with one.
import Logging
import Synchronization
import TriremeRuntime
import TriremeStorage

/// What a backup holds.
public struct BackupSummary: Sendable, Equatable {
    /// The cluster that it is from.
    public let clusterID: ClusterID
    public let slot: UInt64
    /// The agreed time at that slot, in microseconds since 1970.
    public let timestamp: UInt64
    /// The state machine's digest; `nil` in a backup from below level 7.
    public let digest: UInt64?
}

extension Replica {
    /// Writes the state to a new file, while the cluster works. It holds every command that any replica had acknowledged when this was called.
    ///
    /// The file appears when it is whole and durable. ``restore(_:id:dataDirectory:from:)`` founds a new cluster with it.
    ///
    /// - Parameter allowStale: take what this replica has executed, without asking the others.
    /// - Throws: ``TriremeError`` with one sentence: `unavailable` where no quorum confirms that the state is current, `storage` or `diskFull` where
    ///   the file cannot be written, `stopped` where the replica ends or the task is cancelled.
    public func backup(to path: String, allowStale: Bool = false) async throws(TriremeError) {
        try host.checkBackupSource()
        do { try Backup.checkNew(path) } catch { throw TriremeError(RuntimeError(error)) }
        if !allowStale {
            let barrier = host.beginBarrier()
            while try !host.hasPassed(barrier) { try await pause() }
        }
        var image: MemorySnapshot?
        if isDurable {
            let request = host.askForSnapshot()
            while try !host.hasSnapshot(request) { try await pause() }
        } else {
            let errand = try host.beginImage()
            while try !host.hasImage(errand) { try await pause() }
            image = errand.image
        }
        let cancellation = Cancellation()
        let result = await withTaskCancellationHandler {
            await awayFromTasks { [image, dataDirectory] in
                Result { () throws(StorageError) in
                    let goesOn: Backup.Progress = { _, _ in !cancellation.isSet.load(ordering: .relaxed) }
                    guard let image else {
                        return try Backup.writeNewest(of: dataDirectory, to: .file(path), progress: goesOn)
                    }
                    return try Backup.write(image, to: .file(path), progress: goesOn)
                }
            }
        } onCancel: {
            cancellation.isSet.store(true, ordering: .relaxed)
        }
        do { _ = try result.get() } catch { throw TriremeError(RuntimeError(error)) }
    }
    private final class Cancellation: Sendable { let isSet = Atomic(false) }

    private func pause() async throws(TriremeError) {
        guard !hasEnded else { throw TriremeError(.stopped, "the replica has ended; no backup was written") }
        do { try await Task.sleep(for: .milliseconds(10)) } catch {
            throw TriremeError(.stopped, "the backup was cancelled; no file was written", cause: error)
        }
    }

    /// Reads a whole backup, and checks its checksums.
    ///
    /// - Throws: `damagedLog` where it is damaged, `storage` where it cannot be read.
    public static func verifyBackup(at path: String) async throws(TriremeError) -> BackupSummary {
        let result = await awayFromTasks {
            Result { () throws(StorageError) in try Backup.check(.file(path)) { _, _ in true } }
        }
        do {
            let found = try result.get()
            return BackupSummary(
                clusterID: ClusterID(found.owner.cluster)!, slot: found.slot, timestamp: found.timestamp,
                digest: found.digest)
        } catch {
            throw TriremeError(RuntimeError(error))
        }
    }

    /// Makes the data directory of a member of a new cluster, which begins with the state of a backup. Call it for every member, with the same file, before
    /// any of them starts; then start them without `format`.
    ///
    /// - Parameters:
    ///   - configuration: of the new cluster: with as many `partitions` as the old one had, and a `clusterID` that ends in the backup's checksum. The
    ///     error of one that does not names one.
    ///   - dataDirectory: absent or empty.
    public static func restore(
        _ configuration: Configuration, id: Int, dataDirectory: String, from path: String
    ) async throws(TriremeError) {
        let result = await awayFromTasks {
            Result { () throws(TriremeError) in
                try ReplicaHost.restore(configuration, replica: id, dataDirectory: dataDirectory, from: .file(path))
            }
        }
        _ = try result.get()
    }
}

extension Backup {
    /// A running replica may take the next snapshot while this one is copied: then the newer one is.
    package static func writeNewest(
        of directory: String, to place: BackupPlace, progress: Progress
    ) throws(StorageError) -> BackupDescription {
        for _ in 0..<4 {
            do throws(StorageError) {
                return try write(from: directory, to: place, progress: progress)
            } catch {
                guard error.code == .damaged else { throw error }
                // What has gone into a stream cannot be taken back.
                if case .stream = place { break }
            }
        }
        throw StorageError(
            .io,
            "\(place): the replica replaced its snapshot before it was copied, or its disk has lost some of it: write to a faster disk, "
                + "or ask another replica")
    }
}

extension ReplicaHost {
    package func beginBarrier() -> BarrierErrand {
        let errand = BarrierErrand()
        reactor.begin(errand)
        return errand
    }
    package func hasPassed(_ barrier: BarrierErrand) throws(TriremeError) -> Bool {
        guard let outcome = barrier.outcome else { return false }
        guard outcome != .passed else { return true }
        let found =
            outcome == .behind
            ? "this replica does not get as far as other members have voted"
            : "too few members confirm that this replica's state is current"
        throw TriremeError(
            .unavailable,
            "\(found), so a backup could lack acknowledged commands: ask another replica, or take what is here with --allow-stale"
        )
    }
    package func hasSnapshot(_ request: UInt64) throws(TriremeError) -> Bool {
        let report = board.report
        guard report.snapshotRequest >= request || !report.isSnapshotRefused else {
            throw TriremeError(.diskFull, "the replica's disk has no room for a snapshot; free some, and try again")
        }
        return report.snapshotRequest >= request
    }
    package func hasImage(_ errand: ImageErrand) throws(TriremeError) -> Bool {
        guard errand.image == nil, errand.isGivenUp else { return errand.image != nil }
        throw TriremeError(
            .unavailable,
            "this replica waits for a snapshot or a batch, and has no whole state meanwhile: ask another one")
    }
    package func beginImage() throws(TriremeError) -> ImageErrand {
        guard board.report.executedSlot > 0 else {
            throw TriremeError(.unavailable, "this replica has executed nothing since it started: ask another one")
        }
        let errand = ImageErrand()
        reactor.begin(errand)
        return errand
    }

    package static func restore(
        _ configuration: Configuration, replica: Int, dataDirectory: String, from place: BackupPlace,
        progress: Backup.Progress = { _, _ in true }
    ) throws(TriremeError) -> BackupDescription {
        guard configuration.durability == .disk else {
            throw TriremeError(
                .invalidConfiguration,
                "durability is \"memory\", and a backup is restored to a disk: set it to \"disk\" in the new cluster's file"
            )
        }
        let options = try ReactorOptions(
            configuration, replica: replica, dataDirectory: dataDirectory, format: true, countersPath: nil,
            newestVersion: 1, replicasHere: nil, logger: Logger(label: "trireme"))
        do {
            return try Backup.restore(
                place, to: dataDirectory, identity: options.identity, geometry: options.geometry,
                epoch: options.engine.core.epoch, partitions: configuration.partitions, progress: progress)
        } catch {
            throw TriremeError(RuntimeError(error))
        }
    }
}

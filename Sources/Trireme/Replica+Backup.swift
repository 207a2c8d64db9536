// A state of the cluster in a file, and new clusters that begin with one.
import Logging
import TriremeRuntime
import TriremeStorage

extension Replica {
    /// Writes the present state to a new file, while the cluster works. It holds everything that this replica has executed when this is called.
    ///
    /// The file appears when it is whole and durable. ``restore(_:id:dataDirectory:from:)`` founds a new cluster with it.
    ///
    /// - Throws: ``TriremeError`` with one sentence: `invalidConfiguration` for a replica in memory, `storage` or `diskFull` where the file cannot be
    ///   written, `stopped` where the replica ends or the task is cancelled.
    public func backup(to path: String) async throws(TriremeError) {
        guard isDurable else {
            throw TriremeError(
                .invalidConfiguration,
                "a replica with durability \"memory\" writes no snapshots, so it has nothing to copy")
        }
        try host.checkBackupSource()
        let request = askForSnapshot()
        while board.report.snapshotRequest < request {
            guard !board.report.isSnapshotRefused else {
                throw TriremeError(.diskFull, "the replica's disk has no room for a snapshot; free some, and try again")
            }
            guard !hasEnded else { throw TriremeError(.stopped, "the replica has ended; no backup was written") }
            do { try await Task.sleep(for: .milliseconds(10)) } catch {
                throw TriremeError(.stopped, "the backup was cancelled; no file was written", cause: error)
            }
        }
        let directory = dataDirectory
        let result = await awayFromTasks {
            Result { () throws(StorageError) in try Backup.writeNewest(of: directory, to: path) }
        }
        do { _ = try result.get() } catch { throw TriremeError(RuntimeError(error)) }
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
                try ReplicaHost.restore(configuration, replica: id, dataDirectory: dataDirectory, from: path)
            }
        }
        _ = try result.get()
    }
}

extension Backup {
    /// A running replica may take the next snapshot while this one is copied: then the newer one is.
    package static func writeNewest(
        of directory: String, to path: String, progress: (UInt64, UInt64) -> Void = { _, _ in }
    ) throws(StorageError) -> BackupDescription {
        for _ in 0..<4 {
            do throws(StorageError) {
                return try write(from: directory, to: path, progress: progress)
            } catch {
                guard error.code == .damaged else { throw error }
            }
        }
        throw StorageError(
            .io,
            "\(path): the replica replaced its snapshot each time before it was copied, or its disk has lost some of it: write to a faster disk, "
                + "or ask another replica")
    }
}

extension ReplicaHost {
    package static func restore(
        _ configuration: Configuration, replica: Int, dataDirectory: String, from path: String,
        progress: (UInt64, UInt64) -> Void = { _, _ in }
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
                path, to: dataDirectory, identity: options.identity, geometry: options.geometry,
                epoch: options.engine.core.epoch, partitions: configuration.partitions, progress: progress)
        } catch {
            throw TriremeError(RuntimeError(error))
        }
    }
}

// A state of the cluster in a file, and new clusters that begin with one.
import Logging
import TriremeCore
import TriremeRuntime
import TriremeStorage

/// What a backup holds.
public struct BackupSummary: Sendable, Equatable {
    /// The cluster that it is from.
    public let clusterID: ClusterID
    /// The backup has the state after this slot.
    public let slot: UInt64
    /// The agreed time at that slot, in microseconds since 1970.
    public let timestamp: UInt64
    /// The state machine's digest; `nil` in a backup from below level 7.
    public let digest: UInt64?
    private let checksum: UInt32

    package init(_ backup: BackupDescription) {
        clusterID = ClusterID(backup.owner.cluster)!
        (slot, timestamp, digest, checksum) = (backup.slot, backup.timestamp, backup.digest, backup.checksum)
    }

    /// Draws an identity for a new cluster that begins with this backup. Each call draws another one: give all members the same.
    public func drawClusterID() -> ClusterID { ClusterID(LogIdentity.drawCluster(backupChecksum: checksum))! }
}

/// A backup that was just written.
public struct WrittenBackup: Sendable, Equatable {
    /// What the file holds.
    public let summary: BackupSummary
    /// The ``Configuration/clusterID`` that ``Replica/restore(_:id:dataDirectory:from:)`` wants with this file.
    public let newClusterID: ClusterID
    /// Why the file may have a wrong state, if the members' states differed when it was written.
    public let dispute: String?
    /// The file has the state after this slot.
    public var slot: UInt64 { summary.slot }
}

extension Replica {
    /// Writes the state to a new file, while the cluster works. It holds every command that any replica had acknowledged when this was called.
    ///
    /// The file appears when it is whole and durable. ``restore(_:id:dataDirectory:from:)`` founds a new cluster with it.
    ///
    /// - Parameter allowStale: take what this replica has executed, without asking the others, and even if a majority has outvoted its state.
    /// - Throws: ``TriremeError`` with one sentence: `unavailable` where no quorum confirms that the state is current, `storage` or `diskFull` where
    ///   the file cannot be written, `stateMachine` where its snapshot throws, `stopped` where the replica ends or the task is cancelled.
    @discardableResult
    public func backup(to path: String, allowStale: Bool = false) async throws(TriremeError) -> WrittenBackup {
        try await backup(to: path, allowStale: allowStale, keyFile: nil)
    }
    /// Writes an encrypted backup, as ``backup(to:allowStale:)`` writes a plain one. It needs the trait `Encryption`.
    ///
    /// - Parameter keyFile: the path of a file from `trireme keygen`. Its newest secret encrypts the backup. With `nil` the backup is plain.
    /// - Throws: also `invalidConfiguration` where the key file cannot be used.
    @discardableResult
    public func backup(
        to path: String, allowStale: Bool = false, keyFile: String?
    ) async throws(TriremeError) -> WrittenBackup {
        try await backup(to: path, allowStale: allowStale, keyFile: keyFile, pool: nil)
    }
    /// Writes a backup of a state with ``StateFiles``, and stores only the files that earlier backups of this member have not stored.
    ///
    /// - Parameter pool: a folder that those backups share. It is made if it is absent. With `nil` the backup holds all files itself.
    @discardableResult
    public func backup(
        to path: String, allowStale: Bool = false, keyFile: String? = nil, pool: String?
    ) async throws(TriremeError) -> WrittenBackup {
        let path = absolute(path)
        do {
            let place = try BackupPlace.file(path).encrypted(withKeyFile: keyFile).pooled(in: pool.map(absolute))
            let summary = BackupSummary(try await writeBackup(to: place, allowStale: allowStale))
            return WrittenBackup(summary: summary, newClusterID: summary.drawClusterID(), dispute: board.report.dispute)
        } catch {
            throw error.worded(.swift)
        }
    }

    /// Writes a snapshot of what this replica has executed, so that the next start has less to execute. Returns when it is durable.
    ///
    /// - Returns: the snapshot's slot.
    /// - Throws: `invalidConfiguration` for a replica in memory, `stateMachine` where its snapshot throws, `diskFull`, or `stopped` where the
    ///   replica ends or the task is cancelled.
    @discardableResult
    public func snapshot() async throws(TriremeError) -> UInt64 {
        guard isDurable else {
            throw TriremeError(
                .invalidConfiguration,
                "durability is memory, so no snapshot outlives this process: call backup(to:), or set durability to disk"
            )
        }
        try host.checkHasState()
        let request = host.askForSnapshot()
        while try !host.hasSnapshot(request) { try await pause() }
        return board.report.snapshotSlot
    }

    private func writeBackup(to place: BackupPlace, allowStale: Bool) async throws(TriremeError) -> BackupDescription {
        try host.checkBackupSource(allowsOutvoted: allowStale)
        do { try Backup.checkNew(place.description) } catch { throw TriremeError(RuntimeError(error)) }
        if !allowStale { try await passBarrier() }
        let (request, cancellation) = (try askForState(), Flag())
        let result: Result<BackupDescription, TriremeError> = await withTaskCancellationHandler {
            do throws(TriremeError) {
                return .success(try await write(request, to: place, allowStale: allowStale) { !cancellation.isSet })
            } catch {
                return .failure(error)
            }
        } onCancel: {
            cancellation.set()
        }
        return try result.get()
    }

    /// Returns once this replica has executed everything that was acknowledged before.
    package func passBarrier() async throws(TriremeError) {
        let barrier = host.beginBarrier()
        while try !host.hasPassed(barrier) { try await pause() }
    }

    package enum StateRequest: Sendable {
        case snapshot(UInt64)
        case image(ImageErrand)
    }
    /// Asks for a snapshot of what this replica has executed, on its disk or in its memory.
    package func askForState() throws(TriremeError) -> StateRequest {
        isDurable ? .snapshot(host.askForSnapshot()) : .image(try host.beginImage())
    }

    /// Waits for the snapshot, and copies it while `goesOn` returns true.
    package func write(
        _ request: StateRequest, to place: BackupPlace, allowStale: Bool, goesOn: @escaping @Sendable () -> Bool
    ) async throws(TriremeError) -> BackupDescription {
        var image: MemorySnapshot?
        switch request {
        case .snapshot(let number):
            while try !host.hasSnapshot(number) || board.report.isCopyingFeeds, goesOn() { try await pause() }
            if !allowStale { try host.checkHasHeldEntries() }
        case .image(let errand):
            while try !host.hasImage(errand), goesOn() { try await pause() }
            image = errand.image
        }
        if !allowStale { try await awaitComparison() }
        try host.checkBackupSource(allowsOutvoted: allowStale)
        guard goesOn() else { throw TriremeError(.stopped, "\(.cancelled) before the replica had written its state") }
        let result = await awayFromTasks { [image, dataDirectory] in
            Result { () throws(StorageError) in
                guard let image else {
                    return try Backup.writeNewest(of: dataDirectory, to: place) { _, _ in goesOn() }
                }
                return try Backup.write(image, to: place) { _, _ in goesOn() }
            }
        }
        if case .success = result, let dispute = board.report.dispute {
            host.warn("backup: \(dispute), so this backup may have the wrong side: back up the other members too")
        }
        do { return try result.get() } catch { throw TriremeError(RuntimeError(error)) }
    }

    private func awaitComparison() async throws(TriremeError) {
        let wait: ComparisonWait = ComparisonWait(board.report)
        var outcome: ComparisonWait.Outcome? = wait.outcome(board.report)
        while outcome == nil {
            try await pause()
            outcome = wait.outcome(board.report)
        }
        if outcome == .givenUp { host.warn("backup: \(ComparisonWait.warning)") }
    }

    private func pause() async throws(TriremeError) {
        guard !hasEnded else { throw TriremeError(.stopped, "the replica has ended before it had written its state") }
        do { try await Task.sleep(for: .milliseconds(10)) } catch {
            throw TriremeError(
                .stopped, "\(.cancelled) before the replica had written its state", cause: error)
        }
    }

    /// Reads a whole backup, and checks its checksums.
    ///
    /// - Throws: `damagedLog` where it is damaged, `storage` where it cannot be read.
    public static func verifyBackup(at path: String) async throws(TriremeError) -> BackupSummary {
        try await verifyBackup(at: path, keyFile: nil)
    }
    /// Reads a whole encrypted backup, and checks that a holder of the key file wrote it. It needs the trait `Encryption`.
    ///
    /// - Parameter keyFile: the path of a key file that has the backup's secret; `nil` for a plain backup.
    /// - Throws: `invalidConfiguration` where the key file does not fit, or the backup is not encrypted; `damagedLog` where it was changed.
    public static func verifyBackup(at path: String, keyFile: String?) async throws(TriremeError) -> BackupSummary {
        try await verifyBackup(at: path, keyFile: keyFile, pool: nil)
    }
    /// Reads a whole backup, and each file that it has in a pool.
    ///
    /// - Parameter pool: the folder that the backup was written with.
    public static func verifyBackup(at path: String, keyFile: String? = nil, pool: String?) async throws(TriremeError)
        -> BackupSummary
    {
        let place = try BackupPlace.file(path).encrypted(withKeyFile: keyFile).pooled(in: pool)
        let result = await awayFromTasks {
            Result { () throws(StorageError) in try Backup.check(place) { _, _ in true } }
        }
        do {
            return BackupSummary(try result.get())
        } catch {
            throw TriremeError(RuntimeError(error)).worded(.swift)
        }
    }

    /// Makes the data directory of a member of a new cluster, which begins with the state of a backup. Call it for every member, with the same file, and
    /// then start them. The cluster serves once all of them run.
    ///
    /// - Parameters:
    ///   - configuration: of the new cluster: with as many `partitions` as the old one had, and a `clusterID` that belongs to the backup:
    ///     ``WrittenBackup/newClusterID``, or one from ``BackupSummary/drawClusterID()``.
    ///   - dataDirectory: absent or empty.
    public static func restore(
        _ configuration: Configuration, id: Int, dataDirectory: String, from path: String
    ) async throws(TriremeError) {
        try await restore(configuration, id: id, dataDirectory: dataDirectory, from: path, keyFile: nil)
    }
    /// Restores an encrypted backup, as ``restore(_:id:dataDirectory:from:)`` restores a plain one. It needs the trait `Encryption`.
    ///
    /// It refuses a backup that was changed or is not encrypted, and then leaves nothing in `dataDirectory`.
    ///
    /// - Parameter keyFile: the path of a key file that has the backup's secret; `nil` for a plain backup.
    public static func restore(
        _ configuration: Configuration, id: Int, dataDirectory: String, from path: String, keyFile: String?
    ) async throws(TriremeError) {
        try await restore(configuration, id: id, dataDirectory: dataDirectory, from: path, keyFile: keyFile, pool: nil)
    }
    /// Restores a backup that has its files in a pool.
    ///
    /// - Parameter pool: the folder that the backup was written with.
    public static func restore(
        _ configuration: Configuration, id: Int, dataDirectory: String, from path: String, keyFile: String? = nil,
        pool: String?
    ) async throws(TriremeError) {
        let place = try BackupPlace.file(path).encrypted(withKeyFile: keyFile).pooled(in: pool)
        let result = await awayFromTasks {
            Result { () throws(TriremeError) in
                try ReplicaHost.restore(configuration, replica: id, dataDirectory: dataDirectory, from: place)
            }
        }
        _ = try result.mapError { $0.worded(.swift) }.get()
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
                if place.stream != nil { break }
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
        guard outcome != .passed else {
            try checkHasHeldEntries()
            return true
        }
        let found =
            outcome == .behind
            ? "this replica does not get as far as other members have voted"
            : "too few members confirm that this replica's state is current"
        throw TriremeError(
            .unavailable,
            "\(found), so a backup could lack acknowledged commands: ask another replica, or take what is here with \(.allowStale)"
        )
    }
    package func checkHasHeldEntries() throws(TriremeError) {
        guard board.report.lacksHeldEntries else { return }
        throw TriremeError(
            .unavailable,
            "this replica lacks held events, since its disk is full or a member that may have them is down, so a backup would lack them too: "
                + "ask another replica, or take what is here with \(.allowStale)")
    }
    package func hasSnapshot(_ request: UInt64) throws(TriremeError) -> Bool {
        let report = board.report
        guard request > report.snapshotFailures.lastRequest else {
            throw TriremeError(.stateMachine, report.snapshotFailures.sentence)
        }
        guard report.snapshotRequest >= request || !report.isSnapshotRefused else {
            throw TriremeError(
                .diskFull,
                "the replica's disk has no room for a snapshot; free some (its log says how much), and try again")
        }
        return report.snapshotRequest >= request
    }
    package func hasImage(_ errand: ImageErrand) throws(TriremeError) -> Bool {
        guard errand.image == nil, errand.isGivenUp else { return errand.image != nil }
        if let failure = errand.failure { throw TriremeError(.stateMachine, failure) }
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

    /// - Parameter set: for a shard, whose clusterID tells neither: the checksum that the backup must have, and the whole cluster's ID.
    package static func restore(
        _ configuration: Configuration, replica: Int, dataDirectory: String, from place: BackupPlace,
        set: (checksum: UInt32?, cluster: ClusterID)? = nil, progress: Backup.Progress = { _, _ in true }
    ) throws(TriremeError) -> BackupDescription {
        guard configuration.durability == .disk else {
            throw TriremeError(
                .invalidConfiguration,
                "durability is \"memory\", and a backup is restored to a disk: set it to \"disk\" in the new \(.clusterFile)"
            )
        }
        try configuration.checkFounds()
        let options = try ReactorOptions(
            configuration, replica: replica, dataDirectory: dataDirectory, countersPath: nil,
            newestVersion: 1, replicasHere: nil, logger: Logger(label: "trireme"))
        do {
            return try Backup.restore(
                place, to: dataDirectory, identity: options.identity, geometry: options.geometry,
                epoch: options.engine.core.epoch, partitions: configuration.partitions, logDevice: options.logDevice,
                checksum: set?.checksum,
                whole: set.map {
                    LogIdentity(clusterLow: $0.cluster.low, clusterHigh: $0.cluster.high, replica: ReplicaID(0))
                }, progress: progress)
        } catch {
            throw TriremeError(RuntimeError(error))
        }
    }
}

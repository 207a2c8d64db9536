// An embedded host's backup of all shards.
import Synchronization
import TriremeRuntime
import TriremeStorage

extension ShardHost {
    /// Writes all shards and the registers to a new directory, as they were at one moment. `trireme restore` founds a new cluster with it.
    ///
    /// Writes wait for a moment, and get no error. The directory appears when it is whole and durable.
    /// This host has to run every shard, as a voter or a learner. Otherwise use `trireme backup`, which fetches the shards of other hosts.
    ///
    /// - Parameters:
    ///   - keyFile: the path of a file from `trireme keygen`, which encrypts the files. It needs the trait `Encryption`.
    ///   - pool: for a state with files, a folder that several backups share.
    /// - Throws: `invalidArgument` where this host lacks a shard, `unavailable` where a shard does not answer or its writes do not stop,
    ///   and as ``Replica/backup(to:allowStale:keyFile:pool:)``. Nothing is written then.
    public func backup(to directory: String, keyFile: String? = nil, pool: String? = nil) async throws(TriremeError) {
        let (file, cancellation) = (links.configuration, Cancellation())
        let lacking = file.shards.map(\.id).filter { replicas[$0]?.host.isWitness != false }
        guard lacking.isEmpty else {
            throw TriremeError(
                .invalidArgument,
                "host \(id) does not run \(Configuration.list("shard", lacking)), and this call needs the state of all shards: "
                    + "call it at a host that runs all, or set operable, tls and usersFile, and run trireme backup")
        }
        let write: @Sendable () throws -> Void = { [self] in
            try BackupSet.writeDirectory(directory) { partial in
                let cluster = EmbeddedCluster(host: self, file: file, directory: partial, cancellation: cancellation) {
                    try BackupPlace.file(BackupSet.file(ofShard: $0, in: partial)).encrypted(withKeyFile: keyFile)
                        .pooled(in: pool)
                }
                let capture = try SetCapture.take(of: cluster)
                let registers = RegisterBackup(in: partial, keyFile: keyFile)
                if let contents = capture.registers { try registers.write(contents) }
                return try BackupSet(
                    of: file, copies: capture.copies, registers: try registers.read()?.checksum, isOneMoment: true)
            }
        }
        let result = await withTaskCancellationHandler {
            await awayFromTasks { Result { try write() } }
        } onCancel: {
            cancellation.isSet.store(true, ordering: .relaxed)
        }
        do { try result.get() } catch let error as TriremeError {
            throw error.worded(.swift)
        } catch let error as StorageError {
            throw TriremeError(RuntimeError(error)).worded(.swift)
        } catch {
            throw TriremeError(.unavailable, "\(error)", cause: error)
        }
    }
}

extension ServiceHost {
    /// Writes all shards and the registers to a new directory, as they were at one moment. See ``ShardHost/backup(to:keyFile:pool:)``.
    public func backup(to directory: String, keyFile: String? = nil, pool: String? = nil) async throws(TriremeError) {
        try await raw.backup(to: directory, keyFile: keyFile, pool: pool)
    }
}

private final class Cancellation: Sendable {
    let isSet: Atomic<Bool> = Atomic(false)
}

private struct EmbeddedCluster: CapturedCluster {
    let host: ShardHost
    let file: Configuration
    let directory: String
    let cancellation: Cancellation
    let place: (_ shard: Int) throws -> BackupPlace

    func sources() throws -> [Int: any MomentSource] {
        var sources: [Int: any MomentSource] = [:]
        do {
            for shard in file.shards.map(\.id) {
                guard let replica = host.replicas[shard] else {
                    throw TriremeError(.stopped, "shard \(shard) has ended at this host: ask another one")
                }
                sources[shard] = try LocalSource(replica, to: place(shard), cancellation)
            }
        } catch {
            for source in sources.values { source.end() }
            throw error
        }
        return sources
    }

    func pausingTransactions(_ body: () throws -> Void) throws {
        guard let steps = host.local.start.transactions else { return try body() }
        let pause = TransactionPause(Coordinator(host.router, steps).rounds)
        do {
            try blocking { try await pause.begin(RangeControl.pauseLimit) }
        } catch {
            try? blocking { try await pause.end() }
            // A shard whose version has no transactions yet takes part in none.
            guard (error as? TriremeError)?.code == .unsupportedVersion else { throw error }
            return try body()
        }
        do {
            // ◆ The pause has learnt who owns each range.
            guard host.map.shards.allSatisfy({ file.shard($0.id) != nil }) else {
                throw TriremeError(.conflict, "the cluster has got another shard meanwhile: try again")
            }
            try body()
        } catch {
            try? blocking { try await pause.end() }
            throw error
        }
        try blocking { try await pause.end() }
    }

    func usesRegisters() throws -> Bool {
        try blocking { [base = host.local.base] in try await RegisterDuty(base).contentsForBackup(allowsStale: false) }
            != nil
    }
    func pauseRegisters() throws -> RegisterReading {
        try blocking { [base = host.local.base] in try await RegisterDuty(base).pauseAndRead() }
    }
    func resumeRegisters() throws -> RegisterReading {
        try blocking { [base = host.local.base] in try await RegisterDuty(base).readAndResume() }
    }

    func checkIsWanted() throws {
        guard cancellation.isSet.load(ordering: .relaxed) else { return }
        throw TriremeError(.stopped, "the task was cancelled before the backup was whole")
    }
    func discardAttempt(_ reason: String) {
        host.local.start.logger.notice("backup: \(reason), so it begins again")
        BackupSet.empty(directory)
    }
}

private final class LocalSource: MomentSource {
    private let replica: Replica
    private let place: BackupPlace
    private let cancellation: Cancellation
    private let errand: MomentErrand
    private let request: Mutex<Replica.StateRequest?> = Mutex(nil)

    /// A replica that is behind catches up first, and one without a quorum fails before anything is paused.
    init(_ replica: Replica, to place: BackupPlace, _ cancellation: Cancellation) throws {
        (self.replica, self.place, self.cancellation) = (replica, place, cancellation)
        try blocking { try await replica.passBarrier() }
        errand = try replica.host.beginMoment()
    }

    func isReady() -> Bool { errand.isReady || replica.host.hasEnded }
    func pause() -> UInt64? { errand.pause() }
    func confirm() throws -> Bool {
        guard errand.confirm() else { return false }
        let asked = try replica.askForState()
        request.withLock { $0 = asked }
        return true
    }
    func copy() throws -> BackupDescription {
        guard let asked = request.withLock({ $0 }) else { preconditionFailure("a copy precedes its moment") }
        return try blocking { [self] in
            try await replica.write(asked, to: place, allowStale: false) { [cancellation] in
                !cancellation.isSet.load(ordering: .relaxed)
            }
        }
    }
    func end() { errand.end() }
}

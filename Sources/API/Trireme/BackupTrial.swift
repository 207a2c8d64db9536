// Whether a program can restore a backup. Checksums only show that the file has the bytes that were written.
import Dispatch
import Synchronization
import TriremeCore
import TriremeExecution
import TriremeRuntime
import TriremeStorage

/// Loads a backup into memory as a restored replica would, and compares the digest. It writes nothing.
final class BackupTrial: Sendable {
    /// A running replica needs so many times the backup's bytes as free memory.
    private static let memoryFactor: UInt64 = 8

    private let result: Mutex<Result<BackupSummary, TriremeError>?> = Mutex(nil)
    /// `nil` while it runs.
    var outcome: Result<BackupSummary, TriremeError>? { result.withLock { $0 } }

    /// Begins one on another thread of a running replica, with that replica's program.
    init(of path: String, keyFile: String?, at host: ReplicaHost) throws(TriremeError) {
        try host.checkHasState()
        guard let types = host.schemas?.types else {
            throw TriremeError(
                .invalidArgument,
                "this replica runs no typed service, so it cannot make a second state: \(.notForC("call Replica.verifyBackup(at:stateMachine:), or "))restore the backup on a spare host"
            )
        }
        DispatchQueue.global(qos: .utility).async { [self] in
            let found = Self.run(path, keyFile: keyFile, migrates: false) { (backup) throws(TriremeError) in
                if let free = FreeMemory.bytes, UInt64(free) / Self.memoryFactor < backup.lengthBytes {
                    throw TriremeError(
                        .overloaded,
                        "this host has \(free >> 20) MiB of free memory, and a second state may need \((backup.lengthBytes >> 20) * Self.memoryFactor) MiB: call ServiceReplica.verifyBackup on another host"
                    )
                }
                return StateMachines(blank: (0..<backup.partitions).map { _ in types.blank() })
            }
            result.withLock { $0 = found }
        }
    }

    /// - Parameter migrates: false beside a running replica, which a trap in a migration would end.
    fileprivate static func run(
        _ path: String, keyFile: String?, migrates: Bool,
        _ makeState: (BackupDescription) throws(TriremeError) -> StateMachines
    )
        -> Result<BackupSummary, TriremeError>
    {
        do {
            let place = try BackupPlace.file(path).encrypted(withKeyFile: keyFile)
            let found = try Backup.check(place) { _, _ in true }
            let state = try makeState(found)
            guard state.files.isEmpty, found.fileBytes == nil else {
                throw TriremeError(
                    .invalidArgument,
                    "a state with files needs a data directory, so it cannot be loaded here: verify \(path) without a state machine, or restore it on a spare host"
                )
            }
            guard state.count == found.partitions else {
                throw TriremeError(
                    .invalidArgument,
                    "\(path) has \(found.partitions) partitions, and one state machine was given: pass `partition:`")
            }
            let knows = Versions(
                level: Versions.newestLevel, machine: try ReactorOptions.version(state.newestVersion),
                compresses: CompressedPayload.isAvailable)
            if let refusal = knows.refusal(of: found.versions) {
                throw StorageError(.version, "in \(path), \(refusal)")
            }
            let execution = ExecutionSettings(ExecutionChoice(.fused, partitions: state.count, processors: 1))
            let host = StateMachineHost(state, sink: ReplicaHost.Nobody(), execution: execution)
            defer { host.end() }
            try execution.failure.during {
                try Backup.load(place, found, into: host)
                if migrates, let objection = host.tryMigrations() { throw TriremeError(.stateMachine, objection) }
            }
            if let failure = host.failure { throw TriremeError(.stateMachine, failure) }
            return .success(BackupSummary(found))
        } catch let error as StorageError {
            return .failure(TriremeError(RuntimeError(error)))
        } catch {
            return .failure(error as? TriremeError ?? TriremeError(.internal, "\(error)"))
        }
    }

    /// - Parameter makeState: gets the backup's number of partitions.
    fileprivate static func verify(
        _ path: String, keyFile: String?, _ makeState: @escaping @Sendable (Int) -> StateMachines
    )
        async throws(TriremeError) -> BackupSummary
    {
        try await awayFromTasks { run(path, keyFile: keyFile, migrates: true) { makeState($0.partitions) } }
            .mapError { $0.worded(.swift) }.get()
    }
}

extension Replica {
    /// Loads a backup into this state machine, and checks that it then has the digest that it had when the backup was written.
    ///
    /// - Parameter keyFile: the path of a key file that has the backup's secret; `nil` for a plain backup.
    /// - Throws: `stateMachine` where this program cannot restore it, and otherwise as ``verifyBackup(at:keyFile:)``.
    @discardableResult
    public static func verifyBackup<Machine: StateMachine & ~Copyable>(
        at path: String, keyFile: String? = nil, stateMachine: consuming sending Machine
    )
        async throws(TriremeError) -> BackupSummary
    {
        let handed = Handed(machine: StateMachines(stateMachine))
        return try await BackupTrial.verify(path, keyFile: keyFile) { _ in handed.machine }
    }

    /// The same with a state in parts.
    ///
    /// - Parameter partition: makes one in its initial state, given its place; called for each partition of the backup.
    @discardableResult
    public static func verifyBackup<Machine: PartitionedStateMachine & ~Copyable & SendableMetatype>(
        at path: String, keyFile: String? = nil, partition: @escaping @Sendable (Int) -> Machine
    )
        async throws(TriremeError) -> BackupSummary
    {
        try await BackupTrial.verify(path, keyFile: keyFile) { StateMachines(partitions: $0, partition) }
    }
}

extension ServiceReplica {
    /// Loads a backup with this program's types, and checks that the state then has the digest that it had when the backup was written.
    /// Then it runs the migrations that the backup lacks. It needs no cluster, and as much memory as the state.
    ///
    /// - Parameter keyFile: the path of a key file that has the backup's secret; `nil` for a plain backup.
    /// - Throws: `stateMachine` where this program cannot restore it, with the field and the remedy; `damagedLog` where the file is damaged.
    @discardableResult
    public static func verifyBackup(at path: String, keyFile: String? = nil) async throws(TriremeError) -> BackupSummary
    {
        let types = try ServiceCoder<Service>().wires.types
        return try await BackupTrial.verify(path, keyFile: keyFile) {
            StateMachines(blank: (0..<$0).map { _ in types.blank() })
        }
    }
}

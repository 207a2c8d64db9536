// When too few members are left to decide anything: the state of one of them becomes a file, with which a new cluster begins.
import TriremeCore
import TriremeExecution
import TriremeRuntime
import TriremeStorage

/// How far the data directory of one member reaches, for whoever decides whether a new cluster begins with that.
///
/// Whatever it says, commands may be lost that only the other members have, though their clients have seen them acknowledged.
public struct SurvivingState: Sendable, Equatable {
    /// Whose directory it is.
    public var member: Int
    /// The last slot of the order that is here with everything before it.
    public var slot: UInt64
    /// When the last command was ordered, by the agreed time: microseconds since 1970.
    public var timestamp: UInt64
    /// So many slots up to ``slot`` are not known to be decided. They count as decided because this member has voted for them: another one may
    /// have answered a client on the strength of that.
    public var votedSlots: UInt64
    /// So many slots after ``slot`` are known here and lost all the same, since something is missing before them.
    public var slotsBehindGap: UInt64
    /// The disk has lost something of the log, so that another member may have more.
    public var isDamaged: Bool
    /// This member refused its clients, since its state differed from a majority's. Another member's directory is the better one.
    public var hasDiverged = false
    /// So many slots after ``slot`` are here, and are left out because of `beforeSlot`.
    public var slotsLeftOut: UInt64 = 0
}

extension Replica {
    /// Writes what the data directory of one member still holds to a new file, when so many others are lost for good that nothing is decided
    /// any more. ``restore(_:id:dataDirectory:from:)`` founds a new cluster with it. The directory is not changed.
    ///
    /// - Parameters:
    ///   - configuration: that of the old cluster.
    ///   - dataDirectory: of a member that does not run.
    ///   - stateMachine: in its initial state; brought to the end of what the directory holds.
    ///   - path: of the file. It appears when it is whole and durable.
    ///   - beforeSlot: leaves out this slot and all later ones, such as one on which the state machine traps.
    ///   - acceptsLoss: is told how far that is, before anything is executed. Where it says no, no file is written.
    /// - Returns: an identity that the new cluster may have; others are refused. `nil` where the loss was not accepted.
    /// - Throws: ``TriremeError`` with one sentence: `locked` while a replica runs there, `dataDirectory` where nothing is to be had,
    ///   `wrongCluster`, `damagedLog`, `invalidConfiguration`, `storage` or `diskFull`.
    @discardableResult
    public static func recover<Machine: StateMachine & ~Copyable>(
        _ configuration: Configuration, dataDirectory: String, stateMachine: consuming sending Machine, to path: String,
        beforeSlot: UInt64? = nil,
        acceptsLoss: @escaping @Sendable (SurvivingState) -> Bool
    ) async throws(TriremeError) -> ClusterID? {
        try await recover(configuration, dataDirectory, StateMachines(stateMachine), path, beforeSlot, acceptsLoss)
    }

    /// The same with a state in parts that execute side by side: ``PartitionedStateMachine``.
    ///
    /// - Parameter partition: makes one in its initial state, given its place; called ``Configuration/partitions`` times.
    @discardableResult
    public static func recover<Machine: PartitionedStateMachine & ~Copyable & Sendable>(
        _ configuration: Configuration, dataDirectory: String, partition: (Int) -> Machine, to path: String,
        beforeSlot: UInt64? = nil,
        acceptsLoss: @escaping @Sendable (SurvivingState) -> Bool
    ) async throws(TriremeError) -> ClusterID? {
        try configuration.validate()
        let machine = StateMachines(partitions: configuration.partitions, partition)
        return try await recover(configuration, dataDirectory, machine, path, beforeSlot, acceptsLoss)
    }

    /// The same with partitions that are not `Sendable`.
    @discardableResult
    public static func recover<Machine: PartitionedStateMachine & ~Copyable>(
        _ configuration: Configuration, dataDirectory: String, partition: (Int) -> sending Machine, to path: String,
        beforeSlot: UInt64? = nil, acceptsLoss: @escaping @Sendable (SurvivingState) -> Bool
    ) async throws(TriremeError) -> ClusterID? {
        try configuration.validate()
        let machine = StateMachines(partitions: configuration.partitions, partition)
        return try await recover(configuration, dataDirectory, machine, path, beforeSlot, acceptsLoss)
    }

    private static func recover(
        _ configuration: Configuration, _ dataDirectory: String, _ machine: StateMachines, _ path: String,
        _ beforeSlot: UInt64?, _ acceptsLoss: @escaping @Sendable (SurvivingState) -> Bool
    ) async throws(TriremeError) -> ClusterID? {
        let handed = Handed(machine: machine)
        let (dataDirectory, path) = (absolute(dataDirectory), absolute(path))
        let result = await awayFromTasks {
            Result { () throws(TriremeError) in
                try ReplicaHost.recover(
                    configuration, dataDirectory: dataDirectory, machine: handed.machine, to: path,
                    beforeSlot: beforeSlot, acceptsLoss: acceptsLoss)
            }
        }
        return try result.mapError { $0.worded(.swift) }.get().flatMap {
            ClusterID($0.drawClusterID())
        }
    }
    /// Nobody else touches the state machine.
    struct Handed: @unchecked Sendable { let machine: StateMachines }
}

extension ReplicaHost {
    /// - Returns: what was written; `nil` where the loss was not accepted.
    package static func recover(
        _ configuration: Configuration, dataDirectory: String, machine: StateMachines, to path: String,
        beforeSlot: UInt64? = nil, progress: @escaping LastState.Progress = { _, _, _ in },
        acceptsLoss: (SurvivingState) -> Bool
    ) throws(TriremeError) -> BackupDescription? {
        let quorums = try configuration.validatedQuorums()
        try check(machine, configuration)
        do {
            let directory = try StoppedDirectory(
                at: dataDirectory,
                owner: LogOwner(
                    identity: LogIdentity(
                        clusterLow: configuration.clusterID.low, clusterHigh: configuration.clusterID.high,
                        replica: ReplicaID(0)),
                    quorums: quorums, partitions: configuration.partitions),
                logDevices: (0..<Limits.members).map { configuration.member($0)?.logDevice })
            let (member, history) = (directory.superblock.identity.replica, directory.superblock.history)
            let witness = TriremeError(
                .dataDirectory,
                "data directory \(dataDirectory): member \(member) is a witness, which has no state: name the directory of a voter or a learner"
            )
            guard configuration.member(member.index)?.role != .witness else { throw witness }
            var core = CoreConfiguration(quorums: quorums, me: member)
            core.knows.machine = try ReactorOptions.version(machine.newestVersion)
            core.knows.compresses = CompressedPayload.isAvailable
            var settings = EngineSettings(core: core)
            settings.acceptsLossyRestore = configuration.acceptsLossyRestore
            settings.acceptsReplayThroughSlot = UInt64(clamping: configuration.acceptsReplayThroughSlot ?? 0)
            var last = try LastState(directory, settings, before: beforeSlot ?? .max, progress: progress)
            guard last.shape?.stateless.contains(member) != true else { throw witness }
            guard configuration.member(member.index) != nil || last.shape != nil else {
                throw TriremeError(
                    .invalidConfiguration,
                    "data directory \(dataDirectory): it is that of member \(member), and the configuration has \(configuration.members.count) members: "
                        + "give that of the old cluster")
            }
            guard last.cut.timestamp > 0 else {
                throw StorageError(
                    .unformatted,
                    "data directory \(dataDirectory): it holds no command "
                        + (last.slotsLeftOut > 0
                            ? "before slot \(beforeSlot ?? 0); name a later slot, or begin an empty cluster"
                            : "that could be executed; name the directory of another member")
                )
            }
            guard acceptsLoss(SurvivingState(last)) else { return nil }
            try Backup.checkNew(path)
            var execution = ExecutionSettings(ExecutionChoice(.fused, partitions: machine.count, processors: 1))
            execution.feeds = FeedSettings(configuration)
            execution.schemas = try SchemaSettings(for: machine, configuration, directory: dataDirectory)
            let scratch = machine.files.isEmpty ? nil : try last.makeScratchState(beside: path)
            defer { extendLifetime(scratch) }
            execution.files = scratch.map {
                SnapshotFiles($0.store, changing: CallersThread(), reading: CallersThread())
            }
            return try execution.failure.during {
                let host = StateMachineHost(machine, sink: Nobody(), execution: execution)
                defer { host.end() }
                host.use(history: history)
                try last.execute(in: host)
                // The vote of an only member is the decision.
                if quorums.members > 1 || last.shape != nil { host.endEra(after: last.slot - last.votedSlots) }
                return try last.write(host, to: path)
            }
        } catch let error as StorageError {
            throw TriremeError(RuntimeError(error))
        } catch let error as TriremeError {
            throw error
        } catch {
            throw TriremeError(.internal, "\(error)")
        }
    }

    /// Clients that wait for replies are long gone.
    final class Nobody: ReplySink {
        var wantsReplies: Bool { false }
        func executed(count: Int, replies: UnsafeRawBufferPointer, at place: OrderPosition) {}
        func skipped(batches: Int) {}
    }
}

extension SurvivingState {
    init(_ last: borrowing LastState) {
        self.init(
            member: last.member.index, slot: last.slot, timestamp: last.cut.timestamp, votedSlots: last.votedSlots,
            slotsBehindGap: last.slotsBehindGap, isDamaged: last.isDamaged, hasDiverged: last.hasDiverged,
            slotsLeftOut: last.slotsLeftOut)
    }
}

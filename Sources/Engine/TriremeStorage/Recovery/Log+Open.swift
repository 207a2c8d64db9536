// Founding a log and starting from one (PROTOCOL §9). These wait; the reactor does not turn yet.
import CTrireme
import TriremeCore

extension Log where Device: ~Copyable {
    /// Makes an empty log on a device whose segments are preallocated with zeros. A device that has ever been formatted is refused. An identity without a salt gets one.
    ///
    /// - Parameters:
    ///   - snapshot: lies in its file already; the state that this identity begins with.
    ///   - history: a replica takes part in nothing until this is settled (PROTOCOL §9 ◆).
    ///   - joiningAs: set where this identity has lived before and lost its data: it has forgotten what it said. Its generations have this epoch,
    ///     which is above all earlier ones, so that the directory of before is refused wherever this one is known.
    public static func format(
        _ device: inout Device, identity: LogIdentity, geometry: LogGeometry, epoch: UInt32,
        snapshot: SnapshotDescription? = nil, history: ClusterHistory = .unnamed, joiningAs joined: UInt32? = nil
    ) throws(StorageError) {
        try geometry.check()
        do {
            _ = try device.readSuperblock()
        } catch {
            guard error.code == .unformatted else { throw error }
            var superblock = Superblock(
                identity: identity, geometry: geometry, generation: Generation(epoch: joined ?? epoch, counter: 0))
            superblock.isForgetful = joined != nil
            superblock.sequence = 1
            (superblock.snapshot, superblock.history) = (snapshot, history)
            superblock.devicePlaces = device.layout?.places
            if identity.salt == 0 { superblock.identity.salt = .random(in: 1 ... .max) }
            return try device.writeSuperblock(superblock)
        }
        throw StorageError(
            .alreadyFormatted,
            "superblock: there is one already; start with neither \(.format) nor \(.join), or give the new identity an empty directory"
        )
    }

    /// Opens a log: flush, superblock, scan, and the new generation durable in all four copies before this returns.
    /// `visit` is told what the log holds, in stream order. A torn end is cut off and the writer goes on there. So it does at
    /// damage that may have cost a promise or a vote: ``RecoverySummary/loss``, and the log is forgetful. `memory` for the log's own pages may be handed in:
    /// ``memoryBytes(_:)``. Other `quorums` and `partitions` than those of the first start are refused; nil looks at none.
    ///
    /// - Parameter isNew: the caller has just formatted the device. Its segments hold no record, so they are not read.
    public static func open(
        _ device: consuming Device, identity: LogIdentity, geometry: LogGeometry, members: Int, quorums: Quorums? = nil,
        partitions: Int = 1, options: LogOptions = LogOptions(), memory: UnsafeMutableRawBufferPointer? = nil,
        isNew: Bool = false, visit: (RecoveryEvent) throws(StorageError) -> Void
    ) throws(StorageError) -> Log {
        try geometry.check()
        // What a dead process left in flight becomes durable before it is believed ◆.
        try device.flushNow()
        let copies = try device.readSuperblock()
        var superblock = copies.newest
        try superblock.check(identity, geometry)
        if let quorums { try superblock.check(QuorumFingerprint(quorums, partitions: partitions)) }
        let scan = try device.readLog(superblock, isNew: isNew, visit: visit)
        if let snapshot = scan.snapshot { superblock.snapshot = snapshot.description }

        let highest = max(copies.highestGeneration, scan.summary.highestWriter)
        guard highest.rawValue < .max else {
            throw StorageError(
                .damaged,
                "log: a record or a superblock names the last generation that there is, so no later one can be begun; "
                    + Advice.lostDirectory)
        }
        superblock.generation = Generation(rawValue: highest.rawValue + 1)
        superblock.sequence += 1
        superblock.durableMark = scan.end.offset
        // Durable with the generation, so before anything is said (PROTOCOL §9 ◆).
        if scan.summary.loss != nil { superblock.isForgetful = true }
        try device.noteStartNow()
        try device.writeSuperblock(superblock, order: copies.order)
        return Log(
            device: device, superblock: superblock, options: options, members: members, resume: scan.end,
            recovery: scan.summary, memory: memory, snapshot: scan.snapshot)
    }

    /// A log without a disk (`durability: memory`): appends are "durable" at once and nothing can be read back. Every
    /// start is a forgetful one (ARCHITECTURE, storage rule 7); the caller finds a generation above all former ones.
    public init(
        volatile device: consuming Device, identity: LogIdentity, generation: Generation, members: Int,
        history: ClusterHistory = .unnamed, geometry: LogGeometry = LogGeometry(), options: LogOptions = LogOptions(),
        memory: UnsafeMutableRawBufferPointer? = nil
    ) {
        precondition(!device.isDurable, "a durable device is opened")
        var superblock = Superblock(identity: identity, geometry: geometry, generation: generation)
        superblock.history = history
        self.init(
            device: device, superblock: superblock, options: options, members: members, resume: StreamEnd(),
            recovery: RecoverySummary(), memory: memory)
    }
}

extension Superblock {
    func check(_ wanted: LogIdentity, _ wantedGeometry: LogGeometry) throws(StorageError) {
        func text(_ i: LogIdentity) -> String { "cluster \(i.cluster), replica \(i.replica), group \(i.group)" }
        guard identity.matches(wanted) else {
            throw StorageError(
                .foreign,
                "log: this data directory belongs to \(text(identity)), not to \(text(wanted)); give the right data directory"
            )
        }
        guard geometry == wantedGeometry else {
            throw StorageError(
                .settings,
                "log: it was formatted with \(geometry.segments) segments of \(geometry.segmentBytes) bytes, the "
                    + "configuration says \(wantedGeometry.segments) of \(wantedGeometry.segmentBytes) (\(.segments), "
                    + "\(.segmentMebibytes)); set them back")
        }
    }
    /// What was decided under the quorums of before could be overlooked by others ◆. A log that does not know its own learns them.
    mutating func check(_ wanted: QuorumFingerprint) throws(StorageError) {
        guard let quorums, quorums != wanted else {
            quorums = wanted
            return
        }
        guard quorums.partitions == wanted.partitions else {
            throw StorageError(
                .settings,
                "log: its cluster was created with \(quorums.partitions) partition\(quorums.partitions == 1 ? "" : "s"), but the configuration "
                    + "says \(wanted.partitions). Their number cannot be changed, because it says where the state of each command is stored: set "
                    + "`partitions` back in the \(.clusterFile), or begin a new cluster in new directories")
        }
        throw StorageError(
            .settings,
            "log: its cluster was created with \(quorums), but the configuration says \(wanted). They cannot be changed in the file, because "
                + "the cluster could then reverse its decisions: set `members` and `quorums` back, or use the file that \(.memberFilePrints)"
                + "; \(.memberAdd), remove and quorums change a running cluster")
    }
}

extension StorageDevice where Self: ~Copyable {
    /// All that a start reads once it knows the superblock, but the blocks of the snapshot. It writes nothing; an inspection asks
    /// the same. `snapshot` is nil where the file that the superblock names has another header, too.
    mutating func readLog(
        _ superblock: Superblock, isNew: Bool = false, visit: (RecoveryEvent) throws(StorageError) -> Void
    ) throws(StorageError) -> (end: StreamEnd, summary: RecoverySummary, snapshot: SnapshotFile?) {
        var snapshotFile: SnapshotFile?
        if let snapshot = superblock.snapshot {
            snapshotFile = try self.snapshotFile(snapshot, identity: superblock.identity)
            try visit(.snapshot(snapshotFile?.description ?? snapshot))
        }
        var scan = LogScan(superblock)
        if !isNew { try scan.run(&self, visit: visit) }
        var summary = scan.summary
        // It is known, and readmission mends it.
        if superblock.isForgetful { summary.loss = nil }
        return (scan.end, summary, snapshotFile)
    }
}

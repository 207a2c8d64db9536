// The end of what a stopped replica's data directory holds, for a new cluster when too few members of the old one are left (PROTOCOL §9). On the
// caller's thread. The directory stays as it is.
import TriremeCore
import TriremeStorage

public struct LastState: ~Copyable {
    /// Told what is going on, how many bytes of it are done, and of how many; 0 where that is not known.
    public typealias Progress = (StaticString, _ done: UInt64, _ total: UInt64) -> Void

    private var directory: StoppedDirectory
    private var recovered: RecoveredState
    private let progress: Progress
    /// Of the batches that are to be executed.
    private let payloadBytes: UInt64

    /// The last slot that can be executed, and what the state has executed then.
    public let slot: UInt64
    public let cut: Cut
    /// The last slots of these that the log does not note as decided: this replica has voted there.
    public let votedSlots: UInt64
    /// Later slots that the log mentions.
    public let slotsBehindGap: UInt64
    /// Slots that could be executed, and are left out as the caller asked.
    public let slotsLeftOut: UInt64
    /// The disk has lost something of the log.
    public let isDamaged: Bool
    /// A majority had outvoted this replica's state, or it differed and no majority agreed.
    public var hasDiverged: Bool {
        directory.superblock.divergedSlot > 0 || !directory.superblock.doubt.members.isEmpty
    }
    public var member: ReplicaID { directory.superblock.identity.replica }
    /// The last roles that the log notes; `nil` while they are those of the founding.
    public var shape: Shape? { recovered.core.epochs.current.shape }

    /// Reads everything, to see that it is whole and how far it reaches.
    ///
    /// - Parameter end: the first slot that is left out.
    public init(
        _ directory: consuming StoppedDirectory, _ settings: EngineSettings, before end: UInt64 = .max,
        progress: @escaping Progress
    ) throws(StorageError) {
        var directory = directory
        if let snapshot = directory.superblock.snapshot, snapshot.slot >= end {
            throw StorageError(
                .settings,
                "the state before slot \(end) is gone, since this member's snapshot is of slot \(snapshot.slot): name a later slot, or take another "
                    + "member's directory or a backup")
        }
        var recovered = RecoveredState(settings)
        var readBytes: UInt64 = 0
        let isWhole = try directory.readLog { (event) throws(StorageError) in
            try recovered.take(event)
            guard case .batch(let batch, _, _) = event else { return }
            readBytes += UInt64(batch.payloadBytes)
            progress("reading the log", readBytes, 0)
        }
        readBytes = 0
        let snapshotBytes = directory.superblock.snapshot?.lengthBytes ?? 0
        try directory.readSnapshot { (piece, _) throws(StorageError) in
            readBytes += UInt64(piece.count)
            progress("checking the snapshot", readBytes, snapshotBytes)
        }

        let decided = recovered.core.learner.commitIndex
        recovered.core.takeVotesAsDecided()
        if let refusal = settings.core.knows.refusal(of: recovered.core.versions) {
            throw StorageError(.version, refusal)
        }
        // A slot is executed whole or not at all.
        var ahead = recovered.core.executor
        var slot = ahead.slot
        var cut = ahead.cut
        var last = slot
        var payloadBytes: UInt64 = 0
        look: while let step = recovered.core.lookAhead(&ahead) {
            switch step {
            case .batches(let slot, let lane, let generation, let first, let last, _):
                for sequence in first...last {
                    guard let cell = recovered.store.cell(lane, generation, sequence), !cell.pointee.isDamaged else {
                        break look
                    }
                    if slot < end { payloadBytes += UInt64(cell.pointee.batch.payloadBytes) }
                }
            case .endOfSlot(let reached):
                last = reached
                if reached < end { (slot, cut) = (reached, ahead.cut) }
            }
        }
        recovered.proof.drop(after: slot)
        recovered.waiveProof(settings, isExcused: directory.superblock.divergedSlot > 0)
        votedSlots = slot - min(slot, decided)
        slotsBehindGap = recovered.core.highestKnown - last
        slotsLeftOut = last - slot
        isDamaged = !isWhole
        self.slot = slot
        self.cut = cut
        self.payloadBytes = payloadBytes
        self.directory = directory
        self.recovered = recovered
        self.progress = progress
    }

    /// For a state machine with files.
    package mutating func makeScratchState(beside output: String) throws(StorageError) -> ScratchState {
        try ScratchState(beside: output, from: &directory)
    }

    /// Brings a state machine there, which is in its initial state.
    public mutating func execute(in application: any Application) throws(StorageError) {
        // Only the snapshot's header has the versions that say how to read it.
        if let snapshot = directory.snapshot?.description ?? directory.superblock.snapshot {
            var readBytes: UInt64 = 0
            let warning = try application.restore(
                snapshot, name: directory.snapshot?.name, digest: directory.snapshot?.digest, recovered.restoreCheck
            ) {
                (take) throws(StorageError) in
                try directory.readSnapshot { (piece, isLast) throws(StorageError) in
                    try take(piece, isLast)
                    readBytes += UInt64(piece.count)
                    progress("restoring the snapshot", readBytes, snapshot.lengthBytes)
                }
            }
            if warning != nil { recovered.proof.waive(through: .max) }
        } else {
            try application.beginEmpty()
        }
        let frame = UnsafeMutableRawBufferPointer.allocate(
            byteCount: Limits.batchBytesMaximum, alignment: Limits.pageBytes)
        defer { frame.deallocate() }
        var executedBytes: UInt64 = 0
        let expander = BatchExpander(knows: recovered.core.configuration.knows)
        while recovered.core.executor.slot < slot, let step = recovered.core.nextExecution() {
            guard case .batches(let slot, let lane, let generation, let first, let last, let timestamp) = step else {
                application.use(recovered.core.executor.cut.versions)
                application.schemaKeeper?.endSlot()
                try heedSchema(of: application)
                try prove(application)
                continue
            }
            for sequence in first...last {
                guard let cell = recovered.store.cell(lane, generation, sequence) else {
                    preconditionFailure("a batch is gone that was there a moment ago")
                }
                let batch = cell.pointee.batch
                guard !batch.isEmpty else {
                    if batch.form == .note {
                        let note = try directory.read(batch, at: cell.pointee.offset, into: frame)
                        application.schemaKeeper?.take(
                            note: .init(start: note, count: Int(batch.payloadBytes)), of: batch)
                        try heedSchema(of: application)
                    }
                    _ = application.executeEmpty(batch, slot: slot, timestamp: timestamp)
                    while application.isFiring { _ = application.takeExecuted() }
                    try heedSchema(of: application)
                    continue
                }
                let payload = try directory.read(batch, at: cell.pointee.offset, into: frame)
                switch batch.isCompressed
                    ? expander.expand(batch, payload: payload) : .expanded(batch, payload: payload)
                {
                case .expanded(let batch, let payload):
                    application.apply(batch, payload: payload, slot: slot, timestamp: timestamp, isOwn: false)
                case .malformed: application.skipLost(in: slot, lane: batch.lane)
                case .failed(let reason): throw StorageError(.damaged, reason)
                }
                try heedSchema(of: application)
                executedBytes += UInt64(batch.payloadBytes)
                progress("executing the log", executedBytes, payloadBytes)
            }
        }
        if let finding = recovered.core.fatal { throw StorageError(.damaged, finding) }
    }

    /// A slot has ended.
    private mutating func prove(_ application: any Application) throws(StorageError) {
        guard case let slot = recovered.core.executor.slot, slot == recovered.proof.lastSlot else { return }
        let marker: StateMarker = StateMarker(restoredSlot: recovered.core.snapshot.slot)
        do { try recovered.proof.check(marker.mark(of: application.digestNow(), slot: slot)) } catch {
            throw StorageError(.stateMachine, error.sentence)
        }
    }

    private func heedSchema(of application: any Application) throws(StorageError) {
        if let reason = application.failure { throw StorageError(.stateMachine, reason) }
        if let reason = application.schemaKeeper?.takeObjection() ?? application.schemaKeeper?.obstacle {
            throw StorageError(.stateMachine, reason)
        }
        guard application.schemaKeeper?.doubtsState == true else { return }
        throw StorageError(.stateMachine, SchemaDesk.doubt + ": use the program that had the first schema's types")
    }

    /// Writes a state machine's state to a new file, after ``execute(in:)``.
    public func write(_ application: any Application, to path: String) throws(StorageError) -> BackupDescription {
        func written<Value>(_ body: () throws -> Value) throws(StorageError) -> Value {
            do { return try body() } catch {
                throw StorageError(.stateMachine, "the state machine could not write its snapshot: \(error)")
            }
        }
        let digest = application.stateDigest
        try written { try application.beginSnapshot() }
        defer { application.endSnapshot() }
        var writtenBytes: UInt64 = 0
        return try Backup.write(
            to: path, of: directory.superblock, slot: slot, cut: cut, digest: digest, feedsOf: directory.path,
            filesOn: application.snapshotFiles?.disk
        ) {
            (room) throws(StorageError) in
            let piece = try written { try application.continueSnapshot(into: room) }
            writtenBytes += UInt64(piece.bytes)
            progress("writing the state", writtenBytes, 0)
            return piece
        }
    }
}

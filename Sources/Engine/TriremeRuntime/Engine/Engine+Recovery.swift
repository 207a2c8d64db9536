// What a restart tells the engine, in stream order, before it exists (PROTOCOL §9).
import TriremeCore
import TriremeStorage
import TriremeTransport

private struct BatchName: Hashable {
    var lane: ReplicaID
    var generation: Generation
    var sequence: UInt64
    init(_ batch: BatchDescriptor) {
        lane = batch.lane
        generation = batch.generation
        sequence = batch.sequence
    }
}

/// The engine's memory of what its log holds, filled while the log is opened.
public struct RecoveredState: ~Copyable {
    var core: ReplicaCore
    let store: BatchStore
    var retention: LogRetention
    /// A place at or before the next item's record.
    private var lastOffset: UInt64 = 0
    /// Batches whose predecessors were carried forward, which come later in the stream.
    private var ahead: [BatchName: StoredBatch] = [:]
    /// Batches whose record is damaged, and of which no other copy was read.
    var damage = LostBatches()
    var notices = Notices()
    let restoreCheck: RestoreCheck
    var proof: ReplayProof = ReplayProof()

    public init(_ settings: EngineSettings) {
        restoreCheck = RestoreCheck(settings)
        core = ReplicaCore(settings.core, isForgetful: settings.isForgetful, seed: settings.seed)
        store = BatchStore(capacity: settings.batchIndexCapacity)
        retention = LogRetention(slots: settings.core.entryHistorySlots)
    }

    public mutating func take(_ event: RecoveryEvent) throws(StorageError) {
        switch event {
        case .snapshot(let snapshot):
            core.recover(snapshotSlot: snapshot.slot, cut: snapshot.cut)
            retention.note(snapshotSlot: snapshot.slot)
        case .batch(let batch, let offset, _): take(batch, offset, isDamaged: false)
        case .item(let item): take(item)
        case .mark(let mark, let writer): proof.take(mark, writer: writer)
        case .damagedBatch(let batch, let offset): take(batch, offset, isDamaged: true)
        }
        // Before the start writes anything.
        if let refusal = core.configuration.knows.refusal(of: core.versions) {
            throw StorageError(.version, refusal)
        }
    }

    /// Puts the state of the snapshot that the superblock names into the application. One that cannot be read, while the log is
    /// whole, is fetched from another replica later (PROTOCOL §9); where there is none it is a refusal.
    ///
    /// - Parameter advanced: told after each piece how many bytes it had; may end the start.
    /// - Returns: what is wrong with the snapshot, if anything is.
    mutating func restoreSnapshot<Device: StorageDevice & ~Copyable>(
        of log: inout Log<Device>, into application: any Application,
        advanced: (Int) throws(StorageError) -> Void = { _ in }
    ) throws(StorageError) -> StorageError? {
        let files = application.snapshotFiles
        try files?.start()
        guard let snapshot = log.snapshotDescription else {
            try application.beginEmpty()
            files?.noteStart(with: nil, isOpen: true)
            return nil
        }
        do throws(StorageError) {
            let warning = try application.restore(
                snapshot, name: log.currentSnapshot?.name, digest: log.currentSnapshot?.digest, restoreCheck
            ) {
                (take) throws(StorageError) in
                try log.readSnapshotNow { (piece, isLast) throws(StorageError) in
                    try take(piece, isLast)
                    try advanced(piece.count)
                }
            }
            if let warning {
                notices.add(warning)
                proof.waive(through: .max)
            }
            files?.noteStart(with: log.currentSnapshot?.name, isOpen: true)
            return nil
        } catch {
            guard error.code == .damaged, !core.membership.isAlone else { throw error }
            core.lackSnapshot()
            files?.noteStart(with: log.currentSnapshot?.name, isOpen: false)
            return error
        }
    }

    /// Drops the marks where a replay need not reach them.
    ///
    /// - Parameter isExcused: the state that they describe was outvoted, or a part of its order is lost for good.
    mutating func waiveProof(_ settings: EngineSettings, isExcused: Bool) {
        let isWaived: Bool = isExcused || settings.core.isWitness || !settings.provesReplay
        proof.waive(through: isWaived ? .max : core.snapshot.slot)
        proof.accept(through: settings.acceptsReplayThroughSlot)
        guard let slot = proof.acceptedSlot else { return }
        notices.add(
            "replay: the results through slot \(slot) are not checked, since \(.setting("acceptsReplayThroughSlot")) accepts them: remove that setting once all members are ready"
        )
    }

    /// A batch that the log holds, or of which it knows name and checksum. One that the snapshot covers is still of use to others.
    private mutating func take(_ batch: BatchDescriptor, _ offset: UInt64, isDamaged: Bool) {
        lastOffset = offset
        var stored = StoredBatch(batch: batch, offset: offset, buffer: nil, sealedAt: 0)
        stored.isDamaged = isDamaged
        if let known = store.cell(batch.lane, batch.generation, batch.sequence), known.pointee.batch == batch {
            // A second copy, carried forward or repaired: the later one, unless it alone is damaged.
            guard !isDamaged || known.pointee.isDamaged else { return }
            known.pointee.offset = offset
            known.pointee.isDamaged = isDamaged
            if !isDamaged { damage.remove(batch) }
            return
        }
        guard !core.isAhead(batch) else {
            if isDamaged, let known = ahead[BatchName(batch)], !known.isDamaged { return }
            ahead[BatchName(batch)] = stored
            return
        }
        // One that the core has passed is still of use to others, as long as no other needs its ring.
        guard recover(batch, isDamaged) || store.hasPlace(batch) else { return }
        store.insert(stored, lanes: core.lanes)
        var name = BatchName(batch)
        name.sequence += 1
        while let next = ahead.removeValue(forKey: name), recover(next.batch, next.isDamaged) {
            store.insert(next, lanes: core.lanes)
            name.sequence += 1
        }
    }
    private mutating func recover(_ batch: BatchDescriptor, _ isDamaged: Bool) -> Bool {
        guard core.recover(batch) else { return false }
        if isDamaged { damage.add(batch) }
        return true
    }

    /// The log is read. Batches behind lost ones are kept by a replica that is alone, behind places for what is lost.
    public mutating func finish() {
        guard core.membership.isAlone, !ahead.isEmpty else { return }
        let rest = ahead.values.sorted { $0.batch.position < $1.batch.position }
        ahead = [:]
        for stored in rest {
            var lost = BatchDescriptor(
                lane: stored.batch.lane, generation: stored.batch.generation, sequence: 0, payloadBytes: 0,
                payloadChecksum: 0,
                count: 0, stride: 0, digest: 0)
            lost.sequence = (core.lanes.track(lost.lane, lost.generation)?.appended ?? 0) + 1
            while lost.sequence < stored.batch.sequence, recover(lost, true) {
                var place = stored
                (place.batch, place.isDamaged) = (lost, true)
                store.insert(place, lanes: core.lanes)
                lost.sequence += 1
            }
            if recover(stored.batch, stored.isDamaged) { store.insert(stored, lanes: core.lanes) }
        }
    }

    private mutating func take(_ item: LogItem) {
        switch item {
        case .vote(let slot, _, _, _) where slot > core.snapshot.slot,
            .decidedEntry(let slot, _) where slot > core.snapshot.slot,
            .closed(let slot, _) where slot > core.snapshot.slot:
            retention.note(slot, at: lastOffset, snapshotSlot: core.snapshot.slot)
        default: break
        }
        core.recover(item)
    }
}

extension Application {
    /// Executes a batch to its end, for callers that have no turns. It spins while threads execute, so only tests may use it with those.
    package func apply(
        _ batch: BatchDescriptor, payload: UnsafeRawPointer, slot: UInt64, timestamp: UInt64, isOwn: Bool
    ) {
        guard !execute(batch, payload: payload, slot: slot, timestamp: timestamp, isOwn: isOwn) else { return }
        while takeExecuted() == 0, failure == nil {}
    }

    func use(_ versions: Versions) {
        use(level: versions.level)
        use(version: versions.machine)
    }

    func beginEmpty() throws(StorageError) {
        do { try beginWithoutSnapshot() } catch {
            throw error as? StorageError
                ?? StorageError(.stateMachine, "the state machine could not open its files: \(error)")
        }
    }

    /// Replaces the state by a snapshot, whose pieces `read` gives in their order.
    ///
    /// - Returns: a warning for the log, if there is one.
    func restore(
        _ snapshot: SnapshotDescription, name: SnapshotName? = nil, digest: UInt64?, _ check: RestoreCheck,
        read: ((UnsafeRawBufferPointer, Bool) throws(StorageError) -> Void) throws(StorageError) -> Void
    ) throws(StorageError) -> Sentence? {
        func taken(_ body: () throws -> Void) throws(StorageError) {
            do {
                try body()
                _ = try isRestoringBeside(waits: true)
            } catch let error as StorageError {
                throw error
            } catch {
                throw StorageError(
                    .stateMachine, "the snapshot of slot \(snapshot.slot) could not be restored: \(error)")
            }
        }
        use(snapshot.cut.versions)
        try taken { try beginRestore(slot: name?.contentSlot ?? snapshot.slot) }
        try read { (piece, isLast) throws(StorageError) in
            try taken { try restore(piece, isLast: isLast) }
        }
        do {
            return try check.check(self, written: digest, slot: snapshot.slot)
        } catch {
            throw StorageError(.stateMachine, failure?.text ?? error.description)
        }
    }
}

// Which batches this replica holds in buffers, which may come next, and which are being read back (ARCHITECTURE, principle 6).
import CTrireme
import TriremeCore
import TriremeStorage
import TriremeTransport

/// What becomes of a lane's next batch.
enum Admission: Equatable {
    /// It is logged, and its buffer kept until it is executed.
    case buffered
    /// It is logged, and read back when it is executed.
    case logged
    case refused
}

package struct BatchCache: ~Copyable {
    private let pinned = Pinned()
    package let store: BatchStore
    let early: EarlyBatches
    /// Batches that came early found no room when their turn came.
    var earlyWaits = false
    var reads = PendingReads()
    let pool: BufferPool
    private let batchBytes: Int
    private let laneShare: Int
    /// Per lane, received batches that wait for execution in a buffer.
    private(set) var waiting = InlineArray<16, Int>(repeating: 0)
    private var retained: Retained
    var backlog: MemoryBacklog

    package init(_ settings: EngineSettings, store: consuming BatchStore, pool: BufferPool) {
        self.store = store
        self.pool = pool
        early = EarlyBatches()
        batchBytes = settings.batchBytes
        laneShare = settings.laneShare
        backlog = MemoryBacklog(capacity: settings.backlogBytes)
        retained = Retained(own: settings.retainedOwn, received: settings.retainedReceived)
    }

    // MARK: Room

    /// What room in the log is judged by: members may send larger batches than this replica does.
    var largestBatchBytes: Int { max(batchBytes, store.largestFrameBytes) }

    /// Whether the store can remember where the batch is until a durable snapshot covers it.
    func isNameable(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64, core: borrowing ReplicaCore)
        -> Bool
    {
        let covered = core.snapshot.cut[lane.index]
        return sequence - (covered.generation == generation ? min(covered.sequence, sequence) : 0) <= store.capacity
    }
    /// How many more of a lane's batches may wait in buffers; negative where too many do.
    func freePlaces(_ lane: ReplicaID, wantsBuffers: Bool) -> Int {
        (wantsBuffers ? 1 : laneShare) - waiting[lane.index]
    }

    /// Whether a lane's next batch may take a buffer and room in the log now. One that execution waits for may even where
    /// others may not: only executing it frees anything. While the network's reserve is low a lane keeps one batch
    /// at most: repair comes through the reserve, and a backlog of one lane would take what another one's has to come through.
    /// One that the next vote waits for goes to the log all the same, but keeps no buffer: nothing is decided without it.
    func admission<Device: StorageDevice & ~Copyable>(
        _ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64, cursor: ExecutionCursor, wantsBuffers: Bool,
        core: borrowing ReplicaCore, log: borrowing Log<Device>
    ) -> Admission {
        guard isNameable(lane, generation, sequence, core: core) else { return .refused }
        if cursor.awaits(lane, generation, sequence) {
            return log.canAppendAwaited(largestBatchBytes) ? .buffered : .refused
        }
        if freePlaces(lane, wantsBuffers: wantsBuffers) > 0, log.canAppend(largestBatchBytes) { return .buffered }
        // Where the log has no room for votes either, what is left is for what execution waits for.
        return core.awaitsForVote(lane, generation, sequence) && log.device.isDurable && log.canAppendItems
            && log.canAppendAwaited(largestBatchBytes) ? .logged : .refused
    }

    // MARK: Buffers

    /// A batch goes to the log from its buffer.
    ///
    /// - Parameter keeping: whether it stays in the buffer until it is executed.
    mutating func hold(_ buffer: UInt32, of lane: ReplicaID, keeping: Bool, isWritten: Bool = false) {
        pool.hold(buffer, !keeping ? .write : isWritten ? .execution : [.write, .execution])
        if keeping, pool.kind(buffer) == .receive { waiting[lane.index] += 1 }
    }
    func drop<Wire: Network & ~Copyable>(_ buffer: UInt32, _ hold: Hold, network: inout Wire) {
        if pool.drop(buffer, hold) { reclaimed(buffer, network: &network) }
    }
    /// A buffer became free: those to receive into go back to the network at once.
    func reclaimed<Wire: Network & ~Copyable>(_ buffer: UInt32, network: inout Wire) {
        if pool.kind(buffer) == .receive, let again = pool.take(.receive) {
            network.provide(buffer: again, at: pool.frame(again))
        }
    }
    /// A batch that waited in its buffer will not be executed from there.
    mutating func discard<Wire: Network & ~Copyable>(
        _ cell: UnsafeMutablePointer<StoredBatch>, _ buffer: UInt32, network: inout Wire
    ) {
        if pool.kind(buffer) == .receive { waiting[cell.pointee.batch.lane.index] -= 1 }
        cell.pointee.buffer = nil
        drop(buffer, .execution, network: &network)
    }

    /// A batch was executed: its buffer is retained for repair for a while, and the oldest retained one goes.
    mutating func executed<Wire: Network & ~Copyable>(
        _ cell: UnsafeMutablePointer<StoredBatch>, _ buffer: UInt32, slot: UInt64, isDurable: Bool,
        core: inout ReplicaCore, network: inout Wire
    ) {
        let kind = pool.kind(buffer)
        guard kind != .reserve else { return discard(cell, buffer, network: &network) }
        if kind == .receive { waiting[cell.pointee.batch.lane.index] -= 1 }
        pool.hold(buffer, .repair)
        drop(buffer, .execution, network: &network)
        if let oldest = retained.push(buffer, kind, holding: cell.pointee.batch, of: slot) {
            letGo(oldest, isDurable: isDurable, core: &core, network: &network)
        }
    }
    /// Gives the network buffers that are only kept: executed batches first, then those that came early, which can be asked for
    /// again. So whatever is missing always finds room, and a replica that fell behind gets on.
    mutating func relieve<Wire: Network & ~Copyable>(isDurable: Bool, core: inout ReplicaCore, network: inout Wire) {
        while network.wantsBuffers {
            if let oldest = retained.pop(.receive) {
                letGo(oldest, isDurable: isDurable, core: &core, network: &network)
            } else if let buffer = early.takeLatest() {
                drop(buffer, [], network: &network)
            } else {
                return
            }
        }
    }
    private mutating func letGo<Wire: Network & ~Copyable>(
        _ item: Retained.Item, isDurable: Bool, core: inout ReplicaCore, network: inout Wire
    ) {
        var lostSlot = item.slot
        if let cell = store.cell(item.batch.lane, item.batch.generation, item.batch.sequence),
            cell.pointee.buffer == item.buffer
        {
            cell.pointee.buffer = nil
            if !isDurable { lostSlot = backlog.keep(cell, payload: pool.payload(item.buffer), slot: item.slot) }
        }
        // Without a disk that was the only copy here: whoever lacks it learns that this replica no longer has it.
        if !isDurable { core.note(.releasedSlots(below: lostSlot + 1)) }
        drop(item.buffer, .repair, network: &network)
    }

    /// Memory flips, so a batch is compared with its owner's checksum once more before it is executed, written again or given to another
    /// replica. A difference ends this replica, since its log was written from the same memory.
    ///
    /// Cost: one pass over the payload. Where the CPUs are the bottleneck, that is 7 % of the throughput of
    /// `trireme bench --command-bytes 8192`; prefetching further ahead gained nothing.
    func isStillWhole(_ batch: BatchDescriptor, in buffer: UInt32, tally: inout Tally) -> Bool {
        guard trm_crc32c(0, pool.payload(buffer), Int(batch.payloadBytes)) != batch.payloadChecksum else { return true }
        tally.failure = EngineFailure(
            "memory: the bytes of lane \(batch.lane), generation \(batch.generation), sequence \(batch.sequence) changed while they "
                + "lay in memory; they were neither executed nor given to others; test this machine's memory, then start the replica again"
        )
        return false
    }

    // MARK: Reading back

    /// Whether the log gives a batch back: its write is over, and its segment is not given up.
    func isReadable<Device: StorageDevice & ~Copyable>(_ stored: StoredBatch, log: borrowing Log<Device>) -> Bool {
        log.device.isDurable && !stored.isDamaged && stored.offset < log.durableOffset
            && stored.offset >= log.oldestNeeded
    }
    mutating func startRead<Device: StorageDevice & ~Copyable>(
        _ stored: StoredBatch, for purpose: PendingRead.Purpose, log: inout Log<Device>, tally: inout Tally
    ) {
        guard log.canRead, let buffer = pool.take(.reserve) else { return }
        pool.hold(buffer, .filling)
        tally.counters.readBacks += 1
        reads.add(PendingRead(buffer: buffer, batch: stored.batch, offset: stored.offset, purpose: purpose))
        log.read(
            recordAt: stored.offset, bytes: roundedToPages(Limits.headerBytes + Int(stored.batch.payloadBytes)),
            into: pool.frame(buffer), for: .batch(buffer: buffer))
    }
}

// Execution in the order of the cuts (PROTOCOL §5), from the buffers where the batches still are, or read back from the log.
import TriremeCore
import TriremeStorage
import TriremeTransport

/// The batches being executed.
struct ExecutionCursor {
    var lane = ReplicaID(0)
    var generation = Generation.zero
    var next: UInt64 = 1
    var last: UInt64 = 0
    var slot: UInt64 = 0
    var timestamp: UInt64 = 0
    /// Whether a step is under way.
    var isActive = false
    /// The batch that execution was last found to wait for.
    var lacking: UInt64 = 0
}

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Batches executed in one turn at most, so that receiving and voting go on meanwhile.
    private static var batchesPerTurn: Int { 64 }
    /// What others and the disk wait for leaves before execution that takes longer, and otherwise with the system call that ends the turn. If it always
    /// left before, `trireme bench --durability memory --rate 5000000` would have a 90th percentile 1.3 times as high.
    static var quickNanoseconds: UInt64 { 20_000 }

    mutating func execute() {
        takeExecuted()
        hasMoreToExecute = false
        guard failure == nil, !executionWaits else { return }
        var budget = Self.batchesPerTurn
        while budget > 0 {
            if cursor.isActive {
                guard cursor.next <= cursor.last else {
                    cursor.isActive = false
                    continue
                }
                guard application.hasRoom, executeNext() else { return }
                budget -= 1
                continue
            }
            // A snapshot that is due is taken between two slots.
            if snapshots.isWanted, core.executor.isBetweenSlots { return }
            switch core.nextExecution() {
            case .batches(let slot, let lane, let generation, let first, let last, let timestamp):
                cursor = ExecutionCursor(
                    lane: lane, generation: generation, next: first, last: last, slot: slot, timestamp: timestamp,
                    isActive: true)
            case .endOfSlot(let slot):
                dropAbandoned()
                guard follow(core.executor.cut.versions) else { return }
                states.endSlot(slot, time: core.executor.cut.timestamp, now: now)
                continue
            case nil: return
            }
        }
        hasMoreToExecute = true
    }

    /// What comes next is executed as these versions say: a replica that does not know them ends before it (PROTOCOL §10 ◆).
    mutating func follow(_ versions: Versions) -> Bool {
        guard versions != followed else { return true }
        if let refusal = settings.core.knows.refusal(of: versions) {
            failure = EngineFailure(refusal)
            return false
        }
        followed = versions
        application.use(version: versions.machine)
        return true
    }

    /// What execution waits for, and how many received batches of each lane wait for it: for traces.
    public var waitingForExecution: String {
        let waits = (0..<settings.core.members).map { "\(waiting[$0])" }.joined(separator: " ")
        return
            (cursor.isActive
            ? "at slot \(cursor.slot) \(cursor.lane)/\(cursor.generation):\(cursor.next)…\(cursor.last), " : "")
            + "waiting \(waits), \(network.wantsBuffers ? "wants buffers" : "has buffers")"
    }

    /// Executes the batch at the cursor, if it is at hand.
    private mutating func executeNext() -> Bool {
        guard let cell = store.cell(cursor.lane, cursor.generation, cursor.next) else {
            if cursor.lacking != cursor.next {
                // It may have been refused while others were waited for: it is asked for anew, soon.
                cursor.lacking = cursor.next
                asks[cursor.lane.index].stop()
            }
            core.noteNeeded(cursor.lane, cursor.generation, through: cursor.last)
            core.considerStranded(slot: cursor.slot)
            return false
        }
        guard let buffer = cell.pointee.buffer else {
            // Only others have it, if anybody has.
            if cell.pointee.isDamaged { core.considerStranded(slot: cursor.slot) }
            readAhead()
            return false
        }
        letLeave(before: cell.pointee.batch.count)
        guard isStillWhole(cell.pointee.batch, in: buffer) else { return false }
        let isOwn = cursor.lane == settings.core.me && cursor.generation == settings.generation
        let isDone = application.execute(
            cell.pointee.batch, payload: pool.payload(buffer), slot: cursor.slot, timestamp: cursor.timestamp,
            isOwn: isOwn)
        if isDone {
            counters.executedBatches += 1
            counters.executedCommands += UInt64(cell.pointee.batch.count)
        } else {
            pool.hold(buffer, .executing)
            handed.add(buffer, commands: cell.pointee.batch.count, slot: cursor.slot)
        }
        if cursor.next == cursor.last { store.executed(cursor.lane, cursor.generation, slot: cursor.slot) }
        if isOwn { own.executed = cursor.next }
        executed(cell, buffer)
        cursor.next += 1
        return true
    }

    /// Sends first what has waited in this turn, unless the commands are few or quick.
    private mutating func letLeave(before commands: UInt32) {
        let takes = UInt64(commands) * commandNanoseconds
        guard takes > quickNanosecondsLeft else {
            quickNanosecondsLeft -= takes
            return
        }
        stages.end(.execute, work: 0)
        flush()
    }

    /// Takes back the buffers that other threads have executed. They may have done something else, too, so they are always asked.
    private mutating func takeExecuted() {
        for _ in 0..<application.takeExecuted() {
            let batch = handed.removeFirst()
            counters.executedBatches += 1
            counters.executedCommands += UInt64(batch.commands)
            drop(batch.buffer, .executing)
        }
    }
    /// The last slot whose commands were all executed, here or by other threads.
    public var executedSlot: UInt64 { min(core.executor.slot, handed.firstSlot - 1) }

    /// Where a lane's generation rose, what was received of lower ones is executed nowhere: their buffers come back.
    private mutating func dropAbandoned() {
        for lane in 0..<settings.core.members {
            let generation = core.executor.cut[lane].generation
            guard executedGenerations[lane] < generation else { continue }
            executedGenerations[lane] = generation
            while let cell = store.firstCell(
                ReplicaID(lane), below: generation, { pool.holds($0).contains(.execution) }),
                let buffer = cell.pointee.buffer
            {
                if pool.kind(buffer) == .receive { waiting[lane] -= 1 }
                cell.pointee.buffer = nil
                drop(buffer, .execution)
            }
        }
    }

    /// A batch was executed: its buffer is retained for repair for a while, the oldest retained one goes.
    private mutating func executed(_ cell: UnsafeMutablePointer<StoredBatch>, _ buffer: UInt32) {
        let kind = pool.kind(buffer)
        if kind == .receive { waiting[cell.pointee.batch.lane.index] -= 1 }
        guard kind != .reserve else {
            cell.pointee.buffer = nil
            drop(buffer, .execution)
            return
        }
        pool.hold(buffer, .repair)
        drop(buffer, .execution)
        if let oldest = retained.push(buffer, kind, holding: cell.pointee.batch, of: cursor.slot) {
            letGo(oldest)
        }
    }

    /// Reads the batches that come next back from the log, after a restart and for a replica that catches up: in the order of
    /// execution, over as many slots as are decided, up to the first one that is not to be had here.
    private mutating func readAhead() {
        guard readAhead(cursor.lane, cursor.generation, cursor.next, cursor.last) else { return }
        var ahead = core.executor
        while let step = core.lookAhead(&ahead) {
            guard case .batches(_, let lane, let generation, let first, let last, _) = step else { continue }
            guard readAhead(lane, generation, first, last) else { return }
        }
    }
    /// Returns whether all of these are here or on their way.
    private mutating func readAhead(
        _ lane: ReplicaID, _ generation: Generation, _ first: UInt64, _ last: UInt64
    ) -> Bool {
        for sequence in first...last {
            guard let cell = store.cell(lane, generation, sequence) else { return false }
            if cell.pointee.buffer != nil || reads.isReading(offset: cell.pointee.offset) { continue }
            // What execution waits for comes before what it will want later, and that leaves room for carrying (Engine+Carry).
            let isNext = lane == cursor.lane && generation == cursor.generation && sequence == cursor.next
            let kept = isNext ? EngineSettings.reserveBuffers / 4 : EngineSettings.reserveBuffers / 2 + 1
            guard isReadable(cell.pointee), pool.freeCount(.reserve) > kept, log.canRead else { return false }
            startRead(cell.pointee, for: .execution)
        }
        return true
    }

    /// Whether the log gives a batch back: its write is over, and its segment is not given up.
    func isReadable(_ stored: StoredBatch) -> Bool {
        log.device.isDurable && !stored.isDamaged && stored.offset < log.durableOffset
            && stored.offset >= log.oldestNeeded
    }

    mutating func startRead(_ stored: StoredBatch, for purpose: PendingRead.Purpose) {
        guard log.canRead, let buffer = pool.take(.reserve) else { return }
        pool.hold(buffer, .filling)
        counters.readBacks += 1
        reads.add(PendingRead(buffer: buffer, batch: stored.batch, offset: stored.offset, purpose: purpose))
        log.read(
            recordAt: stored.offset, bytes: roundedToPages(Limits.headerBytes + Int(stored.batch.payloadBytes)),
            into: pool.frame(buffer), for: .batch(buffer: buffer))
    }

    /// A record was read back; it must be what the index says, or the log is damaged.
    mutating func readBack(_ buffer: UInt32, _ result: LogReadResult) {
        guard let read = reads.remove(buffer: buffer) else { preconditionFailure("a read ended that never began") }
        guard read.offset >= log.oldestNeeded else {
            // Its segment was recycled meanwhile: others no longer get this batch from here.
            drop(buffer, .filling)
            return
        }
        guard result != .failed else {
            failure = EngineFailure(
                "the log record of lane \(read.batch.lane), generation \(read.batch.generation), sequence "
                    + "\(read.batch.sequence) at stream offset \(read.offset) can no longer be read; the disk is failing: "
                    + "check it (dmesg, smartctl) before you start this replica again")
            return
        }
        guard result == .whole, log.verify(pool.frame(buffer), offset: read.offset) == read.batch else {
            foundDamaged(read.batch, at: read.offset)
            drop(buffer, .filling)
            return
        }
        switch read.purpose {
        case .execution:
            // A snapshot may have been installed meanwhile that covers it.
            if core.executor.cut[read.batch.lane.index] < read.batch.position,
                let cell = store.cell(read.batch.lane, read.batch.generation, read.batch.sequence),
                cell.pointee.buffer == nil
            {
                cell.pointee.buffer = buffer
                pool.hold(buffer, .execution)
            }
        case .repair(let member): sendRepair(read.batch, buffer: buffer, to: member)
        case .carry: carry(read.batch, from: buffer)
        }
        drop(buffer, .filling)
    }
}

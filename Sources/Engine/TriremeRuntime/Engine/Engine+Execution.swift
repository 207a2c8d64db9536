// Execution in the order of the cuts (PROTOCOL §5), from the buffers where the batches still are, or read back from the log.
import TriremeCore
import TriremeStorage
import TriremeTransport

/// The batches being executed.
package struct ExecutionCursor {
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

    /// Between two steps.
    package static var idle: ExecutionCursor { ExecutionCursor() }

    /// Whether a batch is among the next few to be executed.
    func awaits(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64) -> Bool {
        isActive && self.lane == lane && self.generation == generation && next <= sequence
            && sequence <= min(last, next + 7)
    }
}

/// How far execution has come.
struct Execution: ~Copyable {
    var expander: BatchExpander
    var cursor = ExecutionCursor()
    /// Per lane, the generation that was executed last.
    var generations = InlineArray<16, Generation>(repeating: .zero)
    /// Handed to threads that execute beside the reactor.
    var handed = HandedBatches()
    /// What is executed as these say.
    var followed = Versions.first
    var timers = TimerPrompt()
    /// What the application was last told.
    var trust: StateTrust = .sound
}

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Batches executed in one turn at most, so that receiving and voting go on meanwhile.
    private static var batchesPerTurn: Int { 64 }
    /// What others and the disk wait for leaves before execution that takes longer, and otherwise with the system call that ends the turn. If it always
    /// left before, `trireme bench --durability memory --rate 5000000` would have a 90th percentile 1.3 times as high.
    static var quickNanoseconds: UInt64 { 20_000 }

    mutating func execute() {
        takeExecuted()
        turnState.hasMoreToExecute = false
        guard failure == nil, !executionWaits else { return }
        var budget = Self.batchesPerTurn
        while budget > 0 {
            if execution.cursor.isActive {
                guard execution.cursor.next <= execution.cursor.last else {
                    guard execution.handed.firstSlot == .max || !application.isFiring else { return }
                    execution.cursor.isActive = false
                    continue
                }
                guard application.hasRoom else { return }
                // The application may have waited for its threads since this turn began.
                if execution.handed.isFull { takeExecuted() }
                guard executeNext() else { return }
                budget -= 1
                continue
            }
            // A snapshot that is due is taken between two slots.
            if snapshots.taker.isWanted, core.executor.isBetweenSlots { return }
            let next = core.nextExecution()
            if let next { outbox.observer?.executes(next) }
            switch next {
            case .batches(let slot, let lane, let generation, let first, let last, let timestamp):
                execution.cursor = ExecutionCursor(
                    lane: lane, generation: generation, next: first, last: last, slot: slot, timestamp: timestamp,
                    isActive: true)
            case .endOfSlot(let slot):
                dropAbandoned()
                if schemas.hasLimits || core.executor.cut.versions != execution.followed {
                    guard follow(core.executor.cut.versions) else { return }
                    schemas.keeper?.endSlot()
                    guard heedSchema() else { return }
                }
                states.endSlot(slot, time: core.executor.cut.timestamp, now: now)
                if states.awaitsProof(after: slot) { return }
                continue
            case nil: return
            }
        }
        turnState.hasMoreToExecute = true
    }

    /// What comes next is executed as these versions say: a replica that does not know them ends before it (PROTOCOL §10 ◆).
    mutating func follow(_ versions: Versions) -> Bool {
        guard versions != execution.followed else { return true }
        if let refusal = settings.core.knows.refusal(of: versions) {
            failure = EngineFailure(refusal)
            return false
        }
        execution.followed = versions
        application.use(versions)
        return true
    }

    /// Returns whether execution may go on under the schema in force (PROTOCOL §21 ◆).
    mutating func heedSchema() -> Bool {
        guard let reason = schemas.takeObjection(now: now) else { return true }
        failure = EngineFailure(reason)
        return false
    }

    /// Returns whether the program has executed the batch. If not, a snapshot has to lead past it ◆.
    private mutating func heedLimits() -> Bool {
        guard heedSchema() else { return false }
        guard let obstacle = schemas.keeper?.obstacle else { return true }
        guard !schemas.hasCaughtUp,
            catchUp.bypass(slot: execution.cursor.slot, because: obstacle, core: &core, now: now)
        else {
            failure = EngineFailure(obstacle)
            return false
        }
        note(
            "state: this replica waits for another member's snapshot, and needs no help if one comes; otherwise, \(obstacle)"
        )
        rounds.isWanted = true
        return false
    }

    /// Execution stays at the first schema's note, so it comes here again after an attempt that failed ◆.
    private mutating func replaceDoubtfulState() {
        let others = core.membership.others.subtracting(core.membership.stateless)
        guard
            let donor = others.first(where: { isHeard($0) })
                ?? others.first(where: { _ in true })
        else {
            failure = EngineFailure(
                SchemaDesk.doubt
                    + ": delete the files schema and service, and start the first schema's program once; if the other program has taken a snapshot here, restore a backup instead"
            )
            return
        }
        note(
            "schema: \(SchemaDesk.doubt), so it waits for another member's state; if all members say this, delete their files schema and service, and start the first schema's program once; if the other program has taken a snapshot, restore a backup instead"
        )
        _ = states.beginResync(among: others, stateBytes: stateBytes, now: now, core: &core)
        step(.handOver(to: donor))
    }

    /// What execution waits for, and how many received batches of each lane wait for it: for traces.
    public var waitingForExecution: String {
        let waits = (0..<core.membership.width).map { "\(batches.waiting[$0])" }.joined(separator: " ")
        return
            (execution.cursor.isActive
            ? "at slot \(execution.cursor.slot) \(execution.cursor.lane)/\(execution.cursor.generation):\(execution.cursor.next)…\(execution.cursor.last), "
            : "")
            + "waiting \(waits), \(network.wantsBuffers ? "wants buffers" : "has buffers")"
    }

    /// Executes the batch at the cursor, if it is at hand.
    private mutating func executeNext() -> Bool {
        if catchUp.bypassesFirstBatch(core: &core, now: now) { return false }
        guard let cell = batches.store.cell(execution.cursor.lane, execution.cursor.generation, execution.cursor.next)
        else {
            if execution.cursor.lacking != execution.cursor.next {
                // It may have been refused while others were waited for: it is asked for anew, soon.
                execution.cursor.lacking = execution.cursor.next
                repair.restart(execution.cursor.lane)
            }
            core.note(
                .executionAwaits(execution.cursor.lane, execution.cursor.generation, through: execution.cursor.last))
            core.note(.lacksBatch(slot: execution.cursor.slot))
            return false
        }
        guard let buffer = cell.pointee.buffer else {
            // Only others have it, if anybody has.
            if cell.pointee.isDamaged { core.note(.lacksBatch(slot: execution.cursor.slot)) }
            readAhead()
            return false
        }
        letLeave(before: cell.pointee.batch.count)
        guard batches.isStillWhole(cell.pointee.batch, in: buffer, tally: &tally) else { return false }
        let isOwn = execution.cursor.lane == settings.core.me && execution.cursor.generation == settings.generation
        if isOwn, reads.isActive, !serveReads(before: execution.cursor.next) { return false }
        var commands = cell.pointee.batch.count
        let isDone: Bool
        if cell.pointee.batch.isEmpty || settings.core.isWitness {
            if cell.pointee.batch.form == .note {
                schemas.keeper?.take(
                    note: .init(start: pool.payload(buffer), count: Int(cell.pointee.batch.payloadBytes)),
                    of: cell.pointee.batch)
                rounds.isWanted = true
                guard heedSchema() else { return false }
                guard schemas.keeper?.doubtsState != true else {
                    replaceDoubtfulState()
                    return false
                }
            }
            isDone = application.executeEmpty(
                cell.pointee.batch, slot: execution.cursor.slot, timestamp: execution.cursor.timestamp)
        } else if cell.pointee.batch.isCompressed {
            guard let outcome = expandAndExecute(cell.pointee.batch, in: buffer, isOwn: isOwn) else { return false }
            (isDone, commands) = outcome
        } else {
            isDone = application.execute(
                cell.pointee.batch, payload: pool.payload(buffer), slot: execution.cursor.slot,
                timestamp: execution.cursor.timestamp, isOwn: isOwn)
        }
        guard !schemas.hasLimits || heedLimits() else { return false }
        if isDone {
            tally.counters.executedBatches += 1
            tally.counters.executedCommands += UInt64(commands)
            // Waking a thread costs a system call, so under load that waits for the end of the turn.
            if isOwn { agents.deliverOutcomes() }
            if isOwn, core.routes.isActive { gateway.turnEnded() }
        } else {
            pool.hold(buffer, .executing)
            execution.handed.add(buffer, commands: commands, slot: execution.cursor.slot)
        }
        if execution.cursor.next == execution.cursor.last {
            batches.store.executed(execution.cursor.lane, execution.cursor.generation, slot: execution.cursor.slot)
        }
        if isOwn { own.noteExecuted(execution.cursor.next) }
        own.sizer.noteExecuted(
            bytes: Int(cell.pointee.batch.payloadBytes),
            ownLatency: isOwn ? now - min(now, cell.pointee.sealedAt) : nil, orderTime: execution.cursor.timestamp)
        batches.executed(
            cell, buffer, slot: execution.cursor.slot, isDurable: log.device.isDurable, core: &core, network: &network)
        execution.cursor.next += 1
        return true
    }

    /// Returns whether the batch is done or other threads have it, and how many commands are executed; `nil` if this replica has failed.
    @inline(never)
    private mutating func expandAndExecute(_ batch: BatchDescriptor, in buffer: UInt32, isOwn: Bool) -> (Bool, UInt32)?
    {
        let slot = execution.cursor.slot
        switch execution.expander.expand(batch, payload: pool.payload(buffer)) {
        case .expanded(let original, let payload):
            let isDone = application.execute(
                original, payload: payload, slot: slot, timestamp: execution.cursor.timestamp, isOwn: isOwn)
            if !isDone { execution.expander.keep() }
            return (isDone, batch.count)
        case .malformed:
            tally.counters.malformedBatches += 1
            note(BatchExpander.notice(batch, slot: slot))
            application.skipLost(in: slot, lane: batch.lane)
            if isOwn { application.skipOwn(batches: 1) }
            return (true, 0)
        case .failed(let reason):
            failure = EngineFailure(reason)
            return nil
        }
    }

    /// Works out when an empty batch is needed for the next timer.
    mutating func reviewTimers() {
        let timer = application.nextTimer
        guard timer < .max, !states.isRefusing, let time = core.clock.time else { return execution.timers.rest() }
        // A witness knows no timers, so the next voter stands in for it.
        let first = core.sequencer.flatMap {
            core.membership.stateless.contains($0) ? core.membership.stateVoters.member(after: $0) : $0
        }
        execution.timers.review(
            timer: timer, agreedTime: max(time, core.executor.cut.timestamp),
            deputy: first == settings.core.me ? nil : (turnState.executedAt, core.decisionRoundTrip), now: now)
    }

    /// Has the reads run whose time has come. Returns whether the own batch that execution has reached, if any, may follow them now.
    @discardableResult
    mutating func serveReads(before batch: UInt64? = nil) -> Bool {
        guard failure == nil else { return false }
        let refusal: CommandOutcome.Refusal? =
            settings.core.isWitness
            ? .unread(.witness)
            : states.isRefusing
                ? .unread(.diverged)
                : loss.isStopped
                    ? .damaged : gate.diskIsFull ? .unread(.diskFull) : gate.standstill.map { .unread($0) }
        let surroundings = Reads.Surroundings(
            slot: max(core.executor.slot, execution.cursor.slot),
            timestamp: max(core.executor.cut.timestamp, execution.cursor.timestamp),
            isStateWhole: !catchUp.fetcher.holdsExecution && !core.snapshot.isLost && !core.snapshot.isRejected
                && !schemas.holdsReads && !snapshots.files.isDamaged && !states.isProving,
            sealed: own.sealed, executed: own.executed, refusal: refusal, hearsQuorum: hearsQuorum)
        let wasStalled = reads.isStalled
        let mayFollow = reads.serve(surroundings, before: batch, core: core, application: application) {
            standstillReason
        }
        if reads.isStalled != wasStalled {
            rounds.isWanted = true
            note(wasStalled ? "reads are served again" : "linearizable reads are refused: \(standstillReason.sentence)")
        }
        return mayFollow
    }

    /// Sends first what has waited in this turn, unless the commands are few or quick.
    private mutating func letLeave(before commands: UInt32) {
        let takes = UInt64(commands) * turnState.commandNanoseconds
        guard takes > turnState.quickNanosecondsLeft else {
            turnState.quickNanosecondsLeft -= takes
            return
        }
        stages.end(.execute, work: 0)
        flush()
    }

    /// Takes back the buffers that other threads have executed. They may have done something else, too, so they are always asked.
    private mutating func takeExecuted() {
        for _ in 0..<application.takeExecuted() {
            let batch = execution.handed.removeFirst()
            tally.counters.executedBatches += 1
            tally.counters.executedCommands += UInt64(batch.commands)
            drop(batch.buffer, .executing)
        }
    }
    /// The last slot whose commands were all executed, here or by other threads.
    public var executedSlot: UInt64 { min(core.executor.slot, execution.handed.firstSlot - 1) }

    /// Where a lane's generation rose, what was received of lower ones is executed nowhere: their buffers come back.
    private mutating func dropAbandoned() {
        for lane in 0..<core.membership.width {
            let generation = core.executor.cut[lane].generation
            guard execution.generations[lane] < generation else { continue }
            execution.generations[lane] = generation
            while let cell = batches.store.firstCell(
                ReplicaID(lane), below: generation, { pool.holds($0).contains(.execution) }),
                let buffer = cell.pointee.buffer
            {
                batches.discard(cell, buffer, network: &network)
            }
        }
    }

    /// Reads the batches that come next back from the log, after a restart and for a replica that catches up: in the order of
    /// execution, over as many slots as are decided, up to the first one that is not to be had here.
    private mutating func readAhead() {
        guard
            readAhead(execution.cursor.lane, execution.cursor.generation, execution.cursor.next, execution.cursor.last)
        else { return }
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
            guard let cell = batches.store.cell(lane, generation, sequence) else { return false }
            if cell.pointee.buffer != nil || batches.reads.isReading(offset: cell.pointee.offset) { continue }
            // What execution waits for comes before what it will want later, and that leaves room for carrying (``LogRetention``).
            let isNext =
                lane == execution.cursor.lane && generation == execution.cursor.generation
                && sequence == execution.cursor.next
            let kept = isNext ? EngineSettings.reserveBuffers / 4 : EngineSettings.reserveBuffers / 2 + 1
            guard batches.isReadable(cell.pointee, log: log), pool.freeCount(.reserve) > kept, log.canRead else {
                return false
            }
            batches.startRead(cell.pointee, for: .execution, log: &log, tally: &tally)
        }
        return true
    }

    /// A record was read back; it must be what the index says, or the log is damaged.
    mutating func readBack(_ buffer: UInt32, _ result: LogReadResult) {
        guard let read = batches.reads.remove(buffer: buffer) else {
            preconditionFailure("a read ended that never began")
        }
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
            disk.found(read.batch, at: read.offset, store: batches.store, core: &core, tally: &tally)
            drop(buffer, .filling)
            return
        }
        switch read.purpose {
        case .execution:
            // A snapshot may have been installed meanwhile that covers it.
            if core.executor.cut[read.batch.lane.index] < read.batch.position,
                let cell = batches.store.cell(read.batch.lane, read.batch.generation, read.batch.sequence),
                cell.pointee.buffer == nil
            {
                cell.pointee.buffer = buffer
                pool.hold(buffer, .execution)
            }
        case .repair(let member):
            repair.send(read.batch, buffer: buffer, to: member, pool: pool, network: &network, tally: &tally)
        case .carry:
            snapshots.retention.carry(read.batch, from: buffer, batches: batches, core: &core, log: &log, tally: &tally)
        }
        drop(buffer, .filling)
    }
}

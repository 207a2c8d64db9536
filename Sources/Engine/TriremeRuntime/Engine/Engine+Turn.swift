// One turn: what comes in which order, and when the next one is due.
import TriremeCore
import TriremeStorage
import TriremeTransport

/// What one turn leaves for the next.
struct TurnState {
    /// Whether the last own batch came from another thread.
    var isFedByThreads: Bool
    /// Whether this turn serves only lone batches. It leaves timeouts and housekeeping to the next heartbeat's turn, unless one of them is due.
    var isShort: Bool = false
    /// When the core wanted its next tick, at the end of the last turn.
    var coreDueAt: UInt64 = 0
    /// When the last turn wanted the next one.
    var dueAt = UInt64.max
    /// The gateway had something that was due and could not give it (its buffers wait for the disk): completions change that,
    /// not the clock.
    var sealIsBlocked = false
    /// A turn's share of batches was sealed and the window is still open: the next turn follows at once.
    var hasMoreToSeal = false
    /// A turn's share of batches was executed, and more are decided.
    var hasMoreToExecute = false
    /// Own batches in flight when the clients were last asked for more.
    var ownWhenSealing: UInt64 = 0
    /// When batches were executed last.
    var executedAt: UInt64 = 0
    /// What executing a command has taken of late, in turns that were timed.
    var commandNanoseconds: UInt64 = 1_000
    /// How much longer this turn may execute before what it has to send leaves.
    var quickNanosecondsLeft: UInt64 = 0
    /// Slots that the meter has seen decided: most become so while messages are received.
    var countedSlots: UInt64 = 0
}

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Takes everything that has arrived, lets the core act on it, carries that out. Never waits.
    ///
    /// - Parameters:
    ///   - now: nanoseconds of a monotonic clock. - wallClock: microseconds since 1970, for the order's time.
    /// - Returns: when the engine wants its next turn at the latest, in nanoseconds.
    public mutating func turn(now: UInt64, wallClock: UInt64) -> UInt64 {
        guard failure == nil else { return .max }
        let paused = pause(before: now)
        core.advanceClock(now: now, wallClock: wallClock, paused: paused)
        if paused > 0 { for member in reporting.disks.indices { reporting.disks[member].notePause(paused, now: now) } }
        self.now = now
        log.advanceClock(to: now)
        tally.counters.turns += 1
        core.note(.logHasRoom(log.canAppendItems))
        turnState.isShort = core.routes.isActive && now < turnState.coreDueAt && !core.rest.isIdle
        if !turnState.isShort { core.note(.fullLinkWait(ring.fullLinkWait(network: network, core: core, now: now))) }
        outbox.followMembers(core: core, network: &network)
        outbox.callFormerFounder(core: core, network: &network, now: now)
        stages.end(.tick, work: 0)
        var arrivals = 0
        while let arrival = network.next() {
            take(arrival)
            arrivals += 1
            if network.wantsBuffers { batches.relieve(isDurable: log.device.isDurable, core: &core, network: &network) }
        }
        stages.end(.receive, work: arrivals)
        if log.device.isDurable { arrivals += takeCompletions() }
        turnState.isShort =
            turnState.isShort && core.routes.isActive && core.loneSequencer != nil
            && rounds.mayWait(now: now)
        // Timeouts are judged only now that the sockets are read.
        if turnState.isShort {
            tally.counters.shortTurns += 1
        } else if search == nil || findHistory(wallClock: wallClock) {
            step(.tick(now: now, wallClock: wallClock))
        }
        if lone.isOverdue(sequencer: core.sequencer, now: now) { repeatLone() }
        stages.end(.tick, work: 0)
        takeWaiting()
        rounds.begin(now: now, isShortTurn: turnState.isShort)
        if rounds.isNow { beginRound() }
        turnState.quickNanosecondsLeft = Self.quickNanoseconds
        let isOrdered = turnState.isShort && arrivals > 0
        if isOrdered { serveArrivals() }
        if !turnState.isShort, log.device.isDurable {
            snapshots.keepPace(
                heldSlot: catchUp.heldSlot, now: now, batches: batches, core: &core, log: &log, tally: &tally)
        }
        agents.beginTurn()
        reads.admit(sealed: own.sealed, now: now)
        let couldSeal = maySealPartial
        sealAndOrder(isOrdered: isOrdered)
        // This replica's own vote has decided its last batch. The next one leaves in the same datagram as that vote.
        if !couldSeal, maySealPartial, gateway.pendingSince != nil { sealAndOrder() }
        if reads.isActive {
            core.note(.wantsVotes)
            if reads.ask(core: core) { core.note(.wantsEchoes) }
        }
        let packets = network.packets
        if let packets { probeTail(packets) }
        sendStatus()
        if packets != nil { network.endSending() }
        stages.end(.order, work: 0)
        if sendsFirst { flush() }
        executeInStage()
        // No reply waits for the housekeeping.
        if rounds.isNow { endClientsTurn() }
        if catchUp.fetcher.takesShortcut || catchUp.receiver.replacesRequests { repair.restartAll() }
        repair.askForMissing(
            now: now, cursor: execution.cursor, ring: ring, batches: batches, log: log, core: &core, network: &network,
            tally: &tally)
        if rounds.isNow { endRound() }
        stages.end(.order, work: 0)
        // In memory only new records and a round's snapshots give the log work.
        if log.device.isDurable || core.durable < core.appended || rounds.isNow {
            beginWrites()
            finishWhatIsDone()
        }
        if search == nil { reads.noteRecovery(core: core, isDurable: log.device.isDurable) }
        if reads.isActive {
            if reads.hasMany { flush() }
            serveReads()
            stages.end(.execute, work: 0)
        }
        if packets != nil { network.endSending() }
        if gateway.batchesAwaitingCopies > 0 { gateway.copied(core.copyReach()) }
        endClientsTurn()
        reviewTimers()
        if log.device.isDurable, !holdsWrite { timeOwnDisk() }
        if rounds.isNow { followTrust() }
        application.executionTurnEnded()
        stages.occupancy(window: own.inFlight, logQueue: log.recordsQueued)
        if let fatal = core.fatal { failure = EngineFailure(fatal) }
        if let reason = application.failure { failure = EngineFailure(reason) }
        turnState.coreDueAt = search?.dueAt ?? core.nextDue
        turnState.dueAt = nextDue()
        return turnState.dueAt
    }

    /// Whether votes and writes leave before the rest of the turn. That costs no system call: one that sends never sleeps, so another follows
    /// anyway. But a reply goes first, and under load the next turn follows at once.
    private var sendsFirst: Bool {
        (core.routes.isActive || rounds.isByClock)
            && (own.inFlight == 0 || own.inFlight <= OwnLane.fewBatches && !own.isDecided(core: core))
    }
    private var holdsWrite: Bool { lone.holdsWrite(appended: core.appended, durable: core.durable) }

    private func endClientsTurn() {
        gateway.turnEnded()
        agents.deliverOutcomes()
    }

    /// How long this replica did not run before a turn that comes late. The pause may have begun while it slept, so the sleep counts, too.
    private func pause(before next: UInt64) -> UInt64 {
        let slack = settings.core.timing.heartbeatNanoseconds / 5
        return next - min(next, max(turnState.dueAt, now)) > slack ? next - now - slack : 0
    }

    private mutating func probeTail(_ packets: PacketTransport) {
        // Under load the receipts find a loss, but lone batches have none.
        let isLight = own.inFlight <= OwnLane.fewBatches || lone.lastSent > own.executed
        let isWaiting =
            isLight && (core.awaitsVotes || !own.isDecided(core: core))
            && packets.linkBytesPerSecond == 0
        guard repair.isDecisionOverdue(isWaiting: isWaiting, commitIndex: core.learner.commitIndex, now: now) else {
            return
        }
        tally.counters.decisionProbes += 1
        repeatLone()
        step(.decisionOverdue)
    }

    /// A client waits for what has arrived, here or at another member. So its reply or its vote comes before this replica looks for new commands.
    private mutating func serveArrivals() {
        order()
        settle()
        guard sendsFirst else { return executeInStage() }
        sendStatus()
        flush()
    }

    private mutating func sealAndOrder(isOrdered: Bool = false) {
        let sealed = tally.counters.ownBatches
        seal()
        turnState.ownWhenSealing = own.inFlight
        stages.end(.seal, work: Int(tally.counters.ownBatches - sealed))
        if isOrdered, tally.counters.ownBatches == sealed { return }
        // Without a disk all that has come is durable now, and so are the votes for it as soon as they are cast.
        if !log.device.isDurable, !core.routes.isActive { settle() }
        order()
        settle()
    }

    /// What the device completed at once (memory does) is reported in the same turn.
    private mutating func finishWhatIsDone() {
        guard takeCompletions() > 0 else { return }
        order()
        executeInStage()
        sendStatus()
        stages.end(.order, work: 0)
        settle()
    }

    /// What was sent, and log writes, leave now and not with the end of the turn.
    mutating func flush() {
        network.flush()
        stages.end(.kernel, work: 0)
    }

    @discardableResult private mutating func takeCompletions() -> Int {
        var events = 0
        while let event = log.next() {
            take(event)
            events += 1
        }
        if takeCounted() { events += 1 }
        stages.end(.complete, work: events)
        return events
    }

    /// Hands queued records to the device, and takes what it has completed at once, as memory does.
    private mutating func settle() {
        guard log.recordsQueued > 0 else { return stages.end(.complete, work: takeCounted() ? 1 : 0) }
        beginWrites()
        takeCompletions()
    }

    /// Returns whether a log in memory has counted appends that the core did not know to be durable.
    private mutating func takeCounted() -> Bool {
        guard !log.device.isDurable, case let index = log.durableIndex, core.durable < index else { return false }
        step(.durable(index))
        return true
    }

    private mutating func beginWrites() {
        guard !log.device.isDurable || !holdsWrite || rounds.isUnderWay else { return }
        // No round may see this write.
        if turnState.isShort, log.recordsQueued > 0 { rounds.vouchDueAt = nil }
        let writes = log.writeCounters.writes
        log.pump()
        stages.end(.log, work: Int(log.writeCounters.writes - writes))
    }

    private mutating func order() {
        outbox.collectEndOfTurn(from: &core, isLogBusy: log.isBusy)
        carryOut()
        stages.end(.order, work: Int(core.learner.commitIndex - turnState.countedSlots))
        turnState.countedSlots = core.learner.commitIndex
    }

    /// With so many batches under way at most, nobody waits for the room of a few.
    private static var calmWindow: Int { 16 }

    private mutating func executeInStage() {
        let (executed, commands) = (tally.counters.executedBatches, tally.counters.executedCommands)
        let timed = stages.counters.timedNanoseconds[Stage.execute.rawValue]
        execute()
        if tally.counters.executedBatches > executed {
            let isRare =
                tally.counters.executedBatches - executed <= UInt64(core.membership.width)
                && now - turnState.executedAt > settings.core.timing.coalesceNanoseconds
            core.note(.executedBatches(isCalm: isRare && settings.unacknowledgedBatches >= Self.calmWindow))
            turnState.executedAt = now
        }
        stages.end(.execute, work: Int(tally.counters.executedBatches - executed))
        let took = stages.counters.timedNanoseconds[Stage.execute.rawValue] - timed
        if took > 0, tally.counters.executedCommands > commands {
            turnState.commandNanoseconds =
                (3 * turnState.commandNanoseconds + took / (tally.counters.executedCommands - commands)) / 4
        }
    }

    private func nextDue() -> UInt64 {
        guard !turnState.hasMoreToSeal, !turnState.hasMoreToExecute, !snapshots.retention.hasMoreToCarry,
            !rounds.isWanted
        else {
            return now
        }
        // What a partial batch waited for was executed since: it leaves at once (ARCHITECTURE, principle 5).
        if turnState.ownWhenSealing > 0, own.inFlight == 0, gateway.pendingSince != nil,
            !snapshots.taker.pace.isPacking(now: now), maySeal
        {
            return now
        }
        if agents.areOwedOffer, maySeal { return now }
        if wantsEmptyBatch, maySeal, pool.freeCount(.own) > 0 { return now }
        var due = min(turnState.coreDueAt, gateway.nextDue(now: now), rounds.turnDueAt, reads.dueAt)
        if let since = gateway.pendingSince, maySeal, !turnState.sealIsBlocked {
            due = min(due, sealDueAt(pendingSince: since))
        }
        if execution.timers.dueAt > now { due = min(due, execution.timers.dueAt) }
        // Votes wait in the core while the log is busy.
        if log.recordsQueued > 0, log.isBusy { due = min(due, log.opensAt) }
        if paceHolds { due = min(due, snapshots.taker.pace.writes.opensAt) }
        if gate.brake.opensAt > now { due = min(due, gate.brake.opensAt) }
        due = min(due, repair.dueAt(), min(repair.probeDueAt, lone.dueAt))
        return min(due, agents.dueAt, application.nextTurnAt)
    }
}

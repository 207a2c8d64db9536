// One turn: what comes in which order, and when the next one is due.
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Takes everything that has arrived, lets the core act on it, carries that out. Never waits.
    ///
    /// - Parameters:
    ///   - now: nanoseconds of a monotonic clock. - wallClock: microseconds since 1970, for the order's time.
    /// - Returns: when the engine wants its next turn at the latest, in nanoseconds.
    public mutating func turn(now: UInt64, wallClock: UInt64) -> UInt64 {
        guard failure == nil else { return .max }
        core.advanceClock(now: now, wallClock: wallClock, paused: pause(before: now))
        self.now = now
        counters.turns += 1
        network.level = min(core.versions.level, Versions.newestLevel)
        core.logHasRoom = log.canAppendItems
        core.fullLinkWait = fullLinkWait
        followMembers()
        stages.end(.tick, work: 0)
        var arrivals = 0
        while let arrival = network.next() {
            take(arrival)
            arrivals += 1
            if network.wantsBuffers { relieve() }
        }
        stages.end(.receive, work: arrivals)
        if log.device.isDurable { takeCompletions() }
        // Timeouts are judged only now that the sockets are read.
        step(.tick(now: now, wallClock: wallClock))
        stages.end(.tick, work: 0)
        takeWaiting()
        rounds.begin(now: now)
        if rounds.isNow { beginRound() }
        considerPace()
        let couldSeal = maySealPartial
        sealAndOrder()
        // This replica's own vote has decided its last batch. The next one leaves in the same datagram as that vote.
        if !couldSeal, maySealPartial, gateway.pendingSince != nil { sealAndOrder() }
        sendStatus()
        stages.end(.order, work: 0)
        quickNanosecondsLeft = Self.quickNanoseconds
        executeInStage()
        askForBatches()
        if rounds.isNow { endRound() }
        stages.end(.order, work: 0)
        beginWrites()
        finishWhatIsDone()
        timeOwnDisk()
        if gateway.batchesAwaitingCopies > 0 { gateway.copied(core.copyReach()) }
        gateway.turnEnded()
        stages.occupancy(window: own.inFlight, logQueue: log.recordsQueued)
        if let fatal = core.fatal { failure = EngineFailure(fatal) }
        turnDueAt = nextDue()
        return turnDueAt
    }

    /// How long this replica did not run before a turn that comes late. The pause may have begun while it slept, so the sleep counts, too.
    private func pause(before next: UInt64) -> UInt64 {
        let slack = settings.core.timing.heartbeatNanoseconds / 5
        return next - min(next, max(turnDueAt, now)) > slack ? next - now - slack : 0
    }

    private mutating func sealAndOrder() {
        let sealed = counters.ownBatches
        seal()
        ownWhenSealing = own.inFlight
        stages.end(.seal, work: Int(counters.ownBatches - sealed))
        // Without a disk all that has come is durable now, and so are the votes for it as soon as they are cast.
        if !log.device.isDurable { settle() }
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
        stages.end(.complete, work: events)
        return events
    }

    /// Hands queued records to the device, and takes what it has completed at once, as memory does.
    private mutating func settle() {
        guard log.recordsQueued > 0 else { return }
        beginWrites()
        takeCompletions()
    }

    private mutating func beginWrites() {
        let writes = log.writeCounters.writes
        log.pump()
        stages.end(.log, work: Int(log.writeCounters.writes - writes))
    }

    private mutating func order() {
        core.endTurn(into: &effects, isLogBusy: log.isBusy)
        carryOut()
        stages.end(.order, work: Int(core.learner.commitIndex - countedSlots))
        countedSlots = core.learner.commitIndex
    }

    /// With so many batches under way at most, nobody waits for the room of a few.
    private static var calmWindow: Int { 16 }

    private mutating func executeInStage() {
        let (executed, commands) = (counters.executedBatches, counters.executedCommands)
        let timed = stages.counters.timedNanoseconds[Stage.execute.rawValue]
        execute()
        if counters.executedBatches > executed {
            let isRare =
                counters.executedBatches - executed <= UInt64(settings.core.members)
                && now - executedAt > settings.core.timing.coalesceNanoseconds
            core.noteReleased(isCalm: isRare && settings.unacknowledgedBatches >= Self.calmWindow)
            executedAt = now
        }
        stages.end(.execute, work: Int(counters.executedBatches - executed))
        let took = stages.counters.timedNanoseconds[Stage.execute.rawValue] - timed
        if took > 0, counters.executedCommands > commands {
            commandNanoseconds = (3 * commandNanoseconds + took / (counters.executedCommands - commands)) / 4
        }
    }

    private func nextDue() -> UInt64 {
        guard !hasMoreToSeal, !hasMoreToExecute, !snapshots.hasMoreToCarry, !rounds.isWanted else { return now }
        // What a partial batch waited for was executed since: it leaves at once (ARCHITECTURE, principle 5).
        if ownWhenSealing > 0, own.inFlight == 0, gateway.pendingSince != nil, !isPacking, maySeal { return now }
        var due = min(core.nextDue, gateway.nextDue(now: now), rounds.turnDueAt)
        if let since = gateway.pendingSince, maySeal, !sealIsBlocked {
            due = min(due, sealDueAt(pendingSince: since))
        }
        if paceHolds { due = min(due, snapshots.pace.opensAt) }
        for lane in 0..<settings.core.members { due = min(due, asks[lane].dueAt ?? .max) }
        return due
    }
}

// The reactor's thread: it opens a shard, gives it turns, and sleeps between them if there is nothing to do.
import CTrireme
import Glibc

extension Reactor {
    /// Sets everything up, runs until told to stop, and takes everything down.
    func run() throws(RuntimeError) {
        let ground = try ReactorRing.make(
            bytes: ShardOpener.memoryBytes(options), files: ShardOpener.files(options), waker: waker, options,
            observer: observer)
        let opener = ShardOpener(self, on: ground)
        // Whoever executes beside this thread reads the buffers.
        defer { opener.neighbours.application.end() }
        if options.isDurable {
            try run(opener.openOnDisk(), on: ground)
        } else {
            try run(opener.openInMemory(), on: ground)
        }
    }

    private func run<Device: ReactorDevice & ~Copyable>(
        _ shard: consuming Shard<Device>, on ground: borrowing ReactorRing
    ) throws(RuntimeError) {
        defer { shard.end() }
        ground.watchWaker()
        let agents = shard.engine.agents
        agents.use(ground.agentDescriptors)
        defer { agents.end() }
        shard.start()
        announceRunning()
        var idling = Idling(options.placement.idle)
        // When the last turn began, if it found no work and did not wait.
        var (idleSince, hadCompletions): (UInt64?, Bool) = (nil, false)
        while !isStopping {
            let executed = shard.engine.tally.counters.executedBatches
            let hadReads = shard.engine.reads.isActive
            let turn = try shard.turn(ring: ground.ring)
            if let idleSince { shard.count(pollNanoseconds: turn.begin - idleSince) }
            let isIdle =
                !hadCompletions && !hadReads && !turn.hasSealed
                && shard.engine.tally.counters.executedBatches == executed
            idleSince = isIdle ? turn.begin : nil
            if turn.hasSealed { idling.noteWork() }
            // What left in the middle of the turn is over by now, and no reason to wake up.
            var (completed, needTurn) = ground.takeCompletions(for: &shard)
            var sleepsOn = true
            // The system call that sleeps also sends, and returns as soon as that is done. That is no reason for a turn either.
            while sleepsOn {
                // Sending may have used up the link's share, which opens again at a time of its own.
                let until = needTurn ? turn.begin : min(turn.due, shard.engine.network.deadline)
                let maySleep = try rest(&shard, on: ground, until: until, &idling)
                if maySleep { idleSince = nil }
                let late = ground.takeCompletions(for: &shard)
                completed += late.count
                needTurn = needTurn || late.needTurn
                sleepsOn = maySleep && !needTurn && !shard.mayGetMore && late.count > 0
            }
            if needTurn { idling.noteWork() }
            hadCompletions = completed > 0
            if hadCompletions { idleSince = nil }
            shard.engine.stages.note(completions: completed)
            shard.engine.stages.end(.kernel, work: completed)
        }
        shard.publishLast(ring: ground.ring)
    }

    /// Submits, and waits until something comes or `due`, as `idling` says. Returns whether it was allowed to wait.
    private func rest<Device: ReactorDevice & ~Copyable>(
        _ shard: inout Shard<Device>, on ground: borrowing ReactorRing, until due: UInt64, _ idling: inout Idling
    ) throws(RuntimeError) -> Bool {
        // The turn has taken time. Counted from its beginning, the sleep would end too late.
        let start = trm_monotonic_nanoseconds()
        let rest = idling.rest(
            now: start, due: due, lightLoadAt: shard.engine.lightLoadAt,
            expectsDecisionSoon: shard.engine.expectsDecisionSoon)
        switch shard.card.adjusted(rest, now: start, due: due) {
        case .skip:
            try ground.enter()
            return false
        case .poll(let end):
            var now = start
            var foundWork = try look(at: shard, on: ground)
            while !foundWork, now < end {
                sched_yield()
                shard.count(systemCalls: 1)
                now = trm_monotonic_nanoseconds()
                foundWork = try look(at: shard, on: ground)
            }
            shard.count(pollNanoseconds: now - start)
            idling.polled(from: start, to: now, foundWork: foundWork || now >= due)
            return true
        case .sleep(let end):
            waker.announceSleep()
            defer { waker.awake() }
            let sleeps = !shard.hasWork && !isStopping
            // A call that also sends is work, and returns as soon as that is done.
            let onlyPolls = sleeps && shard.card.isPolling && trm_ring_pending(ground.ring) == 0
            try ground.enter(waitingNanoseconds: sleeps ? end - start : nil)
            if onlyPolls {
                shard.count(pollNanoseconds: min(trm_monotonic_nanoseconds() - start, shard.card.nanoseconds))
            }
            return sleeps
        }
    }

    /// Submits without waiting. Returns whether there is work.
    private func look<Device: ReactorDevice & ~Copyable>(
        at shard: borrowing Shard<Device>, on ground: borrowing ReactorRing
    ) throws(RuntimeError) -> Bool {
        try ground.enter()
        return trm_ring_ready(ground.ring) > 0 || shard.hasWork || isStopping
    }
}

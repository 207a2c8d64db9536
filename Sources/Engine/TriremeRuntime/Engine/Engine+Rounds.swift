// What no command waits for: snapshots, damage, standstills. The engine looks after them once a millisecond, and in every turn while one of them
// is under way. At low load their code and data are in no cache, so a look in every turn would delay the commands.
import TriremeCore
import TriremeStorage
import TriremeTransport

struct Rounds {
    /// Only a limit on the work per turn: no timeout depends on it.
    static let everyNanoseconds: UInt64 = 1_000_000
    private static let lateNanoseconds: UInt64 = 9_000_000

    /// When the next one is due by the clock.
    private var dueAt: UInt64 = 0
    /// Whether the present turn makes one, and whether it does so by the clock.
    private(set) var isNow = false
    private(set) var isByClock = false
    /// Something that belongs here has just come.
    var isWanted = true
    /// Some of it goes on in every turn.
    var isUnderWay = false
    /// When it wants a turn.
    var turnDueAt = UInt64.max
    /// When the log is vouched for, if it stays idle.
    var vouchDueAt: UInt64?
    /// When a round last found room for a batch in the log.
    var logHadRoomAt: UInt64 = 0

    /// Whether a round may wait for the next heartbeat's turn.
    func mayWait(now: UInt64) -> Bool {
        !isWanted && !isUnderWay && now < turnDueAt && now < dueAt + Self.lateNanoseconds
    }

    mutating func begin(now: UInt64, isShortTurn: Bool) {
        assert(!isShortTurn || mayWait(now: now), "a short turn would skip work that is due")
        isByClock = now >= dueAt && !isShortTurn
        isNow = isByClock || isWanted || isUnderWay || now >= turnDueAt
        if isByClock { dueAt = now + Self.everyNanoseconds }
        isWanted = false
    }
}

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Before anything is sealed.
    mutating func beginRound() {
        if rounds.isByClock {
            noteDisks()
            disk.copies.turn(now: now, core: core, log: &log, tally: &tally)
            if log.canAppend(batches.largestBatchBytes) || rounds.logHadRoomAt == 0 { rounds.logHadRoomAt = now }
            // The others have to know before they blame an origin's link (``LaneWatch``).
            core.note(.logIsFull(now - rounds.logHadRoomAt > settings.core.timing.stuckNanoseconds / 4))
        }
        if log.isAlone, !core.membership.isAlone || core.learner.committed.epoch > core.epochs.current.epoch {
            log.noteOthers(acceptsLoss: settings.core.skipsLost && !core.recalling.mayHaveLostVows)
        }
        core.note(.logIsAlone(log.isAlone))
        considerLoss()
        considerStandstill()
        if let packets = network.packets {
            pool.fitBatches(sendBytes: network.sendBytes, linkBytesPerSecond: packets.linkBytesPerSecond)
            core.note(.linkShare(bytesPerSecond: packets.linkBytesPerSecond))
            repair.reviewLinks(packets, core: &core, now: now)
            SlowLinkWatch.spareMembers(of: packets, skipsNewBatches: catchUp.receiver.skipsNewBatches, core: core)
        }
        ring.review(isByClock: rounds.isByClock, now: now, counters: tally.counters, network: network, core: &core)
    }

    /// After what was decided has been executed.
    mutating func endRound() {
        considerSnapshot()
        fetchSnapshot()
        followStream()
        serveOthers()
        feeds.turn(now: now, comparison: states.comparison, core: &core, network: &network)
        // A replica without a disk keeps a snapshot only while another one may fetch it.
        if !log.device.isDurable, catchUp.isAtRest(now: now) { snapshots.discard(now: now, log: &log) }
        disk.turn(
            now: now, repair: repair, cursor: execution.cursor, ring: ring, store: batches.store, snapshots: &snapshots,
            core: &core, log: &log, network: &network, tally: &tally)
        let keepsFormer = snapshots.files.hasFormer && catchUp.isServingFormer(now: now, core: core, log: log)
        if let successor = snapshots.tendFiles(
            now: now, keepsFormer: keepsFormer, fetch: catchUp.fetcher.phase, log: log, states: &states, core: &core,
            tally: &tally)
        {
            step(.handOver(to: successor))
        }
        considerReadmission()
        if failure == nil { states.turn(now: now, slot: wholeSlot, core: core, log: &log, network: &network) }
        if !core.membership.all.isSubset(of: core.membership.acceptors) {
            core.note(.unfitStates(states.unfit(in: core)))
        }
        core.note(
            .hasSnapshot(
                log.device.isDurable && core.snapshot.slot > 0 && !core.snapshot.isLost && !states.comparison.hasDispute
                    && !snapshots.files.isDamaged
            ))
        catchUp.followReplacement(now: now, states: &states, core: &core, log: log, tally: &tally)
        if states.wantsRepair(now: now, core: core, tally: &tally) { resync(from: nil) }
        if application.hasSubscribers || execution.timers.dueAt < now + TimerPrompt.deputyNanoseconds {
            core.note(.wantsVotes)
        }
        vouch()
        rounds.turnDueAt = roundDue
        let hasSnapshotWork =
            snapshots.hasWork || log.isWritingSnapshot || catchUp.hasWork
        let hasLostSomething =
            disk.damage.hasWork || loss.isStopped || core.snapshot.isLost
            || core.recalling.mayHaveLostVows
        rounds.isUnderWay = hasSnapshotWork || hasLostSomething || gate.standstill != nil || states.isProving
        if rounds.isUnderWay || (settings.core.timing.restNanoseconds > 0 && doClientsWait) { core.note(.hasWork) }
    }

    /// A replica at rest would take the gaps between its turns for pauses of the process, and never refuse these clients.
    private var doClientsWait: Bool {
        reads.isActive || gate.isWaiting || own.inFlight > 0 || execution.handed.firstSlot != .max
    }

    private var roundDue: UInt64 {
        var due = min(
            catchUp.nextDue(now: now, log: log),
            snapshots.taker.nextDue(now: now, core: core, store: batches.store, log: log),
            disk.nextDue(now: now, core: core, log: log), snapshots.files.dueAt)
        if let vouchDueAt = rounds.vouchDueAt {
            due = min(due, max(vouchDueAt, now + settings.vouchAfterNanoseconds / 16))
        }
        return due
    }

    /// A log that fell idle gets an empty record, so that no rot in its last records passes for a torn end (PROTOCOL §1).
    private mutating func vouch() {
        guard log.wantsVouching else {
            rounds.vouchDueAt = nil
            return
        }
        let due = rounds.vouchDueAt ?? now + settings.vouchAfterNanoseconds
        rounds.vouchDueAt = due
        if due <= now, log.canCarry(Limits.pageBytes) { log.vouch() }
    }
}

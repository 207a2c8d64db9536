// This replica's own snapshots (PROTOCOL §8): it writes them in pieces beside the log, while execution goes on.
import TriremeCore
import TriremeStorage
import TriremeTransport

package struct SnapshotTaker {
    /// How soon a full disk is tried again. That waits for an operator, and for no member or write.
    static let retryNanoseconds: UInt64 = 1_000_000_000
    /// What execution may have set aside before the snapshot pauses no more, and before execution waits for it.
    private static var hurryBacklogBytes: Int { 8 << 20 }
    private static var backlogBytesMaximum: Int { 64 << 20 }
    /// The indexes grow so much further for a member that catches up. They then hold about as many single commands as the default log.
    private static var catchUpGrowth: Int { 4 }
    /// The others keep this replica's pace for so long while it saves its files. A save that hangs would slow them more and more.
    private static var savingSeconds: UInt64 { 30 }

    private var settings: EngineSettings
    private let application: any Application
    private let files: SnapshotFiles?
    var pace: LogPace
    private var large: LargeState
    private var hasWideIndexes: Bool = false

    // Why one is wanted.
    private var trigger: SnapshotTrigger
    /// Execution stops at the end of the slot for it.
    package private(set) var isWanted = false
    /// Another replica, or a backup, needs it. Without a disk none is written for any other reason.
    private var isForOthers = false

    // The one that is being written.
    package private(set) var inFlight: (slot: UInt64, cut: Cut)?
    /// The state machine has more of it to give.
    package private(set) var isTaking = false
    private var members: SnapshotMembers?
    private var schedule = SnapshotSchedule()
    /// When the next block may be filled, so that the log's writes have the disk.
    private var resumeAt: UInt64 = 0
    private var estimate = SnapshotEstimate()
    private var times = BlockTimes()
    private var haste: SnapshotHaste = SnapshotHaste()
    /// Of the feeds' entries in it.
    private var entryBytes: UInt64 = 0
    /// The log's end when the last one was taken, and when the one before was, in case this one fails.
    private(set) var takenAt: UInt64 = 0
    private var takenBefore: UInt64 = 0

    // What went wrong.
    private var space: SnapshotSpace
    package var isDiskFull: Bool { space.isDiskFull }
    /// The replica then casts no vote, so a lack of a quorum may be its own doing.
    var hasDamagedFiles: Bool { files?.isDamaged == true }
    private(set) var failures = SnapshotFailures()

    // In memory.
    /// One stays until then, for a backup.
    private var keptUntil: UInt64 = 0
    /// What was written of a failed one takes memory.
    private var hasAbandonedBlocks = false

    package init(_ settings: EngineSettings, application: any Application) {
        self.settings = settings
        (self.application, files) = (application, application.snapshotFiles)
        (pace, large) = (LogPace(settings), LargeState(settings))
        (trigger, space) = (SnapshotTrigger(settings), SnapshotSpace(application))
    }

    /// The replica has got its generation, before its first snapshot.
    mutating func join(as generation: Generation) { settings.generation = generation }

    // MARK: Requests

    /// A snapshot of the state after this slot is wanted, as for a backup.
    package mutating func ask(request: UInt64, slot: UInt64, core: borrowing ReplicaCore) {
        failures.note(request: request)
        trigger.ask(request: request, slot: slot, core: core)
    }
    mutating func postpone(_ isPostponed: Bool) { trigger.isPostponed = isPostponed }
    mutating func wantForOthers() { (isWanted, isForOthers) = (true, true) }
    mutating func keepInMemory(now: UInt64) { keptUntil = now + Self.retryNanoseconds }
    mutating func wantForDamage() { trigger.wantForDamage() }
    mutating func noteSkipped(slot: UInt64) { trigger.noteSkipped(slot: slot) }
    /// Returns whether that is news. A new one takes its place as soon as there can be one, also of the same slot.
    package mutating func noteDamaged() -> Bool { trigger.noteDamaged() }
    /// Whether a snapshot is coming that leaves less of a damaged segment to carry forward.
    func precedesCarrying(_ core: borrowing ReplicaCore) -> Bool {
        inFlight != nil || trigger.isWantedByDamage && core.snapshot.slot != core.executor.slot
    }

    func fill(_ report: inout ReplicaReport, core: borrowing ReplicaCore) {
        if !trigger.isAskedFor(core) { report.snapshotRequest = trigger.asked.request }
        report.snapshotFailures = failures.report
        report.isSnapshotRefused = space.isRefused
    }

    // MARK: When

    package func isDue<Device: StorageDevice & ~Copyable>(
        _ demand: SnapshotTrigger.Demand, core: borrowing ReplicaCore, store: borrowing BatchStore,
        log: borrowing Log<Device>,
        waits: Bool = false
    ) -> Bool {
        trigger.isDue(
            demand, core: core, store: store, log: log, takenAt: takenAt,
            bytesDuringNext: log.device.isDurable ? bytesDuringNext(log) : 0, waits: waits)
    }

    /// Decides whether one is wanted. Execution waits for that one, so there must be something new to take, or something to replace.
    ///
    /// - Returns: false where there is neither.
    package mutating func review<Device: StorageDevice & ~Copyable>(
        _ demand: SnapshotTrigger.Demand, now: UInt64, core: borrowing ReplicaCore, store: borrowing BatchStore,
        log: borrowing Log<Device>
    ) -> Bool {
        guard core.executor.slot > core.snapshot.slot || trigger.isDamaged else { return false }
        isWanted = isDue(demand, core: core, store: store, log: log)
        if isWanted, log.device.isDurable, !settings.core.isWitness, expectedBytes(log) >= LargeState.turnBytes,
            !isDue(demand, core: core, store: store, log: log, waits: true)
        {
            isWanted = isOwnTurn(now: now, core: core)
        } else {
            large.endWait()
        }
        isWanted = isWanted || failures.isFailing && log.device.isDurable
        return true
    }
    private mutating func isOwnTurn(now: UInt64, core: borrowing ReplicaCore) -> Bool {
        var (heard, writing) = (MemberSet(), MemberSet())
        for member in core.membership.otherAcceptors where core.heardAt(member) > 0 {
            if now - min(now, core.heardAt(member)) < ReplicaReport.Member.silenceNanoseconds { heard.insert(member) }
            if core.status(of: member).pointee.writesLargeSnapshot { writing.insert(member) }
        }
        return large.isOwnTurn(
            now: now, quorums: core.membership.quorums, heard: heard, writing: writing,
            roundTrip: core.decisionRoundTrip)
    }

    /// Of the last snapshot, or more where the one in flight or the application shows that the state has grown.
    private func expectedBytes<Device: StorageDevice & ~Copyable>(_ log: borrowing Log<Device>) -> UInt64 {
        max(
            log.snapshotDescription?.lengthBytes ?? 0,
            inFlight == nil ? application.estimatedStateBytes : schedule.takenBytes) + (files?.bytes ?? 0)
    }
    /// Each round.
    func followSize<Device: StorageDevice & ~Copyable>(
        core: inout ReplicaCore, store: borrowing BatchStore, log: borrowing Log<Device>
    ) {
        guard log.device.isDurable || hasWideIndexes else { return }
        let growth = indexGrowth(isWide: hasWideIndexes, core, log)
        store.allow(growth: growth)
        core.note(.historyReach(slots: UInt64(growth * settings.core.entryHistorySlots)))
        core.note(
            .writesLargeSnapshot(log.device.isDurable && inFlight != nil && expectedBytes(log) >= LargeState.turnBytes))
    }

    private func indexGrowth<Device: StorageDevice & ~Copyable>(
        isWide: Bool, _ core: borrowing ReplicaCore, _ log: borrowing Log<Device>
    ) -> Int {
        let growth = large.indexGrowth(
            stateBytes: log.device.isDurable ? expectedBytes(log) : 0)
        return isWide ? min(Self.catchUpGrowth * growth, Limits.indexGrowthMaximum) : growth
    }

    /// A member's catch-up would outlast an index. The indexes never shrink, so this holds from now on.
    mutating func widenIndexes() { hasWideIndexes = true }

    /// How much may follow the slot at which a member catches up, before the next snapshot can wait no longer.
    func roomForCatchUp<Device: StorageDevice & ~Copyable>(core: borrowing ReplicaCore, log: borrowing Log<Device>)
        -> SnapshotRoom
    {
        let eighths = UInt64(indexGrowth(isWide: true, core, log)) * SnapshotTrigger.latestEighths
        return SnapshotRoom(
            bytes: log.usableBytes - min(log.usableBytes, 3 * settings.shortLogBytes / 2),
            batches: UInt64(settings.batchIndexCapacity) / 8 * eighths,
            slots: UInt64(settings.core.entryHistorySlots) / 8 * eighths)
    }

    /// A witness takes no snapshot ◆. Returns the slot above which another member's would serve for the one that is wanted, if any is.
    mutating func leaveToOthers(core: borrowing ReplicaCore) -> UInt64? {
        guard exchange(&isWanted, with: false) else { return nil }
        return core.snapshot.slot - min(core.snapshot.slot, trigger.isDamaged ? 1 : 0)
    }

    /// Whether the one that is wanted can be written. If not, execution goes on, and the log keeps what it has.
    package mutating func isPossible<Device: StorageDevice & ~Copyable>(
        now: UInt64, log: borrowing Log<Device>, tally: inout Tally
    ) -> Bool {
        if !failures.mayTry(now: now), log.device.isDurable || isForOthers {
            (isWanted, isForOthers) = (false, false)
        } else if log.device.isDurable,
            !space.hasRoom(formerStateBytes: stateBytes(log), now: now, log: log, tally: &tally)
        {
            isWanted = false
        }
        return isWanted
    }
    /// The last snapshot's length without the feeds' entries.
    private func stateBytes<Device: StorageDevice & ~Copyable>(_ log: borrowing Log<Device>) -> UInt64 {
        let length = log.snapshotDescription?.lengthBytes ?? 0
        return length - min(length, application.snapshotEntryBytes.former)
    }
    /// The disk has no room for so many bytes, of an own snapshot or of a fetched one. The operator is told once.
    package mutating func refuse(_ bytes: UInt64, _ refusal: StorageError, now: UInt64, tally: inout Tally) {
        space.refuse(bytes, entries: inFlight == nil ? 0 : entryBytes, refusal, now: now, tally: &tally)
    }

    // MARK: Writing

    /// Execution is between two slots.
    ///
    /// - Returns: false where nothing has to be written: nothing survives this process anyhow, and its state is the snapshot.
    package mutating func begin<Device: StorageDevice & ~Copyable>(
        now: UInt64, store: borrowing BatchStore, states: inout StateWatch, core: inout ReplicaCore,
        log: inout Log<Device>,
        tally: inout Tally
    ) -> Bool {
        let (slot, cut) = (core.executor.slot, core.executor.cut)
        isWanted = false
        large.endWait()
        (takenBefore, takenAt) = (takenAt, log.endOffset)
        inFlight = (slot, cut)
        haste = SnapshotHaste(isForOthers: isForOthers, ownsDisk: settings.diskSharers == nil, logEnd: log.endOffset)
        guard exchange(&isForOthers, with: false) || log.device.isDurable else { return false }
        // Without a disk no pace goes on from there.
        core.note(.limitsRelease(log.device.isDurable))
        states.beginSnapshot(slot: slot, versions: cut.versions)
        members = core.members(of: cut).map { SnapshotMembers($0, founders: settings.core.members) }
        if members == nil, let former = log.currentSnapshot?.members, former.membership.epoch == cut.epoch {
            members = former
        }
        entryBytes = space.settleEntries(tally: &tally)
        do {
            try application.beginSnapshot()
        } catch {
            fail(error, now: now, core: &core, log: &log, tally: &tally)
            return true
        }
        log.beginSnapshot(
            name: SnapshotName(origin: settings.core.me, generation: settings.generation, slot: slot), cut: cut)
        isTaking = true
        resumeAt = now
        times = BlockTimes()
        pace.writes.beginSnapshot(now: now)
        schedule = SnapshotSchedule(
            now: now, room: roomLeft(core, store, log), formerBytes: stateBytes(log) + entryBytes)
        return true
    }

    /// Execution has to wait until the snapshot has taken what was set aside for it.
    var holdsExecution: Bool { isTaking && application.snapshotBacklogBytes > Self.backlogBytesMaximum }
    private var isUrgent: Bool { application.snapshotBacklogBytes > Self.hurryBacklogBytes || haste.isOn }

    /// What only a durable snapshot gives back, as far as it is free.
    private func roomLeft<Device: StorageDevice & ~Copyable>(
        _ core: borrowing ReplicaCore, _ store: borrowing BatchStore, _ log: borrowing Log<Device>
    ) -> SnapshotRoom {
        let slots = core.learner.history.limit
        // Without a disk, the member that gets the snapshot needs the batches after it from the backlog.
        let backlog = UInt64(settings.backlogBytes)
        return SnapshotRoom(
            bytes: log.device.isDurable ? log.freeBytes : backlog - min(backlog, log.endOffset - takenAt),
            batches: store.capacity - min(store.capacity, store.mostUncovered(by: core.snapshot.cut)),
            slots: slots - min(slots, core.learner.commitIndex - core.snapshot.slot))
    }
    /// When the next piece may be taken; `.max` while it waits for the disk or for another thread.
    func nextDue<Device: StorageDevice & ~Copyable>(
        now: UInt64, core: borrowing ReplicaCore, store: borrowing BatchStore, log: borrowing Log<Device>
    ) -> UInt64 {
        guard isTaking, log.snapshotRoom != nil, !application.awaitsSnapshot else { return .max }
        if isUrgent { return now }
        let isHurried = schedule.isHurried(roomLeft(core, store, log)) || pace.writes.isBinding(now: now)
        return max(now, resumeAt, isHurried ? now : schedule.nextAt)
    }

    /// Takes as much as the schedule has for this turn, where a block is free and the disk has had its pause.
    package mutating func write<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, store: borrowing BatchStore, states: inout StateWatch, core: inout ReplicaCore,
        log: inout Log<Device>,
        network: inout Wire, stages: inout StageMeter, tally: inout Tally
    ) {
        noteBlocks(now, core, store, log)
        let isPressed = isUrgent || pace.writes.isBinding(now: now)
        let left = roomLeft(core, store, log)
        schedule.note(left)
        let mayGoOn = now >= resumeAt || isPressed || schedule.isHurried(left)
        var bytesLeft = mayGoOn ? Int(schedule.turnBytes(now: now, left, isUrgent: isPressed)) : 0
        pace.writes.noteSnapshot(isLate: bytesLeft >= SnapshotSchedule.turnBytes && !haste.isOn, now: now)
        watchSave(now: now, core: &core, tally: &tally)
        while bytesLeft > 0, let room = log.snapshotRoom {
            let piece = UnsafeMutableRawBufferPointer(rebasing: room[..<min(bytesLeft, room.count)])
            let (bytes, isFinished): (Int, Bool)
            // The state machine may take long, and the others wait for what this turn has to send.
            network.flush()
            stages.end(.kernel, work: 0)
            do {
                (bytes, isFinished) = try application.continueSnapshot(into: piece)
            } catch {
                return fail(error, now: now, core: &core, log: &log, tally: &tally)
            }
            if files != nil, bytes > 0, schedule.takenBytes == 0 {
                pace.writes.tookFiles(nanoseconds: now - schedule.begunAt)
            }
            log.fillSnapshot(bytes)
            schedule.took(bytes)
            estimate.isLogCompressed = core.versions.compresses
            bytesLeft -= bytes
            if isFinished {
                application.endSnapshot()
                isTaking = false
                if let line = failures.succeed(slot: inFlight?.slot ?? 0) { tally.note(line) }
                let advice = pace.advice.noteSnapshot(
                    stateBytes: schedule.takenBytes, loggedBytes: takenAt - min(takenAt, takenBefore),
                    in: log.geometry)
                if let advice, log.device.isDurable { tally.note(advice) }
                estimate.took(
                    length: takenStateBytes, former: stateBytes(log),
                    appended: takenAt - min(takenAt, takenBefore))
                return log.finishSnapshot(digest: states.endSnapshot(), members: members)
            }
            noteBlocks(now, core, store, log)
            guard bytes > 0, now >= resumeAt else { return }
        }
    }
    private func watchSave(now: UInt64, core: inout ReplicaCore, tally: inout Tally) {
        guard files != nil, schedule.takenBytes == 0, core.reports.limitsRelease,
            now - schedule.begunAt > Self.savingSeconds * 1_000_000_000
        else { return }
        core.note(.limitsRelease(false))
        tally.note(
            "snapshot: the state machine has been saving its files for \(Self.savingSeconds) s, so the other members no longer wait for it, and this one falls behind once its log is full: check its database and its disk"
        )
    }
    /// Each block makes a pause for the log: three times as long as the disk took for it; while the log is half full as long; none
    /// where it runs short, or has grown faster than the schedule reckoned with.
    private mutating func noteBlocks<Device: StorageDevice & ~Copyable>(
        _ now: UInt64, _ core: borrowing ReplicaCore, _ store: borrowing BatchStore, _ log: borrowing Log<Device>
    ) {
        guard let took = times.note(log.snapshotBlocks, now: now) else { return }
        pace.writes.tookBlock(nanoseconds: took)
        haste.noteBlock(bytes: log.snapshotBlockBytes, isAskedFor: trigger.isAskedFor(core), logEnd: log.endOffset)
        let free = log.freeBytes
        let isHurried =
            schedule.isHurried(roomLeft(core, store, log)) || free <= log.usableBytes / 4
            || pace.writes.isBinding(now: now) || haste.isOn
        resumeAt = now + (isHurried ? 0 : took * (free > log.usableBytes / 2 ? 3 : 1))
    }

    // MARK: Ends

    /// The superblock names a snapshot of this slot. Returns its cut where it is the one in flight.
    package mutating func becameDurable(slot: UInt64) -> Cut? {
        space.noteDurable()
        guard let (taken, cut) = inFlight, taken == slot else { return nil }
        inFlight = nil
        application.snapshotBecameDurable()
        trigger.forgetDamage(through: slot)
        return cut
    }
    /// The start has found a snapshot, or another member's was installed. The log has grown from `offset` since.
    mutating func adopt(at offset: UInt64) { takenAt = offset }
    mutating func forgetWishes() {
        isWanted = false
        trigger.forgetDamage(through: .max)
    }

    /// Gives up the one in flight. It named nothing yet, so the state of a moment ago is not missed; a later one follows.
    mutating func giveUp() {
        inFlight = nil
        takenAt = takenBefore
        if isTaking { application.endSnapshot() }
        isTaking = false
    }
    private mutating func fail<Device: StorageDevice & ~Copyable>(
        _ error: any Error, now: UInt64, core: inout ReplicaCore, log: inout Log<Device>, tally: inout Tally
    ) {
        if trigger.isAskedFor(core) { trigger.giveUpRequests(through: failures.failRequests()) }
        if let warning = failures.fail(error, slot: inFlight?.slot ?? 0, now: now) { tally.note(warning) }
        hasAbandonedBlocks = true
        core.note(.limitsRelease(false))
        if isTaking { log.abandonSnapshot() } else { application.endSnapshot() }
        giveUp()
    }
    /// Without a disk: frees what nobody fetches, unless a backup wants it.
    mutating func discard<Device: StorageDevice & ~Copyable>(now: UInt64, log: inout Log<Device>) {
        guard log.hasSnapshot || hasAbandonedBlocks, !log.isWritingSnapshot, !log.isReadingSnapshot,
            now >= keptUntil
        else { return }
        log.discardSnapshots()
        hasAbandonedBlocks = false
    }

    // MARK: The log's pace

    private var takenStateBytes: UInt64 { schedule.takenBytes - min(schedule.takenBytes, entryBytes) }
    /// Of the next snapshot: the durable one's state, what that has likely gained since it was taken at `offset`, and the feeds' entries.
    private func expectedBlocks<Device: StorageDevice & ~Copyable>(since offset: UInt64, _ log: borrowing Log<Device>)
        -> UInt64
    {
        let (end, taken, entries) =
            inFlight == nil
            ? (log.endOffset, 0, application.snapshotEntryBytes.next) : (takenAt, takenStateBytes, entryBytes)
        let length = estimate.length(former: stateBytes(log), appended: end - min(end, offset), taken: taken)
        return (length + entries) / UInt64(log.snapshotBlockBytes) + 1
    }
    /// What this load appends while the next snapshot is written.
    func bytesDuringNext<Device: StorageDevice & ~Copyable>(_ log: borrowing Log<Device>) -> UInt64 {
        pace.writes.bytesDuring(blocks: expectedBlocks(since: takenAt, log))
    }
    /// Whether snapshots follow each other without a pause, or nearly so.
    func isLogSmall<Device: StorageDevice & ~Copyable>(_ log: borrowing Log<Device>) -> Bool {
        log.usableBytes / 3 < bytesDuringNext(log)
    }

    /// Each turn of a replica with a disk, before anything is sealed.
    mutating func keepPace<Device: StorageDevice & ~Copyable>(
        now: UInt64, store: borrowing BatchStore, log: borrowing Log<Device>, core: inout ReplicaCore,
        tally: inout Tally
    ) {
        guard inFlight != nil else {
            pace.writes.rest(now: now, end: log.endOffset, members: core.membership.all.count)
            core.note(.limitsRelease(false))
            return
        }
        if tally.counters.turns % 16 == 0, isLogSmall(log) { pace.pack(now: now) }
        let (taken, expected) = (log.snapshotBlocks.taken, expectedBlocks(since: takenBefore, log))
        pace.turn(
            blocks: isTaking ? max(expected, taken + taken / 8 + 1) : taken + 1,
            isOutgrown: isTaking && taken >= expected,
            room: roomLeft(core, store, log), now: now, store: store, log: log, core: &core,
            tally: &tally)
    }
}

// Has the state machine compute digests at the right slots, and compares them with the log's and with the other members' (PROTOCOL §5).
import TriremeCore
import TriremeStorage
import TriremeTransport

package struct StateWatch {
    private enum Purpose { case checkpoint, extra, snapshot }

    private let application: any Application
    private let settings: EngineSettings
    private var schedule = DigestSchedule()
    private(set) var comparison: StateComparison
    private(set) var resync = Resync()
    /// Digests that other threads compute, oldest first.
    private var pending: [(slot: UInt64, sessions: UInt64, purpose: Purpose)] = []
    private var dueAt: UInt64 = 0
    /// What the superblock says, or will say.
    private var isCopyNoted: Bool
    /// The newest digest, for the counters.
    private(set) var latest: UInt64 = 0
    private var ofSnapshot: UInt64?
    private var proof: ReplayProof
    private var marker: StateMarker
    /// Set where the replay has not proved itself.
    private(set) var failure: EngineFailure?
    private var repair: SelfRepair?
    private var standing: StateStanding

    /// `divergedSlot`, `origin` and `doubt` are as the superblock has them.
    package init(
        _ application: any Application, settings: EngineSettings, members: MemberSet, divergedSlot: UInt64,
        origin: Digests.Origin = .init(), proof: ReplayProof = ReplayProof(), doubt: StoredDoubt = StoredDoubt()
    ) {
        (self.proof, marker) = (proof, StateMarker(restoredSlot: origin.slot, proven: proof.lastMark))
        repair = settings.refusesWhenDiverged ? settings.selfRepair : nil
        self.application = application
        self.settings = settings
        isCopyNoted = origin.isCopy
        comparison = StateComparison(
            members: members, me: settings.core.me, start: settings.generation,
            divergedSlot: divergedSlot, origin: origin)
        comparison.resume(doubt, acceptedSlot: proof.acceptedSlot)
        standing = StateStanding(comparison, stored: doubt, refuses: settings.refusesWhenDiverged)
        pending.reserveCapacity(16)
    }

    /// The replica has got its generation, before it has told a digest.
    mutating func join(as generation: Generation) { comparison.join(as: generation) }

    var isRepairing: Bool { repair?.isActive == true }
    var isRefusing: Bool { standing.isRefusing(comparison, isRepairing: isRepairing) }
    var refusesAsOutvoted: Bool { settings.refusesWhenDiverged && comparison.verdict.differs }
    /// Whether the replay has yet to prove itself. Nothing of this state may leave the replica meanwhile, or reach a snapshot ◆.
    var isProving: Bool { proof.lastSlot != nil }
    /// Whether execution has to wait after this slot for the digest that ends the proof.
    func awaitsProof(after slot: UInt64) -> Bool { slot >= proof.lastSlot ?? .max }
    var trust: StateTrust { standing.trust(comparison, isRepairing: isRepairing, isProving: isProving) }

    // MARK: Own digests

    /// - Parameter time: the order's, at the end of that slot.
    @inline(__always)
    mutating func endSlot(_ slot: UInt64, time: UInt64, now: UInt64) {
        // Each slow digest keeps a copy of the state, and the schedule learns its cost only afterwards.
        if time >= schedule.nextSecondAt,
            schedule.takeCheckpoint(slot: slot, time: time, now: now, isBusy: application.isDigesting)
        {
            compute(slot, for: .checkpoint)
        } else if slot == proof.lastSlot {
            compute(slot, for: .extra)
        }
    }
    /// Execution is between two slots: computes the digest of the last one, unless that costs too much.
    mutating func refresh(slot: UInt64, now: UInt64) {
        collect()
        if pending.isEmpty, !isProving, schedule.takeExtra(slot: slot, now: now) { compute(slot, for: .extra) }
    }
    /// Just before the state machine begins a snapshot.
    mutating func beginSnapshot(slot: UInt64, versions: Versions) {
        ofSnapshot = nil
        if versions.level >= Versions.digestLevel { compute(slot, for: .snapshot) }
    }
    /// The digest of the snapshot, once the state machine has written all of it.
    mutating func endSnapshot() -> UInt64? {
        collect()
        return ofSnapshot
    }
    /// Execution begins at this time of the order.
    mutating func start(at time: UInt64) { schedule.restart(at: time) }
    /// The state machine has begun to take another member's snapshot. It has dropped the digests that were not taken.
    mutating func replaceState(slot: UInt64, at time: UInt64) {
        pending.removeAll(keepingCapacity: true)
        schedule.restart(at: time)
        comparison.replaceOwnState(slot: slot)
        isCopyNoted = true
        proof.waive(through: slot)
        marker = StateMarker(restoredSlot: slot, proven: proof.lastMark)
        standing.forgetDoubts()
    }
    /// Execution passes over lost commands, on the operator's word.
    mutating func waiveProof() {
        proof.waive(through: .max)
        marker.void()
    }
    /// Before an orderly end: gives the log the mark of the last state.
    ///
    /// - Parameter slot: the last one that was executed, if the state machine is idle, and has exactly the state after it.
    mutating func end<Device: StorageDevice & ~Copyable>(
        slot: UInt64?, core: borrowing ReplicaCore, log: inout Log<Device>
    ) {
        guard log.device.isDurable, !settings.core.isWitness else { return }
        collect()
        if let slot, !isProving, pending.isEmpty, schedule.wantsLast(slot: slot) {
            marker.add(marker.mark(of: application.digestNow(), slot: slot))
        }
        if application.failure == nil { marker.store(notedSlot: core.learner.noted, in: &log) }
    }

    @inline(never)
    private mutating func compute(_ slot: UInt64, for purpose: Purpose) {
        collect()
        let sessions = application.sessionDigest
        guard let digest = application.beginDigest() else { return pending.append((slot, sessions, purpose)) }
        take(digest, sessions: sessions, of: slot, for: purpose)
    }
    private mutating func collect() {
        while !pending.isEmpty, let digest = application.takeDigest() {
            let (slot, sessions, purpose) = pending.removeFirst()
            take(digest, sessions: sessions, of: slot, for: purpose)
        }
    }
    private mutating func take(_ digest: TimedDigest, sessions: UInt64, of slot: UInt64, for purpose: Purpose) {
        schedule.note(cost: digest.nanoseconds, isCheckpoint: purpose == .checkpoint)
        latest = digest.value
        if purpose == .snapshot {
            ofSnapshot = digest.value
            marker.beginSnapshot(slot: slot, events: digest.events)
        }
        let mark: StateMark = marker.mark(of: digest, slot: slot)
        do { try proof.check(mark) } catch { failure = error }
        // A wrong replay must not outvote the members that still run the former program ◆.
        guard !isProving else { return }
        marker.add(mark)
        comparison.addOwn(
            SlotDigest(slot: slot, value: digest.value &+ sessions, events: digest.events),
            isCheckpoint: purpose == .checkpoint)
    }

    // MARK: The others

    /// The members that must not become voters now.
    func unfit(in core: borrowing ReplicaCore) -> MemberSet {
        let membership: ActiveMembership = core.membership
        // A second voter with another state would leave no majority, and both would refuse their clients. So its state has to be equal first.
        let needsProof: Bool =
            membership.stateVoters == MemberSet([settings.core.me.index]) && settings.core.timing.readingNanoseconds > 0
        var unfit: MemberSet = MemberSet()
        for member in membership.others {
            let found: Comparison = comparison[member.index]
            // Its replay may be equal at first, and differ before it has caught up.
            let isUnproven: Bool =
                !membership.stateless.contains(member)
                && (found.differs || found.lastEqualSlot < max(1, core.epochs.current.slot))
            if comparison.isOutvoted(member.index) || needsProof && isUnproven { unfit.insert(member) }
        }
        return unfit
    }

    mutating func receive(_ body: UnsafeRawBufferPointer, from member: ReplicaID) {
        guard !settings.core.isWitness, let digests = Digests.decode(body) else { return }
        comparison.take(digests, from: member)
    }

    /// Tells the others when that is due, and keeps the verdict for the next start.
    ///
    /// - Parameter slot: the last one that was executed, if the state is exactly that after it.
    mutating func turn<Device: StorageDevice & ~Copyable, Wire: Network & ~Copyable>(
        now: UInt64, slot: UInt64?, core: borrowing ReplicaCore, log: inout Log<Device>, network: inout Wire
    ) {
        collect()
        // A snapshot that is being written may be another copy ◆.
        if isCopyNoted, !comparison.mayBeCopy(settings.core.me.index), !log.isWritingSnapshot, slot != nil {
            isCopyNoted = false
            log.note(isCopy: false)
        }
        let interval = settings.core.timing.readingNanoseconds
        comparison.follow(voters: core.membership.stateVoters, among: core.membership.all)
        guard !settings.core.isWitness else { return }
        standing.review(comparison, now: now, delay: 3 * interval)
        if log.device.isDurable { standing.store(comparison, in: &log) }
        marker.follow(provenSlot: comparison.provenSlot, isDoubted: standing.isDoubted)
        defer { if log.device.isDurable { marker.store(notedSlot: core.learner.noted, in: &log) } }
        guard now >= dueAt, interval > 0, core.recalling.isProven else {
            return
        }
        dueAt = now + interval
        if let slot, log.device.isDurable || !core.membership.isAlone { refresh(slot: slot, now: now) }
        guard !core.membership.isAlone else { return }
        let digests = comparison.digests
        withUnsafeTemporaryAllocation(byteCount: Limits.controlBodyBytes, alignment: 16) { memory in
            var writer = WireWriter(memory)
            digests.encode(into: &writer)
            network.multicast(.digests, writer.bytes)
        }
    }

    // MARK: Taking another member's state

    /// Returns whether the replica has to begin a resync by itself.
    mutating func wantsRepair(now: UInt64, core: borrowing ReplicaCore, tally: inout Tally) -> Bool {
        // A joiner may differ before it has reached the epoch that adds it.
        let isJoining: Bool =
            !core.membership.isLatest || core.epochs.current.shape?.joining.contains(settings.core.me) == true
        switch repair?.turn(now: now, isJoining: isJoining, comparison: comparison, resync: resync) {
        case .resync: return true
        case .tell(let line): tally.note(line)
        case nil: break
        }
        return false
    }
    /// The operator asks for a resync. Returns false where the replica has just repaired itself, so that nothing is left to do.
    mutating func handRepairToOperator(namesDonor: Bool) -> Bool {
        let isDone: Bool = repair?.isOnProbation == true && !namesDonor
        repair?.leaveToOperator()
        if isDone { resync.countAsDone() }
        return !isDone
    }

    /// Returns the members whose snapshots will do: `donor`, or else the majority that has outvoted this replica.
    mutating func beginResync(among named: MemberSet?, stateBytes: UInt64, now: UInt64, core: inout ReplicaCore)
        -> MemberSet
    {
        let donors = named ?? comparison.majority
        resync.begin(donors: donors, stateBytes: stateBytes, now: now, core: &core)
        return donors
    }
    mutating func followResync(now: UInt64, fetched: UInt64?, core: inout ReplicaCore, tally: inout Tally) {
        let before: UInt64 = resync.counts.done
        if let line = resync.turn(now: now, fetched: fetched, comparison: comparison, core: &core) { tally.note(line) }
        tally.counters.resyncs += resync.counts.done - before
    }
}

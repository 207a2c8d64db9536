// Has the state machine compute digests at the right slots, and exchanges them with the other members (PROTOCOL §5, comparing states).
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
    private var notedSlot: UInt64
    private var isCopyNoted: Bool
    /// The newest digest, for the counters.
    private(set) var latest: UInt64 = 0
    private var ofSnapshot: UInt64?

    /// `divergedSlot` and `origin` are as the superblock has them.
    package init(
        _ application: any Application, settings: EngineSettings, members: MemberSet, divergedSlot: UInt64,
        origin: Digests.Origin = .init()
    ) {
        self.application = application
        self.settings = settings
        (notedSlot, isCopyNoted) = (divergedSlot, origin.isCopy)
        comparison = StateComparison(
            members: members, me: settings.core.me, start: settings.generation,
            divergedSlot: divergedSlot, origin: origin)
        pending.reserveCapacity(16)
    }

    /// The replica has got its generation, before it has told a digest.
    mutating func join(as generation: Generation) { comparison.join(as: generation) }

    /// Whether this replica refuses clients ◆.
    var isRefusing: Bool { settings.refusesWhenDiverged && comparison.verdict.differs }

    // MARK: Own digests

    /// - Parameter time: the order's, at the end of that slot.
    @inline(__always)
    mutating func endSlot(_ slot: UInt64, time: UInt64, now: UInt64) {
        guard time >= schedule.nextSecondAt else { return }
        // Each slow digest keeps a copy of the state, and the schedule learns its cost only afterwards.
        if schedule.takeCheckpoint(slot: slot, time: time, now: now, isBusy: application.isDigesting) {
            compute(slot, for: .checkpoint)
        }
    }
    /// Execution is between two slots: computes the digest of the last one, unless that costs too much.
    mutating func refresh(slot: UInt64, now: UInt64) {
        collect()
        if pending.isEmpty, schedule.takeExtra(slot: slot, now: now) { compute(slot, for: .extra) }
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
        if purpose == .snapshot { ofSnapshot = digest.value }
        comparison.addOwn(
            SlotDigest(slot: slot, value: digest.value &+ sessions, events: digest.events),
            isCheckpoint: purpose == .checkpoint)
    }

    // MARK: The others

    func outvoted(among members: MemberSet) -> MemberSet {
        var outvoted = MemberSet()
        for member in members where comparison.isOutvoted(member.index) { outvoted.insert(member) }
        return outvoted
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
        let diverged = comparison.verdict.firstUnequalSlot
        if diverged != notedSlot, log.device.isDurable {
            notedSlot = diverged
            log.note(divergedSlot: diverged)
        }
        // A snapshot that is being written may be another copy ◆.
        if isCopyNoted, !comparison.mayBeCopy(settings.core.me.index), !log.isWritingSnapshot, slot != nil {
            isCopyNoted = false
            log.note(isCopy: false)
        }
        let interval = settings.core.timing.readingNanoseconds
        comparison.follow(voters: core.membership.stateVoters, among: core.membership.all)
        guard now >= dueAt, interval > 0, !core.membership.isAlone, !settings.core.isWitness, core.recalling.isProven,
            core.versions.level >= Versions.digestLevel
        else { return }
        dueAt = now + interval
        if let slot { refresh(slot: slot, now: now) }
        let digests = comparison.digests
        withUnsafeTemporaryAllocation(byteCount: Limits.controlBodyBytes, alignment: 16) { memory in
            var writer = WireWriter(memory, level: network.level)
            digests.encode(into: &writer)
            network.multicast(.digests, writer.bytes)
        }
    }

    // MARK: Taking another member's state

    /// Returns the members whose snapshots will do: `donor`, or else the majority that has outvoted this replica.
    mutating func beginResync(among named: MemberSet?, stateBytes: UInt64, now: UInt64, core: inout ReplicaCore)
        -> MemberSet
    {
        let donors = named ?? comparison.majority
        resync.begin(donors: donors, stateBytes: stateBytes, now: now, core: &core)
        return donors
    }
    mutating func followResync(now: UInt64, fetched: UInt64?, core: inout ReplicaCore, tally: inout Tally) {
        if let line = resync.turn(now: now, fetched: fetched, comparison: comparison, core: &core) { tally.note(line) }
    }
}

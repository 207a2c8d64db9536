// A replica that takes another member's snapshot instead of executing old slots (PROTOCOL §8). Pure: time is a value, in nanoseconds.
import TriremeCore

/// A joiner does so by choice, and goes back to the log if no snapshot comes. A program that lacks the code for a slot has no other way.
struct ReplayBypass {
    private static var patienceNanoseconds: UInt64 { 10_000_000_000 }
    /// A donor may have to write its snapshot first.
    private static var writingNanoseconds: UInt64 { 600_000_000_000 }

    /// Whose snapshots will do; `nil` while the replica executes.
    private(set) var donors: MemberSet?
    /// Until a joiner meets its first batch.
    private(set) var isUndecided: Bool
    /// What the program lacks; `nil` for a joiner's choice.
    private var obstacle: String?
    /// Slots above this one are the present and not history, so no snapshot helps there.
    private var horizon: UInt64?
    /// An older snapshot may have fields that the program lacks, and a replica cannot take an installation back.
    private(set) var leastSlot: UInt64 = 0
    private var hadDonorAt: UInt64 = 0
    private var progress: (bytes: UInt64, at: UInt64) = (0, 0)

    private let needsRecent: Bool

    init(_ settings: EngineSettings, application: any Application) {
        isUndecided = settings.generation.epoch > settings.core.epoch && !settings.core.isWitness
        needsRecent = application.schemaKeeper?.needsRecentSnapshot == true
    }

    /// Returns whether execution waits for a snapshot.
    mutating func beginAsJoiner(core: inout ReplicaCore, now: UInt64) -> Bool {
        isUndecided = false
        guard core.snapshot.slot == 0, !candidates(core, now).isEmpty else { return false }
        begin(&core, now)
        return true
    }

    /// Returns false where no snapshot can lead past the slot.
    mutating func begin(past slot: UInt64, because obstacle: String, core: inout ReplicaCore, now: UInt64) -> Bool {
        guard slot <= horizon ?? .max, !core.membership.others.isSubset(of: core.membership.stateless) else {
            return false
        }
        self.obstacle = obstacle
        begin(&core, now)
        return true
    }

    private mutating func begin(_ core: inout ReplicaCore, _ now: UInt64) {
        (donors, hadDonorAt, progress) = (candidates(core, now), now, (0, now))
        core.note(.rejectsState(true))
    }

    /// A joiner never meets a batch where the others' logs have lost the first slots.
    mutating func noteStranded(core: borrowing ReplicaCore, now: UInt64) {
        if needsRecent, core.snapshot.slot == 0 { demandRecent(core, now) }
    }

    private mutating func demandRecent(_ core: borrowing ReplicaCore, _ now: UInt64) {
        guard leastSlot == 0 else { return }
        for donor in candidates(core, now) { leastSlot = max(leastSlot, core.status(of: donor).pointee.executedSlot) }
    }

    private func candidates(_ core: borrowing ReplicaCore, _ now: UInt64) -> MemberSet {
        var found = MemberSet()
        for member in core.membership.others.subtracting(core.membership.stateless)
        where core.timeouts.silence(of: member, now: now) < core.timeouts.stuck {
            let status = core.status(of: member)
            if status.pointee.executedSlot > core.executor.slot, !status.pointee.flags.contains(.stranded),
                obstacle != nil || status.pointee.hasSnapshot
            {
                found.insert(member)
            }
        }
        return found
    }

    /// Returns why the replica must end, if it must.
    ///
    /// - Parameter fetched: bytes of a snapshot that are here; `nil` while a whole one is being installed.
    mutating func turn(fetched: UInt64?, core: inout ReplicaCore, now: UInt64) -> String? {
        guard donors != nil, let fetched else { return nil }
        donors = candidates(core, now)
        if donors?.isEmpty == false { hadDonorAt = now }
        if obstacle != nil || needsRecent { demandRecent(core, now) }
        if fetched != progress.bytes { progress = (fetched, now) }
        guard let obstacle else {
            if donors?.isEmpty == true || now - progress.at > Self.patienceNanoseconds {
                (donors, leastSlot) = (nil, 0)
            }
            core.note(.rejectsState(donors != nil))
            return nil
        }
        // A resync that was given up must not let execution go on ◆.
        core.note(.rejectsState(true))
        guard now - hadDonorAt > Self.patienceNanoseconds || now - progress.at > Self.writingNanoseconds else {
            return nil
        }
        return "no member has given a later snapshot, and \(obstacle)"
    }

    mutating func noteInstalled(core: borrowing ReplicaCore) {
        if obstacle != nil { horizon = horizon ?? core.highestDecided }
        (donors, obstacle, isUndecided, leastSlot) = (nil, nil, false, 0)
    }
}

extension ReplicaCore {
    /// By this replica, or by a member that it has heard.
    var highestDecided: UInt64 {
        var decided = learner.commitIndex
        for member in membership.others where heardAt(member) > 0 {
            decided = max(decided, status(of: member).pointee.commitIndex)
        }
        return decided
    }
}

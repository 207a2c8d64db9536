// A replica that cannot get its clients' commands decided tells them so, instead of letting them wait for ever.
import TriremeCore
import TriremeStorage
import TriremeTransport

/// Why clients are refused at present.
public enum Standstill: UInt64, Sendable, CaseIterable {
    /// Too few of the other members are heard for anything to be decided.
    case noQuorum = 1
    /// Snapshots find no room, so logs fill up and ordering stops.
    case diskFull = 2
    /// It has fallen behind so far that it needs another replica's snapshot.
    case catchingUp = 3
    /// Others are heard, and yet nothing of this replica's own clients is decided.
    case undecided = 4
    /// Its state differs from that of a majority, or may do so.
    case diverged = 11
    /// Commands are decided, and the threads that execute them do not return.
    case stuck = 14
    /// The state machine's snapshot throws, so logs fill up and ordering stops.
    case snapshotFails = 15
    /// It has no state, so it never serves clients.
    case witness = 16
}

/// Since when this replica's clients have waited in vain.
struct ClientProgress {
    /// Own batches that were executed when that was last looked at.
    var executed: UInt64 = 0
    var since: UInt64?
    var turnAt: UInt64 = 0
    var standstill: Standstill?
    /// Clients know that the disk is full.
    var diskIsFull = false
}

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Before anything is sealed.
    mutating func considerStandstill() {
        guard !settings.core.isWitness else { return gateway.tell(standstill: .witness) }
        guard !states.isRefusing else {
            progress.standstill = .diverged
            return gateway.tell(standstill: .diverged)
        }
        if progress.standstill == .diverged { endStandstill() }
        guard settings.refuseAfterNanoseconds > 0 else { return }
        // Time in which this process did not run does not count as waiting.
        let pause = now - min(now, progress.turnAt)
        progress.turnAt = now
        // Turns come with each heartbeat whatever disks and links do, so a longer gap is a pause, or a rest in which nobody waited.
        if pause > 100_000_000, let since = progress.since { progress.since = min(now, since + pause) }
        if own.executed != progress.executed {
            progress.executed = own.executed
            return endStandstill()
        }
        if own.inFlight == 0 {
            guard progress.standstill != nil || gateway.pendingSince != nil || gateway.hasWork else {
                return endStandstill()
            }
            // A replica that may seal takes a command to try, unless it hears too few members.
            if maySeal, progress.standstill == nil || hearsQuorum { return endStandstill() }
        }
        if progress.standstill == nil {
            let since = progress.since ?? now
            progress.since = since
            // Reads have waited for that long, and their empty batch for nearly as long. A command would only get an unknown outcome.
            let haveReadsWaited = reads.isStalled && !own.maySealEmpty && !reporting.firing.isUnderWay(now: now)
            guard now - since >= settings.refuseAfterNanoseconds || haveReadsWaited else { return }
            note("clients are refused: \(standstillReason.sentence)\(slowDisksAdvice)")
        }
        let reason = standstillReason
        progress.standstill = reason
        gateway.tell(standstill: reason)
    }

    private mutating func endStandstill() {
        progress.since = nil
        guard progress.standstill != nil else { return }
        progress.standstill = nil
        gateway.tell(standstill: nil)
        if !loss.isStopped { note("clients are served again") }
    }

    /// A decision takes up to four durable writes.
    private var slowDisksAdvice: String {
        guard standstillReason == .undecided, 4 * core.timeouts.disk >= settings.refuseAfterNanoseconds else {
            return ""
        }
        return
            "; a quorum's disks take \(core.timeouts.disk / 1_000_000) ms for a write: check them, or raise refuseAfterMilliseconds"
    }

    var standstillReason: Standstill {
        if snapshots.isDiskFull { return .diskFull }
        if !hearsQuorum { return snapshots.hasDamagedFiles ? .catchingUp : .noQuorum }
        if core.isStranded { return .catchingUp }
        if execution.handed.firstSlot != .max, own.isDecided(core: core) { return .stuck }
        return snapshots.failures.isFailing && log.device.isDurable
            && snapshots.isDue(snapshotDemand, core: core, store: batches.store, log: log) ? .snapshotFails : .undecided
    }

    /// After so long without a status a member counts as unreachable for what is decided now.
    var hearingNanoseconds: UInt64 { 4 * core.timeouts.absence }
    func isHeard(_ member: ReplicaID, within nanoseconds: UInt64) -> Bool {
        core.heardAt(member) > 0 && now - core.heardAt(member) <= nanoseconds
    }
    /// Whether members that may decide are heard.
    var hearsQuorum: Bool {
        // The members of an epoch that is over may all be gone.
        guard core.membership.isLatest else {
            return core.membership.others.contains { isHeard($0, within: hearingNanoseconds) }
        }
        var heard = MemberSet()
        heard.insert(settings.core.me)
        for member in core.membership.others {
            if isHeard(member, within: hearingNanoseconds), !core.status(of: member).pointee.flags.contains(.observes) {
                heard.insert(member)
            }
        }
        return core.membership.quorums.isClassic(heard)
    }
}

extension Standstill {
    /// For the log, an error's message and `trireme status`.
    public var sentence: Sentence {
        switch self {
        case .noQuorum: "this replica hears too few of the other members to form a quorum"
        case .diskFull: "this replica's disk is full: free some room there"
        case .catchingUp: "this replica is behind, and replays its log or fetches a snapshot"
        case .undecided: "this replica hears a quorum, but no command of its clients is being decided"
        case .stuck: "this replica's state machine has not returned from a call; its log says which"
        case .snapshotFails:
            "this replica's log is full, since its state machine's snapshot throws: fix that, and restart it"
        case .witness: "this replica is a witness, which has no state: send commands and reads to a voter or a learner"
        case .diverged:
            "this replica's state has differed from other members', so it may be wrong: use another member, and see the log of this one"
        }
    }
}

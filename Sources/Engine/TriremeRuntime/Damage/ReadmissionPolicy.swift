// When a replica that has forgotten something may ask the others to count its votes again (PROTOCOL §9, readmission). The core asks.
import TriremeCore
import TriremeStorage

struct ReadmissionPolicy {
    private let readmits: Bool
    private let pauseSeconds: UInt64
    /// The operator has asked for it, whatever the settings say.
    private var isAsked: Bool = false
    /// The superblock is about to say that this replica is whole.
    private(set) var isWritten: Bool = false
    private var isToldToWait: Bool = false
    private var handledExposure: Exposure?
    /// Whether the members remember more of this replica than its undamaged disk has. A readmission does not clear it.
    private(set) var isOldCopy: Bool = false

    init(_ settings: EngineSettings) {
        (readmits, pauseSeconds) = (settings.readmits, settings.readmissionPauseSeconds)
    }

    /// The operator's word that this replica may take part again although its disk has forgotten something twice.
    mutating func allow() { isAsked = true }

    /// Whether this replica's votes will count again without an operator's word.
    func isExpected(_ core: borrowing ReplicaCore) -> Bool {
        core.recalling.mayHaveLostVows && (readmits || !core.membership.isAcceptor) && !isToldToWait && !core.bindsAlone
    }

    /// The others remember more than this replica has: it is made durable that it observes, and told.
    mutating func takeExposure<Device: StorageDevice & ~Copyable>(
        core: borrowing ReplicaCore, log: inout Log<Device>, tally: inout Tally
    ) {
        guard let exposure = core.recalling.exposure, exposure != handledExposure else { return }
        (handledExposure, isOldCopy) = (exposure, true)
        tally.note(exposure.sentence)
        if let used = exposure.usedGeneration, log.isForgetful, used <= log.generation {
            // The superblock says all of it already.
            tally.failure = EngineFailure(exposure.sentence)
            return
        }
        log.becomeForgetful(above: exposure.usedGeneration ?? .zero)
    }
    /// The superblock says it. A start whose number was used before ends; the next one has a new number, and observes.
    func forgetfulBecameDurable(tally: inout Tally) {
        guard let exposure = handledExposure, exposure.usedGeneration != nil else { return }
        tally.failure = EngineFailure(exposure.sentence)
    }

    /// Each round. Returns whether this replica is whole at once, since no superblock says otherwise.
    ///
    /// - Parameter isLogDamaged: the next start would find a loss in some segment, so that has to go first.
    mutating func turn<Device: StorageDevice & ~Copyable>(
        isLogDamaged: Bool, core: inout ReplicaCore, log: inout Log<Device>, tally: inout Tally
    ) -> Bool {
        guard core.recalling.mayHaveLostVows, let time = core.clock.time else { return false }
        let seconds = time / 1_000_000
        let mayAsk: Bool = !isLogDamaged && mayAsk(at: seconds, since: UInt64(log.readmittedAt), core, tally: &tally)
        core.note(.mayAskForReadmission(mayAsk))
        guard core.readmission.step == .recorded, !isWritten else { return false }
        guard log.isForgetful else { return true }
        isWritten = true
        log.becomeWhole(at: UInt32(clamping: seconds))
        return false
    }

    /// - Parameter since: when this replica was readmitted last, in seconds since 1970; 0 for never.
    private mutating func mayAsk(at seconds: UInt64, since: UInt64, _ core: borrowing ReplicaCore, tally: inout Tally)
        -> Bool
    {
        if core.bindsAlone, !core.membership.isAlone, core.membership.isLatest,
            !exchange(&isToldToWait, with: true)
        {
            tally.note(
                "with the quorums \(core.membership.quorums) this replica alone is a quorum, so the others cannot readmit it. If its votes do not "
                    + "count within a minute, restart no member: \(Advice.staleBackup)"
            )
        }
        // Nobody relies on what a learner remembers of its votes.
        if isAsked || !core.membership.isAcceptor { return true }
        // A note from far in the future was made by a wrong clock.
        let isEarly = since > 0 && max(seconds, since) - min(seconds, since) < pauseSeconds
        if readmits, !isEarly { return true }
        if !isToldToWait {
            isToldToWait = true
            tally.note(
                (isEarly
                    ? "this replica's disk has forgotten something for the second time within a day. Check the disk (smartctl, dmesg)"
                    : "\(.readmitIsManual) in the \(.clusterFile), so this replica's votes do not count yet")
                    + "; \(.readmit) lets it take part again")
        }
        return false
    }

    /// The core knows that this replica is whole again.
    mutating func end(core: borrowing ReplicaCore, tally: inout Tally) {
        (isAsked, isWritten, isToldToWait, handledExposure) = (false, false, false, nil)
        tally.counters.readmissions += 1
        // A learner has no votes, and every new member begins as one.
        guard core.membership.isAcceptor else { return }
        tally.note(
            "this replica had forgotten what it promised or voted for; the others have told it, and its votes count again"
        )
    }
}

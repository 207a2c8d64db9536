// When a replica that has forgotten something may ask the others to count its votes again (PROTOCOL §9, readmission). The core asks.
import TriremeCore
import TriremeStorage

/// What the engine remembers of it.
struct ReadmissionPolicy {
    /// The operator has asked for it, whatever the settings say.
    var isAsked = false
    var isWritten = false
    var isToldToWait = false
    var handledExposure: Exposure?
}

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// The operator's word that this replica may take part again although its disk has forgotten something twice.
    public mutating func allowReadmission() { loss.readmission.isAsked = true }

    /// The others remember more than this replica has: it is made durable that it observes, and told.
    mutating func takeExposure() {
        guard let exposure = core.recalling.exposure, exposure != loss.readmission.handledExposure else { return }
        (loss.readmission.handledExposure, loss.isOldCopy) = (exposure, true)
        note(exposure.sentence)
        if let used = exposure.usedGeneration, log.isForgetful, used <= log.generation {
            // The superblock says all of it already.
            failure = EngineFailure(exposure.sentence)
            return
        }
        log.becomeForgetful(above: exposure.usedGeneration ?? .zero)
    }
    /// The superblock says it. A start whose number was used before ends; the next one has a new number, and observes.
    mutating func forgetfulBecameDurable() {
        guard let exposure = loss.readmission.handledExposure, exposure.usedGeneration != nil else { return }
        failure = EngineFailure(exposure.sentence)
    }

    mutating func considerReadmission() {
        guard core.recalling.mayHaveLostVows, let time = core.clock.time else { return }
        let seconds = time / 1_000_000
        core.note(.mayAskForReadmission(mayAskForReadmission(seconds)))
        guard core.readmission.step == .recorded, !loss.readmission.isWritten else { return }
        guard log.isForgetful else { return becameWhole() }
        loss.readmission.isWritten = true
        log.becomeWhole(at: UInt32(clamping: seconds))
    }

    private mutating func mayAskForReadmission(_ seconds: UInt64) -> Bool {
        // A segment in which the next start would find a loss has to go first.
        guard retention.damagedBefore == nil else { return false }
        if core.bindsAlone, !core.membership.isAlone, core.membership.isLatest,
            !exchange(&loss.readmission.isToldToWait, with: true)
        {
            note(
                "with the quorums \(core.membership.quorums) this replica alone is a quorum, so the others cannot readmit it. If its votes do not "
                    + "count within a minute, restart no member: \(Advice.staleBackup)"
            )
        }
        // Nobody relies on what a learner remembers of its votes.
        if loss.readmission.isAsked || !core.membership.isAcceptor { return true }
        // A note from far in the future was made by a wrong clock.
        let since = UInt64(log.readmittedAt)
        let isEarly = since > 0 && max(seconds, since) - min(seconds, since) < settings.readmissionPauseSeconds
        if settings.readmits, !isEarly { return true }
        if !loss.readmission.isToldToWait {
            loss.readmission.isToldToWait = true
            note(
                (isEarly
                    ? "this replica's disk has forgotten something for the second time within a day. Check the disk (smartctl, dmesg)"
                    : "\(.readmitIsManual) in the \(.clusterFile), so this replica's votes do not count yet")
                    + "; \(.readmit) lets it take part again")
        }
        return false
    }

    /// The superblock says so, or there is none.
    mutating func becameWhole() {
        loss.readmission = ReadmissionPolicy()
        step(.readmitted)
        tally.counters.readmissions += 1
        // A learner has no votes, and every new member begins as one.
        guard core.membership.isAcceptor else { return }
        note(
            "this replica had forgotten what it promised or voted for; the others have told it, and its votes count again"
        )
    }
}

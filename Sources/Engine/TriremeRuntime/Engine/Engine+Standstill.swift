// A replica that cannot get its clients' commands decided tells them so, instead of letting them wait for ever.
import TriremeCore
import TriremeStorage
import TriremeTransport

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    /// Before anything is sealed.
    mutating func considerStandstill() {
        guard !settings.core.isWitness else { return gateway.tell(standstill: .witness) }
        guard !states.isRefusing else {
            gate.refuse(because: .diverged)
            return gateway.tell(standstill: .diverged)
        }
        if gate.standstill == .diverged { endStandstill() }
        guard settings.refuseAfterNanoseconds > 0 else { return }
        if gate.noteProgress(executed: own.executed, now: now) { return endStandstill() }
        if own.inFlight == 0 {
            guard gate.standstill != nil || gateway.pendingSince != nil || gateway.hasWork else {
                return endStandstill()
            }
            // A replica that may seal takes a command to try, unless it hears too few members.
            if maySeal, gate.standstill == nil || hearsQuorum { return endStandstill() }
        }
        if gate.standstill == nil {
            // Reads have waited for that long, and their empty batch for nearly as long. A command would only get an unknown outcome.
            let haveReadsWaited = reads.isStalled && !own.maySealEmpty && !reporting.firing.isUnderWay(now: now)
            guard gate.noteWait(now: now) || haveReadsWaited else { return }
            note("clients are refused: \(standstillReason.sentence)\(slowDisksAdvice)")
        }
        let reason = standstillReason
        gate.refuse(because: reason)
        gateway.tell(standstill: reason)
    }

    private mutating func endStandstill() {
        guard gate.endWait() else { return }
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
        if snapshots.taker.isDiskFull { return .diskFull }
        if !hearsQuorum { return snapshots.taker.hasDamagedFiles ? .catchingUp : .noQuorum }
        if core.isStranded { return .catchingUp }
        if execution.handed.firstSlot != .max, own.isDecided(core: core) { return .stuck }
        return snapshots.taker.failures.isFailing && log.device.isDurable
            && snapshots.taker.isDue(snapshotDemand, core: core, store: batches.store, log: log)
            ? .snapshotFails : .undecided
    }

    func isHeard(_ member: ReplicaID) -> Bool { Contact.hears(member, core, now: now) }
    var hearsQuorum: Bool { Contact.hearsQuorum(core, now: now) }
}

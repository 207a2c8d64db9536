// What nobody has any more (PROTOCOL §9): clients hear that their commands cannot be executed, instead of waiting for ever; and one
// replica alone passes over it, if its operator says so.
import TriremeCore
import TriremeStorage
import TriremeTransport

public struct Loss {
    /// Execution waits for something that is lost, or nothing can be decided any more.
    public internal(set) var isStopped = false
    /// Batches that were passed over on the operator's word, and their commands as far as their number is known.
    public internal(set) var skippedBatches: UInt64 = 0
    public internal(set) var skippedCommands: UInt64 = 0
    /// Whether the members remember more of this replica than its undamaged disk has. A readmission does not clear it.
    var isOldCopy: Bool = false
    /// The last place that the operator was told of.
    private var told: (generation: Generation, sequence: UInt64) = (.zero, 0)
    var isQuorumLossTold = false
    /// The way back to voting, where this replica may have lost a promise or a vote.
    var readmission = ReadmissionPolicy()

    /// Whether this is the first time for that batch.
    mutating func tells(_ generation: Generation, _ sequence: UInt64) -> Bool {
        guard told != (generation, sequence) else { return false }
        told = (generation, sequence)
        return true
    }

    // Reads that ended with an error that says nothing of the sector.
    /// Without one that succeeded in between.
    private var failedReads = 0
    private var failedOffset = UInt64.max
    private static let failedReadsOfADeadDisk = 8
    enum Verdict { case readAgain, lost, diskIsDead }

    mutating func readSucceeded() { failedReads = 0 }
    mutating func readFailed(at offset: UInt64) -> Verdict {
        failedReads += 1
        guard failedReads < Self.failedReadsOfADeadDisk else { return .diskIsDead }
        defer { failedOffset = offset }
        return offset == failedOffset ? .lost : .readAgain
    }
}

extension Engine where Device: ~Copyable, Wire: ~Copyable {
    private var isAlone: Bool { core.membership.isAlone }

    /// Before anything is sealed.
    mutating func considerLoss() {
        guard loss.isStopped || damage.count > 0 || isAlone || rounds.isByClock else { return }
        let wasStopped = loss.isStopped
        loss.isStopped = isAlone ? isStoppedAlone() : isStoppedAmongOthers()
        if loss.isStopped || wasStopped { gateway.tell(isStoppedByDamage: loss.isStopped) }
    }

    private mutating func isStoppedAmongOthers() -> Bool {
        if core.isQuorumLost {
            if !loss.isQuorumLossTold {
                note(
                    "so many members have lost what they promised or voted for that the others decide nothing: no command is executed, and "
                        + "clients are refused. One such member is readmitted once all voters run, unless it is a quorum by itself. Bring back every member that is down; if that does not help, "
                        + "\(Advice.rescue). If all have lost data, take the one with the highest slot"
                        + (log.device.isDurable ? "" : Self.adviceInMemory)
                )
            }
            loss.isQuorumLossTold = true
            return true
        }
        return damage.isHopeless && !core.isStranded && cursorIsAtLoss
    }

    private static var adviceInMemory: Sentence {
        ". In memory, only a replica that has not restarted has the state. If all have restarted, it is lost: stop them all, empty their "
            + "directories, and start the founders with \(.format)"
    }

    // MARK: one replica alone

    private mutating func isStoppedAlone() -> Bool {
        guard log.device.isDurable else { return false }
        if settings.core.skipsLost {
            skipLost()
            return false
        }
        if log.isForgetful { return true }
        if cursorIsAtLoss {
            if loss.tells(execution.cursor.generation, execution.cursor.next) {
                note("log: \(lossAtCursor); \(DamageRepair.adviceAlone)")
            }
            return true
        }
        return damage.count > 0 && damage.hasLost(after: core.executor.cut)
    }

    /// Whether the next batch to be executed is to be had from nowhere.
    private var cursorIsAtLoss: Bool {
        guard execution.cursor.isActive, execution.cursor.next <= execution.cursor.last else { return false }
        guard let cell = batches.store.cell(execution.cursor.lane, execution.cursor.generation, execution.cursor.next)
        else { return isAlone }
        return cell.pointee.isDamaged && cell.pointee.buffer == nil
    }
    private var lossAtCursor: String {
        let cell = batches.store.cell(execution.cursor.lane, execution.cursor.generation, execution.cursor.next)
        let count = cell?.pointee.batch.count ?? 0
        let place = cell.map { " (stream offset \($0.pointee.offset))" } ?? ""
        return
            "batch \(execution.cursor.next) of start \(execution.cursor.generation)\(place) is lost, with \(count == 0 ? "its" : "\(count)") commands, which "
            + "were ordered at \(utcText(microseconds: execution.cursor.timestamp))"
    }

    /// The operator's word that the state machine goes on without what is lost. A snapshot makes it last.
    private mutating func skipLost() {
        while cursorIsAtLoss {
            if loss.tells(execution.cursor.generation, execution.cursor.next) {
                note("log: \(lossAtCursor); it is passed over, as \(.skipLost) says")
            }
            let cell = batches.store.cell(execution.cursor.lane, execution.cursor.generation, execution.cursor.next)
            application.skipLost(in: execution.cursor.slot, lane: execution.cursor.lane)
            states.waiveProof()
            loss.skippedBatches += 1
            loss.skippedCommands += UInt64(cell?.pointee.batch.count ?? 0)
            execution.cursor.next += 1
            snapshots.noteSkipped(slot: execution.cursor.slot)
        }
    }

    // MARK: reads that fail

    /// A sector that cannot be read is damage. An error that may have other causes is looked at twice; only a disk that reads nothing
    /// any more ends the replica.
    mutating func readEnded(_ buffer: UInt32, _ result: LogReadResult) {
        guard result == .failed else {
            loss.readSucceeded()
            return readBack(buffer, result)
        }
        guard let read = batches.reads.remove(buffer: buffer) else {
            preconditionFailure("a read ended that never began")
        }
        // Another place tells whether the disk reads at all.
        scrubber.hurry(now: now)
        let verdict = loss.readFailed(at: read.offset)
        // Whoever wants it begins anew.
        guard verdict != .readAgain else { return drop(buffer, .filling) }
        batches.reads.add(read)
        readBack(buffer, verdict == .lost ? .lost : .failed)
    }
    /// The same of a read that looked for rot.
    mutating func scrubReadEnded(_ result: LogReadResult) {
        if result == .failed {
            switch loss.readFailed(at: scrubber.offset) {
            case .diskIsDead:
                failure = EngineFailure(
                    "log: no part of it can be read any more; the disk has failed: check it (dmesg, smartctl) before you start this replica again"
                )
                return
            case .readAgain: return scrubber.readAgain(now: now, log: log, counters: &tally.counters)
            case .lost: break
            }
        } else {
            loss.readSucceeded()
        }
        scrubber.logRead(isWhole: result == .whole, now: now, log: log, counters: &tally.counters)
        while let finding = scrubber.nextFinding() { found(finding) }
    }
}

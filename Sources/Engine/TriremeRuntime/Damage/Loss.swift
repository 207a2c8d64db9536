// What nobody has any more (PROTOCOL §9): clients hear that their commands cannot be executed, instead of waiting for ever; and one
// replica alone passes over it, if its operator says so.
import TriremeCore
import TriremeStorage

public struct Loss {
    /// Execution waits for something that is lost, or nothing can be decided any more.
    public private(set) var isStopped: Bool = false
    /// Batches that were passed over on the operator's word, and their commands as far as their number is known.
    public private(set) var skippedBatches: UInt64 = 0
    public private(set) var skippedCommands: UInt64 = 0
    /// The last place that the operator was told of.
    private var told: (generation: Generation, sequence: UInt64) = (.zero, 0)
    private var isQuorumLossTold: Bool = false

    /// Returns whether the clients have to be told: while it is stopped, and once when that is over.
    mutating func review<Device: StorageDevice & ~Copyable>(
        _ damage: borrowing DamageRepair, cursor: ExecutionCursor, store: borrowing BatchStore,
        core: borrowing ReplicaCore, log: borrowing Log<Device>, tally: inout Tally
    ) -> Bool {
        let wasStopped: Bool = isStopped
        if !core.membership.isAlone {
            isStopped =
                lacksQuorum(core, isDurable: log.device.isDurable, tally: &tally)
                || damage.isHopeless && !core.isStranded && Self.isLost(at: cursor, store, isAlone: false)
        } else if !log.device.isDurable || core.configuration.skipsLost {
            isStopped = false
        } else if log.isForgetful {
            isStopped = true
        } else if Self.isLost(at: cursor, store, isAlone: true) {
            tell(cursor, store, DamageRepair.adviceAlone, tally: &tally)
            isStopped = true
        } else {
            isStopped = damage.count > 0 && damage.hasLost(after: core.executor.cut)
        }
        return isStopped || wasStopped
    }

    private mutating func lacksQuorum(_ core: borrowing ReplicaCore, isDurable: Bool, tally: inout Tally) -> Bool {
        guard core.isQuorumLost else { return false }
        if !exchange(&isQuorumLossTold, with: true) {
            tally.note(
                "so many members have lost what they promised or voted for that the others decide nothing: no command is executed, and "
                    + "clients are refused. One such member is readmitted once all voters run, unless it is a quorum by itself. Bring back every member that is down; if that does not help, "
                    + "\(Advice.rescue). If all have lost data, take the one with the highest slot"
                    + (isDurable ? "" : Self.adviceInMemory)
            )
        }
        return true
    }

    private static var adviceInMemory: Sentence {
        ". In memory, only a replica that has not restarted has the state. If all have restarted, it is lost: stop them all, empty their "
            + "directories, and start the founders with \(.format)"
    }

    /// Whether the next batch to be executed is to be had from nowhere.
    private static func isLost(at cursor: ExecutionCursor, _ store: borrowing BatchStore, isAlone: Bool) -> Bool {
        guard cursor.isActive, cursor.next <= cursor.last else { return false }
        guard let cell = store.cell(cursor.lane, cursor.generation, cursor.next) else { return isAlone }
        return cell.pointee.isDamaged && cell.pointee.buffer == nil
    }

    /// Says once which batch is lost, and what follows.
    private mutating func tell(
        _ cursor: ExecutionCursor, _ store: borrowing BatchStore, _ outcome: Sentence, tally: inout Tally
    ) {
        guard exchange(&told, with: (cursor.generation, cursor.next)) != (cursor.generation, cursor.next) else {
            return
        }
        let cell = store.cell(cursor.lane, cursor.generation, cursor.next)
        let count: UInt32 = cell?.pointee.batch.count ?? 0
        let place: String = cell.map { " (stream offset \($0.pointee.offset))" } ?? ""
        let lost: String =
            "batch \(cursor.next) of start \(cursor.generation)\(place) is lost, with \(count == 0 ? "its" : "\(count)") commands, which "
            + "were ordered at \(utcText(microseconds: cursor.timestamp))"
        tally.note("log: \(lost); \(outcome)")
    }

    /// The operator has said that a replica without others goes on without what is lost. Returns whether the cursor has passed such a batch.
    mutating func skip(_ cursor: inout ExecutionCursor, store: borrowing BatchStore, tally: inout Tally) -> Bool {
        guard Self.isLost(at: cursor, store, isAlone: true) else { return false }
        tell(cursor, store, "it is passed over, as \(.skipLost) says", tally: &tally)
        skippedBatches += 1
        skippedCommands += UInt64(store.cell(cursor.lane, cursor.generation, cursor.next)?.pointee.batch.count ?? 0)
        cursor.next += 1
        return true
    }
}

// The counters of the log, snapshots and damage.
import TriremeRuntime

extension CounterRow {
    static let log: [CounterRow] = [
        CounterRow("logAppendedIndex", "Index of the last record appended to the log.", .gauge) { $0.appendedIndex },
        CounterRow("logDurableIndex", "Index of the last durable record of the log.", .gauge) { $0.durableIndex },
        CounterRow("logEndOffset", "Bytes written to the log since the directory was formatted.", .gauge) { $0.logEnd },
        CounterRow("logFreeBytes", "Room in the log until a snapshot frees more.", .gauge) { $0.logFree },
    ]
    static let snapshots: [CounterRow] = [
        CounterRow("snapshotSlot", "Slot of the newest own snapshot.", .gauge) { $0.snapshotSlot },
        CounterRow("snapshots", "Own snapshots written.") { $0.engine.snapshots },
        CounterRow("snapshotsInstalled", "Snapshots of other replicas that replaced the state here.") {
            $0.engine.snapshotsInstalled
        },
        CounterRow("snapshotPiecesSent", "Pieces of snapshots sent to others.") { $0.engine.snapshotPiecesSent },
        CounterRow("snapshotBytesSent", "Bytes of snapshots sent to other members.") { $0.engine.snapshotBytesSent },
        CounterRow("snapshotPiecesReceived", "Pieces of snapshots received.") { $0.engine.snapshotPiecesReceived },
        CounterRow("snapshotPauseNanoseconds", "Longest time that execution has waited for a snapshot.", .peak) {
            $0.snapshotPause
        },
    ]
    static let damage: [CounterRow] = [
        CounterRow(
            "isForgetful", "1 while this replica is non-voting, because it may have lost a promise or a vote.", .gauge
        ) {
            $0.isForgetful ? 1 : 0
        },
        CounterRow("readmissions", "Times that this replica began to vote again after a loss of data.") {
            $0.engine.readmissions
        },
        CounterRow(
            "readmissionSlot",
            "Slot that a non-voting replica has to reach before it votes again; 0 until the others have told it.",
            .gauge
        ) {
            $0.readmissionSlot
        },
        CounterRow(
            "isProven",
            "1 once enough members have answered this replica's recovery request; until then it casts no vote.",
            .gauge
        ) {
            $0.isProven ? 1 : 0
        },
        CounterRow("damagedBatches", "Batches whose log record was found damaged.") { $0.engine.damagedBatches },
        CounterRow("mendedBatches", "Damaged batches that were fetched from others and are durable again.") {
            $0.engine.mendedBatches
        },
        CounterRow("damagedSnapshots", "Snapshots that could not be read whole any more.") {
            $0.engine.damagedSnapshots
        },
        CounterRow("damagedSegments", "Log segments with damage that the next start would have found as a loss.") {
            $0.engine.damagedSegments
        },
        CounterRow("scrubbedBytes", "Bytes of the log and the snapshot that were read again to find damage early.") {
            $0.engine.scrubbedBytes
        },
        CounterRow(
            "isStranded", "1 while this replica needs a snapshot, because no log has the entries that it lacks.", .gauge
        ) {
            $0.isStranded ? 1 : 0
        },
    ]
}

// Stands between the production host and the user's state machine. It changes nothing, and shows a recorder what happens.
import Trireme
import TriremeExecution

struct Observed<Machine: StateMachine & ~Copyable>: StateMachine {
    /// Holds a `Machine`.
    private let machine: AnyStateMachine
    private let place: Int
    private let recorder: Recorder

    init(_ machine: AnyStateMachine, place: Int, recorder: Recorder) {
        self.machine = machine
        self.place = place
        self.recorder = recorder
    }

    func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        recorder.record(batch, partition: place, replies: &replies) { machine.apply($0, replies: &$1) }
    }
    /// It leaves `fireSome` to the default, so all due timers fire in this one call. `CheckedExecution` relies on that.
    func fire(at moment: Moment, events: inout EventWriter) {
        recorder.record(partition: place, events: &events) { machine.fire(at: moment, events: &$0) }
    }
    func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment, events: inout EventWriter) {
        recorder.record(partition: place, events: &events) {
            machine.sessionEnded(session, reason: reason, at: moment, events: &$0)
        }
    }

    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        machine.answer(queries: queries, replies: &replies)
    }
    var nextTimer: UInt64? { machine.nextTimer }
    var newestVersion: Int { machine.newestVersion }
    var oldestCodeVersion: Int { machine.oldestCodeVersion }
    func migrateState(toVersion version: Int) { machine.migrateState(toVersion: version) }
    var schemaLink: AnyObject? { machine.schemaLink }
    var digest: UInt64 { machine.digest }

    func snapshot(to writer: inout SnapshotWriter) { preconditionFailure("the host writes a snapshot in pieces") }
    func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress {
        try machine.snapshotter.beginSnapshot(to: &writer)
    }
    func continueSnapshot(to writer: inout SnapshotWriter, budgetBytes: Int) throws -> SnapshotProgress {
        try machine.snapshotter.continueSnapshot(to: &writer, budgetBytes: budgetBytes)
    }
    func endSnapshot() { machine.endSnapshot() }
    var snapshotBacklogBytes: Int { machine.snapshotBacklogBytes }

    func restore(from reader: inout SnapshotReader) { preconditionFailure("the host restores a snapshot in pieces") }
    func beginRestore() throws { try machine.snapshotter.beginRestore() }
    func continueRestore(from reader: inout SnapshotReader) throws {
        try machine.snapshotter.continueRestore(from: &reader)
    }
    func endRestore() throws { try machine.endRestore() }
}

extension Observed: PartitionedStateMachine where Machine: PartitionedStateMachine & ~Copyable {
    static func partition(of command: borrowing RawSpan) -> Int? { Machine.partition(of: command) }
    static func route(_ batch: borrowing CommandBatch, among count: Int, into routes: UnsafeMutablePointer<UInt8>)
        -> Int
    {
        Machine.route(batch, among: count, into: routes)
    }
    static func route(queries: borrowing CommandBatch, among count: Int, into routes: UnsafeMutablePointer<UInt8>)
        -> Int
    {
        Machine.route(queries: queries, among: count, into: routes)
    }

    static func apply(
        _ batch: borrowing CommandBatch, to partitions: borrowing Partitions<Self>, replies: inout ReplyWriter
    ) {
        let machines = unwrap(partitions)
        partitions[0].recorder.record(batch, partition: machines.count, replies: &replies) {
            Machine.apply($0, to: Partitions(machines), replies: &$1)
        }
    }
    static func answer(
        queries: borrowing CommandBatch, from partitions: borrowing Partitions<Self>, replies: inout ReplyWriter
    ) {
        Machine.answer(queries: queries, from: Partitions(unwrap(partitions)), replies: &replies)
    }
    private static func unwrap(_ partitions: borrowing Partitions<Self>) -> [AnyStateMachine] {
        (0..<partitions.count).map { partitions[$0].machine }
    }
}

/// The same for partitions whose type cannot route.
struct ObservedRouting: PartitionRouting {
    let base: any PartitionRouting
    let partitions: Int
    let recorder: Recorder

    func route(
        _ batch: borrowing CommandBatch, areQueries: Bool, among count: Int, into routes: UnsafeMutablePointer<UInt8>
    ) -> Int {
        base.route(batch, areQueries: areQueries, among: count, into: routes)
    }
    func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        recorder.record(batch, partition: partitions, replies: &replies) { base.apply($0, replies: &$1) }
    }
    func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        base.answer(queries: queries, replies: &replies)
    }
}

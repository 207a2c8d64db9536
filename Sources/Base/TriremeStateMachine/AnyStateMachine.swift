// How the engine holds a state machine whose type it does not know: one dynamic call a batch, none a command.
import Synchronization

/// A state machine of any type. Owned by the thread that executes.
package class AnyStateMachine {
    /// The test kit's folders for this state. They outlive it.
    package final var testFolders: AnyObject?

    /// How often `fireSome` has left timers for another call. Any thread may read it.
    package final let timerPortions: Atomic<UInt64> = Atomic(0)

    fileprivate init() {}

    /// Holds `machine`. The type is known inside, so its own `apply` is compiled for it.
    package static func make<Machine: StateMachine & ~Copyable>(_ machine: consuming Machine) -> AnyStateMachine {
        StateMachineBox(machine)
    }

    package func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) { fatalError("abstract") }
    package func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) { fatalError("abstract") }
    /// `UInt64.max` for none.
    package var nextTimer: UInt64 { fatalError("abstract") }
    package func fire(at moment: Moment, events: inout EventWriter) { fatalError("abstract") }
    package func fireSome(at moment: Moment, events: inout EventWriter) -> Bool { fatalError("abstract") }
    package func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment, events: inout EventWriter) {
        fatalError("abstract")
    }
    package func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress { fatalError("abstract") }
    package func continueSnapshot(to writer: inout SnapshotWriter, budgetBytes: Int) throws -> SnapshotProgress {
        fatalError("abstract")
    }
    package func endSnapshot() { fatalError("abstract") }
    package var snapshotBacklogBytes: Int { fatalError("abstract") }
    package func beginRestore() throws { fatalError("abstract") }
    package func continueRestore(from reader: inout SnapshotReader) throws { fatalError("abstract") }
    package func endRestore() throws { fatalError("abstract") }
    package var digest: UInt64 { fatalError("abstract") }
    package var newestVersion: Int { fatalError("abstract") }
    package var oldestCodeVersion: Int { fatalError("abstract") }
    package func migrateState(toVersion version: Int) { fatalError("abstract") }
    package var stateFiles: (any StateFiles)? { fatalError("abstract") }
    package var schemaLink: AnyObject? { fatalError("abstract") }
    package func frozenCopy() -> (any FrozenState)? { fatalError("abstract") }
}

final class StateMachineBox<Machine: StateMachine & ~Copyable>: AnyStateMachine {
    @exclusivity(unchecked) var machine: Machine

    init(_ machine: consuming Machine) {
        self.machine = machine
        super.init()
    }

    override func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        machine.apply(batch, replies: &replies)
    }
    override func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        machine.answer(queries: queries, replies: &replies)
    }
    override var nextTimer: UInt64 { machine.nextTimer ?? .max }
    override func fire(at moment: Moment, events: inout EventWriter) { machine.fire(at: moment, events: &events) }
    override func fireSome(at moment: Moment, events: inout EventWriter) -> Bool {
        machine.fireSome(at: moment, events: &events)
    }
    override func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment, events: inout EventWriter) {
        machine.sessionEnded(session, reason: reason, at: moment, events: &events)
    }
    override func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress {
        try machine.beginSnapshot(to: &writer)
    }
    override func continueSnapshot(
        to writer: inout SnapshotWriter, budgetBytes: Int
    ) throws -> SnapshotProgress {
        try machine.continueSnapshot(to: &writer, budgetBytes: budgetBytes)
    }
    override func endSnapshot() { machine.endSnapshot() }
    override var snapshotBacklogBytes: Int { machine.snapshotBacklogBytes }
    override func beginRestore() throws { try machine.beginRestore() }
    override func continueRestore(from reader: inout SnapshotReader) throws {
        try machine.continueRestore(from: &reader)
    }
    override func endRestore() throws { try machine.endRestore() }
    override var digest: UInt64 { machine.digest }
    override var newestVersion: Int { machine.newestVersion }
    override var oldestCodeVersion: Int { machine.oldestCodeVersion }
    override func migrateState(toVersion version: Int) { machine.migrateState(toVersion: version) }
    override var stateFiles: (any StateFiles)? { machine.stateFiles }
    override var schemaLink: AnyObject? { machine.schemaLink }
    override func frozenCopy() -> (any FrozenState)? { machine.frozenCopy() as? any FrozenState }
}

// A state machine whose snapshots are watched. Three looks at clocks for each batch.
import CTrireme
import Trireme
import TriremeBench
import TriremeExecution

struct WatchedMachine<Machine: StateMachine & ~Copyable>: StateMachine, ~Copyable {
    private var machine: Machine
    private let watch: SnapshotWatch

    private let worksBeside: Bool

    init(_ machine: consuming Machine, watch: SnapshotWatch, worksBeside: Bool) {
        self.worksBeside = worksBeside
        self.machine = machine
        self.watch = watch
    }

    mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        let since = trm_thread_cpu_nanoseconds()
        machine.apply(batch, replies: &replies)
        watch.applied(
            processor: trm_thread_cpu_nanoseconds() &- since, setAsideBytes: machine.snapshotBacklogBytes)
    }
    var nextTimer: UInt64? { machine.nextTimer }
    mutating func fire(at moment: Moment) { machine.fire(at: moment) }
    mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment) {
        machine.sessionEnded(session, reason: reason, at: moment)
    }
    func snapshot(to writer: inout SnapshotWriter) throws { try machine.snapshot(to: &writer) }
    mutating func restore(from reader: inout SnapshotReader) throws { try machine.restore(from: &reader) }
    var digest: UInt64 {
        let since = trm_thread_cpu_nanoseconds()
        defer { watch.digested(processor: trm_thread_cpu_nanoseconds() &- since) }
        return machine.digest
    }
    func frozenCopy() -> AnyObject? {
        worksBeside ? (machine.frozenCopy() as? any FrozenState).map { WatchedCopy(state: $0, watch: watch) } : nil
    }
    mutating func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress {
        watch.begins()
        let since = trm_thread_cpu_nanoseconds()
        defer { watch.hasBegun(processor: trm_thread_cpu_nanoseconds() &- since) }
        return try machine.beginSnapshot(to: &writer)
    }
    mutating func continueSnapshot(to writer: inout SnapshotWriter, budgetBytes: Int) throws -> SnapshotProgress {
        let since = trm_thread_cpu_nanoseconds()
        defer { watch.gavePiece(processor: trm_thread_cpu_nanoseconds() &- since) }
        return try machine.continueSnapshot(to: &writer, budgetBytes: budgetBytes)
    }
    mutating func endSnapshot() {
        let since = trm_thread_cpu_nanoseconds()
        machine.endSnapshot()
        watch.hasEnded(processor: trm_thread_cpu_nanoseconds() &- since)
    }
    var snapshotBacklogBytes: Int { machine.snapshotBacklogBytes }
    mutating func beginRestore() throws {
        watch.beginsRestore()
        try machine.beginRestore()
    }
    mutating func continueRestore(from reader: inout SnapshotReader) throws {
        try machine.continueRestore(from: &reader)
    }
    mutating func endRestore() throws {
        try machine.endRestore()
        watch.hasRestored()
    }
}

private final class WatchedCopy: FrozenState {
    private let state: any FrozenState
    private let watch: SnapshotWatch

    init(state: any FrozenState, watch: SnapshotWatch) { (self.state, self.watch) = (state, watch) }

    /// A host asks this when a snapshot begins.
    var isLarge: Bool {
        let since = trm_thread_cpu_nanoseconds()
        guard state.isLarge else { return false }
        watch.begins()
        watch.hasBegun(processor: trm_thread_cpu_nanoseconds() &- since)
        return true
    }
    var hasSlowDigest: Bool { state.hasSlowDigest }
    var leastBytes: Int { state.leastBytes }
    func takeDigest() -> UInt64 { state.takeDigest() }
    func write(to sink: @escaping (UnsafeRawBufferPointer) -> Bool) throws { try state.write(to: sink) }
}

/// A service whose state has a size that is chosen, and a load on all of it.
package struct StateService: Sendable {
    package let machine: @Sendable (SnapshotWatch) -> StateMachines
    /// Writes its part of the state first, then commands on any of it.
    package let source:
        @Sendable (_ lane: Int, _ keys: UInt64, _ valueBytes: Int, _ filling: Range<UInt64>) -> any LoadSource
    /// Bytes of a key's place in a snapshot, beside its value.
    package let keyBytes: Int
    /// Makes a state with so many keys by itself, and returns the memory that it takes.
    package var residentBytes: (@Sendable (_ keys: UInt64) -> UInt64)?

    package init<Machine: StateMachine & ~Copyable & SendableMetatype>(
        keyBytes: Int, worksBeside: Bool = false, machine: @escaping @Sendable () -> Machine,
        source: @escaping @Sendable (Int, UInt64, Int, Range<UInt64>) -> any LoadSource
    ) {
        self.keyBytes = keyBytes
        self.machine = { watch in StateMachines(WatchedMachine(machine(), watch: watch, worksBeside: worksBeside)) }
        self.source = source
    }
}

// Passes the engine's calls about snapshots on to the SnapshotAssembler, in their order with the batches. The reactor's thread.
import TriremeRuntime
import TriremeStateMachine
import TriremeWire

extension StateMachineHost {
    package func beginSnapshot() throws {
        try latch.check()
        observe?(.snapshot)
        snapshot.begin(afterDigest: digestQueue.lastNumber, hasEnvelopes: hasEnvelopes, hasHolds: hasHolds, handOver)
    }
    private func handOver(_ work: ExecutionJob.Work) -> Bool {
        guard let crew, crew.threads > 0 else { return false }
        give(ExecutionJob(work: work, call: MachineCall(.snapshot), version: version), to: crew)
        return true
    }
    package var awaitsSnapshot: Bool {
        if snapshot.stepsInFlight > 0 { collect() }
        return snapshot.isWaiting
    }
    package func continueSnapshot(into memory: UnsafeMutableRawBufferPointer) throws -> (bytes: Int, isFinished: Bool) {
        guard !awaitsSnapshot else { return (0, false) }
        do {
            let piece = try snapshot.take(into: memory, handOver)
            // The state of a machine that has failed must not become durable ◆.
            try latch.check()
            return piece
        } catch {
            observe?(.snapshotFailed(error))
            throw error
        }
    }
    package func endSnapshot() { snapshot.end(handOver) }

    package var estimatedStateBytes: UInt64 { digests.estimatedBytes }
    package var longestSnapshotPause: UInt64 {
        guard let crew, crew.threads > 0 else { return snapshot.partitions.reduce(0) { max($0, $1.longestPause) } }
        return crew.account.longestSnapshotPause
    }
    package var snapshotBacklogBytes: Int {
        guard let crew, crew.threads > 0 else { return state.machines.reduce(0) { $0 + $1.snapshotBacklogBytes } }
        return Int(crew.account.snapshotBacklogBytes)
    }

    package var snapshotEntryBytes: (next: UInt64, former: UInt64) {
        (hasHolds && !feeds.usesFiles ? UInt64(feeds.keptBytes) : 0, snapshot.formerEntryBytes)
    }
    package func omitEntriesFromSnapshot() { snapshot.omitEntries() }
    package func snapshotBecameDurable() { snapshot.noteDurable() }
    /// The next snapshot founds a new cluster, and its slots after this one may differ from those that this cluster has decided.
    package func endEra(after slot: UInt64) { feeds.endEra(after: slot) }

    package func beginRestore(slot: UInt64) throws {
        drain()
        try latch.check()
        observe?(.restore(slot: slot))
        digestQueue.removeAll()
        nextPlace = .none
        try snapshot.beginRestore(slot: slot, hasEnvelopes: hasEnvelopes, hasHolds: hasHolds)
    }
    package func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) throws {
        try reportingFailure { try textKeys.during { try snapshot.restore(piece, isLast: isLast) } }
        if snapshot.takeWhole() { noteWholeState() }
        observe?(.restored(isWhole: isLast))
    }
    package func isRestoringBeside(waits: Bool) throws -> Bool {
        let isBusy = try reportingFailure { try snapshot.files?.isBusy(waits: waits) ?? false }
        if snapshot.takeWhole() { noteWholeState() }
        return isBusy
    }
    package func beginWithoutSnapshot() throws {
        guard let files = snapshot.files else { return }
        try files.open(nil)
        _ = try isRestoringBeside(waits: true)
        noteWholeState()
    }
    /// The state machine's own reason says more than the error with which it then returns.
    private func reportingFailure<Value>(_ body: () throws -> Value) throws -> Value {
        let result = Result(catching: body)
        try latch.check()
        return try result.get()
    }
}

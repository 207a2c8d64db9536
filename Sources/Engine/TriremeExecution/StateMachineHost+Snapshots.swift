// Snapshots of a state in one or several partitions, out and in. The reactor's thread; what runs beside it does each step at its place in the
// order.
import TriremeRuntime
import TriremeStateMachine

extension StateMachineHost {
    package func beginSnapshot() throws {
        turn = 0
        snapshotDigest = digestNumber
        section.begin(hasEnvelopes ? envelopes : nil, schema: schemas.snapshotBytes)
        feedWriter.begin(isThere: hasHolds)
        step(.beginSnapshot)
    }
    func batchesBeforeSnapshotFinished() {
        section.batchesFinished(envelopes)
        feedWriter.batchesFinished(feeds)
    }
    /// Has the crew do it at this place in the order, or does it at once.
    private func step(_ work: ExecutionJob.Work) {
        if let crew, crew.threads > 0 {
            while !crew.hasRoom { awaitWorkers() }
            snapshotSteps += 1
            return crew.give(ExecutionJob(work: work, call: MachineCall(.snapshot), version: version))
        }
        record.enter(MachineCall(.snapshot))
        defer { record.leave() }
        switch work {
        case .batch, .reads, .digest, .tidy: preconditionFailure("that is not a step of a snapshot")
        case .beginSnapshot:
            batchesBeforeSnapshotFinished()
            for snapshot in snapshots { snapshot.begin(version: version) }
        case .continueSnapshot(let partition, let budget): snapshots[partition].fill(budgetBytes: budget)
        case .endSnapshot: for snapshot in snapshots { snapshot.end() }
        }
    }
    package var awaitsSnapshot: Bool {
        if snapshotSteps > 0 { collect() }
        guard snapshotSteps == 0, snapshotDigest != nil else { return snapshotSteps > 0 }
        guard snapshots.allSatisfy({ $0.isOver || $0.isWaiting }) else { return false }
        return !snapshots.allSatisfy(\.isOver) || isSnapshotIncomplete
    }
    /// Whether its digest or the feeds' files are not ready yet.
    private var isSnapshotIncomplete: Bool { digests.isRunning(through: snapshotDigest ?? 0) || feedWriter.awaitsFiles }
    /// Whether the snapshot may wait for a thread that wakes nobody.
    var isSnapshotBeside: Bool {
        snapshotSteps == 0
            && (snapshots.contains(where: \.isStreamed) || isSnapshotIncomplete
                || snapshots.allSatisfy(\.isOver))
    }

    /// Partitions take turns, so that none sets aside much for long.
    package func continueSnapshot(
        into memory: UnsafeMutableRawBufferPointer
    ) throws -> (bytes: Int, isFinished: Bool) {
        guard !awaitsSnapshot else { return (0, false) }
        if let bytes = try section.take(into: memory) ?? feedWriter.take(into: memory) { return (bytes, false) }
        try throwError()
        if snapshots[turn].isTaken, let next = nextTurn {
            turn = next
            if snapshots[turn].isTaken, snapshots[turn].isStreamed {
                snapshots[turn].fill(budgetBytes: memory.count)
            } else if snapshots[turn].isTaken {
                step(.continueSnapshot(partition: turn, budgetBytes: memory.count))
                guard snapshotSteps == 0 else { return (0, false) }
            }
        }
        try throwError()
        let bytes = snapshots[turn].take(into: memory)
        return (bytes, snapshots.allSatisfy(\.isOver) && !isSnapshotIncomplete)
    }
    private func throwError() throws { for snapshot in snapshots { if let error = snapshot.error { throw error } } }
    /// The next partition that has more to give.
    private var nextTurn: Int? {
        for step in 1...state.count {
            let place = (turn + step) % state.count
            if !snapshots[place].isOver, !snapshots[place].isWaiting { return place }
        }
        return nil
    }
    package func endSnapshot() {
        snapshotDigest = nil
        section.end()
        feedWriter.end()
        step(.endSnapshot)
    }
    package var estimatedStateBytes: UInt64 { digests.estimatedBytes }
    package var longestSnapshotPause: UInt64 {
        guard let crew, crew.threads > 0 else { return snapshots.reduce(0) { max($0, $1.longestPause) } }
        return crew.account.longestSnapshotPause
    }
    package var snapshotBacklogBytes: Int {
        guard let crew, crew.threads > 0 else { return state.machines.reduce(0) { $0 + $1.snapshotBacklogBytes } }
        return Int(crew.account.snapshotBacklogBytes)
    }

    package var snapshotEntryBytes: (next: UInt64, former: UInt64) {
        (hasHolds && !feeds.usesFiles ? UInt64(feeds.keptBytes) : 0, UInt64(feedWriter.formerBytes))
    }
    package func omitEntriesFromSnapshot() { feedWriter.omitEntries() }
    package func snapshotBecameDurable() {
        feedWriter.noteDurable()
        feeds.keeper?.noteDurableSnapshot()
    }
    /// The next snapshot founds a new cluster, and its slots after this one may differ from those that this cluster has decided.
    package func endEra(after slot: UInt64) { feeds.endEra(after: slot) }

    /// For a snapshot of this cluster that has the journals. With any other the feeds need the slot.
    package func beginRestore() throws { try beginRestore(slot: 0) }
    package func beginRestore(slot: UInt64) throws {
        drain()
        begunDigests = []
        digests.forget()
        feeds.eventSum = 0
        feedReader.begin(feeds, slot: slot, isThere: hasHolds)
        sorter = SnapshotSorter()
        nextPlace = .none
        try section.beginRestore(envelopes, schemas: schemas, isThere: hasEnvelopes)
        try record.during(.restore) { for snapshot in snapshots { try snapshot.beginRestore() } }
    }
    package func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) throws {
        guard let piece = try section.restore(piece, isLast: isLast, into: envelopes, schemas),
            let piece = try feedReader.restore(piece, isLast: isLast, into: feeds)
        else { return }
        if isLast { feedWriter.noteRestored(entryBytes: feedReader.entryBytes) }
        record.enter(MachineCall(.restore))
        defer { record.leave() }
        if state.count == 1 {
            try snapshots[0].restore(piece, isLast: isLast, version: version)
        } else {
            try sorter.take(piece, isLast: isLast, partitions: state.count) { partition, bytes, isLast in
                try snapshots[partition].restore(bytes, isLast: isLast, version: version)
            }
        }
        if isLast { timerAt = state.nextTimer }
    }
}

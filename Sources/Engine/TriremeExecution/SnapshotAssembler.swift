// Joins the list of files, sessions, feeds and the partitions' states into one snapshot, and splits one to restore them. The reactor's thread.
import TriremeRuntime
import TriremeStateMachine
import TriremeStorage
import TriremeWire

final class SnapshotAssembler {
    /// Gives a step to the workers, who do it at this place in the order. Returns false where there are none.
    typealias HandOver = (ExecutionJob.Work) -> Bool

    let partitions: [PartitionSnapshot]
    /// `nil` where the state is in memory.
    let files: MachineFiles?
    private let textKeys: TextKeyRule
    private let envelopes: Envelopes
    private let feeds: Feeds
    private let schemas: SchemaWarden
    private let digests: StateDigests
    private let record: CallRecord
    /// The oldest of the service that a start from the last snapshot would need.
    private var version: Int = 1
    /// The cluster version at the slot of the snapshot that is being taken.
    private var level: UInt8 = 1
    /// Whose pieces are being taken.
    @exclusivity(unchecked) private var turn: Int = 0
    /// Steps that the workers were given and have not done.
    @exclusivity(unchecked) private(set) var stepsInFlight: Int = 0
    /// The number of the last digest before the snapshot that is being taken.
    @exclusivity(unchecked) private var lastDigest: UInt64?
    @exclusivity(unchecked) private var sorter: SnapshotSorter = SnapshotSorter()
    @exclusivity(unchecked) private var section: EnvelopeSection = EnvelopeSection()
    @exclusivity(unchecked) private var feedWriter: FeedSectionWriter = FeedSectionWriter()
    @exclusivity(unchecked) private var feedReader: FeedSectionReader = FeedSectionReader()
    /// `nil` once the restore is past the list of files.
    @exclusivity(unchecked) private var manifestReader: ManifestReader?
    /// The partitions have been given their last piece, and the host has not heard of it.
    @exclusivity(unchecked) private var hasLastPiece: Bool = false

    init(
        _ state: StateMachines, _ envelopes: Envelopes, _ feeds: Feeds, _ schemas: SchemaWarden,
        _ digests: StateDigests, _ record: CallRecord, _ settings: ExecutionSettings
    ) {
        (files, textKeys) = (
            settings.files.map { MachineFiles(state.files, in: $0, settings.calls) }, settings.textKeys
        )
        (self.envelopes, self.feeds, self.schemas, self.digests, self.record) = (
            envelopes, feeds, schemas, digests, record
        )
        partitions = state.machines.enumerated().map { place, machine in
            PartitionSnapshot(
                machine, label: state.count == 1 ? nil : SnapshotLabel(partition: place, partitions: state.count),
                usesThreads: settings.worksBeside)
        }
    }

    // MARK: Writing

    func begin(afterDigest number: UInt64, hasEnvelopes: Bool, hasHolds: Bool, _ handOver: HandOver) {
        (turn, lastDigest, version, level) = (0, number, schemas.neededVersion(), envelopes.level)
        section.begin(hasEnvelopes ? envelopes : nil, schema: schemas.snapshotBytes)
        feedWriter.begin(isThere: hasHolds)
        step(.beginSnapshot, handOver)
    }
    private func batchesFinished() {
        section.batchesFinished(envelopes)
        feedWriter.batchesFinished(feeds)
    }
    private func step(_ work: ExecutionJob.Work, _ handOver: HandOver) {
        if handOver(work) {
            stepsInFlight += 1
            return
        }
        record.enter(MachineCall(.snapshot))
        defer { record.leave() }
        switch work {
        case .batch, .reads, .digest, .tidy: preconditionFailure("that is not a step of a snapshot")
        case .beginSnapshot:
            batchesFinished()
            for partition in partitions { partition.begin(version: schemas.version) }
            saveFiles()
        case .continueSnapshot(let partition, let budget): partitions[partition].fill(budgetBytes: budget)
        case .endSnapshot: for partition in partitions { partition.end() }
        }
    }
    /// The workers have done a step, and all batches before it.
    func noteDone(_ work: ExecutionJob.Work) {
        precondition(stepsInFlight > 0, "the workers have done a step that they were not given")
        stepsInFlight -= 1
        guard case .beginSnapshot = work else { return }
        batchesFinished()
        if stepsInFlight == 0 { saveFiles() }
    }
    private func saveFiles() { if let files, partitions.allSatisfy({ $0.error == nil }) { files.beginSave() } }

    /// Whether the next piece waits for another thread.
    var isWaiting: Bool {
        guard stepsInFlight == 0, lastDigest != nil else { return stepsInFlight > 0 }
        guard files?.isSaving != true else { return true }
        guard partitions.allSatisfy({ $0.isOver || $0.isWaiting }) else { return false }
        return !partitions.allSatisfy(\.isOver) || isIncomplete
    }
    /// Whether its digest or the feeds' files are not ready yet.
    private var isIncomplete: Bool { digests.isRunning(through: lastDigest ?? 0) || feedWriter.awaitsFiles }
    /// Whether a snapshot may wait for a thread that wakes nobody.
    var isBeside: Bool {
        lastDigest != nil && stepsInFlight == 0
            && (files?.hasSave == true || partitions.contains(where: \.isStreamed) || isIncomplete
                || partitions.allSatisfy(\.isOver))
    }

    /// Partitions take turns, so that none sets aside much for long.
    func take(into memory: UnsafeMutableRawBufferPointer, _ handOver: HandOver) throws -> (bytes: Int, isFinished: Bool)
    {
        precondition(stepsInFlight == 0, "a worker still writes a piece")
        if let bytes = try files?.take(into: memory, level: level) { return (bytes, false) }
        if let bytes = try section.take(into: memory) ?? feedWriter.take(into: memory) { return (bytes, false) }
        try throwError()
        if partitions[turn].isTaken, let next = nextTurn {
            turn = next
            if partitions[turn].isTaken, partitions[turn].isStreamed {
                partitions[turn].fill(budgetBytes: memory.count)
            } else if partitions[turn].isTaken {
                step(.continueSnapshot(partition: turn, budgetBytes: memory.count), handOver)
                guard stepsInFlight == 0 else { return (0, false) }
            }
        }
        try throwError()
        let bytes = partitions[turn].take(into: memory)
        return (bytes, partitions.allSatisfy(\.isOver) && !isIncomplete)
    }
    private func throwError() throws { for snapshot in partitions { if let error = snapshot.error { throw error } } }
    /// The next partition that has more to give.
    private var nextTurn: Int? {
        for step in 1...partitions.count {
            let place = (turn + step) % partitions.count
            if !partitions[place].isOver, !partitions[place].isWaiting { return place }
        }
        return nil
    }
    func end(_ handOver: HandOver) {
        lastDigest = nil
        files?.endSave()
        section.end()
        feedWriter.end()
        step(.endSnapshot, handOver)
    }

    /// Of the feeds' entries in the last durable snapshot.
    var formerEntryBytes: UInt64 { UInt64(feedWriter.formerBytes) }
    func omitEntries() { feedWriter.omitEntries() }
    func noteDurable() {
        feedWriter.noteDurable()
        schemas.snapshotVersion = max(schemas.snapshotVersion, version)
        feeds.keeper?.noteDurableSnapshot()
    }

    // MARK: Restoring

    var isRestoring: Bool { section.isRestoring || hasLastPiece }

    /// No thread executes.
    func beginRestore(slot: UInt64, hasEnvelopes: Bool, hasHolds: Bool) throws {
        feeds.eventSum = 0
        feedReader.begin(feeds, slot: slot, isThere: hasHolds)
        sorter = SnapshotSorter()
        try section.beginRestore(envelopes, schemas: schemas, slot: slot, isThere: hasEnvelopes)
        (manifestReader, hasLastPiece) = (ManifestReader(level: envelopes.level), false)
        if files == nil { try call { [self] in try beginPartitions() } }
    }
    private func beginPartitions() throws { for partition in partitions { try partition.beginRestore() } }

    func restore(_ piece: UnsafeRawBufferPointer, isLast: Bool) throws {
        guard let piece = try openFiles(piece, isLast: isLast),
            let piece = try section.restore(piece, isLast: isLast, into: envelopes, schemas),
            let piece = try feedReader.restore(piece, isLast: isLast, into: feeds)
        else { return }
        if isLast { feedWriter.noteRestored(entryBytes: feedReader.entryBytes) }
        let version = schemas.version
        if files == nil {
            try call { [self] in try restorePartitions(piece, isLast: isLast, version: version) }
        } else {
            try call { [self, copy = Array(piece)] in
                try copy.withUnsafeBytes { try restorePartitions($0, isLast: isLast, version: version) }
            }
        }
        guard isLast else { return }
        (schemas.snapshotVersion, hasLastPiece) = (schemas.neededVersion(), true)
    }
    /// Returns once that the partitions have restored their last piece.
    func takeWhole() -> Bool { files?.hasStep != true && exchange(&hasLastPiece, with: false) }

    /// Returns what the piece has after the list of files; `nil` while that is not whole.
    private func openFiles(_ piece: UnsafeRawBufferPointer, isLast: Bool) throws -> UnsafeRawBufferPointer? {
        guard manifestReader != nil else { return piece }
        guard let rest = try manifestReader?.take(piece, isLast: isLast) else { return nil }
        let manifest = manifestReader.take()?.manifest
        if let files {
            try files.open(manifest)
            try call { [self] in try beginPartitions() }
        } else if manifest != nil {
            throw SnapshotError.malformed(
                "it has files, and this state machine opens none: run the program that wrote it, which can also recover it through the library"
            )
        }
        return rest
    }
    private func restorePartitions(_ piece: UnsafeRawBufferPointer, isLast: Bool, version: Int) throws {
        guard partitions.count > 1 else { return try partitions[0].restore(piece, isLast: isLast, version: version) }
        try sorter.take(piece, isLast: isLast, partitions: partitions.count) { partition, bytes, isLast in
            try partitions[partition].restore(bytes, isLast: isLast, version: version)
        }
    }
    /// A state machine with files may wait for its disk, so another thread calls that one.
    private func call(_ body: @escaping () throws -> Void) throws {
        guard let files else { return try record.during(.restore, body) }
        files.then { [textKeys] in try textKeys.during(body) }
    }
}

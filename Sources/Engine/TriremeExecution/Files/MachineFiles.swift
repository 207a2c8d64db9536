// Has a state machine save and open its files on another thread, at their places in a snapshot (PROTOCOL §8, state files). The reactor's thread.
import TriremeCore
import TriremeRuntime
import TriremeStateMachine
import TriremeStorage

final class MachineFiles {
    let snapshots: SnapshotFiles
    private let partitions: [any StateFiles]
    /// That of a worker, since none executes during a restore. A save has none, since it may take long while all is well.
    private let record: CallRecord
    /// From the start of a save until its manifest is taken.
    private var saving: FileJob<FileManifest?>?
    /// What the snapshot has not taken of the manifest.
    private var unwritten: ArraySlice<UInt8> = []
    /// The last step of a restore.
    private var step: FileJob<Void>?

    init(_ partitions: [any StateFiles], in snapshots: SnapshotFiles, _ calls: CallNotes) {
        (self.partitions, self.snapshots, record) = (partitions, snapshots, calls.record(ofThread: 1))
    }

    // MARK: Out

    /// Each partition has fixed the moment of its snapshot.
    func beginSave() {
        precondition(!isSaving, "two snapshots at once")
        saving = snapshots.save(partitions: partitions.count) { [partitions] in try partitions[$0].save(to: $1) }
    }
    var hasSave: Bool { saving != nil }
    var isSaving: Bool { saving.map { $0.outcome == nil } ?? false }

    /// Puts the next bytes of the manifest into `memory`, and returns how many; `nil` when all were taken.
    func take(into memory: UnsafeMutableRawBufferPointer, level: UInt8) throws -> Int? {
        if let outcome = saving.take()?.outcome {
            let manifest = try outcome.get()
            unwritten = ArraySlice(manifest?.encoded ?? [])
            guard manifest == nil || level >= Versions.fileLevel else {
                throw StorageError(
                    .version,
                    "it has files, which need cluster version \(Versions.fileLevel), and this state is of version \(level): start a quorum, which raises it"
                )
            }
            guard unwritten.count <= FileManifest.bytesMaximum else {
                throw StorageError(
                    .stateMachine,
                    "its list of files has \(unwritten.count) bytes, and may have \(FileManifest.bytesMaximum)")
            }
            snapshots.newest = manifest
        }
        guard !unwritten.isEmpty else { return nil }
        let piece = unwritten.prefix(memory.count)
        memory.copyBytes(from: piece)
        unwritten = unwritten.dropFirst(piece.count)
        return piece.count
    }
    func endSave() { (saving, unwritten) = (nil, []) }

    // MARK: In

    /// No thread executes.
    func open(_ manifest: FileManifest?) throws {
        step = try snapshots.open(manifest, partitions: partitions.count) { [partitions, record] place, work, saved in
            try record.during(.restore) { try partitions[place].open(work: work, saved: saved) }
        }
    }
    /// Makes a call of the restore, unless an earlier step has failed.
    func then(_ call: @escaping () throws -> Void) {
        step = snapshots.run { [earlier = step, record] _ in
            try earlier?.outcome?.get()
            try record.during(.restore, call)
        }
    }
    var hasStep: Bool { step != nil }
    /// Throws what a step has thrown.
    func isBusy(waits: Bool) throws -> Bool {
        if waits { snapshots.finishJobs() }
        guard let outcome = step?.outcome else { return step != nil }
        step = nil
        try outcome.get()
        return false
    }
}

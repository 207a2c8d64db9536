// What the reactor knows of the files of its snapshots, and its way to the threads that touch them (PROTOCOL §8, state files).
import Synchronization
import TriremeCore
import TriremeStorage

/// The reactor's thread. One other thread changes the folders, in the order of the calls. A second one only reads, so that a member is served
/// while the state machine saves its files.
public final class SnapshotFiles {
    /// How often the reactor looks whether a job is over. A disk takes longer for a block.
    static var pollNanoseconds: UInt64 { 250_000 }

    /// The first damage that another thread has found, with the file's ID where a read has found it.
    private final class Findings: Sendable {
        let first: Mutex<(id: UInt128?, error: StorageError)?> = Mutex(nil)
        let loss: Mutex<StorageError?> = Mutex(nil)
        /// Whether the last opening has met damage.
        let isOpeningDamaged: Atomic<Bool> = Atomic(false)

        func note(_ error: StorageError, in id: UInt128?) {
            if error.code == .damaged { first.withLock { $0 = $0 ?? (id, error) } }
        }
    }

    private let store: FileStore
    private let threads: (changing: any FileThread, reading: any FileThread)
    private let findings: Findings = Findings()
    /// Whether the state machine has said that its files are damaged; `nil` unless it has failed. It is asked when the replica ends.
    package var isReportedDamaged: () -> Bool? = { nil }

    /// Of the snapshot that the superblock names, and of the one before while a member fetches it.
    private var current: (name: SnapshotName, manifest: FileManifest)?
    private var former: (name: SnapshotName, manifest: FileManifest)?
    /// Of the snapshot that was saved, fetched or opened last.
    package var newest: FileManifest?
    /// From a finding until another member's snapshot has replaced the files.
    private(set) var isDamaged: Bool = false
    /// Whether the last fetch began after that finding, so that it has read each file that it kept.
    var isHealing: Bool = false
    /// The member whose files an unfinished fetch has left here.
    var donor: ReplicaID?
    private var sweep: FileJob<Bool>?
    private var isClosed: Bool = false

    package init(_ store: FileStore, changing: any FileThread, reading: any FileThread) {
        (self.store, threads) = (store, (changing, reading))
    }

    package var disk: any StateDisk { store.disk }
    var blockBytes: Int { store.blockBytes }
    var durable: FileManifest? { current?.manifest }
    var bytes: UInt64 { current?.manifest.bytes ?? 0 }
    func manifest(of name: SnapshotName) -> FileManifest? {
        current?.name == name ? current?.manifest : former?.name == name ? former?.manifest : nil
    }

    // MARK: Jobs

    @discardableResult package func run<Value>(_ work: @escaping (FileStore) throws -> Value) -> FileJob<Value> {
        FileJob(on: threads.changing) { [store] in try work(store) }
    }
    package func finishJobs() { threads.changing.finishJobs() }

    /// The memory has whole pages, and stays until the job is over.
    func read(_ block: FileManifest.Block, into memory: UnsafeMutableRawPointer) -> FileJob<Void> {
        FileJob(on: threads.reading) { [disk, findings] in
            do throws(StorageError) { try disk.read(block, into: memory) } catch {
                findings.note(error, in: block.file.id)
                throw error
            }
        }
    }

    package func open(_ manifest: FileManifest?, partitions: Int, _ body: @escaping FileStore.Open) throws(StorageError)
        -> FileJob<Void>
    {
        newest = manifest
        guard !isDamaged || manifest == nil else {
            throw StorageError(
                .damaged,
                "the state's files were found damaged, and only another member's snapshot or a backup can take their place; "
                    + "to go on with them all the same, delete \(disk.path(of: StateFolder.damagedName))")
        }
        return run { [findings] store in
            var isDamaged: Bool = false
            defer { findings.isOpeningDamaged.store(isDamaged, ordering: .relaxed) }
            do { try store.open(manifest, partitions: partitions, body) } catch let error as StorageError {
                isDamaged = error.code == .damaged
                throw error
            }
        }
    }

    package func save(partitions: Int, _ body: @escaping FileStore.Save) -> FileJob<FileManifest?> {
        run { [findings, isDamaged] store in
            // New checksums would hide the damage ◆.
            guard !isDamaged else { throw StorageError(.io, "the state's files are damaged") }
            do { return try store.save(partitions: partitions, body) } catch let loss as FileStore.Loss {
                findings.loss.withLock { $0 = loss.cause }
                throw loss.cause
            } catch let error as StorageError {
                findings.note(error, in: nil)
                throw error
            }
        }
    }

    // MARK: From a start to the end

    /// The directory is locked, and no job has run.
    package func start() throws(StorageError) {
        let found = try store.start()
        (isDamaged, donor) = (
            found.isDamaged, found.donor.flatMap { (0..<Limits.members).contains($0) ? ReplicaID($0) : nil }
        )
    }

    /// - Parameter isOpen: false where the snapshot of this name is lost.
    func noteStart(with name: SnapshotName?, isOpen: Bool) {
        current = name.flatMap { name in newest.map { (name, $0) } }
        // Without files in the snapshot, the log builds all of them again.
        if isOpen, isDamaged { mark(isDamaged: false) }
        keep(sweeps: isOpen)
    }

    /// The superblock names the ``newest`` snapshot.
    func noteDurable(_ name: SnapshotName, isFetched: Bool) {
        (former, current) = (current, newest.map { (name, $0) })
        if isFetched, isDamaged, isHealing { mark(isDamaged: false) }
        keep(sweeps: true)
        if isFetched { endFetch() }
    }
    /// No fetch is unfinished any more, so the files that no snapshot names go.
    func endFetch() {
        guard donor.take() != nil else { return }
        run { try $0.note(donor: nil) }
        removeFiles()
    }
    var hasFormer: Bool { former != nil }
    /// Nobody fetches the former snapshot, so its files go.
    func dropFormer() { if former.take() != nil { keep(sweeps: true) } }

    private func keep(sweeps: Bool) {
        let snapshots = [current, former].compactMap { $0.map { (slot: $0.name.slot, manifest: $0.manifest) } }
        sweep = run { store in
            store.keep(snapshots)
            return try sweeps && store.sweep()
        }
    }
    /// Whether the last removal of files has failed, or a backup has pinned some.
    var hasFilesToRemove: Bool { sweep?.outcome.map { (try? $0.get()) ?? true } ?? false }
    func removeFiles() { sweep = run { try $0.sweep() } }

    /// Returns damage that is news, and marks the files.
    func takeDamage() -> StorageError? {
        guard let (id, error) = findings.first.withLock({ $0.take() }), !isDamaged else { return nil }
        // A file that the present snapshot lacks may have been removed under the read.
        guard id == nil || durable?.files.contains(where: { $0.id == id }) == true else { return nil }
        mark(isDamaged: true)
        return error
    }
    /// Why the replica has to end.
    var loss: StorageError? { findings.loss.withLock { $0 } }

    private func mark(isDamaged: Bool) {
        (self.isDamaged, isHealing) = (isDamaged, false)
        run { try $0.mark(isDamaged: isDamaged) }
    }

    /// The replica is about to unlock its directory. No job runs when this returns.
    package func close() {
        guard !exchange(&isClosed, with: true) else { return }
        store.interrupt()
        threads.reading.finishJobs()
        threads.changing.finishJobs()
        _ = takeDamage()
        // A database may take a damaged file for another error, and each later start would then end in the same way.
        if let isReported = isReportedDamaged(), !isDamaged,
            isReported || findings.isOpeningDamaged.load(ordering: .relaxed)
        {
            mark(isDamaged: true)
        }
        threads.changing.finishJobs()
    }
}

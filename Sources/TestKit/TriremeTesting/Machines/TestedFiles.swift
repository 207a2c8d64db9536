// Runs a state machine with ``StateFiles`` in real temporary folders.
//
// A snapshot holds only the number of the folder that it was saved to. So the files' sizes take no virtual time, and a seed repeats.
import Glibc
import Synchronization
import Trireme
import TriremeStorage

/// The calls of a snapshot and of a restore.
protocol Snapshotter {
    func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress
    func continueSnapshot(to writer: inout SnapshotWriter, budgetBytes: Int) throws -> SnapshotProgress
    func beginRestore() throws
    func continueRestore(from reader: inout SnapshotReader) throws
}

extension AnyStateMachine: Snapshotter {
    /// The machine itself, unless it has files.
    var snapshotter: any Snapshotter { (testFolders as? TestedFiles) ?? (self as any Snapshotter) }
}

/// It is removed when nobody refers to it.
final class TemporaryFolder {
    private static let paths: Mutex<Set<String>> = Mutex([])
    /// For a process that ends without releasing its objects.
    static func removeAll() { for path in paths.withLock({ $0 }) { try? StateFolder(at: path).remove("") } }

    let disk: StateFolder
    var path: String { disk.path(of: "") }

    init() throws {
        var name = Array(
            ((getenv("TMPDIR").map { String(cString: $0) } ?? "/tmp") + "/trireme-files-XXXXXX").utf8CString)
        guard
            let made = name.withUnsafeMutableBufferPointer({
                $0.baseAddress.flatMap(mkdtemp).map { String(cString: $0) }
            })
        else {
            throw TriremeError(
                .storage, "the test needs a temporary folder (\(reason(-errno))): name a writable one in TMPDIR")
        }
        disk = StateFolder(at: made)
        _ = Self.paths.withLock { $0.insert(made) }
    }
    deinit {
        try? disk.remove("")
        _ = Self.paths.withLock { $0.remove(path) }
    }

    /// A hash of each file.
    func contents() throws -> [String: Int] {
        let memory = BlockMemory(bytes: 1 << 16)
        return try disk.names(in: "").reduce(into: [:]) { all, name in
            guard try disk.status(of: name)?.isRegular == true else {
                throw TriremeError(
                    .stateMachine,
                    "it has saved \(name.debugDescription), which is no regular file: save no subfolders and no symbolic links"
                )
            }
            var (hasher, offset) = (Hasher(), UInt64(0))
            while case let count = try disk.read(name, at: offset, into: memory.pages, bypassesCache: false), count > 0
            {
                hasher.combine(bytes: memory.first(count))
                offset += UInt64(count)
            }
            all[name] = hasher.finalize()
        }
    }
}

/// The snapshots of all instances in one test.
final class SavedFolders {
    fileprivate struct Saved {
        let folder: TemporaryFolder
        let contents: [String: Int]

        func checkIsUnchanged() throws {
            let now = try folder.contents()
            guard let name = contents.keys.sorted().first(where: { now[$0] != contents[$0] }) else { return }
            throw TriremeError(
                .stateMachine,
                "the file \(name.debugDescription) has changed since a snapshot took it: copy a file that changes, and link only the others"
            )
        }
    }
    fileprivate var all: [UInt64: Saved] = [:]
    fileprivate var lastNumber: UInt64 = 0

    /// No snapshot so far is restored any more.
    func removeAll() { all = [:] }

    /// Has each partition with files open an empty state.
    func open(_ partitions: [AnyStateMachine]) throws {
        for machine in partitions {
            machine.testFolders = try machine.stateFiles.map { try TestedFiles(machine, $0, self) }
        }
    }
}

private final class TestedFiles: Snapshotter {
    /// Commands run between a snapshot and the saving of its files, as in a replica.
    private static let piecesBeforeSave: Int = 4

    private unowned let machine: AnyStateMachine
    private let files: any StateFiles
    private let folders: SavedFolders
    private var work: TemporaryFolder?
    /// What it has saved or opened last. Its database may share files with that folder.
    private var last: SavedFolders.Saved?
    private var unsaved: (number: UInt64, pieces: Int, progress: SnapshotProgress)?
    private var awaitsNumber: Bool = false

    init(_ machine: AnyStateMachine, _ files: any StateFiles, _ folders: SavedFolders) throws {
        (self.machine, self.files, self.folders) = (machine, files, folders)
        try open(nil)
    }

    private func open(_ saved: SavedFolders.Saved?) throws {
        let (next, links) = (try TemporaryFolder(), try TemporaryFolder())
        let names = saved?.contents.keys.sorted() ?? []
        for name in names where link(saved?.folder.disk.path(of: name) ?? "", links.disk.path(of: name)) != 0 {
            throw TriremeError(.storage, "the test needs hard links (\(reason(-errno))): name another folder in TMPDIR")
        }
        try files.open(work: next.path, saved: names.isEmpty ? nil : links.path)
        extendLifetime(links)
        (work, last) = (next, saved)
    }

    func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress {
        folders.lastNumber += 1
        try writer.write(folders.lastNumber)
        unsaved = (folders.lastNumber, 0, try machine.beginSnapshot(to: &writer))
        return .unfinished
    }
    func continueSnapshot(to writer: inout SnapshotWriter, budgetBytes: Int) throws -> SnapshotProgress {
        guard let (number, pieces, progress) = unsaved.take() else {
            return try machine.continueSnapshot(to: &writer, budgetBytes: budgetBytes)
        }
        guard pieces + 1 == Self.piecesBeforeSave || machine.snapshotBacklogBytes > 64 << 20 else {
            unsaved = (number, pieces + 1, progress)
            return .unfinished
        }
        try last?.checkIsUnchanged()
        let folder = try TemporaryFolder()
        try files.save(to: folder.path)
        last = SavedFolders.Saved(folder: folder, contents: try folder.contents())
        folders.all[number] = last
        return progress
    }

    func beginRestore() { awaitsNumber = true }
    func continueRestore(from reader: inout SnapshotReader) throws {
        if awaitsNumber {
            guard reader.leftBytes >= MemoryLayout<UInt64>.size || reader.isLast else { return }
            guard let saved = folders.all[try reader.read(UInt64.self)] else {
                preconditionFailure("a snapshot is restored that was never saved")
            }
            try saved.checkIsUnchanged()
            try open(saved)
            try machine.beginRestore()
            awaitsNumber = false
        }
        try machine.continueRestore(from: &reader)
    }
}

extension FailureLatch {
    /// A state machine that would end its replica fails the test.
    static func failingTest<Value>(_ body: () throws -> Value) throws -> Value {
        do { return try catching(body) } catch let failure as MachineFailure {
            throw TriremeError(.stateMachine, "the state machine has failed: \(failure.reason)")
        }
    }
}

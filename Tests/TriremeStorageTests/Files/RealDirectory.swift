// Scripted disks as real data directories, and back: logs are made quickly in memory, and opened from files.
import Foundation
import ScriptedStorage
import TriremeCore
import TriremeStorage

extension ScriptedDisk {
    /// The names of its files in a data directory. One that was never written is there, and empty.
    private static func files(_ geometry: LogGeometry) -> [StorageFile] {
        [.superblock, .snapshot(0), .snapshot(1)] + (0..<geometry.segments).map { .segment($0) }
    }
    func write(to path: String, _ geometry: LogGeometry) throws {
        for name in ["log", "snapshot"] {
            try FileManager.default.createDirectory(atPath: "\(path)/\(name)", withIntermediateDirectories: true)
        }
        for file in Self.files(geometry) {
            try Data(files[file] ?? []).write(to: URL(fileURLWithPath: DataDirectory.path(path, file)))
        }
    }
    /// Nil where a file of the log is absent, as for a program that knows nothing of other places for it.
    convenience init?(directory path: String, _ geometry: LogGeometry) {
        self.init(geometry: geometry)
        for file in Self.files(geometry) {
            guard let data = FileManager.default.contents(atPath: DataDirectory.path(path, file)) else { return nil }
            files[file] = Array(data)
        }
    }
}

/// Appends, takes snapshots and gives segments up until so many more bytes of the stream are written.
func wear(_ disk: ScriptedDisk, _ geometry: LogGeometry, bytes: UInt64, _ random: inout CoreRandom) throws {
    let frames = Frames()
    let state = UnsafeRawBufferPointer(start: frames.take(3 * 4_096), count: 9_000)
    var log = try open(disk, geometry: geometry)
    let end = log.endOffset + bytes
    while log.endOffset < end {
        if log.canAppend(14 * 4_096) {
            let sequence = log.endOffset / page + 1
            _ = log.append(frames.batch(sequence, bytes: Int(random.below(40_000)) + 1))
            _ = log.append(vote(sequence))
        } else {
            log.writeSmallSnapshot(slot: log.endOffset / page, state)
            log.settle()
            let carried = log.append(promise(UInt32(random.below(1_000))))
            let kept = random.below(UInt64(geometry.segments - 1)) * UInt64(geometry.segmentBytes)
            log.release(before: log.endOffset - min(log.endOffset, kept), after: carried)
        }
        log.settle()
    }
}

/// Leaves of a log only what was written last.
func trim(_ disk: ScriptedDisk, _ geometry: LogGeometry) throws {
    let frames = Frames()
    var log = try open(disk, geometry: geometry)
    log.writeSmallSnapshot(slot: log.endOffset / page, UnsafeRawBufferPointer(start: frames.take(8_192), count: 5_000))
    log.settle()
    let carried = log.append(promise(7))
    log.settle()
    log.release(before: log.lastOffset, after: carried)
    log.settle()
    for _ in 0..<3 { _ = log.append(frames.batch(log.endOffset / page + 1)) }
    log.settle()
}

/// What a start from a real directory finds.
struct FoundDirectory: Equatable {
    var content: [Content] = []
    var wrongPayloads = 0
    var loss: String?
    var endOffset: UInt64 = 0
    var records: UInt64 = 0
    var isForgetful = false
    var unreadableSnapshot: String?
}
func start(
    _ path: String, _ geometry: LogGeometry, owner: LogOwner? = nil, logDevice: String? = nil,
    tell: @escaping (String) -> Void = { _ in },
    afterStep: @escaping () -> Void = {}
) throws(StorageError) -> FoundDirectory {
    let recovered = Recovered()
    let directory = try DataDirectory(
        at: path, geometry: geometry, patienceMilliseconds: logDevice == nil ? 100 : 10_000, owner: owner,
        logDevice: logDevice, tell: tell, afterStep: afterStep)
    var log = try Log.open(
        RingDevice(directory), identity: TriremeStorageTests.owner, geometry: geometry, members: 3,
        options: smallOptions(), visit: { recovered.take($0) })
    var found = FoundDirectory(
        content: recovered.content, wrongPayloads: recovered.wrongPayloads, loss: log.recovery.loss?.text,
        endOffset: log.recovery.endOffset, records: log.recovery.records, isForgetful: log.isForgetful)
    do {
        try log.readSnapshotNow { (_, _) throws(StorageError) in }
    } catch {
        found.unreadableSnapshot = error.message
    }
    return found
}

extension TemporaryDirectory {
    private static let counter = NSLock()
    nonisolated(unsafe) private static var count = 0

    /// A copy of a directory as it is now, hard links kept.
    func copy(_ from: String) throws -> String {
        let number = Self.counter.withLock {
            Self.count += 1
            return Self.count
        }
        let to = "\(path)/copy-\(number)"
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/bin/cp")
        process.arguments = ["-a", from, to]
        try process.run()
        process.waitUntilExit()
        guard process.terminationStatus == 0 else { throw StorageError(.io, "cp -a \(from) \(to) failed") }
        return to
    }
}
/// Names and contents of all files, to see that nothing was touched.
func picture(_ path: String) -> [String: Data] {
    var all: [String: Data] = [:]
    for name in FileManager.default.enumerator(atPath: path)?.allObjects as? [String] ?? [] {
        all[name] = FileManager.default.contents(atPath: "\(path)/\(name)") ?? Data()
    }
    return all
}

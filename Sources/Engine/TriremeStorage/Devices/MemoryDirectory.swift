// The data directory of `durability: memory`: no log, but who it belongs to and how often it was started. Start only.
import CTrireme
import Glibc
import TriremeCore

/// Keeps the little that must outlive a replica without a disk: its history, so that a restart is not taken for a new directory (PROTOCOL §9 ◆),
/// and the number of its last start, so that no generation is used twice (§2 ◆). As long as it lives no other process can open the same one.
public struct MemoryDirectory: ~Copyable {
    /// Of this start; durable.
    public private(set) var generation: Generation
    public private(set) var history: ClusterHistory
    private let path: String
    private let identity: LogIdentity
    private let epoch: UInt32
    private let lock: Int32

    /// Opens the directory, and raises the number of the start.
    ///
    /// - Parameter new: makes the directory, with this history.
    public init(
        at path: String, identity: LogIdentity, epoch: UInt32, new: ClusterHistory?,
        patienceMilliseconds: UInt32 = 10_000
    ) throws(StorageError) {
        let lock: Int32
        if new != nil {
            lock = try DataDirectory.takeNew(path, patienceMilliseconds: patienceMilliseconds)
        } else {
            if let refusal = Self.refusal(try DirectoryStage(of: path), path) { throw refusal }
            lock = try DataDirectory.takeLock(path, patienceMilliseconds)
        }
        var (generation, history) = (Generation(epoch: epoch, counter: 0), new ?? .unnamed)
        do throws(StorageError) {
            if new == nil { (generation, history) = try Self.read("\(path)/memory", identity, epoch) }
            generation = Generation(epoch: generation.epoch, counter: generation.counter + 1)
            try Self.write(Self.line(history, generation, identity, epoch), to: "\(path)/memory", in: path)
        } catch {
            close(lock)
            throw error
        }
        self.generation = generation
        self.history = history
        self.path = path
        self.identity = identity
        self.epoch = epoch
        self.lock = lock
    }
    deinit { close(lock) }

    /// Durable when it returns.
    public mutating func store(_ history: ClusterHistory, as generation: Generation) throws(StorageError) {
        try Self.write(Self.line(history, generation, identity, epoch), to: "\(path)/memory", in: path)
        self.history = history
        self.generation = generation
    }

    /// The first form has no history, and an earlier release reads only that one.
    private static func line(
        _ history: ClusterHistory, _ generation: Generation, _ identity: LogIdentity, _ epoch: UInt32
    ) -> String {
        let start: String = "\(owner(identity)) \(generation.counter)"
        return history == .unnamed
            ? "\(firstHeading) \(start)" + (generation.epoch == epoch ? "\n" : " \(generation.epoch)\n")
            : "\(heading) \(start) \(generation.epoch) \(history.stage.rawValue) \(history.id)\n"
    }
    private static let firstHeading: String = "trireme-memory/1"
    private static let heading: String = "trireme-memory/2"

    /// Why no replica in memory can start here without `--format`.
    private static func refusal(_ stage: DirectoryStage, _ path: String) -> StorageError? {
        switch stage {
        case .memory: return nil
        case .founded:
            return StorageError(
                .unformatted,
                "data directory \(path): it is that of a replica with a disk; set `durability` back to disk, or give a new member "
                    + "another directory")
        case .new, .unfinished, .prepared, .restoring, .withoutSuperblock, .foreign:
            return StorageError(
                .unformatted,
                "data directory \(path): not that of a replica in memory; for a new identity start with \(.format)"
            )
        }
    }

    private static func owner(_ i: LogIdentity) -> String {
        "\(String(i.clusterHigh, radix: 16)):\(String(i.clusterLow, radix: 16)) \(i.replica) \(i.group)"
    }
    /// The last start's generation, and the history.
    private static func read(
        _ path: String, _ identity: LogIdentity, _ epoch: UInt32
    ) throws(StorageError) -> (Generation, ClusterHistory) {
        var bytes = [UInt8](repeating: 0, count: 512)
        let file = open(path, O_RDONLY)
        guard file >= 0 else { throw StorageError(.io, "\(path): cannot be read (\(reason(-errno)))") }
        defer { close(file) }
        let count = Glibc.read(file, &bytes, bytes.count)
        let text = String(decoding: bytes[..<max(0, count)], as: UTF8.self)
        let words = text.split(whereSeparator: { $0 == " " || $0 == "\n" })
        let isNamed: Bool = words.count == 8 && words[0] == heading
        guard isNamed || (5...6).contains(words.count) && words[0] == firstHeading,
            let start = UInt32(words[4]), start < .max, let joined = words.count > 5 ? UInt32(words[5]) : epoch,
            let stage = isNamed ? UInt8(words[6]).flatMap(ClusterHistory.Stage.init) : .settled,
            let id = isNamed ? UInt64(words[7]) : 0
        else {
            throw StorageError(
                .damaged, "\(path): this file is damaged, so this replica cannot start; \(Advice.lostDirectory)")
        }
        guard words[1..<4].joined(separator: " ") == owner(identity) else {
            throw StorageError(
                .foreign, "\(path): it is of \(words[1..<4].joined(separator: " ")), wanted is \(owner(identity))")
        }
        return (Generation(epoch: joined, counter: start), ClusterHistory(stage, id: id))
    }
    /// Beside it first, then in its place: a crash leaves the old one or the new one.
    private static func write(_ text: String, to path: String, in directory: String) throws(StorageError) {
        let new = path + ".new"
        let file = open(new, O_WRONLY | O_CREAT | O_TRUNC, 0o600)
        guard file >= 0 else { throw StorageError(.io, "\(new): cannot be made (\(reason(-errno)))") }
        let bytes = Array(text.utf8)
        let isWritten = Glibc.write(file, bytes, bytes.count) == bytes.count && trm_file_sync(file) == 0
        close(file)
        guard isWritten, rename(new, path) == 0, trm_directory_sync(directory) == 0 else {
            throw StorageError(.io, "\(path): cannot be written durably (\(reason(-errno)))")
        }
    }
}

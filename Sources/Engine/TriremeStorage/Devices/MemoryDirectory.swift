// The data directory of `durability: memory`: no log, but who it belongs to and how often it was started. Start only.
import CTrireme
import Glibc
import TriremeCore

/// Keeps the little that must outlive a replica without a disk: that its identity was founded, so that a second founding is
/// refused (PROTOCOL §9 ◆), and the number of its last start, so that no generation is used twice (§2 ◆). As long as it lives
/// no other process can open the same one.
public struct MemoryDirectory: ~Copyable {
    /// Of this start; durable.
    public let generation: Generation
    private let lock: Int32

    /// Opens the directory, or makes it where `format` says that this identity is new, or `joiningAs` that it has lived before and lost its
    /// directory; raises the number of the start. Generations of one that has joined have that epoch.
    public init(
        at path: String, identity: LogIdentity, epoch: UInt32, format: Bool, joiningAs joined: UInt32? = nil,
        patienceMilliseconds: UInt32 = 10_000
    ) throws(StorageError) {
        let file = "\(path)/memory"
        let lock: Int32
        let isNew = format || joined != nil
        if isNew {
            lock = try DataDirectory.takeNew(path, patienceMilliseconds: patienceMilliseconds)
        } else {
            if let refusal = Self.refusal(try DirectoryStage(of: path), path) { throw refusal }
            lock = try DataDirectory.takeLock(path, patienceMilliseconds)
        }
        do throws(StorageError) {
            let last = isNew ? Generation(epoch: joined ?? epoch, counter: 0) : try Self.read(file, identity, epoch)
            let next = Generation(epoch: last.epoch, counter: last.counter + 1)
            let words = "\(next.counter)" + (next.epoch == epoch ? "" : " \(next.epoch)")
            try Self.write(Self.owner(identity) + " \(words)\n", to: file, in: path)
            generation = next
        } catch {
            close(lock)
            throw error
        }
        self.lock = lock
    }
    deinit { close(lock) }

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
                "data directory \(path): not that of a replica in memory; for a new identity start once with \(.format)"
            )
        }
    }

    private static func owner(_ i: LogIdentity) -> String {
        "trireme-memory/1 \(String(i.clusterHigh, radix: 16)):\(String(i.clusterLow, radix: 16)) \(i.replica) \(i.group)"
    }
    /// The last start's generation. Its epoch stands there only where the member has joined later.
    private static func read(
        _ path: String, _ identity: LogIdentity, _ epoch: UInt32
    ) throws(StorageError) -> Generation {
        var bytes = [UInt8](repeating: 0, count: 512)
        let file = open(path, O_RDONLY)
        guard file >= 0 else { throw StorageError(.io, "\(path): cannot be read (\(reason(-errno)))") }
        defer { close(file) }
        let count = Glibc.read(file, &bytes, bytes.count)
        let text = String(decoding: bytes[..<max(0, count)], as: UTF8.self)
        let words = text.split(whereSeparator: { $0 == " " || $0 == "\n" })
        guard words.count == 5 || words.count == 6, let start = UInt32(words[4]), start < .max,
            let joined = words.count == 6 ? UInt32(words[5]) : epoch
        else {
            throw StorageError(
                .damaged, "\(path): this file is damaged, so this replica cannot start; \(Advice.lostDirectory)")
        }
        guard words[..<4].joined(separator: " ") == owner(identity) else {
            throw StorageError(
                .foreign, "\(path): it is of \(words[..<4].joined(separator: " ")), wanted is \(owner(identity))")
        }
        return Generation(epoch: joined, counter: start)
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

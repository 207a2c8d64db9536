// How far a data directory has come. A start, `--format` and `trireme log` all decide by this, and it changes nothing.
import CTrireme
import Glibc
import TriremeCore

public enum DirectoryStage: Equatable, Sendable {
    /// Absent or empty.
    case new
    /// A first start was interrupted before its superblock was whole. This identity has promised nothing yet.
    case unfinished
    /// The same, and all files are there: only the superblock has to be written.
    case prepared
    /// A backup was being restored into it.
    case restoring
    /// A superblock was once whole here. Whether it still is, is for its reader to say.
    case founded
    /// That of a replica in memory.
    case memory
    /// A replica ran here, as the named file shows, but its superblock is missing or empty.
    case withoutSuperblock(evidence: String)
    /// Something lies here that no replica makes, by its name.
    case foreign(String)

    public init(of path: String) throws(StorageError) {
        guard !path.isEmpty else {
            throw StorageError(.unformatted, "the data directory is \"\"; a path is needed, such as /var/lib/trireme")
        }
        let names = try DirectoryEntries.names(in: path) ?? []
        guard !names.isEmpty else {
            self = .new
            return
        }
        if names.contains(Self.restoringName) {
            self = .restoring
            return
        }
        if names.contains("memory") {
            self = .memory
            return
        }
        // A replica may write these between the emptying of its directory and the moment when it notices that.
        if names.allSatisfy({ Self.notes.contains($0.replacing(".new", with: "")) }), let name = names.first {
            self = .withoutSuperblock(evidence: name)
            return
        }
        var hasAllFiles = false
        if names.contains("superblock") {
            guard try Self.isEmptySuperblock("\(path)/superblock", hasAllPages: &hasAllFiles) else {
                self = .founded
                return
            }
        }
        var stranger = names.first { !Self.namesOfFirstStart.contains($0) && !Self.isLog($0) }
        // It is made after the first superblock.
        if names.contains("counters") {
            self = .withoutSuperblock(evidence: "counters")
            return
        }
        if try DeviceLabel.inDirectory(path)?.wasStarted == true {
            self = .withoutSuperblock(evidence: DeviceLabel.fileName)
            return
        }
        for directory in names where Self.isLog(directory) || directory == "snapshot" {
            for file in try DirectoryEntries.names(in: "\(path)/\(directory)") ?? [] {
                let name = "\(directory)/\(file)"
                guard directory == "snapshot" ? ["0", "1"].contains(file) : file.hasSuffix(".segment") else {
                    stranger = stranger ?? name
                    continue
                }
                let isWritten =
                    directory == "snapshot"
                    ? try DirectoryEntries.size(of: "\(path)/\(name)") ?? 0 > 0
                    : try Self.holdsRecord("\(path)/\(name)")
                if isWritten {
                    self = .withoutSuperblock(evidence: name)
                    return
                }
            }
        }
        if let stranger { self = .foreign(stranger) } else { self = hasAllFiles ? .prepared : .unfinished }
    }

    /// Files that a running replica writes again when their content changes.
    private static let notes: Set<String> = [
        "access", "addresses", "held-version", "origin", "required-access", "schema", "store",
    ]
    /// There until a restored directory is whole.
    static let restoringName = "restoring"
    /// What a first start makes before its superblock is whole.
    private static let namesOfFirstStart: Set<String> = [
        "lock", "superblock", "snapshot", "memory.new", DeviceLabel.fileName,
    ]
    /// The log, or one of the two between which a change of `log.segments` was interrupted.
    private static func isLog(_ name: String) -> Bool {
        name == "log" || name.hasPrefix(DataDirectory.otherLogPrefix)
    }

    private static func isEmptySuperblock(
        _ path: String, hasAllPages: inout Bool
    ) throws(StorageError) -> Bool {
        let page = Limits.pageBytes
        return try read(path, bytes: Superblock.copies * page) { pages, got in
            hasAllPages = got == pages.count
            return Superblock.isUnfinished(pages)
        }
    }
    /// Whether a segment was ever written. Each that the stream has come to begins with a record.
    private static func holdsRecord(_ path: String) throws(StorageError) -> Bool {
        try read(path, bytes: Limits.pageBytes) { page, _ in page.contains { $0 != 0 } }
    }
    static func read<Result>(
        _ path: String, bytes: Int, _ body: (UnsafeMutableRawBufferPointer, Int) -> Result
    ) throws(StorageError) -> Result {
        var size: UInt64 = 0
        var descriptor: Int32 = -1
        let text = sentence { descriptor = trm_inspect_open(path, &size, $0, $1) }
        guard descriptor >= 0 else { throw StorageError(.io, text) }
        defer { close(descriptor) }
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes, alignment: Limits.pageBytes)
        defer { memory.deallocate() }
        memory.initializeMemory(as: UInt8.self, repeating: 0)
        let got = readPages(at: 0, into: memory) { Int(trm_file_read(descriptor, $1.baseAddress!, $1.count, $0)) }
        guard got >= 0 else { throw StorageError(.io, "\(path): reading failed (\(reason(Int32(got))))") }
        return body(memory, got)
    }
}

extension DirectoryStage {
    /// Whether no replica has stored anything here.
    public var isEmpty: Bool { self == .new || self == .unfinished || self == .prepared }
    /// Whether a replica's start would open what is here.
    public var isFormatted: Bool { self == .founded || self == .memory }

    /// Why a replica with a disk cannot start here without `--format`, and what to do; nil where it can.
    public func refusalOfStart(_ path: String) -> StorageError? {
        switch self {
        case .founded: return nil
        case .new:
            return StorageError(
                .unformatted,
                "data directory \(path): not formatted. If this member has never run, start it with \(.format). If it has run, check the path and the mount: "
                    + Advice.lostDirectory)
        case .unfinished, .prepared:
            return StorageError(
                .unformatted,
                "data directory \(path): its first start was interrupted before it had promised anything; start it again with \(.format), or with \(.join) "
                    + "if this member had run before and lost its data"
            )
        case .restoring:
            return StorageError(
                .unformatted,
                "data directory \(path): its restore was interrupted; repeat \(.restore) with the same backup\(.onlyCommand(", and on a host with shards add --shard for this one"))"
            )
        case .memory:
            return StorageError(
                .unformatted,
                "data directory \(path): it is that of a replica in memory; set `durability` back to memory, or give a new member "
                    + "another directory")
        case .withoutSuperblock(let evidence):
            return StorageError(
                .tooFewSuperblocks,
                "data directory \(path): the file superblock is missing or empty, but \(evidence) shows that a replica ran here. What it "
                    + "promised is lost with that file, so it does not start; if somebody moved the file away, move it back; else: "
                    + Advice.lostDirectory)
        case .foreign(let name):
            return StorageError(
                .unformatted,
                "data directory \(path): not that of a replica: it has no superblock and holds \(name) (the directory of a cluster holds "
                    + "one for each replica: \(path)/0)")
        }
    }
    /// Why a new identity cannot begin here, and what to do; nil where it can.
    public func refusalOfFormat(_ path: String) -> StorageError? {
        switch self {
        case .new, .unfinished, .prepared: return nil
        case .founded, .memory:
            return StorageError(
                .alreadyFormatted,
                "data directory \(path): it is formatted already. To begin again there, stop its replica, and move the directory aside"
            )
        case .withoutSuperblock, .restoring: return refusalOfStart(path)
        case .foreign(let name):
            return StorageError(
                .alreadyFormatted,
                "data directory \(path): not empty, it holds \(name); a new identity needs an absent or empty one")
        }
    }
}

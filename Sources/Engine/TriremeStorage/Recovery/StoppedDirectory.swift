// The data directory of a replica that has ended, read to its end and not changed: a new cluster can begin with what lies there when too few
// members of the old one are left (PROTOCOL §9).
import Glibc
import TriremeCore

/// No replica starts in it as long as it lives.
public struct StoppedDirectory: ~Copyable {
    public let path: String
    private let lock: SharedLock
    private var inspection: LogInspection<ReadOnlyDirectory>
    /// Nil until the log is read, and where the file has another header than the superblock says.
    public private(set) var snapshot: SnapshotFile?
    /// With the quorums of the configuration, if a log of the first release does not name its own.
    public let superblock: Superblock

    /// - Parameters:
    ///   - owner: of which cluster it must be. Its replica does not count: the directory says which one it is of.
    ///   - logDevices: the paths of the members' raw devices. Without one, that of the last start counts.
    public init(at path: String, owner: LogOwner, logDevices: [String?] = []) throws(StorageError) {
        if let refusal = try DirectoryStage(of: path).refusalOfReading(path) { throw refusal }
        let lock = try SharedLock(path)
        let inspection = try LogInspection<ReadOnlyDirectory>.open(directory: path) {
            logDevices.dropFirst($0.identity.replica.index).first ?? nil
        }
        var superblock = inspection.superblock
        var wanted = owner.identity
        wanted.replica = superblock.identity.replica
        guard superblock.identity.matches(wanted) else {
            throw StorageError(
                .foreign,
                "data directory \(path): it belongs to cluster \(superblock.identity.cluster), and the configuration is that of "
                    + "cluster \(wanted.cluster): give the one that belongs to the directory")
        }
        if let quorums = owner.quorums {
            try superblock.check(QuorumFingerprint(quorums, partitions: owner.partitions))
        }
        self.path = path
        self.lock = lock
        self.inspection = inspection
        self.superblock = superblock
    }

    /// Tells in stream order what the log holds, as a start would hear it.
    ///
    /// - Returns: whether all that had been durable is there.
    public mutating func readLog(_ visit: (RecoveryEvent) throws(StorageError) -> Void) throws(StorageError) -> Bool {
        var superblock = superblock
        let losses = inspection.device.losses
        if let refusal = SegmentLoss.refusal(losses, superblock.geometry, path) { throw refusal }
        if !losses.isEmpty { superblock.durableMark = try inspection.device.judge(losses, superblock).durableMark }
        let found = try inspection.device.readLog(superblock, visit: visit)
        snapshot = found.snapshot
        return found.summary.loss == nil && found.summary.damagedPlaces + found.summary.damagedBatches == 0
            && !inspection.device.hasLostLabel
    }
    /// After the log: the content of the snapshot, block by block, as ``Log/readSnapshotNow(_:)`` gives it.
    public mutating func readSnapshot(
        _ body: (UnsafeRawBufferPointer, _ isLast: Bool) throws(StorageError) -> Void
    ) throws(StorageError) {
        guard let description = superblock.snapshot else { return }
        guard let snapshot else { throw description.unreadableHeader }
        try inspection.device.readSnapshot(snapshot, body)
    }
    /// The payload of a batch whose record lies at a stream offset.
    ///
    /// - Parameter frame: page-aligned, with room for the largest batch; the payload lies in it.
    public mutating func read(
        _ batch: BatchDescriptor, at offset: UInt64, into frame: UnsafeMutableRawBufferPointer
    ) throws(StorageError) -> UnsafeRawPointer {
        let geometry = superblock.geometry
        let record = UnsafeMutableRawBufferPointer(
            rebasing: frame[..<RecordHeader.recordBytes(payload: Int(batch.payloadBytes))])
        let got = try inspection.device.readNow(
            .segment(geometry.file(offset)), at: geometry.place(offset), into: record)
        guard got == record.count, let header = RecordHeader(record.baseAddress!), header.content == batch,
            header.payloadHolds(record.baseAddress!)
        else {
            throw StorageError(
                .damaged,
                "log: segment file \(geometry.file(offset)), byte \(geometry.place(offset)): the disk gives other bytes than a moment ago; "
                    + "copy the directory to another disk, and read it there")
        }
        return UnsafeRawPointer(record.baseAddress! + Limits.headerBytes)
    }
}

/// Held beside others who only read.
private final class SharedLock {
    private static let patienceMilliseconds = 2_000
    private let descriptor: Int32

    init(_ path: String) throws(StorageError) {
        descriptor = open("\(path)/lock", O_RDONLY | O_CLOEXEC)
        // In a copy of a directory it may be missing: no replica runs there.
        guard descriptor >= 0 else { return }
        for _ in 0..<Self.patienceMilliseconds / 10 {
            // Where there are no locks nobody holds one.
            guard flock(descriptor, LOCK_SH | LOCK_NB) != 0, errno == EWOULDBLOCK else { return }
            // The kernel keeps that of a replica which has just ended until its last writes are over.
            usleep(10_000)
        }
        throw StorageError(
            .locked,
            "data directory \(path): a replica runs in it; stop that one first, so that nothing is added meanwhile")
    }
    deinit { if descriptor >= 0 { close(descriptor) } }
}

extension DirectoryStage {
    /// Why there is nothing to read here, and what to do; nil where there is.
    fileprivate func refusalOfReading(_ path: String) -> StorageError? {
        let why: String
        switch self {
        case .founded: return nil
        case .new: why = "it is absent or empty; name the directory of a member that has run"
        case .unfinished, .prepared:
            why = "its first start was interrupted, so it holds no commands; name the directory of another member"
        case .memory: why = "it is that of a replica in memory, which leaves no state behind"
        case .withoutSuperblock:
            why =
                "the file superblock is missing or empty, and without it nobody knows what the log holds; if somebody moved it away, "
                + "move it back, else name the directory of another member"
        case .restoring, .foreign: return refusalOfStart(path)
        }
        return StorageError(.unformatted, "data directory \(path): \(why)")
    }
}

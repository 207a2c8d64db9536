// What a start does to the files of a data directory before it opens them. The caller holds the lock.
import CTrireme
import Glibc
import TriremeCore

/// Whose log a start means, so that another one's is refused before a file of it is changed.
public struct LogOwner: Sendable {
    public var identity: LogIdentity
    public var quorums: Quorums?
    public var partitions: Int
    public init(identity: LogIdentity, quorums: Quorums? = nil, partitions: Int = 1) {
        self.identity = identity
        self.quorums = quorums
        self.partitions = partitions
    }
}

struct DirectoryPreparation {
    let path: String
    let wanted: LogGeometry
    let owner: LogOwner?
    let devicePath: String?
    let timeoutMilliseconds: UInt32
    let tell: (String) -> Void
    let afterStep: () -> Void

    /// Returns the log's raw device, if it has one.
    func run() throws(StorageError) -> (LogDevice, DeviceLayout)? {
        var device = RingDevice(try DataDirectory(superblockOf: path, wanted))
        try device.flushSuperblockNow()
        let copies = try device.readSuperblock()
        var superblock = copies.newest
        try refuseOthers(superblock)
        try refuseOtherPlace(superblock)
        if let devicePath {
            let log = try LogDevice(devicePath, of: path, timeoutMilliseconds: timeoutMilliseconds)
            let layout = try arrange(log, superblock, copies.order, &device)
            try mendSnapshots(superblock)
            return (log, layout)
        }
        var order = copies.order
        try finishChange(superblock, copies.order, &device)
        let losses = try SegmentLoss.find(in: "\(path)/log", superblock.geometry)
        if wanted.segments != superblock.geometry.segments {
            guard losses.isEmpty else {
                throw StorageError(
                    .settings,
                    "data directory \(path): \(.segments) cannot change from \(superblock.geometry.segments) to \(wanted.segments) while "
                        + "\(losses[0].name) \(losses[0].what); set it back for one start")
            }
            try change(&superblock, &order, &device)
        } else if !losses.isEmpty {
            try mend(losses, superblock, order, &device)
        }
        try mendSnapshots(superblock)
        return nil
    }

    /// Everything for which a start would refuse this log later, when files of it had been changed.
    private func refuseOthers(_ found: Superblock) throws(StorageError) {
        var superblock = found
        if let owner {
            try superblock.check(owner.identity, superblock.geometry)
            if let quorums = owner.quorums {
                try superblock.check(QuorumFingerprint(quorums, partitions: owner.partitions))
            }
        }
        guard found.geometry.segmentBytes == wanted.segmentBytes else {
            func text(_ bytes: Int) -> String {
                bytes % (1 << 20) == 0 ? "\(bytes >> 20) MiB" : "\(bytes) bytes"
            }
            throw StorageError(
                .settings,
                "data directory \(path): \(.segmentMebibytes) says \(text(wanted.segmentBytes)), but its log was made of segments of "
                    + "\(text(found.geometry.segmentBytes)), and their size is for good; set it back (\(.segments) may change). Nothing was "
                    + "changed")
        }
    }

    // MARK: missing files

    private func mend(
        _ losses: [SegmentLoss], _ found: Superblock, _ order: [Int], _ device: inout RingDevice
    ) throws(StorageError) {
        let geometry = found.geometry
        if let refusal = SegmentLoss.refusal(losses, geometry, path) { throw refusal }
        var view = try ReadOnlyDirectory(at: path)
        try view.openSegments(found)
        let judgement = try view.judge(losses, found)
        if judgement.durableMark > found.durableMark {
            // Before the files are whole again: from then on nothing else tells that something is missing.
            var superblock = found
            superblock.durableMark = judgement.durableMark
            superblock.sequence += 1
            try device.writeSuperblock(superblock, order: order)
            afterStep()
        }
        for loss in losses {
            let name = DataDirectory.path(path, .segment(loss.segment))
            if loss.isMissing {
                try DataDirectory.makeFile(name, bytes: UInt64(geometry.segmentBytes))
            } else {
                let opened = try DataDirectory.open(name, create: false)
                defer { close(opened.descriptor) }
                try call {
                    trm_file_fill_zero_from(
                        opened.descriptor, loss.keptBytes, UInt64(geometry.segmentBytes), $0, $1)
                }
            }
            afterStep()
            tell(
                "data directory \(path): \(loss.name) \(loss.what), and was made whole again with zeros; "
                    + (judgement.isNeeded
                        ? "the log had records there, and what follows says what their loss means"
                        : "the log had nothing there that it needs"))
        }
    }
    private func mendSnapshots(_ superblock: Superblock) throws(StorageError) {
        try DirectoryEntries.makeDirectory("\(path)/snapshot")
        for i in 0...1 {
            let name = DataDirectory.path(path, .snapshot(i))
            guard try DirectoryEntries.size(of: name) == nil else { continue }
            try DataDirectory.makeFile(name, bytes: 0)
            afterStep()
            tell(
                "data directory \(path): the file snapshot/\(i) was missing, and was created again, empty; "
                    + (superblock.snapshot?.file == i
                        ? "it held the snapshot that this replica needs" : "nothing in it was needed"))
        }
    }
}

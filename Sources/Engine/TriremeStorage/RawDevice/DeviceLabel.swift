// The page that binds a log device and its data directory to each other. It is always written in two copies. Start, end and tools only.
import CTrireme
import Glibc
import TriremeCore

struct DeviceLabel {
    static let bytes = 2 * Limits.pageBytes
    private static let magic: UInt32 = 0x444D_5254  // "TRMD"
    private static let version: UInt32 = 1
    private static let pathOffset = 76

    var owner: LogIdentity
    /// Drawn when the device is formatted.
    var pair: UInt64 = .random(in: 1 ... .max)
    /// Changes with each start and each orderly end: their number in the high half, and drawn bits in the low half.
    var stamp: UInt64 = 0
    /// In the directory: the stamp that the device may have got already. Equal to `stamp` unless a change was interrupted.
    var nextStamp: UInt64 = 0
    /// The byte of the device, behind all segments, at which the label is repeated. A copy of the device that ended early lacks that one.
    var endOffset: UInt64
    /// In the directory, the device's last path. On the device, the directory's.
    var otherPath: String

    /// Whether a replica has started on the log. Until then the log holds no record.
    var wasStarted: Bool { stamp != 0 }
    /// Whether a label of a device belongs to this label of a directory, and is of its last run.
    func fits(_ found: DeviceLabel) -> Bool { found.pair == pair && (found.stamp == stamp || found.stamp == nextStamp) }

    func encode(to page: UnsafeMutableRawPointer) {
        page.initializeMemory(as: UInt8.self, repeating: 0, count: Limits.pageBytes)
        let path = Array(otherPath.utf8.prefix(Limits.pageBytes - Self.pathOffset))
        page.put(Self.magic, at: 0)
        page.put(Self.version, at: 4)
        page.put(UInt32(owner.group), at: 12)
        page.put(owner.clusterLow, at: 16)
        page.put(owner.clusterHigh, at: 24)
        page.put(UInt64(owner.replica.rawValue), at: 32)
        page.put(pair, at: 40)
        page.put(stamp, at: 48)
        page.put(nextStamp, at: 56)
        page.put(endOffset, at: 64)
        page.put(UInt32(path.count), at: 72)
        UnsafeMutableRawBufferPointer(start: page + Self.pathOffset, count: path.count).copyBytes(from: path)
        page.put(trm_crc32c(0, page, Limits.pageBytes), at: 8)
    }
}

extension DeviceLabel {
    /// The label in a page whose checksum holds; nil for any other page.
    init?(page: UnsafeRawPointer) {
        let zero: [UInt8] = [0, 0, 0, 0]
        let checksum = trm_crc32c(trm_crc32c(trm_crc32c(0, page, 8), zero, 4), page + 12, Limits.pageBytes - 12)
        let pathBytes = Int(page.get(UInt32.self, at: 72))
        guard page.get(UInt32.self, at: 0) == Self.magic, page.get(UInt32.self, at: 4) == Self.version,
            page.get(UInt32.self, at: 8) == checksum, pathBytes <= Limits.pageBytes - Self.pathOffset,
            page.get(UInt64.self, at: 32) < Limits.members
        else { return nil }
        self.init(
            owner: LogIdentity(
                clusterLow: page.get(UInt64.self, at: 16), clusterHigh: page.get(UInt64.self, at: 24),
                replica: ReplicaID(Int(page.get(UInt64.self, at: 32))), group: page.get(UInt16.self, at: 12)),
            pair: page.get(UInt64.self, at: 40), stamp: page.get(UInt64.self, at: 48),
            nextStamp: page.get(UInt64.self, at: 56), endOffset: page.get(UInt64.self, at: 64),
            otherPath: String(
                decoding: UnsafeRawBufferPointer(start: page + Self.pathOffset, count: pathBytes), as: UTF8.self))
    }
    /// The first readable one of both copies.
    init?(copies: UnsafeRawPointer) {
        guard let found = DeviceLabel(page: copies) ?? DeviceLabel(page: copies + Limits.pageBytes) else { return nil }
        self = found
    }

    static let fileName = "device"
    /// The label in a data directory; nil where its file is absent or unreadable.
    static func inDirectory(_ path: String) throws(StorageError) -> DeviceLabel? {
        guard try DirectoryEntries.size(of: "\(path)/\(fileName)") != nil else { return nil }
        return try DirectoryStage.read("\(path)/\(fileName)", bytes: bytes) { pages, _ in
            DeviceLabel(copies: pages.baseAddress!)
        }
    }

    /// Writes both copies through a descriptor with O_DSYNC. The copy that readers take goes last, so a crash leaves a readable one.
    func write(to descriptor: Int32, at offset: UInt64 = 0, named name: String, afterStep: () -> Void = {})
        throws(StorageError)
    {
        try Backup.withPage { (page) throws(StorageError) in
            let got = trm_file_read(descriptor, page.baseAddress!, page.count, offset)
            let isFirstTaken = got == page.count && DeviceLabel(page: page.baseAddress!) != nil
            encode(to: page.baseAddress!)
            for copy in isFirstTaken ? [1, 0] : [0, 1] {
                let written = trm_file_write(
                    descriptor, page.baseAddress!, page.count, offset + UInt64(copy * page.count))
                guard written == page.count else {
                    let why = reason(written < 0 ? Int32(written) : -EIO)
                    throw StorageError(.io, "\(name): writing the label failed (\(why)); it is not retried")
                }
                afterStep()
            }
        }
    }
}

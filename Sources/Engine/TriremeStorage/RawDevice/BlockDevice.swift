// An open block device or partition, and what its first mebibyte says about its content. Start and tools only.
import CTrireme
import Glibc
import TriremeCore

final class BlockDevice {
    enum Content {
        case blank
        case log(DeviceLabel)
        /// Anything else, in words.
        case foreign(String)
    }

    let path: String
    let descriptor: Int32
    let sizeBytes: UInt64

    /// - Parameters:
    ///   - writes: also claims the device, so that nobody else can mount or claim it.
    ///   - timeoutMilliseconds: how long to wait for the claim. A process that has ended keeps it until its last writes are over.
    init(_ path: String, writes: Bool, timeoutMilliseconds: UInt32 = 0) throws(StorageError) {
        var opened = trm_block_device()
        var result = trm_block_device_open(path, writes, &opened)
        for _ in 0..<timeoutMilliseconds / 10 where result == -EBUSY {
            usleep(10_000)
            result = trm_block_device_open(path, writes, &opened)
        }
        guard result == 0 else { throw Self.refusal(path, -result) }
        self.path = path
        descriptor = opened.descriptor
        sizeBytes = opened.size_bytes
        guard opened.sector_bytes <= Limits.pageBytes else {
            throw error(
                .unsupported,
                "its sectors have \(opened.sector_bytes) bytes, and \(Limits.pageBytes) is the most that works: choose another device"
            )
        }
    }
    deinit { close(descriptor) }

    static let namingAdvice = "Names of disks can change at a reboot, so use the one in /dev/disk/by-id"

    private static func refusal(_ path: String, _ error: Int32) -> StorageError {
        let (code, text): (StorageError.Code, String) =
            switch error {
            case ENOENT, ENXIO, ENODEV, ENOMEDIUM:
                (
                    .io,
                    "it does not exist: attach the disk, or correct the name. \(namingAdvice). A systemd unit with "
                        + "PrivateDevices=yes sees no disks, and needs the drop-in log-device.conf"
                )
            case ENOTBLK: (.settings, "it is not a block device: name a disk or a partition (lsblk lists them)")
            case EBUSY:
                (
                    .locked,
                    "it is in use. It or one of its partitions is mounted, is swap or belongs to a volume or an array (lsblk shows "
                        + "that), or another process has claimed it (fuser -v shows which): release it, or name another device"
                )
            case EROFS: (.io, "it is read-only: make it writable (blockdev --setrw), or name another device")
            case EACCES, EPERM:
                (
                    .io,
                    "this process may not open it (\(reason(-error))): give the device to the replica's user with a udev rule, and "
                        + "allow it in the systemd unit (DeviceAllow) or the container"
                )
            default: (.io, "it cannot be opened (\(reason(-error)))")
            }
        return StorageError(code, "log device \(path): \(text)")
    }
    func error(_ code: StorageError.Code, _ text: Sentence) -> StorageError {
        StorageError(code, "log device \(path): \(text)")
    }

    func checkSize(_ layout: DeviceLayout) throws(StorageError) {
        guard sizeBytes < layout.neededBytes else { return }
        throw error(
            .full,
            "it has \(sizeBytes >> 20) MiB, and a log of \(layout.places.count) segments needs "
                + "\((layout.neededBytes + (1 << 20) - 1) >> 20) MiB: use a larger device, or lower \(.segments)\(.onlyCommand(" (for a bench, --log)"))"
        )
    }

    /// Makes durable what a process that has died left in the device's cache.
    func flush() throws(StorageError) {
        let result = trm_file_sync(descriptor)
        guard result == 0 else { throw error(.io, "fsync failed (\(reason(result))); it is not retried") }
    }
    /// Writes real zeros, durably.
    func fillWithZeros(_ range: Range<UInt64>) throws(StorageError) {
        try call { trm_file_fill_zero_from(descriptor, range.lowerBound, range.upperBound, $0, $1) }
    }

    // MARK: content

    /// Only zeros count as blank, so that data of unknown formats is safe, too. The signatures only name what is there.
    private static let signatures: [(offset: Int, bytes: [UInt8], name: String)] = [
        (1_080, [0x53, 0xEF], "an ext4 file system"),
        (0, Array("XFSB".utf8), "an xfs file system"),
        (65_600, Array("_BHRfS_M".utf8), "a btrfs file system"),
        (4_086, Array("SWAPSPACE2".utf8), "swap space"),
        (0, Array("LUKS".utf8), "an encrypted volume"),
        (512, Array("LABELONE".utf8), "an LVM volume"),
        (4_096, [0xFC, 0x4E, 0x2B, 0xA9], "a part of a RAID array"),
        (510, [0x55, 0xAA], "a partition table or a boot sector"),
    ]

    func content() throws(StorageError) -> Content {
        try read(at: 0, bytes: DeviceLayout.headBytes) { head in
            // Most formats leave some of the first pages as they were, so a label can outlive its log.
            if let known = Self.signatures.first(where: { head[$0.offset...].starts(with: $0.bytes) }) {
                return .foreign(known.name)
            }
            if let label = DeviceLabel(copies: head.baseAddress!), !Self.isWrittenBehindLabel(head) {
                return .log(label)
            }
            let isBlank = head[0] == 0 && memcmp(head.baseAddress!, head.baseAddress! + 1, head.count - 1) == 0
            return isBlank ? .blank : .foreign("data of an unknown kind")
        }
    }

    /// A few flipped bits and unreadable pages are no sign of another owner, and must not lock a member out.
    private static func isWrittenBehindLabel(_ head: UnsafeRawBufferPointer) -> Bool {
        var written = 0
        for start in stride(from: DeviceLabel.bytes, to: head.count, by: Limits.pageBytes) {
            let page = head[start..<start + Limits.pageBytes]
            let isUniform = memcmp(head.baseAddress! + start, head.baseAddress! + start + 1, page.count - 1) == 0
            if isUniform, head[start] == 0 || head[start] == unreadableByte { continue }
            written += page.count { $0 != 0 }
        }
        return written > 8
    }

    /// The label at the end of a log; nil where there is none.
    func label(at offset: UInt64) throws(StorageError) -> DeviceLabel? {
        guard offset <= sizeBytes, sizeBytes - offset >= DeviceLabel.bytes else { return nil }
        return try read(at: offset, bytes: DeviceLabel.bytes) { DeviceLabel(copies: $0.baseAddress!) }
    }

    private func read<Result>(
        at offset: UInt64, bytes: Int, _ body: (UnsafeRawBufferPointer) -> Result
    ) throws(StorageError) -> Result {
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: bytes, alignment: Limits.pageBytes)
        defer { memory.deallocate() }
        memory.initializeMemory(as: UInt8.self, repeating: 0)
        let got = readPages(at: offset, into: memory) { Int(trm_file_read(descriptor, $1.baseAddress!, $1.count, $0)) }
        guard got >= 0 else { throw error(.io, "reading failed (\(reason(Int32(got))))") }
        return body(UnsafeRawBufferPointer(memory))
    }
}

// A raw device that holds the segments of a data directory's log. It checks that both belong together, and keeps that provable.
import CTrireme
import Glibc
import Synchronization
import TriremeCore

/// A block device with the log of one data directory. No other process can claim the device while this lives.
public final class LogDevice {
    let device: BlockDevice
    private let directory: String
    /// As the device has it.
    private var label: DeviceLabel
    private let hasEnded: Atomic<Bool> = Atomic(false)

    /// Claims the device, and refuses one that does not belong to the directory. The caller holds the directory's lock.
    init(_ path: String, of directory: String, timeoutMilliseconds: UInt32) throws(StorageError) {
        device = try BlockDevice(path, writes: true, timeoutMilliseconds: timeoutMilliseconds)
        try device.flush()
        self.directory = directory
        label = try Self.label(of: device, belongingTo: directory)
    }

    /// The path that the device of a data directory had at the last start; nil where the directory names no device.
    public static func lastPath(of directory: String) -> String? {
        (try? DeviceLabel.inDirectory(directory))?.otherPath
    }

    // MARK: belonging together

    /// Tools give it too, so it must not tell the operator of a last member to empty the directory.
    private static let lossAdvice: Sentence =
        "empty the directory and start this member with \(.join), but only if a majority of the others is up. If "
        + "not, keep the directory: \(.recover) reads a log that has lost a label, and with \"logDevice\": \"/dev/null\" the snapshot alone"

    private static func label(in directory: String) throws(StorageError) -> DeviceLabel {
        guard let label = try DeviceLabel.inDirectory(directory) else {
            throw StorageError(
                .damaged,
                "data directory \(directory): its log is on a device, but the file \(DeviceLabel.fileName), which identifies that device, "
                    + "is missing or unreadable; if somebody moved it away, move it back. Otherwise \(lossAdvice)"
            )
        }
        return label
    }

    /// - Parameter isRunning: a replica may change the stamps meanwhile, so they are not compared.
    private static func label(
        of device: BlockDevice, belongingTo directory: String, isRunning: Bool = false
    ) throws(StorageError) -> DeviceLabel {
        let expected = try label(in: directory)
        let content = try device.content()
        guard case .log(let found) = content, found.pair == expected.pair else {
            if try device.label(at: expected.endOffset)?.pair == expected.pair {
                throw device.error(
                    .damaged,
                    "it was the device of data directory \(directory), but somebody has written to its first MiB: it holds \(words(content)). "
                        + "To go on, \(lossAdvice)")
            }
            throw device.error(
                .foreign,
                "it is not the device of data directory \(directory): it holds \(words(content)). Name the right device, which was "
                    + "\(expected.otherPath) at the last start. \(BlockDevice.namingAdvice). Otherwise \(lossAdvice)"
            )
        }
        if isRunning { return found }
        guard expected.fits(found) else {
            let (mine, theirs) = (found.stamp >> 32, expected.stamp >> 32)
            let what =
                mine < theirs
                ? "it is an older copy of the device of data directory \(directory)"
                : mine > theirs
                    ? "data directory \(directory) is an older copy of this device's directory"
                    : "it and data directory \(directory) have each run with a copy of the other"
            throw device.error(
                .foreign,
                "\(what), so promises and votes may be missing. Use the device and the directory of the last run. Otherwise \(lossAdvice)"
            )
        }
        guard let last = try device.label(at: found.endOffset), expected.fits(last) else {
            let mebibytes = (found.endOffset + UInt64(DeviceLabel.bytes) + (1 << 20) - 1) >> 20
            throw device.error(
                .damaged,
                "it is an incomplete copy of the device of data directory \(directory), or its last label is damaged, so promises and votes may be missing. "
                    + "If it is a copy, copy at least the first \(mebibytes) MiB again. Otherwise \(lossAdvice)")
        }
        return found
    }

    /// Opens the device of a data directory for a tool. The tool can read on where only a label is lost.
    ///
    /// - Returns: the device, and why a start would refuse it.
    static func openForReading(
        _ given: String?, of directory: String, owner: LogIdentity, isRunning: Bool
    ) throws(StorageError) -> (device: BlockDevice, refusal: StorageError?) {
        let path: String
        if let given { path = given } else { path = try label(in: directory).otherPath }
        let device = try BlockDevice(path, writes: false)
        do {
            _ = try label(of: device, belongingTo: directory, isRunning: isRunning)
            return (device, nil)
        } catch {
            switch (try DeviceLabel.inDirectory(directory), try device.content()) {
            case (nil, .log(let found)) where found.owner.matches(owner):
                guard try device.label(at: found.endOffset)?.pair == found.pair else { throw error }
                return (device, error)
            case (let expected?, .blank), (let expected?, .foreign):
                guard let last = try device.label(at: expected.endOffset), expected.fits(last) else { throw error }
                return (device, error)
            default: throw error
            }
        }
    }

    private static func words(_ content: BlockDevice.Content) -> String {
        switch content {
        case .blank: "no log"
        case .foreign(let what): what
        case .log(let label):
            "a log of replica \(label.owner.replica) of cluster \(label.owner.cluster), made for data directory \(label.otherPath)"
        }
    }

    /// Gives both a new stamp, so that no copy from before fits the other one any more. After a crash at any step they still fit.
    func renewStamp(afterStep: () -> Void) throws(StorageError) {
        let name = "\(directory)/\(DeviceLabel.fileName)"
        let file = try DataDirectory.open(name, create: false).descriptor
        defer { close(file) }
        // An interrupted change may have left its stamp at the log's end, and the directory is about to forget that stamp.
        if try device.label(at: label.endOffset)?.stamp != label.stamp {
            try writeLabel(at: label.endOffset, afterStep)
        }
        let next = (label.stamp >> 32 + 1) << 32 | UInt64(UInt32.random(in: 0 ... .max))
        var inDirectory = label
        inDirectory.otherPath = device.path
        inDirectory.nextStamp = next
        try inDirectory.write(to: file, named: name, afterStep: afterStep)
        (label.stamp, label.nextStamp, label.otherPath) = (next, next, Self.resolved(directory))
        for offset in [label.endOffset, 0] { try writeLabel(at: offset, afterStep) }
        inDirectory.stamp = next
        try inDirectory.write(to: file, named: name, afterStep: afterStep)
    }

    /// A new label must not hide that somebody else has written to the device during the run.
    private var isStillLabelled: Bool {
        if case .log(let found) = try? device.content() { found.pair == label.pair } else { false }
    }

    /// As ``renewStamp(afterStep:)``, but on another thread, so that a stalled disk cannot hold up the end of a replica. That thread keeps the device's claim.
    func renewStamp(until end: UInt64) {
        let me = Unmanaged.passRetained(self)
        var thread = trm_thread()
        let started = trm_thread_start(
            &thread,
            {
                let log = Unmanaged<LogDevice>.fromOpaque($0!).takeRetainedValue()
                // After a failure the stamps of this run still fit.
                if log.isStillLabelled { try? log.renewStamp {} }
                log.hasEnded.store(true, ordering: .releasing)
            }, me.toOpaque(), TRM_CPU_INHERIT, "trireme-label")
        guard started == 0 else { return me.release() }
        while !hasEnded.load(ordering: .acquiring) {
            guard trm_monotonic_nanoseconds() < end else { return trm_thread_detach(thread) }
            usleep(200)
        }
        _ = trm_thread_join(thread)
    }

    /// Moves the label at the log's end behind the segments of a layout, before any of them is written.
    func makeRoom(for layout: DeviceLayout, afterStep: () -> Void) throws(StorageError) {
        guard layout.endOffset > label.endOffset else { return }
        label.endOffset = layout.endOffset
        for offset in [label.endOffset, 0] { try writeLabel(at: offset, afterStep) }
    }

    private func writeLabel(at offset: UInt64, _ afterStep: () -> Void) throws(StorageError) {
        try label.write(to: device.descriptor, at: offset, named: "log device \(device.path)", afterStep: afterStep)
    }

    private static func resolved(_ path: String) -> String {
        guard let real = realpath(path, nil) else { return path }
        defer { free(real) }
        return String(cString: real)
    }

    // MARK: formatting

    /// Claims a device for the new log of a directory. It must be blank, or be left from an interrupted first start there.
    static func claim(_ path: String, for directory: String, owner: LogIdentity, _ geometry: LogGeometry)
        throws(StorageError)
        -> BlockDevice
    {
        try DeviceLayout.check(geometry)
        let device = try BlockDevice(path, writes: true, timeoutMilliseconds: 2_000)
        try device.checkSize(DeviceLayout(path, geometry))
        // Otherwise each page of the log would share a sector of many disks with the page before it, and a torn write could damage that one.
        if let first = KernelDevice(path)?.firstByte, first % UInt64(Limits.pageBytes) != 0 {
            throw device.error(
                .unsupported,
                "the partition begins at byte \(first) of its disk, and a multiple of \(Limits.pageBytes) is needed: make it again, aligned to 1 MiB"
            )
        }
        let content = try device.content()
        let erase = "blkdiscard --zeroout --length 1MiB \(path)"
        let advice: Sentence
        switch content {
        case .blank: return device
        case .log(let label):
            if !label.wasStarted, label.otherPath == resolved(directory), label.owner.matches(owner) { return device }
            advice =
                "If that directory is still in use, name another device. If nobody needs that log, erase it with `\(erase)` and try again. "
                + "To return to the same cluster, a member that has run before then needs \(.join)"
        case .foreign:
            advice = "If nobody needs that, erase it with `wipefs --all \(path) && \(erase)` and try again"
        }
        throw device.error(
            .alreadyFormatted, "it holds \(words(content)), and a new log needs a blank device. \(advice)")
    }

    /// Fills the segments with zeros, so that no record of an earlier log is left, and labels the directory and then the device.
    static func format(
        _ device: BlockDevice, for directory: String, owner: LogIdentity, _ geometry: LogGeometry
    ) throws(StorageError) {
        let layout = DeviceLayout(device.path, geometry)
        try device.fillWithZeros(0..<layout.neededBytes)
        var label = DeviceLabel(owner: owner, endOffset: layout.endOffset, otherPath: device.path)
        let name = "\(directory)/\(DeviceLabel.fileName)"
        try DataDirectory.makeFile(name, bytes: UInt64(DeviceLabel.bytes))
        let file = try DataDirectory.open(name, create: false).descriptor
        defer { close(file) }
        try label.write(to: file, named: name)
        try DirectoryEntries.sync(directory)
        label.otherPath = resolved(directory)
        for offset in [label.endOffset, 0] {
            try label.write(to: device.descriptor, at: offset, named: "log device \(device.path)")
        }
    }

    /// Makes the device of a data directory blank, before that directory is removed. It leaves any other device as it is.
    public static func erase(of directory: String) throws(StorageError) {
        guard let expected = try DeviceLabel.inDirectory(directory) else { return }
        let device = try BlockDevice(expected.otherPath, writes: true, timeoutMilliseconds: 10_000)
        guard case .log(let found) = try device.content(), found.pair == expected.pair else { return }
        try device.fillWithZeros(0..<UInt64(DeviceLabel.bytes))
    }
}

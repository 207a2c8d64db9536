// A data directory under inspection: opened for reading only, without its lock, beside a replica that may be running. Tools only.
import CTrireme
import Glibc
import TriremeCore

/// Identity and geometry come out of the superblock; no configuration is needed. It can write nothing.
public struct ReadOnlyDirectory: StorageDevice, ~Copyable {
    public let path: String
    /// Superblock and snapshots, then the segments; −1 for a file that is absent.
    private var descriptors: [Int32] = []
    private var sizes: [UInt64] = []
    private var readAhead: ReadAheadRing?
    /// Once the segments are open: those that are not whole. They read as a start would make them: with zeros in place of what is lost.
    public private(set) var losses: [SegmentLoss] = []
    private var segmentBytes: UInt64 = 0
    /// Once the segments are open: where they are on a raw device; nil where they are files.
    public private(set) var layout: DeviceLayout?
    private var logDevice: BlockDevice?
    /// Nothing proves then that the raw device holds the whole log of the last run.
    private(set) var hasLostLabel: Bool = false
    /// Why a start by the same user would be refused, though all can be read: a file that cannot be written, or a lost label.
    public private(set) var refusal: StorageError?

    /// Opens superblock and snapshot files. The segments follow when the superblock has told how many they are.
    ///
    /// - Throws: what a start would refuse the directory with, where it has no superblock.
    public init(at path: String) throws(StorageError) {
        self.path = path
        if let refusal = try DirectoryStage(of: path).refusalOfStart(path) { throw refusal }
        try add(DataDirectory.path(path, .superblock))
        for i in 0...1 { try add(DataDirectory.path(path, .snapshot(i))) }
    }
    deinit {
        for descriptor in descriptors where descriptor >= 0 && descriptor != logDevice?.descriptor { close(descriptor) }
    }
    public var isDurable: Bool { true }

    /// Opens the segments. Between the steps of a change of `log.segments` they lie where a start would look for them.
    ///
    /// - Parameter logDevice: for a log on a raw device, its path; nil takes that of the last start.
    public mutating func openSegments(_ superblock: Superblock, logDevice: String? = nil) throws(StorageError) {
        let geometry = superblock.geometry
        segmentBytes = UInt64(geometry.segmentBytes)
        guard superblock.devicePlaces == nil else { return try openDevice(logDevice, superblock) }
        let between = "\(path)/\(DataDirectory.otherLogPrefix)\(geometry.segments)"
        let isBetween = access("\(path)/log", F_OK) != 0 && access(between, F_OK) == 0
        let directory = isBetween ? between : "\(path)/log"
        for i in 0..<geometry.segments {
            let size = try add("\(directory)/\(DataDirectory.segmentName(i))")
            if let loss = SegmentLoss(i, size: size, geometry) { losses.append(loss) }
        }
        if let none = SegmentLoss.refusal(losses, geometry, path) { refusal = none }
    }
    private mutating func openDevice(_ given: String?, _ superblock: Superblock) throws(StorageError) {
        let segments = superblock.geometry.segments
        // The operator's word that the device is lost. The snapshot is left.
        guard given != "/dev/null" else {
            losses = (0..<segments).compactMap { SegmentLoss($0, size: 0, superblock.geometry) }
            descriptors += Array(repeating: -1, count: segments)
            sizes += Array(repeating: 0, count: segments)
            return
        }
        let (device, lostLabel) = try LogDevice.openForReading(
            given, of: path, owner: superblock.identity, isRunning: isInUse)
        refusal = lostLabel ?? refusal
        hasLostLabel = lostLabel != nil
        let found = DeviceLayout(device.path, superblock.geometry, places: superblock.devicePlaces)
        try device.checkSize(found)
        layout = found
        logDevice = device
        descriptors += Array(repeating: device.descriptor, count: segments)
        sizes += Array(repeating: segmentBytes, count: segments)
        if refusal == nil, access(device.path, W_OK) != 0 {
            refusal = device.error(.io, "this user cannot write it (\(reason(-errno)))")
        }
    }
    /// Returns the file's size; nil where it is absent.
    @discardableResult private mutating func add(_ name: String) throws(StorageError) -> UInt64? {
        guard try DirectoryEntries.size(of: name) != nil else {
            descriptors.append(-1)
            sizes.append(0)
            return nil
        }
        var size: UInt64 = 0
        var descriptor: Int32 = -1
        let text = sentence { descriptor = trm_inspect_open(name, &size, $0, $1) }
        guard descriptor >= 0 else { throw StorageError(.io, text) }
        descriptors.append(descriptor)
        sizes.append(size)
        if refusal == nil, access(name, W_OK) != 0 {
            refusal = StorageError(.io, "\(name): this user cannot write it (\(reason(-errno)))")
        }
        return size
    }

    /// Whether a process has the directory's lock now.
    public var isInUse: Bool { trm_lock_is_held("\(path)/lock") }
    public func size(of file: StorageFile) -> UInt64 { sizes[DataDirectory.index(of: file)] }
    public func isPresent(_ file: StorageFile) -> Bool { descriptors[DataDirectory.index(of: file)] >= 0 }

    public mutating func readNow(
        _ file: StorageFile, at offset: UInt64, into: UnsafeMutableRawBufferPointer
    ) throws(StorageError) -> Int {
        guard case .segment = file else { return try read(file, at: offset, into: into) }
        let kept = size(of: file) / UInt64(Limits.pageBytes) * UInt64(Limits.pageBytes)
        let there = Int(min(UInt64(into.count), max(kept, offset) - offset))
        var got = 0
        if there > 0 { got = try read(file, at: offset, into: UnsafeMutableRawBufferPointer(rebasing: into[..<there])) }
        let whole = Int(min(UInt64(into.count), max(segmentBytes, offset) - offset))
        if got < whole { into[got..<whole].initializeMemory(as: UInt8.self, repeating: 0) }
        return max(got, whole)
    }
    private func read(
        _ file: StorageFile, at offset: UInt64, into: UnsafeMutableRawBufferPointer
    ) throws(StorageError) -> Int {
        let descriptor = descriptors[DataDirectory.index(of: file)]
        guard descriptor >= 0 else { return 0 }
        let got = readPages(of: file, descriptor, layout, at: offset, into: into)
        guard got >= 0 else { throw failed(file, offset, Int64(got)) }
        return got
    }
    public mutating func beginReading(
        _ file: StorageFile, at offset: UInt64, into: UnsafeMutableRawBufferPointer
    ) -> StorageRead {
        if readAhead == nil { readAhead = ReadAheadRing(descriptors) }
        let slot = readAhead?.begin(file, layout, offset, into) ?? nil
        return StorageRead(file, offset, into, slot: slot)
    }
    public mutating func endReading(_ read: StorageRead) throws(StorageError) -> Int {
        guard let slot = read.slot else { return try readNow(read.file, at: read.offset, into: read.into) }
        let got = max(0, readAhead!.end(slot)) / Limits.pageBytes * Limits.pageBytes
        guard got < read.into.count else { return got }
        let rest = UnsafeMutableRawBufferPointer(rebasing: read.into[got...])
        return got + (try readNow(read.file, at: read.offset + UInt64(got), into: rest))
    }
    public mutating func dropReading(_ read: StorageRead) {
        if let slot = read.slot { _ = readAhead!.end(slot) }
    }
    public mutating func endStart() { readAhead = nil }
    private func failed(_ file: StorageFile, _ offset: UInt64, _ result: Int64) -> StorageError {
        StorageError(
            .io,
            "\(DataDirectory.name(path, file, layout)): reading at byte \(offset) failed (\(reason(Int32(result))))")
    }

    // MARK: what a reader never does

    public mutating func write(
        _ file: StorageFile, at offset: UInt64, _ pieces: UnsafeBufferPointer<UnsafeRawBufferPointer>, token: UInt64
    ) { preconditionFailure("a directory that is only read") }
    public mutating func read(
        _ file: StorageFile, at offset: UInt64, into: UnsafeMutableRawBufferPointer, token: UInt64
    ) { preconditionFailure("an inspection waits for its reads") }
    public mutating func next() -> StorageCompletion? { nil }
    public mutating func writeNow(
        _ file: StorageFile, at offset: UInt64, _ bytes: UnsafeRawBufferPointer
    ) throws(StorageError) { throw StorageError(.io, "\(path): opened for reading only") }
    public mutating func flushNow() throws(StorageError) {}
}

// A replica's data directory: `lock`, `superblock`, `log/NNNNNNNN.segment`, `snapshot/0`, `snapshot/1`. Start only.
import CTrireme
import Glibc
import TriremeCore

/// The open files of a data directory. As long as it lives no other process can open the same one.
public struct DataDirectory: ~Copyable {
    public let path: String
    public let geometry: LogGeometry
    /// In the order of ``index(of:)``. On a raw device all segments have the device's.
    public let descriptors: [Int32]
    /// Where the segments are on a raw device; nil where they are files.
    public let layout: DeviceLayout?
    let logDevice: LogDevice?
    private let afterStep: () -> Void
    private let lock: Int32
    /// What the reactor registers with its ring: the files, then the lock. The kernel keeps them until the ring's last request is over,
    /// so that nobody opens the directory while a write of a replica that has ended may still land.
    public var ringFiles: [Int32] { descriptors + [lock] }
    public static func ringFileCount(_ geometry: LogGeometry) -> Int { index(of: .segment(geometry.segments)) + 1 }

    public static func index(of file: StorageFile) -> Int {
        switch file {
        case .superblock: 0
        case .snapshot(let i): 1 + i
        case .segment(let i): 3 + i
        }
    }
    public static func path(_ directory: String, _ file: StorageFile) -> String {
        switch file {
        case .superblock: return "\(directory)/superblock"
        case .snapshot(let i): return "\(directory)/snapshot/\(i)"
        case .segment(let i): return "\(directory)/log/\(segmentName(i))"
        }
    }
    /// What a message calls a file, or a segment on a raw device.
    static func name(_ directory: String, _ file: StorageFile, _ layout: DeviceLayout?) -> String {
        guard case .segment(let i) = file, let layout else { return path(directory, file) }
        return "log device \(layout.path), segment \(i) (from byte \(layout.firstByte(of: file)))"
    }
    public static func segmentName(_ i: Int) -> String {
        let number = String(i)
        return "\(String(repeating: "0", count: 8 - number.count))\(number).segment"
    }
    static func files(_ geometry: LogGeometry, hasSegments: Bool) -> [StorageFile] {
        [.superblock, .snapshot(0), .snapshot(1)] + (0..<(hasSegments ? geometry.segments : 0)).map { .segment($0) }
    }

    // MARK: opening

    /// Opens and locks what was created, and makes durable what a dead process may have left in flight.
    ///
    /// Before that it makes the files what the superblock and the configuration say: it finishes or takes back a change of
    /// `log.segments` that was interrupted, makes missing files anew, and changes the number of segments.
    ///
    /// - Parameters:
    ///   - owner: whose log is meant. Another one's is refused before a file of it is changed.
    ///   - logDevice: the path of the raw device that holds the segments; nil where they are files.
    ///   - isRestoring: ``create(at:geometry:isRestoring:logDevice:)`` has made it for a backup.
    ///   - tell: takes a sentence about each thing that was mended or changed.
    ///   - afterStep: called after each step that changes the directory, for tests of crashes between them.
    public init(
        at path: String, geometry: LogGeometry, patienceMilliseconds: UInt32 = 10_000, owner: LogOwner? = nil,
        logDevice devicePath: String? = nil, isRestoring: Bool = false, tell: @escaping (String) -> Void = { _ in },
        afterStep: @escaping () -> Void = {}
    ) throws(StorageError) {
        let stage = try DirectoryStage(of: path)
        if stage != .prepared, !isRestoring || stage != .restoring, let refusal = stage.refusalOfStart(path) {
            throw refusal
        }
        let lock = try Self.takeLock(path, patienceMilliseconds)
        var descriptors: [Int32] = []
        var raw: (log: LogDevice, layout: DeviceLayout)?
        do throws(StorageError) {
            if stage == .founded {
                let preparation = DirectoryPreparation(
                    path: path, wanted: geometry, owner: owner, devicePath: devicePath,
                    timeoutMilliseconds: patienceMilliseconds, tell: tell, afterStep: afterStep)
                raw = try preparation.run()
            } else if (try DeviceLabel.inDirectory(path) == nil) != (devicePath == nil) {
                throw DirectoryStage.unfinished.refusalOfStart(path)!
            } else if let devicePath {
                try DeviceLayout.check(geometry)
                let log = try LogDevice(devicePath, of: path, timeoutMilliseconds: patienceMilliseconds)
                raw = (log, DeviceLayout(devicePath, geometry))
            }
            for file in Self.files(geometry, hasSegments: raw == nil) {
                let opened = try Self.open(Self.path(path, file), create: false)
                descriptors.append(opened.descriptor)
                guard case .segment = file, opened.size_bytes < UInt64(geometry.segmentBytes) else { continue }
                throw stage.refusalOfStart(path)
                    ?? StorageError(
                        .io, "\(Self.path(path, file)): it has become shorter than \(geometry.segmentBytes) bytes")
            }
            try Self.syncDirectories(path, hasSegments: raw == nil)
        } catch {
            for descriptor in descriptors { close(descriptor) }
            close(lock)
            throw error
        }
        self.path = path
        self.geometry = geometry
        self.descriptors =
            descriptors + (raw.map { Array(repeating: $0.log.device.descriptor, count: geometry.segments) } ?? [])
        logDevice = raw?.log
        layout = raw?.layout
        self.afterStep = afterStep
        self.lock = lock
    }
    /// The superblock alone, for a caller who holds the lock.
    init(superblockOf path: String, _ geometry: LogGeometry) throws(StorageError) {
        descriptors = [try Self.open(Self.path(path, .superblock), create: false).descriptor]
        self.path = path
        self.geometry = geometry
        logDevice = nil
        layout = nil
        afterStep = {}
        lock = -1
    }
    deinit {
        for descriptor in descriptors where descriptor != logDevice?.device.descriptor { close(descriptor) }
        close(lock)
    }

    /// Makes the copies of a raw device and its directory that exist so far unfit for each other's originals.
    func renewStamp() throws(StorageError) { try logDevice?.renewStamp(afterStep: afterStep) }

    func sync() throws(StorageError) {
        for descriptor in descriptors {
            let result = trm_file_sync(descriptor)
            guard result == 0 else { throw failedSync(result) }
        }
    }
    func failedSync(_ result: Int32) -> StorageError {
        StorageError(.io, "data directory \(path): fsync failed (\(reason(result))); it is not retried")
    }

    // MARK: pieces

    static func takeLock(_ path: String, _ patienceMilliseconds: UInt32) throws(StorageError) -> Int32 {
        // A process that has just died keeps it until its ring is gone.
        var result: Int32 = 0
        let text = sentence { result = trm_lock_file("\(path)/lock", patienceMilliseconds, $0, $1) }
        if result < 0 { throw StorageError(result == -EWOULDBLOCK ? .locked : .io, text) }
        return result
    }
    static func open(_ path: String, create: Bool) throws(StorageError) -> trm_direct_file {
        var file = trm_direct_file()
        try call { trm_direct_open(path, create, &file, $0, $1) }
        guard file.memory_alignment <= Limits.pageBytes, file.offset_alignment <= Limits.pageBytes else {
            close(file.descriptor)
            throw StorageError(
                .unsupported,
                "\(path): direct I/O needs an alignment of \(max(file.memory_alignment, file.offset_alignment)) bytes here, at "
                    + "most \(Limits.pageBytes) can be had; put the data directory on another file system")
        }
        return file
    }
    static func syncDirectories(_ path: String, hasSegments: Bool) throws(StorageError) {
        if hasSegments { try DirectoryEntries.sync("\(path)/log") }
        for directory in ["\(path)/snapshot", path] { try DirectoryEntries.sync(directory) }
    }
}

/// What the C library says of −errno.
public func reason(_ result: Int32) -> String { String(cString: strerror(-result)) }

/// Calls a function of the shim that leaves a sentence, and returns that sentence.
func sentence(_ body: (UnsafeMutablePointer<CChar>, Int) -> Void) -> String {
    withUnsafeTemporaryAllocation(of: CChar.self, capacity: 512) { text in
        text.initialize(repeating: 0)
        body(text.baseAddress!, text.count)
        return String(cString: text.baseAddress!)
    }
}
func call(_ body: (UnsafeMutablePointer<CChar>, Int) -> Int32) throws(StorageError) {
    var result: Int32 = 0
    let text = sentence { result = body($0, $1) }
    guard result < 0 else { return }
    let code: StorageError.Code =
        switch -result {
        case ENOSPC, EDQUOT: .full
        case EINVAL, EOPNOTSUPP: .unsupported
        default: .io
        }
    throw StorageError(code, text.isEmpty ? reason(result) : text)
}

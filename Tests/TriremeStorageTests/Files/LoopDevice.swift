// A loop device that a test makes for itself, with a data directory beside it.
import Foundation
import ScriptedStorage
import TriremeCore
import TriremeStorage

final class LoopDevice {
    static let isAvailable: Bool = (try? LoopDevice()) != nil
    static let bytes: Int = 2 << 20

    let path: String
    let directory: String
    let scratch: TemporaryDirectory = TemporaryDirectory()
    private let descriptor: Int32

    init(sectorBytes: Int = 512) throws {
        let image = "\(scratch.path)/image"
        try Data(count: Self.bytes).write(to: URL(fileURLWithPath: image))
        path = try Self.losetup("--find", "--show", "--sector-size", "\(sectorBytes)", image)
        directory = "\(scratch.path)/replica"
        descriptor = Glibc.open(path, O_RDWR | O_CLOEXEC)
        // The kernel removes it with its last descriptor, also where the test crashes.
        _ = try Self.losetup("--detach", path)
        guard descriptor >= 0 else { throw StorageError(.io, "\(path) cannot be opened") }
    }
    deinit { close(descriptor) }

    private static func losetup(_ arguments: String...) throws -> String {
        let (process, output) = (Process(), Pipe())
        process.executableURL = URL(fileURLWithPath: "/sbin/losetup")
        process.arguments = arguments
        process.standardOutput = output
        process.standardError = FileHandle.nullDevice
        try process.run()
        let said = String(decoding: output.fileHandleForReading.readDataToEndOfFile(), as: UTF8.self)
        process.waitUntilExit()
        guard process.terminationStatus == 0 else { throw StorageError(.io, "losetup failed") }
        return said.trimmingCharacters(in: .newlines)
    }

    var content: [UInt8] {
        var bytes = [UInt8](repeating: 0, count: Self.bytes)
        posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED)
        precondition(pread(descriptor, &bytes, Self.bytes, 0) == Self.bytes)
        return bytes
    }
    func write(_ bytes: [UInt8], at offset: Int = 0) {
        posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED)
        precondition(pwrite(descriptor, bytes, bytes.count, offset) == bytes.count && fsync(descriptor) == 0)
    }

    func create(_ geometry: LogGeometry = small, in other: String? = nil) throws {
        try DataDirectory.create(at: other ?? directory, geometry: geometry, logDevice: (path, owner))
    }
    func device(_ geometry: LogGeometry = small, afterStep: @escaping () -> Void = {}) throws -> RingDevice {
        RingDevice(try DataDirectory(at: directory, geometry: geometry, logDevice: path, afterStep: afterStep))
    }
    func format() throws {
        try create()
        var device = try device()
        try Log.format(&device, identity: owner, geometry: small, epoch: 1)
    }
    /// Gives a formatted device and its directory the content of a scripted disk.
    func fill(from disk: ScriptedDisk) throws {
        var device = try device()
        var superblock = try LogInspection.open(ScriptedDevice(disk)).superblock
        superblock.devicePlaces = [0, 1, 2, 3]
        let frames = Frames()
        for (file, bytes) in disk.files where !bytes.isEmpty {
            let memory = frames.take(bytes.count)
            memory.copyMemory(from: bytes, byteCount: bytes.count)
            if file == .superblock { for copy in 0..<4 { superblock.encode(to: memory + copy * Limits.pageBytes) } }
            try device.writeNow(file, at: 0, UnsafeRawBufferPointer(start: memory, count: bytes.count))
        }
        withExtendedLifetime(frames) {}
    }
}

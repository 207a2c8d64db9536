// A first start that was interrupted can be finished, and nothing that has run is ever formatted.
import Foundation
import Testing
import TriremeCore
import TriremeStorage

private let shape = LogGeometry(segmentBytes: 16 * Limits.pageBytes, segments: 4)

/// Takes the rights to files from this thread alone, which is what a test that runs as root needs. Swift's Glibc lacks it.
private func setfsuid(_ user: uid_t) {
    typealias Function = @convention(c) (uid_t) -> Int32
    _ = unsafeBitCast(dlsym(nil, "setfsuid"), to: Function.self)(user)
}

@Suite("first starts")
struct FirstStartTests {
    let directory = TemporaryDirectory()
    private var path: String { "\(directory.path)/replica" }

    private func format(_ path: String, _ geometry: LogGeometry = shape) throws(StorageError) {
        try DataDirectory.create(at: path, geometry: geometry)
        var device = RingDevice(try DataDirectory(at: path, geometry: geometry))
        try Log.format(&device, identity: owner, geometry: geometry, epoch: 1)
    }
    private func code(_ body: () throws(StorageError) -> Void) -> StorageError.Code? {
        do throws(StorageError) { try body() } catch { return error.code }
        return nil
    }

    @Test("a first start makes the directories above its own, and says what is in the way")
    func missingParents() throws {
        for path in ["a/b/c", "a/d//e/", "f"] {
            try format("\(directory.path)/\(path)")
            _ = try start("\(directory.path)/\(path)", shape)
        }
        mkdir("\(directory.path)/plain", 0o755)
        func mode(_ name: String) throws -> Int? {
            try FileManager.default.attributesOfItem(atPath: "\(directory.path)/\(name)")[.posixPermissions] as? Int
        }
        #expect(try mode("a/b/c") == 0o700 && mode("a/b") == mode("plain"))
        try Data().write(to: URL(fileURLWithPath: "\(directory.path)/file"))
        #expect(code { () throws(StorageError) in try format("\(directory.path)/file/a/b") } == .io)
        #expect(code { () throws(StorageError) in try format("") } == .unformatted)
    }

    @Test("whatever an interrupted first start has left, --format goes on with it, and a start without it refuses")
    func interrupted() throws {
        try format(path)
        let whole = try #require(FileManager.default.contents(atPath: "\(path)/superblock"))
        let superblock = URL(fileURLWithPath: "\(path)/superblock")
        let leftovers: [() throws -> Void] = [
            { try whole.prefix(4_096).write(to: superblock) },
            { try (whole.prefix(8_192) + Data(count: 8_192)).write(to: superblock) },
            { try Data(count: 16_384).write(to: superblock) },
            { try Data().write(to: superblock) },
            { try FileManager.default.removeItem(at: superblock) },
            { #expect(truncate("\(path)/log/00000000.segment", 4_096) == 0) },
            { try FileManager.default.removeItem(atPath: "\(path)/log/00000000.segment") },
            { try FileManager.default.removeItem(atPath: "\(path)/snapshot") },
            { try FileManager.default.removeItem(atPath: "\(path)/log") },
        ]
        for (i, leave) in leftovers.enumerated() {
            try leave()
            let copy = try directory.copy(path)
            #expect(code { () throws(StorageError) in _ = try start(copy, shape) } == .unformatted, "leftover \(i)")
            // The operator may have lowered the number meanwhile.
            let fewer = LogGeometry(segmentBytes: shape.segmentBytes, segments: i % 2 == 0 ? 4 : 6)
            try format(copy, fewer)
            #expect(try start(copy, fewer).content.isEmpty)
            #expect(code { () throws(StorageError) in try format(copy, fewer) } == .alreadyFormatted)
        }
    }

    @Test("a file system's own directory does not make a new one foreign, anything else does")
    func others() throws {
        try FileManager.default.createDirectory(atPath: "\(path)/lost+found", withIntermediateDirectories: true)
        try format(path)
        for name in ["notes", "cluster.json"] {
            let other = "\(directory.path)/\(name)-there"
            try FileManager.default.createDirectory(atPath: other, withIntermediateDirectories: true)
            try Data([1]).write(to: URL(fileURLWithPath: "\(other)/\(name)"))
            #expect(code { () throws(StorageError) in try format(other) } == .alreadyFormatted)
            #expect(try FileManager.default.contentsOfDirectory(atPath: other) == [name])
        }
    }

    @Test("a replica that has run and lost its superblock is neither started nor formatted")
    func lostSuperblock() throws {
        let disk = try formatted(shape)
        var log = try open(disk, geometry: shape)
        _ = log.append(promise(1))
        log.settle()
        try disk.write(to: path, shape)
        let superblock = URL(fileURLWithPath: "\(path)/superblock")
        for content in [nil, Data(), Data(count: 16_384)] {
            try? FileManager.default.removeItem(at: superblock)
            try content?.write(to: superblock)
            let before = picture(path)
            do throws(StorageError) {
                _ = try start(path, shape)
                Issue.record("started without a superblock")
            } catch {
                #expect(error.code == .tooFewSuperblocks && error.message.contains("log/00000000.segment"))
            }
            #expect(code { () throws(StorageError) in try format(path) } == .tooFewSuperblocks)
            let isUntouched = picture(path) == before
            #expect(isUntouched)
        }
    }

    @Test("a directory that may not be read is not called unformatted")
    func permission() throws {
        try format(path)
        for (mode, name) in [(0o000, ""), (0o000, "/superblock"), (0o400, "/log/00000001.segment")] {
            chmod(path + name, mode_t(mode))
            // This thread alone does without root's rights for a moment.
            chmod(directory.path, 0o755)
            setfsuid(65_534)
            do throws(StorageError) {
                _ = try DataDirectory(at: path, geometry: shape, patienceMilliseconds: 0)
                Issue.record("opened \(name) without the right to")
            } catch {
                #expect(error.code == .io && error.message.contains("Permission denied"), "\(name): \(error)")
                #expect(error.message.contains("run") && !error.message.contains("--format"))
            }
            setfsuid(getuid())
            chmod(path + name, name.isEmpty ? 0o700 : 0o600)
        }
        #expect(try start(path, shape).content.isEmpty)
    }

    @Test("a replica in memory: a first start that was interrupted is finished, too")
    func memory() throws {
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        for name in ["lock", "memory.new"] { try Data().write(to: URL(fileURLWithPath: "\(path)/\(name)")) }
        func open(format: Bool) throws(StorageError) {
            _ = try MemoryDirectory(
                at: path, identity: owner, epoch: 1, new: format ? .unnamed : nil, patienceMilliseconds: 1)
        }
        #expect(code { () throws(StorageError) in try open(format: false) } == .unformatted)
        try open(format: true)
        #expect(code { () throws(StorageError) in try open(format: true) } == .alreadyFormatted)
        try open(format: false)
        // Its files are no log's.
        #expect(code { () throws(StorageError) in _ = try start(path, shape) } == .unformatted)
    }
}

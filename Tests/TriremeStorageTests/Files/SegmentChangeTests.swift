// Another number of segments (`log.segments`) for a log that is there: whatever interrupts it, the log is found whole.
import Foundation
import ScriptedStorage
import Testing
import TriremeCore
import TriremeStorage

private func shape(_ segments: Int) -> LogGeometry {
    LogGeometry(segmentBytes: 16 * Limits.pageBytes, segments: segments)
}

@Suite("log.segments changes")
struct SegmentChangeTests {
    let directory = TemporaryDirectory()

    /// A log that has gone round, in files, and what a start finds in it.
    private func worn(
        _ segments: Int, _ seed: UInt64, laps: UInt64 = 2, isTrimmed: Bool = false
    ) throws -> (path: String, found: FoundDirectory) {
        var random = CoreRandom(seed: seed)
        let disk = try formatted(shape(segments))
        try wear(disk, shape(segments), bytes: shape(segments).totalBytes * laps, &random)
        if isTrimmed { try trim(disk, shape(segments)) }
        let path = "\(directory.path)/replica-\(seed)"
        try disk.write(to: path, shape(segments))
        let found = try start(try directory.copy(path), shape(segments))
        try #require(found.loss == nil && found.content.count > 2 && found.wrongPayloads == 0)
        return (path, found)
    }

    @Test("raised, the log holds what it held, goes round with all files, and no older number fits any more")
    func raised() throws {
        let (path, before) = try worn(4, 1)
        var told: [String] = []
        let found = try start(path, shape(9), tell: { told.append($0) })
        #expect(found == before)
        #expect(told.count == 1 && told[0].contains("9 segments") && told[0].contains("4"))
        #expect(
            try FileManager.default.contentsOfDirectory(atPath: path).sorted() == [
                "lock", "log", "snapshot", "superblock",
            ])
        var random = CoreRandom(seed: 5)
        let disk = try #require(ScriptedDisk(directory: path, shape(9)))
        try wear(disk, shape(9), bytes: shape(9).totalBytes * 2, &random)
        for i in 0..<9 { #expect(disk.files[.segment(i)]!.contains { $0 != 0 }, "file \(i) was never used") }
    }

    @Test(
        "wherever it is interrupted, the next start finishes it or takes it back", arguments: [(4, 7), (8, 5), (6, 5)])
    func crashes(from: Int, to: Int) throws {
        let (path, before) = try worn(from, UInt64(from * 100 + to), laps: 1, isTrimmed: to < from)
        var pictures: [String] = []
        let oldCopies = try Data(contentsOf: URL(fileURLWithPath: "\(path)/superblock"))
        #expect(try start(path, shape(to), afterStep: { pictures.append(try! directory.copy(path)) }) == before)
        #expect(pictures.count > to)
        // An update of the superblock that was cut off, too: some copies of the new number, at the moment when no log has its name.
        let newCopies = try Data(contentsOf: URL(fileURLWithPath: "\(pictures[to + 2])/superblock"))
        #expect(newCopies != oldCopies)
        for count in 1...3 {
            let torn = try directory.copy(pictures[to + 1])
            let mixed = newCopies.prefix(count * 4_096) + oldCopies.dropFirst(count * 4_096)
            try mixed.write(to: URL(fileURLWithPath: "\(torn)/superblock"))
            pictures.append(torn)
        }
        for (i, picture) in pictures.enumerated() {
            // A program that knows nothing of such changes finds the right log or refuses.
            for segments in [from, to] {
                guard let disk = ScriptedDisk(directory: picture, shape(segments)) else { continue }
                let (content, refusal) = TriremeStorageTests.found(disk, geometry: shape(segments))
                #expect(
                    refusal?.code == .settings || refusal == nil && content == before.content,
                    "step \(i), \(segments)")
            }
            let back = try directory.copy(picture)
            #expect(try start(picture, shape(to)) == before, "step \(i), on to \(to)")
            do throws(StorageError) {
                let found = try start(back, shape(from))
                #expect(found == before, "step \(i), back to \(from)")
            } catch {
                #expect(error.message.contains("least that works now"), "step \(i): \(error)")
                let found = try start(back, shape(to))
                #expect(found == before)
            }
        }
    }

    @Test("one change after another, with laps between them", arguments: 0..<6)
    func randomChanges(seed: UInt64) throws {
        var random = CoreRandom(seed: seed &* 31 + 3)
        var segments = 4 + Int(random.below(4))
        let path = "\(directory.path)/replica"
        var disk = try formatted(shape(segments))
        var changes = 0
        for _ in 0..<6 {
            try wear(disk, shape(segments), bytes: random.below(2 * shape(segments).totalBytes), &random)
            try disk.write(to: path, shape(segments))
            let before = try start(path, shape(segments))
            let next = 4 + Int(random.below(9))
            do throws(StorageError) {
                let found = try start(path, shape(next))
                #expect(found == before, "from \(segments) to \(next)")
                changes += next == segments ? 0 : 1
                segments = next
            } catch {
                #expect(next < segments && error.code == .settings, "from \(segments) to \(next): \(error)")
                // What it names is what works.
                let words = error.message.components(separatedBy: ": ").last?.split(separator: " ")
                let least = try #require(words?.first.flatMap { Int($0) })
                #expect(least > next && least <= segments)
                let found = try start(path, shape(least))
                #expect(found == before, "from \(segments) to \(least)")
                segments = least
            }
            disk = try #require(ScriptedDisk(directory: path, shape(segments)))
        }
        #expect(changes > 0)
    }

    @Test("what is refused leaves every byte as it was")
    func refusals() throws {
        let (path, _) = try worn(8, 3)
        let before = picture(path)
        func refused(_ geometry: LogGeometry, _ owner: LogOwner? = nil) -> StorageError? {
            defer {
                let isUntouched = picture(path).filter { $0.key != "lock" } == before
                #expect(isUntouched)
            }
            do throws(StorageError) {
                _ = try start(path, geometry, owner: owner)
                return nil
            } catch { return error }
        }
        let size = refused(LogGeometry(segmentBytes: 32 * Limits.pageBytes, segments: 8))
        #expect(size?.code == .settings && size?.message.contains("log.segmentMebibytes") == true)
        // Another one's log, though its number would fit.
        let stranger = LogIdentity(clusterLow: 1, clusterHigh: 2, replica: ReplicaID(1), group: 3)
        #expect(refused(shape(9), LogOwner(identity: stranger))?.code == .foreign)
        let few = refused(shape(2))
        #expect(few?.code == .settings && few?.message.contains("least that works now") == true)
    }

    @Test("more segments than the disk has room for are refused before anything is touched")
    func noRoom() throws {
        // Files of a gigabyte that are holes: nothing reads them before the refusal.
        let large = LogGeometry(segmentBytes: 1 << 30, segments: 2)
        let path = "\(directory.path)/large"
        try formatted(shape(4)).write(to: path, shape(4))
        var superblock = Superblock(identity: owner, geometry: large, generation: Generation(epoch: 1, counter: 1))
        superblock.sequence = 2
        var page = [UInt8](repeating: 0, count: 4_096)
        page.withUnsafeMutableBytes { superblock.encode(to: $0.baseAddress!) }
        try Data(page + page + page + page).write(to: URL(fileURLWithPath: "\(path)/superblock"))
        for i in 0..<2 {
            #expect(truncate("\(path)/log/\(DataDirectory.segmentName(i))", off_t(large.segmentBytes)) == 0)
        }
        let names = try FileManager.default.subpathsOfDirectory(atPath: path).sorted()
        do throws(StorageError) {
            _ = try start(path, LogGeometry(segmentBytes: large.segmentBytes, segments: 1 << 19))
            Issue.record("found room for half a million gigabytes")
        } catch {
            #expect(error.code == .full && error.message.contains("log.segments was raised from 2 to 524288"))
        }
        #expect(try FileManager.default.subpathsOfDirectory(atPath: path).sorted() == (names + ["lock"]).sorted())
    }
}

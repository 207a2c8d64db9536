// Files that are missing or cut off: a start makes them anew, knows what that may have cost, and `trireme log verify` says the same before.
import Foundation
import Testing
import TriremeCore
import TriremeStorage

private let shape = LogGeometry(segmentBytes: 16 * Limits.pageBytes, segments: 5)

@Suite("missing and damaged files")
struct MissingFileTests {
    let directory = TemporaryDirectory()

    private func worn(_ seed: UInt64, laps: UInt64 = 1) throws -> String {
        var random = CoreRandom(seed: seed)
        let disk = try formatted(shape)
        try wear(disk, shape, bytes: shape.totalBytes * laps + random.below(shape.totalBytes), &random)
        let path = "\(directory.path)/replica-\(seed)"
        try disk.write(to: path, shape)
        return path
    }
    private enum Verdict: Equatable {
        case refuses
        case starts(endOffset: UInt64, records: UInt64, loss: String?, isForgetful: Bool, hasSnapshot: Bool)
    }
    private func verify(_ path: String) throws(StorageError) -> LogVerification {
        var inspection = try LogInspection.open(directory: path)
        return try inspection.verifyDirectory(isInUse: inspection.device.isInUse)
    }
    private func foretold(_ path: String) -> (verdict: Verdict, isWhole: Bool) {
        guard let result = try? verify(path), case .starts(let start) = result.verdict else { return (.refuses, false) }
        return (
            .starts(
                endOffset: start.endOffset, records: start.records, loss: start.loss?.text,
                isForgetful: start.isForgetful || start.loss != nil, hasSnapshot: start.unreadableSnapshot == nil),
            result.isWhole
        )
    }
    private func done(_ path: String) -> Verdict {
        guard let found = try? start(path, shape) else { return .refuses }
        return .starts(
            endOffset: found.endOffset, records: found.records, loss: found.loss, isForgetful: found.isForgetful,
            hasSnapshot: found.unreadableSnapshot == nil)
    }

    @Test("a snapshot file is made anew; without the named one the state comes from another member")
    func snapshots() throws {
        let path = try worn(1)
        let named = try #require(try verify(path).statistics.total.records > 0 ? namedSnapshot(path) : nil)
        for i in 0...1 {
            let copy = try directory.copy(path)
            try FileManager.default.removeItem(atPath: "\(copy)/snapshot/\(i)")
            var told: [String] = []
            #expect(foretold(copy).isWhole == (i != named))
            let found = try start(copy, shape, tell: { told.append($0) })
            #expect((found.unreadableSnapshot != nil) == (i == named) && found.loss == nil)
            #expect(told.count == 1 && told[0].contains("snapshot/\(i)"))
        }
    }
    private func namedSnapshot(_ path: String) throws -> Int? {
        try LogInspection.open(directory: path).superblock.snapshot?.file
    }

    @Test("a segment that the log had come into is a loss, also at its end where nothing vouches; another one is none")
    func segments() throws {
        let path = try worn(2)
        let superblock = try LogInspection.open(directory: path).superblock
        let whole = try start(try directory.copy(path), shape)
        for i in 0..<shape.segments {
            for bytes in [nil, 0, 5_000] as [off_t?] {
                let loss = try #require(SegmentLoss(i, size: bytes.map { UInt64($0) }, shape))
                // Where the log ends just before what is lost, nobody knows whether it went on there.
                let isNeeded = loss.range(superblock).lowerBound <= whole.endOffset
                let copy = try directory.copy(path)
                let name = "\(copy)/\(loss.name)"
                if let bytes { #expect(truncate(name, bytes) == 0) } else { #expect(unlink(name) == 0) }
                var told: [String] = []
                var pictures: [String] = []
                let found = try start(
                    copy, shape, tell: { told.append($0) }, afterStep: { pictures.append(try! directory.copy(copy)) })
                #expect((found.loss != nil) == isNeeded, "segment \(i), \(bytes ?? -1) bytes left")
                #expect(told.count == 1 && told[0].contains(loss.name))
                #expect(told[0].contains(isNeeded ? "had records there" : "nothing there that it needs"))
                // Interrupted between two steps, the next start comes to the same end.
                for picture in pictures { #expect(try start(picture, shape) == found) }
            }
        }
    }

    @Test("a log of which nothing is there is not replaced by zeros: its disk may not be mounted")
    func nothing() throws {
        let path = try worn(3)
        try FileManager.default.removeItem(atPath: "\(path)/log")
        let before = picture(path)
        do throws(StorageError) {
            _ = try start(path, shape)
            Issue.record("started without a log")
        } catch { #expect(error.message.contains("mount it") && error.message.contains("touch")) }
        #expect(foretold(path).verdict == .refuses)
        let isUntouched = picture(path).filter { $0.key != "lock" } == before
        #expect(isUntouched)
        // The way on that the sentence names.
        try FileManager.default.createDirectory(atPath: "\(path)/log", withIntermediateDirectories: true)
        try Data().write(to: URL(fileURLWithPath: "\(path)/log/00000000.segment"))
        #expect(try start(path, shape).isForgetful)
    }

    /// What a disk, a file system or a hand does to one file.
    private func damage(_ path: String, _ random: inout CoreRandom) throws -> String {
        let names =
            ["superblock", "snapshot/0", "snapshot/1"]
            + (0..<shape.segments).map { "log/\(DataDirectory.segmentName($0))" }
        let name = names[Int(random.below(UInt64(names.count)))]
        let file = URL(fileURLWithPath: "\(path)/\(name)")
        guard var bytes = try? Data(contentsOf: file) else { return "\(name): gone already" }
        let at = Int(random.below(UInt64(max(1, bytes.count))))
        switch random.below(10) {
        case 0:
            try FileManager.default.removeItem(at: file)
            return "\(name) removed"
        case 1, 2:
            try bytes.prefix(at).write(to: file)
            return "\(name) cut off at \(at)"
        case 3, 4, 5:
            let end = min(bytes.count, at / 4_096 * 4_096 + 4_096 * Int(1 + random.below(20)))
            bytes.replaceSubrange(
                min(at / 4_096 * 4_096, end)..<end, with: Data(count: end - min(at / 4_096 * 4_096, end)))
            try bytes.write(to: file)
            return "\(name): zeros from \(at / 4_096 * 4_096) to \(end)"
        default:
            guard !bytes.isEmpty else { return "\(name): nothing" }
            // Most bytes that matter lie at the beginning of a page.
            let place =
                random.below(2) == 0
                ? at : at / 4_096 * 4_096 + Int(random.below(128)) % max(1, bytes.count - at / 4_096 * 4_096)
            bytes[place] ^= UInt8(1 + random.below(255))
            try bytes.write(to: file)
            return "\(name): a byte at \(place)"
        }
    }

    @Test("whatever is damaged, `trireme log verify` foretells what a start does", arguments: 0..<8)
    func agreement(seed: UInt64) throws {
        var random = CoreRandom(seed: seed &* 977 + 5)
        let path = try worn(100 + seed)
        var refused = 0
        for _ in 0..<12 {
            let copy = try directory.copy(path)
            var what: [String] = []
            for _ in 0...random.below(3) { what.append(try damage(copy, &random)) }
            let before = picture(copy)
            let (foretold, isWhole) = foretold(copy)
            let isUntouched = picture(copy) == before
            #expect(isUntouched, "an inspection writes nothing")
            let found = done(copy)
            #expect(foretold == found, "seed \(seed): \(what)")
            if found == .refuses { refused += 1 }
            if isWhole, case .starts(_, _, let loss, _, let hasSnapshot) = found { #expect(loss == nil && hasSnapshot) }
            try FileManager.default.removeItem(atPath: copy)
        }
        #expect(refused < 12)
    }
}

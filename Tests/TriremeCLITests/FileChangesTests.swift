// When `serve` reads its keys, users and certificates again without a signal.
import Foundation
import Testing
import TriremeCommands

final class FileChangesTests {
    private let folder = NSTemporaryDirectory() + "trireme-changes-\(UUID())"
    private var now = ContinuousClock.now
    private var key: String { folder + "/key" }
    private var certificate: String { folder + "/certificate" }

    init() throws { try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: false) }
    deinit { try? FileManager.default.removeItem(atPath: folder) }

    private func write(_ text: String, to path: String) throws {
        try text.write(toFile: path, atomically: true, encoding: .utf8)
    }
    private func look(_ changes: inout FileChanges) -> [String] {
        now += FileChanges.interval
        return changes.take(now: now)
    }

    @Test func twoFilesThatChangeInTurnAreReportedTogetherAndOnce() throws {
        for path in [key, certificate] { try write("old", to: path) }
        var changes = FileChanges([key, certificate], now: now)
        #expect(look(&changes).isEmpty)
        try write("new", to: key)
        #expect(look(&changes).isEmpty)
        try write("new", to: certificate)
        #expect(look(&changes).isEmpty)
        #expect(changes.take(now: now).isEmpty, "a look that comes early gives the writer no time")
        #expect(look(&changes) == [key, certificate])
        #expect(look(&changes).isEmpty)
    }

    /// Kubernetes renews a secret in this way.
    @Test func aLinkThatPointsElsewhereIsAChange() throws {
        for name in ["first", "second"] { try write("same size", to: "\(folder)/\(name)") }
        try FileManager.default.createSymbolicLink(atPath: key, withDestinationPath: "first")
        var changes = FileChanges([key], now: now)
        try FileManager.default.removeItem(atPath: key)
        try FileManager.default.createSymbolicLink(atPath: key, withDestinationPath: "second")
        #expect(look(&changes) + look(&changes) == [key])
    }

    @Test func aSignalHasReadTheChangeAlready() throws {
        try write("old", to: key)
        var changes = FileChanges([key], now: now)
        try write("newer", to: key)
        changes.skip()
        #expect((look(&changes) + look(&changes)).isEmpty)
    }
}

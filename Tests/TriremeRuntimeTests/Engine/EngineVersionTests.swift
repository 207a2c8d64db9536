// PROTOCOL §10: what an engine does where the cluster has gone on to versions that its program does not know.
import ScriptedStorage
import Testing
import TriremeCore
import TriremeRuntime
import TriremeStorage

@Suite struct EngineVersionTests {
    private let alone = EngineAloneTests()
    private static let members = 3

    /// Notes which version it is told to use.
    private final class Versioned: Nothing {
        var used: [UInt16] = []
        override func use(version: UInt16) { used.append(version) }
    }

    /// A log in which a configuration is decided in slot 1, or that notes it as in force.
    private func disk(_ items: [LogItem]) throws -> ScriptedDisk {
        let disk = ScriptedDisk(geometry: EngineAloneTests.geometry)
        var device = ScriptedDevice(disk)
        let identity = EngineAloneTests.identity
        let geometry = EngineAloneTests.geometry
        try Log<ScriptedDevice>.format(&device, identity: identity, geometry: geometry, epoch: 1)
        var log = try Log<ScriptedDevice>.open(device, identity: identity, geometry: geometry, members: Self.members) {
            _ in
        }
        for item in items { _ = log.append(item) }
        log.pump()
        disk.completeAll()
        while log.next() != nil {}
        return disk.afterCrash()
    }
    private func settings(_ knows: Versions) throws -> EngineSettings {
        var settings = try alone.settings()
        settings.core.knows = knows
        return settings
    }

    // ◆ It says which version is missing, and leaves the disk as it is.
    @Test(arguments: [
        (
            Versions(level: 20, machine: 4),
            "the cluster executes version 4 of the state machine, and this binary knows version 3"
        ),
        (Versions(level: 21, machine: 1), "the cluster version (level) is 21, and this binary knows version 20"),
    ])
    func itRefusesVersionsThatItDoesNotKnow(versions: Versions, sentence: String) throws {
        let decided: [LogItem] = [.decidedEntry(slot: 1, entry: Entry(versions)), .decided(first: 1, last: 1)]
        for items in [decided, [.versions(versions)]] {
            let disk = try disk(items)
            let before = disk.files
            let settings = try settings(Versions(level: 20, machine: 3))
            let error = #expect(throws: StorageError.self) {
                _ = try alone.start(disk, Scripted(), alone.pool(settings), settings)
            }
            #expect(error?.message == sentence + ": start the newer release here")
            #expect(disk.files == before)
        }
    }

    // ◆ What comes after a configuration is executed as it says.
    @Test func itFollowsAConfiguration() throws {
        let versions = Versions(level: 20, machine: 3)
        let disk = try disk([.decidedEntry(slot: 1, entry: Entry(versions)), .decided(first: 1, last: 1)])
        let settings = try settings(versions)
        let service = Versioned()
        let engine = try alone.start(disk, Scripted(), alone.pool(settings), settings, service: service)
        #expect(service.used == [3] && engine.failure == nil)
    }

    // ◆ Its batch could get a slot that executes under older rules.
    @Test func itSealsNothingBeforeTheOrderHasTheBaseLevel() throws {
        let (settings, script) = (try alone.settings(), Scripted())
        var engine = try alone.start(try disk([]), script, alone.pool(settings), settings, hasBaseLevel: false)
        let early = engine.maySeal
        let body = alone.message {
            EntriesHeader(first: 1, count: 1).encode(into: &$0)
            $0.put(Entry(.base), members: Self.members)
        }
        script.arrivals.append { _ in .control(.entries, from: ReplicaID(1), body: body) }
        _ = engine.turn(now: 3, wallClock: 1)
        let late = engine.maySeal
        #expect(!early && late)
    }

    // ◆ One that learns of it while it runs ends before it executes anything in another way than the others.
    @Test func itEndsBeforeItActsOtherwise() throws {
        let settings = try settings(Versions(level: 20, machine: 1))
        let script = Scripted()
        var engine = try alone.start(try disk([]), script, alone.pool(settings), settings)
        let body = alone.message {
            EntriesHeader(first: 1, count: 1).encode(into: &$0)
            $0.put(Entry(Versions(level: 20, machine: 2)), members: Self.members)
        }
        script.arrivals.append { _ in .control(.entries, from: ReplicaID(1), body: body) }
        _ = engine.turn(now: 3, wallClock: 1)
        #expect(engine.failure?.description.contains("version 2 of the state machine") == true)
    }
}

// Where a run keeps its replicas' files.
import Foundation
import Testing
import TriremeBench
import TriremeStorage
import TriremeTerminal

@Suite(.enabled(if: FileSystem.inMemory(beneath: "/dev/shm") != nil, "/dev/shm does not lie in memory here"))
struct WorkspaceTests {
    private let memory = "/dev/shm"
    private let disk = "/var/tmp"

    @Test func aDurableRunPassesOverWhatLiesInMemory() throws {
        let durable = try BenchWorkspace(parent: nil, isDurable: true, usualPlaces: [memory, disk])
        defer { durable.remove() }
        #expect(durable.directory.hasPrefix(disk))
        #expect(durable.detour == "/dev/shm is in memory")
        let other = try BenchWorkspace(parent: nil, isDurable: false, usualPlaces: [memory, disk])
        defer { other.remove() }
        #expect(other.directory.hasPrefix(memory))
        #expect(other.detour == nil)
    }

    @Test func aPlaceThatTheUserNamedIsRefusedInstead() throws {
        let error = #expect(throws: CLIError.self) { try BenchWorkspace(parent: memory + "/new", isDurable: true) }
        #expect(error?.description.contains("/dev/shm/new is in memory (tmpfs)") == true)
        #expect(!FileManager.default.fileExists(atPath: memory + "/new"))
        #expect(throws: CLIError.self) { try BenchWorkspace(parent: nil, isDurable: true, usualPlaces: [memory]) }
    }
}

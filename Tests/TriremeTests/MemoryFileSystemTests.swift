// A data directory in memory: refused where acknowledged means on a disk, unless the operator insists.
import Foundation
import Testing
import Trireme
import TriremeStorage

@Suite(
    .serialized, .enabled(if: FileSystem.inMemory(beneath: "/dev/shm") != nil, "/dev/shm does not lie in memory here"))
struct MemoryFileSystemTests {
    private let directory = "/dev/shm/trireme-test-\(UUID().uuidString)"

    /// Starts a replica that is alone, and asks it something.
    private func use(_ durability: Configuration.Durability, allow: Bool = false) async throws {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        var configuration = TestCluster(members: 1, durability: durability, port: TestPorts.memory).configuration
        configuration.allowMemoryFileSystem = allow
        let replica = try await Replica(
            configuration, id: 0, dataDirectory: directory, format: true, stateMachine: Ledger())
        defer { replica.stop() }
        #expect(try await replica.submit([UInt8](repeating: 0, count: 16)).count == 8)
    }

    @Test func aDurableReplicaRefusesItAndLeavesNothing() async throws {
        let error = try #require(await #expect(throws: TriremeError.self) { try await use(.disk) })
        #expect(error.code == .dataDirectory)
        for word in [directory, "tmpfs", "durability", "allowMemoryFileSystem"] {
            #expect(error.message.contains(word))
        }
        #expect(!FileManager.default.fileExists(atPath: directory))
    }
    @Test func theOperatorMayInsist() async throws { try await use(.disk, allow: true) }
    @Test func aReplicaWithoutADiskMayRunThere() async throws { try await use(.memory) }
}

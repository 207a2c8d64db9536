// Starts that are refused: a service branches on the error's code.
import Foundation
import Testing
import Trireme

@Suite(.serialized) struct RefusedStartTests {
    private func code(_ start: () async throws -> Void) async -> TriremeError.Code? {
        do { try await start() } catch { return (error as? TriremeError)?.code }
        return nil
    }

    @Test func aServiceBranchesOnTheCode() async throws {
        let cluster = TestCluster()
        #expect(await code { try await cluster.start(0) } == .dataDirectory)
        try await cluster.start(0, format: true)
        let directory = "\(cluster.directory)/0"
        func open(_ configuration: Configuration) async throws {
            _ = try await Replica(configuration, id: 0, dataDirectory: directory, stateMachine: Ledger())
        }
        // Its ports are taken as well as its directory.
        #expect(await code { try await open(cluster.configuration) } == .locked)
        let elsewhere = await code {
            _ = try await Replica(
                cluster.configuration, id: 0, dataDirectory: directory + "-other", format: true, stateMachine: Ledger())
        }
        #expect(elsewhere == .network)
        var beside = cluster.configuration
        beside.group.port += 10
        #expect(await code { try await open(beside) } == .locked)
        cluster.stop(0)
        let rejoining = await code {
            _ = try await Replica(
                cluster.configuration, id: 0, dataDirectory: directory, joins: true, stateMachine: Ledger())
        }
        #expect(rejoining == .dataDirectory)
        var foreign = cluster.configuration
        foreign.clusterID = .random()
        #expect(await code { try await open(foreign) } == .wrongCluster)
        let file = try #require(FileHandle(forUpdatingAtPath: directory + "/superblock"))
        try file.write(contentsOf: Data(repeating: 0xA5, count: 16_384))
        try file.close()
        #expect(await code { try await open(cluster.configuration) } == .damagedLog)
    }
}

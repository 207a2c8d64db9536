// The socket through which the operator's commands reach an embedded replica. Tests/EndToEnd/operable.sh runs the commands.
import Foundation
import Testing
import Trireme
import TriremeControl

@Suite(.serialized, .timeLimit(.minutes(5))) struct OperableTests {
    private func started(isOperable: Bool = true) async throws -> (cluster: TestCluster, directory: String) {
        let cluster = TestCluster(members: 1)
        cluster.configuration.isOperable = isOperable
        try await cluster.start(0, format: true)
        return (cluster, cluster.directory + "/0")
    }
    private func file(at directory: String) async -> String? {
        await awayFromTasks { try? ControlSocket.ask("file", in: directory) }
    }

    @Test func aReplicaHasNoSocketUnlessItIsOperable() async throws {
        let (cluster, directory) = try await started(isOperable: false)
        #expect(!FileManager.default.fileExists(atPath: directory + "/control"))
        extendLifetime(cluster)
    }

    @Test func theSettingIsInTheFileThatTheReplicaGives() async throws {
        let (cluster, directory) = try await started()
        let text = try #require(await file(at: directory))
        #expect(try ClusterFile.parse(text.utf8).isOperable)
        extendLifetime(cluster)
    }

    @Test func theSocketDoesNotKeepItsReplicaAlive() async throws {
        let (cluster, directory) = try await started()
        weak let host = cluster.replicas[0]?.host
        #expect(await file(at: directory) != nil)
        cluster.replicas[0] = nil
        while host != nil || FileManager.default.fileExists(atPath: directory + "/control") {
            try await Task.sleep(for: .milliseconds(10))
        }
        try await cluster.start(0)
        #expect(await file(at: directory) != nil)
    }

    @Test func aSocketThatEndsLateLeavesItsSuccessorsFile() async throws {
        let (cluster, directory) = try await started()
        var former = cluster.replicas[0]?.host.operatorAccess.control
        cluster.stop(0)
        try await cluster.start(0)
        weak let ended = former
        former = nil
        try await eventually { ended == nil }
        #expect(await file(at: directory) != nil)
    }
}

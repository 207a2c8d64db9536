// Replicas that are shards of one process: they rest, stay small, and many fit.
import Foundation
import Testing
import Trireme
import TriremeReports
import TriremeRuntime

@Suite(.serialized, .timeLimit(.minutes(5))) struct ShardReplicaTests {
    private let deposit: [UInt8] = withUnsafeBytes(of: (UInt64(7), Int64(1))) { Array($0) }

    private func share(_ shard: Int, of shards: Int) -> HostShare {
        var share = HostShare(shard: shard)
        (share.shardsOnHost, share.shardsOnLink, share.shardsOnDisk) = (shards, shards, shards)
        return share
    }
    private func counter(_ name: String, in directory: String) throws -> UInt64 {
        try #require(CountersReader(path: directory + "/counters").entries.first { $0.name == name }).value
    }
    /// Returns when a replica has sent at most five statuses in half a second. It sends a hundred unless it rests.
    private func awaitRest(in directory: String) async throws {
        try await eventually {
            let before = try counter("statusesSent", in: directory)
            try await Task.sleep(for: .milliseconds(500))
            return try counter("statusesSent", in: directory) <= before + 5
        }
    }

    @Test func aShardAtRestTakesCommandsAndRequestsAndOutlivesItsSequencer() async throws {
        let cluster = TestCluster()
        cluster.configuration.share = share(0, of: 2)
        for id in 0..<3 { try await cluster.start(id, format: true) }
        let first = try #require(cluster.replicas[0])
        _ = try await first.submit(deposit)
        try await awaitRest(in: cluster.directory + "/0")
        let request = first.host.askForSnapshot()
        try await eventually { first.host.board.report.snapshotRequest >= request }
        try await awaitRest(in: cluster.directory + "/0")
        let sequencer = try #require(first.host.board.report.sequencer)
        let other = try #require(cluster.replicas[(sequencer + 1) % 3])
        cluster.stop(sequencer)
        #expect(try await !other.isOkToStop((sequencer + 2) % 3))
        #expect(try await other.submit(deposit).first == 2)
        try await awaitRest(in: cluster.directory + "/\((sequencer + 1) % 3)")
    }

    @Test func sixtyFourShardsRunInOneProcess() async throws {
        // A member alone uses three of its cluster's twenty ports.
        let clusters = (0..<11).map { _ in TestCluster(members: 1, durability: .memory) }
        var shards: [Replica] = []
        defer { for shard in shards { shard.stop() } }
        for number in 0..<64 {
            let cluster = clusters[number / 6]
            var configuration = cluster.configuration
            configuration.group.port += UInt16(number % 6 * 3)
            configuration.share = share(900 + number, of: 64)
            // The bound below leaves out the buffers of a real network.
            configuration.mtu = nil
            try FileManager.default.createDirectory(atPath: cluster.directory, withIntermediateDirectories: true)
            shards.append(
                try await Replica(
                    configuration, id: 0, dataDirectory: "\(cluster.directory)/\(number)", format: true,
                    stateMachine: Ledger()))
        }
        for shard in shards { #expect(try await shard.submit(deposit).first == 1) }
        let names = try FileManager.default.contentsOfDirectory(atPath: "/proc/self/task").compactMap {
            try? String(contentsOfFile: "/proc/self/task/\($0)/comm", encoding: .utf8)
        }
        #expect(Set(names).isSuperset(of: (900..<964).flatMap { ["shard\($0)\n", "shard\($0)-log\n"] }))
        // Alone it would retain 64 MiB.
        #expect(try counter("configuredBytes", in: clusters[0].directory + "/0") < 32 << 20)
        extendLifetime(clusters)
    }
}

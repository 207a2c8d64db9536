// Hosts that start with `format` in empty directories found no shard whose data exist somewhere (PROTOCOL §22).
import Foundation
import Testing
import TriremeShards
import TriremeStorage

extension ShardHostTests {
    @Suite struct Foundings {
        private func isJoining(_ host: ShardHost, shard: Int) -> Bool {
            host.replicas[shard]?.host.board.report.readiness == .joining
        }
        /// A host that has just stopped may still rename a small file there.
        private func erase(_ path: String) async throws {
            try await eventually { (try? FileManager.default.removeItem(atPath: path)) != nil }
        }

        @Test func aShardWhoseMembersAreAllEmptiedIsNotFoundedAgain() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]], durability: .disk)
            _ = try await cluster.found(TransactionExamples.Bank())
            for id in 0..<2 { cluster.running.removeValue(forKey: id)?.stop() }
            try FileManager.default.moveItem(atPath: cluster.directory + "/0", toPath: cluster.directory + "/volume")

            // Nobody who knows is up. An only founder would listen for 60 ms.
            var emptied = try await cluster.start(0, format: true, service: TransactionExamples.Bank()).raw
            try await Task.sleep(for: .milliseconds(300))
            #expect(emptied.replicas[0]?.host.isFounding == true)
            _ = try await cluster.start(1, service: TransactionExamples.Bank())
            try await eventually { isJoining(emptied, shard: 0) }
            try await eventually { FileManager.default.fileExists(atPath: cluster.directory + "/0/lost-shards") }
            emptied = try await cluster.start(0, format: true, service: TransactionExamples.Bank()).raw
            try await eventually { isJoining(emptied, shard: 0) }

            cluster.running.removeValue(forKey: 0)?.stop()
            try await erase(cluster.directory + "/0")
            try FileManager.default.moveItem(atPath: cluster.directory + "/volume", toPath: cluster.directory + "/0")
            let mounted = try await cluster.start(0, format: true, service: TransactionExamples.Bank()).raw
            try await eventually { mounted.replicas[0]?.host.board.report.readiness == .ready }
        }

        @Test func aHostWhoseVolumeReturnsIsAKeeperAgain() async throws {
            let cluster = try Hosts(3, shards: [[0, 1, 2]], durability: .disk)
            _ = try await cluster.found(TransactionExamples.Bank())
            let (path, volume) = (cluster.directory + "/2", cluster.directory + "/volume")
            func isKeeper() throws -> Bool {
                let copies = try [0, 2].map {
                    try DirectoryFile(in: "\(cluster.directory)/\($0)", of: cluster.configuration.clusterID).read()
                }
                return copies[0]?.directory?.records.keepers.contains { $0.number == copies[1]?.incarnation } == true
            }
            for isMounted in [false, true] {
                try await eventually { try isKeeper() }
                cluster.running.removeValue(forKey: 2)?.stop()
                if isMounted { try FileManager.default.removeItem(atPath: path) }
                try FileManager.default.moveItem(atPath: isMounted ? volume : path, toPath: isMounted ? path : volume)
                _ = try await cluster.start(2, format: true, service: TransactionExamples.Bank())
            }
            try await eventually { try isKeeper() }
        }

        @Test func aRestoredClusterIsNotFoundedEmpty() async throws {
            let cluster = try Hosts(1, shards: [[0], [0]], durability: .disk)
            cluster.configuration.clusterID = try #require(ClusterID(LogIdentity.drawCluster(backupChecksum: 7)))
            let host = try await cluster.start(0, format: true)
            try await eventually { isJoining(host, shard: 0) && isJoining(host, shard: 1) }
        }
    }
}

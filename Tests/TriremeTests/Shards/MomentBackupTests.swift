// An embedded host backs up all shards and the registers at one moment. Tests/EndToEnd/moments.sh has the command.
import Foundation
import Testing
import TriremeShards

extension ShardHostTests {
    @Suite struct Moments {
        private typealias Bank = TransactionExamples.Bank
        private let long = Duration.seconds(60)

        /// One writer at another host counts in shard 0, in a register and in shard 1, in turn. A second one keeps a register busy.
        @Test(arguments: [Configuration.Durability.disk, .memory])
        func aBackupHasTheCauseOfEachWrite(durability: Configuration.Durability) async throws {
            let old = try Hosts(2, shards: [[0, 1], [0, 1]], durability: durability)
            var hosts: [ServiceHost<Bank>] = []
            for id in 0..<2 { hosts.append(try await old.start(id, format: true, service: Bank())) }
            let (writer, long) = (hosts[1], long)
            let accounts = (0..<2).map { shard in
                (0...).first { account in
                    writer.raw.map.shards[shard].ranges.contains { $0.contains(ShardKey(account).range) }
                } ?? 0
            }
            let counting = Task {
                while true {
                    let count = try await writer.submit(.init(account: accounts[0], amount: 1), timeout: long)
                    try await writer.registers.update("count", timeout: long) { _ in .set(Array("\(count)".utf8)) }
                    try await writer.submit(.init(account: accounts[1], amount: 1), timeout: long)
                }
            }
            try await eventually { try await writer.query(accounts[1], timeout: long) > 0 }
            let renewing = Task {
                while true { try await writer.registers.update("lease", timeout: long) { _ in .set([]) } }
            }
            let sets = (0..<3).map { "\(old.directory)/set-\($0)" }
            for set in sets { try await hosts[0].backup(to: set) }
            #expect(await thrown { try await hosts[0].backup(to: sets[0]) }?.message.contains("exists") == true)
            let reached = try await writer.query(accounts[1], timeout: long)
            try await eventually { try await writer.query(accounts[1], timeout: long) > reached }
            counting.cancel()
            renewing.cancel()
            for host in hosts { host.stop() }

            for set in sets {
                let new = try Hosts(1, shards: [[0], [0]], durability: .disk)
                try new.restore(0, from: set)
                let restored = try await new.start(0, service: Bank())
                let stored = try RegisterBackup(in: set, keyFile: nil).read()?.contents.values[Array("count".utf8)]
                let register = try #require(stored.flatMap { Int(String(decoding: $0, as: UTF8.self)) })
                let first = try await restored.query(accounts[0], timeout: long)
                let last = try await restored.query(accounts[1], timeout: long)
                #expect(first >= register && register >= last && last >= first - 1, "\([first, register, last])")
            }
        }

        @Test func aHostThatLacksAShardRefuses() async throws {
            let cluster = try Hosts(2, shards: [[0], [1]])
            let (host, set) = (try await cluster.startAll()[0], cluster.directory + "/set")
            #expect(await thrown { try await host.backup(to: set) }?.message.contains("does not run shard 1") == true)
            #expect(!FileManager.default.fileExists(atPath: set))
        }
    }
}

// The code of docs/coding/sharding.md on changes of hosts and shards.
import TriremeShards

enum DirectoryExamples {
    static func grow(_ host: ServiceHost<TransactionExamples.Bank>) async throws -> Int {
        let shard = try await host.raw.change(.addShard())
        try await MoveExamples.balance(host)
        return shard
    }

    static func shrink<Service>(_ host: ServiceHost<Service>) async throws {
        try await host.raw.change(.removeHost(0)) { progress in print(progress) }
    }
}

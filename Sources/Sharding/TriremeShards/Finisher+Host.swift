// Runs the recovery of transactions and moves for a host's shards.
import Logging

extension Replica: RecoveringReplica {
    package var isSequencer: Bool { status.role == .sequencer }
    package var freeMemoryBytes: Int? { FreeMemory.bytes }
}

extension Finisher {
    /// One task looks at all signals, until the host stops or nobody refers to it.
    static func start(
        _ signals: ShardSignals, of links: HostLinks, _ encoder: TransactionCoding.Encoder, logger: Logger
    ) {
        Task.detached { [weak links] in
            var finishers: [Int: Finisher] = [:]
            while links?.isRunning == true {
                for (shard, signal) in signals.all where signal.hasRecords {
                    let finisher =
                        finishers[shard]
                        ?? Finisher(shard: shard) { logger.warning("\($0)", metadata: ["shard": "\(shard)"]) }
                    finishers[shard] = finisher
                    guard let links, let replica = try? links.local.replica(of: shard) else { continue }
                    finisher.beginReview(at: replica, TransactionRounds(links.router, encoder))
                }
                try? await Task.sleep(for: pause)
            }
        }
    }
}

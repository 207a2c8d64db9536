// The sharded mix: several clusters on one virtual time, and subscribers that merge their events (docs/coding/sharding.md).
import TriremeCore

/// What the subscribers and the shards' clocks have met.
package struct ShardCounts: Sendable {
    package var delivered: Int = 0
    /// Entries that were delivered right after one of another shard with the same time.
    package var ties: Int = 0
    package var emptyBatches: Int = 0
    package var resumes: Int = 0
    package var replicaChanges: Int = 0
    /// Subscriptions that began at a replica in the middle of a snapshot's restore.
    package var resumesInRestore: Int = 0
    package var trimmed: Int = 0
    package var acceptedGaps: Int = 0
    package var clockSteps: Int = 0
    package var daysAhead: Int = 0
    /// Subscribers that were not asked for progress, since one of their shards can order nothing.
    package var excused: Int = 0
}

extension Scenario {
    /// The run that a seed of the sharded mix stands for. This is its shard 0, and ``otherShards`` has one to three more.
    static func sharded(seed: UInt64) -> Scenario {
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x7368_6172_6473, seed))
        let count = random.between(2, 4)
        let (busy, idle) = (random.between(0, count - 1), random.between(0, count))
        // With coarse clocks, entries of different shards often have the same time.
        let tick: UInt64 = random.pick([1, 1, 4_000])
        let shards = (0..<count).map { number in
            var shard = Mix.retrying.basicScenario(seed: number == 0 ? seed : random.below(1 << 40))
            shard.faults.append(.slowDisk)
            if seed % 2 == 1 {
                shard.timing.restNanoseconds = 4 * shard.timing.heartbeatNanoseconds
                shard.timing.decidedNoteNanoseconds = shard.timing.heartbeatNanoseconds
            }
            shard.wallTickMicroseconds = tick
            shard.workload.sessions?.partitions = 1
            shard.workload.sessions?.eventBytes = random.pick([2_048, 16_384, 262_144, 262_144])
            if number != busy, number == idle || random.below(4) == 0 {
                shard.workload.intervalNanoseconds = 3_600_000_000_000
                shard.workload.sessions?.callers = 0
                shard.workload.reads = nil
            }
            return shard
        }
        var first = shards[0]
        first.otherShards = Array(shards.dropFirst())
        return first
    }

    /// Runs to the end, or to the first violation.
    package func run(trace: Trace = Trace(), factory: @escaping ParticipantFactory) -> RunResult {
        guard !runsTransfers else { return TransferRun.run(seed: seed, trace: trace, engines: transferEngines) }
        return otherShards.isEmpty
            ? World(self, trace: trace, factory: factory).run()
            : ShardedRun([self] + otherShards, trace: trace, factory: factory).run()
    }
}

// One process of the transfers mix, with the production router, coordinator, mover and finishers. Only its links are simulated.
import TriremeConfiguration
import TriremeRequests
import TriremeTyped

final class SimulatedHost {
    /// Shard 1 is founded with the odd accounts. Shard 2 was added, and has no ranges at first.
    private static let map: ShardMap = {
        let odd = KeyRanges(SimulatedBank.numbers.filter { $0 % 2 == 1 }.map { ShardKey($0).range })
        let cluster = ClusterID(high: 1, low: 1)
        let shards = [KeyRanges(0..<KeyRange.count).subtracting(odd), odd, KeyRanges([])].enumerated().map {
            ShardMap.Entry(id: $0, cluster: cluster, ranges: $1.spans, addresses: [])
        }
        guard let map = try? ShardMap(cluster: cluster, shards: shards) else {
            preconditionFailure("the shards of the transfers mix do not share all ranges")
        }
        return map
    }()

    private struct Replica: RecoveringReplica {
        let isSequencer: Bool
        let agreedTime: UInt64?
        var freeMemoryBytes: Int? { nil }
    }

    private let network: TransferNetwork
    private let tasks: SimulatedTasks
    private let links: [SimulatedLink]
    private let coordinator: Coordinator
    private let finishers: [Finisher]

    init(_ network: TransferNetwork, _ tasks: SimulatedTasks) {
        let links: [SimulatedLink] = Self.map.shards.map { SimulatedLink(to: $0, network, tasks) }
        (self.network, self.tasks, self.links) = (network, tasks, links)
        coordinator = Coordinator(ShardRouter(ShardAtlas(Self.map)) { links[$0.id] }, SimulatedBank.wires.steps)
        finishers = links.indices.map { Finisher(shard: $0) { _ in } }
    }

    var atlas: ShardAtlas { coordinator.rounds.router.atlas }

    /// It sends nothing more. What it has sent may still arrive.
    func kill() { for link in links { link.isOpen = false } }

    func transact(
        _ commands: [Coordinator.Command], then: @escaping (Result<Coordinator.Outcome, TriremeError>) -> Void
    ) {
        let timeout: Duration = .milliseconds(network.random.pick([500, 10_000, 10_000]))
        start(then: then) { [coordinator] () async throws(TriremeError) in
            try await coordinator.transact(commands, timeout: timeout)
        }
    }

    func move(_ ranges: KeyRanges, to target: Int, then: @escaping (Result<MoveProgress, TriremeError>) -> Void) {
        let mover = Mover(coordinator, to: target, pace: network.random.pick([.automatic, .full]))
        start(then: then) { () async throws(TriremeError) in try await mover.move(ranges, progress: nil) }
    }

    func review(shard: Int, isSequencer: Bool) {
        let replica = Replica(isSequencer: isSequencer, agreedTime: network.shards[shard].now)
        Tasks.start(in: tasks) { [finisher = finishers[shard], rounds = coordinator.rounds] in
            finisher.beginReview(at: replica, rounds)
        }
    }

    private func start<Value: Sendable>(
        then: @escaping (Result<Value, TriremeError>) -> Void,
        _ body: @escaping @Sendable () async throws(TriremeError) -> Value
    ) {
        // The task runs on this thread.
        nonisolated(unsafe) let then = then
        Tasks.start(in: tasks) {
            do throws(TriremeError) { then(.success(try await body())) } catch { then(.failure(error)) }
        }
    }
}

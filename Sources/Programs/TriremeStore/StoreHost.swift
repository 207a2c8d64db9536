// What the key-value service adds to a host with shards: a Redis Cluster's ports, transactions, and moves.
import Logging
import Synchronization
import TriremeCommands
import TriremeRESP
import TriremeShards

final class StoreHost: HostService {
    /// A Redis client waits so long at most for locks and for other shards.
    private static let transactionTimeout: Duration = .seconds(5)

    let host: ShardHost
    private let signals: ShardSignals
    private let base: HostBase
    private let redis: RespClusterHost
    private let ports: RespHostPorts
    private let links: HostLinks
    private let coordinator: Coordinator
    private let hasUser: Bool
    private let logger: Logger
    /// Why this host takes no transactions.
    private let obstacle: Mutex<String?> = Mutex(nil)

    init(_ host: ShardHost, hasUser: Bool, access: any RespAccess, logger: Logger) throws(TriremeError) {
        let (base, file, network) = (host.base, host.base.configuration, host.base.network)
        let isInUse: @Sendable () -> Bool = { network.version > 0 }
        let gossip = RespGossip(isInUse: isInUse) { host, probe, timeout, settle in
            network.health(of: host) == .dead
                ? settle(nil) : network.ask(host, .redis, probe, timeout: timeout, settle: settle)
        }
        let redis = try RespClusterHost(file, host: base.id, gossip: gossip)
        network.answer(.redis) { [weak redis] in redis?.answer(probe: $0, reply: $1) }
        let ports = RespHostPorts(redis, access: access, logger: logger)
        self.ports = ports
        base.steering.attach(
            .init(
                divert: { [weak redis] in redis?.divert($0, $1) },
                isBusy: { [weak ports] in await ports?.isBusy($0) == true }))
        (self.host, links) = (host, host.links)
        coordinator = Coordinator(links.router, .init())
        signals = ShardSignals { [weak redis] in redis?.note($1, of: $0) }
        (self.base, self.redis, self.hasUser, self.logger) = (base, redis, hasUser, logger)
        redis.usage = links.usage
        redis.lateReplies = { [signals] in signals[$0].lateReplies }
        if file.partitions == 1 {
            redis.read = { [router = links.router] shard, query in
                try? await router.link(to: shard).read(query, .linearizable, timeout: Self.transactionTimeout).reply
            }
            redis.catchUp = { [supervisor] shard in
                (try? await supervisor.replica(of: shard)?.read(
                    TransactionCoding.Encoder().encode(.probe), timeout: Self.transactionTimeout)) != nil
            }
        }
        links.tend(signals, .init(), logger: logger)
        reviewReach(file)
    }

    private var supervisor: ShardSupervisor { base.supervisor }
    private var configuration: Configuration { links.configuration }

    private func reviewReach(_ file: Configuration) {
        let own = HostLinks.obstacle(in: file, at: base.id, hasUser: hasUser).map { $0 + ", with --host-user" }
        let found = file.obstacleToTransactions ?? own
        let isNews = obstacle.withLock { exchange(&$0, with: found) } != found
        guard let reason = found else {
            redis.reach = .transactions { [coordinator] (commands) throws(TriremeError) in
                try await coordinator.transact(commands, timeout: Self.transactionTimeout)
            }
            return
        }
        if isNews, reason == own, file.members.contains(where: { $0.clientPort != nil }) {
            logger.warning("transactions: \(reason)")
        }
        redis.reach = .none("send one command for each, since \(reason)")
    }

    /// Whether this host cannot pause transactions, and the cluster is not meant to have any. The proof of a backup finds out if it has.
    var isWithoutTransactions: Bool {
        obstacle.withLock { $0 } != nil
            && (configuration.partitions > 1 || configuration.members.allSatisfy { $0.clientPort == nil })
    }

    func reachAll() throws(TriremeError) -> Coordinator {
        if let reason = obstacle.withLock({ $0 }) { throw TriremeError(.invalidConfiguration, reason) }
        return coordinator
    }

    func adopt(_ file: Configuration) throws(TriremeError) {
        try redis.adopt(file)
        ports.review()
        reviewReach(file)
    }

    var hasRanges: Bool { true }
    var lingering: Duration { ports.awaitsScans() ? HostAddresses.lingering : .seconds(2) }

    func makeShard(_ shard: Int, at place: ReplicaPlace) -> (start: ShardStart.Starter, front: any ReplicaFront) {
        let front = StoreFront(place, shard: .init(id: shard, redis: redis, ports: ports, signal: signals[shard]))
        return ({ (start) throws(TriremeError) in try await start.replica(front.makeMachine()) }, front)
    }
    func begin() { ports.review() }
    func review() {}
    func retire() {}
    func stop() {
        ports.stop()
        blocking { [host, redis] in
            await host.stop(within: .milliseconds(200))
            await redis.stop()
        }
    }
}

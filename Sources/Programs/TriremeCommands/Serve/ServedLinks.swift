// How the shards of one `trireme serve` work with all others: the ports for other hosts, transactions, and moves.
import Logging
import Synchronization
import TriremeRESP
import TriremeServer
import TriremeShards

final class ServedLinks: Sendable {
    /// A Redis client waits so long at most for locks and for other shards.
    private static let transactionTimeout: Duration = .seconds(5)

    let signals: ShardSignals
    let supervisor: ShardSupervisor
    private let links: HostLinks
    private let coordinator: Coordinator
    private let redis: RespClusterHost
    private let host: Int
    private let hasUser: Bool
    private let logger: Logger
    /// Why this host takes no transactions, and whether that holds for all hosts.
    private let obstacle: Mutex<(reason: String, isEverywhere: Bool)?> = Mutex(nil)

    init(
        _ file: Configuration, host: Int, directory: HostDirectory, user: ShardHost.User?, redis: RespClusterHost,
        logger: Logger
    )
        throws(TriremeError)
    {
        // The port takes the state machine's own commands, FLUSHALL among them ◆.
        let listens = file.member(host)?.clientPort != nil && file.partitions == 1
        let listeners =
            listens ? try HostListeners(file, host: host, onlyAdministrators: true) { logger.warning("\($0)") } : nil
        supervisor = ShardSupervisor(directory, listeners: listeners, callersAreRemote: true)
        links = try HostLinks(file, host: host, user: user, local: supervisor)
        coordinator = Coordinator(links.router, .init())
        signals = ShardSignals { [weak redis] in redis?.note($1, of: $0) }
        (self.redis, self.host, hasUser, self.logger) = (redis, host, user != nil, logger)
        redis.usage = links.usage
        redis.lateReplies = { [signals] in signals[$0].lateReplies }
        if file.partitions == 1 {
            redis.catchUp = { [supervisor] shard in
                (try? await supervisor.replica(of: shard)?.read(
                    TransactionCoding.Encoder().encode(.probe), timeout: Self.transactionTimeout)) != nil
            }
        }
        links.tend(signals, .init(), logger: logger)
        reviewReach(file)
    }

    var atlas: ShardAtlas { links.router.atlas }

    /// Why the hosts of this file could not finish each other's transactions; `nil` where they could.
    static func obstacle(in file: Configuration) -> String? {
        guard file.partitions == 1 else {
            return "a cluster with partitions has no transactions across shards, and its ranges stay where they are"
        }
        return file.members.lazy.compactMap { HostLinks.obstacle(in: file, at: $0.id, hasUser: true) }.first
    }

    private func reviewReach(_ file: Configuration) {
        let own = HostLinks.obstacle(in: file, at: host, hasUser: hasUser).map { $0 + ", with --host-user" }
        let found = Self.obstacle(in: file).map { ($0, true) } ?? own.map { ($0, false) }
        obstacle.withLock { $0 = found }
        guard let (reason, isEverywhere) = found else {
            redis.reach = .transactions { [coordinator] (commands) throws(TriremeError) in
                try await coordinator.transact(commands, timeout: Self.transactionTimeout)
            }
            return
        }
        if !isEverywhere { logger.warning("transactions: \(reason)") }
        redis.reach = .none("send one command for each, since \(reason)")
    }

    /// Whether no host of the cluster takes transactions or moves ranges.
    var isWithoutTransactions: Bool { obstacle.withLock { $0?.isEverywhere == true } }

    func reachAll() throws(TriremeError) -> Coordinator {
        if let reason = obstacle.withLock({ $0?.reason }) { throw TriremeError(.invalidConfiguration, reason) }
        return coordinator
    }

    /// Takes a file with added shards.
    func adopt(_ file: Configuration) throws(TriremeError) {
        try links.adopt(file)
        try supervisor.listeners?.adopt(file)
        try redis.adopt(file)
        reviewReach(file)
    }

    func reloadAccess() {
        // The host's own reload has reported the same errors.
        try? supervisor.listeners?.reloadAccess()
    }

    func stop() {
        supervisor.retire()
        supervisor.listeners?.stop()
        blocking { [links] in await links.router.close(timeout: .milliseconds(200)) }
    }
}

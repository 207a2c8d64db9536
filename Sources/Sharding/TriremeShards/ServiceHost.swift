// What a typed service with shards embeds: a host that takes and gives values, and finds their keys itself.
import Logging

/// One host of a `ShardedService`. It works as a ``ShardHost`` does.
///
/// ```swift
/// let host = try await ServiceHost(configuration, id: 0, dataDirectory: "/var/lib/ledger") { shard in Ledger() }
/// let balance = try await host.submit(.deposit(account: 7, amount: 100))
/// ```
public struct ServiceHost<Service: ShardedService>: ServiceEndpoint {
    /// The same host in the raw layer, with the map, the failures, the restarts, and the changes of hosts and shards.
    public let raw: ShardHost
    @usableFromInline let router: ServiceRouter<Service>
    var coder: ServiceCoder<Service> { router.coder }

    /// Starts the host's shards, as ``ShardHost`` does.
    ///
    /// - Parameter service: makes a shard's state in its initial state, for every start of that shard.
    public init(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool = false, joins: Bool = false,
        user: ShardHost.User? = nil, logger: Logger = Logger(label: "trireme"),
        onFailure: ShardHost.FailureHandler? = nil, service: @escaping @Sendable (_ shard: Int) -> sending Service
    ) async throws(TriremeError) {
        let start = HostStart(configuration, id, dataDirectory, format, joins, user, logger, onFailure)
        try await self.init(ServiceShards(start) { ServiceStates(whole: service($0)) })
    }

    /// The same with each shard's state in `Configuration.partitions` parts that execute side by side.
    public init(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool = false, joins: Bool = false,
        user: ShardHost.User? = nil, logger: Logger = Logger(label: "trireme"),
        onFailure: ShardHost.FailureHandler? = nil,
        partition: @escaping @Sendable (_ shard: Int, _ partition: Int) -> sending Service
    ) async throws(TriremeError) where Service: PartitionedService {
        let start = HostStart(configuration, id, dataDirectory, format, joins, user, logger, onFailure)
        try await self.init(
            ServiceShards(start) { shard in ServiceStates(partitions: configuration.partitions) { partition(shard, $0) }
            })
    }

    private init(_ shards: ServiceShards<Service>) async throws(TriremeError) {
        self.init(try await ShardHost(shards.start, starting: shards.starter), shards)
    }

    /// For a host that starts its shards with `shards`. From now on it finishes the transactions that others have left there.
    package init(_ raw: ShardHost, _ shards: ServiceShards<Service>) {
        let start: HostStart = shards.start
        self.raw = raw
        router = ServiceRouter(
            raw.router, shards.coder, home: start.configuration.homeShard(ofHost: start.id), usage: raw.links.usage)
        if let steps = start.transactions { raw.links.tend(shards.signals, steps, logger: start.logger) }
    }

    /// Submits a command to the shard of its key, and waits for its reply. One that commutes goes to the home shard of this host's site.
    /// It also returns the command's position in its shard's order.
    @inlinable @inline(__always) public nonisolated(nonsending) func submitWithPosition(
        _ command: Service.Command, deadline: Deadline? = nil, timeout: Duration? = nil
    )
        async throws(TriremeError) -> (reply: Service.Reply, position: CommandPosition)
    {
        try await router.submit(command, deadline: deadline, timeout: timeout)
    }

    /// Executes the commands together or not at all, in whichever shards their keys are. It tries again while a key is locked.
    ///
    /// - Parameter commands: up to 256, each with a key of its own.
    /// - Throws: `outcomeUnknown` where the transaction may have committed, or may still do so. After every other error it has no effect.
    public func transact(_ commands: [Service.Command], timeout: Duration = .seconds(10)) async throws(TriremeError)
        -> TransactionOutcome<Service.Reply> where Service: TransactionalService
    {
        try await router.transact(commands, timeout: timeout)
    }

    /// Runs `body` while no transaction is unfinished in any shard. Backups that it makes have each transaction and move wholly or not at all.
    ///
    /// Transactions over several shards wait meanwhile. Everything else goes on, so the backups are of different moments.
    /// ``backup(to:keyFile:pool:)`` takes all shards at one moment.
    ///
    /// - Parameter limit: after so long the shards go on, also if this process has died.
    /// - Throws: what `body` throws; `expired` where a transaction has begun after the limit; or why a shard cannot be reached. Discard the backups then.
    public func pausingTransactions<Value>(
        atMost limit: Duration, isolation: isolated (any Actor)? = #isolation, _ body: () async throws -> Value
    )
        async throws -> Value where Service: TransactionalService
    {
        var pause = TransactionPause(router.coordinator.rounds)
        pause.skipped = try await router.coordinator.rounds.learnAllRanges(timeout: .seconds(10))
        return try await pause.run(atMost: limit, isolation: isolation, body)
    }

    /// Moves ranges to a shard, from wherever they are. A few ranges at a time refuse commands for a moment, and all others go on.
    ///
    /// After an error or a cancellation, each range is whole in one shard, and the same call goes on with the rest. If this host dies, another
    /// one finishes the move.
    ///
    /// - Parameter progress: called whenever some ranges have moved.
    /// - Throws: `conflict` where somebody has cancelled the move, or a later one has taken some of its ranges elsewhere.
    @discardableResult public func move(
        ranges: some Sequence<Int>, to shard: Int, progress: (@Sendable (MoveProgress) -> Void)? = nil
    )
        async throws(TriremeError) -> MoveProgress where Service: MovableService
    {
        try await move(ranges: ranges, to: shard, pace: .automatic, progress: progress)
    }

    /// The same at a pace of your choice. If another host has to finish the move, it does so at the automatic pace.
    @discardableResult public func move(
        ranges: some Sequence<Int>, to shard: Int, pace: MovePace, progress: (@Sendable (MoveProgress) -> Void)? = nil
    ) async throws(TriremeError) -> MoveProgress where Service: MovableService {
        try await raw.steward.move(
            try KeyRanges(checking: ranges), to: shard, pace: pace, by: router.coordinator, progress: progress)
    }

    /// Asks all shards which ranges they own. The result has every move that had finished before the call.
    public func presentMap(timeout: Duration = .seconds(10)) async throws(TriremeError) -> ShardMap
    where Service: MovableService {
        try await router.coordinator.rounds.learnAllRanges(timeout: timeout)
        return raw.map
    }

    /// Asks the state of the query's shard. A query that throws had no effect.
    /// It also returns the position of the state that has answered.
    @inlinable @inline(__always) public nonisolated(nonsending) func queryWithPosition(
        _ query: Service.Query, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    )
        async throws(TriremeError) -> (answer: Service.Answer, position: CommandPosition)
    {
        try await router.query(query, strength, timeout: timeout)
    }

    /// Asks several shards the same query, and folds their answers.
    ///
    /// The answers belong to no common moment. So the fold should converge, as that of a CRDT does.
    ///
    /// - Parameters:
    ///   - shards: `nil` for all.
    ///   - positions: those of an earlier view or of own commands. The view then shows at least as much.
    ///   - strength: by default the view has every command that was acknowledged before it began, so it waits for each shard's quorum.
    ///     With `.local` a shard with a replica on this host answers without the network, and may be stale.
    ///   - fold: gets each shard's answer once, in the order of the shards' numbers.
    /// - Throws: the error of a shard that does not answer; `invalidArgument` for a `MovableService`.
    public func view<Value>(
        _ query: Service.Query, of shards: [Int]? = nil, atLeast positions: [Int: CommandPosition] = [:],
        strength: ReadStrength = .linearizable, timeout: Duration = .seconds(10), into initial: Value,
        _ fold: (inout Value, _ shard: Int, Service.Answer) -> Void
    ) async throws(TriremeError) -> ShardView<Value> {
        try await router.view(
            query, of: shards, atLeast: positions, strength, timeout: timeout,
            advice: { raw.replicas[$0] == nil && raw.map[$0] != nil ? "; this host runs no learner of it" : "" },
            into: initial, fold)
    }

    /// Makes a session for all shards, as ``ShardHost/session(idle:)`` does.
    public func session(idle: Duration = Session.defaultIdle) throws(TriremeError) -> ServiceShardSession<Service> {
        let session = try raw.session(idle: idle)
        return ServiceShardSession(
            raw: session, router: ServiceRouter(session.router, coder, home: router.home, usage: raw.links.usage))
    }

    /// The events of some shards in one order; of all for `nil`. Without a cursor it begins with the very first event of each.
    public func events(of shards: [Int]? = nil, after cursor: ShardCursor?) -> MergedFeed<Service.Event> {
        raw.events(of: shards, after: cursor).events(coder)
    }
    /// The executed commands of some shards in one order. It throws `unsupportedVersion` for one that it cannot decode.
    public func commands(of shards: [Int]? = nil, after cursor: ShardCursor?) -> MergedFeed<Service.Command> {
        raw.commands(of: shards, after: cursor).commands(coder)
    }

    /// The replicas that run here, by shard. Each refuses a command whose key belongs to another shard.
    public var replicas: [Int: ServiceReplica<Service>] { raw.replicas.mapValues { ServiceReplica($0, coder: coder) } }

    /// Ends all replicas at once.
    public func stop() { raw.stop() }
    /// Ends all replicas without cutting anything off.
    public func stop(within timeout: Duration) async { await raw.stop(within: timeout) }
}

/// A ``ShardSession`` that takes and gives values.
public struct ServiceShardSession<Service: ShardedService>: Sendable {
    /// The same session in the raw layer.
    public let raw: ShardSession
    @usableFromInline let router: ServiceRouter<Service>

    /// Submits a command to the shard of its key, again if need be, and waits for its reply. It is executed once at most.
    @inlinable @discardableResult public nonisolated(nonsending) func submit(
        _ command: Service.Command, deadline: Deadline? = nil, timeout: Duration? = nil
    )
        async throws(TriremeError) -> Service.Reply
    {
        try await router.submit(command, deadline: deadline, timeout: timeout).reply
    }
    /// Ends its session in every shard.
    public func close(timeout: Duration = .seconds(1)) async { await raw.close(timeout: timeout) }
}

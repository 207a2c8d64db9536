// A typed service with shards on other hosts: values instead of bytes and keys.

/// Sends a `ShardedService` its commands and queries, each to the shard of its key. It works as ``RemoteShards`` does.
///
/// ```swift
/// let ledger = try await RemoteShardedService<Ledger>(RemoteSettings(addresses: ["10.0.0.1:7000"]))
/// let balance = try await ledger.submit(.deposit(account: 7, amount: 100))
/// ```
public struct RemoteShardedService<Service: ShardedService>: ServiceEndpoint {
    /// The same client in the raw layer.
    public let raw: RemoteShards
    @usableFromInline let router: ServiceRouter<Service>

    /// Returns once a host has told the map.
    ///
    /// - Throws: as ``RemoteShards/init(_:)``, and `invalidArgument` when one of the service's types has no encoding.
    ///   Each shard compares the types at its first use, and a call throws `unsupportedVersion` if they do not fit.
    public init(_ settings: RemoteSettings) async throws(TriremeError) {
        let coder = try ServiceCoder<Service>()
        raw = try await RemoteShards(settings.with(coder.wires.schema))
        guard raw.home != nil || ShareRules<Service>.declared == nil else {
            throw TriremeError(
                .invalidConfiguration,
                "\(Service.self) is a CommutingService, and the host that has answered names no home shard: name a host that runs this service"
            )
        }
        router = ServiceRouter(raw.router, coder, home: raw.home)
    }

    /// Submits a command to its shard, again if need be, and waits for its reply. It is executed once at most.
    /// One that commutes goes to the home shard of the first host that has answered. It also returns the command's position in its shard.
    @inlinable @inline(__always) public nonisolated(nonsending) func submitWithPosition(
        _ command: Service.Command, deadline: Deadline? = nil, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: Service.Reply, position: CommandPosition) {
        try await router.submit(command, deadline: deadline, timeout: timeout)
    }

    /// Executes the commands together or not at all, in whichever shards their keys are. It works as `ServiceHost.transact` does.
    public func transact(_ commands: [Service.Command], timeout: Duration = .seconds(10)) async throws(TriremeError)
        -> TransactionOutcome<Service.Reply> where Service: TransactionalService
    {
        try await router.transact(commands, timeout: timeout)
    }

    /// Asks the state of the query's shard. A query that throws had no effect.
    /// It also returns the position of the state that has answered.
    @inlinable @inline(__always) public nonisolated(nonsending) func queryWithPosition(
        _ query: Service.Query, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    ) async throws(TriremeError) -> (answer: Service.Answer, position: CommandPosition) {
        try await router.query(query, strength, timeout: timeout)
    }

    /// Asks several shards the same query, and folds their answers. It works as `ServiceHost.view` does.
    public func view<Value>(
        _ query: Service.Query, of shards: [Int]? = nil, atLeast positions: [Int: CommandPosition] = [:],
        strength: ReadStrength = .linearizable, timeout: Duration = .seconds(10), into initial: Value,
        _ fold: (inout Value, _ shard: Int, Service.Answer) -> Void
    ) async throws(TriremeError) -> ShardView<Value> {
        try await router.view(query, of: shards, atLeast: positions, strength, timeout: timeout, into: initial, fold)
    }

    /// The events of some shards in one order, or of all for `nil`. It throws `unsupportedVersion` for one that it cannot decode.
    public func events(of shards: [Int]? = nil, after cursor: ShardCursor?) -> MergedFeed<Service.Event> {
        raw.events(of: shards, after: cursor).events(router.coder)
    }
    /// The executed commands of some shards in one order. It throws `unsupportedVersion` for one that it cannot decode.
    public func commands(of shards: [Int]? = nil, after cursor: ShardCursor?) -> MergedFeed<Service.Command> {
        raw.commands(of: shards, after: cursor).commands(router.coder)
    }

    /// Ends all sessions and connections.
    public func close(timeout: Duration = .seconds(1)) async { await raw.close(timeout: timeout) }
}

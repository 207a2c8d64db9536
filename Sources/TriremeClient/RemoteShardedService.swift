// A typed service with shards on other hosts: values instead of bytes and keys.

/// Sends a `ShardedService` its commands and queries, each to the shard of its key. It works as ``RemoteShards`` does.
///
/// ```swift
/// let ledger = try await RemoteShardedService<Ledger>(RemoteSettings(addresses: ["10.0.0.1:7000"]))
/// let balance = try await ledger.submit(.deposit(account: 7, amount: 100))
/// ```
public struct RemoteShardedService<Service: ShardedService>: Sendable {
    /// The same client in the raw layer.
    public let raw: RemoteShards
    private let coder: ServiceCoder<Service>

    /// Returns once a host has told the map.
    ///
    /// - Throws: as ``RemoteShards/init(_:)``, and `invalidArgument` when one of the service's types has no encoding.
    public init(_ settings: RemoteSettings) async throws(TriremeError) {
        coder = try ServiceCoder()
        raw = try await RemoteShards(settings)
    }

    /// Submits a command to its shard, again if need be, and waits for its reply. It is executed once at most.
    @discardableResult public func submit(
        _ command: Service.Command, deadline: Deadline? = nil, timeout: Duration? = nil
    ) async throws(TriremeError) -> Service.Reply {
        try await submitWithPosition(command, deadline: deadline, timeout: timeout).reply
    }
    /// As ``submit(_:deadline:timeout:)``, and with the command's position in its shard.
    public func submitWithPosition(
        _ command: Service.Command, deadline: Deadline? = nil, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: Service.Reply, position: CommandPosition) {
        let (bytes, key) = (coder.wires.command.encode(command), Service.key(of: command))
        let (reply, position) = try await raw.submitWithPosition(bytes, key: key, deadline: deadline, timeout: timeout)
        return (try coder.remoteReply(reply, to: bytes), position)
    }

    /// Asks the state of the query's shard. A query that throws had no effect.
    public func query(
        _ query: Service.Query, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    ) async throws(TriremeError) -> Service.Answer {
        try await queryWithPosition(query, strength, timeout: timeout).answer
    }
    /// As ``query(_:_:timeout:)``, and with the position of the state that has answered.
    public func queryWithPosition(
        _ query: Service.Query, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    ) async throws(TriremeError) -> (answer: Service.Answer, position: CommandPosition) {
        let (bytes, key) = (coder.wires.query.encode(query), Service.key(ofQuery: query))
        let (answer, position) = try await raw.readWithPosition(bytes, key: key, strength, timeout: timeout)
        return (try coder.remoteAnswer(answer, to: bytes), position)
    }

    /// The events of some shards in one order, or of all for `nil`. It throws `unsupportedVersion` for one that it cannot decode.
    public func events(of shards: [Int]? = nil, after cursor: ShardCursor?) -> MergedFeed<Service.Event> {
        raw.events(of: shards, after: cursor).events(coder)
    }
    /// The executed commands of some shards in one order. Those that this program cannot decode are left out.
    public func commands(of shards: [Int]? = nil, after cursor: ShardCursor?) -> MergedFeed<Service.Command> {
        raw.commands(of: shards, after: cursor).commands(coder)
    }

    /// Ends all sessions and connections.
    public func close(timeout: Duration = .seconds(1)) async { await raw.close(timeout: timeout) }
}

// A cluster with shards on other hosts, for tasks, with bytes.

/// Sends each command and read to the shard of its key, and follows several shards in one order. Any number of tasks may share it.
///
/// ```swift
/// let shards = try await RemoteShards(RemoteSettings(addresses: ["10.0.0.1:7000"]))
/// let reply = try await shards.submit(command, key: "ada")
/// ```
///
/// For each shard that was used it works as a ``RemoteCluster`` does, with a thread, a connection and a session. So a shard that is down
/// holds up no request for another one. A cluster without shards counts as one shard.
public final class RemoteShards: Sendable {
    let router: ShardRouter
    /// That of the host that has told the first map.
    let home: Int?

    /// Returns once a host has told the map. It connects to a shard at its first use.
    ///
    /// - Parameter settings: its addresses are the `clientPort` of any host, or the port of any shard. Its limits hold for each shard.
    /// - Throws: as ``RemoteCluster/init(_:)``.
    public init(_ settings: RemoteSettings) async throws(TriremeError) {
        let first = try await ShardMap(fetchingWith: settings)
        home = first.home
        let atlas = ShardAtlas(first) { (known) throws(TriremeError) in
            try await ShardMap(fetchingWith: settings.guided(by: known))
        }
        router = ShardRouter(atlas) { (shard) throws(TriremeError) in
            try makeRemoteLink(settings.guided(by: atlas.map).ofShard(shard), to: shard)
        }
    }

    /// Which shard owns each key, as far as this client has learnt of moves.
    public var map: ShardMap { router.map }

    /// Submits a command to the shard of its key, and waits for its reply. It throws as ``RemoteCluster/submit(_:deadline:timeout:)``.
    public func submit(_ command: [UInt8], key: ShardKey, deadline: Deadline? = nil, timeout: Duration? = nil)
        async throws(TriremeError) -> [UInt8]
    {
        try await submitWithPosition(command, key: key, deadline: deadline, timeout: timeout).reply
    }
    /// As ``submit(_:key:deadline:timeout:)``, and with the command's position in its shard.
    public func submitWithPosition(
        _ command: [UInt8], key: ShardKey, deadline: Deadline? = nil, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition) {
        try await router.submit(command, range: key.range, deadline: deadline, timeout: timeout)
    }

    /// Reads the state of a key's shard. A position for `.atLeast` has to be one of that shard.
    public func read(
        _ query: [UInt8], key: ShardKey, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    ) async throws(TriremeError) -> [UInt8] {
        try await readWithPosition(query, key: key, strength, timeout: timeout).reply
    }
    /// As ``read(_:key:_:timeout:)``, and with the position of the state that was read.
    public func readWithPosition(
        _ query: [UInt8], key: ShardKey, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition) {
        try await router.read(query, range: key.range, strength, timeout: timeout)
    }

    /// The events of some shards in one order.
    ///
    /// - Parameters:
    ///   - shards: their numbers; `nil` for all.
    ///   - cursor: after the last event that the consumer has handled; `nil` to begin with the very first one.
    public func events(of shards: [Int]? = nil, after cursor: ShardCursor?) -> MergedFeed<[UInt8]> {
        router.feed(.events, of: shards, after: cursor)
    }
    /// The executed commands of some shards in one order. The replicas have to keep commands.
    public func commands(of shards: [Int]? = nil, after cursor: ShardCursor?) -> MergedFeed<[UInt8]> {
        router.feed(.commands, of: shards, after: cursor)
    }

    /// Ends all sessions and connections, as ``RemoteCluster/close(timeout:)`` does.
    public func close(timeout: Duration = .seconds(1)) async { await router.close(timeout: timeout) }
}

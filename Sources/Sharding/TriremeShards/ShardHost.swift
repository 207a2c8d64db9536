// What a service with shards embeds: the replicas of one host, and the way to all other shards.
import Logging
import Synchronization
import TriremeExecution

/// One host of a cluster with shards. It runs a replica of each shard that lists it, and sends a command to the shard of its key, here or on
/// other hosts.
///
/// ```swift
/// let host = try await ShardHost(configuration, id: 0, dataDirectory: "/var/lib/ledger") { shard in Ledger() }
/// let reply = try await host.submit(bytes, key: "ada")
/// ```
///
/// It runs until ``stop()``, or until nobody refers to it or to one of its feeds and sessions. A shard that fails does not stop the others.
public final class ShardHost: Sendable {
    /// Called once when a shard's replica cannot start, or ends by itself. It may call ``ShardHost/restart(shard:joins:)``.
    public typealias FailureHandler = @Sendable (_ shard: Int, TriremeError) async -> Void

    /// The name and secret under which a host reaches the shards of other hosts, in a cluster with a users file and without a key file.
    public struct User: Sendable, CustomReflectable {
        let name: String
        let secret: String
        package var renewedSecret: (@Sendable () -> String?)?

        /// The user needs the permissions that this host's callers need.
        public init(name: String, secret: String) { (self.name, self.secret) = (name, secret) }
        /// Leaves the secret out of `print` and `dump`.
        public var customMirror: Mirror { Mirror(self, children: ["name": name]) }
    }

    /// What the host was started with.
    public let configuration: Configuration
    /// Which of the configuration's members this host is.
    public let id: Int
    let local: LocalShards
    package let links: HostLinks
    package let steward: Steward
    private let control: Mutex<EmbeddedControl?> = Mutex(nil)
    package var base: HostBase { local.base }
    package var router: ShardRouter { links.router }

    /// Starts the host's shards side by side, and returns when each of them runs or has failed.
    ///
    /// - Parameters:
    ///   - configuration: one with ``Configuration/shards``, the same at all founders. Later the cluster's own directory has the hosts and shards.
    ///   - id: which of its members this is.
    ///   - dataDirectory: the host's own. It also has the shards' directories, unless the member lists ``Configuration/Member/disks``.
    ///   - format: prepares the directory if it is absent or empty, so every start may pass it. Each shard then joins its members, or founds itself with them.
    ///   - joins: the operator's word that each shard with an empty directory is new here, or has lost its data. The others start as usual.
    ///   - user: needed where the cluster has a users file and no key file, and this host uses shards of others.
    ///   - logger: its lines have the shard as metadata.
    ///   - onFailure: told of each shard that does not start while another one does, or that ends by itself.
    ///   - stateMachine: makes a shard's state machine in its initial state, for every start of that shard.
    /// - Throws: as a ``Replica`` does, when the configuration is wrong or no shard starts.
    public convenience init<Machine: StateMachine & SendableMetatype & ~Copyable>(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool = false, joins: Bool = false,
        user: User? = nil, logger: Logger = Logger(label: "trireme"), onFailure: FailureHandler? = nil,
        stateMachine: @escaping @Sendable (_ shard: Int) -> sending Machine
    ) async throws(TriremeError) {
        try await self.init(
            HostStart(configuration, id, dataDirectory, format, joins, user, logger, onFailure),
            starting: { (shard) throws(TriremeError) in try await shard.replica(StateMachines(stateMachine(shard.id))) }
        )
    }

    /// The same with each shard's state in ``Configuration/partitions`` parts that execute side by side.
    public convenience init<Machine: PartitionedStateMachine & SendableMetatype & ~Copyable>(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool = false, joins: Bool = false,
        user: User? = nil, logger: Logger = Logger(label: "trireme"), onFailure: FailureHandler? = nil,
        partition: @escaping @Sendable (_ shard: Int, _ partition: Int) -> sending Machine
    ) async throws(TriremeError) {
        try await self.init(
            HostStart(configuration, id, dataDirectory, format, joins, user, logger, onFailure),
            starting: { (shard) throws(TriremeError) in
                try await shard.replica(StateMachines(partitions: configuration.partitions) { partition(shard.id, $0) })
            })
    }

    package convenience init(_ start: HostStart, starting: @escaping ShardStart.Starter) async throws(TriremeError) {
        try start.checkFollowing()
        guard !start.format || !start.joins else {
            throw TriremeError(.invalidArgument, "format may found a cluster, and joins never does: set one of them")
        }
        let (parts, local) = try await awayFromTasks {
            Result { () throws(TriremeError) in
                let present = try HostBase.configuration(
                    from: start.configuration, host: start.id, dataDirectory: start.dataDirectory)
                let plan = try HostPlan(present, host: start.id, dataDirectory: start.dataDirectory, isStarting: true)
                let local = try LocalShards(start, present, plan: plan)
                plan.reserve()
                return (plan.parts, local)
            }
        }.mapError { $0.worded(start.wording) }.get()
        try self.init(local)
        try await local.begin(parts, from: .service(starting))
        if start.configuration.isOperable { control.withLock { $0 = EmbeddedControl(local, links, steward) } }
        steward.start(local)
    }

    /// For a program with a ``HostFront``. It opens the host's directory and ports, and ``begin(_:behind:founding:)`` starts the shards.
    ///
    /// - Parameter present: the start's configuration, with the directory's hosts and shards. `plan` is made from it.
    package convenience init(opening start: HostStart, _ present: Configuration, plan: HostPlan) throws(TriremeError) {
        try self.init(try LocalShards(start, present, plan: plan))
    }

    private init(_ local: LocalShards) throws(TriremeError) {
        let (start, links) = (
            local.start, try HostLinks(local.base, user: local.start.user, schema: local.start.schema)
        )
        (self.local, self.links, configuration, id) = (local, links, start.configuration, start.id)
        steward = Steward(
            local.base, links, moves: start.moves.map { Coordinator(links.router, $0) }, hasShares: start.hasShares,
            logger: start.logger)
    }

    /// Starts the shards of the plan without waiting for them, and from then on follows the directory.
    package func begin(_ plan: HostPlan, behind front: some HostFront, founding: Int?) async throws(TriremeError) {
        try await local.begin(plan.parts, from: .front(front), founding: founding)
        steward.start(local)
    }
    /// Whether ``endFronts(within:)`` was called.
    package var isEnding: Bool { local.isEnding }
    /// Ends the replicas behind their fronts. Returns the shards that are stuck. If there are none, the host may stop.
    package func endFronts(within timeout: Duration) -> [Int] { local.endFronts(within: timeout) }

    /// Which shard owns each key, as far as this host has learnt of moves.
    public var map: ShardMap { router.map }

    // MARK: Commands and reads

    /// Submits one command to the shard of its key, and waits for its reply.
    ///
    /// Where this host has no running replica of that shard, the command goes to another host as a remote client's does.
    ///
    /// - Throws: as ``Replica/submit(_:id:deadline:durability:whenFull:timeout:)`` or `RemoteCluster.submit`.
    public func submit(_ command: [UInt8], key: ShardKey, deadline: Deadline? = nil, timeout: Duration? = nil)
        async throws(TriremeError) -> [UInt8]
    {
        try await submitWithPosition(command, key: key, deadline: deadline, timeout: timeout).reply
    }
    /// As ``submit(_:key:deadline:timeout:)``, and with the command's position in its shard's order.
    public func submitWithPosition(
        _ command: [UInt8], key: ShardKey, deadline: Deadline? = nil, timeout: Duration? = nil
    )
        async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition)
    {
        try await router.submit(command, range: key.range, deadline: deadline, timeout: timeout)
    }

    /// Reads the state of the key's shard. A position of another shard gets `wrongCluster`.
    public func read(
        _ query: [UInt8], key: ShardKey, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    )
        async throws(TriremeError) -> [UInt8]
    {
        try await readWithPosition(query, key: key, strength, timeout: timeout).reply
    }
    /// As ``read(_:key:_:timeout:)``, and with the position of the state that was read.
    public func readWithPosition(
        _ query: [UInt8], key: ShardKey, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition) {
        try await router.read(query, range: key.range, strength, timeout: timeout)
    }

    /// Makes a session for all shards. It opens a session in each shard with its first command there, and keeps that alive.
    ///
    /// - Parameter idle: a shard's session expires when nothing of it is ordered for so long: 10 ms to 30 days.
    /// - Throws: `invalidArgument`.
    public func session(idle: Duration = Session.defaultIdle) throws(TriremeError) -> ShardSession {
        try SessionID.check(idle: idle)
        return ShardSession(links, idle: idle)
    }

    // MARK: Feeds

    /// The events of some shards in one order.
    ///
    /// - Parameters:
    ///   - shards: `nil` for all.
    ///   - cursor: `nil`: begin with the very first event of each.
    public func events(of shards: [Int]? = nil, after cursor: ShardCursor?) -> MergedFeed<[UInt8]> {
        router.feed(.events, of: shards, after: cursor)
    }
    /// The executed commands of some shards in one order. Their replicas have to keep commands.
    public func commands(of shards: [Int]? = nil, after cursor: ShardCursor?) -> MergedFeed<[UInt8]> {
        router.feed(.commands, of: shards, after: cursor)
    }

    // MARK: The shards of this host

    /// The replicas that run here, by shard: for their status, holds, backups, members and a thread's own ``Client``.
    ///
    /// A replica takes whatever it is given, so send it only keys that ``map`` gives its shard.
    public var replicas: [Int: Replica] { local.supervisor.replicas }
    /// Why shards of this host do not run, by shard.
    public var failures: [Int: TriremeError] { local.supervisor.failures }

    /// Stops a shard's replica if it runs, and starts it again. The other shards go on.
    ///
    /// - Parameter joins: the operator's word that its data is lost, as for a ``Replica``.
    /// - Throws: `invalidArgument` for a shard that does not list this host; `stopped`; or what a replica's start throws.
    public func restart(shard: Int, joins: Bool = false) async throws(TriremeError) {
        try await local.restart(shard, joins: joins)
    }

    /// For the operator of a host with a front: starts a shard that does not run, and does not wait for it.
    package func start(shard: Int, joins: Bool) async throws(TriremeError) {
        try await local.start(shard, joins: joins)
    }

    /// ``change(_:progress:)`` does this at all hosts. This call takes a configuration with added shards, and starts those of them that list this host. The running shards go on as they are.
    ///
    /// - Parameter founding: the operator's word that this added shard has never run, on any host.
    /// - Throws: `invalidConfiguration` where other shards or ranges have changed; or what the start of a new replica throws.
    public func reload(_ configuration: Configuration, founding: Int? = nil) async throws(TriremeError) {
        try await adopt(configuration, founding: founding)
        _ = try await local.startAdded(founding: founding, startsOthers: true)
    }
    /// Takes a configuration that the operator has changed, and starts nothing.
    package func adopt(_ configuration: Configuration, founding: Int?) async throws(TriremeError) {
        if let founding { try configuration.checkMayFound(added: founding, at: id) }
        try local.start.checkReach(in: configuration)
        let present = try await steward.reload(configuration)
        if let founding { try present.checkMayFound(added: founding, at: id) }
    }
    /// Founds one added shard, if any. Returns those of this host that have not started here.
    package func found(added shard: Int?) async throws(TriremeError) -> [Int] {
        try await local.startAdded(founding: shard, startsOthers: false)
    }

    /// Reads the files that `usersFile` and `tls` name again, for remote clients and other hosts.
    public func reloadAccess() throws(TriremeError) { try local.supervisor.listeners?.reloadAccess() }

    /// Ends all replicas, and waits for their threads. Commands in flight get `outcomeUnknown`.
    ///
    /// A replica that ``restart(shard:joins:)`` is starting meanwhile ends before that call throws.
    public func stop() {
        control.withLock { $0 }?.close()
        local.stop()
        Task { [router] in await router.close(timeout: .seconds(1)) }
    }
    package func hasSeat(in shard: Int) -> Bool { links.configuration.shard(shard)?.seat(of: id) != nil }
    package func detour(of shard: Int) -> Detour { local.supervisor.detour(of: shard) }
    package func isAlone(in shard: Int) -> Bool { links.others.count(of: shard) < 2 }
    package func linkSettings(to shard: ShardMap.Entry, like settings: RemoteSettings) throws(TriremeError)
        -> RemoteSettings
    {
        try links.others.settings(for: shard, like: settings)
    }
    package func waitForStarts() { local.waitForStarts() }
    /// Ends each replica as ``Replica/stop(within:)`` does, all side by side. It also waits for a restart in progress.
    public func stop(within timeout: Duration) async {
        control.withLock { $0 }?.close()
        await local.stop(within: timeout)
        await router.close(timeout: min(timeout, .seconds(1)))
    }
}

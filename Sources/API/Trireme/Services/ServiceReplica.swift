// What a typed service embeds: a replica that takes and gives values instead of bytes.
import Logging
import Synchronization
import TriremeAwaits
import TriremeExecution

/// One replica of a `ReplicatedService`.
///
/// ```swift
/// let replica = try await ServiceReplica(configuration, id: 0, dataDirectory: "/var/lib/ledger/0", service: Ledger())
/// let balance = try await replica.submit(.deposit(account: 7, amount: 100))
/// ```
///
/// It runs as a ``Replica`` does, and each call throws what its namesake there throws. ``raw`` has all that needs no types: status, members,
/// snapshots, backups and holds.
public struct ServiceReplica<Service: ReplicatedService>: ServiceEndpoint {
    /// The same replica in the raw layer.
    public let raw: Replica
    @usableFromInline let coder: ServiceCoder<Service>
    @usableFromInline let check: CommandCheck

    /// Opens the data directory, recovers from it, and joins the others. The parameters are those of ``Replica``.
    ///
    /// - Parameter service: in its initial state, the same at every replica and for ever; restored from the snapshot where there is one.
    /// - Throws: also `invalidArgument` when one of the service's types has no encoding, and `stateMachine` when its types or its
    ///   initial state do not fit the cluster's schema. A replica that has yet to learn the schema ends later, and calls `onFailure`.
    public init(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool = false, joins: Bool = false,
        service: consuming sending Service, logger: Logger = Logger(label: "trireme"),
        onFailure: (@Sendable (TriremeError) async -> Void)? = nil
    ) async throws(TriremeError) {
        let coder = try ServiceCoder<Service>()
        guard configuration.partitions == 1 else {
            throw TriremeError(
                .invalidConfiguration,
                "partitions is \(configuration.partitions), and the replica was given one service: pass `partition:` with a "
                    + "PartitionedService, or leave partitions out")
        }
        try await self.init(
            ServiceStates(whole: service), coder, configuration, id: id, in: dataDirectory, format: format,
            joins: joins,
            logger: logger, onFailure: onFailure)
    }

    /// The same with a state in parts that execute side by side.
    ///
    /// - Parameter partition: makes one in its initial state, given its place; called `Configuration.partitions` times.
    public init(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool = false, joins: Bool = false,
        partition: (Int) -> sending Service, logger: Logger = Logger(label: "trireme"),
        onFailure: (@Sendable (TriremeError) async -> Void)? = nil
    ) async throws(TriremeError) where Service: PartitionedService {
        let coder = try ServiceCoder<Service>()
        try configuration.validate()
        try await self.init(
            ServiceStates(partitions: configuration.partitions) { partition($0) }, coder, configuration, id: id,
            in: dataDirectory, format: format, joins: joins, logger: logger, onFailure: onFailure)
    }

    private init(
        _ states: ServiceStates<Service>, _ coder: ServiceCoder<Service>, _ configuration: Configuration, id: Int,
        in dataDirectory: String, format: Bool, joins: Bool, logger: Logger,
        onFailure: (@Sendable (TriremeError) async -> Void)?
    ) async throws(TriremeError) {
        let history = try ServiceHistory(
            directory: dataDirectory, coder.wires, initialDigest: states.digest(coder.wires),
            role: configuration.member(id)?.role, logger: logger)
        raw = try await Replica(
            configuration, id: id, dataDirectory: dataDirectory, format: format, joins: joins,
            machine: coder.wires.machines(of: states), logger: logger, onFailure: onFailure)
        (self.coder, check) = (coder, raw.commandCheck)
        history.noteStart(logger: logger)
    }

    /// For a replica that runs already.
    package init(_ raw: Replica, coder: ServiceCoder<Service>) {
        var coder: ServiceCoder<Service> = coder
        coder.owner = raw.host.schemas?.owner
        (self.raw, self.coder, check) = (raw, coder, raw.commandCheck)
    }

    // MARK: Commands

    /// Submits one command and waits for its reply. To retry safely after `outcomeUnknown`, use a session.
    ///
    /// - Throws: also `unsupportedVersion` while the command's version, case or field is not in force, and `invalidArgument` when the service has refused it
    ///   for another reason. It was not executed then.
    @inlinable @discardableResult public nonisolated(nonsending) func submit(
        _ command: Service.Command, id: CommandID? = nil, deadline: Deadline? = nil,
        durability: ReplyDurability = .quorum, whenFull: WhenFull = .wait, timeout: Duration? = nil
    ) async throws(TriremeError) -> Service.Reply {
        try await submitWithPosition(
            command, id: id, deadline: deadline, durability: durability, whenFull: whenFull, timeout: timeout
        ).reply
    }

    /// As ``submit(_:id:deadline:durability:whenFull:timeout:)``, and with the command's position in the order.
    @inlinable @inline(__always) public nonisolated(nonsending) func submitWithPosition(
        _ command: Service.Command, id: CommandID? = nil, deadline: Deadline? = nil,
        durability: ReplyDurability = .quorum, whenFull: WhenFull = .wait, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: Service.Reply, position: CommandPosition) {
        let call: AwaitedCall = try raw.call(
            id: id, deadline: deadline, durability: durability, whenFull: whenFull, timeout: timeout)
        coder.fill(call, with: command)
        try coder.owner?.admit(call.bytes, mayBeRetry: id != nil)
        // A retry's first copy may have been executed at a replica that knows a later schema.
        if id == nil, check.isNeeded.load(ordering: .relaxed) { try check.admit(call.bytes) }
        await call.run(keeping: raw)
        return (try coder.reply(of: call), call.position)
    }

    /// The form that `ServiceEndpoint` needs: without an id, and with the default durability.
    @inlinable @inline(__always) @_disfavoredOverload public nonisolated(nonsending) func submitWithPosition(
        _ command: Service.Command, deadline: Deadline?, timeout: Duration?
    )
        async throws(TriremeError) -> (reply: Service.Reply, position: CommandPosition)
    {
        try await submitWithPosition(command, id: nil, deadline: deadline, timeout: timeout)
    }

    /// Opens a session, whose commands are executed once however often they are sent.
    public func openSession(
        idle: Duration = Session.defaultIdle, keepsAlive: Bool = false, timeout: Duration? = nil
    ) async throws(TriremeError) -> ServiceSession<Service> {
        ServiceSession(
            raw: try await raw.openSession(idle: idle, keepsAlive: keepsAlive, timeout: timeout), coder: coder)
    }

    /// A client for one thread that submits many commands.
    public func client(
        outstanding: Int = 16_384, durability: ReplyDurability = .quorum
    ) throws(TriremeError) -> ServiceClient<Service> {
        ServiceClient(try raw.client(outstanding: outstanding, durability: durability), coder: coder, check: check)
    }

    /// Runs a client on the replica's own thread: see ``Replica/startAgent(watching:outstanding:durability:_:)``. `work` must never block.
    @discardableResult public func startAgent(
        watching descriptor: Int32? = nil, outstanding: Int = 16_384, durability: ReplyDurability = .quorum,
        _ work: sending @escaping (inout ServiceAgentClient<Service>) -> Void
    ) throws(TriremeError) -> Agent {
        let client = try raw.host.agentClient(outstanding: outstanding, durability: durability)
        let box = AgentBox(ServiceAgentClient(ServiceClient(client, coder: coder, check: check)))
        return try Agent(at: raw.host, port: box.value.client.base.port, watching: descriptor) { turn in
            box.value.turn = turn
            work(&box.value)
            turn = box.value.turn
        }
    }

    // MARK: Queries

    /// Asks the state at this replica. Nothing is logged, and a query that throws may be repeated at any replica.
    /// It also returns the position of the state that has answered. The events after it are those that the answer lacks.
    @inlinable @inline(__always) public nonisolated(nonsending) func queryWithPosition(
        _ query: Service.Query, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    ) async throws(TriremeError) -> (answer: Service.Answer, position: CommandPosition) {
        try await coder.answer(to: query, by: raw.call(reading: strength, timeout: timeout), keeping: raw)
    }

    // MARK: The end

    /// Ends the replica at once. Commands in flight get `outcomeUnknown`.
    public func stop() { raw.stop() }

    /// Hands the order to another member, answers the commands in flight, and ends; after the timeout as with ``stop()``.
    public func stop(within timeout: Duration) async { await raw.stop(within: timeout) }
}

extension Replica {
    /// A witness has no types, and refuses every command anyway.
    fileprivate var commandCheck: CommandCheck { host.schemas?.check ?? CommandCheck() }
}

// What a service embeds: one replica of its state machine.
import CTrireme
import Logging
import TriremeAwaits
import TriremeControl
import TriremeCore
import TriremeExecution
import TriremeRuntime

/// One replica of a replicated state machine, running on threads of its own.
///
/// ```swift
/// let replica = try await Replica(configuration, id: 0, dataDirectory: "/var/lib/ledger/0", stateMachine: Ledger())
/// let reply = try await replica.submit(bytes)
/// ```
///
/// It runs until ``stop()``, or until nobody refers to it or to one of its clients any more; its ports and its data directory are
/// free then. A replica that ends by itself (a failing disk, say) stops answering, logs why, and calls `onFailure`.
public final class Replica: Sendable {
    package let host: ReplicaHost
    package let configuration: Configuration
    let submitters: Submitters
    package let dataDirectory: String
    let isDurable: Bool

    /// Opens the data directory, recovers from it, and joins the others. Returns once the replica runs, which does not mean that
    /// a quorum of them does. A task that is cancelled meanwhile gives the start up.
    ///
    /// - Parameters:
    ///   - configuration: the same at every replica.
    ///   - id: which of its members this is.
    ///   - dataDirectory: this replica's own; locked while it runs. A relative path counts from the present working directory.
    ///   - format: prepares the directory if it is absent or empty, so every start may pass it. The replica then joins the cluster if a
    ///     member has data, and otherwise founds it once all founders run. Without it an empty directory is refused.
    ///   - joins: prepares an absent or empty directory, and never founds a cluster. The replica fetches the state from the others, and
    ///     its votes count once they have readmitted it.
    ///   - stateMachine: in its initial state; restored from the snapshot where there is one. It need not be `Sendable`.
    ///   - logger: takes what an operator should know: who orders, which members are silent, what is wrong and how to fix it. A thread of its own
    ///     calls it, so a slow one delays no command.
    ///   - onFailure: called once if the replica ends by itself, with the reason. It may start another one in the same directory.
    /// - Throws: ``TriremeError`` with one sentence: what, found, needed, how to mend it. Nothing then runs. Its code says what was
    ///   refused: `invalidConfiguration`, `dataDirectory`, `locked`, `wrongCluster`, `damagedLog`, `diskFull`, `storage`, `network`,
    ///   `unsupportedMachine`, `unsupportedVersion`, `stateMachine`, or `stopped` when the task was cancelled.
    public convenience init<Machine: StateMachine & ~Copyable>(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool = false, joins: Bool = false,
        stateMachine: consuming sending Machine, logger: Logger = Logger(label: "trireme"),
        onFailure: (@Sendable (TriremeError) async -> Void)? = nil
    ) async throws(TriremeError) {
        try await self.init(
            configuration, id: id, dataDirectory: dataDirectory, format: format, joins: joins,
            machine: StateMachines(stateMachine),
            logger: logger, onFailure: onFailure)
    }

    /// The same with a state in parts that execute side by side: ``PartitionedStateMachine``.
    ///
    /// - Parameter partition: makes one in its initial state, given its place; called ``Configuration/partitions`` times.
    public convenience init<Machine: PartitionedStateMachine & ~Copyable & Sendable>(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool = false, joins: Bool = false,
        partition: (Int) -> Machine, logger: Logger = Logger(label: "trireme"),
        onFailure: (@Sendable (TriremeError) async -> Void)? = nil
    ) async throws(TriremeError) {
        try configuration.validate()
        try await self.init(
            configuration, id: id, dataDirectory: dataDirectory, format: format, joins: joins,
            machine: StateMachines(partitions: configuration.partitions, partition), logger: logger,
            onFailure: onFailure)
    }

    /// The same with partitions that are not `Sendable`.
    public convenience init<Machine: PartitionedStateMachine & ~Copyable>(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool = false, joins: Bool = false,
        partition: (Int) -> sending Machine, logger: Logger = Logger(label: "trireme"),
        onFailure: (@Sendable (TriremeError) async -> Void)? = nil
    ) async throws(TriremeError) {
        try configuration.validate()
        try await self.init(
            configuration, id: id, dataDirectory: dataDirectory, format: format, joins: joins,
            machine: StateMachines(partitions: configuration.partitions, partition), logger: logger,
            onFailure: onFailure)
    }

    /// Starts a witness, which stores and votes, and has no state machine. It refuses commands and reads.
    ///
    /// - Parameter configuration: the ``configurationInForce`` of another member, after ``addMember(address:role:id:force:)``.
    public convenience init(
        witnessOf configuration: Configuration, id: Int, dataDirectory: String, joins: Bool = false,
        logger: Logger = Logger(label: "trireme"), onFailure: (@Sendable (TriremeError) async -> Void)? = nil
    ) async throws(TriremeError) {
        if let role = configuration.member(id)?.role, role != .witness {
            let advice: Sentence = "add a witness with \(.memberAdd), and pass what \(.memberFilePrints)"
            throw TriremeError(
                .invalidConfiguration,
                "member \(id) is a \(role.rawValue) in the configuration, and needs a state machine: pass one, or "
                    + advice.worded(.swift))
        }
        try await self.init(
            configuration, id: id, dataDirectory: dataDirectory, format: false, joins: joins,
            machine: StateMachines(NoStateMachine()), logger: logger, onFailure: onFailure)
    }

    convenience init(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool, joins: Bool,
        machine: StateMachines, logger: Logger, onFailure: (@Sendable (TriremeError) async -> Void)?
    ) async throws(TriremeError) {
        var start = ReplicaStart(
            configuration, id: id, dataDirectory: absolute(dataDirectory), format: format, joins: joins,
            machine: machine,
            logger: logger)
        start.wording = .swift
        // A replica logs its end only if somebody listens for it.
        try await self.init(start, onFailure: onFailure ?? { _ in })
    }

    /// For a task. Its errors have the start's wording.
    ///
    /// - Parameter goesOn: asked ten times a second by another thread, while the replica starts.
    package convenience init(
        _ start: ReplicaStart, onFailure: (@Sendable (TriremeError) async -> Void)?,
        goesOn: @escaping @Sendable (StartProgress) -> Bool = { _ in true }
    ) async throws(TriremeError) {
        let (wording, isCancelled) = (start.wording, Flag())
        var start = start
        if let onFailure { start.onFailure = { failure in Task { await onFailure(failure.worded(wording)) } } }
        // Recovery may read for minutes.
        let result = await withTaskCancellationHandler {
            await awayFromTasks { [start] in
                Result { () throws(TriremeError) in try ReplicaHost.start(start) { !isCancelled.isSet && goesOn($0) } }
            }
        } onCancel: {
            isCancelled.set()
        }
        try self.init(try result.mapError { $0.worded(wording) }.get(), start)
    }

    /// For a thread that may block. The replica's threads inherit its CPUs and its signal mask.
    package convenience init(blocking start: ReplicaStart, goesOn: (StartProgress) -> Bool = { _ in true })
        throws(TriremeError)
    {
        try self.init(try ReplicaHost.start(start, goesOn: goesOn), start)
    }

    private convenience init(_ host: ReplicaHost, _ start: ReplicaStart) throws(TriremeError) {
        try self.init(host, start.configuration, dataDirectory: start.dataDirectory)
        guard start.opensControl else { return }
        host.operatorAccess.open(to: host, directory: start.dataDirectory, logger: host.logger, lead: start.lead)
    }

    /// For a host that runs already: the benchmark starts its own.
    package init(_ host: ReplicaHost, _ configuration: Configuration, dataDirectory: String)
        throws(TriremeError)
    {
        self.host = host
        self.configuration = configuration
        self.dataDirectory = dataDirectory
        isDurable = configuration.durability == .disk
        submitters = try Submitters(host)
    }

    /// Submits one command and waits for its reply.
    ///
    /// It costs one allocation. The task goes on in the thread that has taken the reply, if it is quick and has no actor or executor of its own.
    ///
    /// It ends when its task is cancelled: at once, or within 20 ms if the command has just left. That one may be executed or not.
    ///
    /// - Parameters:
    ///   - id: for a caller that numbers a session's commands itself, such as a gateway that passes on its clients' retries. A ``Session`` does
    ///     that for you.
    ///   - deadline: the command is not executed after it. `timeout` only ends the waiting.
    ///   - durability: whether the reply waits until more members than a quorum hold the command. Each class goes its own
    ///     way: two commands of different classes are ordered only where one is submitted after the other's reply. A class takes
    ///     one of the replica's 64 clients, from its first command on.
    ///   - whenFull: what to do while the replica has no room.
    ///   - timeout: how long to wait for the reply, room included; `nil`: as long as it takes. The wait for room ends sooner if the
    ///     reply would come too late.
    /// - Throws: ``TriremeError`` `overloaded` (with `.fail`, or when a class finds no client left), `commandTooLarge`,
    ///   `unattainableDurability`, `diskFull`, `damagedLog`, `unavailable`, `stopped`; `notSubmitted` when the task was cancelled or the time was
    ///   up before the replica took the command; or `outcomeUnknown` when either happened later, and when the replica ended, or found that
    ///   it can execute nothing more, with the command in flight. With an `id` or a `deadline` also `expired`,
    ///   `sessionEnded`, `replyDropped`, `numberRetired`, `wrongCluster` or `invalidArgument`.
    @inlinable public nonisolated(nonsending) func submit(
        _ command: [UInt8], id: CommandID? = nil, deadline: Deadline? = nil, durability: ReplyDurability = .quorum,
        whenFull: WhenFull = .wait, timeout: Duration? = nil
    ) async throws(TriremeError) -> [UInt8] {
        try await submitWithPosition(
            command, id: id, deadline: deadline, durability: durability, whenFull: whenFull, timeout: timeout
        ).reply
    }

    /// As ``submit(_:id:deadline:durability:whenFull:timeout:)``, and with the command's position in the order.
    @inlinable @inline(__always) public nonisolated(nonsending) func submitWithPosition(
        _ command: [UInt8], id: CommandID? = nil, deadline: Deadline? = nil, durability: ReplyDurability = .quorum,
        whenFull: WhenFull = .wait, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition) {
        try await call(id: id, deadline: deadline, durability: durability, whenFull: whenFull, timeout: timeout)
            .reply(to: command, keeping: self)
    }

    @usableFromInline package func call(
        id: CommandID?, deadline: Deadline?, durability: ReplyDurability, whenFull: WhenFull, timeout: Duration?
    ) throws(TriremeError) -> AwaitedCall {
        try submitters.forCommands(durability).call(
            CallTerms(Envelope(id, deadline, in: host.cluster), whenFull: whenFull, timeout: timeout))
    }
    @usableFromInline package func call(reading strength: ReadStrength, timeout: Duration?) throws(TriremeError)
        -> AwaitedCall
    {
        if let timeout, timeout <= .zero { throw .readLate }
        return try submitters.forReads(strength).call(CallTerms(reading: strength, timeout: timeout))
    }

    /// An executor with one thread, for tasks that shall not depend on Swift's pool. They must not block or compute for long. Each call returns
    /// the same one, which takes one of the replica's 64 clients. An await costs more on it than without it.
    ///
    /// ```swift
    /// Task(executorPreference: try replica.taskExecutor()) { try await serve(connection) }
    /// ```
    public func taskExecutor() throws(TriremeError) -> any TaskExecutor { try submitters.executor() }

    /// Opens a session, whose commands are executed once however often they are sent.
    ///
    /// If this throws `outcomeUnknown`, call it again. A session that was opened all the same expires.
    ///
    /// - Parameters:
    ///   - idle: the session expires when nothing of it is ordered for so long, by the agreed time: 10 ms to 30 days. Make it longer than the
    ///     outages that its commands shall outlast.
    ///   - keepsAlive: whether the session sends a keep-alive three times within that, as long as the object exists.
    /// - Throws: `tooManySessions`; or as
    ///   ``submit(_:id:deadline:durability:whenFull:timeout:)``.
    public func openSession(
        idle: Duration = Session.defaultIdle, keepsAlive: Bool = false, timeout: Duration? = nil
    ) async throws(TriremeError) -> Session {
        let reply = try await submit(.open(idle: idle, host.limits.sessions), for: nil, timeout: timeout).reply
        guard let id = reply.withUnsafeBytes({ SessionID(reply: $0, in: host.cluster) }) else {
            throw .malformedEnvelope
        }
        return Session(id, at: self, keptAliveEvery: keepsAlive ? idle / 3 : nil)
    }
    func submit(_ control: SessionControl, for id: CommandID?, timeout: Duration?) async throws(TriremeError)
        -> AwaitedCall.Reply
    {
        try await submit(control: control.withBytes { Array($0) }, for: id, timeout: timeout)
    }
    func submit(control: [UInt8], for id: CommandID?, timeout: Duration?) async throws(TriremeError)
        -> AwaitedCall.Reply
    {
        try await submitters.forCommands(.quorum)
            .call(CallTerms(Envelope(controlling: id, in: host.cluster), whenFull: .wait, timeout: timeout))
            .reply(to: control, keeping: self)
    }

    /// The time that a command would see now, in microseconds since 1970; `nil` while this replica does not know it.
    public var agreedTime: UInt64? { host.agreedTime }

    /// Reads the state at this replica. The state machine's `answer(queries:replies:)` answers, and nothing is logged.
    ///
    /// ```swift
    /// let balance = try await replica.read(query)
    /// let (_, position) = try await replica.submitWithPosition(deposit)
    /// let mine = try await otherReplica.read(query, .atLeast(position))
    /// ```
    ///
    /// A read that throws had no effect, and may be repeated at any replica.
    ///
    /// - Parameters:
    ///   - query: no more bytes than one batch holds.
    ///   - strength: what the read has to see. Each of the three takes one of the replica's 64 clients, from its first read on.
    ///   - timeout: how long to wait for the answer; `nil`: until the replica answers or refuses.
    /// - Throws: ``TriremeError`` `unavailable` when the replica cannot confirm that its state is fresh enough, or the time is up; the message
    ///   says why. `invalidArgument` when the state machine answers no reads, or the position is not decided. `wrongCluster` for another
    ///   cluster's position. `commandTooLarge`, `damagedLog`, `stopped`; `notSubmitted` when the task was cancelled.
    @inlinable public nonisolated(nonsending) func read(
        _ query: [UInt8], _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    ) async throws(TriremeError) -> [UInt8] {
        try await readWithPosition(query, strength, timeout: timeout).reply
    }

    /// As ``read(_:_:timeout:)``, and with the position of the state that was read. A later read at that position sees no older state.
    @inlinable @inline(__always) public nonisolated(nonsending) func readWithPosition(
        _ query: [UInt8], _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition) {
        try await call(reading: strength, timeout: timeout).reply(to: query, keeping: self)
    }

    /// A client for one thread: no lock, no allocation.
    ///
    /// The class belongs to the client and not to the request: a client's commands share batches, so that a batch has one class
    /// and a command costs nothing for it; and replies come in order, where one that waits would hold up those behind it. A thread
    /// that needs two classes takes two clients.
    ///
    /// - Parameters:
    ///   - outstanding: commands that may be unanswered at a time: 1 to 16,777,216. The default fills the default window with small
    ///     commands. With ``ReplyDurability/quorumPlus(_:)`` they may wait for long; their replies take memory meanwhile.
    ///   - durability: whether its replies wait until more members than a quorum hold the commands.
    /// - Throws: `overloaded` when there are too many clients (64); `unattainableDurability` when there are not so many members;
    ///   `invalidArgument`.
    public func client(
        outstanding: Int = 16_384, durability: ReplyDurability = .quorum
    ) throws(TriremeError) -> Client {
        try host.client(outstanding: outstanding, durability: durability, keepsReplica: true)
    }

    /// Runs a client on the replica's own thread, where commands and replies need no wake-up.
    ///
    /// - Parameters:
    ///   - descriptor: leads to a call whenever it is readable. For several sockets, pass an epoll descriptor.
    ///   - work: called in each turn of the reactor before a batch is sealed, and again when outcomes have come. It must never block: the
    ///     replica stalls meanwhile.
    /// - Throws: as ``client(outstanding:durability:)``, and `overloaded` beyond 16 agents.
    @discardableResult public func startAgent(
        watching descriptor: Int32? = nil, outstanding: Int = 16_384, durability: ReplyDurability = .quorum,
        _ work: sending @escaping (inout AgentClient) -> Void
    ) throws(TriremeError) -> Agent {
        try host.startAgent(watching: descriptor, outstanding: outstanding, durability: durability, work)
    }

    /// Asks this replica, if it is the sequencer, to let go in favour of another member (PROTOCOL §4).
    public func handOver(to member: Int) {
        let acceptors = board.report.shape.acceptors.members
        guard acceptors.contains(member) else {
            host.logger.warning(
                "handOver(to: \(member)) asks nobody: the members that can order are \(Configuration.words(acceptors))")
            return
        }
        host.handOver(to: member)
    }

    /// Lets a replica whose ``ReplicaStatus/role-swift.property`` is `observer` take part again although ``Configuration/readmission`` is manual, or
    /// its disk has forgotten something twice within a day. Its votes count once the others have readmitted it.
    public func readmit() { host.allowReadmission() }

    /// Where the reactor leaves what ``status`` shows.
    var board: ReportBoard { host.board }

    /// What it counts, for the module TriremeMetrics.
    package var metrics: [MetricFamily] { host.metrics }
    package var hasEnded: Bool { host.hasEnded }

    /// Why the replica ended by itself, if it did.
    public var failure: String? { host.failure?.worded(.swift).text }

    /// Ends the replica and waits for its threads. Commands under way get ``TriremeError/Code/outcomeUnknown``.
    public func stop() { host.stop() }

    /// Ends the replica without cutting anything off: another member takes over the order, and the commands in flight are answered, those of
    /// a ``Client`` too. New commands are refused as `stopped`. It also takes a snapshot if that is quick, so that the next program replays nothing.
    ///
    /// - Parameter patience: how long that may take; then it ends as with ``stop()``. A state machine that is stuck then is left behind: it
    ///   keeps the ports and the data directory until it returns.
    public func stop(within patience: Duration) async {
        let deadline = trm_monotonic_nanoseconds() + patience.wholeNanoseconds
        let submitters = submitters.all
        for submitter in submitters { submitter.retire() }
        await host.letGo(milliseconds: Int(patience.wholeNanoseconds / 2_000_000))
        while trm_monotonic_nanoseconds() < deadline, submitters.contains(where: \.isBusy) {
            try? await Task.sleep(for: .milliseconds(1))
        }
        await host.drainClients(by: deadline)
        await host.takeLastSnapshot(by: deadline)
        await awayFromTasks { [host] in host.stop(by: deadline) }
    }
}

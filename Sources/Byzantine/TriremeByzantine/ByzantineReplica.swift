// What a service embeds where the members need not trust each other (docs/coding/byzantine.md).
import CTrireme
import Logging
import TriremeByzantineCore

/// One of four or seven members, of which one or two may do anything. The others still agree, and go on.
///
/// ```swift
/// let replica = try await ByzantineReplica(configuration, id: 0, dataDirectory: directory, format: true, service: Ledger())
/// let balance = try await replica.submit(.book(account: 7, amount: 100))
/// ```
///
/// A liar can submit any command. So the service has to check `ServiceContext.member`, and must not trap on any value.
public struct ByzantineReplica<Service: ReplicatedService>: Sendable {
    /// The service goes to the member's thread, and stays there.
    private struct Sent: @unchecked Sendable { let service: Service }
    /// Every signature covers this layout as it was at the founding, so its names never change.
    private struct AllTypes {
        let messages: (Service.Command, Service.Reply, Service.Query, Service.Answer, Service.Event)
        let state: Service
    }
    /// Members with other ones would execute a command differently. Replies, queries and answers never leave their member.
    private typealias SharedTypes = (Service.Command, Service.Event, Service)

    private let thread: MemberThread
    @usableFromInline let coder: ServiceCoder<Service>
    private var shared: MemberShare { thread.shared }

    /// Opens the data directory, recovers from it, and joins the others. It does not wait for them.
    ///
    /// - Parameters:
    ///   - configuration: with a `publicKey` for each member, and this member's own `keyFile`.
    ///   - format: allows an empty directory, and may stay in the program. Such a member joins its cluster if that exists, and else founds it
    ///     with all others. A used directory restarts.
    ///   - joins: makes the directory of a member that has lost its own, and never founds. The member fetches a snapshot, and then votes again.
    ///   - joinToken: another member's ``ByzantineStatus/joinToken``. A first start needs it once this program has other queries, replies or
    ///     names of types than the founders had.
    ///   - backup: with `format`, the state with which a new cluster begins. A member that joins a running cluster only checks it.
    ///   - service: in its initial state, the same at every member.
    ///   - onFailure: called if the member ends by itself, as when its disk fails.
    /// - Throws: also `invalidConfiguration` or `invalidArgument` for a setting or a kind of service that is not offered, by its name.
    public init(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool = false, joins: Bool = false,
        joinToken: String? = nil, backup: ByzantineBackup? = nil, service: consuming sending Service,
        logger: Logger = Logger(label: "trireme"),
        onFailure: (@Sendable (TriremeError) async -> Void)? = nil
    ) async throws(TriremeError) {
        try await self.init(
            configuration, id: id, dataDirectory: dataDirectory, format: format, joins: joins, joinToken: joinToken,
            backup: backup,
            service: service,
            logger: logger, onFailure: onFailure, filter: nil)
    }

    /// - Parameter filter: makes a liar of the member.
    package init(
        _ configuration: Configuration, id: Int, dataDirectory: String, format: Bool, joins: Bool,
        joinToken: String? = nil, backup: ByzantineBackup?,
        service: consuming sending Service, logger: Logger, onFailure: (@Sendable (TriremeError) async -> Void)?,
        filter: (@Sendable (Signer) -> any MessageFilter)?
    ) async throws(TriremeError) {
        let (coder, sent) = (try ServiceCoder<Service>(), Sent(service: service))
        let (dataDirectory, versions) = (absolute(dataDirectory), try Self.versions(of: sent.service))
        try Self.check(format: format, joins: joins, backup, for: configuration.clusterID)
        let types = EncodedTypes(all: AllTypes.self, shared: SharedTypes.self) { [wire = coder.wires.command] in
            TypedRunner<Service>.brokenLimit(in: $0, wire) == nil
        }
        let setup = try await awayFromTasks {
            configuration.awaitOwnName(of: id) { logger.warning("\($0)") }
            return Result { () throws(TriremeError) in
                try MemberSetup(configuration, id: id, types: types, versions: versions, joinToken: joinToken)
            }
        }.get()
        try ReplicaHost.checkFileSystem(
            configuration, dataDirectory: dataDirectory, logDevice: nil, logger: logger, offersMemory: false)
        for member in setup.configuration.members where IPAddress(member.address) == nil {
            logger.warning(
                "members: \"\(member.address)\" cannot be looked up, so member \(member.id) is not heard until it can"
            )
        }
        let shared = try MemberShare(setup, logger: logger)
        self.coder = coder
        thread = try await MemberThread(shared, onFailure: onFailure) { (started) throws(TriremeError) in
            let runner = try TypedRunner(sent.service, wires: coder.wires, shared)
            try MemberReactor(shared, runner).run(
                at: dataDirectory, format ? .founding : joins ? .joining : .again, backup: backup, filter: filter,
                started: started)
        }
    }

    private static func versions(of service: Service) throws(TriremeError) -> ClosedRange<UInt64> {
        guard !(Service.self is any ShardedService.Type) else {
            throw TriremeError(
                .invalidArgument,
                "\(Service.self) is a ShardedService, and shards and their transactions are not offered where members need not trust each other: "
                    + "make it a plain ReplicatedService")
        }
        guard service.newestVersion == .min, Service.oldestVersion >= 1, Service.oldestVersion <= Service.newestVersion
        else {
            throw TriremeError(
                .invalidArgument,
                "\(Service.self) needs a static newestVersion that is at least its oldestVersion, and at least 1: correct them"
            )
        }
        return UInt64(Service.oldestVersion)...UInt64(Service.newestVersion)
    }

    private static func check(format: Bool, joins: Bool, _ backup: ByzantineBackup?, for cluster: ClusterID)
        throws(TriremeError)
    {
        let mistake =
            format && joins
            ? "format founds a cluster, and joins returns to one: pass one of them"
            : backup != nil && !format
                ? "a backup only founds a new cluster: pass format with it, or leave it out"
                : backup?.cluster == cluster
                    ? "the backup is of this clusterID, whose signatures must not count again: give the new cluster a new one"
                    : nil
        if let mistake { throw TriremeError(.invalidArgument, mistake) }
    }

    private func run(_ work: Request.Work, timeout: Duration?) async throws(TriremeError) -> Request.Outcome {
        let refusal = shared.setup.configuration.refuseAfterMilliseconds
        let limit = (timeout ?? (refusal > 0 ? .milliseconds(refusal) : nil)).map {
            max($0, .zero).attoseconds / 1_000_000_000
        }
        let deadline = limit.map { UInt64(clamping: $0 + Int128(trm_monotonic_nanoseconds())) } ?? .max
        defer { extendLifetime(thread) }
        return try await Request(work, deadline: deadline).run(in: shared.inbox)
    }

    private func position(_ place: OrderPosition) -> CommandPosition {
        CommandPosition(cluster: shared.setup.configuration.clusterID, slot: place.slot, index: place.index)
    }

    // MARK: Commands

    /// Submits one command and waits for its reply. A quorum has it on disk by then.
    ///
    /// - Parameter timeout: `nil` stands for `Configuration.refuseAfterMilliseconds`.
    /// - Throws: `outcomeUnknown` where the command may have been executed. After any other error it was not.
    @discardableResult public func submit(_ command: Service.Command, timeout: Duration? = nil)
        async throws(TriremeError) -> Service.Reply
    {
        try await submitWithPosition(command, timeout: timeout).reply
    }

    /// As ``submit(_:timeout:)``, and with the command's position in the order.
    public func submitWithPosition(_ command: Service.Command, timeout: Duration? = nil) async throws(TriremeError) -> (
        reply: Service.Reply, position: CommandPosition
    ) {
        let outcome = try await run(try work([command]), timeout: timeout)
        return (try reply(outcome.replies[0], to: command), position(outcome.position))
    }

    /// Submits commands that are executed one after the other, and waits for all. That is much cheaper than a task for each.
    ///
    /// - Returns: for each command its reply, or why the service has refused it.
    /// - Throws: as ``submit(_:timeout:)``, and `commandTooLarge` where they do not fit into one batch together.
    @inlinable public func submit(contentsOf commands: [Service.Command], timeout: Duration? = nil)
        async throws(TriremeError) -> [Result<Service.Reply, TriremeError>]
    {
        guard !commands.isEmpty else { return [] }
        // The caller's compiler specializes this loop. A generic one would look up the metadata of its types for each reply.
        return zip(try await encodedReplies(to: commands, timeout: timeout), commands).map { bytes, command in
            Result { () throws(TriremeError) in try reply(bytes, to: command) }
        }
    }

    @usableFromInline func encodedReplies(to commands: [Service.Command], timeout: Duration?)
        async throws(TriremeError) -> [[UInt8]?]
    {
        try await run(try work(commands), timeout: timeout).replies
    }

    private func work(_ commands: [Service.Command]) throws(TriremeError) -> Request.Work {
        let limit = shared.setup.terms.batchBytes
        var payload: [UInt8] = []
        var buffer = WireBuffer()
        for command in commands where payload.count <= limit {
            coder.wires.command.withBytes(of: command, using: &buffer) { bytes in
                withUnsafeBytes(of: UInt32(clamping: bytes.count).littleEndian) { payload += $0 }
                payload += bytes.prefix(limit)
                payload += repeatElement(0, count: -bytes.count & 3)
            }
        }
        guard payload.count <= limit else {
            throw TriremeError(
                .commandTooLarge,
                "\(commands.count == 1 ? "the command takes" : "the \(commands.count) commands take") more than the \(limit) bytes that a batch holds, "
                    + "with 4 for each command: submit less at once")
        }
        if let broken = TypedRunner<Service>.brokenLimit(in: payload, coder.wires.command) {
            throw TriremeError(
                .invalidArgument,
                (commands.count == 1 ? "the command was refused" : "nothing was submitted: one command was refused")
                    + ", since \(broken.advice)")
        }
        return .commands(payload, count: commands.count)
    }

    @inlinable func reply(_ bytes: [UInt8]?, to command: Service.Command) throws(TriremeError) -> Service.Reply {
        guard let bytes else {
            throw TriremeError(
                .outcomeUnknown, "the command was executed, and its reply is too large or nests too deep")
        }
        if let reply = bytes.withUnsafeBytes({ $0.isEmpty ? nil : coder.wires.reply.value(from: $0) }) { return reply }
        return try coder.reply(bytes, to: coder.wires.command.encode(command))
    }

    // MARK: Queries and events

    /// Asks the state at this member. Unless the strength is `.local`, the answer has every command that was acknowledged before, anywhere.
    public func query(_ query: Service.Query, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil)
        async throws(TriremeError)
        -> Service.Answer
    {
        try await queryWithPosition(query, strength, timeout: timeout).answer
    }

    /// Also returns the position of the state that has answered. The events after it are those that the answer lacks.
    public func queryWithPosition(
        _ query: Service.Query, _ strength: ReadStrength = .linearizable, timeout: Duration? = nil
    )
        async throws(TriremeError) -> (answer: Service.Answer, position: CommandPosition)
    {
        let bytes = coder.wires.query.encode(query)
        let outcome = try await run(.query(bytes, isLinearizable: strength != .local), timeout: timeout)
        guard let answer = outcome.replies.first ?? nil else {
            throw TriremeError(.invalidArgument, "the answer is too large or nests too deep: ask for less")
        }
        return (try coder.answer(answer, to: bytes), position(outcome.position))
    }

    /// The events after a position, and then each new one. Every honest member gives the same events at the same positions.
    ///
    /// A member keeps `feeds.eventBytes` of them in memory, and after a start only those since its snapshot. The sequence throws `trimmed`
    /// for an earlier position.
    ///
    /// - Parameter position: that of the last event that the consumer has; `nil` for all that the cluster ever emitted.
    public func events(after position: FeedPosition?) -> ByzantineEvents<Service> {
        ByzantineEvents(store: shared.events, coder: coder, position: position, retractions: shared.events.retractions)
    }

    // MARK: Operation

    /// How this member and the others fare, and who has provably lied.
    public var status: ByzantineStatus { shared.status }

    /// Has all members take a snapshot, and writes it to a new file once a quorum has signed it. It has every command that was acknowledged before.
    ///
    /// - Parameter allowStale: needs no quorum. It writes the newest signed snapshot that this member has, and the commands after it that this
    ///   member has committed to. Another member may have later ones.
    /// - Returns: its slot.
    @discardableResult public func backup(to path: String, allowStale: Bool = false, timeout: Duration = .seconds(120))
        async throws(TriremeError) -> UInt64
    {
        try ByzantineBackup.refuseExisting(path)
        let contents = allowStale ? try await storedState(timeout: timeout) : try await newSnapshot(timeout: timeout)
        try await awayFromTasks { Result { () throws(TriremeError) in try contents.write(to: path) } }.get()
        return contents.slot
    }

    private func storedState(timeout: Duration) async throws(TriremeError) -> ByzantineBackup.Contents {
        let outcome = try await askForSnapshot(isNew: false, timeout: timeout)
        guard let contents = outcome.backup, !contents.snapshot.checkpoint.isFounding else {
            throw TriremeError(
                .unavailable, "this member has no signed snapshot, so no backup was written: try another member")
        }
        shared.log(
            .warning,
            "a stale backup lacks any command after slot \(contents.slot), and this member has reached slot \(outcome.position.slot): "
                + "if a quorum can run again, write a backup without allowStale")
        return contents
    }

    private func newSnapshot(timeout: Duration) async throws(TriremeError) -> ByzantineBackup.Contents {
        let end = ContinuousClock.now + timeout
        var outcome = try await askForSnapshot(isNew: true, timeout: timeout)
        let first = outcome.position.slot
        while true {
            if let contents = outcome.backup, contents.slot >= first, !contents.snapshot.checkpoint.isFounding {
                return contents
            }
            // Members ignore a request that comes soon after a snapshot.
            try? await Task.sleep(for: .milliseconds(50))
            guard .now < end else { throw ByzantineBackup.timedOut(needsQuorum: true) }
            outcome = try await askForSnapshot(isNew: true, timeout: end - .now)
        }
    }

    private func askForSnapshot(isNew: Bool, timeout: Duration) async throws(TriremeError) -> Request.Outcome {
        do { return try await run(.snapshot(isNew: isNew), timeout: timeout) } catch {
            throw error.code == .unavailable ? ByzantineBackup.timedOut(needsQuorum: isNew) : error
        }
    }

    /// Ends the member at once. Commands in flight get `outcomeUnknown`.
    public func stop() { thread.stop() }
}

// The fast way to a cluster on other hosts: submit and collect, for one thread.
import Synchronization
import TriremeClientProtocol

/// Sends commands, reads and subscriptions to a cluster, and takes their outcomes. When its replica fails, it goes on at another one,
/// and each command is executed once.
///
/// It is for one thread at a time, and has no thread of its own: it sends, receives and keeps time in ``collect(limit:waitingAtMost:entries:_:)``.
/// Tasks use a ``RemoteCluster`` instead.
///
/// Each tag comes back exactly once, unless its call throws. Those of commands come in their order, and so do those of the reads of one strength.
///
/// ```swift
/// let client = try RemoteClient(RemoteSettings(addresses: ["10.0.0.1:7500"]))
/// try client.submit(command.span.bytes, tag: 42)
/// while client.outstanding > 0 { client.collect(waitingAtMost: .seconds(1)) { tag, outcome, _ in print(tag, outcome) } }
/// ```
public final class RemoteClient: @unchecked Sendable {
    private let conversation: Conversation
    private let connector: Connector
    private let bell: Bell
    private let isWoken: Atomic<Bool> = Atomic(false)
    private var isCollecting: Bool = false
    /// The last ``connect(timeout:)`` has ended without a verdict.
    private var isConnecting: Bool = false

    /// Checks the settings and reads their files. The client connects once it is polled.
    ///
    /// - Throws: `invalidArgument`, `invalidConfiguration` for a file, or `unsupportedMachine` without a free descriptor.
    public convenience init(_ settings: RemoteSettings) throws(TriremeError) {
        try self.init(settings, wantsMap: false)
    }

    /// - Parameter wantsMap: the client takes no requests. It counts as connected once it has ``map``.
    package init(_ settings: RemoteSettings, wantsMap: Bool) throws(TriremeError) {
        conversation = Conversation(settings)
        connector = try Connector(settings, conversation, wantsMap: wantsMap)
        bell = connector.bell
    }

    /// Tags that have not come back yet, those of subscriptions too.
    public var outstanding: Int { conversation.outstanding }
    /// `nil` until a replica has answered.
    public var cluster: ClusterID? { connector.cluster }
    /// The session of this client's commands. The first command opens it.
    public var session: SessionID? {
        cluster.flatMap { cluster in conversation.sessionNumber.map { SessionID(cluster: cluster, number: $0) } }
    }
    /// HOST:PORT of the replica that serves the client at present.
    public var replica: String? { endpoint?.description }
    var endpoint: Endpoint? { connector.replica }
    package var map: ShardMap? { connector.map }
    func unanswered(in queue: RequestQueue) -> Int { conversation.unanswered(in: queue) }
    var toldSchema: ServiceSchema.Stored? { connector.toldSchema }
    /// The outstanding tags that later requests must not pass.
    package var outstandingInOrder: Int { conversation.outstanding - conversation.lockWaiterCount }
    /// Whether an unanswered request has its key in such a range.
    package func hasRequest(inRange isMeant: (Int) -> Bool) -> Bool { conversation.hasRequest(inRange: isMeant) }
    package var isOfRemovedShard: Bool { connector.refusal?.isShardRemoval == true }
    private var hasArrived: Bool { connector.replica != nil || connector.map != nil }
    /// All addresses that the client would try: those of its settings, and those of the members.
    public var addresses: [String] { connector.addresses.map(\.description) }

    /// Waits until a replica has let the client in. It is optional, and shows a wrong address or secret early. Call it before any request.
    ///
    /// - Throws: `unavailable` when the time is up, and the message says what each address did. `unauthenticated`, `wrongCluster`,
    ///   `unsupportedVersion`, `network` for a port that is not a replica's, `invalidArgument` while a tag is outstanding, `stopped`.
    public func connect(timeout: Duration = .seconds(10)) throws(TriremeError) {
        guard try connects(within: timeout) else { throw timedOut(after: timeout) }
    }
    package func connects(within timeout: Duration) throws(TriremeError) -> Bool {
        // An event loop may have collected since the last call.
        if !exchange(&isConnecting, with: true) || conversation.isClosed { try admit() }
        guard outstanding == 0, !isCollecting else {
            throw TriremeError(
                .invalidArgument,
                "connect was called while \(outstanding) tags are outstanding: call it first, or only collect")
        }
        run(atMost: timeout) { hasArrived || connector.refusal != nil }
        isConnecting = !hasArrived && connector.refusal == nil
        if let refusal = connector.refusal { throw refusal }
        return hasArrived
    }
    package func timedOut(after timeout: Duration) -> TriremeError { connector.timedOut(after: timeout) }

    // MARK: Requests

    /// Copies one command. It leaves with the next ``flush()`` or ``collect(limit:waitingAtMost:entries:_:)``.
    ///
    /// - Throws: `overloaded` while ``RemoteSettings/outstanding`` requests or 64 MiB are unanswered: collect, and try again.
    ///   `commandTooLarge` beyond 64 MiB, `sessionEnded` without ``RemoteSettings/renewsSession``, `stopped` after ``close(timeout:)``.
    public func submit(_ command: borrowing RawSpan, deadline: Deadline? = nil, tag: UInt64) throws(TriremeError) {
        try command.withUnsafeBytes { (bytes) throws(TriremeError) in try submit(bytes, deadline: deadline, tag: tag) }
    }
    /// The same for a command in memory of one's own.
    public func submit(_ command: UnsafeRawBufferPointer, deadline: Deadline? = nil, tag: UInt64) throws(TriremeError) {
        _ = try add(command, count: 1, RequestTerms(deadline: deadline), tag: tag)
    }

    /// Copies commands of one length that follow each other in memory. Their tags count up.
    ///
    /// - Returns: how many were taken, from the first on. It throws if none was.
    public func submit(_ commands: UnsafeRawBufferPointer, each length: Int, deadline: Deadline? = nil, tag: UInt64)
        throws(TriremeError) -> Int
    {
        guard length > 0, commands.count % length == 0 else { throw .notWhole(bytes: commands.count, each: length) }
        guard !commands.isEmpty else { return 0 }
        return try add(
            commands, count: commands.count / length, RequestTerms(deadline: deadline),
            tag: tag)
    }

    /// Copies one read. It may or may not see this client's commands in flight. It throws as a command does.
    public func submitRead(_ query: borrowing RawSpan, _ strength: ReadStrength = .linearizable, tag: UInt64)
        throws(TriremeError)
    {
        try query.withUnsafeBytes { (bytes) throws(TriremeError) in try submitRead(bytes, strength, tag: tag) }
    }
    /// The same for a query in memory of one's own.
    public func submitRead(_ query: UnsafeRawBufferPointer, _ strength: ReadStrength = .linearizable, tag: UInt64)
        throws(TriremeError)
    {
        _ = try add(query, count: 1, RequestTerms(strength: strength), tag: tag)
    }

    /// Says that nobody waits for a read any more, so that it goes to no further replica. Its tag still comes back, perhaps before earlier ones.
    public func abandonRead(tag: UInt64) { conversation.abandonRead(tag: tag) }

    /// Gives requests whose keys have moved to `handler`, and not back to the caller.
    package func divertMoved(to handler: @escaping (MovedRequest) -> Void) { conversation.onMoved = handler }
    /// Reads for whose tags `isAbandoned` holds go to no further replica.
    func dropReads(where isAbandoned: @escaping (UInt64) -> Bool) { conversation.isAbandoned = isAbandoned }
    /// A read becomes linearizable, since a replica that lags may not have the key yet ◆.
    package func resubmit(_ request: MovedRequest) throws(TriremeError) {
        var terms = request.terms
        if terms.strength != nil { terms.strength = .linearizable }
        try request.bytes.span.bytes.withUnsafeBytes { (bytes) throws(TriremeError) in
            _ = try add(bytes, count: 1, terms, tag: request.tag, range: request.range)
        }
    }
    /// With ``RemoteSettings/failsFast``: ends all requests once the shard counts as down.
    package func giveUpIfDown() {
        guard conversation.failsFast, conversation.isWaiting else { return }
        conversation.giveUpAll(
            TriremeError(.unavailable, "no replica of the shard is ready, and some of its keys have moved"))
        bell.ring()
    }
    /// Of a typed client.
    var commandCheck: CommandCheck? { connector.commandCheck }

    /// Takes requests of one length, as many as there is room for.
    @inline(__always)
    package func add(
        _ items: UnsafeRawBufferPointer, count: Int, _ terms: RequestTerms, tag: UInt64, range: Int? = nil
    ) throws(TriremeError) -> Int {
        try admit()
        guard items.count <= count * ClientProtocol.commandBytesMaximum else {
            throw TriremeError(
                .commandTooLarge,
                "a request of \(items.count / count) bytes was submitted; no cluster takes more than 64 MiB: split it")
        }
        return try conversation.add(items, count: count, terms, tag: tag, range: range)
    }

    /// Follows the events or the executed commands, without a gap or a duplicate, also across replicas. A client has 64 subscriptions at most.
    ///
    /// The tag comes with each entry, and then once with an outcome: an empty reply after ``unsubscribe(tag:)``, or a refusal such as `trimmed`.
    public func subscribe(to feed: FeedKind, from start: FeedStart, tag: UInt64) throws(TriremeError) {
        try admit()
        try conversation.subscribe(to: feed, from: start, tag: tag)
    }
    /// No more entries come for this tag. It does nothing for a tag that has no subscription.
    public func unsubscribe(tag: UInt64) {
        conversation.unsubscribe(tag: tag)
        bell.ring()
    }

    /// Asks to be told when a subscription has passed a time, also by the next replica. The answer ends a wait in `collect`.
    package func ask(tag: UInt64, beyond time: UInt64) { conversation.ask(tag: tag, beyond: time) }
    /// It holds for the entries that `collect` has not handed out yet. `nil` once the subscription has ended.
    package func progress(of tag: UInt64) -> FeedProgress? { conversation.progress(of: tag) }

    func submit(_ request: HoldRequest, tag: UInt64) throws(TriremeError) {
        try admit()
        conversation.add(request, tag: tag)
    }

    func submit(registerCall bytes: [UInt8], tag: UInt64) throws(TriremeError) {
        try admit()
        try conversation.add(registerCall: bytes, tag: tag)
    }

    private func admit() throws(TriremeError) {
        guard !conversation.isClosed else { throw .clientIsClosed }
        if connector.refusal != nil { connector.refusal = nil }
    }

    /// Sends what was submitted, as far as the socket takes it. It never waits.
    public func flush() {
        connector.flush()
        if conversation.hasShed { bell.ring() }
    }

    // MARK: Outcomes

    /// Sends what was submitted, and takes the outcomes and entries that have arrived. Their bytes stay valid until the next call of this,
    /// ``connect(timeout:)`` or ``close(timeout:)``. The closures may submit and subscribe, and must not call those three.
    ///
    /// - Parameters:
    ///   - limit: how many outcomes and entries at most.
    ///   - timeout: how long the thread sleeps while nothing has arrived, unless ``wake()`` is called.
    ///   - entries: takes a subscription's tag and one entry.
    ///   - body: takes a tag, its outcome, and the position of a reply.
    /// - Returns: how many outcomes and entries there were.
    @discardableResult public func collect(
        limit: Int = .max, waitingAtMost timeout: Duration? = nil,
        entries: (UInt64, FeedEntry<UnsafeRawBufferPointer>) -> Void = { _, _ in },
        _ body: (UInt64, RawOutcome, CommandPosition?) -> Void
    ) -> Int {
        guard limit > 0, !exchange(&isCollecting, with: true) else { return 0 }
        defer { isCollecting = false }
        let end = timeout.map { monotonicNanoseconds() + $0.wholeNanoseconds } ?? 0
        connector.flush()
        while true {
            _ = bell.answer()
            var count = conversation.takeSettled(limit: limit, body)
            if count == 0 { count = connector.advance(limit: limit, entries: entries, body) }
            count += conversation.takeSettled(limit: limit - count, body)
            count += conversation.takeShed(limit: limit - count, body)
            connector.flush()
            connector.announceLeftovers()
            guard count == 0, !isWoken.exchange(false, ordering: .acquiringAndReleasing),
                case let now = monotonicNanoseconds(), now < end
            else {
                return count
            }
            connector.wait(atMost: end - now)
        }
    }

    /// Ends the present or the next sleep in ``collect(limit:waitingAtMost:entries:_:)``, and makes ``descriptor`` readable. Any thread may call it.
    public func wake() {
        isWoken.store(true, ordering: .releasing)
        bell.ring()
    }

    /// For epoll and other event loops. Collect whenever it is readable, which includes 20 times a second for the timers. Call ``flush()``
    /// after submitting. The client closes it.
    ///
    /// - Throws: `unsupportedMachine` without a free descriptor.
    public var descriptor: Int32 {
        get throws(TriremeError) { try connector.descriptor() }
    }

    /// Ends the session and the connection. The next ``collect(limit:waitingAtMost:entries:_:)`` gives back the outstanding tags: commands that
    /// were sent have an unknown outcome. The session of a client that is only dropped expires.
    ///
    /// - Parameter timeout: how long to wait until the cluster has ended the session.
    public func close(timeout: Duration = .seconds(1)) {
        guard !conversation.isClosed, !isCollecting else { return }
        conversation.close()
        run(atMost: timeout) { conversation.isSessionOver || connector.refusal != nil }
        connector.close()
        bell.ring()
    }

    /// For times at which no replica owes a tag its outcome.
    private func run(atMost timeout: Duration, until isDone: () -> Bool) {
        let end = monotonicNanoseconds() + timeout.wholeNanoseconds
        defer { if isWoken.load(ordering: .acquiring) { bell.ring() } }
        while !isDone() {
            _ = bell.answer()
            _ = connector.advance(limit: .max, entries: { _, _ in }, { _, _, _ in })
            connector.flush()
            guard !isDone(), case let now = monotonicNanoseconds(), now < end else { return }
            connector.wait(atMost: end - now)
        }
    }
}

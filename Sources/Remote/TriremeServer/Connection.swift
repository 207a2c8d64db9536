// What a listener knows of one remote client, and what it writes to it. The listener's thread.
import Trireme
import TriremeClientProtocol
import TriremeExecution
import TriremeRuntime

final class Connection {
    enum Stage {
        case greeting, hello
        /// Another thread checks the secret.
        case checking
        case open
        /// It sends its last bytes, and drops what comes.
        case leaving
        case closed
    }

    private static let goodbyeDelayMaximum: UInt64 = 1_000_000_000
    private static let doubtDelayMaximum: UInt64 = 4_000_000_000

    let id: UInt64
    let peer: Peer
    let stream: SocketStream
    /// How many times the hosts had lost a secret before its handshake.
    let removedSecrets: Int
    private(set) var stage: Stage = .greeting
    /// When the stage began, or bytes of a large message last came.
    var since: UInt64
    /// What its hello has asked for.
    var purpose: Purpose = .anyCluster
    var wantsSchema: Bool = false
    /// Each request ends with a ``ClaimedRange``.
    @exclusivity(unchecked) var claimsRanges: Bool = false
    /// Set while it counts among the clients without a schema.
    private var uncheckedAt: SchemaBoard?
    private(set) var caller: Caller = Caller(mayWrite: false)

    /// By `RequestQueue.index`.
    @exclusivity(unchecked) var inFlight: InlineArray<6, Int> = InlineArray(repeating: 0)
    /// Items of the first message in the input that are submitted or refused.
    var itemsDone: Int = 0
    /// The queue of that message, if it has reads.
    var readQueue: RequestQueue = .linearizable
    /// That message waits for room, so nothing more is read.
    var isHeld: Bool = false
    /// Set while that message waits although its queue has nothing in flight. Other connections have all the room then.
    @exclusivity(unchecked) var starvedSince: UInt64?
    @exclusivity(unchecked) var rangeCatchUp: RangeCatchUp = RangeCatchUp()
    /// Its share of the memory for large messages.
    var largeBytes: Int = 0
    @exclusivity(unchecked) private var window: ReplyWindow
    var replyBytes: Int { window.replyBytes }
    var told: Bulletin.Told = Bulletin.Told()
    /// It wants a status after so many ticks.
    var statusTicks: UInt32 = 1
    private let limits: ListenerLimits
    /// From its first subscription on.
    var feeds: FeedSender?
    /// It ends with the connection, or it could undo what its client has done at another replica since.
    var holdChange: Task<Void, Never>?
    /// Calls of registers that have no reply yet.
    var registerCalls: Int = 0
    /// Subscriptions that it has begun since the last tick.
    var newSubscriptions: Int = 0
    /// Queues that this replica no longer answers. The goodbye follows the outcomes of the others.
    private var abandoned: Set<RequestQueue> = []
    private var goodbye: (error: TriremeError, latest: UInt64)?

    // The loop's own notes.
    var events: UInt32 = 0
    var isTouched: Bool = false
    var isListedAsHeld: Bool = false
    var countedOutput: Int = 0
    var receivedAtShrinking: Int = 0
    /// When its socket last took a part of a larger output.
    var drainedAt: UInt64 = 0

    init(id: UInt64, descriptor: Int32, peer: Peer, gate: Gate, limits: ListenerLimits) {
        (self.id, self.peer, self.limits) = (id, peer, limits)
        window = ReplyWindow(first: 16, counts: 1...CommandID.window, expectedBytes: limits.expectedBytes)
        stream = SocketStream(descriptor: descriptor, tls: gate.makeTLS(), keyedTLS: gate.hosts?.keyedTLS)
        (since, removedSecrets) = (monotonicNanoseconds(), gate.hosts?.removedSecrets() ?? 0)
    }

    func enter(_ next: Stage) {
        // A stranger has one timeout for all its stages.
        if next == .open || next == .leaving { since = monotonicNanoseconds() }
        stage = next
        guard next == .leaving || next == .closed else { return }
        feeds.take()?.unsubscribeAll()
        holdChange.take()?.cancel()
        uncheckedAt.take()?.count(uncheckedClients: -1)
        (isHeld, starvedSince) = (false, nil)
    }
    func admit(_ caller: Caller) {
        self.caller = caller
        enter(.open)
    }

    func countAsUnchecked(at board: SchemaBoard) {
        uncheckedAt = board
        board.count(uncheckedClients: 1)
    }

    func send(_ message: ReplicaMessage) { message.write(to: stream.output) }

    func dismiss(_ error: TriremeError) { leave(with: .goodbye(error)) }
    func leave(with last: ReplicaMessage) {
        guard stage != .leaving, stage != .closed else { return }
        if stage == .greeting { ClientProtocol.greet(stream.output) }
        send(last)
        enter(.leaving)
    }

    func leave(after read: FatalRead) {
        if stage == .open { send(.fatalRead(read)) }
        dismiss(TriremeError(.unavailable, "it has crashed in a read"))
    }

    // MARK: Requests

    var hasReadsInFlight: Bool { (0..<RequestQueue.commands.index).contains { inFlight[$0] > 0 } }
    var hasOutputRoom: Bool { stream.output.count < limits.outputBytes }

    /// How many more requests of a queue it may submit now.
    func room(in queue: RequestQueue) -> Int {
        hasOutputRoom ? (queue.isRead ? min(window.proven, limits.reads) : window.proven) - inFlight[queue.index] : 0
    }

    func answers(_ queue: RequestQueue) -> Bool { stage == .open && (abandoned.isEmpty || !abandoned.contains(queue)) }

    /// Whether each request that it has submitted has its outcome in the output.
    var hasAnsweredAll: Bool { RequestQueue.allCases.allSatisfy { answers($0) && inFlight[$0.index] == 0 } }

    /// Answers the oldest request of a queue. Where another replica may do better, it sends the client there instead.
    func fail(_ queue: RequestQueue, _ error: TriremeError, mayBeExecuted: Bool) {
        guard answers(queue) else { return }
        // The cluster of a session has the version for its commands, and this replica may not know that yet.
        let isFinal =
            !error.isWorthRetrying || queue == .keepAlive || (error.code == .unsupportedVersion && queue != .commands)
        guard !isFinal else { return send(.failure(queue, mayBeExecuted: mayBeExecuted, error)) }
        abandoned.insert(queue)
        sendElsewhere(because: error)
    }
    private func sendElsewhere(because error: TriremeError) {
        goodbye = goodbye ?? (error, monotonicNanoseconds() + Self.goodbyeDelayMaximum)
    }

    /// A replica that stops still answers the commands in flight, and one that is cut off its local reads.
    func sayGoodbyeIfDue(_ bulletin: Bulletin) {
        guard let goodbye else { return }
        // A refused read may still be running. Its client has to hear how that ends, and leaves by itself if it does not.
        if bulletin.isInDoubt, abandoned.contains(where: \.isRead),
            monotonicNanoseconds() < goodbye.latest + Self.doubtDelayMaximum
        {
            return
        }
        let owes = RequestQueue.allCases.contains { answers($0) && $0 != .keepAlive && inFlight[$0.index] > 0 }
        if !owes || monotonicNanoseconds() >= goodbye.latest {
            dismiss(TriremeError(.unavailable, bulletin.reason(for: goodbye.error)))
        }
    }

    /// Returns how many outcomes there were.
    func takeOutcomes(of queue: RequestQueue, from client: inout Client, limit: Int) -> Int {
        var (writer, isOpen, largest) = (RepliesWriter(queue, to: stream.output), answers(queue), 1)
        // The client asks its reads again, and the replies to its commands would be lost.
        let (output, outputMaximum) = (stream.output, (queue.isRead ? 1 : 4) * limits.allOutputBytes)
        let count = client.collectRuns(limit: limit) { outcome, count, position in
            guard isOpen else { return }
            switch outcome {
            case .executed(let reply):
                let stride = CommandLayout.footprint(reply.count)
                writer.append(reply, count: count, stride: stride, slot: position.slot, index: position.index)
                guard reply.count > largest || reply.count > 1_024 else { return }
                largest = max(largest, reply.count)
                guard output.count - largest > outputMaximum else { return }
                // The replies have grown faster than the window could shrink.
                writer.finish()
                let error = TriremeError(
                    .unavailable, "the client has left more than \(outputMaximum >> 20) MiB of replies unread")
                if queue.isRead { fail(queue, error, mayBeExecuted: false) } else { dismiss(error) }
            case .refused(let refusal):
                writer.finish()
                for _ in 0..<count { refuse(refusal, in: queue) }
            case .unknown(let doubt):
                writer.finish()
                for _ in 0..<count { fail(queue, TriremeError(doubt), mayBeExecuted: true) }
            }
            isOpen = answers(queue)
        }
        writer.finish()
        guard count > 0 else { return 0 }
        window.note(outcomes: count, ofBytes: largest, inFlight: inFlight[queue.index])
        inFlight[queue.index] -= count
        return count
    }

    private func refuse(_ refusal: CommandOutcome.Refusal, in queue: RequestQueue) {
        if let ofService = ServiceRefusal(refusal) {
            send(.refusal(queue, ofService))
        } else {
            fail(queue, TriremeError(refusal), mayBeExecuted: false)
        }
    }

    func finishLearningRanges(_ failure: TriremeError?) {
        if failure == nil { rangeCatchUp.finish() }
        if let failure, stage == .open { dismiss(TriremeError(.unavailable, failure.message)) }
    }

    // MARK: Subscriptions

    func finishHold(_ failure: TriremeError?) {
        holdChange = nil
        guard stage == .open else { return }
        if let failure, failure.isWorthRetrying || [.notSubmitted, .overloaded].contains(failure.code),
            failure.code != .unsupportedVersion
        {
            sendElsewhere(because: failure)
        } else {
            send(.holdOutcome(failure))
        }
    }

    /// Moves entries to the output if that has room. Returns whether some may be left.
    func sendEntries() -> Bool {
        guard let feeds else { return false }
        guard stream.output.count < limits.outputBytes / 2 else { return true }
        for (id, error) in feeds.drain(into: stream.output) {
            feeds.unsubscribe(id: id)
            if error.isWorthRetrying { sendElsewhere(because: error) } else { send(.subscriptionEnded(id: id, error)) }
        }
        return false
    }

    var unsentBytes: Int { stream.output.count + (feeds?.byteCount ?? 0) }
}

// What a listener knows of one remote client, and what it writes to it. The listener's thread.
import Trireme
import TriremeProtocol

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

    private static let firstWindow: Int = 16

    let id: UInt64
    let peer: HostPort
    let stream: SocketStream
    let hasTLS: Bool
    private(set) var stage: Stage = .greeting
    /// When the stage began, or bytes of a large message last came.
    var since: UInt64
    private(set) var caller: Caller = Caller(mayWrite: false)

    /// By `RequestQueue.index`.
    @exclusivity(unchecked) var inFlight: InlineArray<5, Int> = InlineArray(repeating: 0)
    /// Items of the first message in the input that are submitted or refused.
    var itemsDone: Int = 0
    /// That message waits for room, so nothing more is read.
    var isHeld: Bool = false
    /// Its share of the memory for large messages.
    var largeBytes: Int = 0
    /// Requests that may be in flight. It grows with each outcome, and keeps the expected replies within a bound.
    private var window: Int = Connection.firstWindow
    /// About the largest recent reply.
    private(set) var replyBytes: Int = 1
    /// The edition of the list of members that it has got.
    var membersEdition: Int = 0
    private let limits: ListenerLimits
    private var subscriptions: [UInt64: Subscription] = [:]

    // The loop's own notes.
    var events: UInt32 = 0
    var isTouched: Bool = false
    var isListedAsHeld: Bool = false
    var countedOutput: Int = 0
    var receivedAtShrinking: Int = 0

    init(id: UInt64, descriptor: Int32, peer: HostPort, tls: TLSSession?, limits: ListenerLimits) {
        (self.id, self.peer, self.limits, hasTLS) = (id, peer, limits, tls != nil)
        (stream, since) = (SocketStream(descriptor: descriptor, tls: tls), monotonicNanoseconds())
    }

    func enter(_ next: Stage) {
        // A stranger has one timeout for all its stages.
        if next == .open || next == .leaving { since = monotonicNanoseconds() }
        stage = next
        guard next == .leaving || next == .closed else { return }
        for subscription in exchange(&subscriptions, with: [:]).values { subscription.cancel() }
        isHeld = false
    }
    func admit(_ caller: Caller) {
        self.caller = caller
        enter(.open)
    }

    func send(_ message: ReplicaMessage) { message.write(to: stream.output) }

    func dismiss(_ error: TriremeError) {
        guard stage != .leaving, stage != .closed else { return }
        if stage == .greeting { ClientProtocol.greet(stream.output) }
        send(.goodbye(error))
        enter(.leaving)
    }

    // MARK: Requests

    var hasOutputRoom: Bool { stream.output.count < limits.outputBytes }

    /// How many more requests of a queue it may submit now.
    func room(in queue: RequestQueue) -> Int { hasOutputRoom ? window - inFlight[queue.index] : 0 }

    /// Answers the oldest request of a queue. Where another replica may do better, it sends the client there instead.
    func fail(_ queue: RequestQueue, _ error: TriremeError, mayBeExecuted: Bool) {
        guard stage == .open else { return }
        let isFinal = !error.isWorthRetrying || (error.code == .unsupportedVersion && queue.isRead)
        if isFinal {
            send(.failure(queue, mayBeExecuted: mayBeExecuted, error))
        } else {
            dismiss(TriremeError(.unavailable, error.message))
        }
    }

    /// Returns how many outcomes there were.
    func takeOutcomes(of queue: RequestQueue, from client: inout Client, limit: Int) -> Int {
        var (writer, isOpen, largest) = (RepliesWriter(queue, to: stream.output), stage == .open, 1)
        let (output, outputMaximum) = (stream.output, limits.allOutputBytes)
        let count = client.collectWithPositions(limit: limit) { _, outcome, position in
            guard isOpen else { return }
            switch outcome {
            case .reply(let reply):
                writer.append(reply, slot: position?.slot ?? 0, index: position?.index ?? 0)
                guard reply.count > largest || reply.count > 1_024 else { return }
                largest = max(largest, reply.count)
                guard output.count - largest > outputMaximum else { return }
                // The replies have grown faster than the window could shrink.
                writer.finish()
                dismiss(
                    TriremeError(
                        .unavailable, "the client has left more than \(outputMaximum >> 20) MiB of replies unread"))
            case .refused(let error):
                writer.finish()
                fail(queue, error, mayBeExecuted: false)
            case .unknown(let error):
                writer.finish()
                fail(queue, error, mayBeExecuted: true)
            }
            isOpen = stage == .open
        }
        writer.finish()
        guard count > 0 else { return 0 }
        inFlight[queue.index] -= count
        replyBytes = max(largest, replyBytes - replyBytes / 16)
        window = max(1, min(window + count, CommandID.window, limits.expectedBytes / replyBytes))
        return count
    }

    // MARK: Subscriptions

    func subscribe(id: UInt64, _ make: () -> Subscription) throws(Malformed) {
        guard subscriptions[id] == nil else { throw Malformed("two subscriptions have the id \(id)") }
        guard subscriptions.count < ClientProtocol.subscriptionsMaximum else {
            throw Malformed("a connection has \(ClientProtocol.subscriptionsMaximum) subscriptions at most")
        }
        subscriptions[id] = make()
    }
    func unsubscribe(id: UInt64) { subscriptions.removeValue(forKey: id)?.cancel() }

    /// Moves entries to the output while that has room. Returns whether some may be left.
    func sendEntries() -> Bool {
        // In any order, so that a busy subscription starves no other one.
        for (id, subscription) in subscriptions.count > 1 ? subscriptions.shuffled() : Array(subscriptions)
        where stage == .open {
            guard stream.output.count < limits.outputBytes / 2 else { return true }
            guard let error = subscription.drain(into: stream.output) else { continue }
            subscriptions[id] = nil
            if error.isWorthRetrying {
                dismiss(TriremeError(.unavailable, error.message))
            } else {
                send(.subscriptionEnded(id: id, error))
            }
        }
        return false
    }
}

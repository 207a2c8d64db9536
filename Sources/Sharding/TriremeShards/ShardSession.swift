// Commands that are executed once, in whichever shard their keys are.
import Synchronization

/// A session in each shard that it has used. Any number of tasks may share it.
///
/// In a shard that runs on this host it is a ``Session`` of that replica, and ends with it. In any other it is a remote client's, and
/// goes on through the failure of a replica. Commands to different shards may overtake each other.
public final class ShardSession: Sendable {
    let router: ShardRouter
    /// The host finishes transactions only while somebody has its links.
    private let host: HostLinks

    init(_ host: HostLinks, idle: Duration) {
        self.host = host
        let local = host.local
        router = ShardRouter(host.router.atlas) { (shard) throws(TriremeError) in
            guard let replica = try local.replica(of: shard.id) else {
                try local.checkIsNotAlone(in: shard.id, members: host.others.count(of: shard.id))
                return try host.others.forSession(idle: idle).link(to: shard)
            }
            return SessionLink(replica, idle: idle)
        }
    }

    /// Submits a command to the shard of its key, again if need be, and waits for its reply.
    ///
    /// - Throws: as ``Session/submit(_:deadline:durability:timeout:)``. After `sessionEnded` or `stopped`, make another session.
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

    /// Ends its session in every shard. One that is not reached within the timeout expires by itself.
    public func close(timeout: Duration = .seconds(1)) async { await router.close(timeout: timeout) }
}

/// A session at this host's replica, which its first command opens.
private final class SessionLink: ShardLink {
    private enum Stage {
        case unopened, opening, closed
        case open(Session)
    }
    private let replica: Replica
    private let idle: Duration
    private let stage: Mutex<Stage> = Mutex(.unopened)

    init(_ replica: Replica, idle: Duration) { (self.replica, self.idle) = (replica, idle) }

    var isConnected: Bool { !replica.hasEnded }

    func submit(_ command: [UInt8], deadline: Deadline?, timeout: Duration?) async throws(TriremeError) -> Reply {
        let begin = ContinuousClock.now
        var timeLeft: Duration? { timeout.map { max(.zero, $0 - (.now - begin)) } }
        while true {
            let found = stage.withLock { stage in
                if case .unopened = stage { exchange(&stage, with: .opening) } else { stage }
            }
            switch found {
            case .open(let session):
                return try await session.submitWithPosition(command, deadline: deadline, timeout: timeLeft)
            case .closed: throw TriremeError(.stopped, "the session was closed: make another one")
            case .unopened: try await open(timeout: timeLeft)
            case .opening: try? await Task.sleep(for: .milliseconds(1))
            }
            guard !Task.isCancelled, timeLeft != .zero else {
                throw TriremeError(
                    .notSubmitted,
                    "the task was cancelled or its time was up before the shard had opened a session: the command was not executed"
                )
            }
        }
    }

    /// It leaves the stage `unopened` where another try may work.
    private func open(timeout: Duration?) async throws(TriremeError) {
        var session: Session?
        defer { stage.withLock { if case .opening = $0 { $0 = session.map(Stage.open) ?? .unopened } } }
        do { session = try await replica.openSession(idle: idle, keepsAlive: true, timeout: timeout) } catch {
            // That is the opening's outcome, and the command has not left.
            guard error.code == .outcomeUnknown else { throw error }
        }
    }

    func read(_ query: [UInt8], _ strength: ReadStrength, timeout: Duration?) async throws(TriremeError) -> Reply {
        try await replica.readWithPosition(query, strength, timeout: timeout)
    }
    func follow(_ kind: FeedKind, from start: FeedStart) throws(TriremeError) -> any ShardSource {
        throw TriremeError(.internal, "a session has no feeds: subscribe at its host")
    }
    func close(timeout: Duration) async {
        guard case .open(let session) = stage.withLock({ exchange(&$0, with: .closed) }) else { return }
        try? await session.close(timeout: timeout)
    }
}

// A session at this host's replica, which its first command opens. If the replica leaves the host, the same session goes on at another one.
import Synchronization
import TriremeCore

final class SessionLink: ShardLink {
    typealias Continuation = @Sendable (Session?) throws(TriremeError) -> any ShardLink
    private enum Stage {
        case unopened(Replica)
        /// The session is being opened, or waits for its last replies from this host.
        case changing
        case open(Session, at: Replica, inFlight: Int)
        case remote(any ShardLink)
        case closed(TriremeError)
    }
    private let idle: Duration
    private let detour: Detour
    /// The host's own link to the shard.
    private let reads: any ShardLink
    private let goOn: Continuation
    private let stage: Mutex<Stage>

    init(_ replica: Replica, idle: Duration, _ detour: Detour, reads: any ShardLink, goOn: @escaping Continuation) {
        (self.idle, self.detour, self.reads, self.goOn) = (idle, detour, reads, goOn)
        stage = Mutex(.unopened(replica))
    }

    var isConnected: Bool { reads.isConnected }

    nonisolated(nonsending) func submit(_ command: [UInt8], deadline: Deadline?, timeout: Duration?)
        async throws(TriremeError) -> Reply
    {
        let begin = ContinuousClock.now
        var timeLeft: Duration? { timeout.map { max(.zero, $0 - (.now - begin)) } }
        while true {
            switch enter() {
            case .open(let session, _, _):
                defer { leave() }
                return try await session.submitWithPosition(command, deadline: deadline, timeout: timeLeft)
            case .remote(let link): return try await link.submit(command, deadline: deadline, timeout: timeLeft)
            case .closed(let reason): throw reason
            case .unopened(let replica): try await open(at: replica, timeout: timeLeft)
            case .changing: try? await Task.sleep(for: .milliseconds(1))
            }
            guard !Task.isCancelled, timeLeft != .zero else {
                throw TriremeError(
                    .notSubmitted,
                    "\(.swift("the task was cancelled or its time was up", c: "the time was up")) before the shard had opened a session: the command was not executed"
                )
            }
        }
    }

    /// Returns what the caller has to do. After `open` it calls ``leave()``.
    private func enter() -> Stage {
        // The last reference to a replica ends it, which must not happen under the lock.
        stage.withLock { stage -> (now: Stage, before: Stage) in
            let before = stage
            switch stage {
            case .unopened(let replica) where isLeaving(replica): stage = elsewhere(nil)
            case .unopened: return (exchange(&stage, with: .changing), before)
            case .open(let session, let replica, let count) where isLeaving(replica):
                // ◆ The next client's numbers would retire those in flight.
                guard count == 0 else { return (.changing, before) }
                stage = elsewhere(session)
            case .open(let session, let replica, let count): stage = .open(session, at: replica, inFlight: count + 1)
            case .changing, .remote, .closed: break
            }
            return (stage, before)
        }.now
    }
    private func elsewhere(_ session: Session?) -> Stage {
        do { return .remote(try goOn(session)) } catch { return .closed(error) }
    }
    private func leave() {
        stage.withLock {
            if case .open(let session, let replica, let count) = $0 {
                $0 = .open(session, at: replica, inFlight: count - 1)
            }
        }
    }
    private func isLeaving(_ replica: Replica) -> Bool { detour.isOn || replica.hasEnded && replica.host.wasRemoved }

    /// It leaves the stage `unopened` where another try may work.
    private func open(at replica: Replica, timeout: Duration?) async throws(TriremeError) {
        var next = Stage.unopened(replica)
        defer { stage.withLock { if case .changing = $0 { $0 = next } } }
        do {
            next = .open(
                try await replica.openSession(idle: idle, keepsAlive: true, timeout: timeout), at: replica, inFlight: 0)
        } catch {
            // That is the opening's outcome, and the command has not left.
            guard error.code == .outcomeUnknown else { throw error }
            return
        }
        // A session without commands has to leave too, before it expires.
        Task.detached { [weak self, idle] in
            repeat { try? await Task.sleep(for: min(idle / 4, .seconds(5))) } while self?.staysHere() == true
        }
    }
    private func staysHere() -> Bool {
        switch enter() {
        case .open: leave()
        case .remote, .closed: return false
        default: break
        }
        return true
    }

    nonisolated(nonsending) func read(_ query: [UInt8], _ strength: ReadStrength, timeout: Duration?)
        async throws(TriremeError) -> Reply
    {
        try await reads.read(query, strength, timeout: timeout)
    }
    func follow(_ kind: FeedKind, from start: FeedStart) throws(TriremeError) -> any ShardSource {
        throw TriremeError(.internal, "a session has no feeds: subscribe at its host")
    }
    func close(timeout: Duration) async {
        switch stage.withLock({
            exchange(&$0, with: .closed(TriremeError(.stopped, "the session was closed: make another one")))
        }) {
        case .open(let session, _, _): try? await session.close(timeout: timeout)
        case .remote(let link): await link.close(timeout: timeout)
        default: break
        }
    }
}

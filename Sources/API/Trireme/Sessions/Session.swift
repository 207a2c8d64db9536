// Commands that are executed once, however often they have to be sent. For tasks.
import CTrireme
import Synchronization
import TriremeAwaits
import TriremeRuntime

/// Numbers its commands, and sends each one again until it has a final outcome. Any number of tasks may share it.
///
/// ```swift
/// let session = try await replica.openSession(idle: .seconds(30))
/// let reply = try await session.submit(order, deadline: .after(.milliseconds(5)))
/// ```
///
/// Commands that are in flight together may be executed in any order. A session keeps its replicas running, as a reference to ``Replica`` does.
/// One that nobody closes expires.
public final class Session: Sendable {
    /// How long a session lasts without a command or a keep-alive, unless its opener says otherwise: one minute.
    public static var defaultIdle: Duration { .seconds(60) }

    /// A command with its number. Each ``Session/submit(_:durability:timeout:)`` of it gets the same reply, as long as the
    /// session lasts and keeps that reply.
    public final class Request: Sendable {
        /// The bytes that each attempt submits.
        public let command: [UInt8]
        /// The number within the session by which the cluster recognizes a retry.
        public let number: UInt64
        fileprivate let deadline: Deadline?
        fileprivate let session: Session
        fileprivate let wasSubmitted = Flag()

        fileprivate init(_ command: [UInt8], number: UInt64, deadline: Deadline?, session: Session) {
            self.command = command
            self.number = number
            self.deadline = deadline
            self.session = session
        }
        deinit { session.state.withLock { $0.numbers.noteAnswered(number) } }
    }

    private struct State {
        var numbers: SessionNumbers
        var replicas: [Replica]
        /// The one that gets the next command.
        var current: Replica
        /// Calls that wait for an outcome.
        var inFlight = 0
    }
    /// Names this session at every replica of the cluster.
    public let id: SessionID
    private let state: Mutex<State>

    init(_ id: SessionID, at replica: Replica, keptAliveEvery interval: Duration?) {
        self.id = id
        state = Mutex(State(numbers: SessionNumbers(id), replicas: [replica], current: replica))
        guard let interval else { return }
        Task.detached { [weak self] in
            var isOpen = true
            while isOpen {
                try? await Task.sleep(for: interval)
                do throws(TriremeError) {
                    isOpen = try await self?.keepAlive(timeout: interval) != nil
                } catch {
                    isOpen = error.code != .sessionEnded
                }
            }
        }
    }

    /// Names the replicas that get this session's commands, from the first on. When one fails, the next one takes over.
    ///
    /// - Throws: `invalidArgument` for none; `wrongCluster`.
    public func use(_ replicas: [Replica]) throws(TriremeError) {
        guard let first = replicas.first else {
            throw TriremeError(.invalidArgument, "a session was given no replica; it needs at least one")
        }
        if let other = replicas.first(where: { $0.host.cluster != id.cluster }) {
            throw .foreignSession(id, here: other.host.cluster)
        }
        // The last reference to a replica ends it, which must not happen under the lock.
        let former = state.withLock { (exchange(&$0.replicas, with: replicas), exchange(&$0.current, with: first)) }
        withExtendedLifetime(former) {}
    }

    package var nextNumber: UInt64 { state.withLock { $0.numbers.nextNumber } }

    // MARK: Commands

    /// Submits a command, again if need be, and waits for its reply. It is executed once at most.
    ///
    /// - Parameters:
    ///   - deadline: the command is not executed after it. The call still waits until the cluster has decided that.
    ///   - timeout: how long to wait; `nil`: as long as one of the session's replicas runs.
    /// - Throws: `expired` or `sessionEnded` when it was not executed and will not be; `replyDropped` when it was. `outcomeUnknown` when the time is up,
    ///   the task is cancelled, the session has ended or all its replicas have, with a copy in flight: ``prepare(_:deadline:)`` lets you ask again
    ///   then. Otherwise as ``Replica/submit(_:id:deadline:durability:whenFull:timeout:)``.
    public func submit(
        _ command: [UInt8], deadline: Deadline? = nil, durability: ReplyDurability = .quorum, timeout: Duration? = nil
    ) async throws(TriremeError) -> [UInt8] {
        try await submitWithPosition(command, deadline: deadline, durability: durability, timeout: timeout).reply
    }

    /// As ``submit(_:deadline:durability:timeout:)``, and with the position at which the command was executed.
    public func submitWithPosition(
        _ command: [UInt8], deadline: Deadline? = nil, durability: ReplyDurability = .quorum, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition) {
        guard let attempt = beginAttempt(deadline: deadline, durability: durability, timeout: timeout) else {
            return try await submitWhenPossible(command, deadline: deadline, durability: durability, timeout: timeout)
        }
        attempt.call.fill(command)
        await attempt.call.run(keeping: attempt.replica)
        return try await finish(attempt)
    }

    private func submitWhenPossible(
        _ command: [UInt8], deadline: Deadline?, durability: ReplyDurability, timeout: Duration?
    ) async throws(TriremeError) -> AwaitedCall.Reply {
        var backoff = Backoff(timeout: timeout)
        while true {
            if let request = try? prepare(command, deadline: deadline) {
                return try await submitWithPosition(request, durability: durability, timeout: backoff.timeLeft)
            }
            guard state.withLock({ $0.inFlight > 0 || $0.numbers.next != nil }) else { throw .sessionWindowIsFull }
            guard await backoff.wait() else { throw Task.isCancelled ? .cancelled : .late }
        }
    }

    /// Gives a command its number, and does not send it yet.
    ///
    /// - Throws: `overloaded` when the oldest request that still exists is ``CommandID/window`` numbers back.
    public func prepare(_ command: [UInt8], deadline: Deadline? = nil) throws(TriremeError) -> Request {
        let id = state.withLock { state in
            let id = state.numbers.next
            if id != nil { state.numbers.noteSubmitted() }
            return id
        }
        guard let id else { throw .sessionWindowIsFull }
        return Request(command, number: id.number, deadline: deadline, session: self)
    }

    /// Submits a prepared command, for the first time or again. It throws as ``submit(_:deadline:durability:timeout:)``.
    public func submit(
        _ request: Request, durability: ReplyDurability = .quorum, timeout: Duration? = nil
    ) async throws(TriremeError) -> [UInt8] {
        try await submitWithPosition(request, durability: durability, timeout: timeout).reply
    }

    /// As ``submit(_:durability:timeout:)``, and with the position at which the command was executed.
    public func submitWithPosition(
        _ request: Request, durability: ReplyDurability = .quorum, timeout: Duration? = nil
    ) async throws(TriremeError) -> (reply: [UInt8], position: CommandPosition) {
        guard request.session === self else {
            throw TriremeError(
                .invalidArgument,
                "the request is of session \(request.session.id), and this is \(id): submit it to the one that prepared it"
            )
        }
        return try await send(
            request, isInDoubt: request.wasSubmitted.set(), durability: durability, backoff: Backoff(timeout: timeout))
    }

    private func send(
        _ request: Request, isInDoubt: Bool, durability: ReplyDurability, backoff: Backoff,
        after failure: (Replica, TriremeError)? = nil
    ) async throws(TriremeError) -> AwaitedCall.Reply {
        defer { withExtendedLifetime(request) {} }
        return try await send(isInDoubt: isInDoubt, backoff: backoff, after: failure) {
            (replica, oldest, timeLeft) throws(TriremeError) in
            try await replica.submitWithPosition(
                request.command, id: CommandID(session: id, number: request.number, oldestUnanswered: oldest),
                deadline: request.deadline, durability: durability,
                timeout: timeLeft)
        }
    }

    // MARK: The first attempt

    /// Most commands need only one attempt. That needs no ``Request``, and its caller suspends once, as for a command without a session.
    @usableFromInline struct Attempt {
        @usableFromInline let call: AwaitedCall
        @usableFromInline let replica: Replica
        fileprivate let number: UInt64
        fileprivate let deadline: Deadline?
        fileprivate let durability: ReplyDurability
        fileprivate let backoff: Backoff
    }

    /// Returns `nil` if the session or its replica takes no command now. Otherwise fill and run its call, and then call ``end(_:)`` or ``finish(_:)``.
    @usableFromInline func beginAttempt(
        deadline: Deadline?, durability: ReplyDurability, timeout: Duration?
    ) -> Attempt? {
        let backoff = Backoff(timeout: timeout)
        let taken: (id: CommandID, replica: Replica)? = state.withLock { state in
            guard let id = state.numbers.next else { return nil }
            state.numbers.noteSubmitted()
            state.inFlight += 1
            return (id, state.current)
        }
        guard let (id, replica) = taken else { return nil }
        guard
            let call = try? replica.call(
                id: id, deadline: deadline, durability: durability, whenFull: .wait, timeout: timeout)
        else {
            release(id.number)
            return nil
        }
        return Attempt(
            call: call, replica: replica, number: id.number, deadline: deadline, durability: durability,
            backoff: backoff)
    }

    /// The caller has taken the reply.
    @usableFromInline func end(_ attempt: Attempt) { release(attempt.number) }

    /// Returns the reply, after further attempts if this one has failed.
    @usableFromInline func finish(_ attempt: Attempt) async throws(TriremeError) -> (
        reply: [UInt8], position: CommandPosition
    ) {
        defer { end(attempt) }
        do {
            return (try attempt.call.reply(), attempt.call.position)
        } catch {
            let request = Request(
                attempt.call.bytes, number: attempt.number, deadline: attempt.deadline, session: self)
            return try await send(
                request, isInDoubt: false, durability: attempt.durability, backoff: attempt.backoff,
                after: (attempt.replica, error))
        }
    }

    private func release(_ number: UInt64) {
        state.withLock { state in
            state.numbers.noteAnswered(number)
            state.inFlight -= 1
        }
    }

    // MARK: The session itself

    /// Keeps the session from expiring, and frees the replies that nobody can ask for any more. Any command does the same.
    ///
    /// - Throws: `sessionEnded`, or why no replica has answered.
    public func keepAlive(timeout: Duration? = nil) async throws(TriremeError) {
        try await control(.keepAlive, timeout: timeout)
    }

    /// Ends the session, unless it has ended already. The state machine hears of it, and commands that are ordered later are refused.
    public func close(timeout: Duration? = nil) async throws(TriremeError) {
        do {
            try await control(.close, timeout: timeout)
        } catch {
            guard error.code == .sessionEnded else { throw error }
        }
    }

    private func control(_ control: SessionControl, timeout: Duration?) async throws(TriremeError) {
        _ = try await send(isInDoubt: nil, backoff: Backoff(timeout: timeout)) {
            (replica, oldest, timeLeft) throws(TriremeError) in
            try await replica.submit(
                control, for: CommandID(session: id, number: oldest, oldestUnanswered: oldest), timeout: timeLeft)
        }
    }

    // MARK: Retries

    /// Tries the replicas in turn.
    ///
    /// - Parameters:
    ///   - isInDoubt: whether an earlier copy may have been executed; `nil` where that does not matter.
    ///   - failure: of an attempt that the caller has made.
    private func send(
        isInDoubt: Bool?, backoff: Backoff, after failure: (Replica, TriremeError)? = nil,
        _ attempt: (Replica, _ oldestUnanswered: UInt64, _ timeLeft: Duration?) async throws(TriremeError) ->
            AwaitedCall.Reply
    ) async throws(TriremeError) -> AwaitedCall.Reply {
        var (isInDoubt, backoff, failure, failures) = (isInDoubt, backoff, failure, 0)
        state.withLock { $0.inFlight += 1 }
        defer { state.withLock { $0.inFlight -= 1 } }
        while true {
            let (replica, oldest) = state.withLock { (failure?.0 ?? $0.current, $0.numbers.oldestUnanswered) }
            do throws(TriremeError) {
                if let (_, error) = failure.take() { throw error }
                return try await attempt(replica, oldest, backoff.timeLeft)
            } catch {
                if error.code == .outcomeUnknown, isInDoubt != nil { isInDoubt = true }
                if error.isWorthRetrying, !Task.isCancelled {
                    let running = leave(replica)
                    failures += 1
                    if running > 0, failures % running == 0 ? await backoff.wait() : !backoff.isOver { continue }
                }
                let isFinal = [.expired, .replyDropped, .outcomeUnknown].contains(error.code) || error.refusal != nil
                throw isInDoubt == true && !isFinal ? .earlierCopyUnknown(error) : error
            }
        }
    }

    /// Goes on to the next replica that runs, unless another task has done so. Returns how many run.
    private func leave(_ failed: Replica) -> Int {
        state.withLock { state in
            let all = state.replicas
            let after = all.firstIndex { $0 === state.current }.map { $0 + 1 } ?? 0
            let running = (all[after...] + all[..<after]).filter { !$0.hasEnded }
            if state.current === failed, let next = running.first { state.current = next }
            return running.count
        }
    }
}

/// Waits between attempts, a little longer each time, until a timeout.
private struct Backoff {
    private let deadline: ContinuousClock.Instant?
    private var pause = Duration.milliseconds(1)

    init(timeout: Duration?) { deadline = timeout.map { .now + .nanoseconds($0.wholeNanoseconds) } }

    var timeLeft: Duration? { deadline.map { $0 - .now } }
    var isOver: Bool { Task.isCancelled || timeLeft.map { $0 <= .zero } ?? false }

    /// Returns whether there is time for another attempt.
    mutating func wait() async -> Bool {
        try? await Task.sleep(for: min(pause, timeLeft ?? pause))
        pause = min(pause * 2, Duration.milliseconds(50))
        return !isOver
    }
}

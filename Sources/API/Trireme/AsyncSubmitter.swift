// The convenient way to a replica: one allocation and one continuation a command.
import CTrireme
import Synchronization
import TriremeRuntime

/// Shares one client among any number of tasks.
///
/// `state` is touched only under `lock`. Of the tasks, only the owner of `inbox` takes that lock. The client's tags are references to submissions.
final class AsyncSubmitter: @unchecked Sendable {
    private final class Held {
        @exclusivity(unchecked) var client: Client
        init(_ client: consuming Client) { self.client = client }
    }
    private struct State {
        var held: Held?
        /// What the client had no room for.
        var queue = Submissions()
        /// What has a deadline.
        var timed = Submissions()
        /// The earliest deadline for which a task sleeps; `UInt64.max` for none.
        var alarm = UInt64.max
        /// The reactor reports each free buffer, since the queue waits for one.
        var wantsBuffers: Bool = false
    }
    private typealias Answered = (submission: Submission, result: Result<Submission.Reply, TriremeError>)
    /// How often the inbox's owner drains it before a new task takes over. The owner's own task waits meanwhile.
    private static let drainsMaximum: Int = 16

    private let lock = Mutex(())
    @exclusivity(unchecked) private var state = State()
    private let inbox = SubmissionInbox()
    /// No new commands are taken.
    private let isRetired: Atomic<Bool> = Atomic(false)
    private let isPosted = Atomic(false)

    /// The client can only be made once this object can be told of its replies.
    func attach(_ client: consuming Client) {
        let held = Held(client)
        held.client.base.port.subscribe(toBuffers: false)
        lock.withLock { _ in state.held = held }
    }

    /// - Parameter strength: makes it a read.
    func submit(
        _ command: [UInt8], _ envelope: Envelope = Envelope(), reading strength: ReadStrength? = nil,
        whenFull: WhenFull, timeout: Duration?
    )
        async throws(TriremeError) -> Submission.Reply
    {
        guard !isRetired.load(ordering: .acquiring) else { throw .ended }
        let deadline = timeout.map { trm_monotonic_nanoseconds() + $0.wholeNanoseconds } ?? .max
        let submission = Submission(command, envelope, strength: strength, deadline: deadline, whenFull: whenFull)
        let result = await withTaskCancellationHandler {
            await withUnsafeContinuation { answer in
                guard submission.begin(answer), inbox.claim(orLeave: submission) else { return }
                lock.withLock { _ in take(submission) }
                releaseInbox()
            }
        } onCancel: {
            submission.cancel()
        }
        return try result.get()
    }

    func retire() { isRetired.store(true, ordering: .releasing) }
    var isBusy: Bool {
        inbox.isOwned || lock.withLock { _ in !state.queue.isEmpty || state.held?.client.outstanding ?? 0 > 0 }
    }

    /// Takes what other tasks have left in the inbox, and gives it up.
    private func releaseInbox(drains: Int = AsyncSubmitter.drainsMaximum) {
        for _ in 0..<drains {
            if inbox.release() { return }
            lock.withLock { _ in inbox.drain(take) }
        }
        // All submissions wait for this task, whatever priority the owner has.
        if !inbox.release() { Task.detached(priority: .high) { self.releaseInbox() } }
    }

    // MARK: Under the lock

    private func take(_ submission: Submission) {
        if let refusal = startOrQueue(submission) { submission.end(.failure(refusal)) }
    }

    /// Hands a command over or queues it. Returns why it does neither.
    private func startOrQueue(_ submission: Submission) -> TriremeError? {
        if submission.deadline < .max {
            if submission.deadline <= trm_monotonic_nanoseconds() {
                return submission.strength == nil ? .late : .readLate
            }
            state.timed.append(submission)
            setAlarm(submission.deadline)
        }
        if state.queue.isEmpty || submission.whenFull == .fail {
            do throws(TriremeError) {
                try start(submission)
                return nil
            } catch {
                guard error.code == .overloaded, submission.whenFull == .wait else { return error }
            }
        }
        state.queue.append(submission)
        if !state.wantsBuffers { startQueued() }
        return nil
    }

    /// A buffer comes free with every batch, so the reactor reports it only while the queue waits.
    private func startQueued() {
        while let submission = state.queue.first {
            do throws(TriremeError) {
                try start(submission)
            } catch {
                if error.code == .overloaded {
                    if state.wantsBuffers { return }
                    // One more try finds a buffer that came before the reactor saw this.
                    want(buffers: true)
                    continue
                }
                submission.end(.failure(error))
            }
            state.queue.removeFirst()
        }
        if state.wantsBuffers { want(buffers: false) }
    }
    private func want(buffers: Bool) {
        state.wantsBuffers = buffers
        state.held?.client.base.port.subscribe(toBuffers: buffers)
    }

    private func start(_ submission: Submission) throws(TriremeError) {
        guard let held = state.held else { throw .ended }
        if held.client.base.isBeyondProven, submission.whenFull == .wait, submission.strength == nil {
            throw .overloaded
        }
        guard submission.depart() else { return }
        let command = submission.command
        let tag = Unmanaged.passRetained(submission)
        do throws(TriremeError) {
            let number = UInt64(UInt(bitPattern: tag.toOpaque()))
            if let strength = submission.strength {
                try held.client.submitRead(command.span.bytes, strength, tag: number)
            } else {
                try command.span.bytes.withUnsafeBytes { (bytes) throws(TriremeError) in
                    try held.client.submit(bytes, submission.envelope, tag: number)
                }
            }
        } catch {
            tag.release()
            submission.comeBack()
            throw error
        }
    }

    /// Has ``ring(_:)`` called at `deadline`, unless it is called before.
    private func setAlarm(_ deadline: UInt64) {
        guard deadline < state.alarm else { return }
        state.alarm = deadline
        let now = trm_monotonic_nanoseconds()
        Task { [weak self] in
            try? await Task.sleep(nanoseconds: deadline - min(now, deadline))
            self?.ring(deadline)
        }
    }

    /// The time of some commands may be up.
    private func ring(_ alarm: UInt64) {
        lock.withLock { _ in
            // An earlier deadline may have come up and set another alarm.
            guard state.alarm == alarm else { return }
            let now = trm_monotonic_nanoseconds()
            var next = UInt64.max
            state.timed.removeAll { submission in
                if submission.deadline <= now { submission.timeOut() }
                if submission.isOver { return true }
                next = min(next, submission.deadline)
                return false
            }
            state.alarm = .max
            // All are looked at each time, so not more often than every millisecond.
            if next < .max { setAlarm(max(next, now + 1_000_000)) }
        }
    }

    // MARK: Replies

    /// What the reactor calls when replies have arrived, or the replica has ended. The relay's thread then resumes the tasks.
    func onReplies(through relay: Relay) -> @Sendable () -> Void {
        let job: Relay.Job = { [self] in
            _ = isPosted.exchange(false, ordering: .acquiringAndReleasing)
            replied()
        }
        return { [self] in
            if !isPosted.exchange(true, ordering: .acquiringAndReleasing) { relay.post(job) }
        }
    }

    private func replied() {
        // Tasks then leave their commands in the inbox, and do not wait for the lock.
        let ownsInbox = inbox.claim()
        var answered: [Answered] = []
        lock.withLock { _ in
            collect(into: &answered)
        }
        // Few drains, since the replies wait.
        if ownsInbox { releaseInbox(drains: 2) }
        for (submission, result) in answered { submission.end(result) }
    }

    private func collect(into answered: inout [Answered]) {
        guard let held = state.held else { return }
        let hasEnded = held.client.isStopped
        held.client.collectWithPositions { tag, outcome, position in
            switch outcome {
            case .reply(let bytes): answered.append((Self.submission(tag), .success((Array(bytes), position!))))
            case .refused(let error), .unknown(let error): answered.append((Self.submission(tag), .failure(error)))
            }
        }
        guard hasEnded else { return startQueued() }
        state.queue.removeAll { submission in
            answered.append((submission, .failure(.ended)))
            return true
        }
        // The end: nothing is taken from here on. The client holds this object, too.
        state.held = nil
    }

    /// Takes the reference back that the client had.
    private static func submission(_ tag: UInt64) -> Submission {
        Unmanaged.fromOpaque(UnsafeRawPointer(bitPattern: UInt(tag))!).takeRetainedValue()
    }
}

/// What a submission does when the replica has no room.
public enum WhenFull: Sendable {
    /// It waits for room.
    case wait
    /// It throws ``TriremeError/Code/overloaded`` at once.
    case fail
}

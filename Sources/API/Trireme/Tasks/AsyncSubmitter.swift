// The convenient way to a replica: one allocation and one continuation a command.
import CTrireme
import Synchronization
import TriremeRuntime

/// Shares one client among any number of tasks.
///
/// `state` is touched only under `lock`. Of the tasks, only the owner of `inbox` takes that lock. Outcomes come in the order of the requests.
final class AsyncSubmitter: @unchecked Sendable {
    private final class Held {
        @exclusivity(unchecked) var client: Client
        init(_ client: consuming Client) { self.client = client }
    }
    private struct State {
        var held: Held?
        /// What the client had no room for.
        var queue = Submissions()
        let groups: GroupQueue = GroupQueue()
        /// What the client has, each with a reference, oldest first. The oldest ones were there at the last patrol.
        var inFlight: Fifo<Unmanaged<Submission>> = Fifo()
        var seenInFlight: Int = 0
        var oldestTag: UInt64 = 0
        var isPatrolled: Bool = false
        /// What has a deadline.
        var timed = Submissions()
        /// The earliest deadline for which a task sleeps; `UInt64.max` for none.
        var alarm = UInt64.max
        /// The reactor reports each free buffer, since the queue waits for one.
        var wantsBuffers: Bool = false
    }
    /// A cancellation of a command in flight takes effect within twice this time.
    private static let patrolNanoseconds: UInt64 = 10_000_000
    /// How often the inbox's owner drains it before a new task takes over. The owner's own task waits meanwhile.
    private static let drainsMaximum: Int = 16
    /// With thousands of tasks, their memory is in no cache when their replies come.
    private static var lookAhead: Int { 4 }

    private let lock = Mutex(())
    @exclusivity(unchecked) private var state = State()
    private let overload: Overload
    private let inbox = SubmissionInbox()
    /// No new commands are taken.
    private let isRetired: Atomic<Bool> = Atomic(false)
    private let isPosted = Atomic(false)

    /// - Parameter relay: its thread takes the replies, and resumes the tasks.
    init(for host: ReplicaHost, _ durability: ReplyDurability, through relay: Relay) throws(TriremeError) {
        overload = host.clients.overload
        let held = Held(try host.client(durability: durability, senders: .tasks, onReplies: onReplies(through: relay)))
        held.client.base.port.subscribe(toBuffers: false)
        lock.withLock { _ in state.held = held }
    }

    /// The task then runs it.
    ///
    /// - Parameter strength: makes it a read.
    func submission(
        _ command: [UInt8], _ envelope: Envelope = Envelope(), reading strength: ReadStrength? = nil,
        whenFull: WhenFull, timeout: Duration?
    ) throws(TriremeError) -> Submission {
        guard !isRetired.load(ordering: .acquiring) else { throw .ended }
        guard !Task.isCancelled else { throw strength == nil ? .cancelled : .readCancelled }
        let deadline = timeout.map { trm_monotonic_nanoseconds() + $0.wholeNanoseconds } ?? .max
        let isPlain = envelope == Envelope() && strength == nil && deadline == .max
        return Submission(
            command, isPlain ? nil : .init(envelope, strength: strength, deadline: deadline), whenFull: whenFull,
            to: self)
    }

    func take(_ submission: Submission) {
        guard inbox.claim(orLeave: submission) else { return }
        lock.withLock { _ in admit(submission) }
        releaseInbox()
    }

    func take(_ group: CommandGroup) {
        guard !isRetired.load(ordering: .acquiring) else { return group.refuse(.ended) }
        lock.withLock { _ in
            state.groups.append(group)
            if !state.wantsBuffers { startWaiting() }
        }
    }

    /// What tasks submit meanwhile goes to the client together, and so wakes the reactor once.
    func gathering(_ body: () -> Void) {
        let ownsInbox = inbox.claim()
        body()
        if ownsInbox { releaseInbox() }
    }

    func retire() { isRetired.store(true, ordering: .releasing) }
    var isBusy: Bool {
        inbox.isOwned || lock.withLock { _ in hasWaiting || state.held?.client.outstanding ?? 0 > 0 }
    }

    /// Takes what other tasks have left in the inbox, and gives it up.
    private func releaseInbox(drains: Int = AsyncSubmitter.drainsMaximum) {
        for _ in 0..<drains {
            if inbox.release() { return }
            lock.withLock { _ in inbox.drain(admit) }
        }
        // All submissions wait for this task, whatever priority the owner has.
        if !inbox.release() { Task.detached(priority: .high) { self.releaseInbox() } }
    }

    // MARK: Under the lock

    private var hasWaiting: Bool { !state.queue.isEmpty || state.groups.hasWaiting }

    private func admit(_ submission: Submission) {
        if let refusal = startOrQueue(submission) { submission.refuse(refusal) }
    }

    /// Hands a command over or queues it. Returns why it does neither.
    private func startOrQueue(_ submission: Submission) -> TriremeError? {
        if submission.deadline < .max {
            if submission.deadline <= trm_monotonic_nanoseconds() {
                return submission.isRead ? .readLate : .late
            }
            state.timed.append(submission)
            setAlarm(submission.deadline)
        }
        if !hasWaiting || submission.whenFull == .fail {
            do throws(TriremeError) {
                try start(submission)
                return nil
            } catch {
                guard error.code == .overloaded, submission.whenFull == .wait else { return error }
            }
        }
        state.queue.append(submission)
        submission.alert()
        if !state.wantsBuffers { startWaiting() }
        return nil
    }

    /// A buffer comes free with every batch, so the reactor reports it only while the queue waits.
    private func startWaiting() {
        while hasWaiting {
            let (groups, before) = (state.groups, state.inFlight.count)
            groups.takeTurns(groups: startGroups) {
                startQueued()
                return (state.inFlight.count > before, !state.queue.isEmpty)
            }
            guard hasWaiting, !state.wantsBuffers else { break }
            // One more try finds a buffer that came before the reactor saw this.
            want(buffers: true)
        }
        if state.wantsBuffers, !hasWaiting { want(buffers: false) }
    }

    /// Without this, each request of a long queue would leave just before its timeout, and no reply would come in time.
    private func refuseLate(neededNanoseconds needed: UInt64) {
        guard needed > 0 else { return }
        let answeredAt: UInt64 = trm_monotonic_nanoseconds() + needed
        var count: Int = state.groups.refuse(dueBefore: answeredAt)
        while let submission = state.queue.first, submission.deadline < answeredAt || submission.isOver {
            if !submission.isOver {
                submission.refuse(submission.isRead ? .readWouldBeLate : .commandWouldBeLate)
                count += 1
            }
            state.queue.removeFirst()
        }
        if count > 0 { overload.count(refused: count) }
    }

    private func startQueued() {
        while let submission = state.queue.first {
            do { try start(submission) } catch {
                if error.code == .overloaded { return }
                submission.refuse(error)
            }
            state.queue.removeFirst()
        }
    }

    private func startGroups() {
        guard let held = state.held else { return state.groups.refuseWaiting(.ended) }
        state.groups.offer { (commands, length, deadline) throws(TriremeError) in
            let room = held.client.base.provenRoom
            guard room > 0 else { throw .overloaded }
            guard commands.count > length else {
                try held.client.submit(commands, id: nil, deadline: deadline, tag: GroupQueue.firstTag)
                return 1
            }
            let fitting = UnsafeRawBufferPointer(rebasing: commands.prefix(room * length))
            return try held.client.submit(fitting, each: length, id: nil, deadline: deadline, tag: GroupQueue.firstTag)
        }
    }

    private func want(buffers: Bool) {
        state.wantsBuffers = buffers
        state.held?.client.base.port.subscribe(toBuffers: buffers)
    }

    private func start(_ submission: Submission) throws(TriremeError) {
        guard let held = state.held else { throw .ended }
        if held.client.base.provenRoom <= 0, submission.whenFull == .wait, !submission.isRead { throw .overloaded }
        guard submission.depart() else { return }
        let (command, tag) = (submission.command, state.oldestTag + UInt64(state.inFlight.count))
        do throws(TriremeError) {
            try command.span.bytes.withUnsafeBytes { (bytes) throws(TriremeError) in
                guard let terms = submission.terms else { return try held.client.submit(bytes, tag: tag) }
                guard let strength = terms.strength else {
                    return try held.client.submit(bytes, terms.envelope, tag: tag)
                }
                try held.client.submitRead(bytes, strength, tag: tag)
            }
        } catch {
            submission.comeBack()
            throw error
        }
        state.inFlight.append(.passRetained(submission))
        if !exchange(&state.isPatrolled, with: true) { Task.detached(priority: .high) { await self.patrol() } }
    }

    /// Alerts the submissions that stay in flight, until there are no others.
    private func patrol() async {
        repeat {
            try? await Task.sleep(nanoseconds: Self.patrolNanoseconds)
        } while lock.withLock({ _ in
            for place in 0..<state.seenInFlight { state.inFlight[place].takeUnretainedValue().alert() }
            state.isPatrolled = exchange(&state.seenInFlight, with: state.inFlight.count) < state.inFlight.count
            return state.isPatrolled
        })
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
    private func onReplies(through relay: Relay) -> @Sendable () -> Void {
        let job: Relay.Job = { [self] in
            _ = isPosted.exchange(false, ordering: .acquiringAndReleasing)
            replied()
        }
        return { [self] in
            if !isPosted.exchange(true, ordering: .acquiringAndReleasing) {
                relay.post(job)
            }
        }
    }

    private func replied() {
        // Tasks then leave their commands in the inbox, and do not wait for the lock.
        let ownsInbox = inbox.claim()
        let answered = lock.withLock { _ in collect() }
        // Few drains, since the replies wait.
        if ownsInbox { releaseInbox(drains: 2) }
        for (place, submission) in answered.enumerated() {
            if place + Self.lookAhead < answered.count {
                answered[place + Self.lookAhead]._withUnsafeGuaranteedRef { $0.prefetchTask() }
            }
            submission.takeRetainedValue().end()
        }
    }

    /// Returns the submissions that have their outcomes, each with a reference.
    private func collect() -> [Unmanaged<Submission>] {
        guard let held = state.held else { return [] }
        let hasEnded = held.client.isStopped
        var answered: [Unmanaged<Submission>] = []
        answered.reserveCapacity(state.inFlight.count)
        held.client.collectWithPositions { tag, outcome, position in
            guard tag < GroupQueue.firstTag else { return state.groups.note(outcome, at: position) }
            guard tag == state.oldestTag, let submission = state.inFlight.popFirst() else {
                preconditionFailure("an outcome came out of order")
            }
            state.oldestTag += 1
            if state.inFlight.count > Self.lookAhead {
                trm_prefetch_write(state.inFlight[Self.lookAhead].toOpaque() + 16)
            }
            submission._withUnsafeGuaranteedRef {
                $0.store(outcome, at: position)
                if $0.deadline < .max { state.timed.noteAnswered(bytes: $0.heldBytes) }
            }
            answered.append(submission)
        }
        state.groups.publish()
        state.seenInFlight = max(0, state.seenInFlight - answered.count)
        // The end: nothing is taken from here on. The client holds this object, too.
        if hasEnded { state.held = nil }
        if hasWaiting, !hasEnded { refuseLate(neededNanoseconds: held.client.base.neededNanoseconds) }
        startWaiting()
        return answered
    }
}

/// What a submission does when the replica has no room.
public enum WhenFull: Sendable {
    /// It waits for room.
    case wait
    /// It throws ``TriremeError/Code/overloaded`` at once.
    case fail
}

// The convenient way to a replica: one allocation a command.
import CTrireme
import DequeModule
import Synchronization
import TriremeAwaits
import TriremeRuntime

/// Shares one client among any number of tasks.
///
/// `state` is touched only under `lock`. Of the tasks in Swift's pool, only the owner of `inbox` takes that lock. Outcomes come in the order of the requests.
final class AsyncSubmitter: CallTaker, @unchecked Sendable {
    private final class Held {
        @exclusivity(unchecked) var client: Client
        init(_ client: consuming Client) { self.client = client }
    }
    private struct State {
        var held: Held?
        /// What the client had no room for.
        var queue = WaitingCalls()
        let groups: GroupQueue = GroupQueue()
        /// What the client has, each with a reference, oldest first. The oldest ones were there at the last patrol.
        var inFlight: Deque<Unmanaged<AwaitedCall>> = Deque()
        var seenInFlight: Int = 0
        var oldestTag: UInt64 = 0
        var isPatrolled: Bool = false
        /// The earliest deadline for which a task sleeps; `UInt64.max` for none.
        var alarm = UInt64.max
        /// The reactor reports each free buffer, since the queue waits for one.
        var wantsBuffers: Bool = false
    }
    /// How often the inbox's owner drains it before a new task takes over. The owner's own task waits meanwhile.
    private static let drainsMaximum: Int = 16
    /// With thousands of tasks, their memory is in no cache when their replies come.
    private static var lookAhead: Int { 4 }

    private let lock = Mutex(())
    @exclusivity(unchecked) private var state = State()
    private let overload: Overload
    private let inbox = CallInbox()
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

    /// The task then fills it and runs it.
    @inline(__always) func call(_ terms: CallTerms) throws(TriremeError) -> AwaitedCall {
        guard !isRetired.load(ordering: .acquiring) else { throw .ended }
        return try AwaitedCall(terms, to: self)
    }

    func take(_ call: Unmanaged<AwaitedCall>) {
        guard inbox.claim(orLeave: call) else { return }
        lock.withLock { _ in admit(call) }
        releaseInbox()
    }
    func take(_ calls: ArraySlice<Unmanaged<AwaitedCall>>, from runner: TaskRunner) {
        gathering(drains: 2) { lock.withLock { _ in together { for call in calls { admit(call) } } } }
    }

    func error(of reason: Abandonment, isRead: Bool, isInFlight: Bool) -> TriremeError {
        switch reason {
        case .cancelled: isRead ? .readCancelled : isInFlight ? .cancelledUnderWay : .cancelled
        case .late: isRead ? .readLate : isInFlight ? .lateUnderWay : .late
        }
    }

    func take(_ group: CommandGroup) {
        guard !isRetired.load(ordering: .acquiring) else { return group.refuse(.ended) }
        lock.withLock { _ in
            state.groups.append(group)
            if !state.wantsBuffers { startWaiting() }
        }
    }

    /// What tasks submit meanwhile goes to the client together, and so wakes the reactor once.
    func gathering(drains: Int = AsyncSubmitter.drainsMaximum, _ body: () -> Void) {
        let ownsInbox = inbox.claim()
        body()
        if ownsInbox { releaseInbox(drains: drains) }
    }

    func retire() { isRetired.store(true, ordering: .releasing) }
    var isBusy: Bool {
        inbox.isOwned || lock.withLock { _ in hasWaiting || state.held?.client.outstanding ?? 0 > 0 }
    }

    /// Takes what other tasks have left in the inbox, and gives it up.
    private func releaseInbox(drains: Int = AsyncSubmitter.drainsMaximum) {
        for _ in 0..<drains {
            if inbox.release() { return }
            lock.withLock { _ in together { inbox.drain(admit) } }
        }
        // All calls wait for this task, whatever priority the owner has.
        if !inbox.release() { Task.detached(priority: .high) { self.releaseInbox() } }
    }

    // MARK: Under the lock

    private func together(_ submit: () -> Void) {
        if let port = state.held?.client.port { port.gathering(submit) } else { submit() }
    }

    private var hasWaiting: Bool { !state.queue.isEmpty || state.groups.hasWaiting }

    /// Hands a call over, queues it or refuses it.
    @inline(__always) private func admit(_ reference: Unmanaged<AwaitedCall>) {
        let isInFlight: Bool = reference._withUnsafeGuaranteedRef { call in
            if call.terms.timesOutAt < .max, call.terms.timesOutAt <= trm_monotonic_nanoseconds() {
                call.refuse(call.terms.isRead ? .readLate : .late)
                return false
            }
            if call.terms.timesOutAt < state.alarm { setAlarm(call.terms.timesOutAt) }
            if !hasWaiting || call.terms.failsWhenFull {
                do throws(TriremeError) { return try start(call) } catch {
                    guard error.code == .overloaded, !call.terms.failsWhenFull else {
                        call.refuse(error)
                        return false
                    }
                }
            }
            state.queue.append(call)
            call.alert()
            if !state.wantsBuffers { startWaiting() }
            return false
        }
        if isInFlight { state.inFlight.append(reference) } else { reference.release() }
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
        while let call = state.queue.first, call.terms.timesOutAt < answeredAt || call.isOver {
            if !call.isOver {
                call.refuse(call.terms.isRead ? .readWouldBeLate : .commandWouldBeLate)
                count += 1
            }
            state.queue.removeFirst()
        }
        if count > 0 { overload.count(refused: count) }
    }

    private func startQueued() {
        while let call = state.queue.first {
            do { if try start(call) { state.inFlight.append(.passRetained(call)) } } catch {
                if error.code == .overloaded { return }
                call.refuse(error)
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

    /// Returns whether the client has it. The caller then adds it to those in flight.
    @inline(__always) private func start(_ call: AwaitedCall) throws(TriremeError) -> Bool {
        guard let held = state.held else { throw .ended }
        if held.client.base.provenRoom <= 0, !call.terms.failsWhenFull, !call.terms.isRead { throw .overloaded }
        let tag: UInt64 = state.oldestTag + UInt64(state.inFlight.count)
        let hasLeft: Bool = try call.depart { (bytes) throws(TriremeError) in
            guard let strength = call.terms.strength else {
                return try held.client.submit(bytes, Envelope(call.terms), tag: tag)
            }
            try held.client.submitRead(bytes, strength, tag: tag)
        }
        if hasLeft, !exchange(&state.isPatrolled, with: true) { Task.detached(priority: .high) { await self.patrol() } }
        return hasLeft
    }

    /// Alerts the calls that stay in flight, until there are no others.
    private func patrol() async {
        repeat {
            try? await Task.sleep(nanoseconds: AwaitedCall.patrolNanoseconds)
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
            func isOver(_ call: AwaitedCall) -> Bool {
                if call.terms.timesOutAt <= now { call.timeOut() } else { next = min(next, call.terms.timesOutAt) }
                return call.isOver
            }
            state.queue.removeAll(where: isOver)
            for place in 0..<state.inFlight.count { _ = isOver(state.inFlight[place].takeUnretainedValue()) }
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
            // Tasks then leave their commands in the inbox, and do not wait for the lock. Few drains, since the replies wait.
            let runner: TaskRunner? = relay.currentRunner
            gathering(drains: 2) { lock.withLock { _ in collect(through: runner) } }
        }
        return { [self] in
            if !isPosted.exchange(true, ordering: .acquiringAndReleasing) {
                relay.post(job)
            }
        }
    }

    private func collect(through runner: TaskRunner?) {
        guard let held = state.held else { return }
        let (hasEnded, oldestTag): (Bool, UInt64) = (held.client.isStopped, state.oldestTag)
        held.client.collectWithPositions { tag, outcome, position in
            guard tag < GroupQueue.firstTag else { return state.groups.note(outcome, at: position) }
            guard tag == state.oldestTag, let call = state.inFlight.popFirst() else {
                preconditionFailure("an outcome came out of order")
            }
            state.oldestTag += 1
            if state.inFlight.count > Self.lookAhead {
                for line in 0..<2 { trm_prefetch_write(state.inFlight[Self.lookAhead].toOpaque() + 64 * line) }
            }
            call.takeRetainedValue().end(with: outcome, at: position, through: runner)
        }
        state.groups.publish()
        state.seenInFlight = max(0, state.seenInFlight - Int(state.oldestTag - oldestTag))
        // The end: nothing is taken from here on. The client holds this object, too.
        if hasEnded { state.held = nil }
        if hasWaiting, !hasEnded { refuseLate(neededNanoseconds: held.client.base.neededNanoseconds) }
        startWaiting()
    }
}

extension CallTerms {
    @inline(__always) init(_ envelope: Envelope, whenFull: WhenFull, timeout: Duration?) throws(TriremeError) {
        if let timeout, timeout <= .zero { throw .late }
        self.init(timeout: timeout)
        (kind, failsWhenFull) = (envelope.isControl ? .sessionControl : .command, whenFull == .fail)
        deadline = envelope.deadline == 0 ? nil : Deadline(word: envelope.deadline)
        (numbers.session, numbers.number) = (envelope.session, envelope.number)
        numbers.oldestUnanswered = envelope.oldestUnanswered
    }
}

extension Envelope {
    @inline(__always) fileprivate init(_ terms: CallTerms) {
        self.init()
        (isControl, deadline) = (terms.kind == .sessionControl, terms.deadline?.word ?? 0)
        (session, number, oldestUnanswered) = (
            terms.numbers.session, terms.numbers.number, terms.numbers.oldestUnanswered
        )
    }
}

/// What a submission does when the replica has no room.
public enum WhenFull: Sendable {
    /// It waits for room.
    case wait
    /// It throws ``TriremeError/Code/overloaded`` at once.
    case fail
}

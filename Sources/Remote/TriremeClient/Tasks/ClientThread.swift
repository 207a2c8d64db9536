// The thread that runs one fast client for any number of tasks.
import Synchronization
import TriremeAwaits
import TriremeBasics
import TriremeClientProtocol

/// Tasks post jobs. All else belongs to the thread. It also runs the answered tasks, and another thread takes over if one of those blocks.
@usableFromInline final class ClientThread: CallTaker, @unchecked Sendable {
    enum Job {
        case call(AwaitedCall)
        case group(CommandGroup)
        /// A group's caller has got `sessionEnded`.
        case sawSessionEnd
        indirect case subscribe(FeedKind, FeedStart, FeedBuffer)
        case unsubscribe(FeedBuffer)
        /// The buffer wants another time.
        case ask(FeedBuffer)
        indirect case close(Duration, CheckedContinuation<Void, Never>?)
    }
    struct Facts {
        var cluster: ClusterID?
        var session: SessionID?
        var replica: Endpoint?
        var map: ShardMap?
    }

    /// `nil` once the thread has ended.
    private let inbox: Mutex<[Job]?> = Mutex([])
    private let published: Mutex<Facts> = Mutex(Facts())
    /// Set under the inbox's lock.
    private let isClosing: Atomic<Bool> = Atomic(false)
    private let isAbandoned: Atomic<Bool> = Atomic(false)

    private let client: RemoteClient
    /// Of a typed client. Any thread may use it.
    let commandCheck: CommandCheck?
    private let runner: TaskRunner = TaskRunner()
    /// The tags of calls are lower, and those of groups higher.
    private static var firstFeedTag: UInt64 { 1 << 62 }
    private var nextFeedTag: UInt64 = ClientThread.firstFeedTag
    /// By `RequestQueue.index`, and then one for all other calls.
    private let queues: [CallQueue]
    private var commands: CallQueue { queues[RequestQueue.commands.index] }
    @exclusivity(unchecked) private var turn: Int = 0
    private let groups: GroupQueue = GroupQueue()
    @exclusivity(unchecked) private var calls: CallTable = CallTable()
    private var feeds: [UInt64: FeedBuffer] = [:]
    @exclusivity(unchecked) private var chunker: FeedChunker = FeedChunker()
    /// The feed whose entries it has.
    @exclusivity(unchecked) private var chunkTag: UInt64 = 0
    /// The session has ended, and only calls that had timed out were told. So the next commands are refused too.
    @exclusivity(unchecked) private var unseenSessionEnd: TriremeError?
    /// The earliest timeout of a call.
    @exclusivity(unchecked) private var alarm: UInt64 = .max

    /// Returns at once. Requests wait for the connection.
    init(unconnected settings: RemoteSettings) throws(TriremeError) {
        client = try RemoteClient(settings)
        (commandCheck, queues) = (client.commandCheck, Self.makeQueues(of: client, settings))
        try detachThread(named: "trireme-client") { [self] in begin() }
    }

    /// Returns once a replica has let the client in.
    ///
    /// - Parameter wantsMap: the thread ends then, and ``facts`` has the map.
    init(_ settings: RemoteSettings, wantsMap: Bool = false) async throws(TriremeError) {
        client = try RemoteClient(settings, wantsMap: wantsMap)
        (commandCheck, queues) = (client.commandCheck, Self.makeQueues(of: client, settings))
        let failure: TriremeError? = await withTaskCancellationHandler {
            await withCheckedContinuation { waiter in
                do throws(TriremeError) {
                    try detachThread(named: "trireme-client") { [self] in
                        let failure = connect(timeout: settings.timeout)
                        waiter.resume(returning: failure)
                        if failure == nil, !wantsMap { begin() }
                    }
                } catch {
                    waiter.resume(returning: error)
                }
            }
        } onCancel: {
            isAbandoned.store(true, ordering: .relaxed)
        }
        if let failure { throw failure }
    }

    var facts: Facts { published.withLock { $0 } }

    func post(_ job: Job) {
        let count: Int? = inbox.withLock { inbox in
            if case .call = job, isClosing.load(ordering: .relaxed) { return nil }
            inbox?.append(job)
            return inbox?.count
        }
        if count == 1 {
            client.wake()
            runner.noteWork()
        }
        if count == nil { Self.refuse(job) }
    }

    private static func refuse(_ job: Job) {
        switch job {
        case .call(let call): call.refuse(.clientIsClosed)
        case .group(let group): group.refuse(.clientIsClosed)
        case .subscribe(_, _, let buffer): buffer.fail(.clientIsClosed)
        case .unsubscribe, .ask, .sawSessionEnd: break
        case .close(_, let waiter): waiter?.resume()
        }
    }

    // MARK: Calls

    /// The task then fills it and runs it.
    @usableFromInline func call(deadline: Deadline?, timeout: Duration?) throws(TriremeError) -> AwaitedCall {
        var terms: CallTerms = CallTerms(timeout: timeout)
        terms.deadline = deadline
        return try AwaitedCall(terms, to: self)
    }
    @usableFromInline func call(reading strength: ReadStrength, timeout: Duration?) throws(TriremeError) -> AwaitedCall
    {
        try AwaitedCall(CallTerms(reading: strength, timeout: timeout), to: self)
    }
    /// Its bytes are a `RegisterCall`.
    func call(ofRegisterReading strength: ReadStrength?, timeout: Duration) throws(TriremeError) -> AwaitedCall {
        var terms: CallTerms = CallTerms(reading: strength, timeout: timeout)
        terms.kind = .register
        return try AwaitedCall(terms, to: self)
    }
    func call(for hold: HoldRequest, timeout: Duration?) throws(TriremeError) -> AwaitedCall {
        var terms: CallTerms = CallTerms(timeout: timeout)
        terms.kind = .hold
        let call: AwaitedCall = try AwaitedCall(terms, to: self)
        call.errand = hold
        return call
    }

    package func take(_ call: Unmanaged<AwaitedCall>) { post(.call(call.takeRetainedValue())) }
    package func take(_ calls: ArraySlice<Unmanaged<AwaitedCall>>, from runner: TaskRunner) {
        guard runner === self.runner else { return calls.forEach(take) }
        for call in calls { append(call.takeRetainedValue()) }
    }

    package func error(of abandonment: Abandonment, isRead: Bool, isInFlight: Bool) -> TriremeError {
        let reason: Sentence = abandonment == .late ? "no reply came within the timeout" : "\(.cancelled)"
        guard !isRead else {
            return TriremeError(
                abandonment == .late ? .unavailable : .notSubmitted, reason + ": the read had no effect",
                cause: AbandonedRead(reason: reason))
        }
        return isInFlight
            ? TriremeError(.outcomeUnknown, reason + ": the command may have been executed, or may be later")
            : TriremeError(.notSubmitted, reason + ": the command was not sent")
    }

    // MARK: The thread

    private func connect(timeout: Duration?) -> TriremeError? {
        let start = ContinuousClock.now
        do {
            while try !client.connects(within: .milliseconds(50)) {
                if isAbandoned.load(ordering: .relaxed) {
                    return TriremeError(.stopped, "\(.cancelled) while the client connected")
                }
                if let timeout, .now - start >= timeout { return client.timedOut(after: timeout) }
            }
        } catch {
            return error
        }
        publish()
        return nil
    }

    private func begin() {
        client.dropReads { [unowned self] in !calls.isAwaited($0) }
        // A weak reference would slow each retain of this object down. `close` ends the cycle.
        runner.onReplacement { [self] in (try? detachThread(named: "trireme-client") { self.run() }) != nil }
        run()
    }

    private var hasOtherWork: Bool {
        client.outstanding > 0 || groups.hasWaiting || queues.contains { !$0.isEmpty }
            || inbox.withLock { $0?.isEmpty == false }
    }

    private func run() {
        while runner.run(hasOtherWork: { hasOtherWork }) {
            var jobs = inbox.withLock { exchange(&$0, with: []) ?? [] }[...]
            while let job = jobs.popFirst() {
                switch job {
                case .call(let call): append(call)
                case .group(let group): groups.append(group)
                case .sawSessionEnd: unseenSessionEnd = nil
                case .subscribe(let feed, let start, let buffer): subscribe(to: feed, from: start, buffer)
                case .unsubscribe(let buffer): feeds.first { $0.value === buffer }.map { unsubscribe($0.key) }
                case .ask(let buffer): feeds.first { $0.value === buffer }.map { ask($0.key, for: buffer) }
                case .close(let timeout, _): return close(timeout: timeout, refusing: [job] + jobs)
                }
            }
            if let unseenSessionEnd { refuseWaiting(unseenSessionEnd) }
            groups.takeTurns(groups: submitGroups) { [before = calls.added] in
                let hasWaiting: Bool = submitQueued()
                return (calls.added > before, hasWaiting)
            }
            for queue in queues { queue.alertWaiting(through: runner) }
            collectTimed()
        }
    }

    private func append(_ call: AwaitedCall) {
        queue(for: call.terms).append(call)
        alarm = min(alarm, call.terms.timesOutAt)
    }

    private func close(timeout: Duration, refusing jobs: [Job]) {
        // No patrol runs while the session ends, so no call may wait without its alert.
        var jobs: [Job] =
            jobs
            + inbox.withLock { inbox in
                isClosing.store(true, ordering: .relaxed)
                return exchange(&inbox, with: []) ?? []
            }
        jobs.removeAll { job in
            guard case .call = job else { return false }
            Self.refuse(job)
            return true
        }
        for queue in queues { queue.refuseAll(.clientIsClosed) }
        calls.alertAll(through: runner)
        runner.leaveToPool()
        client.close(timeout: timeout)
        collect(waitingAtMost: nil)
        runner.leaveToPool()
        runner.onReplacement { true }
        groups.refuseWaiting(.clientIsClosed)
        (inbox.withLock { $0.take() ?? [] } + jobs).forEach(Self.refuse)
    }

    private static func makeQueues(of client: RemoteClient, _ settings: RemoteSettings) -> [CallQueue] {
        let kinds: [RequestQueue?] = [.linearizable, .atLeast, .local, .commands, nil]
        return kinds.map { CallQueue($0, of: client, settings) }
    }

    private func queue(for terms: borrowing CallTerms) -> CallQueue {
        guard terms.kind == .command else { return queues[queues.count - 1] }
        return queues[(terms.strength.map(RequestQueue.init) ?? .commands).index]
    }

    /// Returns whether calls wait for room that a group would take.
    private func submitQueued() -> Bool {
        for _ in queues.indices {
            let before: UInt64 = calls.added
            let hasRoom: Bool = queues[turn].isEmpty || queues[turn].submit(submit)
            // A queue keeps its turn until it has got some of the client's room.
            if hasRoom || calls.added > before { turn = (turn + 1) % queues.count }
            guard hasRoom else { return true }
        }
        return !commands.isEmpty
    }

    private func submit(_ call: AwaitedCall) throws(TriremeError) -> Bool {
        let tag: UInt64 = calls.nextTag
        let hasLeft: Bool = try call.depart { (bytes) throws(TriremeError) in
            if call.terms.kind == .register {
                try client.submit(registerCall: Array(bytes), tag: tag)
            } else if call.terms.kind == .hold, let hold = call.errand as? HoldRequest {
                try client.submit(hold, tag: tag)
            } else if let strength = call.terms.strength {
                try client.submitRead(bytes, strength, tag: tag)
            } else {
                try commandCheck?.admit(bytes)
                try client.submit(bytes, deadline: call.terms.deadline, tag: tag)
            }
        }
        if hasLeft { calls.add(call) }
        return hasLeft
    }

    private func submitGroups() {
        groups.offer { (bytes, length, deadline) throws(TriremeError) in
            guard case let room = commands.room, room > 0 else { throw .clientIsFull }
            guard length == 0 else {
                let fitting = UnsafeRawBufferPointer(rebasing: bytes.prefix(min(room, bytes.count / length) * length))
                return try client.submit(fitting, each: length, deadline: deadline, tag: GroupQueue.firstTag)
            }
            try client.submit(bytes, deadline: deadline, tag: GroupQueue.firstTag)
            return 1
        }
    }

    /// Collects, and tells the queues how long the outcomes took.
    private func collectTimed() {
        let before: UInt64 = monotonicNanoseconds()
        for queue in queues { queue.willCollect(now: before) }
        let pause: UInt64 = min(
            timeOutCalls(now: before), calls.patrol(now: before, through: runner), Connector.tickNanoseconds)
        let hasGivenUp: Bool = collect(waitingAtMost: runner.hasWork ? nil : .nanoseconds(pause))
        let now: UInt64 = monotonicNanoseconds()
        for queue in queues {
            let answeredAt: UInt64 = queue.didCollect(hasGivenUp: hasGivenUp, now: now)
            if queue === commands, answeredAt > now { groups.refuse(dueBefore: answeredAt) }
        }
    }

    private func subscribe(to feed: FeedKind, from start: FeedStart, _ buffer: FeedBuffer) {
        do {
            try client.subscribe(to: feed, from: start, tag: nextFeedTag)
            ask(nextFeedTag, for: buffer)
            (feeds[nextFeedTag], nextFeedTag) = (buffer, nextFeedTag + 1)
        } catch {
            buffer.fail(error)
        }
    }
    private func ask(_ tag: UInt64, for buffer: FeedBuffer) { buffer.wanted.map { client.ask(tag: tag, beyond: $0) } }
    private func unsubscribe(_ tag: UInt64) {
        client.unsubscribe(tag: tag)
        feeds.removeValue(forKey: tag)?.announce()
    }

    private func passChunk() {
        guard let chunk = chunker.take(), let buffer = feeds[chunkTag] else { return }
        if buffer.append(chunk) { buffer.announce() } else { unsubscribe(chunkTag) }
    }

    /// Returns whether a request has failed because no replica answers.
    @discardableResult private func collect(waitingAtMost timeout: Duration?) -> Bool {
        var hasGivenUp: Bool = false
        var isPublished = false
        var (sessionEnd, isEndSeen): (TriremeError?, Bool) = (nil, false)
        client.collect(waitingAtMost: timeout) { tag, entry in
            if chunkTag != tag {
                passChunk()
                chunkTag = tag
            }
            if !chunker.append(entry) { passChunk() }
        } _: { tag, outcome, position in
            switch outcome {
            case .reply: break
            case .refused(let error), .unknown(let error):
                if (error.cause as? TriremeError ?? error).code == .unavailable || error.code == .unavailable {
                    hasGivenUp = true
                }
                if error.code == .sessionEnded {
                    (sessionEnd, isEndSeen) = (error, isEndSeen || calls.isAwaited(tag))
                }
            }
            // A task that has its reply sees the session of that reply.
            if !exchange(&isPublished, with: true) { publish() }
            guard tag < GroupQueue.firstTag else { return groups.note(outcome, at: position) }
            if tag < Self.firstFeedTag {
                calls.remove(tag)?.end(with: outcome, at: position, through: runner)
            } else if case .refused(let error) = outcome {
                passChunk()
                feeds.removeValue(forKey: tag)?.fail(error)
            }
        }
        passChunk()
        publish()
        groups.publish()
        if let sessionEnd {
            unseenSessionEnd = isEndSeen ? nil : sessionEnd
            refuseWaiting(sessionEnd)
        }
        for (tag, buffer) in feeds {
            client.progress(of: tag).map(buffer.note)
            buffer.announce()
        }
        return hasGivenUp
    }

    /// These commands were meant for the session that has ended.
    private func refuseWaiting(_ sessionEnd: TriremeError) {
        if commands.refuseAll(sessionEnd) { unseenSessionEnd = nil }
        groups.refuseWaiting(sessionEnd)
    }

    private func publish() {
        let facts = Facts(cluster: client.cluster, session: client.session, replica: client.endpoint, map: client.map)
        published.withLock { $0 = facts }
    }

    /// Returns the time until the next timeout. It looks at all calls, so once in a millisecond at most.
    private func timeOutCalls(now: UInt64) -> UInt64 {
        guard now >= alarm else { return alarm - now }
        var next: UInt64 = .max
        func isWaiting(_ call: AwaitedCall) -> Bool {
            if call.terms.timesOutAt <= now { call.timeOut() } else { next = min(next, call.terms.timesOutAt) }
            return !call.isOver
        }
        for queue in queues { queue.keep(where: isWaiting) }
        calls.keep(where: isWaiting)
        alarm = max(next, now + 1_000_000)
        return alarm - now
    }
}

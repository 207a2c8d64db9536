// The thread that runs one fast client for any number of tasks.
import CTriremeMemory
import Synchronization
import TriremeClientProtocol
import TriremeCore

/// Tasks post jobs. All else belongs to the thread.
@usableFromInline final class ClientThread: @unchecked Sendable {
    enum Job {
        case call(Call)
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
    private let isAbandoned: Atomic<Bool> = Atomic(false)

    private let client: RemoteClient
    /// Of a typed client. Any thread may use it.
    let commandCheck: CommandCheck?
    @exclusivity(unchecked) private var nextTag: UInt64 = 0
    /// By `RequestQueue.index`, and then one for all other calls.
    private let queues: [CallQueue]
    private var commands: CallQueue { queues[RequestQueue.commands.index] }
    private var turn: Int = 0
    private let groups: GroupQueue = GroupQueue()
    @exclusivity(unchecked) private var calls: [UInt64: Call] = [:]
    private var feeds: [UInt64: FeedBuffer] = [:]
    /// The session has ended, and only calls that had timed out were told. So the next commands are refused too.
    @exclusivity(unchecked) private var unseenSessionEnd: TriremeError?
    /// The earliest timeout of a call.
    @exclusivity(unchecked) private var alarm: UInt64 = .max

    /// Returns at once. Requests wait for the connection.
    init(unconnected settings: RemoteSettings) throws(TriremeError) {
        client = try RemoteClient(settings)
        (commandCheck, queues) = (client.commandCheck, Self.makeQueues(of: client, settings))
        try detachThread(named: "trireme-client") { [self] in run() }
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
                        if failure == nil, !wantsMap { run() }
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
        let count = inbox.withLock { inbox in
            inbox?.append(job)
            return inbox?.count
        }
        if count == 1 { client.wake() }
        if count == nil { Self.refuse(job) }
    }

    private static func refuse(_ job: Job) {
        switch job {
        case .call(let call): call.end(.failure(.clientIsClosed))
        case .group(let group): group.refuse(.clientIsClosed)
        case .subscribe(_, _, let buffer): buffer.fail(.clientIsClosed)
        case .unsubscribe, .ask, .sawSessionEnd: break
        case .close(_, let waiter): waiter?.resume()
        }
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

    private func run() {
        client.dropReads { [unowned self] in calls[$0]?.isOver ?? true }
        while true {
            var jobs = inbox.withLock { exchange(&$0, with: []) ?? [] }[...]
            Self.prefetch(jobs.prefix(1_024))
            while let job = jobs.popFirst() {
                switch job {
                case .call(let call):
                    queue(for: call).append(call)
                    call.prefetchBytes()
                    alarm = min(alarm, call.timesOutAt)
                case .group(let group): groups.append(group)
                case .sawSessionEnd: unseenSessionEnd = nil
                case .subscribe(let feed, let start, let buffer): subscribe(to: feed, from: start, buffer)
                case .unsubscribe(let buffer): feeds.first { $0.value === buffer }.map { unsubscribe($0.key) }
                case .ask(let buffer): feeds.first { $0.value === buffer }.map { ask($0.key, for: buffer) }
                case .close(let timeout, _): return close(timeout: timeout, refusing: [job] + jobs)
                }
            }
            if let unseenSessionEnd { refuseWaiting(unseenSessionEnd) }
            groups.takeTurns(groups: submitGroups) { [before = nextTag] in
                let hasWaiting: Bool = submitQueued()
                return (nextTag > before, hasWaiting)
            }
            collectTimed()
        }
    }

    /// Other cores have just written the calls. A job is one reference, which is read as a word, since a retain would wait for the call.
    private static func prefetch(_ jobs: ArraySlice<Job>) {
        jobs.withUnsafeBytes { bytes in
            for offset in stride(from: 0, to: bytes.count, by: MemoryLayout<Job>.stride) {
                guard let object = bytes.load(fromByteOffset: offset, as: UnsafeRawPointer?.self) else { continue }
                for line in 0..<2 { trm_prefetch_line_to_write(object + 64 * line) }
            }
        }
    }

    private func close(timeout: Duration, refusing jobs: [Job]) {
        client.close(timeout: timeout)
        collect(waitingAtMost: nil)
        groups.refuseWaiting(.clientIsClosed)
        for queue in queues { queue.refuseAll(.clientIsClosed) }
        (inbox.withLock { $0.take() ?? [] } + jobs).forEach(Self.refuse)
    }

    private static func makeQueues(of client: RemoteClient, _ settings: RemoteSettings) -> [CallQueue] {
        let kinds: [RequestQueue?] = [.linearizable, .atLeast, .local, .commands, nil]
        return kinds.map { CallQueue($0, of: client, settings) }
    }

    private func queue(for call: Call) -> CallQueue {
        guard call.hold == nil, !call.isOfRegister else { return queues[queues.count - 1] }
        return queues[(call.strength.map(RequestQueue.init) ?? .commands).index]
    }

    /// Returns whether calls wait for room that a group would take.
    private func submitQueued() -> Bool {
        for _ in queues.indices {
            let before: UInt64 = nextTag
            let hasRoom: Bool = queues[turn].isEmpty || queues[turn].submit(submit)
            // A queue keeps its turn until it has got some of the client's room.
            if hasRoom || nextTag > before { turn = (turn + 1) % queues.count }
            guard hasRoom else { return true }
        }
        return !commands.isEmpty
    }

    private func submit(_ call: Call) throws(TriremeError) {
        let bytes = call.bytes
        if call.isOfRegister {
            try client.submit(registerCall: bytes, tag: nextTag)
        } else if let strength = call.strength {
            try client.submitRead(bytes.span.bytes, strength, tag: nextTag)
        } else if let hold = call.hold {
            try client.submit(hold, tag: nextTag)
        } else {
            try commandCheck?.admit(bytes)
            try client.submit(bytes.span.bytes, deadline: call.deadline, tag: nextTag)
        }
        (calls[nextTag], nextTag) = (call, nextTag + 1)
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
        let hasGivenUp: Bool = collect(
            waitingAtMost: .nanoseconds(min(timeOutCalls(now: before), Connector.tickNanoseconds)))
        let now: UInt64 = monotonicNanoseconds()
        for queue in queues {
            let answeredAt: UInt64 = queue.didCollect(hasGivenUp: hasGivenUp, now: now)
            if queue === commands, answeredAt > now { groups.refuse(dueBefore: answeredAt) }
        }
    }

    private func subscribe(to feed: FeedKind, from start: FeedStart, _ buffer: FeedBuffer) {
        do {
            try client.subscribe(to: feed, from: start, tag: nextTag)
            ask(nextTag, for: buffer)
            (feeds[nextTag], nextTag) = (buffer, nextTag + 1)
        } catch {
            buffer.fail(error)
        }
    }
    private func ask(_ tag: UInt64, for buffer: FeedBuffer) { buffer.wanted.map { client.ask(tag: tag, beyond: $0) } }
    private func unsubscribe(_ tag: UInt64) {
        client.unsubscribe(tag: tag)
        feeds.removeValue(forKey: tag)?.announce()
    }

    /// Returns whether a request has failed because no replica answers.
    @discardableResult private func collect(waitingAtMost timeout: Duration?) -> Bool {
        var hasGivenUp: Bool = false
        var answered: [Call.Waiter] = []
        var isPublished = false
        var (sessionEnd, isEndSeen): (TriremeError?, Bool) = (nil, false)
        client.collect(waitingAtMost: timeout) { tag, entry in
            if feeds[tag]?.append(entry) == false { unsubscribe(tag) }
        } _: { tag, outcome, position in
            switch outcome {
            case .reply: break
            case .refused(let error), .unknown(let error):
                if (error.cause as? TriremeError ?? error).code == .unavailable || error.code == .unavailable {
                    hasGivenUp = true
                }
                if error.code == .sessionEnded {
                    (sessionEnd, isEndSeen) = (error, isEndSeen || calls[tag]?.isOver == false)
                }
            }
            guard tag < GroupQueue.firstTag else {
                if !exchange(&isPublished, with: true) { publish() }
                return groups.note(outcome, at: position)
            }
            switch (outcome, calls.removeValue(forKey: tag), position) {
            case (.reply(let bytes), let call?, let position?):
                call.settle(.init(reply: bytes, at: position)).map { answered.append($0) }
            case (.refused(let error), let call?, _), (.unknown(let error), let call?, _):
                call.settle(.failure(error)).map { answered.append($0) }
            case (.refused(let error), nil, _): feeds.removeValue(forKey: tag)?.fail(error)
            default: break
            }
        }
        // A task that has its reply sees the session of that reply.
        publish()
        groups.publish()
        if let sessionEnd {
            unseenSessionEnd = isEndSeen ? nil : sessionEnd
            refuseWaiting(sessionEnd)
        }
        Call.resume(answered)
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
        func isWaiting(_ call: Call) -> Bool {
            if call.timesOutAt <= now { call.timeOut() } else { next = min(next, call.timesOutAt) }
            return !call.isOver
        }
        for queue in queues { queue.keep(where: isWaiting) }
        calls = calls.filter { isWaiting($0.value) }
        alarm = max(next, now + 1_000_000)
        return alarm - now
    }
}

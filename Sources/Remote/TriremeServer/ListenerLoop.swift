// The thread of a listener: it waits for sockets and for the replica, and serves the connections that have news.
import CTriremeSockets
import Glibc
import Trireme
import TriremeAwaits
import TriremeClientProtocol
import TriremeCore

/// Only its thread uses it after ``start()``, or the reactor to which that thread has lent it (``ReactorShift``).
final class ListenerLoop: @unchecked Sendable {
    /// The ids of connections follow these in epoll's events.
    private static let socketID: UInt64 = 0
    private static let bellID: UInt64 = 1
    private static let tickNanoseconds: UInt64 = UInt64(ClientProtocol.statusMilliseconds.lowerBound) * 1_000_000
    private static let ticksBetweenShrinking: Int = 50
    /// Between the ticks of a port without connections. A host may have 65 such ports.
    private static let idleTickNanoseconds: UInt64 = 1_000_000_000

    private let mailbox: Mailbox
    private let limits: ListenerLimits
    private let epoll: Int32
    private var sockets: [ListeningSocket]
    /// `nil` after the end, which lets the replica go.
    private var signpost: Signpost?
    private var reception: Reception
    private var served: ServedReplica? { signpost?.served }

    private var connections: [UInt64: Connection] = [:]
    private var nextID: UInt64 = 2
    /// Those to serve in this turn.
    private var touched: [Connection] = []
    /// Those whose next message waits for room, the longest waiting first.
    private var held: [Connection] = []
    private var outputBytes: Int = 0
    private var outputWasLowAt: UInt64 = monotonicNanoseconds()
    private var largeBytes: Int = 0
    private var ticks: Int = 0
    private var load: ListenerLoad = ListenerLoad()
    private var isLent: Bool = false
    private var isAccepting: Bool = true
    private var isStopped: Bool = false
    /// Once the shard was removed, no more requests are taken. A client gets this after its last outcome, and sends the rest elsewhere.
    private var removal: TriremeError?

    init(
        _ signpost: Signpost, _ sockets: [ListeningSocket], _ gate: Gate, _ mailbox: Mailbox, _ limits: ListenerLimits,
        warn: @escaping @Sendable (String) -> Void
    ) throws(TriremeError) {
        (self.signpost, self.sockets, self.mailbox, self.limits) = (signpost, sockets, mailbox, limits)
        reception = Reception(gate, mailbox, limits, warn: warn)
        epoll = try checked(epoll_create1(Int32(EPOLL_CLOEXEC)))
        for socket in sockets { watch(EPOLL_CTL_ADD, socket.descriptor, id: Self.socketID, EPOLLIN.rawValue) }
        watch(EPOLL_CTL_ADD, mailbox.bell.descriptor, id: Self.bellID, EPOLLIN.rawValue)
    }
    deinit { Glibc.close(epoll) }

    func start() throws(TriremeError) {
        do { try detachThread(named: "trireme-clients") { self.run() } } catch {
            mailbox.close()
            throw error
        }
    }

    private func run() {
        var events = [epoll_event](repeating: epoll_event(), count: 256)
        var tickedAt = monotonicNanoseconds()
        while !isStopped {
            let isIdle = connections.isEmpty && isAccepting
            let tickAt = tickedAt + (isIdle ? Self.idleTickNanoseconds : Self.tickNanoseconds)
            let wasLent: Bool = lendToReactor(until: tickAt)
            let wait = touched.isEmpty && !wasLent ? (tickAt - min(tickAt, monotonicNanoseconds())) / 1_000_000 + 1 : 0
            let count = epoll_wait(epoll, &events, Int32(events.count), Int32(wait))
            for event in events[..<max(0, Int(count))] { handle(event) }
            if case let now = monotonicNanoseconds(), now >= tickAt {
                tickedAt = now
                takeNews()
                tick(now)
            }
            serveTouched()
        }
        mailbox.shift.end()
        sockets = []
        for connection in connections.values {
            connection.dismiss(TriremeError(.unavailable, "it has stopped serving clients"))
            try? connection.stream.flush()
            close(connection)
        }
        (touched, held, signpost) = ([], [], nil)
        mailbox.close()
    }

    // MARK: On the reactor

    private var mayBeLent: Bool { load.isLight && touched.isEmpty && held.isEmpty && removal == nil && !isStopped }

    /// Returns whether it has.
    private func lendToReactor(until tickAt: UInt64) -> Bool {
        guard mayBeLent, !connections.isEmpty, let served, served.requests != nil,
            mailbox.shift.prepare(at: served.replica, epoll: epoll)
        else { return false }
        isLent = true
        mailbox.shift.lend(nanoseconds: tickAt - min(tickAt, monotonicNanoseconds()), stepOnReactor)
        isLent = false
        takeNews()
        return true
    }

    /// What it leaves, the thread finds in epoll or in the lists.
    private func stepOnReactor(isReadable: Bool) -> Bool {
        if isReadable {
            withUnsafeTemporaryAllocation(of: epoll_event.self, capacity: 16) { events in
                guard let first = events.baseAddress else { return }
                for event in events[..<max(0, Int(epoll_wait(epoll, first, Int32(events.count), 0)))] {
                    if connections[event.data.u64]?.stage == .open { handle(event) } else { load.disturb() }
                }
            }
        } else {
            takeOutcomes()
        }
        if load.isLight { serveTouched() }
        return mayBeLent
    }

    // MARK: What other threads post

    func stop() { isStopped = true }
    func touch(id: UInt64) { connections[id].map(touch) }
    func finishLearningRanges(id: UInt64, _ failure: TriremeError?) {
        connections[id]?.finishLearningRanges(failure)
        touch(id: id)
    }
    func finishHold(id: UInt64, _ failure: TriremeError?) {
        connections[id]?.finishHold(failure)
        touch(id: id)
    }
    func finishRegisterCall(_ call: UInt64, of id: UInt64, _ reply: [UInt8]) {
        guard let connection = connections[id], connection.stage == .open else { return }
        connection.registerCalls -= 1
        reply.withUnsafeBytes { connection.send(.registerReply(id: call, $0)) }
        touch(connection)
    }
    func settle(id: UInt64, _ verdict: Admission) {
        guard let connection = connections[id] else { return }
        if reception.settle(connection, verdict, at: signpost) {
            served?.bulletin.welcome(connection)
            if let registers = signpost?.registers, let cluster = signpost?.directory?.cluster {
                registers.welcome(connection, to: cluster)
            }
        }
        touch(connection)
    }
    func dismissChangedUsers() {
        for connection in connections.values where connection.stage == .open && !connection.caller.isCurrent() {
            connection.dismiss(
                connection.stream.isKeyed
                    ? .keysHaveChanged
                    : TriremeError(.unauthenticated, "the user was removed or changed: connect with its present secret")
            )
            touch(connection)
        }
    }

    // MARK: Events

    private func handle(_ event: epoll_event) {
        switch event.data.u64 {
        case Self.socketID: for socket in sockets { accept(at: socket) }
        case Self.bellID:
            _ = mailbox.bell.answer()
            takeNews()
        case let id:
            guard let connection = connections[id] else { return }
            touch(connection)
            guard event.events & ~EPOLLOUT.rawValue != 0 else { return }
            guard connection.events & EPOLLIN.rawValue != 0 else { return close(connection) }
            let received = connection.stream.received
            defer { load.count(bytes: Int(connection.stream.received - received)) }
            do {
                if try connection.stream.receive(), connection.stage == .open {
                    connection.since = monotonicNanoseconds()
                }
            } catch {
                reception.explain(error, to: connection)
                close(connection)
            }
        }
    }

    private func takeNews() {
        takeOutcomes()
        for job in mailbox.take() {
            load.disturb()
            job(self)
        }
    }
    private func takeOutcomes() {
        // Asked first, since the last outcomes come before the end.
        if served?.hasEnded == true { isStopped = true }
        touchHeld()
        served?.requests?.deliver(takesAnswers: outputBytes <= limits.crowdedOutputBytes, touch)
    }

    private func accept(at socket: ListeningSocket) {
        do {
            for _ in 0..<64 {
                guard let (descriptor, peer) = try socket.accept() else { return }
                let (connection, loser) = reception.open(descriptor, id: nextID, peer: peer)
                (connections[nextID], nextID, connection.events) = (connection, nextID + 1, EPOLLIN.rawValue)
                watch(EPOLL_CTL_ADD, descriptor, id: connection.id, connection.events)
                loser.map(close)
            }
        } catch {
            reception.noteNoDescriptor()
            accept(false)
        }
    }
    private func accept(_ accepts: Bool) {
        guard exchange(&isAccepting, with: accepts) != accepts else { return }
        for socket in sockets {
            watch(EPOLL_CTL_MOD, socket.descriptor, id: Self.socketID, accepts ? EPOLLIN.rawValue : 0)
        }
    }

    private func tick(_ now: UInt64) {
        accept(true)
        ticks += 1
        load.tick()
        served?.requests?.shed(among: connections.values, now: now).forEach(touch)
        guard !connections.isEmpty else {
            outputWasLowAt = now
            return
        }
        if let read = served?.fatalRead() {
            for connection in connections.values {
                connection.leave(after: read)
                touch(connection)
            }
        }
        served?.bulletin.tick()
        removal = signpost?.removal
        for connection in connections.values {
            let stream = connection.stream
            // One that leaves may still be reading its last replies.
            let since = max(connection.since, connection.stage == .leaving ? connection.drainedAt : 0)
            let isLate = now - min(now, since) > limits.timeoutNanoseconds
            if isLate, connection.stage != .open || (connection.largeBytes > 0 && !connection.isHeld) {
                if connection.stage != .leaving, let note = limits.admission.noteOnTimeout(hasSent: stream.received > 0)
                {
                    reception.note(connection.stage == .open ? .unfinished : note, of: connection)
                }
                close(connection)
                continue
            }
            let isIdle =
                ticks.isMultiple(of: Self.ticksBetweenShrinking)
                && exchange(&connection.receivedAtShrinking, with: stream.received) == stream.received
            stream.shrink(isBusy: !isIdle)
            connection.newSubscriptions = 0
            if connection.stage == .checking { connection.send(.status(.notReady, clock: 0)) }
            let isTold =
                connection.stage == .open && connection.hasOutputRoom
                && (served?.bulletin.update(connection) ?? signpost?.registers?.update(connection)) == true
            if isTold || connection.stage == .checking || removal != nil { touch(connection) }
        }
        relieveOutput(now)
    }

    /// Closes the connections with the most unsent bytes while all together have too many. One that reads has some time to catch up.
    private func relieveOutput(_ now: UInt64) {
        defer { if outputBytes <= limits.crowdedOutputBytes { outputWasLowAt = now } }
        guard outputBytes > limits.allOutputBytes else { return }
        let isLate = now.elapsed(since: outputWasLowAt) >= limits.timeoutNanoseconds
        let blocked = connections.values.filter { $0.countedOutput > 0 }
        for worst in blocked.sorted(by: { $0.countedOutput > $1.countedOutput }) {
            let isReading = now - min(now, worst.drainedAt) < limits.timeoutNanoseconds / 10
            let tolerated = (isReading ? 4 : 1) * limits.allOutputBytes + worst.replyBytes
            guard outputBytes > (isLate ? min(tolerated, limits.crowdedOutputBytes) : tolerated) else { continue }
            // One that holds little is not the cause, unless all do.
            guard isReading || worst.countedOutput >= limits.allOutputBytes / blocked.count else { return }
            reception.note(.unread, of: worst)
            close(worst)
        }
    }

    // MARK: Serving

    private func touch(_ connection: Connection) {
        if !exchange(&connection.isTouched, with: true) { touched.append(connection) }
    }
    private func touchHeld() {
        for connection in held {
            connection.isListedAsHeld = false
            touch(connection)
        }
        held.removeAll(keepingCapacity: true)
    }

    private func serveTouched() {
        // Those that are touched again meanwhile wait for the next turn, so that one busy connection cannot keep the thread.
        let count = touched.count
        for place in 0..<count {
            let connection = touched[place]
            connection.isTouched = false
            if connection.stage != .closed { serve(connection) }
        }
        touched.removeFirst(count)
        if count > 0 { load.endTurn(requestsInFlight: served?.requests?.inFlight ?? 0) }
        // One more try finds a buffer that came before the reactor saw this.
        if served?.requests?.want(buffers: !held.isEmpty) == true { touchHeld() }
    }

    private func serve(_ connection: Connection) {
        let stream = connection.stream
        do {
            if connection.stage != .open, let verdict = try reception.read(from: connection) {
                settle(id: connection.id, verdict)
            }
            if let removal {
                if connection.stage == .open { stream.input.removeFirst(stream.input.count) }
                if connection.hasAnsweredAll { connection.dismiss(removal) }
            } else if let requests = served?.requests {
                try read(from: connection) { (message) throws(Malformed) in
                    if !requests.isQuick(message, from: connection) { load.disturb() }
                    guard !isLent || load.isLight else {
                        touch(connection)
                        return false
                    }
                    return try requests.take(message, from: connection)
                }
            } else if let registers = signpost?.registers {
                try read(from: connection) { (message) throws(Malformed) in
                    try registers.take(message, from: connection, mailbox)
                }
            }
        } catch {
            reception.note(.malformed, of: connection, detail: error.reason)
            connection.dismiss(
                TriremeError(.network, "the client does not follow Trireme's client protocol, since \(error.reason)"))
        }
        if connection.stage == .greeting || connection.stage == .hello,
            let refusal = limits.admission.refusal(afterBytes: stream.received)
        {
            reception.note(refusal, of: connection)
            return close(connection)
        }
        let hasMoreEntries = connection.sendEntries()
        if let served { connection.sayGoodbyeIfDue(served.bulletin) }
        let (hadRoom, sent) = (connection.hasOutputRoom, stream.sent)
        do { try stream.flush() } catch { return close(connection) }
        load.count(bytes: Int(stream.sent - sent))
        if stream.isBlocked, stream.sent > sent { connection.drainedAt = monotonicNanoseconds() }
        if connection.stage == .leaving {
            // To close with unread input would reset the connection, and the client might lose the goodbye.
            stream.input.removeFirst(stream.input.count)
            releaseLarge(of: connection)
            if !stream.isBlocked { stream.shutDown() }
        }
        if (hasMoreEntries && !stream.isBlocked) || (!hadRoom && connection.hasOutputRoom) { touch(connection) }
        let unsent = connection.unsentBytes
        outputBytes += unsent - exchange(&connection.countedOutput, with: unsent)
        let reads = !connection.isHeld && connection.stage != .checking
        // The reads of a held connection must be withdrawn as soon as its client leaves. Nor should it stay in the queue for room.
        let watchesEnd: Bool = connection.hasReadsInFlight || connection.starvedSince != nil
        let input = reads ? EPOLLIN.rawValue : watchesEnd ? EPOLLRDHUP.rawValue : 0
        let events = input | (stream.isBlocked ? EPOLLOUT.rawValue : 0)
        if exchange(&connection.events, with: events) != events {
            watch(EPOLL_CTL_MOD, stream.descriptor, id: connection.id, events)
        }
    }

    private func read(from connection: Connection, take: (ClientMessage) throws(Malformed) -> Bool) throws(Malformed) {
        let input = connection.stream.input
        if exchange(&connection.isHeld, with: false) { connection.since = monotonicNanoseconds() }
        while connection.stage == .open, let frame = Frame(input.bytes) {
            guard frame.bodyBytes <= ClientProtocol.requestBytesMaximum else {
                throw Malformed(
                    "a message has \(frame.bodyBytes) bytes, and may have \(ClientProtocol.requestBytesMaximum)")
            }
            if frame.bodyBytes > limits.largeBytes, connection.largeBytes == 0 {
                guard largeBytes == 0 || largeBytes + frame.bodyBytes <= limits.allLargeBytes else {
                    return hold(connection)
                }
                (connection.largeBytes, largeBytes) = (frame.bodyBytes, largeBytes + frame.bodyBytes)
            }
            guard let body = frame.body else { return }
            guard try take(try ClientMessage(kind: frame.kind, body: body)) else { return hold(connection) }
            input.removeFirst(frame.totalBytes)
            releaseLarge(of: connection)
        }
    }

    private func hold(_ connection: Connection) {
        connection.isHeld = true
        // One that waits for its client to read is served when its socket has room.
        if connection.hasOutputRoom, !exchange(&connection.isListedAsHeld, with: true) { held.append(connection) }
    }

    private func releaseLarge(of connection: Connection) {
        guard connection.largeBytes > 0 else { return }
        largeBytes -= exchange(&connection.largeBytes, with: 0)
        connection.stream.shrink(isBusy: true)
        touchHeld()
    }

    private func close(_ connection: Connection) {
        guard connections.removeValue(forKey: connection.id) != nil else { return }
        watch(EPOLL_CTL_DEL, connection.stream.descriptor, id: connection.id, 0)
        connection.enter(.closed)
        served?.requests?.withdrawReads(of: connection)
        // Its requests in flight still refer to it.
        connection.stream.close()
        reception.forget(connection)
        releaseLarge(of: connection)
        outputBytes -= exchange(&connection.countedOutput, with: 0)
    }

    private func watch(_ operation: Int32, _ descriptor: Int32, id: UInt64, _ events: UInt32) {
        var event = epoll_event(events: events, data: epoll_data_t(u64: id))
        epoll_ctl(epoll, operation, descriptor, &event)
    }
}

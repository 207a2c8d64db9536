// What a client asks and what it is answered, over one connection after another. Pure: it has no socket and no clock.
import DequeModule
import TriremeClientProtocol

/// Gives each tag exactly one outcome. `body` may add requests.
package final class Conversation {
    package typealias Outcomes = (UInt64, RawOutcome, CommandPosition?) -> Void
    package typealias Entries = (UInt64, FeedEntry<UnsafeRawBufferPointer>) -> Void

    /// Of requests. A single one may be larger.
    private static let keptBytesMaximum: Int = 64 << 20
    /// No more messages are written while the output has so many bytes.
    private static let outputBytes: Int = 256 << 10
    private static let queues: [RequestQueue] = [.commands, .linearizable, .atLeast, .local]

    private let capacity: Int
    /// By `RequestQueue.index`.
    private let backlogs: [Backlog] = Conversation.queues.map { _ in Backlog() }
    private var commands: Backlog { backlogs[RequestQueue.commands.index] }
    private var session: ClientSession
    @exclusivity(unchecked) private var subscriptions: Subscriptions = Subscriptions()
    private var holds: HoldRequests = HoldRequests()
    private var registers: RegisterRequests = RegisterRequests()
    private var lockWaiters: LockWaiters
    /// The time of the last ``write(to:now:clock:)``.
    private var writtenAt: UInt64 = 0
    /// Outcomes that the client has given itself. They come before all others.
    private var settled: Deque<(tag: UInt64, outcome: RawOutcome)> = Deque()
    /// The tags that ``failsFast`` has refused. They keep no order with other outcomes, so they hold nothing back.
    private var shed: Deque<UInt64> = Deque()
    /// What the last limit has left of a message.
    private var unread: (queue: RequestQueue, position: CommandPosition, items: Items)?
    /// For each backlog, how long it has waited for an outcome.
    private var waited: [UInt64] = Conversation.queues.map { _ in 0 }
    /// For each backlog, how many stuck replicas it has left since its last outcome.
    private var stuckReplicas: [Int] = Conversation.queues.map { _ in 0 }
    /// For each backlog, how many replicas have ended without a word while its oldest read was in flight.
    private var lostReplicas: [Int] = Conversation.queues.map { _ in 0 }
    private let claimsRanges: Bool
    /// Says whether nobody waits for a read any more. Such a read is not sent again, and its outcome may pass earlier ones.
    package var isAbandoned: ((_ tag: UInt64) -> Bool)?
    /// Commands and reads without an outcome.
    @exclusivity(unchecked) private var unanswered: Int = 0
    @exclusivity(unchecked) private var keptBytes: Int = 0
    /// The backlog that has written last.
    private var turn: Int = 0
    /// Rises with the outcomes of commands and reads.
    private(set) var progress: Int = 0

    /// Takes a request whose key has moved, and with it the duty to give its tag an outcome.
    package var onMoved: ((MovedRequest) -> Void)?
    /// While this is set, a request that finds no room is taken and refused, so that its caller can go on with other shards.
    package var failsFast: Bool = false

    package init(_ settings: RemoteSettings) {
        (capacity, session, lockWaiters) = (settings.outstanding, ClientSession(settings), LockWaiters(settings))
        claimsRanges = settings.claimsRanges
    }

    package var outstanding: Int {
        unanswered + settled.count + shed.count + subscriptions.count + holds.count + registers.count
    }
    /// Outstanding requests that have met a lock, in flight or between two attempts.
    package var lockWaiterCount: Int { backlogs.reduce(lockWaiters.count) { $0 + $1.repeatedCount } }
    package func hasRequest(inRange isMeant: (Int) -> Bool) -> Bool {
        backlogs.contains { $0.hasRequest(inRange: isMeant) }
    }
    func unanswered(in queue: RequestQueue) -> Int { backlogs[queue.index].count }
    var sessionNumber: UInt64? { session.number }
    var isSessionOver: Bool { session.isOver }
    var isClosed: Bool { session.isClosing }
    var hasSettled: Bool { !settled.isEmpty || mustReportSessionEnd }
    private var mustReportSessionEnd: Bool { session.hasUnreportedEnd && commands.count > 0 }
    var hasShed: Bool { !shed.isEmpty }
    package var hasUnread: Bool { unread != nil }
    var isWaiting: Bool { unanswered > 0 }
    var hasReadsInFlight: Bool { Self.queues.contains { $0.isRead && backlogs[$0.index].inFlight > 0 } }

    // MARK: Requests

    /// Takes requests of one length, as many as there is room for. Their tags count up.
    ///
    /// - Parameter range: that of a single request's key, where a router has named it.
    package func add(_ items: UnsafeRawBufferPointer, count: Int, _ terms: RequestTerms, tag: UInt64, range: Int? = nil)
        throws(TriremeError) -> Int
    {
        let queue = terms.queue
        if queue == .commands, session.isOver { throw .sessionExpired }
        let length = items.count / count
        let fitting =
            unanswered == 0
            ? max(1, Self.keptBytesMaximum / max(length, 1)) : (Self.keptBytesMaximum - keptBytes) / max(length, 1)
        let taken = min(count, capacity - unanswered - settled.count, fitting)
        guard taken > 0 else {
            return try refuse(count: count, tag: tag, findsRoomAfterPoll: unanswered < capacity && fitting > 0)
        }
        backlogs[queue.index].append(
            UnsafeRawBufferPointer(rebasing: items.prefix(taken * length)), count: taken, terms, tag: tag, range: range)
        unanswered += taken
        keptBytes += taken * length
        return taken
    }

    private func refuse(count: Int, tag: UInt64, findsRoomAfterPoll: Bool) throws(TriremeError) -> Int {
        guard failsFast, !findsRoomAfterPoll, shed.count < capacity else { throw .clientIsFull }
        let taken = min(count, capacity - shed.count)
        for number in 0..<taken { shed.append(tag &+ UInt64(number)) }
        return taken
    }

    private func retryLocked(dueAt now: UInt64) {
        while let waiter = lockWaiters.takeDue(at: now) {
            waiter.bytes.withUnsafeBytes {
                backlogs[waiter.terms.queue.index].append(
                    $0, count: 1, waiter.terms, tag: waiter.tag, range: waiter.range)
            }
        }
    }

    /// As if ``isAbandoned`` held for the read with this tag.
    package func abandonRead(tag: UInt64) {
        // A read that waits for a lock is in no backlog.
        lockWaiters.hasten(tag: tag)
        retryLocked(dueAt: 0)
        for queue in Self.queues where queue.isRead { backlogs[queue.index].abandon(tag: tag) }
    }

    func add(_ request: HoldRequest, tag: UInt64) { holds.add(request, tag: tag) }
    func add(registerCall bytes: [UInt8], tag: UInt64) throws(TriremeError) {
        guard registers.count < capacity else { throw .clientIsFull }
        registers.add(bytes, tag: tag)
    }
    private func giveUpUnsentRegisterCalls(_ error: TriremeError, where isMeant: (UInt64) -> Bool = { _ in true }) {
        for tag in registers.removeUnsent(where: isMeant) { settled.append((tag, .refused(error))) }
    }
    private func giveUpHolds(_ error: TriremeError, where isMeant: (UInt64) -> Bool = { _ in true }) {
        while let tag = holds.removeOldest(where: isMeant) { settled.append((tag, .refused(error))) }
    }

    package func subscribe(to feed: FeedKind, from start: FeedStart, tag: UInt64) throws(TriremeError) {
        try subscriptions.add(feed, from: start, tag: tag)
    }
    package func unsubscribe(tag: UInt64, as outcome: RawOutcome = .reply(UnsafeRawBufferPointer(start: nil, count: 0)))
    {
        if subscriptions.cancel(tag: tag) { settled.append((tag, outcome)) }
    }

    /// Asks the replicas to tell when a subscription has passed a time. ``progress(of:)`` then shows it.
    package func ask(tag: UInt64, beyond time: UInt64) { subscriptions.ask(tag: tag, beyond: time) }
    package func progress(of tag: UInt64) -> FeedProgress? { subscriptions.progress(tag: tag) }

    /// Writes what the connection has not got yet. Returns whether more is left.
    package func write(to output: StreamBuffer, now: UInt64, clock: ReplicaClock) -> Bool {
        writtenAt = now
        retryLocked(dueAt: now)
        subscriptions.write(to: output)
        holds.write(to: output)
        registers.write(to: output)
        // The queues take turns, so that a full one starves no other.
        var emptyQueues = 0
        while emptyQueues < backlogs.count, output.count < Self.outputBytes {
            turn = (turn + 1) % backlogs.count
            emptyQueues = writeMessage(of: backlogs[turn], to: output, now: now, clock: clock) ? 0 : emptyQueues + 1
        }
        session.next(isWanted: commands.hasUnsent, oldestUnanswered: commands.oldest, now: now)?.write(to: output)
        return output.count >= Self.outputBytes
    }

    /// Returns whether there was one.
    private func writeMessage(of backlog: Backlog, to output: StreamBuffer, now: UInt64, clock: ReplicaClock) -> Bool {
        guard backlog.hasUnsent, backlog !== commands || session.number != nil,
            let (terms, number, items) = backlog.nextUnsent()
        else { return false }
        if let strength = terms.strength {
            ClientMessage.reads(strength, items).write(to: output)
        } else if let session = session.number {
            let header = CommandHeader(
                session: session, number: self.session.firstCommand + number,
                oldestUnanswered: self.session.firstCommand + commands.oldest,
                deadline: clock.translate(terms.deadline))
            ClientMessage.commands(header, items).write(to: output)
            self.session.noteUse(at: now)
        }
        return true
    }

    /// A replica has said goodbye since it is overloaded, or its shard was removed. It has answered all that it took before, so the other commands are not in doubt ◆.
    package func noteUntaken() {
        precondition(unread == nil, "a goodbye has passed the replies before it")
        commands.rewindUntaken()
    }

    /// Refuses all commands and reads after the goodbye of an overloaded replica, and returns whether it has. A command that an earlier
    /// replica may have executed needs its outcome, so then all are sent again.
    package func refuseUntaken(_ error: TriremeError) -> Bool {
        guard !commands.isOldestInDoubt else { return false }
        for queue in Self.queues { giveUp(queue, error) }
        return true
    }

    /// - Parameter fatal: the reads in which the replica has died or stalled.
    package func disconnect(at now: UInt64, fatal: [FatalRead] = []) {
        for backlog in backlogs { backlog.disconnect() }
        // Only what is in a backlog has a timeout.
        retryLocked(dueAt: .max)
        subscriptions.disconnect()
        holds.disconnect()
        for tag in registers.removeInFlight() { settled.append((tag, .unknown(.registerHostIsGone))) }
        session.disconnect(at: now)
        unread = nil
        reviewReads(fatal: fatal)
    }

    /// Keeps a read that has ended one replica from ending the next one ◆.
    /// Call it while no read is in flight.
    package func reviewReads(fatal: [FatalRead] = []) {
        if let isAbandoned {
            giveUpHolds(.clientIsClosed, where: isAbandoned)
            giveUpUnsentRegisterCalls(.clientIsClosed, where: isAbandoned)
        }
        for queue in Self.queues
        where queue.isRead && (!fatal.isEmpty || isAbandoned != nil || backlogs[queue.index].hasAbandoned) {
            backlogs[queue.index].review { tag, bytes, _, isMarked, terms in
                if !fatal.isEmpty, fatal.contains(FatalRead(bytes.dropLast(claimsRanges ? 2 : 0))) {
                    terms.isFatal = true
                    // The other reads are not to blame.
                    (stuckReplicas[queue.index], lostReplicas[queue.index]) = (0, 0)
                }
                guard isMarked || isAbandoned?(tag) == true else { return true }
                settled.append((tag, .refused(TriremeError(.notSubmitted, "nobody waits for the read any more"))))
                unanswered -= 1
                return false
            }
            release(queue)
        }
    }

    // MARK: Outcomes

    /// Hands out what the client has settled itself. Returns how many.
    package func takeSettled(limit: Int, _ body: Outcomes) -> Int {
        // Only now, so that the refusal covers every command that the caller has submitted in ignorance.
        if mustReportSessionEnd, limit > 0 {
            giveUp(.commands, .sessionReplaced)
            session.noteEndReported()
        }
        var count = 0
        while count < limit, let (tag, outcome) = settled.popFirst() {
            body(tag, outcome, nil)
            count += 1
        }
        return count
    }

    package func takeShed(limit: Int, _ body: Outcomes) -> Int {
        let count = min(limit, shed.count)
        for _ in 0..<count { if let tag = shed.popFirst() { body(tag, .refused(.shardIsDown), nil) } }
        return count
    }

    /// Returns 1 if the caller has got the entry.
    @inline(__always) func take(_ entry: EntryMessage.Entry, of id: UInt64, _ entries: Entries) -> Int {
        guard let tag = subscriptions.advance(id, to: entry.position, time: entry.timestamp) else { return 0 }
        entries(tag, entry)
        return 1
    }

    /// Takes a message about requests or subscriptions, and returns how many outcomes, entries and time marks it had. ``takeUnread(limit:_:)`` hands replies out.
    package func take(_ message: ReplicaMessage, of cluster: ClusterID, entries: Entries, _ body: Outcomes)
        throws(Malformed)
        -> Int
    {
        switch message {
        case .replies(.session, _, _, let items), .replies(.keepAlive, _, _, let items):
            try session.take(reply: items.first)
        case .replies(let queue, let slot, let index, var items):
            let skipped = try skip(items.count, of: queue)
            items.removeFirst(skipped)
            let first = queue == .commands ? index &+ UInt32(skipped) : index
            if items.count > 0 { unread = (queue, CommandPosition(cluster: cluster, slot: slot, index: first), items) }
        case .failure(.session, _, let error), .failure(.keepAlive, _, let error): try takeSessionFailure(error)
        case .failure(let queue, let mayBeExecuted, let error):
            guard try skip(1, of: queue) == 0, let outcome = outcome(of: error, mayBeExecuted, in: queue) else { break }
            let tag = backlogs[queue.index].removeOldest()
            unanswered -= 1
            noteAnswers(in: queue)
            body(tag, outcome, nil)
            return 1
        case .refusal(let queue, let refusal): return try take(refusal, in: queue, body)
        case .holdOutcome(let failure):
            guard let tag = try holds.answered() else { break }
            body(
                tag, failure.map(RawOutcome.refused) ?? .reply(UnsafeRawBufferPointer(start: nil, count: 0)),
                CommandPosition(cluster: cluster, slot: 0, index: 0))
            return 1
        case .registerReply(let tag, let bytes):
            guard registers.noteReply(tag: tag) else { throw Malformed("an outcome has no request") }
            body(tag, .reply(bytes), CommandPosition(cluster: cluster, slot: 0, index: 0))
            return 1
        case .subscribed(let id, let position): subscriptions.begin(id, after: position)
        case .passed(let id, let time): return subscriptions.pass(id, time: time) ? 1 : 0
        case .entry(let id, let entry): return take(entry, of: id, entries)
        case .subscriptionEnded(let id, let error):
            if let tag = subscriptions.remove(id) { settled.append((tag, .refused(error))) }
        case .welcome, .status, .members, .goodbye, .map, .schemas, .fatalRead:
            throw Malformed("a message came out of turn")
        }
        return 0
    }

    /// Returns whether the subscription should ask the next replica, since replicas keep different entries. Otherwise it ends.
    func goesOn(subscription id: UInt64, after error: TriremeError, of replica: Endpoint?, replicas: Int) -> Bool {
        guard let end = subscriptions.noteTrimmed(id, error, by: replica, of: replicas) else { return true }
        if let tag = subscriptions.remove(id) { settled.append((tag, .refused(end))) }
        return false
    }

    /// Unlike a failure, a service's refusal is never in doubt: the session has kept that of the first copy.
    private func take(_ refusal: ServiceRefusal, in queue: RequestQueue, _ body: Outcomes) throws(Malformed) -> Int {
        guard Self.queues.contains(queue) else { throw Malformed("a service has refused a session") }
        guard try skip(1, of: queue) == 0 else { return 0 }
        let backlog = backlogs[queue.index]
        defer { noteAnswers(in: queue) }
        let isWanted = !queue.isRead || !backlog.isOldestAbandoned
        if refusal == .notice(.locked), isWanted,
            let terms = lockWaiters.nextTerms(after: backlog.oldestTerms, now: writtenAt)
        {
            let (bytes, range) = (backlog.oldestBytes, backlog.oldestRange)
            lockWaiters.add(
                .init(tag: backlog.removeOldest(), bytes: bytes, range: range, terms: terms), now: writtenAt)
            return 0
        }
        unanswered -= 1
        guard case .notice(.moved(let run)) = refusal, isWanted, let onMoved else {
            body(backlog.removeOldest(), .refused(TriremeError(refusal)), nil)
            return 1
        }
        let (terms, bytes, range) = (backlog.oldestTerms, backlog.oldestBytes, backlog.oldestRange)
        onMoved(MovedRequest(tag: backlog.removeOldest(), bytes: bytes, run: run, range: range, terms: terms))
        return 0
    }

    /// Hands out the replies of the last message. Returns how many.
    package func takeUnread(limit: Int, _ body: Outcomes) -> Int {
        guard case (let queue, var position, var items)? = unread.take() else { return 0 }
        let (backlog, count, step) = (
            backlogs[queue.index], min(limit, items.count), UInt32(queue == .commands ? 1 : 0)
        )
        for _ in 0..<count {
            unanswered &-= 1
            body(backlog.removeOldest(), .reply(items.removeFirst()), position)
            position = CommandPosition(cluster: position.cluster, slot: position.slot, index: position.index &+ step)
        }
        if items.count > 0 { unread = (queue, position, items) }
        noteAnswers(in: queue)
        return count
    }

    /// Returns how many of so many outcomes nobody waits for.
    private func skip(_ count: Int, of queue: RequestQueue) throws(Malformed) -> Int {
        let backlog = backlogs[queue.index]
        guard count <= backlog.unwanted + backlog.inFlight else { throw Malformed("an outcome has no request") }
        let skipped = min(count, backlog.unwanted)
        backlog.unwanted -= skipped
        return skipped
    }

    private func release(_ queue: RequestQueue) {
        backlogs[queue.index].release()
        while queue.isRead, let tag = backlogs[queue.index].removeFatal() {
            settled.append((tag, .refused(FatalRead.error)))
            unanswered -= 1
        }
        keptBytes = backlogs.reduce(lockWaiters.byteCount) { $0 + $1.byteCount }
    }
    private func noteAnswers(in queue: RequestQueue) {
        release(queue)
        (waited[queue.index], stuckReplicas[queue.index], lostReplicas[queue.index]) = (0, 0, 0)
        progress += 1
    }

    /// `nil` where the request is sent again, or has its outcome among the settled ones.
    private func outcome(of error: TriremeError, _ mayBeExecuted: Bool, in queue: RequestQueue) -> RawOutcome? {
        guard queue == .commands else { return .refused(error) }
        if mayBeExecuted { return .unknown(error) }
        // Only `expired` speaks of all copies ◆.
        if commands.isOldestInDoubt, error.code != .expired { return .unknown(.earlierCopyUnknown(error)) }
        guard error.code == .sessionEnded else { return .refused(error) }
        // No copy of this command was executed, and the later ones find the session ended too. So none of them is in doubt ◆.
        commands.rewindAfterRefusal()
        endSession()
        return nil
    }

    private func takeSessionFailure(_ error: TriremeError) throws(Malformed) {
        switch try session.answered() {
        case .open: giveUp(.commands, error)
        case .close: session.end()
        case .keepAlive(let number):
            // A command that may have been executed must not go to a new session. Its own outcome ends this one ◆.
            let isQuiet = commands.inFlight == 0 && !commands.isOldestInDoubt
            if error.code == .sessionEnded, number == session.number, isQuiet { endSession() }
        }
    }

    private func endSession() {
        session.end()
        if session.isOver { giveUp(.commands, .sessionExpired) }
    }

    // MARK: Giving up

    /// Adds time to all that waits, and gives up what has waited for longer than `timeout`.
    ///
    /// - Parameter unserved: for how long no ready replica was heard.
    package func wait(_ passed: UInt64, timeout: UInt64, unserved: UInt64, error: () -> TriremeError) {
        for queue in Self.queues {
            waited[queue.index] = backlogs[queue.index].count == 0 ? 0 : waited[queue.index] + passed
            if waited[queue.index] >= timeout { giveUp(queue, error()) }
        }
        if unserved >= timeout { for tag in subscriptions.tags { unsubscribe(tag: tag, as: .refused(error())) } }
    }

    /// The client leaves a replica whose state machine is stuck. A read may be the cause, and must not stall one replica after another.
    package func noteStuckReplica() {
        for queue in Self.queues where queue.isRead && backlogs[queue.index].inFlight > 0 {
            stuckReplicas[queue.index] += 1
            if stuckReplicas[queue.index] == 2 { giveUp(queue, .readStalls) }
        }
    }

    /// A ready replica's connection has broken. A process that calls `_exit` in a short read cannot name it, and that read must not end
    /// every restart.
    package func noteLostReplica() {
        for queue in Self.queues where queue.isRead && backlogs[queue.index].inFlight > 0 {
            lostReplicas[queue.index] += 1
            if lostReplicas[queue.index] == 3 { giveUp(queue, .readEndsReplicas) }
        }
    }
    package func giveUpAll(_ error: TriremeError) {
        for queue in Self.queues { giveUp(queue, error) }
        giveUpHolds(error)
        giveUpUnsentRegisterCalls(error)
        for tag in subscriptions.tags { unsubscribe(tag: tag, as: .refused(error)) }
    }

    /// Gives everything up, and ends the session with the next ``write(to:now:clock:)``.
    func close() {
        giveUpAll(.clientIsClosed)
        session.close()
    }

    private func giveUp(_ queue: RequestQueue, _ error: TriremeError) {
        retryLocked(dueAt: .max)
        if let unread, unread.queue == queue {
            // Their message was counted as in flight, and is gone with this.
            backlogs[queue.index].unwanted -= unread.items.count
            self.unread = nil
        }
        if error.isShardRemoval { passOn(queue) }
        let doubt = TriremeError(.outcomeUnknown, "the command may have been executed or not: \(error)", cause: error)
        backlogs[queue.index].removeAll { tag, wasSent in
            settled.append((tag, wasSent && queue == .commands ? .unknown(doubt) : .refused(error)))
            unanswered -= 1
        }
        noteAnswers(in: queue)
    }

    /// The shard was removed. A request that names its range can follow its key, unless a copy may have been executed here ◆.
    private func passOn(_ queue: RequestQueue) {
        let backlog = backlogs[queue.index]
        guard let onMoved, backlog.inFlight == 0, queue.isRead || !backlog.isOldestInDoubt else { return }
        backlog.review { tag, bytes, range, isAbandoned, terms in
            guard !isAbandoned, let range else { return true }
            unanswered -= 1
            onMoved(MovedRequest(tag: tag, bytes: bytes, run: nil, range: range, terms: terms))
            return false
        }
    }

    /// Gives back the memory of empty backlogs.
    func shrink() { for backlog in backlogs { backlog.shrink() } }
}

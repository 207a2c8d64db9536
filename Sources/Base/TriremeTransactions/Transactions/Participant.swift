// One shard's side of transactions and moves (PROTOCOL §19 and §20). It knows commands and keys only as bytes and locks. The thread that executes.
import TriremeConfiguration
import TriremeWire

package final class Participant: LockKeeper {
    /// The replicated state, as snapshots have it.
    package struct Stored {
        var votes: VoteTable.Stored
        var pauses: Pauses
        var ranges: RangeTable.Stored?
        package var hasRanges: Bool { ranges != nil }
    }
    /// What follows ``Stored`` in a snapshot, where the shard has any of it.
    package struct Additions {
        var queue: LockQueue.Stored?
        var streams: StreamTable.Stored?
        var tally: CommitTally
    }
    private static let times: Wire<UInt64> = TransactionCoding.wire()

    /// While it is false, ``obstacle(to:writes:)`` finds none.
    @exclusivity(unchecked) package private(set) var hasObstacles: Bool = false
    package let obstructed: ObstructedRanges = ObstructedRanges()
    /// The commands and reads of clients that this replica has executed. The service adds whole batches, and steps take themselves off.
    @exclusivity(unchecked) package var requestCount: Int = 0
    private var votes: VoteTable = VoteTable()
    private var pauses: Pauses = Pauses()
    private var tally: CommitTally = CommitTally()
    private let moves: MoveDesk = MoveDesk()
    private var ranges: RangeTable { _read { yield moves.ranges } }
    private let room: WaitingRoom
    private var figures: LockFigures = LockFigures()
    /// A freeze counts as a lock.
    package private(set) var oldestLockTime: UInt64?
    /// It rises whenever ranges leave the shard or arrive, and follows from the replicated state.
    package private(set) var epochSum: Int = 0
    private let signal: ShardSignal?
    private var toldChanges: Int?

    package init(signal: ShardSignal?) {
        (self.signal, room) = (signal, WaitingRoom(signal?.lateReplies))
        publish()
    }
    /// - Parameter now: the shard's time; `nil` where it is unknown.
    private func publish(at now: UInt64? = nil) {
        hasObstacles = hasLocks || !ranges.isAllOpen
        let votedAt = hasLocks ? votes.preparedVotes.lazy.map { $0.since }.min() : nil
        oldestLockTime = [votedAt, ranges.stored.departure?.move?.frozenAt].compactMap(\.self).min()
        (figures.lockedKeys, figures.waiters) = (votes.lockCount + queue.sharedKeys.count, queue.count)
        (figures.movingRanges, figures.waits, figures.timeouts) = (moves.movingCount, room.waits, room.timeouts)
        figures.lockedSince = oldestLockTime.map { .now - .microseconds(max($0, now ?? 0) - $0) }
        signal?.figures = figures
        signal?.hasRecords = !votes.isEmpty || !moves.isIdle
        if exchange(&toldChanges, with: moves.changes) != moves.changes {
            obstructed.setGates(of: ranges)
            epochSum = ranges.stored.places.runs.reduce(0) { $0 + Int($1.epoch) * $1.ranges.count }
            signal?.tell(moves.view)
        }
        obstructed.removeLocks()
        obstructed.add(locks: votes.locks)
        obstructed.add(locks: queue.sharedKeys)
    }

    // MARK: Commands and reads

    /// Why a command or a read must not touch a key ◆.
    package func obstacle(to key: ShardKey, writes: Bool) -> ShardNotice? {
        guard obstructed.contains(key.range) else { return nil }
        let gate = ranges[key.range]
        if gate == .gone, let run = ranges.stored.places[key.range] { return .moved(run) }
        return isHeld(KeyLock(key.lock, isShared: !writes)) ? .locked : nil
    }
    func isHeld(_ lock: KeyLock) -> Bool {
        let gate = ranges[KeyRange.of(lock: lock.key)]
        return gate != .gone && gate >= (lock.isShared ? .prepared : .frozen) || isLocked(lock)
    }
    private func isLocked(_ lock: KeyLock) -> Bool {
        votes.isLocked(lock.key) || !lock.isShared && queue.isShared(lock.key)
    }
    private var hasLocks: Bool { votes.hasLocks || queue.hasReaders }
    /// Whether some key must not change.
    package var holdsKeys: Bool { hasLocks || ranges.isFrozen }
    /// The bytes that the service has yet to decode for transactions and moves that are under way.
    package var unfinished: (commands: [TransactionPart], replies: [TransactionPart], contents: [[UInt8]]) {
        (
            votes.preparedCommands + queue.waitingCommands, openVotes.filter { $0.move == nil }.flatMap(\.replies),
            ranges.stored.arrivals.values.filter(\.isPrepared).compactMap(\.contents).filter { !$0.isEmpty }
        )
    }
    package var openVotes: [PreparedVote] { Array(votes.preparedVotes) }
    package var expectsKeys: Bool { ranges.hasPreparedArrival }
    package func holds(_ lock: UInt64) -> Bool { isHeld(KeyLock(lock, isShared: false)) }
    /// In an order that differs between replicas.
    package var preparedCommands: [TransactionPart] { votes.preparedCommands }
    /// Whether a range has ever left the shard, or come to it.
    package func hasSeenMove(of range: Int) -> Bool { ranges.stored.places[range] != nil }
    /// The ranges whose keys the service has, and must not show.
    package var hiddenRanges: KeyRanges { moves.hidden }

    package func answer(_ inquiry: ShardInquiry, of contents: some InquiredContents) -> [UInt8] {
        requestCount &-= 1
        switch inquiry {
        case .backlog:
            var backlog = votes.backlog
            backlog.moves = ranges.traces
            return TransactionCoding.backlogs.encode(backlog)
        case .probe: return contents.takesSteps ? ShardInquiry.yes : []
        case .ranges:
            return TransactionCoding.rangeReports.encode(
                RangeReport(runs: ranges.stored.places.runs, undecided: ranges.undecided, canMove: contents.canMove))
        case .surveyed(let wanted): return wanted.isWellFormed && !contents.hasSurveyed(wanted) ? [] : ShardInquiry.yes
        case .piece(let move, let index): return ranges.piece(index, of: move) ?? []
        case .wishes: return TransactionCoding.wishes.encode(moves.wishes)
        case .queues: return contents.takesSteps && contents.hasQueues ? ShardInquiry.yes : []
        case .standing(let id): return TransactionCoding.standings.encode(standing(of: id) ?? .done)
        case .streams: return TransactionCoding.streamReports.encode(moves.report(of: contents))
        case .nextPiece(let stream, let cursor, let bytes):
            return TransactionCoding.streamPieces.encode(moves.piece(of: stream, from: cursor, bytes: bytes, contents))
        case .digest(let page):
            guard page.ranges.isWellFormed, page.limit > 0 else { return [] }
            return contents.digest(of: page).map(TransactionCoding.partsDigests.encode) ?? []
        case .sizes: return contents.sizes.map(TransactionCoding.sizes.encode) ?? []
        case .requestCount: return TransactionCoding.counts.encode(requestCount)
        case .leanStreams: return contents.hasLeanStreams ? ShardInquiry.yes : []
        case .openVote(let id):
            let locks = (votes[prepared: id]?.locks ?? []) + queue.sharedKeys(of: id)
            let move = votes[prepared: id]?.move
            return TransactionCoding.openVotes.encode(
                OpenVote(lockedRanges: move?.request.ranges ?? KeyRanges(locks.map(KeyRange.of(lock:))), move: move))
        }
    }

    // MARK: Steps

    package func execute(_ step: TransactionStep, on contents: some ShardContents) -> TransactionStanding {
        if !step.isOfClient { requestCount &-= 1 }
        let standing = perform(step, on: contents)
        room.serve(contents, at: self, mayBeFree: step.mayFreeKeys)
        publish(at: contents.now)
        return standing
    }

    private func perform(_ step: TransactionStep, on contents: some ShardContents) -> TransactionStanding {
        let now = contents.now
        do throws(TransactionRefusal) {
            switch step {
            case .prepare(let header, let member, let commands):
                if let standing = votes.standing(of: header.id) { return standing }
                let standing = try prepare(header, member, commands, contents)
                // No other vote is needed.
                guard header.members.count == 1, case .prepared(let parts, _) = standing else { return standing }
                return commit(header.id, parts.map(\.bytes), contents)
            case .handOver(let header, let member, let move):
                if let standing = votes.standing(of: header.id) { return standing }
                return try handOver(header, member, move, after: nil, contents)
            case .handOverStream(let header, let member, let move, let stream, let pieces):
                if let standing = votes.standing(of: header.id) { return standing }
                return try handOver(header, member, move, after: (stream, pieces), contents)
            case .prepareInTurn(let header, let member, let commands):
                if let standing = standing(of: header.id) { return standing }
                return try room.prepareInTurn(header, member, commands, contents, at: self)
            case .claim(let id, let lock):
                try room.claim(id, lock, at: now)
                if isHeld(lock) { return .waiting }
            case .withdraw(let id): room.withdraw(id)
            case .ask(let id, let deadline):
                room.cancel(id)
                return votes.ask(id, deadline: deadline, at: now)
            case .commit(let id, let replies): return commit(id, replies, contents)
            case .abort(let id, let deadline):
                if let move = votes[prepared: id]?.move { moves.abort(move) }
                if votes[prepared: id] != nil { figures.aborts += 1 }
                let standing = votes.abort(id, deadline: deadline, at: now)
                room.release(id)
                room.cancel(id)
                contents.noteRelease()
                return standing
            case .forget(let sweep): votes.forget(sweep, at: now)
            case .pause(let id, let microseconds): pauses.begin(id, microseconds: microseconds, at: now)
            case .prolong(let id, let microseconds):
                if !pauses.prolong(id, microseconds: microseconds, at: now) { return .forgotten }
            case .resume(let id): if !pauses.end(id) { return .forgotten }
            case .move(let step): return try moves.execute(step, on: contents) { obstacle(toFreezing: $0, at: now) }
            case .stream(let step): return try moves.execute(step, on: contents) { obstacle(toFreezing: $0, at: now) }
            }
        } catch { return .refused(error) }
        return .done
    }

    private func admit(_ header: TransactionHeader, _ member: Int, at now: UInt64) throws(TransactionRefusal) {
        guard header.members.indices.contains(member),
            (1...TransactionHeader.commandsMaximum).contains(header.commandCount)
        else { throw .malformed }
        if let refusal = votes.refusal(ofDeadline: header.members[member].deadline, at: now) { throw refusal }
        guard header.members.count == 1 || pauses.admits(at: now) else { throw .paused }
    }

    func prepare(
        _ header: TransactionHeader, _ member: Int, _ commands: [TransactionPart], _ contents: some ShardContents
    )
        throws(TransactionRefusal) -> TransactionStanding
    {
        try admit(header, member, at: contents.now)
        guard (1...header.commandCount).contains(commands.count),
            header.members.count > 1 || commands.count == header.commandCount
        else { throw .malformed }
        let needed = try contents.locks(of: commands)
        let locks = needed.map(\.key)
        let touched = locks.map(KeyRange.of(lock:))
        if let refusal = ranges.refusal(ofDeparted: touched) { throw refusal }
        guard touched.allSatisfy({ ranges[$0] == .open }) else { throw .locked }
        guard !needed.contains(where: isLocked) else { throw .locked }
        guard !queue.holdsBackTransaction(needed) else { throw .locked }
        let replies = try contents.vote(on: commands, locks: locks, of: header)
        votes.add(
            .init(
                header: header, member: member, commands: commands, replies: replies,
                locks: needed.filter { !$0.isShared }.map(\.key),
                version: contents.version, since: contents.now))
        // ◆ A waiter may be tried within this step.
        obstructed.add(locks: locks)
        room.share(needed.filter(\.isShared).map(\.key), with: header.id)
        return .prepared(replies: replies, version: contents.version)
    }

    private func commit(_ id: TransactionHeader.ID, _ replies: [[UInt8]], _ contents: some ShardContents)
        -> TransactionStanding
    {
        guard let vote = votes[prepared: id], replies.count == vote.header.commandCount else { return .done }
        guard let outputs = vote.move.map({ commit($0, replies, contents) }) ?? contents.commit(vote, replies: replies)
        else { return .done }
        votes.finish(id, replies: replies)
        tally.note(vote.header, member: vote.member)
        room.release(id)
        figures.commits += 1
        contents.noteRelease()
        return outputs.isEmpty ? .committed(replies: replies) : .executed(replies: replies, outputs: outputs)
    }

    // MARK: Waiting

    private var queue: LockQueue { _read { yield room.queue } }
    /// When a waiter's time is up.
    package var waitersDueAt: UInt64 { queue.dueAt }
    /// Whether a command has to stay behind one that waits ◆.
    package func followsWaiter(_ lock: KeyLock) -> Bool { queue.holdsBackCommand(lock) }

    /// Whether one of the locks has been held for too long to wait for it. No lock stands for all.
    package func isStuck(_ locks: [KeyLock], at now: UInt64) -> Bool {
        let limit = now - min(now, LockQueue.timeoutMicroseconds)
        guard oldestLockTime ?? .max < limit || ranges.hasPreparedArrival else { return false }
        let keys = Set(locks.map(\.key))
        return votes.preparedVotes.contains { vote in
            guard vote.since < limit else { return false }
            let moving = vote.move?.request.ranges
            return keys.isEmpty || (vote.locks + queue.sharedKeys(of: vote.header.id)).contains(where: keys.contains)
                || keys.contains { moving?.contains(range: KeyRange.of(lock: $0)) == true }
        }
    }

    /// Keeps a command that has met a lock, for ``ShardContents/resume(_:isOverdue:audience:)``.
    ///
    /// - Parameter locks: none where it needs all keys.
    /// - Returns: the ticket under which ``LateReplies`` gets its reply; `nil` where it cannot wait.
    package func enqueue(
        _ command: UnsafeRawBufferPointer, locks: [KeyLock], session: UInt64?, wantsReply: Bool, at now: UInt64
    ) -> UInt64? {
        defer { publish(at: now) }
        return room.enqueue(command, locks: locks, session: session, wantsReply: wantsReply, at: now, self)
    }

    /// Refuses the waiters whose time is up.
    package func expireWaiters(_ contents: some ShardContents) {
        room.serve(contents, at: self, mayBeFree: false)
        publish(at: contents.now)
    }

    package func hasWaiter(of session: UInt64) -> Bool { queue.hasWaiter(of: session) }
    /// The session has ended.
    package func dropWaiters(of session: UInt64, replying reply: [UInt8], _ contents: some ShardContents) {
        room.dropCommands(of: session, replying: reply)
        room.serve(contents, at: self, mayBeFree: true)
        publish(at: contents.now)
    }

    /// `nil` where the shard knows nothing of it.
    private func standing(of id: TransactionHeader.ID) -> TransactionStanding? {
        votes.standing(of: id) ?? room.standing(of: id, at: self)
    }

    // MARK: Moves

    private func obstacle(toFreezing wanted: KeyRanges, at now: UInt64) -> TransactionRefusal? {
        guard pauses.admits(at: now) else { return .paused }
        let isShared = queue.sharedKeys.contains { wanted.contains(range: KeyRange.of(lock: $0)) }
        return isShared || votes.hasLock(in: wanted) ? .locked : nil
    }

    /// A timer is about to fire. One that may touch any key may change parts that are arriving ◆.
    package func noteFiring(_ timer: UInt64, hasKeys: () -> Bool) {
        if moves.hasInflows, !hasKeys() { moves.spoilInflows(.timerWithoutKeys(timer)) }
    }

    /// The service has removed all its keys.
    package func noteEmptied(_ contents: some ShardContents) {
        moves.noteEmptied(contents)
        publish(at: contents.now)
    }

    /// Member 0 is the source, and member 1 the target. Each replies with its time.
    private func handOver(
        _ header: TransactionHeader, _ member: Int, _ move: RangeMove,
        after copied: (stream: RangeStream, pieces: Int)?, _ contents: some ShardContents
    )
        throws(TransactionRefusal) -> TransactionStanding
    {
        guard contents.canMove else { throw .immovable }
        guard move.isWellFormed, header.commandCount == 2,
            header.members.map(\.shard) == [move.request.source, move.request.target]
        else { throw .malformed }
        try admit(header, member, at: contents.now)
        guard contents.version == move.version else { throw .mixedVersions }
        try moves.prepare(move, isSource: member == 0, after: copied, contents)
        let replies = [TransactionPart(index: member, bytes: Self.times.encode(contents.now))]
        votes.add(
            .init(
                header: header, member: member, commands: [], replies: replies, locks: [], version: contents.version,
                since: contents.now, move: move))
        return .prepared(replies: replies, version: contents.version)
    }

    private func commit(_ move: RangeMove, _ replies: [[UInt8]], _ contents: some ShardContents) -> [TransactionPart] {
        moves.commit(move, sourceTime: (try? Self.times.decode(replies[0])) ?? move.frozenAt, contents)
        figures.movedRanges += UInt64(move.request.ranges.count)
        return []
    }

    // MARK: Snapshots

    /// `nil` until the shard has had a transaction or a move, so that an earlier program reads its snapshots until then.
    package var stored: Stored? {
        let votes = votes.stored
        return votes.finishedCount == 0 && votes.prepared.isEmpty && pauses.isEmpty && ranges.isUnused
            && queue.stored == nil
            ? nil : Stored(votes: votes, pauses: pauses, ranges: ranges.isUnused ? nil : ranges.stored)
    }

    package var additions: Additions? {
        let all = Additions(queue: queue.stored, streams: moves.storedStreams, tally: tally)
        return all.queue == nil && all.streams == nil && tally.entries.isEmpty ? nil : all
    }

    package func restore(_ stored: Stored?, _ additions: Additions?) {
        room.restore(additions?.queue)
        tally = additions?.tally ?? CommitTally()
        moves.restore(stored?.ranges, streams: additions?.streams)
        (votes, pauses, toldChanges) = (VoteTable(stored?.votes ?? .init()), stored?.pauses ?? Pauses(), nil)
        publish()
    }
}

extension TransactionStep {
    fileprivate var isOfClient: Bool { if case .prepare = self { true } else { false } }
    /// Whether a waiter may go on after it. A prepare for one shard commits at once, but it only takes free keys.
    fileprivate var mayFreeKeys: Bool {
        switch self {
        case .commit, .abort, .move(.abandon), .move(.freeze), .stream(.freeze): true
        default: false
        }
    }
}

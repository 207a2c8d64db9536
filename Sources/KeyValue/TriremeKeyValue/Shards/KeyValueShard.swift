// The key-value service as one shard of a cluster: its store, guarded by the locks of transactions and by the ranges that move.
import Trireme

/// Until its first transaction or move, it behaves as its store does, and writes the same snapshots. A cluster without shards runs it, too: it
/// can become shard 0 one member at a time, so each member must be able to execute every version below the one that it offers ◆.
package struct KeyValueShard: StateMachine, ~Copyable {
    /// It adds steps and nothing else.
    static var stepsVersion: Int { 5 }
    /// Locks have queues and readers, and stop the expiry of their own keys alone. Ranges move in streams, with their sessions.
    package static var queuesVersion: Int { 6 }
    /// A stream copies sessions before the freeze, and does not repeat a long string for each new deadline.
    package static var leanStreamsVersion: Int { 7 }
    /// The participant's state, followed by a snapshot of the store.
    private static var snapshotFormat: UInt32 { 4 }
    private static let storedWire: Wire<Participant.Stored> = TransactionCoding.wire()
    /// ``Queued``, followed by a snapshot of the store.
    private static var queuedFormat: UInt32 { 6 }
    private static let queuedWire: Wire<Queued> = TransactionCoding.wire()

    private struct Queued {
        var participant: Participant.Stored?
        var additions: Participant.Additions?
        var sweepsAt: UInt64
        var sessions: KeyValueSessionList = .init()
    }

    package private(set) var store: KeyValueStore
    private let participant: Participant
    private let index: KeyValueRangeIndex = KeyValueRangeIndex()
    private let reads: KeyValueWaitingReads
    private let sessions: KeyValueSessions = KeyValueSessions()
    /// When expired keys beside the locked ones may be removed next; 0 without a lock.
    private var sweepsAt: UInt64 = 0
    private var hasReadPrefix: Bool = false

    /// - Parameter expectsSteps: without it, the store counts the keys of each range only from its first step on.
    package init(figures: KeyValueFigures? = nil, signal: ShardSignal? = nil, expectsSteps: Bool = true) {
        store = KeyValueStore(figures: figures, isShard: expectsSteps)
        store.epochSum = 0
        participant = Participant(signal: signal)
        reads = KeyValueWaitingReads(signal?.lateReplies)
    }

    package var newestVersion: Int { store.newestVersion }
    package var digest: UInt64 {
        // The closures keep the encoders from being built here. That takes so long that the replica would put off its next digests.
        let own =
            queued(sessions: .init()).map { Self.queuedWire.digest(of: $0) }
            ?? participant.stored.map { Self.storedWire.digest(of: $0) } ?? 0
        return store.digest &+ sessions.digest &+ own
    }
    /// `nil` where the state is as an earlier program has it.
    private func queued(sessions: KeyValueSessionList) -> Queued? {
        let additions = participant.additions
        return additions == nil && sweepsAt == 0 && sessions.isEmpty
            ? nil
            : Queued(participant: participant.stored, additions: additions, sweepsAt: sweepsAt, sessions: sessions)
    }

    package var nextTimer: UInt64? {
        guard participant.hasObstacles else { return store.nextTimer }
        let next = min(store.nextTimer ?? .max, participant.waitersDueAt, sweepDueAt)
        return next == .max ? nil : next
    }
    private var sweepDueAt: UInt64 { sweepsAt == 0 ? .max : max(sweepsAt, store.firstExpiry ?? .max) }

    package mutating func fire(at moment: Moment) {
        if store.nextTimer ?? .max <= moment.timestamp || sweepsAt == 0 { store.fire(at: moment) }
        if sweepDueAt <= moment.timestamp {
            let isDone = store.removeExpired(at: moment) { [participant] in participant.holds(ShardKey($0).lock) }
            if isDone { sweepsAt = moment.timestamp + KeyValueStore.timerStepMilliseconds * 1_000 }
        }
        guard participant.waitersDueAt <= moment.timestamp else { return }
        store.moment.begin(timestamp: moment.timestamp, version: moment.version, limits: store.limits)
        withContents(at: moment.timestamp, isWanted: false) { $0.participant.expireWaiters($0) }
        keepLockedKeys()
    }

    /// Nothing of a session is executed after its end ◆.
    package mutating func sessionEnded(_ session: UInt64, reason: SessionEnd, at moment: Moment) {
        sessions.end(session)
        guard participant.hasWaiter(of: session) else { return }
        store.moment.begin(timestamp: moment.timestamp, version: moment.version, limits: store.limits)
        withContents(at: moment.timestamp, isWanted: false) {
            $0.participant.dropWaiters(of: session, replying: KeyValueRefusal.overdue.reply, $0)
        }
        keepLockedKeys()
    }

    package mutating func tidy() -> Bool { store.tidy() }

    // MARK: Commands and reads

    package mutating func apply(_ batch: borrowing CommandBatch, replies: inout ReplyWriter) {
        if !store.waste.isEmpty { store.waste.release() }
        store.beginChanges(batch)
        participant.requestCount &+= batch.count
        if index.isActive { index.expire(at: store.now) }
        var (hasSteps, hasSessions) = (false, !sessions.isEmpty)
        withUnsafeTemporaryAllocation(of: KeyValueLookahead.Entry.self, capacity: KeyValueLookahead.capacity) {
            var commands = batch.commands
            var originals = batch.commands
            var lookahead = KeyValueLookahead($0, skipsReads: !replies.isWanted)
            var number = -1
            while let entry = lookahead.next(from: &commands, store), let original = originals.next() {
                number &+= 1
                if let command = entry.command {
                    if hasSessions, let session = batch.context(of: number).session,
                        refuses(command, in: session, &replies)
                    {
                        continue
                    }
                    if participant.hasObstacles,
                        original.withUnsafeBytes({ defers(command, $0, number, of: batch, &replies) })
                    {
                        continue
                    }
                    if index.isActive, !command.operation.isRead { command.visitKeys { index.note($0, in: store) } }
                } else if batch.version >= Self.stepsVersion,
                    let step = original.withUnsafeBytes(TransactionCoding.step),
                    !step.needsQueues || batch.version >= Self.queuesVersion
                {
                    execute(step, at: batch.timestamp, &replies)
                    hasSteps = true
                    continue
                } else if batch.version >= Self.queuesVersion,
                    original.withUnsafeBytes({ execute(inSession: $0, number, of: batch, &replies) })
                {
                    hasSessions = true
                    continue
                }
                store.execute(entry.command, entry.hash, &replies)
            }
        }
        if store.wasEmptied { withContents(at: batch.timestamp, isWanted: false) { _ in } }
        if hasSteps { keepLockedKeys() }
        store.tellFigures()
    }

    @inline(never)
    private mutating func execute(_ step: TransactionStep, at now: UInt64, _ replies: inout ReplyWriter) {
        store.keepRangeSizes()
        let standing = withContents(at: now, isWanted: replies.isWanted) { $0.participant.execute(step, on: $0) }
        if replies.isWanted { replies.write(TransactionCoding.standings.encode(standing)) }
    }

    /// A node that lags sends a session's command without its number. A retry elsewhere would not find that it was executed ◆.
    @inline(never)
    private func refuses(_ command: KeyValueCommand, in session: UInt64, _ replies: inout ReplyWriter) -> Bool {
        guard !command.operation.isRead, sessions.knows(session), !command.ranges.isEmpty else { return false }
        if replies.isWanted { replies.write(KeyValueRefusal.unnumbered.reply) }
        return true
    }

    /// Returns false for bytes that are no session's command.
    @inline(never)
    private mutating func execute(
        inSession bytes: UnsafeRawBufferPointer, _ number: Int, of batch: borrowing CommandBatch,
        _ replies: inout ReplyWriter
    ) -> Bool {
        guard let session = KeyValueSessionCommand(bytes), let command = KeyValueSessionCommand.command(in: bytes)
        else { return false }
        store.removeSomeExpired()
        if sessions.noteUse(session, at: batch.timestamp) { store.journal?.note(session: session.session) }
        let audience: ReplyAudience = replies.isWanted ? .own : .nobody
        let reply = withContents(at: batch.timestamp, isWanted: false) {
            $0.reply(to: bytes, isLogged: true, isOverdue: false, audience: audience)
        }
        guard let reply else { return defers(command, bytes, number, of: batch, &replies) }
        if replies.isWanted { replies.write(reply) }
        return true
    }

    /// It also tells the participant of a FLUSHALL before it or within it ◆.
    private mutating func withContents<Value>(at now: UInt64, isWanted: Bool, _ body: (KeyValueContents) -> Value)
        -> Value
    {
        let (participant, index, reads, sessions) = (participant, index, reads, sessions)
        defer { store.epochSum = participant.epochSum }
        return withUnsafeMutablePointer(to: &store) {
            let contents = KeyValueContents(
                now: now, storeVersion: $0.pointee.version, store: $0, index: index, participant: participant,
                reads: reads, sessions: sessions, isWanted: isWanted)
            contents.noteIfEmptied()
            defer { contents.noteIfEmptied() }
            return body(contents)
        }
    }

    private mutating func keepLockedKeys() {
        let since = participant.oldestLockTime
        store.keepsDeadlinesFrom = since.map { $0 / 1_000 } ?? .max
        // Most locks are gone before that.
        let earliest = since.map { $0 + KeyValueStore.timerStepMilliseconds * 1_000 }
        sweepsAt = store.version >= Self.queuesVersion ? earliest.map { max($0, sweepsAt) } ?? 0 : 0
    }

    package func answer(queries: borrowing CommandBatch, replies: inout ReplyWriter) {
        store.begin(queries)
        participant.requestCount &+= queries.count
        withUnsafeTemporaryAllocation(of: KeyValueLookahead.Entry.self, capacity: KeyValueLookahead.capacity) {
            var commands = queries.commands
            var originals = queries.commands
            var lookahead = KeyValueLookahead($0, skipsReads: false)
            while let entry = lookahead.next(from: &commands, store), let original = originals.next() {
                if let query = entry.command {
                    if participant.hasObstacles,
                        original.withUnsafeBytes({ defers(read: query, $0, of: queries, &replies) })
                    {
                        continue
                    }
                } else if let inquiry = original.withUnsafeBytes(TransactionCoding.inquiry) {
                    withUnsafePointer(to: store) {
                        replies.write(
                            participant.answer(
                                inquiry, of: KeyValueInquired(store: $0, index: index, sessions: sessions)))
                    }
                    continue
                }
                store.answer(entry, &replies)
            }
        }
        replies.expires(at: store.moment.expiresAt)
    }

    /// Answers a command that meets a lock or a range that is elsewhere ◆, or lets it wait. Returns whether it has.
    @inline(never)
    private func defers(
        _ command: KeyValueCommand, _ bytes: UnsafeRawBufferPointer, _ number: Int, of batch: borrowing CommandBatch,
        _ replies: inout ReplyWriter
    ) -> Bool {
        guard var refusal = KeyValueRefusal(command, at: participant, isLogged: true) else { return false }
        if refusal == .locked, batch.version >= Self.queuesVersion {
            let ticket = participant.enqueue(
                bytes, locks: command.locks, session: batch.context(of: number).session,
                wantsReply: batch.isOwn && replies.isWanted, at: batch.timestamp)
            refusal = ticket.map { .waiting(ticket: $0) } ?? .overdue
        }
        if replies.isWanted { replies.write(refusal.reply) }
        return true
    }

    @inline(never)
    private func defers(
        read query: KeyValueCommand, _ bytes: UnsafeRawBufferPointer, of batch: borrowing CommandBatch,
        _ replies: inout ReplyWriter
    ) -> Bool {
        // ◆ A write that came as a query would be executed at this replica alone.
        guard query.operation.isRead, var refusal = KeyValueRefusal(query, at: participant, isLogged: false) else {
            return false
        }
        // A read that is postponed comes again.
        guard replies.isWanted else { return true }
        if refusal == .locked, batch.version >= Self.queuesVersion {
            let ticket = participant.isStuck(query.locks, at: batch.timestamp) ? nil : reads.keep(bytes)
            refusal = ticket.map { .waiting(ticket: $0) } ?? .overdue
        }
        replies.write(refusal.reply)
        return true
    }

    // MARK: Snapshots

    private func writePrefix(to writer: inout SnapshotWriter) throws {
        if let queued = queued(sessions: sessions.stored) {
            try writer.write(Self.queuedFormat)
            return try writer.write(Self.queuedWire.encode(queued))
        }
        guard let stored = participant.stored else { return }
        try writer.write(Self.snapshotFormat)
        try writer.write(Self.storedWire.encode(stored))
    }

    package func snapshot(to writer: inout SnapshotWriter) throws {
        try writePrefix(to: &writer)
        try store.snapshot(to: &writer)
    }
    package mutating func beginSnapshot(to writer: inout SnapshotWriter) throws -> SnapshotProgress {
        try writePrefix(to: &writer)
        return try store.beginSnapshot(to: &writer)
    }
    package mutating func continueSnapshot(to writer: inout SnapshotWriter, budgetBytes: Int) throws -> SnapshotProgress
    {
        try store.continueSnapshot(to: &writer, budgetBytes: budgetBytes)
    }
    package mutating func endSnapshot() { store.endSnapshot() }
    package var snapshotBacklogBytes: Int { store.snapshotBacklogBytes }

    package mutating func restore(from reader: inout SnapshotReader) throws {
        try beginRestore()
        try continueRestore(from: &reader)
        guard reader.leftBytes == 0 else { throw SnapshotError.malformed("\(reader.leftBytes) bytes are left over") }
        try endRestore()
    }
    package mutating func beginRestore() throws {
        try store.beginRestore()
        (store.journal, store.wasEmptied) = (nil, false)
        index.reset()
        hasReadPrefix = false
    }
    package mutating func continueRestore(from reader: inout SnapshotReader) throws {
        guard try hasReadPrefix || readPrefix(&reader) else { return }
        try store.continueRestore(from: &reader)
    }
    package mutating func endRestore() throws { try store.endRestore() }

    /// Whether a length and the participant's state follow this first word of a snapshot.
    package static func hasPrefix(format: UInt32) -> Bool { format == snapshotFormat || format == queuedFormat }
    package static func facts(format: UInt32, _ bytes: [UInt8]) throws -> CopyFacts {
        let prefix = try prefix(format: format, bytes)
        return CopyFacts(prefix.participant, prefix.additions)
    }
    private static func prefix(format: UInt32, _ bytes: [UInt8]) throws -> Queued {
        format == queuedFormat
            ? try queuedWire.decode(bytes) : Queued(participant: try storedWire.decode(bytes), sweepsAt: 0)
    }

    /// Returns false and reads nothing where the piece ends too early.
    private mutating func readPrefix(_ reader: inout SnapshotReader) throws -> Bool {
        guard reader.leftBytes >= 12 || reader.isLast else { return false }
        var stored = Queued(sweepsAt: 0)
        if reader.peek(UInt32.self).map(Self.hasPrefix) == true {
            guard
                reader.isLast
                    || reader.unread.loadUnaligned(fromByteOffset: 4, as: UInt64.self) <= reader.leftBytes - 12
            else { return false }
            stored = try Self.prefix(format: reader.read(UInt32.self), reader.read([UInt8].self))
            store.keepRangeSizes()
        }
        guard stored.sessions.isWellFormed else { throw SnapshotError.malformed("its sessions do not fit together") }
        participant.restore(stored.participant, stored.additions)
        store.epochSum = participant.epochSum
        sessions.restore(stored.sessions)
        store.rangeSizes.hide(participant.hiddenRanges)
        reads.removeAll()
        keepLockedKeys()
        sweepsAt = stored.sweepsAt
        hasReadPrefix = true
        return true
    }
}

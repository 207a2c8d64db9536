// Sessions, deadlines and large commands, between the order and the state machine (PROTOCOL §16). The reactor's thread.
import TriremeCore
import TriremeRuntime
import TriremeStateMachine

/// A batch passes twice: ``judge(_:_:)`` before it is executed, and ``finish(_:replies:_:)`` after that. Both see the batches in order, and other
/// threads may execute several of them in between.
final class Envelopes {
    @exclusivity(unchecked) private var table = SessionTable()
    @exclusivity(unchecked) private var kept = KeptReplies()
    @exclusivity(unchecked) private var unfinished = UnfinishedCommands()
    @exclusivity(unchecked) private var composed = ComposedReplies()
    @exclusivity(unchecked) private var tally = EnvelopeCounts()
    /// Jobs refer to those that are not spare.
    private var batches: [JudgedBatch] = []
    private var spare: [JudgedBatch] = []
    private var hasWarned: Bool = false

    /// No session keeps a longer reply. Whether a writer drops one differs between replicas, so it must not drop a shorter one ◆.
    @exclusivity(unchecked) private var shortBytes: Int = ReplyBudget.shortBytes

    /// The cluster version of the batches that are judged next.
    @exclusivity(unchecked) var level: UInt8 = 1 {
        didSet { if oldValue < Versions.sessionDigestLevel, expiresPieces { unfinished.beginExpiry() } }
    }
    private var expiresPieces: Bool { level >= Versions.sessionDigestLevel }

    /// No session or unfinished command expires before this agreed time.
    var nextCheckAt: UInt64 { min(table.nextCheckAt, unfinished.nextCheckAt) }
    var digest: UInt64 { level >= Versions.sessionDigestLevel ? table.digest : 0 }
    var counts: EnvelopeCounts {
        var counts = tally
        (counts.sessions, counts.keptReplyBytes) = (UInt64(table.count), UInt64(kept.byteCount))
        counts.sessionsMaximum = UInt64(kept.limits.sessions)
        return counts
    }
    /// Returns a line for the log when the table of sessions gets nearly full. It comes again only after the table had room.
    func takeWarning() -> String? {
        let counts: EnvelopeCounts = counts
        if counts.sessions * 10 < counts.sessionsMaximum * 8 { hasWarned = false }
        guard !hasWarned, let line = EnvelopeCounts.warning(sessions: counts.sessions, of: counts.sessionsMaximum)
        else {
            return nil
        }
        hasWarned = true
        return line
    }

    // MARK: Before execution

    /// Leaves the job the commands that are to be executed.
    @inline(__always)
    func judge(_ job: inout ExecutionJob, _ batch: BatchDescriptor) {
        unfinished.note(batch, at: job.timestamp)
        if batch.form != .plain || job.timestamp >= table.nextCheckAt { judgeClosely(&job, batch) }
    }
    @inline(never)
    private func judgeClosely(_ job: inout ExecutionJob, _ batch: BatchDescriptor) {
        if spare.isEmpty {
            batches.append(JudgedBatch())
            spare.append(batches[batches.count - 1])
        }
        let judged = spare.removeLast()
        job.judged = .passUnretained(judged)
        if job.timestamp >= table.nextCheckAt { judged.expired = table.expire(at: job.timestamp) }
        guard batch.form != .plain else { return }
        precondition(batch.isConsistent, "a batch was ordered that no replica takes")
        if batch.form == .piece {
            // The command stands at the place of its last piece, and its envelope is judged there ◆.
            judged.assembly = unfinished.take(batch, payload: job.payload, at: expiresPieces ? job.timestamp : nil)
            job.payload = UnsafeRawBufferPointer(judged.assembly?.bytes ?? .init(start: nil, count: 0))
            guard job.count > 0 else { return }
            tally.largeCommands += 1
        }
        if let runs = RunTable(job.payload), job.stride == 0 || job.stride * job.count == runs.commands.count {
            job.payload = runs.commands
            var judge = EnvelopeJudge(job, table: table, into: judged)
            judge.judge(runs)
        } else {
            judged.append(JudgedBatch.Segment(verdict: .refuse(.malformed), count: Int32(job.count)))
        }
        judged.narrow(&job)
        // Any replica may get the retry ◆.
        if judged.keepsReplies { job.isWanted = true }
        for limits in judged.limits { shortBytes = max(shortBytes, limits.replyBytes) }
        if judged.keepsReplies {
            job.excess = job.isOwn ? .charge(shortBytes: shortBytes) : .drop(shortBytes: shortBytes)
        }
    }

    /// A batch of the lane was passed over. It may have been a piece, and later pieces must not join those before it ◆.
    func dropUnfinished(of lane: ReplicaID) { unfinished.drop(lane) }

    // MARK: After execution

    /// Keeps the replies that sessions need. For an own batch, `answer` gets its number of commands and a reply to each.
    ///
    /// - Parameter replies: one for each command that was executed, if the job has wanted them.
    @inline(__always)
    func finish(_ job: ExecutionJob, replies: UnsafeRawBufferPointer, _ answer: (Int, UnsafeRawBufferPointer) -> Void) {
        guard let judged = job.judged?.takeUnretainedValue() else {
            if job.isOwn { answer(job.count, replies) }
            return
        }
        let composes = job.isOwn && judged.executed < judged.judged
        settle(judged, job, replies: replies, composes: composes)
        if composes {
            composed.take { answer(judged.judged, $0) }
        } else if job.isOwn {
            answer(job.count, replies)
        }
        judged.removeAll()
        spare.append(judged)
    }

    /// A retry is answered here and not when it is judged: its first copy has finished by now ◆.
    @inline(never)
    private func settle(_ judged: JudgedBatch, _ job: ExecutionJob, replies: UnsafeRawBufferPointer, composes: Bool) {
        let kept = kept
        for session in judged.expired { kept.end(session) }
        tally.sessionsExpired += UInt64(judged.expired.count)
        let segments = judged.segments
        if judged.isOneForEachSession, judged.judged > 0 {
            tally.repliesDropped += UInt64(kept.keepEach(replies.baseAddress!, to: segments, from: job.position))
            return
        }
        var (position, offset, openings, holds) = (job.position, 0, 0, 0)
        for (place, segment) in segments.enumerated() {
            if case let ahead = place + KeptReplies.lookAhead, ahead < segments.count {
                kept.prefetch(segments[ahead].session)
            }
            let count = Int(segment.count)
            if case .opened = segment.verdict {
                kept.open(segment.session, judged.limits[openings])
                openings += 1
            }
            if segment.session != 0 { kept.release(segment.session, below: segment.floor) }
            switch segment.verdict {
            case .execute:
                let start = offset
                if segment.session != 0 {
                    let (bytes, dropped) = kept.keep(
                        replies.baseAddress! + offset, to: segment.numbers, of: segment.session, at: position)
                    offset &+= bytes
                    tally.repliesDropped &+= UInt64(truncatingIfNeeded: dropped)
                } else if job.isWanted {
                    for _ in 0..<count { offset += replyFootprint(replies.baseAddress!, at: offset) }
                }
                if composes { composed.append(UnsafeRawBufferPointer(rebasing: replies[start..<offset]), at: position) }
            case .repeatReply:
                tally.retries += UInt64(count)
                if composes { kept.repeatReplies(to: segment.numbers, of: segment.session, into: &composed) }
            case .refuse(let fault):
                if fault == .expired { tally.commandsExpired += UInt64(count) }
                if fault == .tooManySessions { tally.sessionsRefused += UInt64(count) }
                if composes { composed.append(fault, count: count) }
            case .opened, .closed, .keptAlive:
                if segment.verdict == .closed { kept.end(segment.session) }
                if composes { composed.append(segment.session, at: position) }
            case .hold:
                if composes { judged.holdReplies[holds].withBytes { composed.append($0, at: position) } }
                holds += 1
            }
            position.index &+= UInt32(truncatingIfNeeded: count)
        }
    }

    // MARK: Snapshots

    var isUnused: Bool { table.isUnused && unfinished.isEmpty }

    /// What has changed with the batches that were judged.
    func writeVerdicts(to writer: inout SnapshotWriter) throws(SnapshotError) {
        try table.write(to: &writer)
        try unfinished.write(to: &writer)
    }
    /// What has changed with the batches that have finished.
    func writeReplies(to writer: inout SnapshotWriter) throws(SnapshotError) { try kept.write(to: &writer) }

    /// A retry of a command up to this slot is told that its reply is gone.
    func withholdReplies(through slot: UInt64) { kept.withheldThrough = slot }

    /// Replaces the state by both parts, or by that of no bytes. No batch is between its two passes.
    ///
    /// - Returns: the bytes of the schema, which follow them.
    func restore(from bytes: UnsafeRawBufferPointer) throws(SnapshotError) -> [UInt8] {
        (table, unfinished, kept) = (SessionTable(), UnfinishedCommands(), KeptReplies())
        guard !bytes.isEmpty else { return [] }
        var reader = SnapshotReader(bytes)
        table = try SessionTable(from: &reader)
        unfinished = try UnfinishedCommands(from: &reader)
        kept = try KeptReplies(from: &reader, places: table.places)
        shortBytes = max(shortBytes, kept.limits.replyBytes)
        let schema = reader.leftBytes == 0 ? [] : try reader.read([UInt8].self)
        guard reader.leftBytes == 0 else { throw .malformed("\(reader.leftBytes) bytes follow its sessions") }
        return schema
    }
}

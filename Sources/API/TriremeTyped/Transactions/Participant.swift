// One shard's side of transactions and moves (PROTOCOL §19 and §20). It knows commands and keys only as bytes and locks. The thread that executes.
import TriremeConfiguration
import TriremeWire

package final class Participant {
    /// The replicated state, as snapshots have it.
    package struct Stored {
        var votes: VoteTable.Stored
        var pauses: Pauses
        var ranges: RangeTable.Stored?
    }
    private static let times: Wire<UInt64> = TransactionCoding.wire()

    /// While it is false, ``obstacle(to:writes:)`` finds none.
    @exclusivity(unchecked) package private(set) var hasObstacles: Bool = false
    private var votes: VoteTable = VoteTable()
    private var pauses: Pauses = Pauses()
    private var ranges: RangeTable = RangeTable()
    private var usage: UsageTable = UsageTable()
    private let signal: ShardSignal?
    private var toldChanges: Int?

    package init(signal: ShardSignal?) {
        self.signal = signal
        publish()
    }
    private func publish() {
        hasObstacles = votes.hasLocks || !ranges.isAllOpen
        signal?.hasRecords = !votes.isEmpty || ranges.stored.departure != nil || !ranges.stored.arrivals.isEmpty
        if exchange(&toldChanges, with: ranges.changes) != ranges.changes { signal?.tell(ranges.view) }
    }

    // MARK: Commands and reads

    /// Why a command or a read must not touch a key ◆.
    package func obstacle(to key: ShardKey, writes: Bool) -> ShardNotice? {
        let gate = ranges[key.range]
        if gate == .gone, let run = ranges.stored.places[key.range] { return .moved(run) }
        return gate >= (writes ? .frozen : .prepared) || votes.isLocked(key.lock) ? .locked : nil
    }
    /// Whether some key must not change.
    package var holdsKeys: Bool { votes.hasLocks || ranges.isFrozen }
    package var expectsKeys: Bool { ranges.hasPreparedArrival }
    func holds(_ lock: UInt64) -> Bool {
        votes.isLocked(lock) || [.frozen, .prepared].contains(ranges[KeyRange.of(lock: lock)])
    }
    /// In an order that differs between replicas.
    package var preparedCommands: [TransactionPart] { votes.preparedCommands }
    /// A freeze counts as a lock.
    package var oldestLockTime: UInt64? {
        [votes.oldestLockTime, ranges.stored.departure?.move?.frozenAt].compactMap(\.self).min()
    }

    /// - Parameter hasSurveyed: whether the service knows where the keys of these ranges are.
    package func answer(_ inquiry: ShardInquiry, takesSteps: Bool, canMove: Bool, hasSurveyed: (KeyRanges) -> Bool)
        -> [UInt8]
    {
        switch inquiry {
        case .backlog:
            var backlog = votes.backlog
            backlog.moves = ranges.traces
            return TransactionCoding.backlogs.encode(backlog)
        case .probe: return takesSteps ? ShardInquiry.yes : []
        case .ranges:
            return TransactionCoding.rangeReports.encode(
                RangeReport(runs: ranges.stored.places.runs, undecided: ranges.undecided, canMove: canMove))
        case .surveyed(let wanted): return wanted.isWellFormed && !hasSurveyed(wanted) ? [] : ShardInquiry.yes
        case .piece(let move, let index): return ranges.piece(index, of: move) ?? []
        case .wishes: return TransactionCoding.wishes.encode(usage.wishes)
        }
    }

    // MARK: Steps

    package func execute(_ step: TransactionStep, on contents: some ShardContents) -> TransactionStanding {
        defer { publish() }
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
                return try handOver(header, member, move, contents)
            case .ask(let id, let deadline): return votes.ask(id, deadline: deadline, at: now)
            case .commit(let id, let replies): return commit(id, replies, contents)
            case .abort(let id, let deadline):
                if let move = votes[prepared: id]?.move { ranges.abort(move) }
                let standing = votes.abort(id, deadline: deadline, at: now)
                contents.noteRelease()
                return standing
            case .forget(let sweep): votes.forget(sweep, at: now)
            case .pause(let id, let microseconds): pauses.begin(id, microseconds: microseconds, at: now)
            case .prolong(let id, let microseconds):
                if !pauses.prolong(id, microseconds: microseconds, at: now) { return .forgotten }
            case .resume(let id): if !pauses.end(id) { return .forgotten }
            case .move(let step): return try execute(step, on: contents)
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

    private func prepare(
        _ header: TransactionHeader, _ member: Int, _ commands: [TransactionPart], _ contents: some ShardContents
    )
        throws(TransactionRefusal) -> TransactionStanding
    {
        try admit(header, member, at: contents.now)
        guard (1...header.commandCount).contains(commands.count),
            header.members.count > 1 || commands.count == header.commandCount
        else { throw .malformed }
        let locks = try contents.locks(of: commands)
        let touched = locks.map(KeyRange.of(lock:))
        if let refusal = ranges.refusal(ofDeparted: touched) { throw refusal }
        guard touched.allSatisfy({ ranges[$0] == .open }) else { throw .locked }
        guard !locks.contains(where: votes.isLocked) else { throw .locked }
        let replies = try contents.vote(on: commands, locks: locks, of: header)
        votes.add(
            .init(
                header: header, member: member, commands: commands, replies: replies, locks: locks,
                version: contents.version, since: contents.now))
        return .prepared(replies: replies, version: contents.version)
    }

    private func commit(_ id: TransactionHeader.ID, _ replies: [[UInt8]], _ contents: some ShardContents)
        -> TransactionStanding
    {
        guard let vote = votes[prepared: id], replies.count == vote.header.commandCount else { return .done }
        guard let outputs = vote.move.map({ commit($0, replies, contents) }) ?? contents.commit(vote, replies: replies)
        else { return .done }
        votes.finish(id, replies: replies)
        contents.noteRelease()
        return outputs.isEmpty ? .committed(replies: replies) : .executed(replies: replies, outputs: outputs)
    }

    // MARK: Moves

    private func execute(_ step: MoveStep, on contents: some ShardContents) throws(TransactionRefusal)
        -> TransactionStanding
    {
        guard contents.canMove else { throw .immovable }
        switch step {
        case .survey(let wanted): if wanted.isWellFormed { contents.survey(wanted) }
        case .freeze(let request): return .frozen(try freeze(request, contents))
        case .name(let shard, let proposal): return .named(try ranges.name(shard, proposal))
        case .keep(let id): ranges.keep(id)
        case .piece(let move, let index, let bytes): try ranges.store(piece: index, bytes, of: move)
        case .abandon(let id):
            ranges.abandon(id)
            contents.noteRelease()
        case .usage(let report): usage.note(report, at: contents.now) { ranges[$0] != .gone }
        }
        return .done
    }

    private func freeze(_ request: RangeMove.Request, _ contents: some ShardContents) throws(TransactionRefusal)
        -> RangeMove
    {
        // The hand-over would be refused, and the ranges would be frozen in vain.
        guard pauses.admits(at: contents.now) else { throw .paused }
        try ranges.close(request)
        if let move = ranges.stored.departure?.move { return move }
        // ◆ A commit would change what the move has taken.
        guard !votes.hasLock(in: request.ranges) else { throw .locked }
        let limit = request.ranges.count == 1 ? RangeMove.bytesMaximum : RangeMove.sharedBytesMaximum
        do throws(TransactionRefusal) {
            let bytes = try contents.export(request.ranges, bytesMaximum: limit)
            guard bytes.count <= limit else { throw .tooLarge }
            return ranges.freeze(request, contents: bytes, at: contents.now, version: contents.version)
        } catch {
            ranges.abandon(request.id)
            throw error
        }
    }

    /// Member 0 is the source, and member 1 the target. Each replies with its time.
    private func handOver(_ header: TransactionHeader, _ member: Int, _ move: RangeMove, _ contents: some ShardContents)
        throws(TransactionRefusal) -> TransactionStanding
    {
        guard contents.canMove else { throw .immovable }
        guard move.isWellFormed, header.commandCount == 2,
            header.members.map(\.shard) == [move.request.source, move.request.target]
        else { throw .malformed }
        try admit(header, member, at: contents.now)
        guard contents.version == move.version else { throw .mixedVersions }
        if member == 0 {
            try ranges.prepareDeparture(move)
        } else {
            // ◆ So the time of a key's events never falls, and a merged feed keeps them in order.
            guard contents.now > move.frozenAt else { throw .early(microseconds: move.frozenAt - contents.now) }
            try ranges.prepareArrival(move, accepts: contents.accepts)
        }
        let replies = [TransactionPart(index: member, bytes: Self.times.encode(contents.now))]
        votes.add(
            .init(
                header: header, member: member, commands: [], replies: replies, locks: [], version: contents.version,
                since: contents.now, move: move))
        return .prepared(replies: replies, version: contents.version)
    }

    private func commit(_ move: RangeMove, _ replies: [[UInt8]], _ contents: some ShardContents) -> [TransactionPart] {
        let bytes = ranges.commit(move)
        if ranges.isSource(of: move) {
            contents.remove(move.request.ranges)
        } else {
            contents.insert(bytes, sourceTime: (try? Self.times.decode(replies[0])) ?? move.frozenAt)
        }
        usage.noteMove(of: move.request.ranges, at: contents.now)
        return []
    }

    // MARK: Snapshots

    /// `nil` until the shard has had a transaction or a move, so that an earlier program reads its snapshots until then.
    package var stored: Stored? {
        let votes = votes.stored
        return votes.finishedCount == 0 && votes.prepared.isEmpty && pauses.isEmpty && ranges.isUnused
            ? nil : Stored(votes: votes, pauses: pauses, ranges: ranges.isUnused ? nil : ranges.stored)
    }

    package func restore(_ stored: Stored?) {
        (votes, pauses) = (VoteTable(stored?.votes ?? .init()), stored?.pauses ?? Pauses())
        (ranges, usage, toldChanges) = (RangeTable(stored?.ranges ?? .init()), UsageTable(), nil)
        publish()
    }
}

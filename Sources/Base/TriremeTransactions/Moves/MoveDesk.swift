// One shard's side of moves (PROTOCOL §20): it takes their steps, and tells the service what to do. The thread that executes.
import TriremeConfiguration

final class MoveDesk {
    @exclusivity(unchecked) private(set) var ranges: RangeTable = RangeTable()
    private var streams: StreamTable = StreamTable()
    private var usage: UsageTable = UsageTable()
    private var journal: ChangeJournal?
    private var streamChanges: Int = 0

    var isIdle: Bool { ranges.stored.departure == nil && ranges.stored.arrivals.isEmpty && streams.isIdle }
    var hidden: KeyRanges { streams.hidden }
    var view: RangeView {
        var view = ranges.view
        view.expected = KeyRanges(spans: streams.inflows.flatMap(\.request.ranges.spans))
        view.leaving = (streams.outflow?.request ?? ranges.stored.departure?.request)?.ranges ?? KeyRanges([])
        return view
    }
    /// It rises whenever the view may have changed.
    var changes: Int { ranges.changes + streamChanges }
    var movingCount: Int {
        guard !isIdle else { return 0 }
        let frozen = [ranges.stored.departure?.request] + ranges.stored.arrivals.values.map(\.move.request)
        let all = frozen + [streams.outflow?.request] + streams.inflows.map(\.request)
        return KeyRanges(spans: all.flatMap { $0?.ranges.spans ?? [] }).count
    }

    var storedStreams: StreamTable.Stored? { streams.isIdle ? nil : streams.stored }
    func restore(_ stored: RangeTable.Stored?, streams flows: StreamTable.Stored?) {
        (ranges, streams) = (RangeTable(stored ?? .init()), StreamTable(flows ?? .init()))
        (usage, journal) = (UsageTable(), nil)
    }

    // MARK: Reads

    var wishes: [String: KeyRanges] { usage.wishes }
    func report(of contents: some InquiredContents) -> StreamReport {
        streams.report(of: contents, isPrepared: ranges.isPrepared)
    }

    func piece(of stream: RangeStream, from start: StreamCursor, bytes: Int, _ contents: some InquiredContents)
        -> StreamPiece
    {
        guard let journal, journal.stream == stream else { return .refused(.abandoned) }
        if let loss = journal.loss { return .refused(loss) }
        guard journal.reaches(start.changes) else { return .refused(.abandoned) }
        var cursor = start
        do {
            let piece = try contents.piece(of: journal, from: &cursor, bytes: max(1, min(bytes, 4 << 20)))
            return .piece(contents: piece, next: cursor, backlog: Int(journal.end - cursor.changes))
        } catch { return .refused(error) }
    }

    // MARK: Steps

    /// - Parameter obstacle: why a freeze has to wait: `paused`, or `locked` for a lock in its ranges.
    func execute(_ step: MoveStep, on contents: some MovingContents, obstacle: (KeyRanges) -> TransactionRefusal?)
        throws(TransactionRefusal) -> TransactionStanding
    {
        guard contents.canMove else { throw .immovable }
        switch step {
        case .survey(let wanted): if wanted.isWellFormed { contents.survey(wanted) }
        case .freeze(let request):
            guard streams.outflow == nil else { throw .locked }
            guard request.isWellFormed, request.ranges.count <= RangeMove.rangesMaximum else { throw .malformed }
            return .frozen(try freeze(request, contents, obstacle))
        case .name(let shard, let proposal): return .named(try ranges.name(shard, proposal))
        case .fence(let fence): return .named(ranges.set(fence).name)
        case .settle(let wanted, let owner, let epoch, let own):
            guard isIdle else { throw .busy }
            if let refusal = obstacle(wanted) { throw refusal }
            if try ranges.settle(wanted, owner: owner, epoch: epoch, at: own), owner != own { contents.remove(wanted) }
        case .keep(let id):
            ranges.keep(id)
            streams.keep(id)
        case .piece(let move, let index, let bytes): try ranges.store(piece: index, bytes, of: move)
        case .abandon(let id):
            abandon(id, contents)
            contents.noteRelease()
        case .usage(let report): usage.note(report, at: contents.now) { ranges[$0] != .gone }
        }
        return .done
    }

    func execute(_ step: StreamStep, on contents: some MovingContents, obstacle: (KeyRanges) -> TransactionRefusal?)
        throws(TransactionRefusal) -> TransactionStanding
    {
        guard contents.canStream else { throw .immovable }
        switch step {
        case .begin(let request): return .streaming(try begin(request, isLean: false, contents))
        case .beginLean(let request):
            guard contents.hasLeanStreams else { throw .immovable }
            return .streaming(try begin(request, isLean: true, contents))
        case .expect(let stream): try expect(stream, contents)
        case .fragment(let fragment): try add(fragment, contents)
        case .confirm(let stream, let changes): if journal?.stream == stream { journal?.forget(before: changes) }
        case .freeze(let stream):
            guard streams.outflow == stream else { throw .abandoned }
            guard stream.fits(contents) else { throw .mixedVersions }
            return .frozen(try freeze(stream.request, contents, obstacle))
        case .decline(let id, let freeBytes):
            for stream in streams.inflows where stream.request.id == id {
                streams.refuse(source: stream.request.source, .noMemory(freeBytes: freeBytes))
            }
        case .clear: return clear(contents) ? .waiting : .done
        }
        return .done
    }

    private func freeze(
        _ request: RangeMove.Request, _ contents: some MovingContents, _ obstacle: (KeyRanges) -> TransactionRefusal?
    ) throws(TransactionRefusal) -> RangeMove {
        // The hand-over would be refused, and the ranges would be frozen in vain.
        let obstacle = obstacle(request.ranges)
        guard obstacle != .paused else { throw .paused }
        try ranges.close(request)
        if let move = ranges.stored.departure?.move { return move }
        // ◆ A commit would change what the move has taken.
        if let obstacle { throw obstacle }
        let isStreamed = streams.outflow != nil
        let limit = request.ranges.count == 1 || isStreamed ? RangeMove.bytesMaximum : RangeMove.sharedBytesMaximum
        do throws(TransactionRefusal) {
            let bytes =
                if let stream = streams.outflow { try contents.exportRest(of: stream) } else {
                    try contents.export(request.ranges, bytesMaximum: limit)
                }
            guard bytes.count <= limit else { throw .tooLarge }
            journal?.freeze()
            return ranges.freeze(request, contents: bytes, at: contents.now, version: contents.version)
        } catch {
            abandon(request.id, contents)
            throw error
        }
    }

    private func abandon(_ id: TransactionHeader.ID, _ contents: some MovingContents) {
        ranges.abandon(id)
        // ◆ A shard that has voted yes keeps its stream.
        guard !streams.isIdle, !ranges.isPrepared(id) else { return }
        streams.abandon(id)
        tell(contents)
    }

    private func tell(_ contents: some MovingContents) {
        if streams.outflow == nil { journal = nil }
        streamChanges += 1
        contents.follow(journal, hiding: streams.hidden)
    }

    /// The service has removed all its keys, and with them the pieces that had come ◆.
    func noteEmptied(_ contents: some MovingContents) {
        for stream in streams.inflows { abandon(stream.request.id, contents) }
    }

    var hasInflows: Bool { !streams.stored.inflows.isEmpty }
    /// The service may change what has come so far.
    func spoilInflows(_ reason: TransactionRefusal) {
        for stream in streams.inflows where !ranges.isPrepared(stream.request.id) {
            streams.refuse(source: stream.request.source, reason)
        }
    }

    // MARK: Streams

    private func begin(_ request: RangeMove.Request, isLean: Bool, _ contents: some MovingContents)
        throws(TransactionRefusal)
        -> RangeStream
    {
        if let stream = streams.outflow, stream.request == request { return stream }
        if let other = streams.outflow { throw ranges.isPrepared(other.request.id) ? .locked : .busy }
        guard request.isWellFormed, contents.hasLeanStreams || request.ranges.count <= RangeMove.rangesMaximum else {
            throw .malformed
        }
        try ranges.checkCanLeave(request)
        let bytes = try contents.bytes(leaving: request.ranges)
        let stream = RangeStream(
            request: request, number: ranges.nextNumber(), bytes: bytes,
            version: contents.version + (isLean ? RangeStream.leanMark : 0))
        streams.begin(stream)
        journal = ChangeJournal(stream)
        tell(contents)
        if isLean { contents.beginLean(stream, isSource: true) }
        return stream
    }

    private func expect(_ stream: RangeStream, _ contents: some MovingContents) throws(TransactionRefusal) {
        let request = stream.request
        guard request.isWellFormed, (0...1 << 56).contains(stream.bytes) else { throw .malformed }
        guard stream.fits(contents) else { throw .mixedVersions }
        guard streams[source: request.source] != stream else { return }
        try ranges.checkCanArrive(request)
        if let earlier = streams[source: request.source], earlier.number < stream.number {
            abandon(earlier.request.id, contents)
        }
        // ◆ The keys of a range are those of one stream alone.
        guard streams[source: request.source] == nil,
            !streams.inflows.contains(where: { $0.request.ranges.overlaps(request.ranges) })
        else { throw .locked }
        if streams.stored.leftovers.overlaps(request.ranges), clear(contents) { throw .uncleared }
        do { try contents.checkTakes(stream) } catch {
            guard case .noRoom = error, !streams.stored.leftovers.isEmpty else { throw error }
            _ = clear(contents)
            throw .uncleared
        }
        ranges.noteOwner(before: request)
        streams.expect(stream)
        tell(contents)
        if stream.isLean { contents.beginLean(stream, isSource: false) }
    }

    private func add(_ fragment: StreamFragment, _ contents: some MovingContents) throws(TransactionRefusal) {
        guard let piece = try streams.add(fragment), let stream = streams[source: fragment.source] else { return }
        do throws(TransactionRefusal) {
            guard stream.fits(contents) else { throw .mixedVersions }
            try contents.apply(piece, of: stream)
        } catch {
            streams.refuse(source: fragment.source, error)
            throw error
        }
    }

    /// Returns whether more is left.
    private func clear(_ contents: some MovingContents) -> Bool {
        let before = streams.stored.leftovers
        guard !before.isEmpty else { return false }
        let (left, next) = contents.clear(before, from: streams.stored.clearedTo)
        streams.noteCleared(left: left, next: next)
        if left != before { tell(contents) }
        return !left.isEmpty
    }

    // MARK: The hand-over

    /// - Parameter copied: the stream that has gone before the freeze, and how many pieces it had.
    func prepare(
        _ move: RangeMove, isSource: Bool, after copied: (stream: RangeStream, pieces: Int)?,
        _ contents: some MovingContents
    ) throws(TransactionRefusal) {
        guard copied.map({ $0.stream.request == move.request }) != false else { throw .malformed }
        guard !isSource else {
            guard streams.outflow == copied?.stream else { throw .abandoned }
            return try ranges.prepareDeparture(move)
        }
        // ◆ So the time of a key's events never falls, and a merged feed keeps them in order.
        guard contents.now > move.frozenAt else { throw .early(microseconds: move.frozenAt - contents.now) }
        if contents.canStream { try ranges.checkIsNews(move) }
        guard let copied else {
            guard !streams.hidden.overlaps(move.request.ranges) else { throw .locked }
            return try ranges.prepareArrival(move, accepts: contents.accepts(_:))
        }
        try streams.checkHasAll(copied.pieces, of: copied.stream)
        try ranges.prepareArrival(move, accepts: contents.accepts(rest:))
    }

    func abort(_ move: RangeMove) { ranges.abort(move) }

    func commit(_ move: RangeMove, sourceTime: UInt64, _ contents: some MovingContents) {
        let (bytes, request, isSource) = (ranges.commit(move), move.request, ranges.isSource(of: move))
        let stream = isSource ? streams.outflow : streams[source: request.source]
        switch (isSource, stream?.request == request ? stream : nil) {
        case (true, nil): contents.remove(request.ranges)
        case (false, nil): contents.insert(bytes, of: request.ranges, sourceTime: sourceTime)
        case (true, _?):
            streams.commitOutflow()
            tell(contents)
            contents.removeRest(of: request.ranges)
        case (false, let stream?):
            streams.commitInflow(source: request.source)
            tell(contents)
            contents.insert(rest: bytes, of: stream, sourceTime: sourceTime)
        }
        contents.announce(
            RangeChange(ranges: request.ranges, source: request.source, target: request.target, hasArrived: !isSource))
        usage.noteMove(of: request.ranges, at: contents.now)
    }
}

// Copies ranges piece by piece while they take writes (PROTOCOL §20). One task uses it.
import TriremeConfiguration

struct StreamCopy {
    struct Terms: Sendable {
        let isLean: Bool
        /// Whether the ranges are frozen for the whole copy, since the service does not note all its changes.
        let freezesFirst: Bool
        let pace: MovePace
        let shards: IdleWatch
        /// Gets the bytes so far, and what the copy waits for.
        let tell: @Sendable (Int, String?) -> Void
    }

    /// Well below the time after which a host abandons the stream, unless the shard cannot order that either.
    private static var retryTimeout: Duration { .seconds(10) }
    private static var confirmBytes: UInt64 { 256 << 10 }

    let stream: RangeStream
    private(set) var pieces: Int = 0
    private(set) var bytes: Int = 0
    private let rounds: TransactionRounds
    private let terms: Terms
    private var cursor: StreamCursor = StreamCursor()
    private var backlog: Int = 0
    private var confirmed: UInt64 = 0
    /// A piece that the target may have in part. Under its number it may get no other ◆.
    private var unconfirmed: StreamPiece?
    private var pace: StreamPace = StreamPace()
    /// At full speed, the source makes the next piece while the target takes the last one.
    private var readsAhead: Bool = false
    /// Without clients, the next piece also leaves at once. The target refuses it if it overtakes the last one, and then gets it again.
    private var sendsAhead: Bool = false
    /// It is never dropped, since the target may have parts of it ◆.
    private var readAhead: (piece: StreamPiece, isTaken: Task<Bool, Never>?)?

    init(_ stream: RangeStream, through rounds: TransactionRounds, _ terms: Terms) {
        (self.stream, self.rounds, self.terms) = (stream, rounds, terms)
    }

    /// Returns a refusal, if there is one.
    func prepareTarget() async throws(TriremeError) -> Transfer.Result? {
        while true {
            switch try await rounds.send(.expect(stream), to: stream.request.target) {
            case .refused(.uncleared) where !Task.isCancelled: continue
            case .refused(let refusal): return .refused(refusal, shard: stream.request.target)
            default: return nil
            }
        }
    }

    /// Copies until the target has all that the source had at the last read. After a freeze that is all there is ◆.
    mutating func catchUp(isFrozen: Bool) async throws(TriremeError) -> Transfer.Result? {
        var (progress, triedSince) = (StreamProgress(rangeBytes: stream.bytes), Tasks.now)
        while true {
            let (begin, before) = (Tasks.now, bytes)
            do {
                if let refusal = try await copyPiece(bytes: isFrozen ? StreamPace.bytesMaximum : pace.pieceBytes) {
                    return refusal
                }
            } catch {
                // A read and a fragment may both be repeated, and an election must not cost the whole copy.
                guard !isFrozen, TransactionRounds.passing.contains(error.code),
                    Tasks.now < triedSince + Self.retryTimeout,
                    (try? await Tasks.sleep(for: .milliseconds(50))) != nil
                else { throw error }
                let silent = unconfirmed == nil ? stream.request.source : stream.request.target
                terms.tell(bytes, "shard \(silent) does not answer: check that it has its quorum")
                continue
            }
            if !isFrozen { confirmChanges() }
            guard backlog > 0 || !cursor.hasSeenAll else { return nil }
            triedSince = Tasks.now
            guard progress.goesOn(at: cursor, backlog: backlog, copiedBytes: bytes, now: Tasks.now) else {
                return .refused(.outrun, shard: stream.request.source)
            }
            guard !Task.isCancelled else { throw .moveIsCancelled }
            let pause = isFrozen ? .zero : pause(afterBytes: bytes - before, took: begin.duration(to: Tasks.now))
            readsAhead = !isFrozen && pause == .zero
            if pause > .zero { try? await Tasks.sleep(for: pause) }
        }
    }

    private mutating func pause(afterBytes count: Int, took time: Duration) -> Duration {
        let isIdle = terms.shards.areIdle()
        sendsAhead = isIdle
        if let rate = terms.pace.bytesPerSecond, backlog == 0 {
            return pace.note(bytes: count, took: time, bytesPerSecond: rate)
        }
        // The last two hold where large values are replaced while they are copied.
        let isBehind = backlog > 0 || cursor.walk == nil || stream.bytes > 0 && bytes > stream.bytes
        return pace.note(took: time, isBehind: isIdle || isBehind)
    }

    private mutating func copyPiece(bytes wanted: Int) async throws(TriremeError) -> Transfer.Result? {
        let (source, target, isRepeated) = (stream.request.source, stream.request.target, unconfirmed != nil)
        let (piece, isTaken): (StreamPiece, Task<Bool, Never>?)
        if let unconfirmed {
            (piece, isTaken) = (unconfirmed, nil)
        } else if let ready = readAhead.take() {
            (piece, isTaken) = ready
        } else {
            (piece, isTaken) = (try await Self.read(stream, from: cursor, bytes: wanted, rounds), nil)
        }
        switch piece {
        case .refused(let refusal): return .refused(refusal, shard: source)
        case .piece(let contents, let next, let unread):
            unconfirmed = piece
            let (stream, rounds, number, following) = (stream, rounds, pieces, pieces + (contents.isEmpty ? 0 : 1))
            async let outcome = Self.send(contents, as: number, of: stream, unless: isTaken, rounds)
            // ◆ The freeze follows a piece that has seen all, and no piece from before it may count as its last read.
            if readsAhead, readAhead == nil, !next.hasSeenAll { await prepare(following, from: next, bytes: wanted) }
            if let refusal = try await outcome.get() { return .refused(refusal, shard: target) }
            (pieces, bytes) = (following, bytes + contents.count)
            // A piece that was read long ago says nothing of the present.
            let isOld = isRepeated || isTaken != nil && next.hasSeenAll
            (cursor, backlog, unconfirmed) = (next, isOld ? max(1, unread) : unread, nil)
            terms.tell(bytes, nil)
            return nil
        }
    }

    private mutating func prepare(_ number: Int, from start: StreamCursor, bytes wanted: Int) async {
        guard let piece = try? await Self.read(stream, from: start, bytes: wanted, rounds) else { return }
        readAhead = (piece, nil)
        guard sendsAhead, case .piece(let contents, _, _) = piece else { return }
        readAhead?.isTaken = Tasks.start { [stream, rounds] in
            if case .success(nil) = await Self.send(contents, as: number, of: stream, unless: nil, rounds) {
                true
            } else {
                false
            }
        }
    }

    /// Returns a refusal, if there is one.
    private static func send(
        _ contents: [UInt8], as number: Int, of stream: RangeStream, unless isTaken: Task<Bool, Never>?,
        _ rounds: TransactionRounds
    ) async -> Result<TransactionRefusal?, TriremeError> {
        if let isTaken,
            await withTaskCancellationHandler(operation: { await isTaken.value }, onCancel: { isTaken.cancel() })
        {
            return .success(nil)
        }
        let steps = StreamFragment.all(of: contents, piece: number, in: stream).map {
            TransactionStep.stream(.fragment($0))
        }
        do { return .success(try await rounds.sendAll(steps, to: stream.request.target)) } catch {
            return .failure(error)
        }
    }

    private static func read(_ stream: RangeStream, from cursor: StreamCursor, bytes: Int, _ rounds: TransactionRounds)
        async throws(TriremeError) -> StreamPiece
    {
        let answer = try await rounds.ask(
            .nextPiece(stream, from: cursor, bytes: bytes), of: stream.request.source, timeout: Transfer.stepTimeout)
        return (try? TransactionCoding.streamPieces.decode(answer)) ?? .refused(.immovable)
    }

    private mutating func confirmChanges() {
        guard cursor.changes >= confirmed + Self.confirmBytes else { return }
        confirmed = cursor.changes
        Tasks.start { [rounds, stream, confirmed] in
            _ = try? await rounds.send(.confirm(stream, changes: confirmed), to: stream.request.source)
        }
    }
}

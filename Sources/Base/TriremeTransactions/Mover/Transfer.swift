// One attempt to move a few ranges: stream if the shards can, freeze, copy the rest, hand over (PROTOCOL §20). Wherever it stops, the shards' hosts clean up.
import TriremeConfiguration

struct Transfer: Sendable {
    enum Result {
        case moved(bytes: Int, frozen: Duration)
        case refused(TransactionRefusal, shard: Int)
        /// The sessions may be too large for a lean stream.
        case needsPlainStream
        /// The stream has missed a change, so the next one has to freeze the ranges before it copies them.
        case differs
    }
    static var stepTimeout: Duration { .seconds(5) }
    static var piecesInFlight: Int { 32 }
    /// Well below the time after which a host abandons the move.
    private static var keepInterval: Duration { .milliseconds(300) }
    private static var lockTimeout: Duration { .seconds(2) }

    private let coordinator: Coordinator
    private let request: RangeMove.Request
    private let terms: StreamCopy.Terms?
    private var rounds: TransactionRounds { coordinator.rounds }

    /// - Parameter terms: without them there is no stream, and all is copied in the freeze.
    init(_ coordinator: Coordinator, _ request: RangeMove.Request, streaming terms: StreamCopy.Terms?) {
        (self.coordinator, self.request, self.terms) = (coordinator, request, terms)
    }

    func run() async throws(TriremeError) -> Result {
        let keepers = [request.source, request.target].map { shard in Tasks.start { await keep(at: shard) } }
        defer { for keeper in keepers { keeper.cancel() } }
        do {
            let result = try await attempt()
            if case .moved = result { return result }
            await abandon()
            return result
        } catch {
            await abandon()
            throw error
        }
    }

    private func keep(at shard: Int) async {
        while (try? await Tasks.sleep(for: Self.keepInterval)) != nil {
            _ = try? await rounds.send(.keep(request.id), to: shard)
        }
    }

    /// In tasks of their own, so that a mover that is cancelled leaves nothing frozen.
    private func abandon() async {
        let tasks = [request.source, request.target].map { shard in
            Tasks.start { _ = try? await rounds.send(.move(.abandon(request.id)), to: shard, timeout: .seconds(1)) }
        }
        for task in tasks { await task.value }
    }

    private func attempt() async throws(TriremeError) -> Result {
        // A target that is down must not cost the ranges a freeze.
        try await rounds.learnRanges(of: request.target, timeout: Self.stepTimeout)
        guard let terms else { return try await freeze(after: nil, waitingAtMost: .zero) }
        let begin = Tasks.now
        let standing = try await rounds.send(terms.isLean ? .beginLean(request) : .begin(request), to: request.source)
        guard case .streaming(let stream) = standing else { return .refused(standing.refusal, shard: request.source) }
        var ahead = StreamCopy(stream, through: rounds, terms)
        var refusal = try await ahead.prepareTarget()
        do { if refusal == nil, !terms.freezesFirst { refusal = try await ahead.catchUp(isFrozen: false) } } catch {
            guard stream.isLean, error.code == .replyDropped else { throw error }
            return .needsPlainStream
        }
        if case .refused(.outrun, _) = refusal, stream.isLean {
            return .needsPlainStream
        }
        if let refusal { return refusal }
        return try await freeze(after: ahead, waitingAtMost: begin.duration(to: Tasks.now) * 2)
    }

    /// - Parameter patience: how long a backup is worth waiting for, since the copy so far would be lost.
    private func freeze(after copied: StreamCopy?, waitingAtMost patience: Duration) async throws(TriremeError)
        -> Result
    {
        let (start, step): (ContinuousClock.Instant, TransactionStep) = (
            Tasks.now, copied.map { .stream(.freeze($0.stream)) } ?? .move(.freeze(request))
        )
        var (ahead, pausedAt) = (copied, start)
        while true {
            let begin = Tasks.now
            switch try await rounds.send(named: step, to: request.source) {
            case .frozen(let move):
                if let refusal = try await ahead?.catchUp(isFrozen: true) { return refusal }
                if terms?.freezesFirst == false, try await CopyCheck(of: request, through: rounds).findsDifference() {
                    return .differs
                }
                if let refusal = try await copy(move) { return refusal }
                return try await handOver(move, after: ahead, frozenAt: begin)
            // The ranges take no new locks meanwhile.
            case .refused(.locked) where begin < pausedAt + Self.lockTimeout && !Task.isCancelled:
                try? await Tasks.sleep(for: .milliseconds(2))
            case .refused(.paused) where begin < start + patience && !Task.isCancelled:
                try? await Tasks.sleep(for: .milliseconds(20))
                pausedAt = Tasks.now
            case let standing: return .refused(standing.refusal, shard: request.source)
            }
            if terms?.freezesFirst == false, let refusal = try await ahead?.catchUp(isFrozen: false) { return refusal }
        }
    }

    /// Returns a refusal, if there is one.
    private func copy(_ move: RangeMove) async throws(TriremeError) -> Result? {
        let lanes = min(move.pieceCount, Self.piecesInFlight)
        return try await withTaskGroup(of: Swift.Result<Result?, TriremeError>.self) { group in
            for lane in 0..<lanes {
                group.addTask { await copy(stride(from: lane, to: move.pieceCount, by: lanes), of: move) }
            }
            for await result in group {
                if case .success(nil) = result { continue }
                group.cancelAll()
                return result
            }
            return .success(nil)
        }.get()
    }

    private func copy(_ pieces: StrideTo<Int>, of move: RangeMove) async -> Swift.Result<Result?, TriremeError> {
        do {
            for index in pieces {
                let bytes = try await rounds.ask(
                    .piece(move, index: index), of: request.source, timeout: Self.stepTimeout)
                guard !bytes.isEmpty else { return .success(.refused(.abandoned, shard: request.source)) }
                if case .refused(let refusal) = try await rounds.send(
                    .piece(move, index: index, bytes: bytes), to: request.target)
                {
                    return .success(.refused(refusal, shard: request.target))
                }
            }
        } catch { return .failure(error) }
        return .success(nil)
    }

    private func handOver(_ move: RangeMove, after ahead: StreamCopy?, frozenAt begin: ContinuousClock.Instant)
        async throws(TriremeError)
        -> Result
    {
        var result = Result.refused(.abandoned, shard: request.source)
        // Each shard may correct its deadline once, and the target's time may have to catch up.
        for _ in 0..<4 {
            let header = coordinator.header(for: [request.source, request.target], commandCount: 2)
            let prepares = (0..<2).map { member in
                ahead.map { TransactionStep.handOverStream(header, member: member, move, $0.stream, pieces: $0.pieces) }
                    ?? .handOver(header, member: member, move)
            }
            guard case .refused(let refusal, let shard) = try await decide(header, prepares) else {
                rounds.router.atlas.learn(move.runs)
                return .moved(bytes: move.bytes + (ahead?.bytes ?? 0), frozen: begin.duration(to: Tasks.now))
            }
            result = .refused(refusal, shard: shard)
            switch refusal {
            case .untimely: continue
            case .early(let microseconds) where microseconds < 500_000:
                try? await Tasks.sleep(for: .microseconds(microseconds + 1))
            default: return result
            }
        }
        return result
    }

    private func decide(_ header: TransactionHeader, _ prepares: [TransactionStep]) async throws(TriremeError)
        -> Coordinator.Decision
    {
        do { return try await coordinator.decide(header, prepares, timeout: Self.stepTimeout) } catch {
            guard error.code == .outcomeUnknown else { throw error }
            throw TriremeError(
                error.code,
                "shard \(request.source) or \(request.target) has not voted in time, and \(request.ranges.brief) stay locked until both answer: check those shards",
                cause: error)
        }
    }
}

extension TransactionStanding {
    /// For an answer that is not the wanted one.
    fileprivate var refusal: TransactionRefusal { if case .refused(let refusal) = self { refusal } else { .malformed } }
}

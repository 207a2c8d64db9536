// One move of the transfers mix. It is less careful than the production mover: it may stop anywhere, and some skip a piece.
import TriremeConfiguration
import TriremeTyped

/// Its closures keep it alive.
final class TransferMover {
    private unowned let network: TransferNetwork
    private let request: RangeMove.Request
    private let learn: ([RangePlaces.Run]) -> Void
    private var stream: RangeStream?
    private var cursor: StreamCursor = StreamCursor()
    private var pieces: Int = 0
    private var attempts: Int = 3

    /// - Parameter learn: gets where ranges are.
    init(_ request: RangeMove.Request, on network: TransferNetwork, learn: @escaping ([RangePlaces.Run]) -> Void) {
        (self.request, self.network, self.learn) = (request, network, learn)
    }

    func begin(streams: Bool) {
        guard streams else { return freeze() }
        network.send(.stream(.begin(request)), to: request.source) { [self] standing in
            guard case .streaming(let begun) = standing else { return giveUp(after: standing) }
            stream = begun
            expect(begun)
        }
    }

    private func expect(_ stream: RangeStream) {
        network.send(.stream(.expect(stream)), to: request.target) { [self] standing in
            switch standing {
            case .done: catchUp(stream, then: freeze)
            case .refused(.uncleared): expect(stream)
            default: giveUp(after: standing)
            }
        }
    }

    private func catchUp(_ stream: RangeStream, then: @escaping () -> Void) {
        let inquiry = ShardInquiry.nextPiece(stream, from: cursor, bytes: network.random.pick([1, 100_000]))
        network.request(request.source) {
            try TransactionCoding.streamPieces.decode($0.read(inquiry))
        } then: { [self] piece in
            guard case .piece(let contents, let next, let backlog) = piece else { return giveUp(after: nil) }
            var steps = StreamFragment.all(of: contents, piece: pieces, in: stream).map {
                TransactionStep.stream(.fragment($0))
            }
            if next.changes > cursor.changes, network.draw(2) == 0 {
                network.send(.stream(.confirm(stream, changes: next.changes)), to: request.source)
            }
            if !steps.isEmpty, network.draw(12) == 0 { steps.removeLast() }
            (cursor, pieces) = (next, pieces + (contents.isEmpty ? 0 : 1))
            sendAll(steps) { [self] in backlog == 0 && next.hasSeenAll ? then() : catchUp(stream, then: then) }
        }
    }

    private func sendAll(_ steps: [TransactionStep], then: @escaping () -> Void) {
        var missing = steps.count
        if missing == 0 { then() }
        for step in steps {
            network.send(step, to: request.target) { _ in
                missing -= 1
                if missing == 0 { then() }
            }
        }
    }

    private func freeze() {
        network.send(stream.map { .stream(.freeze($0)) } ?? .move(.freeze(request)), to: request.source) {
            [self] standing in
            switch standing {
            case .frozen(let move):
                guard let stream else { return copy(move) }
                let before = pieces
                catchUp(stream) { [self] in
                    network.counts.lateChanges += pieces - before
                    copy(move)
                }
            case .refused(.locked) where attempts > 0:
                attempts -= 1
                freeze()
            default: giveUp(after: standing)
            }
        }
    }

    private func copy(_ move: RangeMove) {
        var missing = move.pieceCount - (move.pieceCount > 0 && network.draw(6) == 0 ? 1 : 0)
        if missing == 0 { handOver(move) }
        for index in 0..<move.pieceCount {
            network.request(request.source) {
                try $0.read(.piece(move, index: index))
            } then: { [self] bytes in
                guard !bytes.isEmpty else { return }
                network.send(.move(.piece(move, index: index, bytes: bytes)), to: request.target) { [self] _ in
                    missing -= 1
                    if missing == 0 { handOver(move) }
                }
            }
        }
    }

    private func handOver(_ move: RangeMove) {
        let header = network.header(for: [request.source, request.target], commands: 2)
        let prepares = (0..<2).map { member in
            stream.map { TransactionStep.handOverStream(header, member: member, move, $0, pieces: pieces) }
                ?? .handOver(header, member: member, move)
        }
        network.decide(header, prepares: prepares) { [self] verdict in
            guard case .commit = verdict else {
                network.counts.refusedMoves += 1
                if case .abort(.early(let microseconds), let shard) = verdict {
                    try network.shards[shard].pass(microseconds: microseconds + 1)
                }
                return network.draw(3) > 0 ? handOver(move) : giveUp(after: nil)
            }
            network.counts.moves += 1
            network.counts.streams += stream == nil ? 0 : 1
            learn(move.runs)
        }
    }

    private func giveUp(after standing: TransactionStanding?) {
        if case .refused(.moved(let runs)) = standing { learn(runs) }
        for shard in [request.source, request.target] { network.send(.move(.abandon(request.id)), to: shard) }
    }
}

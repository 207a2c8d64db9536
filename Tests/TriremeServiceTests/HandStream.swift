// A mover for two hand-driven shards.
import Trireme
import TriremeKeyValue

final class HandStream: HandShards {
    /// The source and the target.
    let shards: [HandShard]
    let stream: RangeStream
    private(set) var cursor = StreamCursor()
    private(set) var pieces = 0
    private(set) var bytes = 0
    private(set) var sent: [StreamFragment] = []
    private let numbers: [Int]

    init(_ keys: [String], in all: [HandShard], from source: Int = 0, to target: Int = 1, isPlain: Bool = false) throws
    {
        (shards, numbers) = ([all[source], all[target]], [source, target])
        let request = RangeMove.Request(
            id: .random(), source: source, target: target, ranges: KeyRanges(keys.map(KeyRange.of)))
        guard
            case .streaming(let stream) = try all[source].insist(
                .stream(isPlain || all[source].version < 7 ? .begin(request) : .beginLean(request)))
        else {
            throw TransactionRefusal.malformed
        }
        self.stream = stream
        while try shards[1].send(.stream(.expect(stream))) == .refused(.uncleared) {}
        try shards[1].insist(.stream(.expect(stream)))
    }

    /// Returns whether the target has everything.
    @discardableResult func copyPiece(bytes wanted: Int = 50_000) throws -> Bool {
        let answer = shards[0].read(TransactionCoding.Encoder().encode(.nextPiece(stream, from: cursor, bytes: wanted)))
        switch try TransactionCoding.streamPieces.decode(answer) {
        case .refused(let refusal): throw refusal
        case .piece(let contents, let next, let backlog):
            for fragment in StreamFragment.all(of: contents, piece: pieces, in: stream).reversed() {
                try shards[1].insist(.stream(.fragment(fragment)))
                sent.append(fragment)
            }
            (cursor, pieces, bytes) = (next, pieces + (contents.isEmpty ? 0 : 1), bytes + contents.count)
            return backlog == 0 && next.hasSeenAll
        }
    }
    func catchUp() throws { while try !copyPiece() {} }

    func abandon() throws { for shard in shards { try shard.send(.move(.abandon(stream.request.id))) } }

    /// Freezes, copies what is left, and hands over.
    func finish(frozen: () throws -> Void = {}, voted: () throws -> Void = {}) throws {
        guard case .frozen(let move) = try shards[0].insist(.stream(.freeze(stream))) else {
            throw TransactionRefusal.malformed
        }
        try catchUp()
        for index in 0..<move.pieceCount {
            let bytes = shards[0].read(TransactionCoding.Encoder().encode(.piece(move, index: index)))
            try shards[1].insist(.move(.piece(move, index: index, bytes: bytes)))
        }
        shards[1].now = max(shards[1].now, shards[0].now + 1)
        try frozen()
        let header = TransactionHeader(
            id: .random(), members: zip(numbers, shards).map { .init(shard: $0, deadline: $1.now * 1_000 + 5_000_000) },
            commandCount: 2)
        let count = try decide(
            header, (0..<2).map { .handOverStream(header, member: $0, move, stream, pieces: pieces) }, between: voted)
        if case .abort(let refusal, _) = count.verdict { throw refusal }
    }
}

extension HandShard {
    @discardableResult func insist(_ step: TransactionStep) throws -> TransactionStanding {
        let standing = try send(step)
        if case .refused(let refusal) = standing { throw refusal }
        return standing
    }

    /// Returns how many steps it took.
    @discardableResult func clear() throws -> Int {
        try (1...).first { _ in try send(.stream(.clear)) != .waiting } ?? 0
    }

    var sizes: ShardSizes {
        get throws { try TransactionCoding.sizes.decode(read(TransactionCoding.Encoder().encode(.sizes))) }
    }
}

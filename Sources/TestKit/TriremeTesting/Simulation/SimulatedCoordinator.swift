// Sends the steps of transactions and moves to simulated shards, one at a time (PROTOCOL §19 and §20).
import Trireme

/// Each shard has a virtual time of its own, which catches up with the others' before the shard is used.
final class SimulatedCoordinator {
    /// A fault may outlast a deadline, and a target's time may lag.
    private static var attemptsMaximum: Int { 8 }

    private let runs: [Run]
    private let encoder: TransactionCoding.Encoder
    /// A session for each shard, so that no step is executed twice.
    private var sessions: [Int: SimulatedSession<Never>] = [:]
    private var lastID: UInt128 = 0

    init(_ runs: [Run], _ encoder: TransactionCoding.Encoder) { (self.runs, self.encoder) = (runs, encoder) }

    private var now: UInt64 { runs.map(\.log.wallClock).max() ?? 0 }
    func synchronize(_ shard: Int) throws {
        let lag = now - runs[shard].log.wallClock
        if lag > 0 { try runs[shard].advance(microseconds: lag, isNoted: false) }
    }

    private func nextID() -> TransactionHeader.ID {
        lastID += 1
        return TransactionHeader.ID(lastID)
    }

    private func send(_ step: TransactionStep, to shard: Int) throws -> TransactionStanding {
        try synchronize(shard)
        let session = try sessions[shard] ?? runs[shard].openSession(idle: nil)
        sessions[shard] = session
        return try session.send(bytes: encoder.encode(step), deadline: nil, decode: TransactionCoding.standings.decode)
            .reply()
    }

    func decide(
        among shards: [Int], commandCount: Int, whileLocked: () throws -> Void = {},
        prepare: (TransactionHeader, _ member: Int) -> TransactionStep
    ) throws -> VoteCount.Verdict? {
        for attempt in 1... {
            let deadline = now + TransactionHeader.lifeMicroseconds
            let header = TransactionHeader(
                id: nextID(), members: shards.map { .init(shard: $0, deadline: deadline) }, commandCount: commandCount)
            var count = VoteCount(header)
            for (member, shard) in shards.enumerated() {
                count.note(try send(prepare(header, member), to: shard), from: member)
            }
            if case .commit = count.verdict, shards.count > 1 { try whileLocked() }
            for (member, step) in count.lastSteps { count.note(try send(step, to: shards[member]), from: member) }
            switch count.verdict {
            case .abort(.untimely, _) where attempt < Self.attemptsMaximum: continue
            case .abort(.early(let microseconds), let shard) where attempt < Self.attemptsMaximum:
                try runs[shard].advance(microseconds: microseconds + 1, isNoted: false)
            default: return count.verdict
            }
        }
        return nil
    }

    /// - Parameter whileCopying: called once a stream has copied everything, and before its freeze.
    func move(_ ranges: KeyRanges, from source: Int, to target: Int, whileCopying: () throws -> Void) throws {
        var verdict: VoteCount.Verdict? = .abort(.abandoned, shard: source)
        // A member that restores a snapshot loses the journal of a stream.
        for _ in 0..<Self.attemptsMaximum * 4 {
            guard case .abort(.abandoned, _) = verdict else { break }
            let request = RangeMove.Request(id: nextID(), source: source, target: target, ranges: ranges)
            do { verdict = try transfer(request, whileCopying) } catch let refused as Refused {
                verdict = .abort(refused.reason, shard: refused.shard)
            }
            for shard in [source, target] {
                if case .abort = verdict { _ = try send(.move(.abandon(request.id)), to: shard) }
                while try streams(shard), try send(.stream(.clear), to: shard) == .waiting {}
            }
        }
        if case .commit = verdict { return }
        guard case .abort(.tooLarge, _) = verdict, case let all = Array(ranges.all), all.count > 1 else {
            throw Self.error(verdict, of: "the move")
        }
        try move(KeyRanges(all[..<(all.count / 2)]), from: source, to: target, whileCopying: whileCopying)
        try move(KeyRanges(all[(all.count / 2)...]), from: source, to: target, whileCopying: whileCopying)
    }

    private struct Refused: Error {
        let reason: TransactionRefusal
        let shard: Int
    }
    @discardableResult private func insist(on step: TransactionStep, at shard: Int) throws -> TransactionStanding {
        let standing = try send(step, to: shard)
        if case .refused(let reason) = standing { throw Refused(reason: reason, shard: shard) }
        return standing
    }
    private func ask(_ inquiry: ShardInquiry, of shard: Int) throws -> [UInt8] {
        try runs[shard].answer(encoder.encode(inquiry), .linearizable, at: nil)
    }
    private func streams(_ shard: Int) throws -> Bool {
        try TransactionCoding.streamReports.decode(ask(.streams, of: shard)).canStream
    }

    private func transfer(_ request: RangeMove.Request, _ whileCopying: () throws -> Void) throws -> VoteCount.Verdict?
    {
        let (source, target) = (request.source, request.target)
        var (stream, cursor, pieces) = (RangeStream?.none, StreamCursor(), 0)
        func catchUp() throws {
            while let stream {
                switch try TransactionCoding.streamPieces.decode(
                    ask(.nextPiece(stream, from: cursor, bytes: 16 << 10), of: source))
                {
                case .refused(let reason): throw Refused(reason: reason, shard: source)
                case .piece(let contents, let next, let backlog):
                    for fragment in StreamFragment.all(of: contents, piece: pieces, in: stream) {
                        try insist(on: .stream(.fragment(fragment)), at: target)
                    }
                    (cursor, pieces) = (next, pieces + (contents.isEmpty ? 0 : 1))
                    if backlog == 0, cursor.hasSeenAll { return }
                }
            }
        }
        if try streams(source), try streams(target),
            case .streaming(let begun) = try insist(on: .stream(.begin(request)), at: source)
        {
            stream = begun
            try insist(on: .stream(.expect(begun)), at: target)
            try catchUp()
            try whileCopying()
        }
        guard
            case .frozen(let move) = try insist(
                on: stream.map { .stream(.freeze($0)) } ?? .move(.freeze(request)), at: source)
        else {
            return nil
        }
        try catchUp()
        for index in 0..<move.pieceCount {
            try insist(
                on: .move(.piece(move, index: index, bytes: ask(.piece(move, index: index), of: source))), at: target)
        }
        return try decide(among: [source, target], commandCount: 2) { header, member in
            stream.map { .handOverStream(header, member: member, move, $0, pieces: pieces) }
                ?? .handOver(header, member: member, move)
        }
    }

    static func error(_ verdict: VoteCount.Verdict?, of subject: String) -> TriremeError {
        guard case .abort(let refusal, let shard) = verdict else {
            return TriremeError(.outcomeUnknown, "the shards have not decided \(subject)")
        }
        return refusal.explanation(of: subject, at: shard).error
    }
}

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

    func move(_ ranges: KeyRanges, from source: Int, to target: Int) throws {
        let request = RangeMove.Request(id: nextID(), source: source, target: target, ranges: ranges)
        let verdict = try transfer(request)
        if case .commit = verdict { return }
        for shard in [source, target] { _ = try send(.move(.abandon(request.id)), to: shard) }
        guard case .abort(.tooLarge, _) = verdict, case let all = Array(ranges.all), all.count > 1 else {
            throw Self.error(verdict, of: "the move")
        }
        try move(KeyRanges(all[..<(all.count / 2)]), from: source, to: target)
        try move(KeyRanges(all[(all.count / 2)...]), from: source, to: target)
    }

    private func transfer(_ request: RangeMove.Request) throws -> VoteCount.Verdict? {
        let standing = try send(.move(.freeze(request)), to: request.source)
        if case .refused(let refusal) = standing { return .abort(refusal, shard: request.source) }
        guard case .frozen(let move) = standing else { return nil }
        for index in 0..<move.pieceCount {
            let piece = try runs[request.source].answer(
                encoder.encode(ShardInquiry.piece(move, index: index)), .linearizable, at: nil)
            if case .refused(let refusal) = try send(
                .move(.piece(move, index: index, bytes: piece)), to: request.target)
            {
                return .abort(refusal, shard: request.target)
            }
        }
        return try decide(among: [request.source, request.target], commandCount: 2) { .handOver($0, member: $1, move) }
    }

    static func error(_ verdict: VoteCount.Verdict?, of subject: String) -> TriremeError {
        guard case .abort(let refusal, let shard) = verdict else {
            return TriremeError(.outcomeUnknown, "the shards have not decided \(subject)")
        }
        return refusal.explanation(of: subject, at: shard).error
    }
}

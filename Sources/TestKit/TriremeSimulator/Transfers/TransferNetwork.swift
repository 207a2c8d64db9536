// The way to the shards of the transfers mix. Requests and answers are late or lost, so coordinators and movers die anywhere.
import TriremeCore
import TriremeRequests
import TriremeTyped

final class TransferNetwork {
    let shards: [any TransferShard]
    var random: CoreRandom
    var counts: TransferCounts = TransferCounts()
    var hasFaults: Bool = true
    /// What is sent to this shard waits.
    var isolated: Int?
    /// Messages in a turn. Where they are few, operations meet each other and the faults. Where they are many, long ones get to their end.
    let speed: Int
    private let lossInterval: Int
    private let trace: Trace
    private var ids: UInt128 = 0
    private var pending: [(shard: Int?, action: () throws -> Void)] = []
    private var local: [() throws -> Void] = []

    init(_ shards: [any TransferShard], seed: UInt64, trace: Trace) {
        (self.shards, self.trace, random) = (shards, trace, CoreRandom(seed: seed))
        (lossInterval, speed) = (random.pick([12, 40, 200]), random.pick([1, 3, 6]))
    }

    func draw(_ count: Int) -> Int { random.between(0, count - 1) }
    private var isLost: Bool { hasFaults && draw(lossInterval) == 0 }

    func newID() -> TransactionHeader.ID {
        ids += 1
        return .init(ids)
    }
    func header(for members: [Int], commands: Int) -> TransactionHeader {
        let members = members.map {
            TransactionHeader.Member(shard: $0, deadline: shards[$0].now + TransactionHeader.lifeMicroseconds)
        }
        return TransactionHeader(id: newID().counted, members: members, commandCount: commands)
    }

    var pendingCount: Int { pending.count }

    /// - Parameter isLocal: the host's own replica answers it, within this turn.
    func request<Answer>(
        _ shard: Int, isLocal: Bool = false, _ body: @escaping (any TransferShard) throws -> Answer,
        then: @escaping (Answer) throws -> Void
    ) {
        guard !isLocal || shard == isolated else {
            return local.append { [unowned self] in try then(body(shards[shard])) }
        }
        guard !isLost else { return }
        let action = { [unowned self] in
            let answer = try body(shards[shard])
            if !isLost { pending.append((nil, { try then(answer) })) }
        }
        pending.append((shard, action))
    }

    func send(_ step: TransactionStep, to shard: Int, then: @escaping (TransactionStanding) throws -> Void = { _ in }) {
        let body = { [unowned self] (target: any TransferShard) in
            let standing = try target.execute(step)
            if standing == .waiting, step.waitsInTurn { counts.waits += 1 }
            trace.note(
                target.now * 1_000, nil, "shard \(shard): \("\(step)".prefix(300)) → \("\(standing)".prefix(100))")
            return standing
        }
        request(shard, body, then: then)
        // The steps of a move may come twice.
        switch step {
        case .move, .stream: if hasFaults, draw(8) == 0 { request(shard, body) { _ in } }
        default: break
        }
    }

    /// Both rounds, for the actors that misbehave. Without prepares it is a finisher.
    func decide(
        _ header: TransactionHeader, prepares: [TransactionStep]?, then: @escaping (VoteCount.Verdict) throws -> Void
    ) {
        var (count, isDecided) = (VoteCount(header), false)
        for (member, shard) in header.members.map(\.shard).enumerated() {
            let note: (TransactionStanding) throws -> Void = { [unowned self] standing in
                count.note(standing, from: member)
                guard let verdict = count.verdict, !exchange(&isDecided, with: true) else { return }
                for (member, step) in count.lastSteps { send(step, to: header.members[member].shard) }
                try then(verdict)
            }
            let question = count.question(for: member)
            send(prepares?[member] ?? question, to: shard, then: note)
            // A coordinator asks after a timeout.
            if prepares != nil, draw(6) == 0 {
                pending.append((nil, { [unowned self] in send(question, to: shard, then: note) }))
            }
        }
    }

    /// Returns whether there were any.
    func answerLocalReads() throws -> Bool {
        let reads = exchange(&local, with: [])
        for read in reads { try read() }
        return !reads.isEmpty
    }

    /// The oldest message mostly stays behind.
    func deliverOne() throws {
        let open = pending.indices.filter { pending[$0].shard == nil || pending[$0].shard != isolated }
        guard !open.isEmpty else { return }
        try pending.remove(at: open[max(draw(open.count), draw(open.count))]).action()
    }
    /// Drops what was not delivered, since that refers to the hosts.
    func end() { (pending, local) = ([], []) }
}

// Random clients at replicas that execute in different ways, against a model that takes one command at a time.
import Testing
import Trireme
import TriremeCore
import TriremeRuntime

/// PROTOCOL §16 without batches, threads or pieces.
private struct EnvelopeModel {
    struct Request {
        var command: [UInt8]
        var envelope = Envelope()
    }
    private struct Session {
        var idle: UInt64
        var activeAt: UInt64
        var floor: UInt64 = 0
        /// What a retry may get.
        var retries: [UInt64: [Heard]] = [:]
    }
    private(set) var events: [Scribe.Event] = []
    private var sessions: [UInt64: Session] = [:]
    private var openings: UInt64 = 0
    private var freePlaces: [UInt64] = []
    private var limits = SessionLimits.ample
    private var counts: [UInt8: UInt8] = [:]
    private var timers: [UInt8: UInt64] = [:]
    private var next = OrderPosition(slot: 0, index: 0)

    /// Returns the outcomes that each request may have.
    mutating func execute(_ batch: [Request], at moment: Moment) -> [[Heard]] {
        let time = moment.timestamp
        if next.slot != moment.slot { next = OrderPosition(slot: moment.slot, index: 0) }
        let moment = Moment(timestamp: time, slot: moment.slot, index: next.index)
        for (due, key) in timers.map({ ($1, $0) }).sorted(by: <) where due <= time {
            timers[key] = nil
            events.append(.timer(key: key, moment))
        }
        for (due, id) in sessions.map({ ($1.activeAt + $1.idle, $0) }).sorted(by: <) where due <= time {
            end(id)
            events.append(.ended(id, .expired, moment))
        }
        var closed: [UInt64] = []
        defer { events += closed.map { .ended($0, .closed, moment) } }
        return batch.map { request in
            defer { next.index += 1 }
            return execute(request, time: time, closed: &closed)
        }
    }
    private mutating func end(_ id: UInt64) {
        sessions[id] = nil
        freePlaces = sessions.isEmpty ? [] : freePlaces + [id % (1 << 20)]
    }
    private mutating func execute(_ request: Request, time: UInt64, closed: inout [UInt64]) -> [Heard] {
        let (envelope, id) = (request.envelope, request.envelope.session)
        let control = envelope.isControl ? request.command.withUnsafeBytes(SessionControl.init) : nil
        if case .open(let idle, let wanted) = control {
            guard sessions.count < wanted.sessions else { return [.ruledOut(.tooManySessions)] }
            (openings, limits) = (openings + 1, wanted)
            let id = openings << 20 | (freePlaces.popLast() ?? UInt64(sessions.count))
            sessions[id] = Session(idle: idle, activeAt: time)
            return [.reply(withUnsafeBytes(of: id) { Array($0) }, next)]
        }
        if id != 0 {
            guard var session = sessions[id] else { return [.ruledOut(.sessionEnded)] }
            (session.activeAt, session.floor) = (time, max(session.floor, envelope.oldestUnanswered))
            sessions[id] = session
            if control == .close {
                end(id)
                closed.append(id)
            }
            if control != nil { return [.reply(withUnsafeBytes(of: id) { Array($0) }, next)] }
            if envelope.number < session.floor { return [.ruledOut(.numberRetired)] }
            if let known = session.retries[envelope.number] { return known }
        }
        guard envelope.deadline == 0 || time <= envelope.deadline else {
            sessions[id]?.retries[envelope.number] = [.ruledOut(.expired)]
            return [.ruledOut(.expired)]
        }
        let (key, length, timer) = (request.command[0], Int(request.command[1]), request.command[2])
        events.append(.command(key: key, sum: Scribe.sum(request.command), next, session: id == 0 ? nil : id))
        counts[key, default: 0] &+= 1
        if timer > 0 { timers[key] = time + UInt64(timer) }
        let reply = Heard.reply(Array(repeating: counts[key]!, count: length), next)
        // Under a small limit for all replies, the snapshots show that every replica drops the same ones.
        sessions[id]?.retries[envelope.number] =
            length > limits.replyBytes ? [.dropped] : limits.keptBytes < 1 << 20 ? [reply, .dropped] : [reply]
        return [reply]
    }

    func events(of partition: Int, among count: Int) -> [Scribe.Event] {
        events.filter {
            switch $0 {
            case .command(let key, _, _, _), .timer(let key, _): Int(key) % count == partition
            case .ended: true
            }
        }
    }
}

private final class EnvelopeWalk {
    let cluster = HandCluster([(0, 0), (0, 1), (1, 1), (3, 0), (3, 2), (3, 3)])
    private(set) var model = EnvelopeModel()
    private var random: CoreRandom
    private let isTight: Bool
    /// For each replica, what its client has submitted and is not ordered, and what it is still to hear.
    private var waiting = [[EnvelopeModel.Request]](repeating: [], count: 6)
    private(set) var expected = [[[Heard]]](repeating: [], count: 6)
    /// The sessions that clients use. Some have ended.
    private var sessions: [(id: UInt64, oldest: UInt64, next: UInt64)] = []
    private var known: Set<UInt64> = []
    private(set) var heard: [Heard] = []

    init(seed: UInt64) { (random, isTight) = (CoreRandom(seed: seed), seed % 2 == 0) }
    func pick(_ bound: Int) -> Int { Int(random.below(UInt64(bound))) }

    private func submit(at lane: Int) {
        var (envelope, count) = (Envelope?.none, 1 + pick(4))
        let place = pick(sessions.count)
        var control: SessionControl?
        switch sessions.isEmpty ? pick(8) : pick(40) {
        case 0...2:
            let limits = SessionLimits(
                sessions: 3 + pick(4), replyBytes: 8 + pick(30), keptBytes: isTight ? 300 + pick(400) : 1 << 20)
            (control, envelope) = (.open(idleMicroseconds: 30 + random.below(300), limits), Envelope(isControl: true))
        case 3...5: break
        case 6...7: envelope = Envelope()
        case 8...10:
            control = pick(3) == 0 ? .close : .keepAlive
            envelope = Envelope(
                sessions[place].id, sessions[place].oldest, oldest: sessions[place].oldest, isControl: true)
        default:
            var session = sessions[place]
            if pick(4) == 0 { session.oldest += random.below(session.next - session.oldest + 1) }
            // A retry, perhaps of a retired number; or the next number, perhaps after a gap.
            let number =
                pick(2) == 0
                ? session.next - random.below(min(session.next, 8) + 1) : session.next + random.below(6) / 4 * 2
            session.next = max(session.next, number + UInt64(count))
            sessions[place] = session
            envelope = Envelope(session.id, number, oldest: min(number, session.oldest))
        }
        if control == nil, pick(4) == 0 { envelope?.deadline = cluster.time - 5 + random.below(40) }
        let bytes = pick(30) == 0 ? 3_900 + pick(5_000) : [8, 8, 8, 8, 32, 3, 7, 301][pick(8)]
        if bytes > 1_000 { count = 1 }
        let commands =
            control.map { [$0.bytes] }
            ?? (0..<count).map { _ in
                let key = pick(10) == 0 ? 128 + pick(3) : pick(9)
                return Scribe.command(
                    UInt8(key), reply: UInt8(pick(6) * pick(8)), timer: UInt8(pick(4) == 0 ? pick(60) : 0), bytes: bytes
                )
            }
        let client = cluster[lane].client
        let taken = pick(2) == 0 ? client.offer(all: commands, envelope) : nil
        for command in commands.prefix(taken ?? count) {
            guard taken != nil || client.offer(command, envelope) == nil else { return }
            waiting[lane].append(.init(command: command, envelope: envelope ?? Envelope()))
            if envelope?.session != 0 { envelope?.number += 1 }
        }
    }

    /// Decides one slot.
    func step(submits: Bool = true) throws {
        for _ in 0..<(submits ? pick(4) : 0) {
            let lane = pick(6)
            for _ in 0...pick(3) { submit(at: lane) }
        }
        cluster.time += pick(60) == 0 ? 200 : random.below(8)
        var batches = cluster.replicas.filter { _ in !submits || pick(2) == 0 }.compactMap { $0.seal() }
        if batches.isEmpty { batches = [HandBatch([], count: 0, form: .plain)] }
        cluster.order(batches)
        for batch in batches {
            let (lane, count) = (batch.descriptor.lane.index % 6, Int(batch.descriptor.count))
            expected[lane] += model.execute(Array(waiting[lane].prefix(count)), at: cluster.moment)
            waiting[lane].removeFirst(count)
        }
        for replica in cluster.replicas {
            for _ in 0..<pick(4) { replica.step(pick(3)) }
            try listen(to: replica)
        }
    }
    private func listen(to replica: HandReplica) throws {
        replica.gateway.turnEnded()
        for outcome in replica.client.outcomes() {
            let allowed = expected[replica.lane].removeFirst()
            try #require(allowed.contains(outcome), "replica \(replica.lane), slot \(cluster.slot)")
            heard.append(outcome)
            guard let id = outcome.session, id >> 20 < 1_000, id > 0, known.insert(id).inserted else { continue }
            sessions = sessions.suffix(4) + [(id, 0, 0)]
        }
    }
    func finish() throws {
        while waiting.contains(where: { !$0.isEmpty }) { try step(submits: false) }
        cluster.settle()
        for replica in cluster.replicas { try listen(to: replica) }
    }

    /// All take a snapshot while the order goes on. Then one goes back to that of a replica like it, and executes the later batches again.
    func snapshotAndRestore() throws {
        let start = cluster.log.count
        for replica in cluster.replicas {
            if pick(4) == 0 {
                try replica.host.beginSnapshot()
                replica.host.endSnapshot()
            }
            try replica.host.beginSnapshot()
        }
        for _ in 0..<pick(4) { try step() }
        let all = try cluster.replicas.map { try $0.finishSnapshot() }
        try #require(all[0] == all[1] && all[0] == all[2] && all[3] == all[4] && all[3] == all[5])
        try #require(HandReplica.section(of: all[0]) == HandReplica.section(of: all[3]))
        let replica = cluster[pick(6)]
        if pick(2) == 0 { replica.restart() }
        try replica.restore(all[replica.lane / 3 * 3], pieceBytes: [5, 101, 100_000][pick(3)])
        for (batch, slot, time) in cluster.log[start...] {
            replica.execute(batch, slot: slot, time: time, isOwn: false)
        }
    }
}

@Suite struct EnvelopeModelTests {
    @Test(arguments: 1...8 as ClosedRange<UInt64>) func everyReplicaDoesWhatTheModelDoes(seed: UInt64) throws {
        let walk = EnvelopeWalk(seed: seed)
        for _ in 0..<250 { try walk.pick(15) == 0 ? walk.snapshotAndRestore() : walk.step() }
        try walk.finish()
        #expect(walk.expected.allSatisfy { $0.isEmpty })
        for replica in walk.cluster.replicas {
            for (partition, notes) in replica.notes.enumerated() {
                let events = walk.model.events(of: partition, among: replica.notes.count)
                let difference = zip(notes.events, events).first { $0 != $1 }
                #expect(difference == nil && notes.events.count - events.count == 0, "replica \(replica.lane)")
            }
        }
        // The walk has met what it is about.
        let faults: [ReplyFault] = [.expired, .sessionEnded, .numberRetired]
        #expect((faults.map(Heard.ruledOut) + [.dropped]).filter { !walk.heard.contains($0) } == [])
    }
}

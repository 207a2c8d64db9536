// Links of limited rates, and the transport's own pacing over them.
import TriremeCore
import TriremeTransport

/// The link into each machine, with its queue at the switch.
struct LinkRates {
    private static let queueBytes: UInt64 = 1 << 20
    /// By machine; 0: no limit.
    private let bytesPerSecond: [UInt64]
    private var freeAt: [UInt64]

    init(_ bytesPerSecond: [UInt64]) {
        self.bytesPerSecond = bytesPerSecond
        freeAt = bytesPerSecond.map { _ in 0 }
    }

    /// How long a datagram takes through the link; `nil` where the queue is full.
    mutating func pass(bytes: Int, to machine: Int, now: UInt64) -> UInt64? {
        let (rate, begin) = (bytesPerSecond[machine], max(freeAt[machine], now))
        guard rate > 0 else { return 0 }
        guard begin - now < Self.queueBytes * 1_000_000_000 / rate else { return nil }
        freeAt[machine] = begin + UInt64(bytes) * 1_000_000_000 / rate
        return freeAt[machine] - now
    }
}

/// Holds one process's batches back and advises the others, as ``UDPNetwork`` does. It goes by the world's clock.
final class PacedLink {
    struct Frame {
        var batch: BatchDescriptor
        var payload: UnsafeRawPointer
        var receiver: ReplicaID?
        var token: UInt32
    }

    private(set) var advised: AdvisedPacing
    private var waiting: ArraySlice<Frame> = []
    /// What each member has advised last.
    private var rates: [UInt64] = Array(repeating: 0, count: Limits.members)

    init(now: UInt64) { advised = AdvisedPacing(ramps: true, now: now) }

    func dueAt(now: UInt64) -> UInt64 { advised.deadline(now: now) }
    /// The members whose advice is the rate in force.
    var brakes: MemberSet { MemberSet(rates.indices.filter { rates[$0] > 0 && rates[$0] == advised.pacer.advice }) }

    func heed(_ members: MemberSet, now: UInt64) { advised.pacer.heed(members, now: now) }

    func send(_ frame: Frame, from endpoint: Endpoint) {
        waiting.append(frame)
        pump(endpoint)
    }

    /// Before each turn.
    func tick(_ endpoint: Endpoint) {
        let now = endpoint.wire.queue.now
        let advice = advised.tick(now: now)
        pump(endpoint)
        guard let advice else { return }
        withUnsafeTemporaryAllocation(byteCount: RateAdvice.bytes, alignment: 8) { body in
            advice.write(to: body.baseAddress!)
            endpoint.wire.send(.rateAdvice, UnsafeRawBufferPointer(body), from: endpoint, to: nil)
        }
    }

    /// Returns whether an arrival is for the engine.
    func passes(_ arrival: Arrival?, at endpoint: Endpoint) -> Bool {
        guard case .control(.rateAdvice, let from, let body) = arrival else { return true }
        guard endpoint.others.contains(from), let advice = RateAdvice(reading: body.bytes) else { return false }
        rates[from.index] = advice.rates[endpoint.replica.index]
        advised.pacer.advised(rates[from.index], by: from, now: endpoint.wire.queue.now)
        return false
    }

    func noteBatch(_ datagram: Datagram, sentAt: UInt64, now: UInt64) {
        advised.advisor.arrived(
            from: datagram.from, bytes: Limits.headerBytes + datagram.length, sentAt: sentAt, arrivedAt: now, now: now)
    }

    private func pump(_ endpoint: Endpoint) {
        let now = endpoint.wire.queue.now
        while advised.pacer.mayLeave(now: now), let frame = waiting.popFirst() {
            endpoint.wire.send(frame.batch, frame.payload, from: endpoint, to: frame.receiver, token: frame.token)
            advised.pacer.left(
                bytes: Limits.headerBytes + Int(frame.batch.payloadBytes),
                to: frame.receiver.map { 1 << UInt16($0.rawValue) } ?? .max, now: now)
        }
    }
}

extension Scenario {
    /// One run in six has links of unequal rates until everything is healed, and a load that fills the slow ones.
    mutating func drawLinkRates() {
        var random = CoreRandom(seed: TriremeSimulator.mixed(0x7261_7465, seed))
        guard random.below(6) == 0 else { return }
        linkRates = (0..<numbers).map { _ in random.pick([0, 0, 100_000_000, 12_000_000, 4_000_000]) }
        (workload.commandBytes, workload.burst, workload.intervalNanoseconds) = (1_000, 8, 1_000_000)
    }
}

extension World {
    /// After each turn of a replica that paces. `epoch` is the one in which that turn began.
    func checkPace(of node: Node, _ link: PacedLink, epoch: UInt32) {
        guard link.advised.pacer.advice > 0 else { return }
        situations.pacedTurns += 1
        referee.demand(
            !link.brakes.intersection(epochs[epoch].shape.acceptors).isEmpty,
            "replica \(node.replica) slows its lane down for \(link.brakes), which no quorum needs")
    }
}

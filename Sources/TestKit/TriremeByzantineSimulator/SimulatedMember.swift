// One process: the real core, over a disk that may lose what is not durable, and a service that sums up its commands.
import TriremeByzantineCore
import TriremeCore

/// Its state is a hash of all that it has executed.
struct SimulatedService {
    var sum: UInt64 = 0

    mutating func execute(_ block: HeldBlock) {
        sum = SimulatedKeys.mix(sum ^ block.block.time) &+ block.block.slot
        for batch in block.batches { sum = SimulatedKeys.mix(sum ^ Self.number(in: batch.signed.payload)) &+ 1 }
    }
    /// Every byte depends on the sum, so any false piece shows.
    func snapshot(bytes: Int) -> [UInt8] {
        Self.payload(sum) + (8..<bytes).map { UInt8(truncatingIfNeeded: SimulatedKeys.mix(sum &+ UInt64($0))) }
    }

    static func payload(_ number: UInt64) -> [UInt8] { withUnsafeBytes(of: number, Array.init) }
    static func number(in payload: [UInt8]) -> UInt64 {
        payload.count < 8 ? 0 : payload.withUnsafeBytes { $0.loadUnaligned(as: UInt64.self) }
    }
}

struct SimulatedLog {
    private(set) var records: [Record] = []
    private(set) var state: VotingState?
    var snapshot: Snapshot?
    private var pending: [LogWork] = []
    private var rewriteStart: Int = 0
    /// Of the present incarnation.
    private(set) var durableSteps: UInt64 = 0
    var steps: UInt64 { durableSteps + UInt64(pending.count) }

    mutating func add(_ work: [LogWork]) { pending += work }

    mutating func complete(steps: UInt64) {
        guard steps > durableSteps else { return }
        for work in pending.prefix(Int(steps - durableSteps)) {
            switch work {
            case .append(let record):
                records.append(record)
                if case .state(let newer) = record { state = newer }
            case .beginRewrite: rewriteStart = records.count
            case .endRewrite: records.removeFirst(rewriteStart)
            }
        }
        pending.removeFirst(Int(steps - durableSteps))
        durableSteps = steps
    }

    mutating func crash(_ random: inout CoreRandom) {
        complete(steps: durableSteps + random.below(2) * random.below(UInt64(pending.count + 1)))
        (pending, durableSteps) = ([], 0)
    }
}

final class SimulatedMember {
    let id: Int
    let signer: Signer
    /// `nil` for an honest member.
    let liar: Liar?
    /// `nil` while it is down.
    var core: ByzantineCore?
    var log: SimulatedLog = SimulatedLog()
    var service: SimulatedService = SimulatedService()
    /// Events of earlier incarnations do not reach this one.
    var incarnation: Int = 0
    var hasLostDisk: Bool = false
    var storing: Snapshot?
    var wakeAt: UInt64 = .max
    /// It executes until then.
    var busyUntil: UInt64 = 0
    var diskFreeAt: UInt64 = 0
    var clockOffset: UInt64 = 0
    /// Members hear each other only on the same side.
    var side: UInt64 = 0

    init(_ id: Int, _ terms: ClusterTerms, conduct: ByzantineScenario.Conduct?, seed: UInt64) {
        let signer = Signer(SimulatedKeys(of: id), terms)
        (self.id, self.signer, liar) = (id, signer, conduct.map { Liar($0, as: id, signer, seed: seed) })
    }

    /// - Parameter isNear: a low bound on the timeout keeps such runs short.
    func start(founding state: [UInt8], wallClock: UInt64, salt: UInt64, isNear: Bool) {
        var (settings, contents) = (MemberSettings(me: id), LogContents(signer.keys))
        (settings.heartbeat, settings.salt) = (35_000, salt)
        if isNear { settings.timeoutMaximum = 4 * settings.timeout }
        for record in log.records { contents.add(record) }
        // The host's own mark stays until the core's is durable.
        hasLostDisk = hasLostDisk && log.state == nil
        core = ByzantineCore(
            settings, signer, snapshot: log.snapshot ?? Snapshot(founding: state, signer), log: contents,
            hasLostVotes: hasLostDisk, wallClock: wallClock)
        incarnation += 1
    }

    func crash(_ random: inout CoreRandom) {
        if let snapshot = storing.take(), random.below(2) == 0 { log.snapshot = snapshot }
        log.crash(&random)
        (core, wakeAt, incarnation) = (nil, .max, incarnation + 1)
    }
}

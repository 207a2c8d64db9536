// Engines with the default settings, in memory, on a packet switch. It measures the transport in virtual time, where CPUs are never the limit.
import TriremeCore
import TriremeRuntime
import TriremeStorage
import TriremeTransport

package final class SwitchedCluster {
    /// The replicas' clocks have run for so long at the start.
    private static var uptime: UInt64 { 1_000_000_000 }

    private final class Member {
        @exclusivity(unchecked) var engine: Engine<MemoryDevice, SimulatedNetwork>
        let endpoint: Endpoint
        let load: SteadyLoad
        var wakeAt: UInt64 = .max

        init(_ settings: EngineSettings, endpoint: Endpoint, snapshotBytes: Int) throws {
            let load = SteadyLoad(snapshotBytes: snapshotBytes)
            let pool = BufferPool(
                batchBytes: settings.batchBytes, own: settings.ownBuffers, receive: settings.receiveBuffers,
                reserve: EngineSettings.reserveBuffers)
            (self.endpoint, self.load) = (endpoint, load)
            engine = try Engine.open(
                settings, network: SimulatedNetwork(endpoint), pool: pool, application: load, gateway: load
            ) { _ in
                Log(
                    volatile: MemoryDevice(),
                    identity: LogIdentity(clusterLow: 1, clusterHigh: 1, replica: endpoint.replica, salt: 1),
                    generation: Generation(epoch: 1, counter: 1), members: settings.core.members,
                    geometry: LogGeometry(segmentBytes: 64 << 20, segments: 16), options: LogOptions())
            }
            engine.start()
        }
    }

    package let wire: Wire
    private let queue: EventQueue = EventQueue()
    private var members: [Member] = []
    private var random: CoreRandom

    /// Starts one member for each link, and runs until the newest cluster version is in force.
    package init(
        _ packetSwitch: PacketSwitch, delayNanoseconds: UInt64 = 10_000, snapshotBytes: Int = 0, seed: UInt64 = 1,
        change: (inout EngineSettings) -> Void = { _ in }
    ) throws {
        let count = packetSwitch.megabits.count
        let quorums = try Quorums(
            members: count, phase1: count / 2 + 1, classic: count / 2 + 1, fast: count, allowSingleCopy: false)
        random = CoreRandom(seed: seed)
        wire = Wire(
            queue: queue, members: count, batchBytes: 1_500, random: random.fork(),
            referee: Referee(seed: seed, queue: queue))
        (wire.isWatched, wire.packetSwitch, wire.packetMTUs) = (false, packetSwitch, [1_500])
        (wire.conditions.isExact, wire.conditions.delayNanoseconds) = (true, delayNanoseconds)
        for id in MemberSet.first(count) {
            var core = CoreConfiguration(quorums: quorums, me: id)
            (core.offers, core.prefaults) = (core.knows, false)
            var settings = EngineSettings(core: core, retainedBatches: 256, seed: random.next())
            settings.spanHosts(followsPath: true)
            change(&settings)
            members.append(
                try Member(
                    settings, endpoint: Endpoint(wire: wire, replica: id, incarnation: 1), snapshotBytes: snapshotBytes)
            )
            wake(id.index, at: 0)
        }
        let isUp = run(seconds: 10) { members.allSatisfy { $0.endpoint.level >= Versions.receiptLevel } }
        precondition(isUp, "the cluster version does not rise")
    }

    // MARK: Running

    package var now: UInt64 { queue.now }

    /// Returns whether it ended early.
    @discardableResult
    package func run(seconds: Double, until isDone: () -> Bool = { false }) -> Bool {
        let end = queue.now + UInt64(seconds * 1e9)
        queue.schedule(WorldEvent(.nothing, at: end))
        while queue.now < end, let event = queue.pop() {
            let id = Int(event.replica)
            switch event.kind {
            case .switched: wire.forward(event.index)
            case .delivery:
                if wire.arrive(event.index, at: members[id].endpoint) {
                    wake(id, at: queue.now + 2_000 + random.below(4_000))
                }
            case .turn where members[id].wakeAt == queue.now:
                turn(id)
                if isDone() { return true }
            default: break
            }
        }
        return false
    }
    private func wake(_ id: Int, at time: UInt64) {
        guard time < members[id].wakeAt else { return }
        members[id].wakeAt = time
        queue.schedule(WorldEvent(.turn, at: time, replica: id))
    }
    private func turn(_ id: Int) {
        let (member, now) = (members[id], Self.uptime + queue.now)
        member.wakeAt = .max
        member.endpoint.port!.beginTurn(now: now)
        let due = min(member.engine.turn(now: now, wallClock: 1 << 50 + now / 1_000), member.endpoint.port!.dueAt)
        if let fault = member.engine.failure?.description ?? wire.referee.violation?.sentence {
            preconditionFailure(fault)
        }
        wake(id, at: max(due, now + 1_000) - Self.uptime)
    }

    // MARK: What happens to it

    package var packetSwitch: PacketSwitch {
        get { wire.packetSwitch! }
        set { wire.packetSwitch = newValue }
    }
    /// Puts one member so much further from all others, each way.
    package func move(_ id: Int, awayByNanoseconds distance: UInt64) {
        wire.distances = members.indices.flatMap { from in members.indices.map { from == id || $0 == id ? distance : 0 }
        }
    }
    package func submit(at origins: some Sequence<Int>, batches: Int = .max, payloadBytes: Int? = nil) {
        for id in origins {
            members[id].load.batchesLeft = batches
            if let payloadBytes { members[id].load.payloadBytes = payloadBytes }
            wake(id, at: queue.now)
        }
    }
    package func subscribe(at id: Int) { members[id].load.hasSubscribers = true }

    /// Loses the datagrams for which `rule` holds. It gets the kind, the sender and the receiver. All packets of batches count as fragments.
    package func drop(where rule: ((DatagramKind, Int, Int) -> Bool)?) {
        wire.drops = rule.map { rule in { rule($0.kind, $0.from.index, $1) } }
    }

    // MARK: What it shows

    /// Runs on, and returns the payload that the origins have executed meanwhile, in Mbit/s.
    package func megabits(seconds: Double) -> Double {
        let before = answeredBytes
        run(seconds: seconds)
        return Double(answeredBytes - before) * 8e-6 / seconds
    }
    /// The time that one batch takes from its client to its execution there; `nil` if that is over a second.
    package func latency(at origin: Int, payloadBytes: Int) -> UInt64? {
        let (before, start) = (answeredBytes, queue.now)
        submit(at: [origin], batches: 1, payloadBytes: payloadBytes)
        return run(seconds: 1) { answeredBytes > before } ? queue.now - start : nil
    }
    private var answeredBytes: Int { members.reduce(0) { $0 + $1.load.answeredBytes } }
    package var areStatesEqual: Bool { members.allSatisfy { $0.load.stateDigest == members[0].load.stateDigest } }
    package func counters(of id: Int) -> EngineCounters { members[id].engine.counters }
    package func sum(_ counter: (EngineCounters) -> UInt64) -> UInt64 {
        members.reduce(0) { $0 + counter($1.engine.counters) }
    }
    package func changes(at id: Int) -> [PathChange] { members[id].endpoint.port!.changes }
    package func report(of id: Int) -> ReplicaReport {
        var report = ReplicaReport(members: members.count)
        let unicast = members[id].engine.network.unicastMembers
        members[id].engine.report(unicastMembers: unicast, into: &report)
        return report
    }
}

// Engines with the default settings on a packet switch. It measures the transport in virtual time, where CPUs are never the limit.
import TriremeCore
import TriremeRuntime
import TriremeStorage
import TriremeTransport

package final class SwitchedCluster {
    /// The replicas' clocks have run for so long at the start.
    private static var uptime: UInt64 { 1_000_000_000 }

    /// In nanoseconds. The longest includes commands that still wait.
    package struct Latencies {
        package let median: UInt64
        package let p99: UInt64
        package let longest: UInt64
    }

    package let wire: Wire
    private let queue: EventQueue = EventQueue()
    private var members: [SwitchedMember] = []
    private var random: CoreRandom

    /// Starts one member for each link, and runs until the newest cluster version is in force.
    ///
    /// - Parameter logMebibytes: `nil` keeps the logs in memory.
    package init(
        _ packetSwitch: PacketSwitch, delayNanoseconds: UInt64 = 10_000, snapshotBytes: Int = 0,
        logMebibytes: Int? = nil, seed: UInt64 = 1,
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
            let geometry = logMebibytes.map { LogGeometry(segmentBytes: max(1, $0 / 16) << 20, segments: min($0, 16)) }
            if let geometry { (settings.retainedBatches, settings.snapshotBytes) = (16, geometry.totalBytes / 3) }
            change(&settings)
            members.append(
                try SwitchedMember(
                    settings, endpoint: Endpoint(wire: wire, replica: id, incarnation: 1), geometry: geometry,
                    snapshotBytes: snapshotBytes)
            )
            wake(id.index, at: 0)
        }
        let isUp = run(seconds: 10) { members.allSatisfy { $0.engine.report().versions.level >= Versions.baseLevel } }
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
            case .disk:
                if members[id].disk!.finish(event.index, incarnation: Int(event.incarnation)) {
                    wake(id, at: queue.now + 2_000)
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
        let time = max(time, members[id].pausedUntil)
        guard time < members[id].wakeAt else { return }
        members[id].wakeAt = time
        queue.schedule(WorldEvent(.turn, at: time, replica: id))
    }
    private func turn(_ id: Int) {
        let (member, now) = (members[id], Self.uptime + queue.now)
        (member.wakeAt, member.load.now) = (.max, now)
        member.endpoint.port!.beginTurn(now: now)
        let due = min(member.engine.turn(now: now), member.endpoint.port!.dueAt)
        if let fault = wire.referee.violation?.sentence {
            preconditionFailure(fault)
        }
        wake(id, at: max(due, now + 1_000) - Self.uptime)
    }

    // MARK: What happens to it

    package var packetSwitch: PacketSwitch {
        get { wire.packetSwitch! }
        set { wire.packetSwitch = newValue }
    }
    /// The member takes no turn for so long. Its sockets go on receiving.
    package func pause(_ id: Int, seconds: Double) {
        (members[id].pausedUntil, members[id].wakeAt) = (queue.now + UInt64(seconds * 1e9), .max)
        wake(id, at: queue.now)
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
    /// From now on commands come at this rate, whether or not the earlier ones are answered.
    package func offer(at id: Int, commandsPerSecond rate: Double, bytes: Int) {
        members[id].load.arrivals = rate > 0 ? (Self.uptime + queue.now, UInt64(1e9 / rate)) : (.max, 1)
        members[id].load.payloadBytes = bytes
        wake(id, at: queue.now)
    }

    package func limitSnapshots(toBytesPerSecond rate: Double) {
        for member in members { member.load.snapshotBytesPerSecond = rate }
    }
    package func limitExecution(of id: Int, toCommandsPerSecond rate: Double) {
        members[id].load.commandsPerSecond = rate
    }
    package func setDisk(of id: Int, isFull: Bool) { members[id].disk!.lacksRoom = isFull }
    package func subscribe(at id: Int) { members[id].load.isFollowed = true }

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
    /// Of the offered commands since the last call.
    package func takeLatencies() -> Latencies {
        let all = members.flatMap { exchange(&$0.load.latencies, with: []) + [$0.load.waitedNanoseconds] }.sorted()
        return Latencies(median: all[all.count / 2], p99: all[all.count * 99 / 100], longest: all[all.count - 1])
    }

    /// Runs on, and returns the latencies of that time.
    package func latencies(seconds: Double) -> Latencies {
        _ = takeLatencies()
        run(seconds: seconds)
        return takeLatencies()
    }

    private var answeredBytes: Int { members.reduce(0) { $0 + $1.load.answeredBytes } }
    package var areStatesEqual: Bool { members.allSatisfy { $0.load.stateDigest == members[0].load.stateDigest } }
    package func counters(of id: Int) -> EngineCounters { members[id].engine.counters }
    package func sum(_ counter: (EngineCounters) -> UInt64) -> UInt64 {
        members.reduce(0) { $0 + counter($1.engine.counters) }
    }
    package func changes(at id: Int) -> [PathChange] { members[id].endpoint.port!.changes }
    package func report(of id: Int) -> ReplicaReport { members[id].engine.report() }
    package func highestVoted(of id: Int) -> UInt64 { members[id].engine.highestVoted }
    package func notices(of id: Int) -> [String] { members[id].engine.notices }
}

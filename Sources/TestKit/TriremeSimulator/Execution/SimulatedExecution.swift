// Assembles the production gateway and host for one life of a simulated replica. It takes the place of the workers' threads, whose steps a
// seed draws, and shows the checkers what the host does.
import TriremeConfiguration
import TriremeCore
import TriremeExecution
import TriremeRuntime
import TriremeStateMachine

package final class SimulatedExecution {
    /// Workers that finish no job in so many turns in a row wait for each other.
    private static let standstillTurns: Int = 10_000

    private let recording: Recording
    private let referee: Referee
    private let machine: StateMachines
    private var settings: ExecutionSettings
    /// `nil` where no client has a session.
    private var sessions: SessionWatch?
    private var random: CoreRandom
    private var host: StateMachineHost?
    /// Something was executed or restored since the state was last compared.
    private var hasNews: Bool = false
    /// What execution in order gives for the digests that the engine waits for.
    private var dueDigests: [UInt64] = []
    private var underWayBefore: Int = 0
    private var standstill: Int = 0
    /// Now and then the workers pause with reads in flight, so that later batches are decided meanwhile.
    private var pausedTurns: Int = 0

    /// - Parameter book: of the callers, where there are any.
    init(
        _ recording: Recording, _ scenario: Scenario, book: SessionBook?, isWitness: Bool, version: Int,
        referee: Referee
    ) {
        (self.recording, self.referee) = (recording, referee)
        // Drawn apart, so that the workers' steps change nothing else that a seed draws.
        random = CoreRandom(seed: scenario.seed &+ UInt64(recording.incarnation * 16 + recording.replica.index))
        let load: SessionLoad? = isWitness ? nil : scenario.workload.sessions
        let partitions: Int = isWitness ? 0 : load.map { $0.partitions > 1 ? $0.partitions : 0 } ?? scenario.partitions
        let way: Configuration.Execution =
            load != nil ? random.pick([.fused, .split, .partitions]) : partitions > 0 ? .partitions : .fused
        settings = ExecutionSettings(
            ExecutionChoice(
                way, partitions: max(1, partitions),
                processors: load == nil ? scenario.processors : random.between(2, 6)))
        settings.isDriven = true
        if let bytes = load?.eventBytes { settings.feeds.limits.eventBytes = bytes }
        func partition(_ place: Int) -> SimulatedMachine {
            SimulatedMachine(
                recording, place: place, events: book.map { EventChain($0, replica: recording.replica, place: place) },
                newestVersion: version)
        }
        machine = partitions > 0 ? StateMachines(partitions: partitions, partition) : StateMachines(partition(0))
        sessions = book.map { SessionWatch($0, replica: recording.replica) }
    }

    var hasWorkers: Bool { settings.choice.mayHaveThreads }
    /// The workers have something, and no event of the engine would bring it on.
    var isBusy: Bool { host.map { $0.underWay > 0 || $0.isFiring } ?? false }
    var feedBoard: FeedBoard? { host?.feedBoard }
    /// It has done all that any replica has, and no session is left.
    var isAtRest: Bool {
        guard let host, !isBusy, !recording.isRestoring else { return false }
        return sessions?.isAtRest(host, digest: host.stateDigest &- recording.digest) ?? true
    }

    /// - Parameter clock: the replica's own.
    func assemble(pool: BufferPool, engine: EngineSettings, clock: @escaping () -> UInt64) -> ReplicaParts {
        precondition(host == nil, "one life has two hosts")
        settings.clock = clock
        settings.observe = { [unowned self] in observe($0) }
        let parts = ReplicaParts(machine, pool: pool, engine: engine, execution: settings)
        host = parts.host
        return parts
    }

    private func observe(_ step: HostStep) {
        guard let host else { return }
        switch step {
        case .batch(let batch, let payload, let place, let timestamp, let isOwn):
            sessions?.note(batch, payload, timestamp: timestamp)
            recording.record(batch, payload, slot: place.slot, timestamp: timestamp, isOwn: isOwn)
            stopAfterViolation()
        case .batchTaken:
            sessions?.noteTaken(by: host)
            hasNews = true
            compare(host)
        case .collecting: stepWorkers(of: host)
        case .collected:
            standstill = underWayBefore > 0 && host.underWay == underWayBefore ? standstill + 1 : 0
            referee.demand(
                standstill < Self.standstillTurns, "replica \(recording.replica) has workers that wait for each other")
            compare(host)
        case .reads(let reads):
            recording.expect(reads)
            stopAfterViolation()
            if hasWorkers, random.below(32) == 0 { pausedTurns = random.between(1, 300) }
        case .answered(let expiresAt): recording.checkAnswers(expiringAt: expiresAt)
        case .digestAsked: dueDigests.append(recording.digest)
        case .digestGiven(let digest):
            // The callers' events add to it, and only the state machines know those.
            referee.demand(
                dueDigests.removeFirst() == digest || sessions != nil,
                "replica \(recording.replica) has a digest of another place in the order")
        case .version(let version): recording.version = version
        case .snapshot: recording.beginSnapshot()
        case .snapshotFailed(let error):
            referee.report("replica \(recording.replica) cannot write its snapshot: \(error)")
        case .restore:
            dueDigests.removeAll()
            recording.beginRestore()
            sessions?.beginRestore()
        case .restored(let isWhole):
            sessions?.noteRestored(isWhole: isWhole, by: host)
            guard isWhole else { return }
            recording.endRestore()
            hasNews = true
            compare(host)
        }
    }

    /// The gateway traps on a batch that it does not expect, which would hide the checkers' finding.
    private func stopAfterViolation() {
        if referee.violation != nil { settings.failure.during { _ = failReplica(because: "a checker has failed") } }
    }

    private func stepWorkers(of host: StateMachineHost) {
        guard case let workers = UInt64(settings.choice.threads), workers > 0 else { return }
        pausedTurns = max(0, pausedTurns - 1)
        for _ in 0..<random.below(8) where pausedTurns == 0 { host.step(worker: Int(random.below(workers))) }
        underWayBefore = host.underWay
    }

    /// Once the workers have caught up, the state has to be the one that execution in order gives.
    private func compare(_ host: StateMachineHost) {
        guard hasNews, !isBusy, !recording.isRestoring, referee.violation == nil else { return }
        hasNews = false
        // What is left is the digest of the callers' events.
        let rest: UInt64 = host.stateDigest &- recording.digest
        guard sessions == nil else { return sessions?.compare(host, digest: rest) ?? () }
        referee.demand(rest == 0, "replica \(recording.replica) has another state than execution in order gives")
    }
}

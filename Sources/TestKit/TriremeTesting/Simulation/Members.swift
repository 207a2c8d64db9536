// The members of a simulated cluster, their disks and the links between them. It starts, crashes and runs them.
import Trireme
import TriremeCore
import TriremeExecution
import TriremeSimulator

final class Members {
    private final class Member {
        let image: DiskImage
        var running: Incarnation?
        var starts = 0
        /// Of its last start.
        var generation = Generation.zero
        /// Only the turn with the latest ticket counts.
        var ticket: UInt32 = 0
        var wakeAt = UInt64.max
        var pausedUntil: UInt64 = 0
        var wasSequencer = false
        var installedSnapshots: UInt64 = 0
        /// What its next start runs.
        var program: Blueprint
        /// Stands for its file `schema`.
        var schemas: SchemaMemory?
        init(image: DiskImage, program: Blueprint) { (self.image, self.program) = (image, program) }
    }
    private static let batchBytes = 4_096
    /// A query has to fit into a batch. A command need not.
    static let queryBytes = batchBytes - Limits.headerBytes - 8
    /// A member's monotonic clock does not begin at 0.
    private static let uptimeNanoseconds: UInt64 = 1_000_000_000

    private let scenario: Scenario
    private let log: RunLog
    private let queue: EventQueue
    private let agreement: Agreement
    private let steps: RunSteps?
    private let wire: TriremeSimulator.Wire
    private let members: [Member]
    private var random: CoreRandom

    /// Those that the test has killed, and those that it has cut off. No background fault brings them back.
    private(set) var killed = MemberSet()
    var isolated = MemberSet() { didSet { setLinks() } }
    /// One side of a background partition; empty where there is none.
    var side = MemberSet() { didSet { setLinks() } }
    var links: LinkConditions {
        get { wire.conditions }
        set { wire.conditions = newValue }
    }

    init(
        _ blueprint: Blueprint, quorums: Quorums, log: RunLog, agreement: Agreement, steps: RunSteps?,
        random: inout CoreRandom
    ) {
        (self.log, self.agreement, self.steps) = (log, agreement, steps)
        queue = log.queue
        var scenario = Scenario(seed: log.referee.seed, quorums: quorums)
        // Small, so that a start is quick, and that members soon need each other's snapshots.
        scenario.batchBytes = Self.batchBytes
        (scenario.segments, scenario.segmentBytes) = (8, 131_072 * (1 + quorums.members / 6))
        scenario.refuseAfterNanoseconds = 1_000_000_000
        scenario.packetMTUs = [1_500]
        self.scenario = scenario
        wire = TriremeSimulator.Wire(
            queue: queue, members: quorums.members, batchBytes: scenario.batchBytes, random: random.fork(),
            referee: log.referee)
        (wire.isWatched, wire.packetMTUs) = (false, scenario.packetMTUs)
        members = (0..<quorums.members).map {
            Member(
                image: DiskImage(
                    replica: ReplicaID($0), queue: log.queue, random: random.fork(), referee: log.referee,
                    segments: scenario.segments, segmentBytes: scenario.segmentBytes), program: blueprint)
        }
        self.random = random.fork()
    }

    var all: Range<Int> { members.indices }
    /// `nil` while that member is down.
    subscript(member: Int) -> Incarnation? { members[member].running }
    /// Those that run and that the test has not cut off.
    var reachable: [Int] { all.filter { self[$0] != nil && !isolated.contains(ReplicaID($0)) } }
    /// One that is cut off, or that has missed an election, may still believe that it is the sequencer.
    var sequencer: Int? {
        let highest = reachable.compactMap { self[$0]?.ballot }.max()
        return reachable.first { self[$0]?.isSequencer == true && self[$0]?.ballot == highest }
    }
    /// Those that the test has neither killed nor isolated. A background fault may keep them away for a while.
    var leftAlone: [Int] { all.filter { !killed.contains(ReplicaID($0)) && !isolated.contains(ReplicaID($0)) } }
    var hasQuorum: Bool { scenario.quorums.isPhase1(MemberSet(leftAlone)) }
    /// Who is down and who is cut off.
    var trouble: [String] {
        all.compactMap {
            self[$0] == nil
                ? "member \($0) is down" : isolated.contains(ReplicaID($0)) ? "member \($0) is isolated" : nil
        }
    }

    /// The member runs this program from its next start on.
    func install(_ program: Blueprint, at id: Int) {
        members[id].program = program
        // Where it cannot be made, its start says so.
        guard let state = try? program.make(),
            let reason = members[id].schemas?.misfit(of: program.observe(state, Recorder()))
        else { return }
        log.fail("member \(id) does not start: the service does not fit the cluster's schema, since \(reason)")
    }
    func hasInForce(_ schema: ServiceSchema, at id: Int) -> Bool {
        members[id].schemas.map { $0.latest.stored == schema.stored && $0.latest.version >= schema.stored.version }
            ?? false
    }

    // MARK: Faults

    /// Does nothing to a member that runs, or that the test has killed.
    func start(_ id: Int) {
        let member = members[id]
        guard member.running == nil, !killed.contains(ReplicaID(id)) else { return }
        member.starts += 1
        member.image.start(incarnation: member.starts)
        let endpoint = Endpoint(wire: wire, replica: ReplicaID(id), incarnation: member.starts)
        var schemas = SchemaSettings()
        (schemas.memory, schemas.remember) = (member.schemas, { [unowned member] in member.schemas = $0 })
        do {
            let running = try log.latch.during {
                try Incarnation(
                    scenario, image: member.image, endpoint: endpoint, seed: random.next(),
                    steps: steps?.process(at: endpoint, in: scenario),
                    execution: CheckedExecution(
                        member.program, member: id, agreement: agreement, log: log, schemas: schemas))
            }
            (member.running, member.generation) = (running, running.generation)
            let slot = running.snapshotSlot
            log.note("member \(id) starts" + (slot > 0 ? " from its snapshot of slot \(slot)" : ""))
            wake(id)
        } catch {
            log.fail("member \(id) does not start: \(error)")
        }
    }
    /// Writes in flight may be lost or torn.
    func crash(_ id: Int) {
        let member = members[id]
        guard let running = member.running.take() else { return }
        running.endpoint.close()
        member.image.crash(random.below(3) == 0 ? .process : .power)
        member.ticket &+= 1
        (member.wakeAt, member.pausedUntil, member.wasSequencer, member.installedSnapshots) = (.max, 0, false, 0)
    }
    func kill(_ id: Int) {
        killed.insert(ReplicaID(id))
        crash(id)
    }
    func restart(_ id: Int) {
        killed.remove(ReplicaID(id))
        start(id)
    }
    func pause(_ id: Int, until time: UInt64) { members[id].pausedUntil = time }
    func askForSnapshot(_ id: Int) {
        self[id]?.askForSnapshot()
        wake(id)
    }
    private func setLinks() {
        for from in all {
            for to in all where from != to {
                let (a, b) = (ReplicaID(from), ReplicaID(to))
                let isOpen = side.contains(a) == side.contains(b) && !isolated.contains(a) && !isolated.contains(b)
                wire.setLink(from: from, to: to, open: isOpen)
            }
        }
    }

    // MARK: Turns

    /// All wall clocks jump. Each member learns that of all others at once, as it would still know their time had the time really passed.
    func skip(microseconds: UInt64) {
        log.skippedMicroseconds += microseconds
        for id in all {
            for other in all where other != id {
                self[id]?.learnClock(
                    of: ReplicaID(other), generation: members[other].generation,
                    now: Self.uptimeNanoseconds + queue.now, wallClock: log.wallClock)
            }
            wake(id)
        }
    }

    /// A reactor takes what has arrived a little later, so that one turn may find several things.
    func wake(_ id: Int) { wake(id, at: queue.now + 500 + random.below(8_000)) }
    private func wake(_ id: Int, at wanted: UInt64) {
        let member = members[id]
        let time = max(wanted, member.pausedUntil)
        guard member.running != nil, time < member.wakeAt else { return }
        member.wakeAt = time
        member.ticket &+= 1
        queue.schedule(WorldEvent(.turn, at: time, replica: id, index: member.ticket))
    }

    /// Takes a turn, or an event of the network or a disk.
    ///
    /// - Parameter afterTurn: lets the clients take their outcomes.
    func take(_ event: WorldEvent, afterTurn: (Int) -> Void) {
        let id = Int(event.replica)
        let member = members[id]
        switch event.kind {
        case .delivery: if wire.arrive(event.index, at: member.running?.endpoint) { wake(id) }
        case .sent: if wire.departed(event.index, endpoint: member.running?.endpoint) { wake(id) }
        case .disk: if member.image.finish(event.index, incarnation: Int(event.incarnation)) { wake(id) }
        default:
            guard member.ticket == event.index, let running = member.running else { return }
            member.wakeAt = .max
            guard member.pausedUntil <= queue.now else { return wake(id) }
            let due = log.latch.during {
                running.turn(now: Self.uptimeNanoseconds + queue.now, wallClock: log.wallClock)
            }
            observe(id, running)
            afterTurn(id)
            // A member that wants to run at once still leaves time to the others.
            let next = running.hasWork ? 0 : due - min(due, Self.uptimeNanoseconds)
            if due < .max || next == 0 { wake(id, at: max(next, queue.now + 200)) }
        }
    }
    private func observe(_ id: Int, _ running: Incarnation) {
        let member = members[id]
        if let failure = running.failure { log.fail("member \(id) fails: \(failure.text)") }
        if running.isSequencer, !member.wasSequencer { log.note("member \(id) becomes the sequencer") }
        if running.installedSnapshots != member.installedSnapshots {
            log.note("member \(id) installs another member's snapshot of slot \(running.snapshotSlot)")
        }
        (member.wasSequencer, member.installedSnapshots) = (running.isSequencer, running.installedSnapshots)
    }
}

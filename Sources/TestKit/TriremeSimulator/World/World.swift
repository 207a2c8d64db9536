// One run: virtual time, the replicas, and what happens to them. A pure function of the scenario and its seed.
import TriremeCore

package struct RunResult: Sendable {
    package var seed: UInt64
    package var events = 0
    package var virtualNanoseconds: UInt64 = 0
    package var traceHash: UInt64 = 0
    package var situations = Situations()
    package var violation: Violation?

    /// The seed, and a number that is the same as long as the engine does the same in this run.
    package var hashLine: String { "\(seed) \(String(traceHash, radix: 16))" }
}

package final class World {
    enum Phase { case faults, settling, progress, done }
    /// Who is asked for progress at present: a quorum that healed first, then everybody.
    enum Asked { case quorum, all }
    let scenario: Scenario
    let queue = EventQueue()
    let referee: Referee
    let trace: Trace
    let wire: Wire
    package let book = CommandBook()
    let ledger: Ledger
    let entries: DecidedEntries
    let epochs: EpochBook
    let memberOperator: MemberOperator?
    package let reads: ReadBook
    let callers: Callers?
    let time: TimeCheck
    let nodes: [Node]
    /// By member: the process that froze in its place, for as long as it lives (World+Frozen.swift).
    var frozen: [Int: Node] = [:]
    let factory: ParticipantFactory
    var random: CoreRandom
    var situations = Situations()
    var excuses: Set<Excuse> = []
    var phase = Phase.faults
    private var phaseTicket: UInt32 = 0
    var asked = Asked.all
    /// Those of whom progress is asked.
    var healed = MemberSet()
    let images: DurableImages
    /// Others on the same segment, who are no members.
    var neighbour: World?
    /// Its replicas go on when it has passed all checks, as a shard's do while other shards have faults.
    var outlivesItsEnd: Bool = false
    var events = 0
    var faultsHeldUntil: UInt64 = 0
    /// Commands that must be executed everywhere before the run may end.
    var finalCommands: [(by: Node, commands: Range<Int>)] = []

    package init(_ scenario: Scenario, trace: Trace = Trace(), factory: @escaping ParticipantFactory) {
        self.scenario = scenario
        self.trace = trace
        self.factory = factory
        random = CoreRandom(seed: scenario.seed)
        referee = Referee(seed: scenario.seed, queue: queue)
        ledger = Ledger(referee: referee, commands: book)
        time = TimeCheck(
            referee: referee, step: scenario.timing.timestampStepMicroseconds, knowsTruth: scenario.wrongClock != nil)
        entries = DecidedEntries(referee: referee)
        epochs = EpochBook(founding: scenario.quorums, referee: referee)
        memberOperator = scenario.changes.map { MemberOperator($0, scenario: scenario) }
        reads = ReadBook(ledger: ledger, entries: entries, referee: referee)
        callers = scenario.workload.sessions.map { [queue, referee] in
            Callers($0, scenario: scenario, clock: queue, referee: referee)
        }
        ledger.hasCallers = callers != nil
        book.clock = queue
        book.repeats = scenario.compresses
        wire = Wire(
            queue: queue, members: scenario.numbers, founders: scenario.members, batchBytes: scenario.largestBatchBytes,
            random: random.fork(), referee: referee)
        wire.isMulticast = scenario.changes?.isMulticast ?? true
        wire.absent = MemberSet(scenario.members..<scenario.numbers)
        wire.witness.epochs = epochs
        wire.conditions = scenario.links
        // Only packets are paced. Whole batches travel on loopback, which has no queues.
        if scenario.sendsPackets, !scenario.linkRates.isEmpty { wire.rates = LinkRates(scenario.linkRates) }
        (wire.packetSwitch, wire.packetMTUs) = (scenario.packetSwitch, scenario.packetMTUs)
        wire.believesStrangers = scenario.believesStrangers
        wire.witness.frail = scenario.frail
        let printed = trace.isPrinting ? trace : nil
        wire.trace = printed
        var nodes: [Node] = []
        for i in 0..<scenario.numbers {
            let image = scenario.disk(of: ReplicaID(i), queue: queue, random: random.fork(), referee: referee)
            image.trace = printed
            nodes.append(
                Node(
                    ReplicaID(i), image: image, clockRate: scenario.clockRates[i],
                    clockStart: 1_000_000_000 + random.below(1_000_000_000), wallOffset: scenario.wallClockOffsets[i]))
        }
        for node in nodes[scenario.members...] { node.place = .none }
        for node in nodes { node.wallTickMicroseconds = scenario.wallTickMicroseconds }
        self.nodes = nodes
        images = DurableImages(
            referee: referee, epochs: epochs, entries: entries, witness: wire.witness, images: nodes.map(\.image))
        if let geography = scenario.geography { lay(geography) }
        if let plan = scenario.recovery { wire.distances = plan.distances }
        if let wrong = scenario.wrongClock { setClocks(wrong: wrong) }
        if scenario.faults.contains(.replay) { wire.archive = Archive() }
        if let mode = scenario.encryption { wire.encryption = EncryptedWire(wire, mode: mode, random: random.fork()) }
        referee.replay = scenario.replay ?? (scenario.mix == .standard ? nil : "--mix \(scenario.mix)")
    }
    /// What watches the disks holds them, and they it.
    deinit {
        wire.neighbour?.neighbour = nil
        wire.neighbour = nil
        for node in nodes + frozen.values {
            clear(node)
            node.image.changed = nil
        }
    }
    package var now: UInt64 { queue.now }

    /// Runs to the end, or to the first violation.
    package func run() -> RunResult {
        begin()
        if let links = scenario.faultyLinks {
            run(until: scenario.healAtNanoseconds / 2)
            links.begin(in: self)
        }
        if let plan = scenario.recovery { settleUnderLoad(plan) }
        while step() {}
        if referee.violation == nil, excuses.isEmpty { scenario.faultyLinks?.judge(self) }
        return result()
    }

    /// Schedules what starts the run. Then ``step()``, then ``result()``.
    package func begin() {
        trace.note(0, nil, scenario.summary)
        for node in members { scheduleStart(node, after: random.below(5_000_000)) }
        if !scenario.faults.isEmpty {
            queue.schedule(
                WorldEvent(
                    .fault, at: queue.now + random.between(5_000_000, 5_000_000 + scenario.faultIntervalNanoseconds)))
        }
        schedulePhase(after: scenario.healAtNanoseconds)
        beginCircumstance()
        if let memberOperator { queue.schedule(WorldEvent(.change, at: queue.now + memberOperator.nextPause())) }
    }
    /// What ends the present phase, unless something else does before.
    func schedulePhase(after: UInt64) {
        phaseTicket += 1
        queue.schedule(WorldEvent(.phase, at: queue.now + after, index: phaseTicket))
    }
    /// Takes the next event. False at the end.
    package func step() -> Bool {
        if let neighbour { keepUp(neighbour) }
        guard referee.violation == nil, phase != .done || outlivesItsEnd, let event = queue.pop() else { return false }
        events += 1
        trace.fold(event)
        take(event)
        if events > scenario.maximumEvents { referee.report("the run does not end: \(events) events") }
        if phase == .progress { checkProgress() }
        return true
    }
    /// Steps until virtual time has reached `time`, or the run is over.
    package func run(until time: UInt64) {
        queue.schedule(WorldEvent(.nothing, at: time))
        while queue.now < time, step() {}
    }

    /// A disk completes nothing for a while.
    package func stallDisk(of replica: Int, for nanoseconds: UInt64) {
        nodes[replica].image.stalledUntil = queue.now + nanoseconds
    }

    private func take(_ event: WorldEvent) {
        let node = frozenProcess(of: event) ?? nodes[Int(event.replica)]
        switch event.kind {
        case .turn:
            guard node.ticket == event.index else { return }
            node.wakeAt = .max
            turn(node)
        case .delivery:
            if !frozen.isEmpty { deliverToThawed(event) }
            if wire.arrive(event.index, at: node.endpoint) { wake(node, after: turnDelay()) }
        case .sent:
            if wire.departed(event.index, endpoint: node.endpoint) { wake(node, after: turnDelay()) }
        case .disk:
            guard node.image.finish(event.index, incarnation: Int(event.incarnation)) else { return }
            guard !countsDown(node) else { return }
            wake(node, after: turnDelay())
        case .switched: wire.forward(event.index)
        case .fault: nextFault()
        case .start: start(node)
        case .nothing: break
        case .phase: if event.index == phaseTicket { nextPhase() }
        case .restart: nextLife()
        case .stranger: letStrangersIn()
        case .change: operate()
        }
    }
    /// A reactor takes what has arrived a little later, so that a turn may find several things.
    private func turnDelay() -> UInt64 { 500 + random.below(8_000) }

    /// Makes `node` run at the latest `after` nanoseconds from now.
    func wake(_ node: Node, after: UInt64) {
        guard node.isUp else { return }
        let time = max(queue.now + after, node.pausedUntil)
        guard time < node.wakeAt else { return }
        node.wakeAt = time
        node.ticket &+= 1
        let incarnation = node.frozenHears == nil ? 0 : node.incarnation
        queue.schedule(
            WorldEvent(.turn, at: time, replica: node.replica.index, incarnation: incarnation, index: node.ticket))
    }

    private func turn(_ node: Node) {
        guard let participant = node.participant else { return }
        guard node.pausedUntil <= queue.now else {
            wake(node, after: 0)
            return
        }
        if let encryption = wire.encryption { encryption.greet(from: node.endpoint!, now: node.local(queue.now)) }
        let local = node.local(queue.now)
        let due = node.endpoint!.turn(now: local) { participant.turn(now: local, wallClock: node.wall(queue.now)) }
        if node.frozenHears == nil { observe(node, participant) } else { observeThawed(node, participant) }
        guard node.isUp else { return }
        if scenario.batchesPerSlowCommand > 0 { executeSlowly(node) }
        // In life a thread that has executed something wakes the reactor.
        if node.execution?.isBusy == true { wake(node, after: 2_000) }
        node.restless = due <= node.local(queue.now) ? node.restless + 1 : 0
        referee.demand(
            node.restless < Self.restlessTurns,
            "replica \(node.replica) wanted to run again at once after each of \(node.restless) turns: it spins")
        if due < .max {
            let time = node.world(due)
            // A replica that wants to run at once still leaves time to others.
            if time < .max { wake(node, after: time > queue.now + 200 ? time - queue.now : 200) }
        }
    }

    /// No backlog that is worked off turn by turn takes so many.
    static let restlessTurns = 10_000

    /// The checkers look at a replica that has just run.
    func observe(_ node: Node, _ participant: any Participant) {
        wire.witness.begins(participant.epoch, node.replica)
        observeOrder(node, participant)
        time.check(ledger, entries, now: queue.now)
        observeState(node, participant)
        wire.witness.checkPossession(
            of: node.replica, passed: { entries.cut($0 - 1) },
            isDurable: {
                // A disk that stood still may make a vote durable long after the replica let go of the generation.
                participant.isDurable($0, $1) ?? images.holds($0, $1, at: node.replica)
            })
        if participant.role != node.role {
            node.role = participant.role
            if node.role == .sequencer {
                situations.elections += 1
                if node.isWitness { situations.changes.witnessElections += 1 }
                if ledger.items.isEmpty { situations.earlyElections += 1 }
            }
            trace.note(queue.now, node.replica.index, "is \(node.role) (promise \(participant.promise))")
        }
        if participant.promise != node.promise {
            referee.demand(
                node.promise < participant.promise,
                "replica \(node.replica) goes back from promise \(node.promise) to \(participant.promise)")
            node.promise = participant.promise
            trace.note(queue.now, node.replica.index, "promises \(node.promise)")
        }
        if participant.isForgetful, !node.mayLackData {
            referee.report("replica \(node.replica) considers itself non-voting, and its disk has kept everything")
        }
        if !participant.isForgetful { (node.hasForgotten, node.isNewcomer) = (false, false) }
        if node.isWitness { checkWitness(node, participant) }
        if participant.isStranded != node.wasStranded {
            node.wasStranded = participant.isStranded
            if node.wasStranded { situations.stranded += 1 }
            trace.note(
                queue.now, node.replica.index, node.wasStranded ? "needs a snapshot" : "no longer needs a snapshot")
        }
        ended(node, participant)
    }

    /// What a process has decided and executed is held against all others.
    func observeOrder(_ node: Node, _ participant: any Participant) {
        let commit = participant.commitIndex
        if commit > node.commitIndex {
            for slot in node.commitIndex + 1...commit {
                guard let entry = participant.decidedEntry(slot) else { continue }
                guard entries.decided(entry, slot: slot, by: node.replica) else { continue }
                let epoch = epochs.newest
                if participant.keepsLog, epoch.shape.acceptors != MemberSet([node.replica.index]) {
                    wire.witness.checkDecided(
                        slot, entry, by: node.replica, quorums: epoch.quorums, epoch: epoch.number
                    ) {
                        guard node.frozenHears == nil else { return wire.witness.frozenCounts(node.replica, for: slot) }
                        // A bad disk may have lost it since.
                        return node.isDamaged || node.image.holdsVote(slot, $0, $1)
                    }
                }
                noteDecided(entry, slot: slot)
            }
            trace.note(queue.now, node.replica.index, "decided through slot \(commit)")
            node.commitIndex = commit
        }
        referee.demand(
            commit >= node.commitIndex,
            "replica \(node.replica) lowers its commit index from \(node.commitIndex) to \(commit)")
        if wire.names.compressedBatches > 0 {
            wire.names.checkCompressedBatches(decided: entries.cut(entries.highest).versions)
        }
        let executed = participant.executedSlot
        if executed != node.executedSlot, let recording = node.recording {
            referee.demand(
                executed <= commit, "replica \(node.replica) executes slot \(executed) above its commit index \(commit)"
            )
            node.executedSlot = executed
            guard !node.isWitness else { return }
            ledger.observe(slot: executed, count: recording.count, digest: recording.chain, by: node.replica)
        }
    }

    /// Checks everything that is known only at the end, and counts.
    package func result() -> RunResult {
        if referee.violation == nil { checkHistory() }
        for node in nodes {
            retire(node)
            countDisk(node.image.counts)
        }
        stopWatching()
        for excuse in excuses { situations.excuses[excuse] = 1 }
        situations.excusedRuns = excuses.isEmpty ? 0 : 1
        situations.repairs = wire.counts.repairs
        countWire()
        situations.catchUps = wire.kinds[Int(DatagramKind.entries.rawValue)]
        situations.batches = ledger.items.count
        situations.executed = book.executedCount
        situations.acknowledged = book.acknowledgedCount
        situations.refusedCommands = book.refusedCount
        situations.unknownOutcomes = book.unknownCount
        situations.reads = reads.counts
        if let callers { situations.sessions = callers.book.counts }
        situations.emptyBatches = wire.names.emptyBatches
        situations.compressedBatches = wire.names.compressedBatches
        situations.slots = Int(entries.highest)
        situations.raises = entries.raises
        situations.epochs = max(1, Int(entries.cut(entries.highest).epoch)) - 1
        situations.forms[scenario.form.rawValue] = 1
        situations.ruledFast = scenario.quorums.fastFamily.isCounting ? 0 : 1
        trace.fold(ledger.chain)
        if let violation = referee.violation { trace.note(queue.now, nil, violation.sentence) }
        return RunResult(
            seed: scenario.seed, events: events, virtualNanoseconds: queue.now, traceHash: trace.hash,
            situations: situations,
            violation: referee.violation)
    }
    /// Counts what a life leaves behind.
    func retire(_ node: Node) {
        countLife(node)
        situations.snapshots += node.recording?.snapshots ?? 0
        situations.heldAnswers += node.clients?.batchesWithCopies ?? 0
        situations.restores += node.recording?.restores ?? 0
        situations.carriedSegments += node.participant?.carriedSegments ?? 0
        situations.readmissions += node.participant?.readmissions ?? 0
        situations.passedOn += node.participant?.passedOn ?? 0
        situations.installs += node.participant?.installs ?? 0
        if node.isWitness { situations.changes.witnessSnapshots += node.participant?.installs ?? 0 }
        situations.damagedSegments += node.participant?.damagedSegments ?? 0
        if let counts = node.participant?.fastCounts { situations.fast.add(counts) }
        guard let damage = node.participant?.damage else { return }
        situations.damagedBatches += damage.found
        situations.mendedBatches += damage.mended
    }
}

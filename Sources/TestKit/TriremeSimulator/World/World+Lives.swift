// Starting and crashing replicas.
import TriremeCore
import TriremeStorage

extension World {
    func scheduleStart(_ node: Node, after: UInt64) {
        guard !node.isUp, node.startsAt == nil, !node.isRetired, node.place == .member || node.place == .removed else {
            return
        }
        node.startsAt = queue.now + after
        queue.schedule(WorldEvent(.start, at: queue.now + after, replica: node.replica.index))
    }

    func start(_ node: Node) {
        guard !node.isUp, node.startsAt != nil, !node.isRetired else { return }
        node.startsAt = nil
        guard !node.isHeldDown else { return }
        node.incarnation += 1
        node.image.start(incarnation: node.incarnation)
        // A quorum that heals alone was drawn among those that have theirs.
        if scenario.losesSnapshot, situations.lostSnapshots == 0, asked == .all, node.incarnation > 1,
            node.image.rotSnapshots()
        {
            situations.lostSnapshots += 1
            node.hasLostSnapshot = true
            trace.note(queue.now, node.replica.index, "has lost its snapshots")
        }
        let settings = scenario.fileSettings(node.replica, incarnation: node.incarnation)
        if let former = node.fileSettings, former != settings { situations.changedSettings += 1 }
        node.fileSettings = settings
        let endpoint = Endpoint(wire: wire, replica: node.replica, incarnation: node.incarnation)
        let recording = Recording(
            replica: node.replica, incarnation: node.incarnation, ledger: ledger, referee: referee,
            paddingBytes: scenario.snapshotPaddingBytes)
        let clients = SimulatedClients(
            replica: node.replica, incarnation: node.incarnation, workload: scenario.workload, ledger: ledger,
            reads: reads, referee: referee, callers: callers, random: random.fork(), now: node.local(queue.now))
        clients.isOpen = phase == .faults
        node.program = program(of: node)
        node.endpoint = endpoint
        let execution = SimulatedExecution(
            recording, scenario, book: callers?.book, isWitness: node.isWitness,
            version: Int(node.program.knows.machine),
            referee: referee)
        (node.recording, node.execution) = (recording, execution)
        node.clients = clients
        // Above all that its earlier disks have had.
        if !node.isFormatted, node.hasForgotten { node.joinedAs = UInt32(node.incarnation) << 8 }
        let birth = Birth(
            replica: node.replica, incarnation: node.incarnation, seed: random.next(), scenario: scenario,
            endpoint: endpoint,
            image: node.image, recording: recording, execution: execution, clients: clients,
            isFounding: !node.isFormatted, isJoining: !node.isFormatted && node.hasForgotten,
            joinedAs: node.joinedAs, program: node.program, listed: drawFile(for: node), isWitness: node.isWitness,
            isDamaged: node.isDamaged)
        do {
            let participant = try factory(birth)
            node.isFormatted = true
            node.participant = participant
            node.image.waitingWritesUntilStop = nil
            trace.note(queue.now, node.replica.index, "starts as generation \(participant.generation)")
            if participant.keepsLog { watch(node, endpoint) }
            wire.witness.begins(participant.epoch, node.replica)
            if isFrail(node) || node.isNewcomer {
                guard judgeStart(node, participant) else { return }
            } else {
                wire.names.started(node.replica, generation: participant.generation)
                wire.witness.started(node.replica, promise: participant.promise, answer: participant.promiseAnswer())
            }
            node.commitIndex = 0
            node.executedSlot = 0
            node.role = .follower
            node.wasStranded = false
            // What a life promised binds the next one (PROTOCOL §2): its promise may be higher, never lower than was said.
            node.promise = .none
            node.wakeAt = .max
            node.pausedUntil = 0
            node.restless = 0
            observe(node, participant)
            wake(node, after: 0)
            offerLast(node)
        } catch {
            let stopped = node.image.isStopped || node.image.hasFailed
            trace.note(queue.now, node.replica.index, "does not start: \(error)")
            clear(node)
            if !stopped, node.program != scenario.newest, (error as? StorageError)?.code == .version {
                refusesVersions(node, "\(error)")
                return scheduleStart(node, after: 1_000_000)
            }
            if !stopped, node.hasForgotten, (error as? StorageError)?.code == .alreadyFormatted {
                // It stopped when its new disk was prepared, so this is an ordinary start.
                node.isFormatted = true
                return scheduleStart(node, after: 1_000_000)
            }
            if !stopped, node.isDamaged { return giveUp(node, for: .unreadableDisk) }
            guard stopped else {
                referee.report("replica \(node.replica) refuses to start: \(error)")
                return
            }
            // The machine stopped while it was starting.
            situations.refusedStarts += 1
            node.image.crash(.power)
            scheduleStart(node, after: random.below(20_000_000))
        }
    }
    /// What a life over a real log is watched for besides.
    private func watch(_ node: Node, _ endpoint: Endpoint) {
        if ledger.images == nil {
            ledger.images = images
            for node in members { images.watch(node.image, of: node.replica) }
        }
        if scenario.faults.contains(.memoryFlip) {
            wire.checksPayloads = true
            endpoint.watchFrames(writtenBy: node.image)
        }
    }

    /// Looks whether a life has ended itself, and whether it had to (ARCHITECTURE, storage rule 4).
    func ended(_ node: Node, _ participant: any Participant) {
        guard let failure = participant.failure else {
            referee.demand(
                !node.image.wasToldOfFailure,
                "replica \(node.replica) goes on after a write that failed; it must end and read back")
            return
        }
        if participant.isOutdated {
            refusesVersions(node, failure)
            return crash(node, .process, restartAfter: 1_000_000)
        }
        if endsAsRemoved(node, failure) { return }
        if scenario.mix == .combined, failure.cause == .memberReplaced { return rejoin(node) }
        let isExplained = node.image.hasFailed || node.image.flips > 0
        guard isExplained || node.isDamaged else {
            referee.report("replica \(node.replica) ends itself: \(failure.text)")
            return
        }
        if node.image.hasFailed {
            situations.endedByDisk += 1
        } else if node.image.flips > 0 {
            situations.endedByFlip += 1
        }
        trace.note(queue.now, node.replica.index, "ends itself: \(failure.text)")
        crash(node, .process, restartAfter: isExplained ? downTime() : 1_000_000)
    }

    /// A replica's machine loses its power and stays off until everything is healed.
    package func takeDown(_ replica: Int) {
        nodes[replica].isHeldDown = true
        crash(nodes[replica], .power, restartAfter: 0)
    }
    /// A replica's machine loses its power, and comes back soon.
    package func crashAndRestart(_ replica: Int) { crash(nodes[replica], .power, restartAfter: 1_000_000) }
    /// Batches of a replica's clients that were executed and wait for more copies.
    package func awaitingCopies(at replica: Int) -> Int { nodes[replica].clients?.batchesAwaitingCopies ?? 0 }

    func crash(_ node: Node, _ kind: DiskImage.Crash, restartAfter: UInt64) {
        guard node.isUp else { return }
        // Without disks a quorum must not end.
        if scenario.isVolatile {
            let mayEnd =
                memberOperator != nil
                ? node.place != .member || node.hasForgotten || mayLoseData(of: node)
                : scenario.mix != .returning || !nodes.contains(where: \.hasForgotten)
            guard isFrail(node), mayEnd else { return }
            node.hasForgotten = true
        }
        situations.crashes += 1
        noteLost(node)
        trace.note(queue.now, node.replica.index, "crashes (\(kind))")
        retire(node)
        clear(node)
        node.image.crash(kind)
        // Some machines stop again while they start.
        if phase == .faults, scenario.faults.contains(.crashAtWrite), random.below(3) == 0 {
            node.image.waitingWritesUntilStop = random.between(1, 12)
        }
        if !node.isHeldDown { scheduleStart(node, after: restartAfter) }
    }
    func clear(_ node: Node) {
        node.participant = nil
        node.endpoint?.close()
        node.endpoint = nil
        node.recording = nil
        node.execution = nil
        node.clients = nil
        node.wakeAt = .max
        node.ticket &+= 1
        node.diskEventsUntilCrash = nil
    }
    /// True where the disk operation that has just ended was the last before a planned crash.
    func countsDown(_ node: Node) -> Bool {
        guard let left = node.diskEventsUntilCrash else { return false }
        node.diskEventsUntilCrash = left > 1 ? left - 1 : nil
        guard left <= 1 else { return false }
        crash(node, random.below(3) == 0 ? .process : .power, restartAfter: downTime())
        return true
    }
    /// How long a replica stays down: mostly shortly, now and then for long.
    func downTime() -> UInt64 {
        switch random.below(8) {
        case 0: random.below(1_000_000)
        case 1: random.below(1_000_000_000)
        default: random.below(150_000_000)
        }
    }
}

// What lasts for a whole run: disks that stay full while replicas restart, and others who send as if they were members.
import TriremeCore

extension World {
    /// A ring of a lane's batches is kept for so many generations (PROTOCOL §8): with one more life something has to go.
    static let outlastingLives = Limits.generationsPerLane + 2

    func beginCircumstance() {
        guard let circumstance = scenario.circumstance else { return }
        situations.circumstances[circumstance.index] = 1
        switch circumstance {
        case .manyLives:
            for node in nodes where scenario.restarting.contains(node.replica) { node.image.lacksRoom = true }
            queue.schedule(WorldEvent(.restart, at: queue.now + scenario.lifeNanoseconds))
        case .copyOnWrite:
            // A log that is made without copy-on-write has its room; everything else may be refused.
            let refuses: DiskImage.Overwrites = random.below(2) == 0 ? .snapshots : .all
            for node in nodes { node.image.refusedOverwrites = refuses }
        case .unreadableSectors: for node in nodes where isFrail(node) { node.image.losesSectors = true }
        case .foreignCluster, .copiedMember:
            queue.schedule(
                WorldEvent(
                    .stranger, at: random.between(scenario.healAtNanoseconds / 4, scenario.healAtNanoseconds / 2)))
        case .narrowPath, .silentMulticast: wire.pathTrouble = scenario.pathTrouble
        case .bridgedMember:
            let member = Int(random.below(UInt64(nodes.count)))
            wire.leaveOnly((member + 1) % nodes.count, to: member)
        default: break
        }
    }

    /// Executing a command may take so long that its replica is suspected.
    func executeSlowly(_ node: Node) {
        guard let count = node.recording?.count, count >= node.nextSlowBatch else { return }
        node.nextSlowBatch = count + scenario.batchesPerSlowCommand
        node.pausedUntil = queue.now + scenario.timing.suspicionNanoseconds * 3 / 2
        situations.slowCommands += 1
    }

    /// One more life ends, of all that restart or of one of them, until enough have.
    func nextLife() {
        guard phase == .faults else { return }
        let who = nodes.filter { scenario.restarting.contains($0.replica) }
        for node in who { crash(node, random.below(3) == 0 ? .process : .power, restartAfter: random.below(500_000)) }
        queue.schedule(WorldEvent(.restart, at: queue.now + scenario.lifeNanoseconds))
    }
    /// Counts lives in a row after which no snapshot of their own was durable.
    func countLife(_ node: Node) {
        guard let participant = node.participant, participant.keepsLog else { return }
        node.livesWithoutSnapshot = participant.durableSnapshots > 0 ? 0 : node.livesWithoutSnapshot + 1
        if node.livesWithoutSnapshot == Self.outlastingLives { situations.outlasted += 1 }
    }

    // MARK: strangers

    /// Another cluster is founded on the segment, or a copy of a member's disk starts, at addresses that no member has.
    func letStrangersIn() {
        guard phase == .faults, neighbour == nil else { return }
        let copied = scenario.circumstance == .copiedMember
        let original = random.pick(nodes)
        guard !copied || original.isFormatted else {
            return queue.schedule(WorldEvent(.stranger, at: queue.now + 10_000_000))
        }
        var theirs = Scenario(seed: scenario.seed, quorums: scenario.quorums)
        theirs.timing = scenario.timing
        (theirs.packetMTUs, theirs.startsNewest) = (scenario.packetMTUs, scenario.startsNewest)
        theirs.batchBytes = scenario.batchBytes
        (theirs.segments, theirs.segmentBytes) = (scenario.segments, scenario.segmentBytes)
        theirs.snapshotPaddingBytes = scenario.snapshotPaddingBytes
        theirs.workload.intervalNanoseconds = 5_000_000
        theirs.healAtNanoseconds = copied ? .max / 4 : 200_000_000
        let strangers = World(theirs, trace: trace.named("stranger "), factory: factory)
        strangers.queue.skip(to: queue.now)
        trace.note(queue.now, nil, copied ? "a copy of \(original.replica) starts elsewhere" : "another cluster starts")
        neighbour = strangers
        wire.neighbour = strangers.wire
        strangers.wire.neighbour = wire
        strangers.wire.addresses = Wire.addresses(members: nodes.count, network: 2)
        strangers.wire.believesStrangers = scenario.believesStrangers
        if copied {
            // It is heard, and hears nobody: what others answer goes to the member's own address.
            strangers.wire.isDeaf = true
            strangers.wire.isCopy = true
            strangers.referee.isMute = true
            strangers.nodes[original.replica.index].become(original)
            for node in strangers.nodes where node.replica != original.replica { node.isHeldDown = true }
        }
        strangers.begin()
    }
    /// Everything that strangers do before this world's next event.
    func keepUp(_ strangers: World) {
        while strangers.queue.next < queue.next, strangers.step() {}
        if let violation = strangers.referee.violation {
            referee.report("the other cluster on the segment: \(violation.sentence)")
        }
    }
}

// Damage to the disks of the frail replicas, and what must follow: mended, refused, or the replica that forgot observes
// (PROTOCOL §9 ◆).
import TriremeCore

extension World {
    func isFrail(_ node: Node) -> Bool { scenario.frail.contains(node.replica) }

    /// One fault of storage, now and then.
    func damageSomething() {
        guard !scenario.damage.isEmpty, random.below(2) == 0 else { return }
        let frail = members.filter { isFrail($0) && !$0.isRetired }
        guard !frail.isEmpty else { return }
        let node = random.pick(frail)
        switch random.pick(scenario.damage) {
        case .rot:
            guard memberOperator == nil || node.isDamaged || mayLoseData(of: node) else { return }
            noteDamage(at: node)
            situations.rots += 1
            let hit = node.image.rot()
            trace.note(queue.now, node.replica.index, "rot hits \(hit)")
        case .misdirection:
            guard node.isUp else { return }
            noteDamage(at: node)
            node.image.misdirects = true
        case .forgetting:
            guard node.isUp else { return }
            noteDamage(at: node)
            crash(node, .process, restartAfter: random.below(40_000_000))
            let count = random.below(3) == 0 ? node.image.undo.count / 2 : Int(random.below(60))
            trace.note(queue.now, node.replica.index, "its disk forgets \(count) writes")
            situations.forgotten += 1
            node.image.forget(count)
        case .replacement:
            guard mayLoseData(of: node) else { return }
            if node.isUp { crash(node, .power, restartAfter: downTime()) }
            replaceDisk(of: node)
        }
    }
    private func noteDamage(at node: Node) {
        node.isDamaged = true
        images.distrust(node.replica)
    }

    /// Whether every command stays on some disk without this one. The combined mix goes as far as the quorums allow.
    func mayLoseData(of node: Node) -> Bool {
        if let memberOperator { return mayLoseDataAmongChanges(node, memberOperator) }
        let lost = nodes.filter { !$0.isFormatted || $0.hasForgotten || $0.isEvicted }
        guard scenario.mix == .combined, !lost.isEmpty else { return lost.isEmpty }
        return !lost.contains { $0 === node || $0.incarnation == 0 }
            && scenario.mayLose(MemberSet((lost + [node]).map(\.replica.index)))
    }
    func replaceDisk(of node: Node) {
        trace.note(queue.now, node.replica.index, "gets an empty disk")
        situations.replacedDisks += 1
        if ledger.images != nil { images.replace(node.replica, by: node.image) }
        node.image.replace()
        (node.isFormatted, node.isDamaged) = (false, false)
        (node.hasForgotten, node.isEvicted) = (true, false)
    }

    /// A replica has started and said nothing yet. What it told before must be in what it found, or somebody must remember it: a
    /// loss that nobody who lives remembers is beyond what can be found out, and beyond this model. Returns whether it may live.
    func judgeStart(_ node: Node, _ participant: any Participant) -> Bool {
        let me = node.replica
        let isUsed = !wire.names.isNew(participant.generation, of: me)
        // It was readmitted, and ended before it could tell anybody.
        if scenario.mix.changesMembers, wire.witness.mustObserve(me), !participant.isForgetful {
            wire.witness.takesPartAgain(me, decided: participant.commitIndex)
        }
        // What it lost once is lost, though its disk may have forgotten that it knew.
        let hasLost =
            wire.witness.hasTold(me, more: participant.promise, participant.promiseAnswer(), participant.reached)
            || wire.witness.mustObserve(me)
        if !node.isDamaged, isUsed || (hasLost && !participant.isForgetful) {
            referee.report("replica \(me) starts with less than it has said, and its disk has kept everything since")
            return false
        }
        if isUsed || (hasLost && !participant.isForgetful) {
            let isRemembered = nodes.contains {
                // Whoever is about to end may not get to say it.
                guard $0 !== node, !$0.image.hasFailed, $0.image.flips == 0,
                    let memory = $0.participant?.memory(of: me, asked: participant.generation)
                else {
                    return false
                }
                return isUsed ? memory.generation >= participant.generation : participant.lacks(memory)
            }
            guard isRemembered else {
                giveUp(node, for: .unrememberedLoss)
                return false
            }
            situations.exposures += 1
            trace.note(queue.now, me.index, "has lost what others remember")
            wire.witness.observes(me)
            holdFaults(for: 12 * scenario.timing.suspicionNanoseconds)
        } else if participant.isForgetful {
            situations.forgetful += 1
            wire.witness.observes(me)
        } else {
            wire.witness.started(me, promise: participant.promise, answer: participant.promiseAnswer())
        }
        if !isUsed { wire.names.started(me, generation: participant.generation) }
        return true
    }
    /// The exchange of a start is not disturbed: whoever remembers is heard before others are enough.
    private func holdFaults(for time: UInt64) {
        faultsHeldUntil = queue.now + time
        wire.openAllLinks()
        wire.conditions = LinkConditions()
        for node in nodes {
            node.pausedUntil = min(node.pausedUntil, queue.now)
            node.diskEventsUntilCrash = nil
            node.image.mend()
            wake(node, after: 0)
        }
    }

    /// Its disk is of no more use. Where there is an operator it gets a new one, and otherwise it is down for good.
    func giveUp(_ node: Node, for excuse: Excuse) {
        trace.note(queue.now, node.replica.index, "is given up: \(excuse.rawValue)")
        if node.isUp { retire(node) }
        clear(node)
        node.image.endLife()
        guard memberOperator == nil else {
            guard node.place == .member else { return scrap(node) }
            replaceDisk(of: node)
            return scheduleStart(node, after: 1_000_000)
        }
        excuses.insert(excuse)
        node.isRetired = true
    }
}

extension Scenario {
    /// An empty disk.
    func disk(of replica: ReplicaID, queue: EventQueue, random: CoreRandom, referee: Referee) -> DiskImage {
        let image = DiskImage(
            replica: replica, queue: queue, random: random, referee: referee, segments: segments,
            segmentBytes: segmentBytes)
        image.latencyNanoseconds = diskLatencyNanoseconds
        image.isFrail = !damage.isEmpty && frail.contains(replica)
        image.isVolatile = isVolatile
        return image
    }

    func mayLose(_ lost: MemberSet) -> Bool { quorums.mayLose(lost) }
    var mayLoseAnyOne: Bool {
        (0..<members).allSatisfy {
            var one = MemberSet()
            one.insert(ReplicaID($0))
            return mayLose(one)
        }
    }

    /// Bad disks, and a snapshot that cannot be read any more.
    mutating func drawLosses() {
        drawDamage()
        // The others can elect and decide without that one, and have kept everything.
        losesSnapshot =
            frail.bits == 0 && mayLoseAnyOne && seed % 3 == 0
    }

    /// One seed in four has a few replicas whose disks are bad, or that have none: as many as may be lost and the rest still
    /// elect, decide and hold a copy of everything.
    mutating func drawDamage() {
        var random = CoreRandom(seed: seed &* 0xD1B5_4A32_D192_ED03 &+ 0xDA3A)
        guard random.below(4) == 0 else { return }
        for _ in 0..<4 * members {
            var more = frail
            more.insert(ReplicaID(Int(random.below(UInt64(members)))))
            if mayLose(more) { frail = more }
        }
        guard frail.bits != 0 else { return }
        if random.below(6) == 0 {
            isVolatile = true
            retainedBatches = 64 * members
        } else {
            damage = DamageFault.ofBadDisks.filter { _ in random.below(3) != 0 }
            if damage.isEmpty { damage = [.rot] }
            if damage.contains(.rot) { scrubNanoseconds = 200_000_000 }
        }
        if !faults.contains(.crash) { faults.append(.crash) }
    }
}

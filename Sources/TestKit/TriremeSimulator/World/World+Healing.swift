// What is put right, and what is asked of those who have no excuse any more.
import TriremeCore

extension World {
    func nextPhase() {
        switch phase {
        case .faults:
            // Who has lost something is told so before power is cut again: else those who remember forget it, too.
            guard queue.now >= faultsHeldUntil else { return schedulePhase(after: faultsHeldUntil - queue.now) }
            heal()
        case .settling: beginProgress()
        case .progress: judgeStandstill()
        case .done: break
        }
    }

    /// The bound has passed, and not all that was asked for is done.
    private func judgeStandstill() {
        guard !isHopeful else {
            traceAccounts()
            referee.report(
                "no progress: \(scenario.progressBoundNanoseconds / 1_000_000) ms after \(asked == .all ? "healing" : "quorum \(healed) healed") "
                    + machines.map { "replica \($0.replica) \(standing($0))" }.joined(separator: ", ")
                    + (callers.map { "; \($0.waitingCount) requests and \($0.book.pendingTimers) timers wait" } ?? "")
                    + (areChangesFinished ? "" : "; a change is not finished in the \(epochs.newest.membership)"))
            return
        }
        excuses.insert(.tooFewDisks)
        if asked == .quorum { healAll() } else { endRun() }
    }

    func traceAccounts() {
        for node in nodes { trace.note(queue.now, node.replica.index, node.participant?.account ?? "is down") }
    }
    func standing(_ node: Node) -> String {
        guard let recording = node.recording else { return "is down" }
        return
            "has executed \(recording.count) of \(ledger.items.count) batches (\(node.role), slot \(node.commitIndex)"
            + (node.wasStranded ? ", needs a snapshot)" : ")")
            + (node.participant?.isForgetful == true ? " and does not vote" : "")
            + (recording.isChanged ? " and has another state" : "")
            + (node.clients?.hasReadLast == false ? " and has not answered the last read" : "")
    }

    private func heal() {
        for member in nodes.indices { endFrozen(member) }
        guard scenario.mix != .distant else { return healOnly(survivors, others: [.down]) }
        // Half of the runs end their faults with a loss of power everywhere: what was acknowledged is on the disks.
        if random.below(2) == 0, scenario.faults.contains(where: { $0 == .crash || $0 == .crashAll }) { crashAll() }
        // The exchange of a start that may have forgotten is not disturbed.
        if scenario.healsQuorumFirst, queue.now >= faultsHeldUntil, let quorum = drawQuorum() {
            healOnly(quorum)
        } else {
            healAll()
        }
    }

    // MARK: everybody

    /// Every link is good, every replica is up or starts; nothing new goes wrong.
    func healAll() {
        asked = .all
        healed = MemberSet.first(nodes.count)
        finalCommands.removeAll()
        trace.note(queue.now, nil, "everything is healed")
        wire.openAllLinks()
        calmLinks()
        for node in nodes { mend(node) }
        settle()
    }
    private func calmLinks() {
        if scenario.faultyLinks != nil { wire.drops = nil }
        (wire.conditions, wire.rates, wire.packetSwitch) = (LinkConditions(), nil, nil)
        wire.conditions.delayNanoseconds = scenario.links.delayNanoseconds
        if scenario.circumstance == .lastingLoss { wire.conditions = scenario.links }
    }
    private func settle() {
        phase = .settling
        schedulePhase(after: scenario.settleNanoseconds)
    }
    /// Runs until everything is healed. The settling then takes as long as the judge needs.
    func settleUnderLoad(_ plan: RecoveryPlan) {
        while phase != .settling || asked != .all { guard step() else { return } }
        schedulePhase(after: .max / 4)
        // A clock of another speed is a fault too: for as long as it lasts, batches wait for wrong due times (PROTOCOL §7).
        for node in nodes {
            node.changeRate(1_024, at: queue.now)
            wake(node, after: 0)
        }
        var judge = RecoveryJudge(plan, in: self)
        judge.judgeHealing()
        schedulePhase(after: 0)
    }
    private func mend(_ node: Node) {
        node.image.mend()
        node.image.lacksRoom = false
        node.image.waitingWritesUntilStop = nil
        node.diskEventsUntilCrash = nil
        node.clients?.isOpen = false
        node.isHeldDown = false
        finishUpgrade(node)
        if node.isUp {
            node.pausedUntil = 0
            wake(node, after: 0)
        } else {
            node.startsAt = nil
            scheduleStart(node, after: random.below(10_000_000))
        }
    }

    // MARK: a quorum alone

    /// How a replica fares that is not of the quorum that heals.
    private enum Affliction: CaseIterable { case down, isolated, deaf, mute, stalled, slow, full, paused, halfHeard }

    /// A random set of replicas that can elect and decide, if that leaves somebody out: of those that have kept everything.
    private func drawQuorum() -> MemberSet? {
        let quorums = scenario.quorums
        var members = nodes.indices.filter { !isFrail(nodes[$0]) && !nodes[$0].hasLostSnapshot }
        var quorum = MemberSet()
        var isOne: Bool { quorums.isPhase1(quorum) && quorums.isClassic(quorum) }
        // As few as they happen to be, or now and then more.
        var more = random.below(4) == 0 ? Int(random.below(UInt64(nodes.count))) : 0
        while !members.isEmpty, !isOne || more > 0 {
            if isOne { more -= 1 }
            quorum.insert(ReplicaID(members.remove(at: Int(random.below(UInt64(members.count))))))
        }
        return isOne && quorum.count < nodes.count ? quorum : nil
    }

    private func healOnly(_ quorum: MemberSet, others afflictions: [Affliction] = Affliction.allCases) {
        asked = .quorum
        healed = quorum
        trace.note(queue.now, nil, "quorum \(quorum) is healed")
        wire.openAllLinks()
        calmLinks()
        for node in nodes {
            if quorum.contains(node.replica) { mend(node) } else { afflict(node, random.pick(afflictions)) }
        }
        settle()
    }
    private func afflict(_ node: Node, _ affliction: Affliction) {
        trace.note(queue.now, node.replica.index, "is left \(affliction)")
        node.clients?.isOpen = false
        node.image.stalledUntil = 0
        let i = node.replica.index
        switch affliction {
        case .down:
            node.isHeldDown = true
            crash(node, .power, restartAfter: 0)
        case .isolated, .deaf, .mute:
            for other in nodes.indices where other != i {
                if affliction != .mute { wire.setLink(from: other, to: i, open: false) }
                if affliction != .deaf { wire.setLink(from: i, to: other, open: false) }
            }
        case .halfHeard:
            for other in nodes.indices where other != i {
                wire.setLink(from: other, to: i, open: random.below(2) == 0)
                wire.setLink(from: i, to: other, open: random.below(2) == 0)
            }
        case .stalled: node.image.stalledUntil = .max / 4
        case .slow: node.image.trouble.latencyFactor = 1_000
        case .full: node.image.trouble.isFull = true
        case .paused: node.pausedUntil = .max / 4
        }
    }

    // MARK: progress

    private func beginProgress() {
        phase = .progress
        for node in nodes where !isExcused(node) { offerLast(node) }
        if asked == .all { callers?.beginLast() }
        schedulePhase(after: scenario.progressBoundNanoseconds)
    }
    /// What is asked of a replica in the end; of one that is down, when it has started. What an earlier life was offered may have
    /// gone with it (a flip of memory is found only when the batch is executed): it is offered anew.
    func offerLast(_ node: Node) {
        guard phase == .progress, healed.contains(node.replica), serves(node), let clients = node.clients else {
            return
        }
        finalCommands.removeAll { $0.by === node }
        let range = clients.offer(scenario.finalCommands)
        trace.note(queue.now, node.replica.index, "is offered the last commands \(range)")
        finalCommands.append((node, range))
        wake(node, after: 0)
    }
    /// A replica that was given up or removed owes nothing.
    private func isExcused(_ node: Node) -> Bool { node.isRetired || node.place != .member }
    /// Whether it has to execute commands and to serve clients.
    private func serves(_ node: Node) -> Bool { !isExcused(node) && !node.isWitness }
    /// Whether the disks that the world has left alone are a quorum, or can bring the one other back.
    var isHopeful: Bool {
        // The operator asks for nothing that leaves too few.
        guard memberOperator == nil else { return true }
        let quorums = epochs.newest.quorums
        let running = nodes.filter { healed.contains($0.replica) && !isExcused($0) }
        let able = MemberSet(running.filter { !$0.mayLackData }.map(\.replica.index))
        return quorums.isPhase1(able) && quorums.isClassic(able)
            || running.count == nodes.count && quorums.mayRestore(quorums.seats.subtracting(able))
    }

    /// Goes on when everything that was asked for is executed by all that were asked.
    func checkProgress() {
        // This comes first, since a replica that remembers a verdict takes no commands.
        if scenario.diverging != nil, !areStatesAlike { return settleDispute() }
        while let (node, range) = finalCommands.last {
            guard !isExcused(node) else {
                finalCommands.removeLast()
                continue
            }
            guard book.commands[range.upperBound - 1].isExecuted, range.allSatisfy({ book.commands[$0].isExecuted })
            else {
                return
            }
            finalCommands.removeLast()
        }
        for node in nodes where healed.contains(node.replica) && serves(node) {
            guard let recording = node.recording, recording.count == ledger.items.count else { return }
        }
        guard areChangesFinished else { return }
        // Everybody is up and has kept everything since: nobody stays outside.
        if scenario.mix.changesMembers,
            nodes.contains(where: { $0.participant?.isForgetful != false && !isExcused($0) })
        {
            return
        }
        // Nobody lacks a disk, and all hear one another: every client gets its outcomes, also one that waits for more copies.
        if asked == .all, scenario.frail.bits == 0, scenario.circumstance != .bridgedMember,
            nodes.contains(where: { serves($0) && $0.clients?.unfinished != 0 })
        {
            return
        }
        guard areReadsServed() else { return }
        guard asked == .all else {
            // Where all are excused nothing was shown.
            if isHopeful { situations.quorumsAlone += 1 } else { excuses.insert(.tooFewDisks) }
            return healAll()
        }
        if areCallersServed { endRun() }
    }

    /// Every request has its outcome. Then, without further commands, every timer has fired and every session has expired everywhere.
    private var areCallersServed: Bool {
        guard let callers else { return true }
        return callers.waitingCount == 0 && callers.book.pendingTimers == 0
            && nodes.allSatisfy { !serves($0) || $0.execution?.isAtRest == true }
    }

    /// Asks each healed replica for a linearizable read. The last commands are executed by now, so no batch of theirs serves it.
    private func areReadsServed() -> Bool {
        // Such a member hears no Q1, and its cluster has no empty batches.
        guard scenario.workload.reads != nil, scenario.circumstance != .bridgedMember else { return true }
        let asked = nodes.filter { healed.contains($0.replica) && serves($0) }
        for node in asked where node.clients?.beginLastRead() == true { wake(node, after: 0) }
        return asked.allSatisfy { $0.clients?.hasReadLast == true }
    }

    private func endRun() {
        if let lost = book.firstLost { referee.report("command \(lost) was acknowledged and is not in the order") }
        if nodes.contains(where: { $0.place == .removed }) { excuses.insert(.oldKey) }
        phase = .done
    }
}

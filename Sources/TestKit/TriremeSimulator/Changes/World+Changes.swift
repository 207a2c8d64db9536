// The machines behind the members: new ones start, removed ones exit, and some of those come back (PROTOCOL §10, roles).
import TriremeCore

extension World {
    /// Machines that run, or will start again.
    var machines: [Node] { nodes.filter { $0.place == .member || $0.place == .removed } }
    var members: [Node] { nodes.filter { $0.place == .member } }

    /// The operator's turn.
    func operate() {
        guard let memberOperator else { return }
        queue.schedule(WorldEvent(.change, at: queue.now + memberOperator.nextPause()))
        let epoch = epochs.newest
        for node in nodes where node.place != .member && epoch.shape.members.contains(node.replica) {
            if phase != .faults || random.below(4) > 0 { bringMachine(to: node) }
        }
        if let asked = memberOperator.pursue(among: members.filter(\.isUp), now: queue.now) { wake(asked, after: 0) }
        guard phase == .faults else { return }
        if random.below(4) == 0 { restartRemoved(random.pick(nodes)) }
        let aimedAt = MemberSet(members.filter { !$0.isUp || $0.role == .sequencer }.map(\.replica.index))
        if let request = memberOperator.draw(in: epoch, lost: lostMembers, aimedAt: aimedAt) { prepare(request) }
    }

    private func prepare(_ request: ShapeChange) {
        let node = nodes[request.member.index]
        let what = request.action == .keep ? "other quorums" : "\(request.action) \(request.member) as \(request.role)"
        trace.note(queue.now, nil, "the operator asks: \(what)")
        if request.action == .add {
            // No entry can close an incarnation that no member has heard of. Its machine has to be off before the number is used again.
            let since = epochs.newest.membership.seats[node.replica.index].since
            if !node.isFormatted || !wire.names.isNew(since, of: node.replica) { scrap(node) }
        } else if request.action == .assign, request.role == .vacant, node.place == .member, random.below(4) == 0,
            epochs.newest.quorums.mayLose(MemberSet([node.replica.index]))
        {
            takeDown(node.replica.index)
        }
    }

    /// A slot is decided for the first time.
    func noteDecided(_ entry: Entry, slot: UInt64) {
        let former = epochs.newest
        if slot > 1, slot == former.membership.slot + 1, ledger.images != nil { images.checkTakenOver(by: former) }
        guard entry.kind == .members, epochs.begin(entry.membership(at: slot)), let memberOperator else { return }
        let next = epochs.newest
        trace.note(queue.now, nil, "decided: \(next.membership)")
        let hadFounders = !memberOperator.founders.isEmpty
        memberOperator.follow(next)
        situations.changes.count(from: former.shape, to: next.shape)
        if hadFounders, memberOperator.founders.isEmpty { situations.changes.runsWithoutFounders += 1 }
        for member in next.shape.leaving.subtracting(former.shape.leaving) where nodes[member.index].role == .sequencer
        {
            situations.changes.removedSequencers += 1
        }
        for node in members where !next.shape.members.contains(node.replica) {
            if !node.isUp { situations.changes.removedWhileDown += 1 }
            node.place = .removed
            node.files = epochs.lastEpochs(of: node.replica).map(\.number)
            images.drop(node.replica)
        }
    }

    // MARK: Machines

    /// A machine with an empty directory joins under a number that the order has added.
    private func bringMachine(to node: Node) {
        if node.incarnation > 0 { situations.changes.reusedNumbers += 1 }
        if node.isUp, phase == .faults {
            situations.changes.removedBesideSuccessor += 1
            endFrozen(node.replica.index)
            setAside(node)
        } else {
            scrap(node)
            node.image.replace()
        }
        trace.note(queue.now, node.replica.index, "is a new machine")
        wire.witness.forget(node.replica)
        wire.absent.remove(node.replica)
        images.watch(node.image, of: node.replica)
        node.becomeNewcomer(isWitness: epochs.newest.shape.stateless.contains(node.replica))
        scheduleStart(node, after: random.below(5_000_000))
    }

    /// A removed machine is switched off for good.
    func scrap(_ node: Node) {
        endFrozen(node.replica.index)
        switchOff(node)
        node.place = .none
    }
    private func switchOff(_ node: Node) {
        node.place = .exited
        crash(node, .process, restartAfter: 0)
        node.startsAt = nil
        if frozen[node.replica.index] == nil { wire.absent.insert(node.replica) }
    }

    /// Somebody starts a removed machine again, with its old directory.
    private func restartRemoved(_ node: Node) {
        guard node.place == .exited || node.place == .removed && node.isHeldDown else { return }
        situations.changes.removedStarts += 1
        (node.place, node.isHeldDown) = (.removed, false)
        wire.absent.remove(node.replica)
        scheduleStart(node, after: random.below(5_000_000))
    }

    /// Whether a replica has ended because the order has removed it.
    func endsAsRemoved(_ node: Node, _ failure: Sentence) -> Bool {
        guard node.place == .removed else {
            referee.demand(
                failure.cause != .memberRemoved,
                "replica \(node.replica) ends as if it was removed, and it is a member")
            return false
        }
        guard failure.cause == .memberRemoved || failure.cause == .memberReplaced else { return false }
        trace.note(queue.now, node.replica.index, "exits: \(failure.text)")
        situations.changes.removedExits += 1
        switchOff(node)
        return true
    }

    /// The cluster file of a start: that of any epoch in which the machine was a member.
    func drawFile(for node: Node) -> ListedMembers {
        guard scenario.changes != nil else { return ListedMembers() }
        let choices = node.place == .removed ? node.files : epochs.lastEpochs(of: node.replica).map(\.number)
        let epoch = epochs[random.pick([choices[0], random.pick(choices), choices[choices.count - 1]])]
        guard epoch.membership.shape != nil else { return ListedMembers() }
        situations.changes.startsWithLaterFile += 1
        return ListedMembers(epoch: epoch.number, members: epoch.shape.members)
    }

    // MARK: What is asked of them

    /// Members whose promises and votes may be lost. A newcomer has made none.
    private var lostMembers: MemberSet {
        let lost = members.filter {
            $0.isDamaged || !$0.isNewcomer && (!$0.isFormatted || $0.hasForgotten || $0.isEvicted)
        }
        return MemberSet(lost.map(\.replica.index))
    }

    /// Whether a member may lose its data, in the last epoch that has decided something and in all that may follow it.
    func mayLoseDataAmongChanges(_ node: Node, _ memberOperator: MemberOperator) -> Bool {
        var lost = lostMembers
        guard node.place == .member, node.isFormatted, !lost.contains(node.replica) else { return false }
        lost.insert(node.replica)
        return epochs.quorums(from: entries.cut(max(1, entries.highest) - 1).epoch).allSatisfy {
            memberOperator.mayLose(lost, under: $0)
        }
            && memberOperator.mayLose(lost, after: epochs.newest)
    }

    func checkWitness(_ node: Node, _ participant: any Participant) {
        referee.demand(
            participant.ownSnapshots == 0 && node.recording?.count == 0 && node.recording?.restores == 0,
            "replica \(node.replica) is a witness, and executes commands or writes a snapshot of its own")
    }

    /// Whether every change is finished, every member has reached its epoch, and every removed machine has exited.
    var areChangesFinished: Bool { areChangesFinished(executedSlot: ledger.items.last?.slot ?? 0) }
    func areChangesFinished(executedSlot: UInt64) -> Bool {
        guard let memberOperator else { return true }
        let epoch = epochs.newest
        guard memberOperator.request == nil, epoch.shape.leaving.isEmpty,
            epoch.shape.joining.isEmpty || !epoch.quorums.areMajorities
        else { return false }
        return nodes.allSatisfy { node in
            guard !epoch.shape.members.contains(node.replica) else {
                return node.place == .member && node.participant?.epoch == epoch.number
                    && node.executedSlot >= executedSlot
            }
            return node.place != .removed || wire.encryption?.keys.lacksNewestSecret(node.replica.index) == true
        }
    }
}

// Machines that lose their places: processes that freeze and thaw beside a successor, and members that an operator evicts
// (PROTOCOL §9 incarnations, §10 members).
import TriremeCore

extension World {
    /// Now and then a machine freezes or is evicted, and another one joins.
    func replaceMachine() {
        let nodes = members
        let sequencer = nodes.first { $0.role == .sequencer && $0.isUp }
        let node = random.pick([sequencer ?? random.pick(nodes), random.pick(nodes)])
        guard node.isUp, nodes.count > 1, mayLoseData(of: node) else { return }
        switch random.below(8) {
        case 0...3: freeze(node)
        case 4:
            let asked = random.pick(nodes.filter { $0 !== node })
            trace.note(queue.now, asked.replica.index, "is asked to evict \(node.replica)")
            node.isEvicted = true
            asked.participant?.change(SeatChange(node.replica))
            wake(asked, after: 0)
        default: break
        }
    }

    /// A replica has found out that the others refuse its directory. Its operator follows the advice.
    func rejoin(_ node: Node) {
        referee.demand(
            entries.hasEvicted(node.replica, node.participant?.generation ?? .zero),
            "replica \(node.replica) ends as if it was replaced, and no entry says so")
        situations.evictions += 1
        crash(node, .process, restartAfter: 1_000_000)
        replaceDisk(of: node)
    }

    private func freeze(_ node: Node) {
        guard frozen[node.replica.index] == nil else { return }
        trace.note(queue.now, node.replica.index, "freezes, and another machine joins in its place")
        setAside(node)
        wire.witness.freezes(node.replica)
        // A frozen learner may thaw and be promoted before its successor is heard. The successor then lacks a voter's data.
        if isFrail(node) { node.isNewcomer = false }
        replaceDisk(of: node)
        scheduleStart(node, after: random.below(5_000_000))
    }

    /// The running process goes on later, beside whatever starts in its place on another disk.
    func setAside(_ node: Node) {
        retire(node)
        let process = node.splitOff(
            leaving: scenario.disk(of: node.replica, queue: queue, random: random.fork(), referee: referee))
        node.image.trace = process.image.trace
        process.endpoint?.isSuperseded = true
        process.frozenHears = MemberSet(bits: UInt16(random.below(1 << UInt64(nodes.count))))
        process.pausedUntil = queue.now + random.below(40 * scenario.timing.suspicionNanoseconds)
        frozen[node.replica.index] = process
        wake(process, after: 0)
        clear(node)
    }

    /// The frozen process whose turn, disk or send an event belongs to.
    func frozenProcess(of event: WorldEvent) -> Node? {
        guard event.incarnation > 0, let process = frozen[Int(event.replica)] else { return nil }
        return process.incarnation == Int(event.incarnation) ? process : nil
    }

    /// Both machines have the member's address. Once the old one has thawed, some members' datagrams reach it too.
    func deliverToThawed(_ event: WorldEvent) {
        guard let process = frozen[Int(event.replica)], process.pausedUntil <= queue.now,
            process.frozenHears?.contains(wire.pool[event.index].from) == true
        else { return }
        wire.pool.hold(event.index)
        if wire.arrive(event.index, at: process.endpoint) { wake(process, after: 1_000) }
    }

    /// Nothing binds a thawed process any more, except that what it decides and executes is what everybody does.
    func observeThawed(_ process: Node, _ participant: any Participant) {
        situations.thawedTurns += 1
        observeOrder(process, participant)
        guard let failure = participant.failure else { return }
        trace.note(queue.now, process.replica.index, "its thawed process ends: \(failure.text)")
        if failure.cause == .memberReplaced { situations.thawedEnds += 1 }
        endFrozen(process.replica.index)
    }

    func endFrozen(_ member: Int) {
        guard let process = frozen.removeValue(forKey: member) else { return }
        clear(process)
        process.image.endLife()
        process.image.changed = nil
    }
}

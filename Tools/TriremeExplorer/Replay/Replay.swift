// One path, by replicas that live through it: no state is written down or taken back, as an exploration does it.
import TriremeCore

/// A path that cannot be followed; one sentence.
package struct ReplayError: Error, CustomStringConvertible {
    package let description: String
}

/// Processes that take one step after another. What is heard at once in an exploration is heard at once here.
package final class Replay {
    let bounds: Bounds
    let vocabulary: Vocabulary
    /// By ``Step/process``; `nil` for a frozen one that does not exist.
    private(set) var nodes: [Node?]
    private(set) var judge: Judge
    private var ledger = 0
    private(set) var left: Budget
    /// What is in flight, in the order in which it was first sent: its place here is what the words of a path name.
    private(set) var underWay: [MessageID] = []
    private var isUnderWay: Set<MessageID> = []
    private var proposals: [Proposed] = []
    private var asked: [MessageID] = []
    /// The turns that the last step consisted of, answers included.
    private(set) var taken: [Step] = []
    /// Whether one of them decided a slot, readmitted its process or ended it.
    private var matters = false
    private(set) var path: [Step] = []
    /// The first thing that is wrong, if anything is.
    package private(set) var finding: String?
    /// What happened, one step a line, if this replay narrates.
    package private(set) var lines: [String] = []
    private let narrates: Bool

    package convenience init(_ bounds: Bounds) { self.init(bounds, Vocabulary(members: bounds.members)) }

    /// With the numbers of an exploration.
    init(_ bounds: Bounds, _ vocabulary: Vocabulary, narrates: Bool = true, steps: PathSteps? = nil) {
        self.bounds = bounds
        self.vocabulary = vocabulary
        self.narrates = narrates
        nodes = Founding.nodes(bounds, vocabulary, steps: steps) + Array(repeating: nil, count: bounds.members)
        judge = Judge(bounds, vocabulary: vocabulary)
        left = bounds.budget
    }

    /// The numbers of the entries that were decided so far.
    var decided: [UInt16] { judge.ledgers[ledger] }
    /// The epoch that the order has reached.
    var epoch: DecidedEpoch { judge.epochs.at(UInt64(decided.count + 1), in: decided) }

    /// Whether the replicas' windows hold what the next steps may propose.
    var hasRoom: Bool { proposals.last?.slot ?? 0 < bounds.windowSlots / 2 }
    var facts: [Facts] { nodes.compactMap { $0?.facts } }

    /// Whether the processes and the messages in flight allow a step, whatever it costs.
    func allows(_ step: Step) -> Bool {
        if case .deliver(let message) = step.choice, !isUnderWay.contains(message) { return false }
        if step.choice == .join, !awaitsMachine(step.process) { return false }
        return step.isPossible(members: bounds.members) { nodes[$0] != nil }
            && nodes[step.process]?.allows(step.choice) == true
    }

    func take(_ step: Step) throws(ReplayError) {
        var left = left
        guard left.pay(step.choice) else {
            throw ReplayError(description: "the path has more \(Budget.name(of: step.choice)!) than its bounds allow")
        }
        let isAllowed = allows(step)
        if isAllowed, step.choice == .join { seatMachine(step.process) }
        guard isAllowed, let node = nodes[step.process] else {
            throw ReplayError(description: "\(name(step.process)) cannot do this now: \(word(step))")
        }
        self.left = left
        path.append(step)
        var line = narrates ? title(step) : ""
        let (role, commitIndex) = (node.core.election.role, node.core.learner.commitIndex)
        let (firstSent, judged) = (underWay.count, proposals.count)
        (taken, asked, matters) = ([], [], false)
        if step.choice == .freeze { nodes[bounds.members + step.process] = copy(node) }
        turn(step)
        if narrates { line += outcome(at: node, role: role, commitIndex: commitIndex) }
        send(node.sent)
        if step.choice.restarts, left.restarts == 0, !bounds.isLate {
            for process in nodes.indices { answer(Step(process, .forgetOrder)) }
        }
        if narrates { lines.append(line + sentText(from: firstSent)) }
        guard finding == nil, matters || proposals.count > judged else { return }
        finding = judge.judge(proposals, Array(proposals[..<judged]), facts, ledger: &ledger)
    }

    // MARK: Machines that join

    /// Whether the order has added a member since its present machine joined.
    private func awaitsMachine(_ process: Int) -> Bool {
        guard bounds.hasChanges, process < bounds.members, let node = nodes[process] else { return false }
        let epochs = judge.epochs.all(in: decided).drop { $0.number < node.joinedIn }
        let isMember = epochs.map { $0.shape.members.contains(node.id) }
        return isMember.last == true && isMember.contains(false)
    }
    private func seatMachine(_ member: Int) {
        guard let former = nodes[member] else { return }
        let epoch = epoch
        let file = JoinFile(
            listed: ListedMembers(epoch: epoch.number, members: epoch.shape.members),
            isWitness: epoch.shape.stateless.contains(former.id))
        let goesOn = !former.isAbsent && !former.isReplaced && nodes[bounds.members + member] == nil
        if goesOn { nodes[bounds.members + member] = former }
        nodes[member] = former.successor(file: file, since: epoch.members.seats[member].since, goesOn: goesOn)
    }

    // MARK: Going back

    /// A point of the path, with the states that the processes had there. A state is saved before its first turn after that point.
    private struct Mark {
        var states: [ObjectIdentifier: (node: Node, bytes: [UInt8], reader: Reader)] = [:]
        let nodes: [Node?]
        let left: Budget
        let ledger: Int
        let counts: (steps: Int, messages: Int, proposals: Int)
    }
    private var mark: Mark?

    /// ``rewind()`` comes back to here from now on.
    func setMark() {
        mark = Mark(nodes: nodes, left: left, ledger: ledger, counts: (path.count, underWay.count, proposals.count))
    }
    func rewind() {
        guard let mark else { return }
        (nodes, left, ledger) = (mark.nodes, mark.left, mark.ledger)
        for state in mark.states.values {
            state.bytes.withUnsafeBufferPointer { state.node.load($0) }
            state.node.reader = state.reader
        }
        isUnderWay.subtract(underWay[mark.counts.messages...])
        underWay.removeSubrange(mark.counts.messages...)
        proposals.removeSubrange(mark.counts.proposals...)
        path.removeSubrange(mark.counts.steps...)
    }

    // MARK: Turns

    private func copy(_ node: Node) -> Node {
        let copy = Node(node.id, bounds, vocabulary, file: node.file)
        copy.load(node.save())
        (copy.reader, copy.steps, copy.retention) = (node.reader, node.steps, node.retention)
        (copy.pathSteps, copy.disk) = (node.pathSteps, node.disk)
        return copy
    }

    private func turn(_ step: Step) {
        guard let node = nodes[step.process] else { return }
        let (commitIndex, wasForgetful) = (node.core.learner.commitIndex, node.isForgetful)
        if mark?.states[ObjectIdentifier(node)] == nil {
            mark?.states[ObjectIdentifier(node)] = (node, Array(node.save()), node.reader)
        }
        if step.choice == .read { node.admitRead(decidedSlots: UInt64(decided.count)) }
        node.take(step.choice)
        taken.append(step)
        finding = finding ?? node.finding
        matters =
            matters || node.core.learner.commitIndex != commitIndex || node.isReplaced
            || (wasForgetful && !node.isForgetful)
    }

    /// A turn that belongs to another one's step.
    private func answer(_ step: Step) {
        guard let node = nodes[step.process], node.allows(step.choice) else { return }
        turn(step)
        send(node.sent)
    }

    private func send(_ messages: [MessageID]) {
        // In the order in which they were sent: numbers may be those of an exploration, which met some of them before.
        for number in messages where !vocabulary.messages[Int(number)].isHeardAtOnce(bounds) {
            guard isUnderWay.insert(number).inserted else { continue }
            underWay.append(number)
            if let proposal = vocabulary.messages[Int(number)].proposal { proposals.append(proposal) }
        }
        guard !bounds.isLate else { return }
        // In the order of their numbers, as a set has them.
        for number in messages.sorted() {
            let message = vocabulary.messages[Int(number)]
            guard message.isHeardAtOnce(bounds), !asked.contains(number) else { continue }
            asked.append(number)
            for member in message.to.members { answer(Step(member, .deliver(number))) }
        }
    }
}

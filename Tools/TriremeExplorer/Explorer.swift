// All interleavings of a small configuration of the production core, breadth first (docs/internals/testing.md).
import TriremeCore

/// A state of the whole is the replicas' states, the set of messages ever sent, what was ever decided, and what is left of the
/// bounds. Messages are never taken away: that one is lost is that it never arrives, and it may arrive twice, and late.
package final class Explorer {
    let bounds: Bounds
    let turns: Turns
    private var judge: Judge
    private let states: WordStore
    /// Per state, that from which it was reached first, and by which ``Step``.
    private var parents: [UInt32] = []
    private var codes: [UInt32] = []
    private var result = Exploration()
    private var finding: (sentence: String, from: UInt32, step: Step)?

    /// The words of a state: the processes' states, the messages' set, the ``Budget`` that is left, and a number of ``Ledgers``.
    private let members: Int
    private let processes: Int
    private var width: Int { processes + 3 }
    /// The state of a frozen process that does not exist.
    private static var absent: UInt32 { .max }
    private let here: UnsafeMutablePointer<UInt32>
    private let next: UnsafeMutablePointer<UInt32>

    package init(_ bounds: Bounds) {
        self.bounds = bounds
        turns = Turns(bounds)
        judge = Judge(bounds, vocabulary: turns.vocabulary)
        members = bounds.members
        processes = bounds.processes
        states = WordStore(width: processes + 3)
        here = .allocate(capacity: processes + 3)
        next = .allocate(capacity: processes + 3)
    }
    deinit {
        here.deallocate()
        next.deallocate()
    }

    /// Begins where a path of ``Replay`` ends; what else might have happened on the way there is not explored. Before ``run(limit:progress:)``.
    ///
    /// - Throws: what cannot be followed.
    package func begin(after path: String) throws(ReplayError) {
        begin()
        let replay = Replay(bounds, turns.vocabulary)
        for word in path.split(separator: " ") where finding == nil {
            let step = try replay.step(String(word))
            try replay.take(step)
            let state = UInt32(states.count - 1)
            here.update(from: states[state], count: width)
            take(state, step)
        }
    }

    /// Explores until every state was seen, one is wrong, or there are more than `limit`.
    ///
    /// - Parameter progress: is told, now and then, how far it has come.
    package func run(limit: Int = .max, progress: (Exploration) -> Void = { _ in }) -> Exploration {
        let clock = ContinuousClock()
        let start = clock.now
        if states.count == 0 { begin() }
        var state = UInt32(states.count - 1)
        var levelEnd = states.count
        while Int(state) < states.count, finding == nil, states.count <= limit {
            if Int(state) == levelEnd {
                result.depth += 1
                levelEnd = states.count
            }
            here.update(from: states[state], count: width)
            expand(state)
            state += 1
            if state & 0xF_FFFF == 0 {
                count(clock.now - start)
                progress(result)
            }
        }
        result.isComplete = finding == nil && Int(state) == states.count
        if let finding {
            result.violation = Replay.explain(
                bounds, turns.vocabulary, finding.sentence, path(to: finding.from) + [finding.step])
        }
        count(clock.now - start)
        return result
    }

    private func begin() {
        for process in 0..<processes { next[process] = process < members ? turns.founding[process] : Self.absent }
        (next[processes], next[processes + 1], next[processes + 2]) = (0, bounds.budget.word, 0)
        add(from: .max, code: 0)
    }

    private func count(_ elapsed: Duration) {
        let parts = elapsed.components
        result.seconds = Double(parts.seconds) + Double(parts.attoseconds) / 1e18
        result.states = states.count
        result.replicaStates = turns.states.count
        result.turns = turns.count
        result.decisions = judge.ledgers.lists.count - 1
    }

    private func add(from parent: UInt32, code: UInt32) {
        guard states.insert(next) else { return }
        parents.append(parent)
        codes.append(code)
    }

    // MARK: From a state to the next ones

    private func expand(_ state: UInt32) {
        let left = Budget(word: here[processes + 1])
        for process in 0..<processes where here[process] != Self.absent {
            for place in turns.open(process % members, here[process], here[processes]) {
                go(state, process, turns.opened[place], left)
                if finding != nil { return }
            }
            for choice in costly { take(state, Step(process, choice)) }
        }
    }
    /// The choices that the bounds pay for at all.
    private lazy var costly = Budget.items.map(\.choice).filter { bounds.budget[$0] > 0 }

    /// Takes a choice, if what is left of the bounds pays for it.
    private func take(_ state: UInt32, _ step: Step) {
        var left = Budget(word: here[processes + 1])
        guard finding == nil, left.pay(step.choice),
            step.isPossible(members: members, exists: { here[$0] != Self.absent }),
            let turn = turns.turn(step.process % members, here[step.process], step.choice)
        else { return }
        go(state, step.process, turn, left)
    }

    private func go(_ state: UInt32, _ process: Int, _ turn: Turn, _ left: Budget) {
        let choice = Choice(plainCode: turn.choice)
        result.steps += 1
        next.update(from: here, count: width)
        if choice == .freeze { next[members + process] = here[process] }
        next[process] = turn.state
        next[processes + 1] = left.word
        asked.removeAll(keepingCapacity: true)
        answers = (false, -1)
        send(turn.sent)
        if choice.restarts, left.restarts == 0, !bounds.isLate { forgetOrder() }
        let found = turn.finding >= 0 ? turn.finding : answers.finding
        if found >= 0 {
            finding = (turns.findings[Int(found)], state, Step(process, choice))
        } else if turn.matters || answers.matter, let sentence = judgeNext() {
            finding = (sentence, state, Step(process, choice))
        }
        add(from: state, code: choice.code(at: process))
    }

    private var asked: [UInt32] = []
    private var answers: (matter: Bool, finding: Int32) = (false, -1)

    /// What is sent is under way from now on; but for questions, and what a start is told, which are heard at once.
    private func send(_ sent: UInt32) {
        guard turns.hasQuestion(sent) else {
            next[processes] = turns.union(next[processes], sent)
            return
        }
        var underWay: [UInt32] = []
        for number in turns.messages(of: sent) {
            let message = turns.vocabulary.messages[Int(number)]
            guard message.isHeardAtOnce(bounds) else {
                underWay.append(number)
                continue
            }
            // Two may ask each other: once each is enough.
            if asked.contains(number) { continue }
            asked.append(number)
            for member in 0..<members where message.to.contains(ReplicaID(member)) {
                answer(member, .deliver(number))
            }
        }
        next[processes] = turns.union(next[processes], turns.set(underWay))
    }

    /// A turn that belongs to another one's step.
    private func answer(_ process: Int, _ choice: Choice) {
        guard let turn = turns.turn(process % members, next[process], choice) else { return }
        next[process] = turn.state
        answers.matter = answers.matter || turn.matters
        if answers.finding < 0 { answers.finding = turn.finding }
        send(turn.sent)
    }

    /// After the last crash the order in which things became durable is of no account, and what is not durable yet becomes so: what
    /// waited for it leaves.
    private func forgetOrder() {
        for process in 0..<processes where next[process] != Self.absent { answer(process, .forgetOrder) }
    }

    // MARK: Whether the whole is as it must be

    private func judgeNext() -> String? {
        func proposals(_ set: UInt32) -> [Proposed] {
            turns.messages(of: set).compactMap { turns.vocabulary.messages[Int($0)].proposal }
        }
        let facts = (0..<processes).filter { next[$0] != Self.absent }.map { turns.facts(of: next[$0]) }
        var ledger = Int(next[processes + 2])
        defer { next[processes + 2] = UInt32(ledger) }
        return judge.judge(proposals(next[processes]), proposals(here[processes]), facts, ledger: &ledger)
    }

    private func path(to state: UInt32) -> [Step] {
        var steps: [Step] = []
        var state = state
        while parents[Int(state)] != .max {
            steps.append(Step(code: codes[Int(state)]))
            state = parents[Int(state)]
        }
        return steps.reversed()
    }
}

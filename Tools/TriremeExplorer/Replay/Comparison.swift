// Whether what is written down of a replica is all of it: replicas that live through a path stay equal to those that are taken back
// from bytes at every step.
import TriremeCore

/// Random walks, each step taken twice.
package struct Comparison {
    private let turns: Turns
    private let bounds: Bounds

    package init(_ bounds: Bounds) {
        self.bounds = bounds
        turns = Turns(bounds)
    }

    /// Walks on until nothing is open or `length` steps are taken. Returns what differs first, if anything does, and how many steps
    /// were taken.
    package func walk(seed: UInt64, length: Int) -> (difference: String?, steps: Int) {
        let live = Replay(bounds, turns.vocabulary)
        var states = Dictionary(uniqueKeysWithValues: turns.founding.enumerated().map { ($0, $1) })
        var random = CoreRandom(seed: seed)
        for taken in 0..<length {
            let steps = open(states, live)
            guard !steps.isEmpty else { return (nil, taken) }
            let step = steps[Int(random.below(UInt64(steps.count)))]
            do { try live.take(step) } catch { return ("\(error)", taken) }
            if let finding = live.finding { return (finding, taken) }
            follow(live, &states)
            for (process, state) in states {
                guard let node = live.nodes[process], !node.save().elementsEqual(turns.states[state]) else { continue }
                return (
                    "after \(live.words) \(live.name(process)) is \(node.core.account), and from bytes it differs",
                    taken
                )
            }
        }
        return (nil, length)
    }

    /// What leads anywhere, in the states from bytes.
    private func open(_ states: [Int: UInt32], _ live: Replay) -> [Step] {
        states.sorted { $0.key < $1.key }.flatMap { process, state in
            let member = process % bounds.members
            let messages = live.underWay.filter { turns.vocabulary.messages[Int($0)].to.contains(ReplicaID(member)) }
            let costly = Budget.items.map(\.choice).filter { live.left[$0] > 0 }
            return (messages.map(Choice.deliver) + [.durable, .note, .patience] + costly).map { Step(process, $0) }
                .filter { live.allows($0) && turns.turn(member, state, $0.choice) != nil }
        }
    }

    /// The same choices, in the same order, as the live replicas took.
    private func follow(_ live: Replay, _ states: inout [Int: UInt32]) {
        for step in live.taken {
            guard let state = states[step.process] else { continue }
            if step.choice == .freeze { states[bounds.members + step.process] = state }
            if let turn = turns.turn(step.process % bounds.members, state, step.choice) {
                states[step.process] = turn.state
            }
        }
    }
}

// The search that the models of transactions and of moves share: every reachable state, breadth first.

protocol ShardModel {
    associatedtype State: Hashable
    var initial: State { get }
    /// Every step that can happen, with words for a trace.
    func steps(from state: State, _ step: (String, State) -> Void)
    /// The promise that the state breaks, if any.
    func violation(in state: State) -> String?
    /// Whether nothing is left over. Such a state must be reachable from every state.
    func isSettled(_ state: State) -> Bool
}

struct ModelSearch<Model: ShardModel> {
    private(set) var states: [Model.State]
    /// The broken promise, and the steps of a shortest way to it.
    private(set) var failure: (promise: String, trace: [String])?

    init(_ model: Model) {
        states = [model.initial]
        var (numbers, predecessors) = ([model.initial: 0], [[Int]()])
        var next = 0
        while next < states.count {
            if let promise = model.violation(in: states[next]) {
                failure = (promise, trace(to: next, model, predecessors))
                return
            }
            model.steps(from: states[next]) { _, state in
                if let number = numbers[state] { return number == next ? () : predecessors[number].append(next) }
                numbers[state] = states.count
                states.append(state)
                predecessors.append([next])
            }
            next += 1
        }
        var settles = states.map(model.isSettled)
        var open = settles.indices.filter { settles[$0] }
        while let number = open.popLast() {
            for earlier in predecessors[number] where !exchange(&settles[earlier], with: true) { open.append(earlier) }
        }
        failure = settles.firstIndex(of: false).map { ("it never settles", trace(to: $0, model, predecessors)) }
    }

    private func trace(to number: Int, _ model: Model, _ predecessors: [[Int]]) -> [String] {
        guard number > 0 else { return [] }
        var words = ""
        let earlier = predecessors[number][0]
        model.steps(from: states[earlier]) { if $1 == states[number] { words = $0 } }
        return trace(to: earlier, model, predecessors) + [words]
    }
}

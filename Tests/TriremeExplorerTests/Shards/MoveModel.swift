// A model of one range that moves between two shards, there and back. Movers may stop anywhere or run side by side, and
// each of their steps may be late or repeated. Clients send to any shard. The change of owner is a transaction, whose own model shows
// that it commits exactly when both shards have voted yes.

/// The rules as parts that can be left out, to see what each is for.
struct MoveRules {
    var ownerIsCheckedAtExecution = true
    var freezeWaitsForLocks = true
    var frozenRefusesWrites = true
    var frozenRefusesPrepares = true
    /// The source numbers each freeze itself. If the mover did, a late copy of a freeze would revive the pieces of an abandoned move.
    var sourceNumbersFreezes = true
    var sourceVotesForItsFreeze = true
    var targetNeedsAllPieces = true
    /// A target that has voted yes takes no pieces of another move.
    var preparedTargetKeepsPieces = true
    var preparedServesNoReads = true
    var preparedStaysFrozen = true
}

struct MoveModel: ShardModel {
    let freezes: Int
    let writes: Int
    var rules = MoveRules()

    /// The versions of the range's two keys. Each travels as one piece.
    typealias Contents = SIMD2<Int8>
    private static let absent = Contents(-1, -1)

    enum Vote: Hashable { case none, yes, no, finished }
    struct Move: Hashable {
        let source: Int
        /// What the mover has read, and may send at any time.
        var pieces = MoveModel.absent
        var sourceVote = Vote.none, targetVote = Vote.none
    }
    struct Shard: Hashable {
        var owns = false
        var contents = MoveModel.absent
        /// A transaction will write the first key.
        var isLocked = false
        var frozen: Int?
        var receiving: Int?
        var received = MoveModel.absent
        /// The move for which it has voted yes.
        var prepared: Int?
    }
    struct State: Hashable {
        var shards = [Shard(owns: true, contents: .zero), Shard()]
        var moves: [Move] = []
        /// What clients were told.
        var acknowledged = Contents.zero
    }

    var initial: State { State() }

    func steps(from state: State, _ step: (String, State) -> Void) {
        func change(_ words: String, _ body: (inout State) -> Void) {
            var next = state
            body(&next)
            step(words, next)
        }
        for number in state.shards.indices { clientSteps(at: number, state, change) }
        for number in state.moves.indices { moverSteps(of: number, state, change) }
    }

    private func clientSteps(at number: Int, _ state: State, _ change: (String, (inout State) -> Void) -> Void) {
        let shard = state.shards[number]
        func write(_ key: Int, _ next: inout State) {
            next.acknowledged[key] += 1
            next.shards[number].contents[key] += 1
        }
        if shard.isLocked {
            change("a transaction aborts at \(number)") { $0.shards[number].isLocked = false }
            change("a transaction commits at \(number)") {
                $0.shards[number].isLocked = false
                write(0, &$0)
            }
        }
        guard shard.owns || !rules.ownerIsCheckedAtExecution else { return }
        if !shard.isLocked, state.acknowledged.wrappedSum() < writes {
            if shard.frozen == nil || !rules.frozenRefusesWrites { change("a write at \(number)") { write(1, &$0) } }
            if shard.frozen == nil || !rules.frozenRefusesPrepares {
                change("a transaction prepares at \(number)") { $0.shards[number].isLocked = true }
            }
        }
        guard shard.owns, shard.frozen == nil, !shard.isLocked || !rules.freezeWaitsForLocks else { return }
        if state.moves.count < freezes {
            change("freeze \(state.moves.count) at \(number)") {
                $0.shards[number].frozen = $0.moves.count
                $0.moves.append(Move(source: number))
            }
        }
        for move in state.moves.indices where state.moves[move].source == number && !rules.sourceNumbersFreezes {
            change("freeze \(move) again") { $0.shards[number].frozen = move }
        }
    }

    private func moverSteps(of number: Int, _ state: State, _ change: (String, (inout State) -> Void) -> Void) {
        let move = state.moves[number]
        let (from, to) = (move.source, 1 - move.source)
        let (source, target) = (state.shards[from], state.shards[to])
        if source.frozen == number, source.prepared == nil || !rules.preparedStaysFrozen {
            change("thaw \(number)") { $0.shards[from].frozen = nil }
        }
        for key in 0..<2 {
            if source.frozen == number, move.pieces[key] < 0 {
                change("read piece \(key) of \(number)") { $0.moves[number].pieces[key] = source.contents[key] }
            }
            guard move.pieces[key] >= 0, !target.owns, target.prepared == nil || !rules.preparedTargetKeepsPieces else {
                continue
            }
            change("store piece \(key) of \(number)") {
                if target.receiving != number {
                    ($0.shards[to].receiving, $0.shards[to].received) = (number, Self.absent)
                }
                $0.shards[to].received[key] = move.pieces[key]
            }
        }
        if move.sourceVote == .none {
            change("the source of \(number) votes no") { $0.moves[number].sourceVote = .no }
            if source.prepared == nil, rules.sourceVotesForItsFreeze ? source.frozen == number : source.frozen != nil {
                change("the source of \(number) votes yes") {
                    ($0.moves[number].sourceVote, $0.shards[from].prepared) = (.yes, number)
                }
            }
        }
        if move.targetVote == .none {
            change("the target of \(number) votes no") { $0.moves[number].targetVote = .no }
            if target.prepared == nil, target.receiving == number,
                target.received.min() >= 0 || !rules.targetNeedsAllPieces
            {
                change("the target of \(number) votes yes") {
                    ($0.moves[number].targetVote, $0.shards[to].prepared) = (.yes, number)
                }
            }
        }
        let votes = [move.sourceVote, move.targetVote]
        guard !votes.contains(.none) || votes.contains(.no) else { return }
        let commits = !votes.contains(.no)
        if move.sourceVote == .yes {
            change("the source of \(number) \(commits ? "commits" : "aborts")") {
                ($0.moves[number].sourceVote, $0.shards[from].prepared) = (.finished, nil)
                if commits { $0.shards[from] = Shard(isLocked: source.isLocked) }
            }
        }
        if move.targetVote == .yes {
            change("the target of \(number) \(commits ? "commits" : "aborts")") {
                ($0.moves[number].targetVote, $0.shards[to].prepared) = (.finished, nil)
                if commits { $0.shards[to] = Shard(owns: true, contents: target.received) }
            }
        }
    }

    func violation(in state: State) -> String? {
        let readers = state.shards.filter { $0.owns && ($0.prepared == nil || !rules.preparedServesNoReads) }
        if readers.contains(where: { $0.contents != state.acknowledged }) { return "a read misses a write" }
        return state.shards.count { $0.owns && $0.frozen == nil } > 1 ? "two shards take writes" : nil
    }
    func isSettled(_ state: State) -> Bool {
        state.shards.count(where: \.owns) == 1
            && state.shards.allSatisfy { $0.frozen == nil && $0.prepared == nil && !$0.isLocked }
    }
}

// A model of one range with two keys that is copied while it takes writes. The mover may stop anywhere and begin again, and each of its
// steps may be late or repeated. `MoveModel` covers the freeze and the change of owner.

struct StreamRules {
    var changesAreNoted = true
    /// A replica that has restored a snapshot has lost the journal.
    var lostJournalGivesNothing = true
    /// Otherwise a late copy of the start would empty the journal under a running mover.
    var sourceNumbersStreams = true
    var moverReadsAfterFreeze = true
    var piecesCountInOrder = true
    var targetNeedsAllPieces = true
    var leftoversGoFirst = true
    var emptyingEndsStream = true
    var preparedTargetKeepsStream = true
}

struct StreamModel: ShardModel {
    let streams: Int
    let writes: Int
    var rules = StreamRules()

    /// The versions of the two keys; 0 for an absent one.
    typealias Contents = SIMD2<Int8>
    struct Piece: Hashable { let key: Int, value: Int8 }
    struct Mover: Hashable {
        var walked = 0
        var pieces: [Piece] = []
        var hasReadAll = false
    }
    struct State: Hashable {
        var source = Contents(1, 1), target = Contents.zero
        var writes: Int8 = 0
        var movers: [Mover] = []
        var outflow: Int?, inflow: Int?
        /// The keys whose changes are unread.
        var changed = Contents.zero
        var hasJournal = false, isFrozen = false
        var applied = 0
        var hasLeftovers = false
        var sourceSaysYes = false, targetSaysYes = false, hasMoved = false
    }

    var initial: State { State() }

    func steps(from state: State, _ step: (String, State) -> Void) {
        guard !state.hasMoved else { return }
        func change(_ words: String, _ body: (inout State) -> Void) {
            var next = state
            body(&next)
            step(words, next)
        }
        sourceSteps(state, change)
        targetSteps(state, change)
        if state.sourceSaysYes || state.targetSaysYes {
            change("abort") { ($0.sourceSaysYes, $0.targetSaysYes) = (false, false) }
        }
        if state.sourceSaysYes, state.targetSaysYes, state.inflow == nil || state.inflow == state.outflow {
            change("commit") { $0.hasMoved = true }
        }
    }

    private func sourceSteps(_ state: State, _ change: (String, (inout State) -> Void) -> Void) {
        for key in 0..<2 where !state.isFrozen && state.writes < writes {
            for value in [0, state.writes + 2] {
                change("key \(key) becomes \(value)") {
                    ($0.source[key], $0.writes) = (value, $0.writes + 1)
                    if rules.changesAreNoted, $0.hasJournal { $0.changed[key] = 1 }
                }
            }
        }
        guard let number = state.outflow else {
            if state.movers.count < streams {
                change("begin") {
                    ($0.outflow, $0.hasJournal, $0.movers) = ($0.movers.count, true, $0.movers + [Mover()])
                }
            }
            for number in state.movers.indices where !rules.sourceNumbersStreams {
                change("begin \(number) again") { ($0.outflow, $0.hasJournal) = (number, true) }
            }
            return
        }
        let mover = state.movers[number]
        if !state.sourceSaysYes {
            change("the source abandons") {
                ($0.outflow, $0.isFrozen, $0.hasJournal, $0.changed) = (nil, false, false, .zero)
            }
        }
        change("the source restores a snapshot") { ($0.hasJournal, $0.changed) = (false, .zero) }
        if mover.walked == 2 { change("freeze") { $0.isFrozen = true } }
        if state.isFrozen, mover.hasReadAll { change("the source votes yes") { $0.sourceSaysYes = true } }
        guard state.hasJournal || !rules.lostJournalGivesNothing, !mover.hasReadAll else { return }
        if mover.walked < 2 {
            change("walk to key \(mover.walked)") {
                if $0.source[mover.walked] > 0 {
                    $0.movers[number].pieces.append(Piece(key: mover.walked, value: $0.source[mover.walked]))
                }
                $0.movers[number].walked += 1
            }
        }
        for key in 0..<2 where state.changed[key] > 0 {
            change("read the change of key \(key)") {
                $0.movers[number].pieces.append(Piece(key: key, value: $0.source[key]))
                $0.changed[key] = 0
            }
        }
        if mover.walked == 2, state.changed == .zero, state.isFrozen || !rules.moverReadsAfterFreeze {
            change("the mover has read all") { $0.movers[number].hasReadAll = true }
        }
    }

    private func targetSteps(_ state: State, _ change: (String, (inout State) -> Void) -> Void) {
        if state.hasLeftovers { change("clear") { ($0.target, $0.hasLeftovers) = (.zero, false) } }
        guard let number = state.inflow else {
            for number in state.movers.indices where !state.hasLeftovers || !rules.leftoversGoFirst {
                change("expect \(number)") { ($0.inflow, $0.applied, $0.hasLeftovers) = (number, 0, false) }
            }
            return
        }
        let mover = state.movers[number]
        if !state.targetSaysYes || !rules.preparedTargetKeepsStream {
            change("the target abandons") { ($0.inflow, $0.applied, $0.hasLeftovers) = (nil, 0, true) }
        }
        if !state.targetSaysYes {
            change("FLUSHALL at the target") {
                $0.target = .zero
                if rules.emptyingEndsStream { ($0.inflow, $0.applied) = (nil, 0) }
            }
        }
        for (index, piece) in mover.pieces.enumerated()
        where index == state.applied || index < state.applied && !rules.piecesCountInOrder {
            change("piece \(index) of \(number)") {
                ($0.target[piece.key], $0.applied) = (piece.value, max($0.applied, index + 1))
            }
        }
        if mover.hasReadAll, state.applied == mover.pieces.count || !rules.targetNeedsAllPieces {
            change("the target votes yes") { $0.targetSaysYes = true }
        }
    }

    func violation(in state: State) -> String? {
        state.hasMoved && state.target != state.source ? "the target has other keys" : nil
    }
    func isSettled(_ state: State) -> Bool {
        state.hasMoved || state.outflow == nil && state.inflow == nil && state.target == .zero
    }
}

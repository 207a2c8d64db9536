// A model of one transaction over several shards, by two-phase commit. A shard executes steps one at a time. Any step may be lost, late or repeated, except that a
// prepare is executed once at most. The coordinator may stop anywhere, any number of finishers run, and each shard's deadline passes when it likes.

/// The rules as parts that can be left out, to see what each is for.
struct TransactionRules {
    /// A shard that is asked before it has voted records a no.
    var askingRecordsNo = true
    /// Nobody aborts after a timeout alone.
    var abortNeedsNo = true
    var commitNeedsAll = true
    var latePrepareIsRefused = true
    var keptUntilDeadline = true
    var keptUntilAllFinished = true
    /// The other shards are asked what they have prepared only after the commits that may be forgotten were counted.
    var commitsAreCountedFirst = true
    /// A shard without a record after the deadline may have committed, so the client hears "unknown".
    var forgottenIsUnknown = true
    /// A shard does not record its no to a prepare, so that must not be sent again.
    var prepareIsSentOnce = true
}

struct TransactionModel: ShardModel {
    let shards: Int
    var rules = TransactionRules()

    enum Record: Hashable { case none, prepared, committed, aborted }
    /// The answers that a shard has ever given. Anybody may act on any of them at any later time.
    struct Answers: OptionSet, Hashable {
        let rawValue: UInt8
        static let yes = Answers(rawValue: 1), no = Answers(rawValue: 2)
        static let committed = Answers(rawValue: 4), forgotten = Answers(rawValue: 8)
    }
    struct Shard: Hashable {
        var record = Record.none
        var answers: Answers = []
        var hasHadPrepare = false
        var isLate = false
        var commits = 0
        /// For its sweep: the shards that were seen without this transaction prepared, a bit each.
        var seenFinished: UInt8 = 0
    }
    typealias State = [Shard]

    var initial: State { State(repeating: Shard(), count: shards) }

    private func mayCommit(_ state: State) -> Bool {
        let yes = state.count { $0.answers.contains(.yes) }
        return yes >= (rules.commitNeedsAll ? shards : 1) || state.contains { $0.answers.contains(.committed) }
    }
    private func mayAbort(_ state: State) -> Bool {
        !rules.abortNeedsNo || state.contains { !$0.answers.isDisjoint(with: [.no, .forgotten]) }
    }

    func steps(from state: State, _ step: (String, State) -> Void) {
        for (number, shard) in state.enumerated() {
            func change(_ words: String, _ body: (inout Shard) -> Void) {
                var next = state
                body(&next[number])
                step("\(words) at \(number)", next)
            }
            change("the deadline passes") { $0.isLate = true }
            if !shard.hasHadPrepare || !rules.prepareIsSentOnce {
                change("prepare") { prepare(&$0) }
                if shard.record == .none { change("the prepare is refused, or never sent") { refuse(&$0) } }
            }
            change("ask") { ask(&$0) }
            if shard.record == .prepared, mayCommit(state) {
                change("commit") { ($0.record, $0.commits) = (.committed, min(2, $0.commits + 1)) }
            }
            if shard.record == .prepared || shard.record == .none && !shard.isLate, mayAbort(state) {
                change("abort") { $0.record = .aborted }
            }
            if shard.record == .committed || !rules.commitsAreCountedFirst {
                for other in state.indices where other != number && state[other].record != .prepared {
                    change("\(other) has nothing prepared, seen") { $0.seenFinished |= 1 << other }
                }
            }
            if mayForget(shard) { change("forget") { ($0.record, $0.seenFinished) = (.none, 0) } }
        }
    }

    private func prepare(_ shard: inout Shard) {
        if shard.record == .none {
            guard !shard.isLate || !rules.latePrepareIsRefused else { return refuse(&shard) }
            shard.record = .prepared
        }
        shard.hasHadPrepare = true
        answer(&shard)
    }
    /// The shard has not voted and never will, which is as good as a no.
    private func refuse(_ shard: inout Shard) {
        shard.hasHadPrepare = true
        shard.answers.insert(.no)
    }
    private func ask(_ shard: inout Shard) {
        if shard.record == .none, !shard.isLate {
            guard rules.askingRecordsNo else { return shard.answers.formUnion(.no) }
            shard.record = .aborted
        }
        answer(&shard)
    }
    private func answer(_ shard: inout Shard) {
        switch shard.record {
        case .none: shard.answers.insert(.forgotten)
        case .prepared: shard.answers.insert(.yes)
        case .committed: shard.answers.insert(.committed)
        case .aborted: shard.answers.insert(.no)
        }
    }
    private func mayForget(_ shard: Shard) -> Bool {
        guard shard.isLate || !rules.keptUntilDeadline else { return false }
        guard shard.record == .committed else { return shard.record == .aborted }
        return shard.seenFinished.nonzeroBitCount == shards - 1 || !rules.keptUntilAllFinished
    }

    func violation(in state: State) -> String? {
        let hearsAborted = state.contains {
            !$0.answers.isDisjoint(with: rules.forgottenIsUnknown ? .no : [.no, .forgotten])
        }
        guard mayCommit(state) else { return nil }
        if state.contains(where: { $0.commits > 1 }) { return "a part is executed twice" }
        // With its key unlocked, a read would see the state before the transaction, after others have seen the state after it.
        if state.contains(where: { $0.commits == 0 && $0.record != .prepared }) { return "a part is missing" }
        return hearsAborted ? "the client hears that a committed transaction was aborted" : nil
    }
    func isSettled(_ state: State) -> Bool { state.allSatisfy { $0.record == .none && $0.isLate } }
}

// What one replica must keep to by itself, judged by its log alone, not by what the core says of itself.
import TriremeCore

extension Node {
    func find(_ sentence: String) { if finding == nil { finding = "replica \(id) \(sentence)" } }

    /// The highest ballot that a durable record vows: no restart may fall below it.
    var durablePromise: Ballot { durableRecords.reduce(.none) { max($0, $1.vow) } }
    /// Below all ballots of the epoch that the log says is in force: a replica takes part in none of an earlier one.
    var durableEpoch: Ballot {
        durableRecords.reduce(.none) {
            guard case .item(.members(let members)) = $1 else { return $0 }
            return max($0, Ballot(epoch: members.epoch, round: 0, owner: ReplicaID(0)))
        }
    }
    private var appendedPromise: Ballot { log.reduce(.none) { max($0, vocabulary.records[Int($1)].vow) } }

    /// §4: no vote and no promise below an earlier promise; a vote implies possession.
    func checkAppend(_ record: Record) {
        guard case .item(let item) = record else { return }
        switch item {
        case .promise(let ballot):
            if ballot < appendedPromise { find("promises \(ballot) after it promised \(appendedPromise)") }
        case .vote(let slot, let ballot, let half, let entry):
            if ballot < appendedPromise {
                find("votes for slot \(slot) in ballot \(ballot) after it promised \(appendedPromise)")
            }
            if ballot < durableEpoch { find("votes for slot \(slot) in ballot \(ballot), whose epoch it has left") }
            if half == .fast, isClosed(slot, ballot) {
                find("votes in half 0 of slot \(slot) in ballot \(ballot), which it has closed or voted in before")
            }
            checkRole(slot, ballot)
            checkPossession(slot, entry)
        case .closed(let slot, let ballot):
            checkRole(slot, ballot)
            if ballot < appendedPromise {
                find("vows for slot \(slot) in ballot \(ballot) after it promised \(appendedPromise)")
            }
        case .decided, .decidedEntry, .outstanding, .versions, .closedStarts, .members: break
        }
    }

    /// §10: only an acceptor of a ballot's epoch votes or vows, and no machine that has joined after that epoch.
    private func checkRole(_ slot: UInt64, _ ballot: Ballot) {
        guard bounds.hasChanges else { return }
        var shape = Shape(founders: bounds.founders)
        for number in log {
            guard case .item(.members(let members)) = vocabulary.records[Int(number)], members.epoch == ballot.epoch
            else { continue }
            shape = members.shape(founders: bounds.founders)
        }
        guard !shape.acceptors.contains(id) || ballot.epoch < joinedIn else { return }
        find("votes or vows for slot \(slot) in ballot \(ballot), and is not an acceptor of that epoch")
    }

    /// §7: whether half 0 of a slot is over here, by a vow or by a vote in either half.
    private func isClosed(_ slot: UInt64, _ ballot: Ballot) -> Bool {
        log.contains {
            switch vocabulary.records[Int($0)] {
            case .item(.closed(slot, ballot)): true
            case .item(.vote(slot, ballot, _, _)): true
            default: false
            }
        }
    }

    /// Every batch under the cut lies ahead in the log, except of generations that lower slots have passed for good.
    private func checkPossession(_ slot: UInt64, _ entry: Entry) {
        guard entry.kind == .cut else { return }
        for lane in 0..<bounds.members {
            let position = entry.cut[lane]
            guard !position.isEmpty, !isPassed(position.generation, lane, below: slot) else { continue }
            let covered = snapshotCut[lane].generation == position.generation ? snapshotCut[lane].sequence : 0
            for sequence in 1...position.sequence
            where sequence > covered && !holds(ReplicaID(lane), position.generation, sequence) {
                find(
                    "votes for slot \(slot), which covers batch \(lane)/\(position.generation):\(sequence), and does not "
                        + "hold that")
            }
        }
    }
    private func isPassed(_ generation: Generation, _ lane: Int, below slot: UInt64) -> Bool {
        if generation < snapshotCut[lane].generation { return true }
        for lower in 1..<max(slot, 1) {
            if let entry = core.decidedEntry(lower), entry.kind == .cut, generation < entry.cut[lane].generation {
                return true
            }
        }
        return false
    }
    private func holds(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64) -> Bool {
        log.contains {
            guard case .batch(let batch) = vocabulary.records[Int($0)] else { return false }
            return batch.lane == lane && batch.generation == generation && batch.sequence == sequence
        }
    }

    /// §2: what is reported of promises is durable.
    func checkReported(_ ballot: Ballot, in message: String) {
        if durablePromise < ballot { find("sends a \(message) of \(ballot) before that is durable") }
    }
    /// §2, §4: a status reports durable promises and votes.
    func checkStatus(_ status: StatusMessage) {
        checkReported(status.promise, in: "status with the promise")
        for i in 0..<status.marks.count { check(status.marks.values[i], status.marks.first + UInt64(i), status) }
        guard !status.votes.isEmpty else { return }
        for slot in status.votes.first...status.votes.last where !hasVote(slot, status.votes.ballot) {
            find("reports a vote for slot \(slot) in ballot \(status.votes.ballot) that is not durable")
        }
    }
    /// §7: a mark tells a durable vote or vow.
    private func check(_ mark: Mark, _ slot: UInt64, _ status: StatusMessage) {
        guard !mark.isNone else { return }
        let ballot = status.marks.ballot
        let isDurable = durableRecords.contains {
            switch $0 {
            case .item(.vote(slot, ballot, let half, let entry)): mark == .vote(half, for: entry)
            case .item(.closed(slot, ballot)): mark.isClosed
            default: false
            }
        }
        if !isDurable { find("tells of slot \(slot) in ballot \(ballot) what is not durable") }
    }
    private func hasVote(_ slot: UInt64, _ ballot: Ballot) -> Bool {
        durableRecords.contains {
            guard case .item(.vote(let voted, let votedIn, _, _)) = $0 else { return false }
            return voted == slot && votedIn == ballot
        }
    }

    /// §4: only the owner of a ballot proposes in it, and only once its own promise is durable.
    func checkProposal(_ proposal: Propose) {
        // The ballot may be that of another process of this member. Anybody passes its proposals on, and proposes in its half 0.
        guard proposal.ballot.owner == id, core.election.role == .sequencer else { return }
        checkReported(proposal.ballot, in: "proposal")
    }

    /// §2: a promise binds beyond a restart.
    func checkRestart(_ promised: Ballot) {
        if core.acceptor.promise < promised {
            find("starts with promise \(core.acceptor.promise) after it promised \(promised)")
        }
    }

    /// Nothing is lost here that the core does not know of, so that whatever ends it is the protocol's fault.
    func checkCore() {
        if let fatal = core.fatal, !isReplaced { find("ends itself: \(fatal.text)") }
        if core.isForgetful, !isForgetful {
            find("considers itself non-voting: \(core.recalling.exposure?.sentence.text ?? "no reason")")
        }
        for slot in snapshotSlot..<core.learner.commitIndex where core.decidedEntry(slot + 1) == nil {
            find("has slot \(core.learner.commitIndex) decided and does not know the entry of slot \(slot + 1)")
        }
    }
}

extension Record {
    /// The slot of a vote or a vow: what others may count on.
    var votedSlot: UInt64? {
        switch self {
        case .item(.vote(let slot, _, _, _)), .item(.closed(let slot, _)): slot
        default: nil
        }
    }
    /// The ballot below which a record takes no part any more.
    var vow: Ballot {
        switch self {
        case .item(.promise(let ballot)), .item(.vote(_, let ballot, _, _)), .item(.closed(_, let ballot)): ballot
        case .item(.decided), .item(.decidedEntry), .item(.outstanding), .item(.versions), .item(.closedStarts),
            .item(.members), .batch:
            .none
        }
    }
}

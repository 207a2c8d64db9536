// Which slots of a fast round are decided (PROTOCOL §4 decide, §7).

extension ReplicaCore {
    /// The entry of a slot for which a `QF` reports votes in half 0, or a `Q2` in half 1, of one fast ballot, if it is known here.
    func decidedFast(_ slot: UInt64) -> (entry: Entry, half: Half)? {
        for member in membership.all {
            let ballot = marksBallot(member)
            // Marks outlive their epoch, and decide nothing in the next one (PROTOCOL §10 ◆).
            guard !ballot.isNone, ballot.epoch == epoch, isFirst(ballot, member) else { continue }
            var count = VoteCount()
            for other in membership.all {
                let mark = mark(of: other, slot, in: ballot)
                if mark.half != nil { count.add(other, mark.rawValue) }
            }
            for i in 0..<count.count {
                let mark = Mark(rawValue: count.key(i))
                let voters = count.voters(i)
                guard
                    mark.half == .fast
                        ? membership.quorums.isFast(voters) : membership.quorums.isClassic(voters, in: ballot),
                    let entry = entry(of: mark, slot, ballot), let half = mark.half
                else { continue }
                return (entry, half)
            }
        }
        return nil
    }

    private func marksBallot(_ member: ReplicaID) -> Ballot {
        member == me ? fast.ballot : status(of: member).pointee.marks.ballot
    }
    private func isFirst(_ ballot: Ballot, _ member: ReplicaID) -> Bool {
        for earlier in membership.all where earlier < member && marksBallot(earlier) == ballot { return false }
        return true
    }
    /// A member's durable register; this replica's own counts as anybody's.
    func mark(of member: ReplicaID, _ slot: UInt64, in ballot: Ballot) -> Mark {
        member == me ? ownMark(slot, in: ballot) : status(of: member).mark(slot, in: ballot)
    }

    /// The proposal that a vote is for; in half 1 that of the ballot's owner.
    func entry(of mark: Mark, _ slot: UInt64, _ ballot: Ballot) -> Entry? {
        let vote = acceptor.votes[slot]
        if vote.slot == slot, vote.ballot == ballot, vote.half == mark.half, mark.isFor(vote.entry) {
            return vote.entry
        }
        if mark.half == .fast { return fast.proposals.entry(slot, ballot, mark) }
        return isProposed(slot, in: ballot) && mark.isFor(acceptor.proposals[slot].entry)
            ? acceptor.proposals[slot].entry : nil
    }

    /// Whether ``entry(of:_:_:)`` would give one. It is asked for each vote under way in each turn, so nothing is copied.
    private func isKnown(_ mark: Mark, _ slot: UInt64, _ ballot: Ballot) -> Bool {
        if mark.half == .fast, fast.proposals.place(slot, ballot, mark) != nil { return true }
        if mark.half == .classic, isProposed(slot, in: ballot) { return mark.isFor(acceptor.proposals[slot].entry) }
        // After a start only the vote itself tells.
        return acceptor.votes[slot].slot == slot && acceptor.votes[slot].ballot == ballot
            && acceptor.votes[slot].half == mark.half
            && mark.isFor(acceptor.votes[slot].entry)
    }

    /// A status tells of votes in fast ballots.
    @inline(__always)
    mutating func noteMarks(_ status: UnsafePointer<StatusMessage>) {
        guard status.pointee.marks.count > 0 else { return }
        let marks = status.pointee.marks
        fast.isInUse = true
        guard marks.ballot == election.currentBallot else { return }
        for i in 0..<marks.count where marks.values[i].half != nil { sawSlot(marks.first + UInt64(i)) }
    }

    /// The first slot above the commit index for which somebody voted in the present fast round for an entry that is unknown here.
    func firstUnknownVote() -> UInt64? {
        let ballot = election.currentBallot
        guard ballot.kind == .fast, fast.highest > learner.commitIndex else { return nil }
        for slot in learner.commitIndex + 1...min(fast.highest, learner.commitIndex + UInt64(Limits.fastWindowSlots)) {
            for member in membership.others {
                let mark = mark(of: member, slot, in: ballot)
                if mark.half != nil, !isKnown(mark, slot, ballot) { return slot }
            }
        }
        return nil
    }

    /// Passes on what was proposed in half 0 for a slot: whoever has it may.
    func giveFast(_ slot: UInt64, to member: ReplicaID, into effects: inout Effects) {
        let ballot = election.currentBallot
        guard ballot.kind == .fast, fast.from > 0, slot >= fast.from else { return }
        for i in 0..<fast.proposals.count(slot, ballot) {
            let proposal = Propose(
                ballot: ballot, half: .fast, slot: slot, first: fast.from, entry: fast.proposals.entry(slot, i))
            effects.add(.immediate(.propose(proposal), .one(member)))
        }
    }
}

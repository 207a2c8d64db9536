// The sequencer of a fast round: it opens half 0, and ends it slot by slot where that did not decide (PROTOCOL §7).

extension ReplicaCore {
    /// `any`'s `from`: the first slot above all that may have been voted for or decided in lower ballots; those below are proposed
    /// in half 1 ◆.
    public var anyFrom: UInt64 {
        election.role == .sequencer && sequencing.lastSlot == .max
            && (election.currentBallot.kind == .fast || !election.currentBallot.announced.isEmpty)
            ? max(candidacy.highestVoted + 1, sequencing.firstSlot) : 0
    }

    /// How long a slot may wait in half 0 after it was first seen: twice what decisions take.
    var fastPatience: UInt64 { max(timing.retryNanoseconds + timeouts.quorumRoundTrip, 2 * fast.decisionTime) }

    /// Looks at every slot under way: proposes in half 1 where half 0 cannot decide any more, at once, or has not for too long;
    /// asks for vows where too few have voted to pick.
    mutating func resolve(into effects: inout Effects) {
        guard election.role == .sequencer, election.currentBallot.kind == .fast, anyFrom > 0,
            fast.highest > learner.commitIndex
        else { return }
        let ballot = election.currentBallot
        let last = min(fast.highest, learner.commitIndex + UInt64(Limits.fastWindowSlots))
        var close: (first: UInt64, last: UInt64)?
        var slot = max(learner.commitIndex + 1, anyFrom)
        while slot <= last {
            defer { slot += 1 }
            if isProposed(slot, in: ballot) { continue }
            sawSlot(slot)
            switch verdict(slot, ballot, isLate: now - fast.waitingSlots[slot].since >= fastPatience) {
            case .wait: break
            case .close: close = (close?.first ?? slot, slot)
            case .propose(let pick):
                var entry = pick.entry
                switch pick {
                case .choosable: fast.counts.choosable += 1
                case .join:
                    fast.counts.joins += 1
                    renewTime(of: &entry)
                case .free, .classic: fast.counts.empty += 1
                }
                proposeInHalf1(slot, entry, into: &effects)
            }
        }
        guard let close, now - fast.closedAt >= timeouts.durableRetry / 2 else { return }
        fast.closedAt = now
        let message = Close(ballot: ballot, first: close.first, last: close.last)
        effects.add(.immediate(.close(message), .all))
        vow(message, into: &effects)
        fast.counts.closes += close.last - close.first + 1
    }

    private enum Verdict {
        case wait, close
        case propose(Pick)
    }

    /// What the durable votes and vows of half 0 say of a slot: they are the answers of phase 1 of half 1 (an acceptor votes once per
    /// slot and half), so with those of a `Q1` section 6 picks.
    private func verdict(_ slot: UInt64, _ ballot: Ballot, isLate: Bool) -> Verdict {
        let quorums = membership.quorums
        var count = VoteCount()
        let (answered, isOpen) = answers(slot, ballot, awaiting: membership.all, into: &count)
        guard !isOpen || isLate else { return .wait }
        guard quorums.isPhase1(answered) else { return isLate ? .close : .wait }
        guard count.count > 0 else { return .propose(.free) }
        if let i = count.choosable(promised: answered, quorums) {
            // The entry is asked for if it is not here.
            guard let entry = entry(of: Mark(rawValue: count.key(i)), slot, ballot) else { return .wait }
            // One more vow may free the slot, and the commands then get the present time.
            if entry.kind == .cut, entry.storage.timestamp < staleBefore,
                now - fast.waitingSlots[slot].since < timeouts.stuck / 4,
                membership.acceptors.subtracting(answered).contains(where: { mayAnswer($0) })
            {
                return .close
            }
            return .propose(.choosable(entry))
        }
        var join = Entry.nothing
        for i in 0..<count.count {
            guard let entry = entry(of: Mark(rawValue: count.key(i)), slot, ballot) else { return .wait }
            join.join(entry)
        }
        return .propose(.join(join))
    }

    /// Who has answered for a slot, and whether half 0 may still decide it.
    ///
    /// - Parameter awaiting: those who may still vote, if they live.
    private func answers(_ slot: UInt64, _ ballot: Ballot, awaiting: MemberSet, into count: inout VoteCount)
        -> (answered: MemberSet, isOpen: Bool)
    {
        var (answered, silent) = (MemberSet(), MemberSet())
        for member in membership.all {
            let mark = mark(of: member, slot, in: ballot)
            if !mark.isNone { answered.insert(member) }
            if mark.half == .fast { count.add(member, mark.rawValue) }
            if mark.isNone, awaiting.contains(member), mayAnswer(member) { silent.insert(member) }
        }
        var isOpen = membership.quorums.isFast(silent)
        for i in 0..<count.count { isOpen = isOpen || membership.quorums.isFast(count.voters(i).union(silent)) }
        return (answered, isOpen)
    }

    /// Whether this follower takes over at once: the next slot needs the sequencer, which has missed a heartbeat at a `Q1`. An election costs a
    /// fast round little more than that collision does, so it does not wait for the suspicion timeout.
    var relievesSequencer: Bool {
        let (ballot, slot) = (election.currentBallot, learner.commitIndex + 1)
        guard ballot.kind == .fast, fast.from > 0, slot <= fast.highest, ballot.owner != me,
            !isProposed(slot, in: ballot), timeouts.hasMissedHeartbeat(ballot.owner, now: now), mayPromise
        else { return false }
        var (others, confirming) = (punctualVoters, MemberSet())
        others.remove(ballot.owner)
        let (last, silence) = (status(of: ballot.owner).pointee.number, timeouts.silence(of: ballot.owner, now: now))
        for member in others where member != me {
            guard status(of: member).echo(of: ballot.owner) <= last else { return false }
            // A replica that has gone deaf has only old statuses.
            if timeouts.silence(of: member, now: now) + timeouts.missedHeartbeat < silence { confirming.insert(member) }
        }
        confirming.insert(me)
        let fit = others.intersection(caughtUp).subtracting(placement.unfit(among: membership.acceptors, now: now))
        var count = VoteCount()
        return fit.member(after: ballot.owner) == me && mayElect(confirming) && membership.quorums.isClassic(confirming)
            && !answers(slot, ballot, awaiting: others, into: &count).isOpen
    }

    private func mayAnswer(_ member: ReplicaID) -> Bool {
        member == me
            || timeouts.isOnTime(member, now: now)
                && !status(of: member).pointee.flags.contains(.observes)
    }

    private mutating func proposeInHalf1(_ slot: UInt64, _ entry: @_addressable Entry, into effects: inout Effects) {
        let proposal = Propose(ballot: election.currentBallot, slot: slot, first: sequencing.firstSlot, entry: entry)
        effects.add(.immediate(.propose(proposal), .all))
        keep(proposal)
        // The patience follows what votes take: were its own length counted in, each slot that waited it out would make it longer.
        fast.waitingSlots[slot].since = now
    }

    /// What decisions take, from the proposal of the half that decides, is what the patience follows.
    mutating func noteDecisionTime(_ slot: UInt64) {
        let waiting = fast.waitingSlots[slot]
        guard election.role == .sequencer, waiting.slot == slot, waiting.ballot == election.currentBallot else {
            return
        }
        let took = min(now - waiting.since, timeouts.stuck)
        fast.decisionTime = fast.decisionTime == 0 ? took : fast.decisionTime - fast.decisionTime / 8 + took / 8
    }
}

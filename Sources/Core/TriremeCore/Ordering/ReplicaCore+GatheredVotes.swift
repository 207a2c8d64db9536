// Votes that do not go to all. Among many members they go to the sequencer first, which passes them on. Those for lone batches go to the members
// that wait (PROTOCOL §4).

extension ReplicaCore {
    // MARK: The voters

    /// A status shall leave within `wait` from now for what the sequencer alone waits for, where it gathers the votes; else for all.
    mutating func progressDue(in wait: UInt64) {
        if gathersVotes { reports.tellAt = min(reports.tellAt, now + wait) } else { statusDue(soonIn: wait) }
    }
    /// Whether this replica's votes go to the sequencer first. In a fast or rotating round, and while anybody is suspected, all need them at once.
    private var gathersVotes: Bool {
        configuration.gathersVotes && election.role == .follower
            && !isSuspecting && !fast.isInUse && !election.isRotating && sequencer != nil
    }

    /// Who is to have a status meanwhile: the sequencer, where votes are gathered, or a reader.
    public var waitsForStatus: ReplicaID? {
        !recalling.isProven ? nil : reports.tellAt <= now && timeouts.statusSpacing == 0 ? gatherer : routes.reader
    }
    /// Whoever ordered when a vote was cast may not do so any more.
    var gatherer: ReplicaID? { sequencer == me ? nil : sequencer }

    // MARK: Lone batches

    /// The sequencer, while it orders a steady classic round.
    public var loneSequencer: ReplicaID? {
        guard election.calmUntil != 0 || isSteady,
            election.currentBallot.kind == .classic,
            !election.isRotating,
            !fast.isInUse, !configuration.gathersVotes, fullLinkWait == 0, !lanes.hasLost
        else { return nil }
        return sequencer
    }
    /// The voting members that form a `Q2` with the sequencer.
    private var paired: MemberSet {
        guard membership.quorums.classic <= 2 else { return MemberSet() }
        let (ballot, owner) = (election.currentBallot, MemberSet(only: election.currentBallot.owner))
        let isAnyPair = membership.quorums.areCounting && ballot.announced.isEmpty
        var paired = MemberSet()
        for member in membership.acceptors.subtracting(owner)
        where !status(of: member).pointee.flags.contains(.observes) {
            if isAnyPair || membership.quorums.isClassic(owner.union(MemberSet(only: member)), in: ballot) {
                paired.insert(member)
            }
        }
        return paired
    }

    /// A lone batch is about to be appended.
    mutating func routeVotes(for lane: ReplicaID, isInMemory: Bool) {
        guard let sequencer = loneSequencer,
            routes.isActive || routes.areUsualDone(durable: durable, executed: executor.cut, lanes: width)
        else {
            routes.end()
            return progressDue(in: timing.coalesceNanoseconds)
        }
        if routes.noteBatch(of: lane, sequencer: sequencer, others: membership.others, isInMemory: isInMemory) {
            statusDue(in: timing.coalesceNanoseconds)
        }
    }

    /// A vote has become durable. Returns whether it goes only to the members that wait.
    mutating func routeVote(_ vote: UnsafeMutablePointer<VoteRecord>) -> Bool {
        var covered = MemberSet()
        for lane in routes.origins where vote.pointee.entry.covers(lane, lanes.received(lane)) { covered.insert(lane) }
        guard !routes.origins.isEmpty, vote.pointee.entry.kind == .cut, vote.pointee.ballot == election.currentBallot,
            let sequencer = loneSequencer
        else {
            return false
        }
        routes.noteVote(
            completing: covered, sequencer: sequencer, others: membership.others,
            paired: sequencer == me ? MemberSet() : paired, now: now)
        return true
    }

    /// Writes the short vote that ``routes`` has due, and returns its receivers. Without any, a status is due in its place.
    public mutating func writeShortVote(into writer: inout WireWriter) -> MemberSet {
        let receivers = routes.takeReceivers(
            sequencer: election.currentBallot.owner, others: membership.others, now: now)
        guard let receivers, !isStatusDue, let vote = ShortVote(of: self) else {
            statusDue(in: 0)
            return MemberSet()
        }
        acceptor.runTold = vote.votes.last
        vote.encode(into: &writer)
        return receivers
    }

    mutating func received(_ vote: ShortVote, from: ReplicaID) {
        guard vote.counts(from: from, at: self) else { return }
        let peer = peers + from.index
        peer.pointee.status.votes.join(vote.votes)
        note(vote.votes, of: peer)
        if vote.votes.ballot.owner == from {
            takePassedVotes(vote.passedVotes, in: vote.votes.ballot, through: vote.commitIndex)
            if from == election.currentBallot.owner, vote.commitIndex >= acceptor.runDurable {
                routes.noteVotesNeedless()
            }
        }
        decide()
    }

    // MARK: The sequencer

    /// Whether some member may depend on the votes that this sequencer passes on.
    var passesVotes: Bool {
        configuration.gathersVotes || paired != membership.others
    }

    /// What members have told of votes in its ballot up to the commit index. Only what their present starts told: an earlier start's vote may
    /// be lost, and others have told the present one that they know of none ◆.
    func votesToPass() -> PassedVotes {
        let last = learner.commitIndex
        var first = sequencing.firstSlot
        var passed = PassedVotes()
        for member in membership.others {
            let status = status(of: member)
            let run = status.pointee.votes
            guard run.ballot == election.currentBallot, run.contains(last) else { continue }
            passed.voters.insert(member)
            first = max(first, run.first)
        }
        guard !passed.voters.isEmpty, first <= last else { return PassedVotes() }
        passed.slots = UInt16(clamping: last - first + 1)
        passed.starts = starts(of: passed.voters)
        return passed
    }
    /// Which starts of these members this replica knows, as one number.
    func starts(of voters: MemberSet) -> UInt64 {
        var mixed: UInt64 = 0
        for member in voters {
            mixed = (mixed ^ latestStart(of: member).rawValue) &* 0x9E37_79B9_7F4A_7C15
            mixed ^= mixed >> 32
        }
        return mixed
    }

    // MARK: The others

    /// Takes votes that a sequencer passes on as if their voters had told of them: they count, and are remembered for the voters' next starts ◆.
    /// It knows the voters by the same starts as the sequencer ◆: one that has started since was told already what this replica remembers.
    func takePassedVotes(_ passed: PassedVotes, in ballot: Ballot, through last: UInt64) {
        guard passed.slots > 0, last >= UInt64(passed.slots), passed.starts == starts(of: passed.voters) else { return }
        let run = VoteRun(ballot: ballot, first: last - UInt64(passed.slots) + 1, last: last)
        for member in membership.others where passed.voters.contains(member) {
            note(run, of: peers + member.index)
        }
    }
}

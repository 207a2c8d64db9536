// Rebuilding the core from the log, in stream order, before anything is sent (PROTOCOL §9).

extension ReplicaCore {
    /// The durable snapshot that the superblock names: execution goes on after it. First of all, if there is one.
    public mutating func recover(snapshotSlot slot: UInt64, cut: @_addressable Cut) {
        precondition(learner.commitIndex == 0 && appended == 0)
        snapshot.slot = slot
        snapshot.cut = cut
        learner.commitIndex = slot
        learner.committed = cut
        learner.versions.join(cut.versions)
        learner.noted = slot
        learner.oldestEntry = slot + 1
        acceptor.nextVote = slot + 1
        acceptor.runFirst = slot + 1
        acceptor.runDurable = slot
        acceptor.highestVoted = slot
        widen(to: cut.width(atLeast: width))
        executor = Executor(width: founders, timestampStep: timing.timestampStepMicroseconds, slot: slot, cut: cut)
        lanes.executed(cut)
        for lane in 0..<width { lanes.rebase(ReplicaID(lane), to: cut[lane], committed: cut[lane]) }
    }

    /// The members that the snapshot names. The log may have had no room for their note.
    public mutating func recover(covered members: @_addressable Membership) { takeCovered(members) }

    /// A batch that the log holds. Those that the snapshot covers, or whose generation it has passed, are of no more use to
    /// the core. Returns whether it was taken.
    public mutating func recover(_ batch: BatchDescriptor) -> Bool {
        widen(to: batch.lane.index + 1)
        let committed = learner.committed[batch.lane.index]
        if batch.sequence == 1 { lanes.open(batch.lane, batch.generation, committed: committed) }
        guard
            lanes.arriving(batch.lane, batch.generation, batch.sequence, committed: committed) == .next
                || isRecoverable(batch)
        else { return false }
        lanes.append(batch, index: 0, committed: committed)
        return true
    }

    /// Whether the log held a batch before this one of its generation that comes later in the stream now, since it was carried
    /// forward (PROTOCOL §8).
    public func isAhead(_ batch: BatchDescriptor) -> Bool {
        let executed = executor.cut[batch.lane.index].generation
        guard batch.generation >= executed else { return false }
        return batch.sequence > (lanes.track(batch.lane, batch.generation)?.appended ?? 0) + 1
    }

    /// During recovery a lane may be longer than its span: it was decided as it grew.
    private func isRecoverable(_ batch: BatchDescriptor) -> Bool {
        guard let track = lanes.track(batch.lane, batch.generation) else { return false }
        return batch.sequence == track.appended + 1
    }

    public mutating func recover(_ item: @_addressable LogItem) {
        switch item {
        case .promise(let ballot):
            recoverPromise(ballot)
        case .outstanding(let carried):
            acceptor.outstanding = carried
        case .versions(let versions):
            learner.versions.join(versions)
        case .members(let members): if members.epoch > epoch { take(members) }
        case .closedStarts(let member, let generation): recoverClosedStarts(of: member, before: generation)
        case .vote(let slot, let ballot, let half, let entry):
            widen(to: entry.width(atLeast: width))
            recoverPromise(ballot)
            if ballot.kind == .fast {
                fast.ballot = max(fast.ballot, ballot)
                fast.isInUse = true
            } else {
                // Votes lie in the log in the order of their ballots, but for those that were carried forward.
                acceptor.nextVote = max(
                    ballot > acceptor.votingBallot ? 0 : acceptor.nextVote,
                    ballot < acceptor.votingBallot ? 0 : slot + 1)
                acceptor.votingBallot = max(acceptor.votingBallot, ballot)
            }
            guard slot > snapshot.slot else { return }
            acceptor.highestVoted = max(acceptor.highestVoted, slot)
            let kept = acceptor.votes[slot]
            guard kept.slot < slot || (kept.slot == slot && (kept.ballot, kept.half) <= (ballot, half)) else { return }
            acceptor.votes[slot] = VoteRecord(slot: slot, ballot: ballot, half: half, entry: entry, index: 0)
        case .closed(0, _): recoverUnreadable()
        case .closed(let slot, let ballot):
            recoverPromise(ballot)
            fast.ballot = max(fast.ballot, ballot)
            fast.isInUse = true
            let kept = acceptor.vows[slot]
            guard slot > snapshot.slot, kept.slot < slot || (kept.slot == slot && kept.ballot < ballot) else { return }
            acceptor.vows[slot] = Vow(slot: slot, ballot: ballot, index: 0)
            fast.highestVow = max(fast.highestVow, slot)
        case .decidedEntry(let slot, let entry):
            widen(to: entry.width(atLeast: width))
            guard slot > learner.commitIndex else { return }
            acceptor.proposals[slot] = ProposalRecord(slot: slot, ballot: .none, entry: entry)
        case .decided(let first, let last):
            recalling.gaps.notedThrough = max(recalling.gaps.notedThrough, last)
            for slot in first...max(first, last) where slot > learner.commitIndex {
                learner.history.makeRoom(for: slot - min(slot, snapshot.slot))
                let noted = acceptor.proposals[slot]
                let vote = acceptor.votes[slot]
                if noted.slot == slot, noted.ballot.isNone {
                    learner.history.store(slot, noted.entry)
                } else if vote.slot == slot, isLast(vote) {
                    learner.history.store(slot, vote.entry)
                }
            }
            // What was carried forward comes behind the notes of later slots: those count once the gap before them is closed.
            while let entry = learner.history.entry(learner.commitIndex + 1) {
                recoverCommit(learner.commitIndex + 1, entry)
            }
        }
    }

    /// How far an earlier start has seen the others. After the log, since an epoch may have closed the incarnation that was seen.
    public mutating func recover(_ sightings: @_addressable Sightings) {
        for member in membership.others
        where sightings.members[member.index].generation >= epochs.current.seats[member.index].since {
            peers[member.index].memory = sightings.members[member.index].memory
            peers[member.index].movedLane = sightings.members[member.index].lane
        }
    }

    private mutating func recoverPromise(_ ballot: Ballot) { if ballot > acceptor.promise { raisePromise(to: ballot) } }

    mutating func recoverCommit(_ slot: UInt64, _ entry: @_addressable Entry) {
        learner.history.makeRoom(for: slot - min(slot, snapshot.slot))
        learner.history.store(slot, entry)
        learner.commitIndex = slot
        learner.noted = slot
        if slot - learner.oldestEntry >= learner.history.capacity {
            learner.oldestEntry = slot - learner.history.capacity + 1
        }
        joinDecided(entry, at: slot)
    }

    /// Something that binds may be lost (PROTOCOL §9 ◆). Before ``finishRecovery(generation:)``.
    public mutating func becomeForgetful() {
        precondition(generation == .zero, "a replica that has started may have voted already")
        recalling.mayHaveLostVows = true
    }

    /// The snapshot that the superblock names cannot be read. Before ``finishRecovery(generation:)``.
    public mutating func lackSnapshot() {
        precondition(generation == .zero, "a replica that has started may have voted already")
        snapshot.isLost = true
    }

    /// The log is read: resumes the run of votes, so that votes that were reported stay reported.
    public mutating func finishRecovery(generation: Generation) {
        let milestones = Milestones(self)
        defer { milestones.check(self) }
        closeGaps()
        self.generation = generation
        let members = epochs.current
        if members.shape != nil || configuration.isWitness { keepsSeat(in: members) }
        election.currentBallot = acceptor.promise.epoch < epoch ? .none : acceptor.promise
        _ = lanes.advanceDurable(0)
        beginRecall()
        // Above the slots of the last ballot there may be votes of earlier ones: they are reported to no run any more.
        acceptor.nextVote = max(acceptor.nextVote, snapshot.slot + 1)
        acceptor.runFirst = acceptor.nextVote
        acceptor.runDurable = acceptor.nextVote - 1
        wantVoted()
        guard !acceptor.votingBallot.isNone else { return }
        let lowest = max(snapshot.slot + 1, acceptor.nextVote > 512 ? acceptor.nextVote - 512 : 1)
        while acceptor.runFirst > lowest, acceptor.votes[acceptor.runFirst - 1].slot == acceptor.runFirst - 1,
            acceptor.votes[acceptor.runFirst - 1].ballot == acceptor.votingBallot
        {
            acceptor.runFirst -= 1
        }
    }

    /// Votes for undecided slots name batches that others may have to give again. A vote knows the proposal that it was cast for.
    private mutating func wantVoted() {
        guard learner.commitIndex < acceptor.highestVoted else { return }
        for slot in learner.commitIndex + 1...acceptor.highestVoted where acceptor.votes[slot].slot == slot {
            let vote = acceptor.votes[slot]
            if vote.half == .classic {
                acceptor.proposals[slot] = ProposalRecord(slot: slot, ballot: vote.ballot, entry: vote.entry)
            } else if vote.ballot == election.currentBallot {
                sawSlot(slot)
                _ = fast.proposals.keep(slot, vote.ballot, vote.entry)
            }
            if vote.entry.kind == .cut { want(vote.entry.cut) }
        }
    }
}

// Snapshots: what the durable one covers, one that came from another replica, and what is appended again so that the log before a
// snapshot may go (PROTOCOL §8, §9).

/// What the snapshot that the superblock names covers.
public struct CoveredState {
    public internal(set) var slot: UInt64 = 0
    public internal(set) var cut = Cut()
    /// It cannot be read (PROTOCOL §9): until another one is installed this replica acts as a forgetful one, and executes nothing.
    public internal(set) var isLost = false
    /// The operator wants another member's state in the place of this one. Until that is installed nothing is executed; votes go on.
    public internal(set) var isRejected = false
}

extension ReplicaCore {
    /// The own snapshot is durable and named by the superblock.
    mutating func tookSnapshot(slot: UInt64, cut: @_addressable Cut, into effects: inout Effects) {
        precondition(slot <= learner.commitIndex, "a snapshot of a slot that is not known to be decided")
        guard slot > snapshot.slot else { return }
        snapshot.slot = slot
        snapshot.cut = cut
        for lane in 0..<width { lanes.rebase(ReplicaID(lane), to: cut[lane], committed: learner.committed[lane]) }
        // The segments that hold the promise may go now: it is carried forward first (PROTOCOL §8 ◆).
        carryPromise(into: &effects)
    }
    /// Appends the promise again, so that its earlier record may go. It binds since its first record; this one is a copy, and
    /// what waits for the first does not wait for the copy.
    mutating func carryPromise(into effects: inout Effects) {
        if versions != .first { _ = append(.versions(versions), into: &effects) }
        if epochs.current.slot > 0 { _ = append(.members(epochs.current), into: &effects) }
        carryClosedStarts(into: &effects)
        guard !acceptor.promise.isNone else { return }
        _ = append(.promise(acceptor.promise), into: &effects)
        _ = append(.outstanding(acceptor.outstanding), into: &effects)
    }
    /// Appends again what is to survive of a slot above the snapshot, so that its earlier records may go (PROTOCOL §8 ◆): its
    /// entry if the log had noted it as decided, else this replica's vote and vow. Whoever starts from a decided entry needs no vote for it.
    mutating func carry(slot: UInt64, into effects: inout Effects) {
        guard slot > snapshot.slot else { return }
        if slot <= learner.noted {
            guard let entry = learner.history.entry(slot) else {
                preconditionFailure("a slot above the snapshot is forgotten")
            }
            _ = append(.decidedEntry(slot: slot, entry: entry), into: &effects)
            _ = append(.decided(first: slot, last: slot), into: &effects)
            return
        }
        if acceptor.votes[slot].slot == slot {
            let vote = acceptor.votes[slot]
            _ = append(.vote(slot: slot, ballot: vote.ballot, half: vote.half, entry: vote.entry), into: &effects)
        }
        if acceptor.vows[slot].slot == slot {
            _ = append(.closed(slot: slot, ballot: acceptor.vows[slot].ballot), into: &effects)
        }
    }

    /// The superblock names it durably: the core jumps to it. What was decided above its slot stays.
    mutating func installed(slot: UInt64, cut: @_addressable Cut, into effects: inout Effects) {
        precondition(slot >= executor.slot && slot >= snapshot.slot, "a snapshot would take the state back")
        // A sequencer's pipeline stands on what it knew; whoever is next picks again.
        if election.role == .sequencer { becomeFollower() }
        if slot >= learner.commitIndex {
            learner.commitIndex = slot
            learner.committed = cut
        }
        // A candidate's promises belong to its epoch (PROTOCOL §10 ◆).
        if isEpochOver { leaveOffice() }
        compareOwnLane()
        learner.versions.join(cut.versions)
        learner.noted = max(learner.noted, slot)
        // Neither entries nor batches up to the slot need be here.
        learner.oldestEntry = max(learner.oldestEntry, slot + 1)
        acceptor.highestVoted = max(acceptor.highestVoted, slot)
        widen(to: cut.width(atLeast: width))
        executor = Executor(width: founders, timestampStep: timing.timestampStepMicroseconds, slot: slot, cut: cut)
        lanes.executed(cut)
        learner.lacksEntries = false
        learner.lackedSlot = 0
        learner.fetch.stop()
        election.pendingSince = nil
        // One that missed nothing but the snapshot is whole again (◆ at least as new as the one that the superblock named).
        snapshot.isLost = false
        snapshot.isRejected = false
        snapshot.slot = slot
        snapshot.cut = cut
        for lane in 0..<width { lanes.rebase(ReplicaID(lane), to: cut[lane], committed: learner.committed[lane]) }
        carryPromise(into: &effects)
        statusDue(in: 0)
    }
}

// What a damaged log costs (PROTOCOL §9): whether the members that are left can still decide, and how one replica alone goes on.

/// What damaged records leave open while a log is read.
struct LogGaps {
    /// Records could not be read: votes may be missing.
    var hasUnreadable = false
    /// The highest slot that the log notes as decided.
    var notedThrough: UInt64 = 0
}

extension LogItem {
    /// What a scan gives in the place of records that it could not read: no item of a log is for slot 0.
    public static var unreadable: Self { .closed(slot: 0, ballot: .none) }
}

extension ReplicaCore {
    /// After so long without a decision, members that only observe for now count as missing, too.
    private var patienceNanoseconds: UInt64 { max(20_000_000_000, 4 * timeouts.stuck) }
    /// Whether so many members have lost what they promised that the others decide nothing any more, or can elect nobody who would.
    /// Those that only observe for now are missing, too, if nothing is decided for long.
    public var isQuorumLost: Bool {
        guard !membership.isAlone, membership.isLatest else { return false }
        let lastProgress = max(learner.lastCommitAt, recalling.startedAt ?? now)
        let isStandingStill = now - lastProgress > patienceNanoseconds
        var able = MemberSet()
        for member in membership.acceptors {
            let flags = status(of: member).pointee.flags
            // An idle cluster decides nothing either. A member in a later epoch shows that the others have just decided a change.
            let onlyObserves = flags.contains(.observes) && status(of: member).pointee.epoch <= epoch
            let isLost =
                member == me
                ? recalling.mayHaveLostVows || (isStandingStill && isForgetful)
                : flags.contains(.hasForgotten) || (isStandingStill && onlyObserves)
            if !isLost { able.insert(member) }
        }
        guard able != membership.acceptors else { return false }
        // The others readmit one such member, even if they are no quorum without it.
        let lost = membership.acceptors.subtracting(able)
        if lost.count == 1,
            !lost.contains(where: { membership.quorums.isAnyQuorum(alone: $0) })
        {
            return false
        }
        if !membership.quorums.isClassic(able) { return true }
        let reigns = election.role == .sequencer || now - election.heardSequencerAt <= timeouts.stuck
        return !reigns && !mayElect(able)
    }

    // MARK: Batches that the disk has lost

    /// No vote says that a lost batch is held, until it is back (PROTOCOL §4 ◆).
    mutating func lost(_ lane: ReplicaID, _ generation: Generation, from sequence: UInt64?) {
        lanes.setLost(lane, generation, from: sequence)
        statusDue(in: timing.coalesceNanoseconds)
        // What no status has told yet is looked at again; the rest was true when it was said.
        acceptor.runDurable = min(acceptor.runDurable, max(acceptor.runTold, acceptor.runFirst - 1))
        advanceRun()
    }
    /// After ``finishRecovery(generation:)``: of the votes that the log holds those are reported whose batches are here.
    mutating func suspendVotes() {
        acceptor.runFirst = min(max(acceptor.runFirst, learner.commitIndex + 1), acceptor.nextVote)
        acceptor.runDurable = acceptor.runFirst - 1
        advanceRun()
    }

    /// Records could not be read. What was voted before them may have been followed by another vote for the same slot, which a later
    /// note means.
    mutating func recoverUnreadable() {
        recalling.gaps.hasUnreadable = true
        for cell in 0..<UInt64(acceptor.votes.capacity) { acceptor.votes[cell].index = 1 }
    }
    /// Whether a note that a slot was decided "as the last vote says" means this vote.
    func isLast(_ vote: @_addressable VoteRecord) -> Bool { vote.index == 0 }

    /// The log is read. Where nobody else votes, a durable vote is a decision, and votes that are lost are missed by nobody: later cuts
    /// cover the same batches. Only where a generation ended in the damage its last batches would be passed over, so they are ordered here.
    mutating func closeGaps() {
        guard recalling.gaps.hasUnreadable else { return }
        for cell in 0..<UInt64(acceptor.votes.capacity) { acceptor.votes[cell].index = 0 }
        // Others know what was decided.
        guard membership.isAlone, !recalling.mayHaveLostVows else { return }
        let before = learner.noted
        let last = highestKnown
        takeAsDecided { core, slot in core.knownEntry(slot) ?? core.lostEntry(slot, last) }
        // Noted anew, with the entries that were chosen here: the next start finds the same.
        learner.noted = before
    }
    /// The highest slot that the log mentions.
    public var highestKnown: UInt64 {
        max(learner.commitIndex, recalling.gaps.notedThrough, acceptor.highestVoted)
    }
    /// Decides slots without anybody else: those above the commit index in their order, up to the first that has no entry.
    private mutating func takeAsDecided(_ entry: (borrowing ReplicaCore, UInt64) -> Entry?) {
        while learner.commitIndex < highestKnown, let next = entry(self, learner.commitIndex + 1) {
            recoverCommit(learner.commitIndex + 1, next)
        }
    }
    private func knownEntry(_ slot: UInt64) -> Entry? {
        learner.history.entry(slot) ?? (acceptor.votes[slot].slot == slot ? acceptor.votes[slot].entry : nil)
    }
    /// What takes the place of a lost entry. It may have raised the versions: what comes after it was executed so.
    private func lostEntry(_ slot: UInt64, _ last: UInt64) -> Entry {
        let held = heldBefore(slot, last)
        return held.kind == .nothing && !learner.committed.versions.covers(versions) ? Entry(versions) : held
    }
    /// What the log holds of the oldest generation that the next known cut would pass over.
    private func heldBefore(_ slot: UInt64, _ last: UInt64) -> Entry {
        var next = slot + 1
        while next <= last, knownEntry(next)?.kind != .cut { next += 1 }
        guard next <= last, let after = knownEntry(next)?.cut[0] else { return .nothing }
        var held = Position.empty
        lanes.forEach(me) { track in
            guard track.generation < after.generation, track.appended > 0,
                held.isEmpty || track.generation < held.generation,
                let position = lanes.position(me, track.generation, track.appended), position > learner.committed[0]
            else { return }
            held = position
        }
        guard !held.isEmpty else { return .nothing }
        var cut = Cut(epoch: epoch)
        cut.timestamp = learner.committed.timestamp
        cut[0] = held
        return Entry(cut)
    }

    // MARK: Too few members are left

    /// The log is read, and nobody is left who could say what was decided above the commit index. This replica's votes count as decisions
    /// there, since another member may have answered a client on the strength of them ◆. They do so in order, and behind a gap none does ◆.
    /// For a new cluster that begins with this state; this core takes no part in any.
    public mutating func takeVotesAsDecided() {
        takeAsDecided { core, slot in
            core.learner.history.entry(slot) != nil || core.isDecisive(slot) ? core.knownEntry(slot) : nil
        }
    }
    /// Whether no other entry explains what this replica has done in a slot. In half 0 the others may have decided another one among
    /// themselves, where they are a `QF`. A vow in a higher ballot says that nothing was decided there in a lower one (PROTOCOL §7).
    private func isDecisive(_ slot: UInt64) -> Bool {
        let vote = acceptor.votes[slot]
        let vow = acceptor.vows[slot]
        // A later vote may lie in records that could not be read.
        guard isLast(vote), vow.slot != slot || vow.ballot <= vote.ballot else { return false }
        return vote.half == .classic || !membership.quorums.isFast(membership.others)
    }
}

extension LogGaps {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&hasUnreadable)
        w.visit(&notedThrough)
    }
}

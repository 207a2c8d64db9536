// When a replica suspects the sequencer (PROTOCOL §4, election).

extension ReplicaCore {
    /// Whether another member owns the present ballot, and this replica still relies on it.
    private var isWatching: Bool {
        election.role == .follower && election.suspectedAt == nil && hasOtherOwner
    }
    private var hasOtherOwner: Bool { !election.currentBallot.isNone && election.currentBallot.owner != me }

    private var firstQuestionAt: UInt64 {
        election.watch.firstQuestionAt(
            heartbeat: timing.heartbeatNanoseconds, roundTrip: timeouts.roundTrip(to: election.currentBallot.owner))
    }
    /// When this replica next asks the sequencer for an echo, or suspects it.
    var watchDueAt: UInt64 {
        guard isWatching else { return .max }
        let first = firstQuestionAt
        return min(election.watch.nextQuestionAt(first: first, timeout: timeouts.suspicion), first + timeouts.suspicion)
    }

    /// A member has spoken. How late it was adapts the suspicion timeout.
    mutating func noteWord(of member: ReplicaID, isNew: Bool = false) {
        let isWatched = isWatching && member == election.currentBallot.owner
        let allowed = isWatched ? firstQuestionAt - election.watch.heardAt : timeouts.missedHeartbeat
        timeouts.noteWord(of: member, allowed: allowed, isNew: isNew, now: now)
    }

    /// Takes each member that ``rest`` excuses as if it had repeated its last status until now, or until its excuse ran out.
    @inline(never)
    mutating func excuseSilence() {
        for member in rest.excused {
            let peer = peers + member.index
            let until = min(now, rest.excusedUntil(member, roundTrip: timeouts.roundTrip(to: member)))
            guard peer.pointee.heardAt > 0, until > peer.pointee.heardAt else { continue }
            if peer.pointee.hearsAt > 0 {
                peer.pointee.hearsAt = max(peer.pointee.hearsAt, min(until, rest.hearsUntil(member)))
            }
            peer.pointee.heardAt = until
            timeouts.excuse(member, until: until)
            if member == sequencer, until > election.watch.heardAt { election.noteSequencer(now: until) }
        }
    }

    /// Takes a status of the present ballot's owner, which does not order at this moment. It waits for disks as a candidate, unless it has
    /// given up or cannot stand.
    mutating func noteCandidate(_ status: UnsafePointer<StatusMessage>) {
        let hasGivenUp = status.pointee.flags.contains(.suspects) && status.pointee.suspected == election.currentBallot
        guard !hasGivenUp, !status.pointee.flags.contains(.hasForgotten) else { return }
        election.watch.noteWord(now: now)
        election.pendingSince = nil
    }

    /// Whether something waits to be decided: a proposed slot, or a batch that a `Q2` holds.
    private func hasPending() -> Bool {
        if election.proposedLast > learner.commitIndex || acceptor.highestVoted > learner.commitIndex
            || fast.highest > learner.commitIndex
        {
            return true
        }
        for lane in 0..<width {
            let mine = lanes.received(ReplicaID(lane))
            guard learner.committed[lane] < mine else { continue }
            var holders = MemberSet()
            holders.insert(me)
            for member in membership.others {
                if status(of: member).received(lane) >= mine { holders.insert(member) }
            }
            if membership.quorums.isClassic(holders) { return true }
        }
        return false
    }

    public func fault(of member: ReplicaID) -> MemberFault {
        if laneWatch.full.contains(member) { return .fullLog }
        if laneWatch.unsent.contains(member) { return .unsentBatches }
        return setbacks.hasFailedTerm(member, now: now) && sequencer != member ? .failedTerm : .none
    }
    mutating func noteFailedBallot() {
        // The owner may only have picked a vote that nobody can repeat, or have waited for a voter that catches up.
        let isExplained =
            !laneWatch.unsent.isEmpty
            || !membership.quorums.isClassic(voters.intersection(caughtUp).subtracting(laneWatch.full))
        let ballot = election.currentBallot
        let needsAnyQ2 = ballot.kind == .classic && !election.isRotating && ballot.announced.isEmpty
        setbacks.noteFailure(of: ballot, isOwnersFault: needsAnyQ2 && !isExplained, now: now)
    }

    mutating func watch() {
        if laneWatch.isDue(timing, now: now) { laneWatch = laneWatch.reviewed(self) }
        let isPending = hasPending()
        election.pendingSince = isPending ? election.pendingSince ?? now : nil
        election.watch.note(isWaiting: isPending || learner.committed[me.index] < lanes.received(me), now: now)
        if !isPending, sequencer != nil { timeouts.noteProgress() }
        if election.role == .sequencer, isStuck, couldBeElected { stepDown() }
        guard election.role == .follower else { return endSuspicion() }
        let isSilent = isSilent
        if isSilent || isStuck || staysStuck {
            if election.suspectedAt == nil { suspect(for: isSilent ? .silence : .stuck) }
        } else if election.suspectedAt != nil {
            endSuspicion()
        } else if now >= watchDueAt {
            election.watch.ask(now: now)
            reports.tellAt = now
        }
    }

    /// Whether nobody has ordered for too long.
    private var isSilent: Bool {
        // The only member has nobody to wait for.
        guard hasOtherOwner else { return membership.isAlone || now - election.heardSequencerAt > timeouts.absence }
        return isOwnerSilent || now - election.heardSequencerAt > timeouts.election
    }
    private var isOwnerSilent: Bool {
        let owner = election.currentBallot.owner
        return now >= firstQuestionAt + timeouts.suspicion || status(of: owner).pointee.isLast
    }
    private var isStuck: Bool {
        laneWatch.isStarved || election.pendingSince.map { now - $0 > timeouts.stuck } ?? false
    }
    /// A longer timeout is for the next sequencer: a suspicion of this one stays until it decides something.
    private var staysStuck: Bool {
        election.suspectedAt.map { election.pendingSince ?? .max < $0 && election.cause == .stuck } ?? false
    }

    private mutating func suspect(for cause: ElectionCause) {
        let owner = election.currentBallot.owner
        if cause == .stuck { timeouts.noteStuck() }
        // An owner that still speaks has only stopped ordering.
        if hasOtherOwner, isOwnerSilent, timeouts.silence(of: owner, now: now) >= timeouts.suspicion {
            timeouts.noteGone(owner)
        }
        election.suspectedAt = now
        election.cause = cause
        election.suspicions += 1
        election.suspicionNumber = StatusNumber(generation, reports.counter + 1)
        let hasFailed = election.failures > 0 && !membership.isAlone
        election.wait = hasFailed ? random.below(timeouts.backoff) << UInt64(min(election.failures - 1, 5)) : 0
        for member in membership.all { peers[member.index].echoedSuspicionAt = nil }
        election.echoAskedAt = 0
        statusDue(in: 0)
    }

    /// Nobody can obtain a proposal's batches, it seems: a new round picks again (PROTOCOL §4). The sequencer suspects itself,
    /// as the others do, and ranks last.
    private mutating func stepDown() {
        becomeFollower()
        suspect(for: .stuck)
    }

    mutating func endSuspicion() {
        guard election.suspectedAt != nil else { return }
        election.suspectedAt = nil
        (election.readyAt, election.standAt) = (nil, nil)
        statusDue(in: timing.coalesceNanoseconds)
    }
}

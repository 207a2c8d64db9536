// A sequencer that names who decides in its round, so that a later candidate has fewer to hear (PROTOCOL §14).

extension ReplicaCore {
    /// Whether a member has spoken recently, though perhaps not on time.
    func isPresent(_ member: ReplicaID) -> Bool {
        !timeouts.isGone(member) && timeouts.silence(of: member, now: now) <= timeouts.absence
    }
    /// Those who speak on time, this replica among them.
    var heard: MemberSet {
        var heard = MemberSet()
        for member in membership.all where member == me || timeouts.isOnTime(member, now: now) {
            heard.insert(member)
        }
        return heard
    }

    /// Whether these could elect, by what is known here. A guess, for the answers of phase 1 may tell more.
    func mayElect(_ set: MemberSet) -> Bool {
        guard configuration.announced > 0 else { return membership.quorums.isPhase1(set) }
        var known = acceptor.outstanding
        known.passed(acceptor.promise)
        known.passed(election.currentBallot)
        return known.areMet(by: set, membership.quorums)
    }

    /// Whether a member can vote in a round of this replica, as far as that shows: it is heard and hears, and does not observe.
    private func canVote(_ member: ReplicaID) -> Bool {
        member == me
            || isPresent(member) && peers[member.index].hearsAt > 0 && isHeard(by: member, within: timeouts.absence)
                && !status(of: member).pointee.flags.contains(.observes)
    }
    var voters: MemberSet {
        var voters = MemberSet()
        for member in membership.acceptors where canVote(member) { voters.insert(member) }
        return voters
    }
    /// For choices that are made again at once if a late member speaks after all.
    var punctualVoters: MemberSet { voters.intersection(heard) }

    /// After a setback a ballot names nobody, since a named member may be the cause. But then the next election needs a whole `Q1`.
    var avoidsNames: Bool {
        setbacks.keepsClassic(now: now) && membership.quorums.isPhase1(voters.subtracting(laneWatch.unsent))
    }

    /// The members that a new ballot names: this one, then those that can vote and whose disks were heard to have got furthest in
    /// voting, as many as were asked for and at least a `Q2`. Nobody where there are not so many.
    func announcement(_ kind: Ballot.Kind) -> MemberSet {
        var named = MemberSet()
        guard configuration.announced > 0, membership.quorums.mayAnnounce, kind == .classic, !epochs.proposes,
            epochs.wish == nil, !avoidsNames
        else {
            return named
        }
        var left = punctualVoters.subtracting(laneWatch.unsent)
        var next: ReplicaID? = me
        while let member = next {
            named.insert(member)
            left.remove(member)
            if named.count >= configuration.announced, membership.quorums.isClassic(named) { return named }
            next = nil
            for other in left.circle(after: me) {
                if let best = next, votes(of: best) >= votes(of: other) { continue }
                next = other
            }
        }
        return MemberSet()
    }
    private func votes(of member: ReplicaID) -> (ballot: Ballot, last: UInt64) {
        (peers[member.index].votes.ballot, peers[member.index].votes.last)
    }

    /// Too few of those whom this round names can decide anything, and others could: a new round names them.
    mutating func renewAnnouncement(into effects: inout Effects) {
        if setbacks.unannounced == election.currentBallot, sequencing.successor == nil, kindToOpen == .classic,
            !announcement(.classic).isEmpty, couldBeElected
        {
            return takeBallot(into: &effects)
        }
        guard !election.currentBallot.announced.isEmpty, sequencing.successor == nil, mayPromise, logHasRoom else {
            return
        }
        let voters = punctualVoters
        guard !membership.quorums.isClassic(voters, in: election.currentBallot), mayElect(voters),
            membership.quorums.isClassic(voters)
        else { return }
        takeBallot(into: &effects)
    }

    /// The owner of the present ballot has told from which slot on lower ballots decide nothing.
    mutating func opened(from slot: UInt64) {
        if election.currentBallot.kind == .fast { fast.from = slot } else { election.openFrom = slot }
    }

    /// Whatever lower ballots may have decided is noted here, durably: whoever hears this replica learns it, and need not meet those
    /// who decided it (PROTOCOL §14 ◆).
    @inline(__always)
    mutating func endOutstanding() {
        guard election.openFrom > 0, acceptor.promise == election.currentBallot,
            acceptor.outstanding.ended < acceptor.promise
        else { return }
        let last = election.openFrom - 1
        guard snapshot.slot >= last || (learner.noted >= last && learner.notedIndex <= durable) else { return }
        acceptor.outstanding = Outstanding()
        acceptor.outstanding.ended = acceptor.promise
    }
}

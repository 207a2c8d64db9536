// Which kind of round this sequencer opens (PROTOCOL §7).

extension ReplicaCore {
    /// The kind of the next ballot that this replica takes. A new cluster settles its versions first, which takes a classic round.
    var kindToOpen: Ballot.Kind {
        let raisesFirst = isFounding && !learner.committed.versions.covers(offers)
        // An adaptive successor keeps the kind.
        let goesOn = configuration.ordering == .adaptive && election.currentBallot.kind == .fast && mayGoFast
        return (configuration.ordering == .fast || goesOn) && !raisesFirst && allowsFast ? .fast : .classic
    }

    /// Goes on sequencing in a new round of a kind: phase 1 again, which picks up what is under way. When to do so is no question of safety.
    package mutating func openRound(_ kind: Ballot.Kind, into effects: inout Effects) {
        guard election.role == .sequencer, election.currentBallot.kind != kind, sequencing.successor == nil, mayPromise,
            logHasRoom
        else {
            return
        }
        fast.counts.changes += 1
        takeBallot(kind, into: &effects)
    }

    /// Whether a fast round can decide on its fast path, as far as is heard.
    private var mayGoFast: Bool { membership.quorums.isFast(voters) && !isFragile && allowsFast }
    /// A member whose batches reach nobody would collide with the others in every slot.
    var allowsFast: Bool { fastPipeline > 0 && laneWatch.unsent.isEmpty && !setbacks.keepsClassic(now: now) }

    /// From `any`'s `from` on a slot of a fast round needs a `QF` or a `Q1`, of a classic one a `Q2`, which may be fewer.
    private var isFragile: Bool { isOutlastedByClassic(voters) { membership.quorums.isFast($0) } }
    /// Whether one more failure could leave a `Q2` that can elect nobody, and with which a round of another kind does not go on.
    func isOutlastedByClassic(_ voters: MemberSet, unless goesOn: (MemberSet) -> Bool = { _ in false }) -> Bool {
        let quorums = membership.quorums
        for member in membership.others where voters.contains(member) {
            var left = voters
            left.remove(member)
            if quorums.isClassic(left), !quorums.isPhase1(left), !goesOn(left) { return true }
        }
        return false
    }

    /// Whether a fast round can be the better one: where two votes decide, the classic half is as fast from everywhere, and a `QF` is
    /// larger (PROTOCOL §7).
    var fastMayPay: Bool { membership.quorums.classic > 2 }

    /// Changes the kind where the other one was measured to decide sooner, or to find that out.
    mutating func considerKind(into effects: inout Effects) {
        guard configuration.ordering == .adaptive, fastMayPay, election.role == .sequencer else { return }
        fast.kindChoice.take(me.index, microseconds: fast.sample.microseconds, samples: fast.sample.count)
        for member in membership.others {
            let status = status(of: member)
            fast.kindChoice.take(
                member.index, microseconds: status.pointee.decideMicroseconds, samples: status.pointee.decideSamples)
        }
        let other: Ballot.Kind = election.currentBallot.kind == .fast ? .classic : .fast
        guard couldBeElected, other == .classic || mayGoFast else { return }
        if other == .classic, !mayGoFast {
            fast.kindChoice.gaveUp(now: now)
            openRound(.classic, into: &effects)
        } else if fast.kindChoice.decide(election.currentBallot.kind, now: now) != nil {
            openRound(other, into: &effects)
        }
    }

    /// How long this replica's batches take to be decided, as far as distance explains it.
    public var decisionRoundTrip: UInt64 {
        let ballot = election.currentBallot
        var most = timeouts.roundTrip(to: ballot.owner) + timeouts.quorumRoundTrip
        // A fast round, an announced quorum and a rotation may wait for members beyond the nearest Q2: for their reports, and for their votes.
        for member in ballot.kind == .fast ? membership.acceptors : ballot.announced.union(proposers) {
            most = max(most, 2 * timeouts.roundTrip(to: member))
        }
        // Along a ring, a batch may pass every member first.
        if reports.usesRing { for member in membership.otherAcceptors { most += timeouts.roundTrip(to: member) } }
        return fast.sample.count == 0 ? most : min(most, UInt64(fast.sample.microseconds) * 1_000)
    }

    /// An own batch went to the log: one at a time is followed to its decision.
    mutating func beginSample(_ batch: BatchDescriptor) {
        guard batch.lane == me, batch.generation == generation, fast.sample.position.isEmpty else { return }
        fast.sample.position = batch.position
        fast.sample.at = now
    }
    mutating func endSample() {
        if !fast.sample.position.isEmpty, fast.sample.position <= learner.committed[me.index] {
            fast.sample.end(now: now)
        }
    }
}

// Where ``Rotation`` and ``RotationChoice`` meet the rest of the core (PROTOCOL §7, rotating rounds).

extension ReplicaCore {
    /// Those who take turns in the present ballot, as far as this replica knows.
    public var proposers: MemberSet { election.isRotating ? rotation.order.proposers : MemberSet() }
    /// When this replica takes its next turn; 0 if that is not known. A partial batch can wait until then at no cost.
    @inline(__always)
    public var ownTurnAt: UInt64 { election.isRotating ? rotation.certainTurnAt : 0 }

    // MARK: A proposer

    mutating func received(_ order: TurnOrder, from: ReplicaID) {
        guard order.ballot.owner == from else { return }
        saw(order.ballot)
        guard order.ballot == election.currentBallot, order.ballot.epoch == epoch else { return }
        rotation.take(order, me: me, start: generation)
        (election.isRotating, election.proposedFirst) = (true, order.first)
    }

    /// Proposes the own slots that are due. Each cut has the own lane. The sequencer adds the lanes of members without turns.
    @inline(never)
    mutating func takeTurns(into effects: inout Effects) {
        let (ballot, isSequencer) = (election.currentBallot, election.role == .sequencer)
        // ◆ A replica that may have lost its data may have used these slots already.
        guard mayPromise, ballot >= acceptor.promise, isSequencer || ballot.owner != me, let time = clock.time else {
            return
        }
        let limit = min(learner.commitIndex + UInt64(Limits.turnsAheadSlots), lastSlot)
        for _ in 0..<Limits.undecidedSlots {
            var cut = Cut(epoch: epoch)
            let known = max(learner.committed[me.index], rotation.claimed)
            let own = lanes.held(me, above: known)
            if known < own { cut[me.index] = own }
            for lane in MemberSet.first(isSequencer ? width : 0).subtracting(rotation.order.proposers) {
                let reach = reach(lane, above: sequencing.lastCut[lane.index])
                if sequencing.lastCut[lane.index] < reach { cut[lane.index] = reach }
            }
            guard
                let slot = rotation.takeSlot(
                    upTo: limit, highest: election.proposedLast, hasBatches: !cut.isEmpty, time: time, now: now)
            else {
                sequencing.nextCutAt = rotation.hasSchedule ? rotation.dueAt : 0
                return
            }
            rotation.claim(own)
            if isSequencer { sequencing.lastCut.join(cut) }
            // ◆ The clock, and not the turn's time, which may lie ahead.
            cut.timestamp = time
            let proposal = Propose(
                ballot: ballot, slot: slot, first: rotation.order.first, entry: cut.isEmpty ? .nothing : Entry(cut))
            effects.add(.immediate(.propose(proposal), .all))
            keep(proposal)
            fast.counts.turns += 1
        }
        sequencing.nextCutAt = now + 1
    }

    /// The slots to ask for. Proposals come in any order, so a gap alone means nothing.
    func missingTurns() -> (first: UInt64, last: UInt64)? {
        let ballot = election.currentBallot
        var voted: UInt64 = 0
        for member in membership.others where peers[member.index].votes.ballot == ballot {
            voted = max(voted, peers[member.index].votes.last)
        }
        let last = min(max(voted, election.proposedLast), learner.commitIndex + UInt64(Limits.turnsAheadSlots))
        var slot = learner.commitIndex + 1
        while slot <= last, isProposed(slot, in: ballot) { slot += 1 }
        guard slot <= last else { return nil }
        let isOvertaken = slot <= voted || isProposed(slot + UInt64(rotation.order.proposers.count), in: ballot)
        let isStalled = now - learner.lastCommitAt > timeouts.quorumRoundTrip + timing.retryNanoseconds
        return isOvertaken || isStalled ? (slot, min(last, slot + 31)) : nil
    }

    // MARK: The sequencer

    /// Gives all slots that it has not proposed to these members, if it may. When to do so is no question of safety: the explorer does at once.
    package mutating func rotate(among proposers: MemberSet, isScheduled: Bool, into effects: inout Effects) {
        // ◆ Once in a ballot, above all that phase 1 has found, and never beyond the end of the epoch.
        guard election.role == .sequencer, !isResolving, !election.isRotating, election.currentBallot.kind == .classic,
            election.currentBallot.announced.isEmpty, sequencing.nextSlot > candidacy.highestVoted,
            sequencing.lastSlot == .max
        else { return }
        var order = TurnOrder()
        (order.ballot, order.first, order.from) = (election.currentBallot, sequencing.firstSlot, sequencing.nextSlot)
        order.proposers = proposers
        for (place, member) in proposers.enumerated() { order.starts[place] = start(of: member) }
        received(order, from: me)
        rotationChoice.begin(now: now)
        if isScheduled { planTurns() }
        fast.counts.rotations += 1
        effects.add(.immediate(.turnOrder(rotation.order), .all))
    }
    private func start(of member: ReplicaID) -> Generation { member == me ? generation : peers[member.index].startedAs }

    private mutating func planTurns() {
        var order = rotation.order
        guard let time = clock.time, let place = order.place(of: me) else { return }
        let search = LeadSearch(proposers: order.proposers, voters: voters, quorums: membership.quorums) {
            placement.roundTrip($0, $1)
        }
        order.schedule = rotationChoice.schedule(
            after: order.schedule, search, disk: timeouts.disk / 1_000, turn: rotation.nextTurn, place: place,
            time: time)
        received(order, from: me)
    }

    /// Begins a rotation under load. Only a new ballot ends one, since slots that are given away cannot be taken back ◆.
    mutating func considerRotation(into effects: inout Effects) {
        guard configuration.ordering == .rotating, election.role == .sequencer
        else { return }
        rotationChoice.noteLoad(learner.committed, roundTrip: timeouts.quorumRoundTrip, now: now)
        let fit = punctualVoters.subtracting(placement.unfit(among: membership.acceptors, now: now))
        let candidates = fit.intersection(caughtUp).intersection(membership.stateVoters)
        let wanted = rotationChoice.proposers(among: candidates, sequencer: me, now: now) {
            placement.areLinked($0, $1)
        }
        guard sequencing.successor == nil, couldBeElected else { return }
        let pays =
            rotationChoice.isBusy && !awaitsChange && !setbacks.keepsClassic(now: now)
            && !isOutlastedByClassic(punctualVoters)
        guard election.isRotating else {
            if pays, wanted.count > 1, !awaitsFirstVersions { rotate(among: wanted, isScheduled: true, into: &effects) }
            return
        }
        let late = lateProposer()
        let isLost = late != nil || hasLostProposer(fit: fit)
        if isLost || !pays || rotationChoice.isIncomplete(proposers, wanted: wanted, now: now) {
            takeBallot(.classic, into: &effects)
            guard isLost, !election.isRotating else { return }
            fast.counts.lostProposers += 1
            // It may have voted for a cut whose batches nobody else gets, and phase 1 would pick that.
            if late != nil { candidacy.isWary = true }
            return
        }
        let isNew = learner.commitIndex < rotation.order.from + UInt64(proposers.count)
        let isPlanned = rotationChoice.takeTurnToPlan(now: now)
        if isPlanned { planTurns() }
        if isPlanned || isNew && rotationChoice.takeTurnToTell(every: timing.heartbeatNanoseconds, now: now) {
            effects.add(.immediate(.turnOrder(rotation.order), .all))
        }
    }

    /// Versions and members change in classic rounds. Empty turns would also keep a distant member too many slots behind for its promotion.
    private var awaitsChange: Bool {
        let joining = epochs.current.shape?.joining.subtracting(unfitStates) ?? MemberSet()
        return hasConfiguration || epochs.wish != nil
            || membership.others.contains {
                isPresent($0) && (joining.contains($0) || status(of: $0).pointee.flags.contains(.hasForgotten))
            }
    }

    private func hasLostProposer(fit: MemberSet) -> Bool {
        proposers.enumerated().contains { place, member in
            member != me && (!fit.contains(member) || rotation.order.starts[place] != start(of: member))
                || proposers.contains { !placement.areLinked(member, $0) }
        }
    }

    /// The member whose proposal for the next slot, or whose batches, have been missing for too long.
    private mutating func lateProposer() -> ReplicaID? {
        let slot = learner.commitIndex + 1
        let isAwaited =
            isProposed(slot, in: election.currentBallot)
            ? acceptor.waitingSlot == slot && acceptor.nextVote == slot : election.proposedLast > slot
        let proposer = isAwaited ? rotation.order.proposer(of: slot) : nil
        let timeout = timeouts.absence + 2 * timeouts.roundTrip(to: proposer ?? me)
        return rotationChoice.isLate(proposer.map { (slot, $0) }, timeout: timeout, now: now) ? proposer : nil
    }
}

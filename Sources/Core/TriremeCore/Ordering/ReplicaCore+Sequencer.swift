// The sequencer: cuts, one after another (PROTOCOL §4, phase 2 and optimism).

/// What a sequencer remembers of its reign.
struct Sequencing {
    var firstSlot: UInt64 = 0
    var nextSlot: UInt64 = 0
    /// The join of everything proposed or decided so far: a new cut must rise above it.
    var lastCut = Cut()
    /// When the prepare last went out.
    var preparedAt: UInt64 = 0
    /// Batches that a cut may run ahead of what a quorum has acknowledged, per lane.
    var optimism: UInt64 = Sequencing.optimismStart
    /// Sum of the others' counts of votes that had to wait for data, when it was last looked at.
    var waits: UInt64 = 0
    var raisedAt: UInt64 = 0
    /// When this term began.
    var beganAt: UInt64 = 0
    /// The next cut waits until then: while links are full or round trips are long, or for a due time or a turn.
    var nextCutAt: UInt64 = 0
    /// Whom it hands over to, since when, and when it last said so.
    var successor: ReplicaID?
    var handOverSince: UInt64?
    var namedAt: UInt64?
    /// The versions that it has proposed last (ReplicaCore+Versions.swift).
    var versions = Versions.first
    /// The slot that ends the epoch, as far as is known: nothing is proposed above it ◆.
    var lastSlot = UInt64.max

    static let optimismStart: UInt64 = 16
    static let optimismMost: UInt64 = 256
    mutating func reset() { self = Sequencing() }
    mutating func handOver(to member: ReplicaID?) { (successor, handOverSince, namedAt) = (member, nil, nil) }
}

extension ReplicaCore {
    /// Phase 1 is done: once everything that it showed to be decided is known, re-proposes what may be decided.
    mutating func startSequencing(into effects: inout Effects) {
        guard learner.commitIndex >= candidacy.commitIndex else { return }
        let ballot = candidacy.ballot
        precondition(acceptor.promise == ballot && acceptor.promiseIndex <= durable)
        // What the promises show to be decided needs no phase 2; the rest is picked.
        while learner.commitIndex < candidacy.highestVoted, canCommit, !isEpochOver,
            let entry = candidacy.decided(learner.commitIndex + 1, membership)
        {
            fast.counts.phase1Decided += 1
            commit(learner.commitIndex + 1, entry)
        }
        guard !isEpochOver else { return }
        guard
            !isResolving || candidacy.isUnambiguous(above: learner.commitIndex, through: lastDependentSlot, membership)
        else { return }
        election.role = .sequencer
        sequencing.reset()
        // A slot that only its forgotten vote has opened gets the empty entry.
        if isResolving { candidacy.cover(lastDependentSlot) }
        findLastSlot()
        sequencing.firstSlot = learner.commitIndex + 1
        sequencing.nextSlot = learner.commitIndex + 1
        sequencing.lastCut = learner.committed
        sequencing.raisedAt = now
        sequencing.beganAt = now
        election.proposedFirst = sequencing.firstSlot
        opened(from: anyFrom)
        fast.kindChoice.began(now: now)
        placement.beginTerm()
        election.failures = 0
        election.pendingSince = nil
        proposeAgain(into: &effects)
        statusDue(in: 0)
    }

    /// Among the votes of the promises may be one for other members. The picks for later slots are discarded then ◆.
    private mutating func findLastSlot() {
        guard learner.commitIndex < candidacy.highestVoted else { return }
        for slot in learner.commitIndex + 1...candidacy.highestVoted
        where endsEpoch(candidacy.pick(slot, membership).entry) {
            sequencing.lastSlot = slot
            return
        }
    }
    func endsEpoch(_ entry: @_addressable Entry) -> Bool {
        entry.kind == .members && entry.membersEpoch == epoch &+ 1
    }

    /// The decided prefix is skipped; every other slot up to the highest voted one is proposed again, as the pipeline has
    /// room, before anything new.
    private mutating func proposeAgain(into effects: inout Effects) {
        while sequencing.nextSlot <= candidacy.highestVoted, hasRoom {
            let pick = candidacy.pick(sequencing.nextSlot, membership)
            if case .choosable = pick { fast.counts.phase1Choosable += 1 }
            var entry = pick.entry
            if case .join = pick {
                fast.counts.phase1Joins += 1
                renewTime(of: &entry)
            }
            proposeNext(entry, into: &effects)
        }
    }

    private var hasRoom: Bool {
        sequencing.nextSlot <= min(learner.commitIndex + UInt64(Limits.undecidedSlots), sequencing.lastSlot)
    }

    mutating func proposeNext(_ entry: @_addressable Entry, into effects: inout Effects) {
        let slot = sequencing.nextSlot
        let proposal = Propose(ballot: election.currentBallot, slot: slot, first: sequencing.firstSlot, entry: entry)
        effects.add(.immediate(.propose(proposal), .all))
        if entry.kind == .cut { sequencing.lastCut.join(entry.storage) }
        if endsEpoch(entry) { sequencing.lastSlot = slot }
        sequencing.nextSlot = slot + 1
        keep(proposal)
    }

    /// Proposes one cut for all lanes, if any lane grew and the pipeline has room.
    @inline(__always)
    mutating func propose(into effects: inout Effects) {
        guard !election.isRotating else { return takeTurns(into: &effects) }
        guard election.role == .sequencer else { return }
        if sequencing.nextSlot <= candidacy.highestVoted { proposeAgain(into: &effects) }
        // From `any`'s `from` on the owner of a fast round proposes in half 1 only where half 0 has failed ◆.
        guard hasRoom, election.currentBallot.kind == .classic else { return }
        if isResolving { return proposeOwnEpoch(into: &effects) }
        if proposeConfiguration(into: &effects) || awaitsFirstVersions { return }
        adaptOptimism()
        var cut = sequencing.lastCut
        var grew = false
        for lane in 0..<width {
            let reach = reach(ReplicaID(lane), above: cut[lane])
            if cut[lane] < reach {
                cut[lane] = reach
                grew = true
            }
        }
        guard grew, now >= sequencing.nextCutAt, let time = clock.time else { return }
        sequencing.nextCutAt = now + max(fullLinkWait, cutSpacing)
        // Not the join's: one clock far ahead would be carried on by every sequencer after it (PROTOCOL §5).
        cut.timestamp = time
        cut.epoch = epoch
        proposeNext(Entry(cut), into: &effects)
    }

    /// A member outside the `Q1` may have voted for slots that phase 1 has not found, as for a rotation's last turns. Until those are decided,
    /// it suspects the sequencer, and reads that count on it wait.
    mutating func coverLeftVotes(into effects: inout Effects) {
        guard election.role == .sequencer, election.currentBallot.kind == .classic, !election.isRotating,
            sequencing.nextSlot > candidacy.highestVoted
        else { return }
        var highest: UInt64 = 0
        for member in membership.otherAcceptors where status(of: member).pointee.epoch == epoch {
            highest = max(highest, status(of: member).pointee.highestVoted)
        }
        guard highest <= learner.commitIndex + UInt64(Limits.votingWindowSlots) else { return }
        while sequencing.nextSlot <= highest, hasRoom { proposeNext(.nothing, into: &effects) }
    }

    /// Spreads the undecided slots over a round trip. Otherwise they would all leave in its first moments, and later batches would wait.
    private var cutSpacing: UInt64 {
        let slots = UInt64(Limits.undecidedSlots)
        return sequencing.nextSlot > learner.commitIndex + slots / 4 ? timeouts.quorumRoundTrip / (slots * 3 / 4) : 0
    }

    /// How far the next cut goes in a lane: to what this replica holds, at most `optimism` batches beyond what a `Q2` was
    /// heard to have received. What is held of the present generation goes before a later one opens.
    func reach(_ lane: ReplicaID, above from: Position) -> Position {
        if !from.isEmpty, let held = lanes.track(lane, from.generation), held.held > from.sequence {
            return bounded(lane, held, above: from.sequence) ?? from
        }
        guard let generation = lanes.generationHeld(lane, above: from.generation),
            let held = lanes.track(lane, generation)
        else { return from }
        return bounded(lane, held, above: 0) ?? from
    }

    private func bounded(_ lane: ReplicaID, _ held: LaneTrack, above from: UInt64) -> Position? {
        var counts = InlineArray<16, UInt64>(repeating: 0)
        for (sorted, member) in membership.acceptors.enumerated() {
            let value = heldBy(member, lane, held)
            // Insertion sort, highest first: at most fifteen values.
            var i = sorted
            while i > 0, counts[i - 1] < value {
                counts[i] = counts[i - 1]
                i -= 1
            }
            counts[i] = value
        }
        // What is decided lies on a `Q2`, whatever the members at hand report.
        let decided = learner.committed[lane.index]
        let onQ2 =
            membership.quorums.areCounting
            ? counts[membership.quorums.classic - 1] : highestOnQ2(lane, held, counts)
        let reached = min(
            held.held, max(onQ2, decided.generation == held.generation ? decided.sequence : 0))
        let sequence = reached + min(held.held - reached, sequencing.optimism)
        return sequence > from ? lanes.position(lane, held.generation, sequence) : nil
    }

    /// How far a member reports to hold a generation of a lane.
    @inline(__always)
    private func heldBy(_ member: ReplicaID, _ lane: ReplicaID, _ held: LaneTrack) -> UInt64 {
        let received = status(of: member).received(lane.index)
        // A status names only the newest generation. Whoever reports a later one hides how far it holds this one, which
        // does not grow any more: there is nothing to run ahead of.
        return member == me || received.generation > held.generation
            ? held.held : received.generation == held.generation ? received.sequence : 0
    }

    /// The highest sequence that all of some `Q2` report; `counts` are what the members report, highest first.
    private func highestOnQ2(_ lane: ReplicaID, _ held: LaneTrack, _ counts: InlineArray<16, UInt64>) -> UInt64 {
        for place in membership.quorums.classic - 1..<membership.acceptors.count {
            var holders = MemberSet()
            for member in membership.all where heldBy(member, lane, held) >= counts[place] {
                holders.insert(member)
            }
            if membership.quorums.isClassic(holders) { return counts[place] }
        }
        return 0
    }

    /// Halved when votes had to wait for data, raised by one when they did not for a while.
    private mutating func adaptOptimism() {
        var waits: UInt64 = UInt64(acceptor.waitedForData)
        for member in membership.others { waits += UInt64(peers[member.index].status.waitedForData) }
        if waits > sequencing.waits {
            sequencing.waits = waits
            sequencing.optimism = max(1, sequencing.optimism / 2)
            sequencing.raisedAt = now
        } else if waits < sequencing.waits {
            sequencing.waits = waits  // A member restarted and counts from 0.
        } else if now - sequencing.raisedAt >= timing.coalesceNanoseconds {
            sequencing.optimism = min(Sequencing.optimismMost, sequencing.optimism + 1)
            sequencing.raisedAt = now
        }
    }

    /// Whether a successor could reign: else this reign goes on.
    func mayFollow(_ successor: ReplicaID) -> Bool { couldBeElected && voters.contains(successor) }

    /// Begins a hand-over where another member is the better sequencer.
    mutating func considerPlacement() {
        guard sequencing.successor == nil, epochs.wish == nil, placement.isReviewDue(now: now), couldBeElected else {
            return
        }
        let successor = placement.successor(
            voters: punctualVoters, caughtUp: caughtUp, membership: membership, now: now)
        sequencing.handOver(to: successor)
    }

    /// Names the successor until its ballot ends this term. Proposals go on meanwhile: its phase 1 picks up what is in flight.
    mutating func nameSuccessor(into effects: inout Effects) {
        guard let successor = sequencing.successor else { return }
        let since = sequencing.handOverSince ?? now
        sequencing.handOverSince = since
        guard mayFollow(successor), now - since <= timeouts.election else {
            placement.noteRefusal(by: successor, now: now)
            return sequencing.handOver(to: nil)
        }
        guard sequencing.namedAt.map({ now - $0 > timeouts.durableRetry / 2 }) ?? true else { return }
        sequencing.namedAt = now
        effects.add(.immediate(.handOver(HandOver(ballot: election.currentBallot, successor: successor)), .all))
    }
}

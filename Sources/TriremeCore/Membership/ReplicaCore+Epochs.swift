// From one epoch to the next: the members that an entry of the order names take the place of those before (PROTOCOL §10, members).

extension ReplicaCore {
    /// The epoch whose ballots, votes and promises count here.
    var epoch: UInt32 { epochs.current.epoch }
    /// Whether the order has left this replica's epoch: nothing is decided, promised or voted for in it any more ◆.
    var isEpochOver: Bool { learner.committed.epoch > epoch }
    /// Whether this replica may act as an acceptor in its epoch.
    var isInEpoch: Bool { epochs.isEntered && !isEpochOver && acceptor.promise.epoch <= epoch }

    /// What a decided slot adds to the order.
    mutating func joinDecided(_ entry: @_addressable Entry, at slot: UInt64) {
        let former = learner.committed.epoch
        learner.join(entry)
        if entry.kind == .members, learner.committed.epoch > former { epochs.decided = entry.membership(at: slot) }
    }
    /// The epoch has ended in which this replica ordered, or was about to.
    mutating func leaveOffice() {
        guard election.role != .follower else { return }
        epochs.opens = election.role == .sequencer
        becomeFollower()
    }

    /// Each turn: goes on to the epoch that the order has reached.
    mutating func followEpochs(into effects: inout Effects) {
        if isEpochOver, logHasRoom {
            let reached = learner.committed.epoch
            let next = epochs.decided.epoch == reached ? epochs.decided : epochs.told
            // The note makes the log forget the former epoch's votes, so it comes behind what they have decided ◆.
            if next.epoch == reached, learner.noted >= next.slot { begin(next, into: &effects) }
        }
        if !epochs.isEntered, holdsBeginning { enter(into: &effects) }
    }

    private mutating func begin(_ next: @_addressable Membership, into effects: inout Effects) {
        guard next.seats[me.index].since <= generation else { return wasReplaced() }
        _ = append(.members(next), into: &effects)
        take(next)
        endSuspicion()
        election.pendingSince = nil
        election.noteSequencer(now: now)
        fast.reset()
        // What the others have said belongs to the former epoch.
        if readmission.step != .idle {
            readmission.attempt += 1
            readmission.step = .idle
            readmission.isByEpoch = false
        }
        statusDue(in: 0)
    }

    /// These members are in force, also when the log is read again. Nothing above their slot was decided before, so what was voted for,
    /// vowed and proposed there is dropped.
    mutating func take(_ next: @_addressable Membership) {
        let slot = next.slot
        acceptor.highestVoted = min(acceptor.highestVoted, slot)
        fast.highestVow = min(fast.highestVow, slot)
        for cell in 0..<UInt64(acceptor.votes.capacity) {
            if acceptor.votes[cell].slot > slot {
                if acceptor.votes[cell].ballot.epoch < next.epoch { acceptor.votes[cell] = VoteRecord() }
                acceptor.highestVoted = max(acceptor.highestVoted, acceptor.votes[cell].slot)
            }
            if acceptor.vows[cell].slot > slot {
                if acceptor.vows[cell].ballot.epoch < next.epoch { acceptor.vows[cell] = Vow() }
                fast.highestVow = max(fast.highestVow, acceptor.vows[cell].slot)
            }
            if acceptor.proposals[cell].slot > slot, acceptor.proposals[cell].ballot.epoch < next.epoch {
                acceptor.proposals[cell] = ProposalRecord()
            }
        }
        if acceptor.votingBallot.epoch < next.epoch {
            acceptor.votingBallot = .none
            startRun(at: max(slot, learner.commitIndex) + 1)
        }
        if fast.ballot.epoch < next.epoch { fast.ballot = .none }
        // Otherwise a late status could open the former epoch's fast round again, and this replica would vote in it ◆.
        if election.currentBallot.epoch < next.epoch { election.currentBallot = .none }
        election.proposedLast = 0
        for member in membership.all {
            let peer = peers + member.index
            peer.pointee.heardVoting = min(peer.pointee.heardVoting, slot)
            guard next.seats[member.index].since != epochs.current.seats[member.index].since else { continue }
            // What its earlier starts have said binds it no more, and none of it is taken any more ◆.
            peer.pointee.learn(start: next.seats[member.index].since, members: width)
            peer.pointee.memory.keepOnly(from: next.epoch)
        }
        if let wish = epochs.wish, next.seats[wish.member.index] != epochs.current.seats[wish.member.index] {
            epochs.wish = nil
        }
        epochs.proposes = false
        epochs.current = next
        epochs.isEntered = false
    }

    /// Whether this replica holds everything up to the slot with which its epoch began, as its log says ◆: the new members may be all who are
    /// left when something is decided.
    private var holdsBeginning: Bool {
        let slot = epochs.current.slot
        return !snapshot.isLost && !lanes.hasLost && executor.slot >= slot && learner.noted >= slot
    }

    private mutating func enter(into effects: inout Effects) {
        epochs.isEntered = true
        // A start that the entry names has promised nothing in this epoch, and what it has forgotten belongs to former ones ◆.
        if recalling.mayHaveLostVows, epochs.current.seats[me.index].since == generation {
            readmission.step = .catchingUp
            readmission.isByEpoch = true
        }
        if epochs.opens, election.currentBallot.epoch < epoch { takeBallot(into: &effects) }
        epochs.opens = false
        statusDue(in: 0)
    }

    // MARK: Telling the others

    /// A replica that was away for long may find no log with the entry, and one that was replaced hears of it nowhere else.
    mutating func tellMembers(into effects: inout Effects) {
        guard epochs.current.slot > 0, now >= epochs.toldAt + timing.membersNanoseconds else { return }
        epochs.toldAt = now
        effects.add(.immediate(.members, .all))
    }
    func encodeMembers(into w: inout WireWriter) {
        w.put(epochs.current.slot)
        w.put(epochs.current, members: width)
    }
    mutating func receivedMembers(_ body: UnsafeRawBufferPointer) {
        var r = WireReader(body)
        let slot: UInt64 = r.take()
        let told = r.takeMembership(members: width, slot: slot)
        guard r.isComplete, slot > 0, slot <= Limits.slotMaximum, told.epoch > epochs.newest.epoch else { return }
        epochs.told = told
        if told.seats[me.index].since > generation { wasReplaced() }
    }

    /// Another machine has this member's place ◆.
    mutating func wasReplaced() { fatal = Advice.replaced(me) }
}

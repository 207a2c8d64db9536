// From one epoch to the next: the members that an entry of the order names take the place of those before (PROTOCOL §10, members).

extension ReplicaCore {
    /// The epoch whose ballots, votes and promises count here.
    var epoch: UInt32 { epochs.current.epoch }
    /// Whether the order has left this replica's epoch: nothing is decided, promised or voted for in it any more ◆.
    var isEpochOver: Bool { learner.committed.epoch > epoch }
    /// Whether this replica may act as an acceptor in its epoch.
    var isInEpoch: Bool { epochs.isEntered && !isEpochOver && acceptor.promise.epoch <= epoch }

    /// Whether the order has named members that the log does not note durably yet. A snapshot would hide their entry from a restart.
    public var awaitsMembersNote: Bool {
        (isEpochOver && epochs.decided.epoch == learner.committed.epoch) || epochs.noteIndex > durable
    }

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
        // A log that takes itself for the only one reads on after damage, which could hide that others have come ◆.
        if isEpochOver, logHasRoom, !epochs.isLogAlone || epochs.decided.shape == nil && epochs.told.shape == nil {
            let reached = learner.committed.epoch
            let next = epochs.decided.epoch == reached ? epochs.decided : epochs.told
            // The note makes the log forget the former epoch's votes, so it comes behind what they have decided ◆.
            if next.epoch == reached, learner.noted >= next.slot { begin(next, into: &effects) }
        }
        if !epochs.isEntered, holdsBeginning { enter(into: &effects) }
    }

    private mutating func begin(_ next: @_addressable Membership, into effects: inout Effects) {
        guard keepsSeat(in: next) else { return }
        epochs.noteIndex = append(.members(next), into: &effects)
        let (last, fit) = (election.currentBallot, heard.intersection(caughtUp))
        take(next)
        guard !isOutgrown(by: epochs.newestEpoch) else { return }
        if !last.isNone, !membership.acceptors.contains(last.owner) {
            // The sequencer has left the acceptors. Nobody has to wait for its silence.
            epochs.opens = fit.intersection(membership.acceptors).member(after: last.owner) == me
        }
        if next.shape != nil { (epochs.toldAt, epochs.calledAt) = (0, 0) }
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
        election.isRotating = false
        election.proposedLast = 0
        widen(to: next.width(founders: founders))
        for member in MemberSet.first(width) {
            let peer = peers + member.index
            peer.pointee.heardVoting = min(peer.pointee.heardVoting, slot)
            peer.pointee.readmittedAs = max(peer.pointee.readmittedAs, next.seats[member.index].since)
            guard next.seats[member.index].since != epochs.current.seats[member.index].since else { continue }
            // What its earlier starts have said binds it no more, and none of it is taken any more ◆.
            peer.pointee.learn(start: next.seats[member.index].since, members: width)
            peer.pointee.memory.keepOnly(from: next.epoch)
            // An answer of the machine that had the seat before says nothing of what the next one has heard ◆.
            if next.shape != nil, member != me, peer.pointee.answeredAs < next.seats[member.index].since {
                recalling.answered.remove(member)
                recalling.dueAt = 0
            }
        }
        switch epochs.wish {
        case .seat(let wish) where next.seats[wish.member.index] != epochs.current.seats[wish.member.index]:
            epochs.wish = nil
        case _ where epochs.isWishPassedOn: epochs.wish = nil
        case .shape(let wish) where wish.holds(in: next.shape(founders: founders)): epochs.wish = nil
        default: break
        }
        // A learner has not adopted what the others had promised, and that belongs to a former epoch now.
        if !membership.isAcceptor, recalling.adopted.epoch < next.epoch { recalling.adopted = .none }
        epochs.proposes = false
        epochs.current = next
        epochs.isEntered = false
        followMembers()
    }

    /// Works out whom this replica talks to, and its quorums. It forgets what it knew of members that have left.
    mutating func followMembers() {
        let former = membership.all
        activateMembers()
        for member in former.subtracting(membership.all) {
            peers[member.index].vacate()
            recalling.answered.remove(member)
        }
        if membership.all != former { (recalling.dueAt, election.calmUntil) = (0, 0) }
    }

    mutating func activateMembers() {
        let (shape, newest) = (epochs.current.shape(founders: founders), epochs.newest)
        let isListNewer = configuration.listed.epoch > newest.epoch
        let members = newest.shape(founders: founders).members
            .union(isListNewer ? configuration.listed.members : MemberSet())
        widen(to: max(members.width, newest.width(founders: founders), me.index + 1))
        let quorums = epochs.current.shape == nil ? configuration.quorums : quorumCache.quorums(of: shape)
        if quorums == nil {
            fatal = "the quorums of epoch \(epoch) do not meet: agreement is at risk; stop and report this"
        }
        epochs.active = ActiveMembership(
            shape, quorums ?? configuration.quorums.placed(on: MemberSet()), talksTo: members,
            isLatest: newest.epoch == epoch && !isListNewer, width: width, me: me)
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
        guard epochs.current.slot > 0 else { return }
        if epochs.toldAt == 0 && epochs.current.shape != nil || now >= epochs.toldAt + timing.membersNanoseconds {
            epochs.toldAt = now
            effects.add(.immediate(.members, .all))
        }
        let interval = timing.callNanoseconds > 0 ? timing.callNanoseconds : timing.membersNanoseconds
        guard epochs.calledAt == 0 || now >= epochs.calledAt + interval, epochs.current.shape != nil else { return }
        epochs.calledAt = now
        // A member that does not know this one has not joined its multicast group.
        for member in membership.others where !isPresent(member) || status(of: member).pointee.epoch < epoch {
            effects.add(.immediate(.members, .one(member)))
        }
        // A machine that was removed while it was down may know none of the members, and so ask none.
        for seat in MemberSet.first(width).subtracting(membership.all)
        where election.role == .sequencer && epochs.current.seats[seat.index].since > .zero {
            effects.add(.immediate(.members, .one(seat)))
        }
    }

    func encodeMembers(into w: inout WireWriter) {
        let newest = epochs.newest
        w.put(newest.slot)
        w.put(newest, members: founders)
    }

    /// A machine speaks that has no seat any more. Nothing of it counts ◆, and it is told why.
    func tellRemoved(_ kind: DatagramKind, from: ReplicaID, into effects: inout Effects) {
        guard kind == .status || kind == .recall || kind == .founding, from != me, from.index < width,
            epochs.newest.shape != nil
        else { return }
        effects.add(.immediate(.members, .one(from)))
    }

    mutating func receivedMembers(_ body: UnsafeRawBufferPointer) {
        var r = WireReader(body)
        let slot: UInt64 = r.take()
        let (told, toldFounders) = r.takeMembershipAndFounders(slot: slot)
        guard r.isComplete, slot > 0, slot <= Limits.slotMaximum, told.epoch > epochs.newestEpoch else { return }
        guard toldFounders == founders else {
            // The number of founders shapes every message and the order of lanes in a slot ◆.
            if told.shape != nil { fatal = Advice.otherFounders(toldFounders, found: founders) }
            return
        }
        epochs.told = told
        if !isOutgrown(by: told.epoch), keepsSeat(in: told) { followMembers() }
    }

    /// The only acceptor has voted for the entry that ends its epoch. If its log lacks that vote, and a member knows a later epoch, it ends ◆.
    /// It may have decided other slots alone since, so its state must not join the cluster's.
    mutating func isOutgrown(by known: UInt32) -> Bool {
        guard known > epoch, membership.isAcceptor, membership.acceptors.count == 1, !isEpochOver, !isForgetful,
            promisedVotes(from: 1)?.contains(where: { endsEpoch(acceptor.votes[$0].entry) }) != true
        else { return false }
        fatal = Advice.outgrown
        return true
    }

    /// The members after an executed slot, as far as this replica still has their entry or their note.
    public func members(of cut: @_addressable Cut) -> Membership? {
        let known = [epochs.current, epochs.decided, epochs.told].first { $0.epoch == cut.epoch && $0.slot > 0 }
        return known ?? learner.history.membership(of: cut.epoch)
    }

    /// A snapshot names these members. It stands for their entry.
    mutating func takeCovered(_ members: @_addressable Membership) {
        if members.epoch > epochs.decided.epoch { epochs.decided = members }
    }

    /// Whether these members have a place for this replica. If not, it ends ◆.
    @discardableResult
    mutating func keepsSeat(in members: @_addressable Membership) -> Bool {
        let shape = members.shape(founders: founders)
        let isClosed = members.seats[me.index].since > generation
        // A machine that joins reads epochs in which its seat was vacant, or another machine's.
        let isLatest = members.epoch >= max(epochs.newestEpoch, configuration.listed.epoch)
        if shape.role(of: me) == .vacant, isClosed || isLatest {
            fatal = Advice.removed(me)
        } else if isClosed {
            wasReplaced()
        } else if isLatest, shape.stateless.contains(me) != configuration.isWitness {
            fatal = Advice.otherKind(me, isWitness: configuration.isWitness)
        } else {
            return true
        }
        return false
    }

    /// Another machine has this member's place ◆.
    mutating func wasReplaced() { fatal = Advice.replaced(me) }
}

// What a sequencer proposes for the members: what an operator asks for, and new beginnings for replicas that have forgotten something while
// another member is down (PROTOCOL §10, members).

extension ReplicaCore {
    /// How long a replica waits for the others to readmit it before a new epoch lets it take part.
    private var readmissionPatience: UInt64 { 4 * timeouts.stuck }
    /// How long an operator's word holds: long enough for an election and a decision.
    private var wishNanoseconds: UInt64 { max(10_000_000_000, 2 * timeouts.stuck) }

    /// Each turn, whoever orders.
    mutating func pursueWish(into effects: inout Effects) {
        guard epochs.wish != nil else { return }
        guard now - epochs.wishedAt <= wishNanoseconds else {
            epochs.wish = nil
            return
        }
        guard membership.isAcceptor else { return passWishOn(into: &effects) }
        guard election.role == .follower else { return }
        guard !epochs.hasStood, mayChangeMembers, couldBeElected else {
            epochs.wish = nil
            return
        }
        // It opens one round to propose it. Whoever ordered before gets the order back.
        epochs.hasStood = true
        readmission.former = sequencer
        takeBallot(.classic, into: &effects)
    }

    /// A learner can open no round. It asks the sequencer, or another acceptor where the sequencer's own seat is to change.
    private mutating func passWishOn(into effects: inout Effects) {
        guard let wish = epochs.wish.take() else { return }
        var able = voters
        if case .seat(let change) = wish { able.remove(change.member) }
        guard let asked = able.first(where: { $0 == sequencer }) ?? able.member(after: me) else { return }
        epochs.wishProposals += 1
        effects.add(.immediate(.memberRequest(wish), .one(asked)))
    }

    mutating func receivedRequest(_ body: UnsafeRawBufferPointer) {
        guard membership.isAcceptor, epochs.wish == nil || epochs.isWishPassedOn,
            let request = MemberRequest.decode(body, epoch: epoch), request != epochs.wish
        else { return }
        election.calmUntil = 0
        epochs.take(request, isPassedOn: true, now: now)
    }

    /// Whether this replica may propose the entry.
    private var mayChangeMembers: Bool { mayPromise && hasBaseLevel }

    /// Works out what this sequencer proposes for the members.
    mutating func considerMembers() {
        epochs.proposes = false
        guard epochs.wish != nil || membership.hasPendingChange || hasForgetfulMember, mayChangeMembers, epoch < .max
        else { return }
        // The next members are decided already, and a wish may name a seat that only they have.
        guard membership.isLatest else { return }
        var next = epochs.current
        (next.epoch, next.slot) = (epoch + 1, 0)
        if reshape(&next) {
            (epochs.proposal, epochs.proposes) = (next, true)
            return
        }
        var able = voters
        for member in membership.others where isWaitingInVain(member) {
            next.seats[member.index].since = status(of: member).pointee.number.generation
        }
        if case .seat(let wish) = epochs.wish, membership.others.contains(wish.member) {
            if !wish.keepsData {
                next.seats[wish.member.index].since = successor(wish)
                next.seats[wish.member.index].arrival = SeatArrival()
                able.remove(wish.member)
            }
            if wish.address != 0 { next.seats[wish.member.index].address = wish.address }
        }
        for member in membership.others where !isNear(member) { able.remove(member) }
        // There is no way back, so those who go on are able to elect and to decide ◆.
        guard !next.hasSeats(of: epochs.current), mayElect(able), membership.quorums.isClassic(able) else { return }
        epochs.proposal = next
        epochs.proposes = true
    }

    /// Makes `next` one step of the operator's wish, or else of an earlier change. Returns false where none can be taken now.
    private mutating func reshape(_ next: inout Membership) -> Bool {
        let shape = next.shape(founders: founders)
        var able = MemberSet()
        for member in membership.all where member == me || isFit(member) { able.insert(member) }
        if case .shape(let wish) = epochs.wish {
            if wish.holds(in: shape) {
                epochs.wish = nil
            } else if take(wish, able: able, in: &next) {
                return true
            }
        }
        return ShapeChange.pending(in: shape, ready: able.subtracting(unfitStates)).map {
            take($0, able: able, in: &next)
        }
            ?? false
    }

    private mutating func take(_ change: ShapeChange, able: MemberSet, in next: inout Membership) -> Bool {
        let former = next.shape(founders: founders)
        // There is no way back. So the new quorums are safe ◆, and members that are there can elect and decide with them ◆.
        guard let shape = try? change.applied(to: former, quorums: membership.quorums),
            shape.acceptors.subtracting(former.acceptors).isSubset(of: able),
            let quorums = quorumCache.quorums(of: shape), quorums.isPhase1(able), quorums.isClassic(able)
        else { return false }
        next.shape = shape
        if change.action == .add {
            let isUsed = next.seats[change.member.index].since > .zero
            next.seats[change.member.index].arrival =
                isUsed ? .addedAgain(at: clock.time ?? executor.cut.timestamp) : .added
        }
        if change.address != 0 { next.seats[change.member.index].address = change.address }
        // No incarnation that the seat has had speaks for it any more ◆.
        if shape.members != former.members { next.seats[change.member.index].since = nextMachine(of: change.member) }
        // A member that is a quorum by itself waits for no status, so only the entry can end its thawed predecessor ◆.
        for member in shape.acceptors where quorums.isAnyQuorum(alone: member) {
            let readmitted = member == me ? readmittedAs : peers[member.index].readmittedAs
            next.seats[member.index].since = max(next.seats[member.index].since, readmitted)
        }
        return true
    }

    /// Whether a member could vote in the next epoch at once. It has to hear this replica now: in an idle cluster a deaf one stays close behind ◆.
    private func isFit(_ member: ReplicaID) -> Bool {
        let status = status(of: member)
        guard isNear(member), !status.pointee.flags.contains(.stranded) else { return false }
        // The status of an earlier incarnation does not tell which one was readmitted last ◆.
        guard peers[member.index].isStatusCurrent else { return false }
        guard !membership.acceptors.contains(member) else { return voters.contains(member) }
        guard status.echo(of: me).counter > 0, isHeard(by: member, within: timeouts.absence) else { return false }
        return isPresent(member) && recalling.answered.contains(member)
            && status.pointee.executedSlot >= epochs.current.slot && status.pointee.epoch == epoch
            && !status.pointee.flags.contains(.hasForgotten)
    }

    private var hasForgetfulMember: Bool {
        for member in membership.all where status(of: member).pointee.flags.contains(.hasForgotten) {
            return true
        }
        return false
    }

    /// Whether a member has executed about as much as this replica.
    private func isNear(_ member: ReplicaID) -> Bool {
        let executed = status(of: member).pointee.executedSlot
        return learner.commitIndex - min(learner.commitIndex, executed) <= UInt64(Limits.votesAheadSlots)
    }

    /// Whether a replica that has forgotten something asks to take part again, holds what is decided, and still is not readmitted: some other
    /// member is down, or has forgotten something, too.
    private func isWaitingInVain(_ member: ReplicaID) -> Bool {
        let peer = peers + member.index
        let status = status(of: member)
        let isWaiting =
            status.pointee.flags.contains(.hasForgotten) && now - peer.pointee.heardAt <= timeouts.absence
            && peer.pointee.closed.isAsked && peer.pointee.closed.before == status.pointee.number.generation
            && epochs.current.seats[member.index].since != status.pointee.number.generation
            && (isNear(member) || !membership.acceptors.contains(member))
        guard isWaiting else {
            peer.pointee.waitsSince = nil
            return false
        }
        let since = peer.pointee.waitsSince ?? now
        peer.pointee.waitsSince = since
        // A learner has no other way.
        return now - since >= readmissionPatience || !membership.acceptors.contains(member)
    }

    /// Whether a member was replaced, and no machine is known to have started in its place.
    public func awaitsSuccessor(of member: ReplicaID) -> Bool {
        let since = epochs.current.seats[member.index].since
        return since != .zero && since.counter == 0 && highestStart(of: member) <= since
    }
    private func highestStart(of member: ReplicaID) -> Generation {
        max(
            peers[member.index].startedAs, lanes.received(member).generation,
            learner.committed[member.index].generation)
    }

    /// The lowest start that may take a member's place: the present one if it has forgotten everything before, else that of a machine which
    /// joins later.
    private func successor(_ wish: SeatChange) -> Generation {
        let member = wish.member
        let peer = peers + member.index
        let present = peer.pointee.status.number.generation
        if wish.address == 0, peer.pointee.status.flags.contains(.hasForgotten),
            present > epochs.current.seats[member.index].since,
            now - peer.pointee.heardAt <= timeouts.absence
        {
            return present
        }
        return nextMachine(of: member)
    }

    /// The lowest start of a machine that joins in a member's seat from now on.
    private func nextMachine(of member: ReplicaID) -> Generation {
        // The voters' statuses have named the member's latest incarnation, even if it died before this replica joined ◆.
        let known = highestStart(of: member)
        let last = max(known.epoch, configuration.epoch)
        return Generation(epoch: last + (last < .max ? 1 : 0), counter: 0)
    }
}

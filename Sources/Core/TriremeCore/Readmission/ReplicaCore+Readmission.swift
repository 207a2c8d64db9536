// A replica that has forgotten what it promised and voted for takes part again, under its own number (PROTOCOL §9, readmission).

extension ReplicaCore {
    // MARK: The replica that has forgotten

    /// Each turn of a forgetful replica: asks, learns, and takes part again.
    mutating func pursueReadmission(into effects: inout Effects) {
        if readmission.step == .opening { openRoundOfReturn(into: &effects) }
        guard isForgetful, readmission.isAllowed || readmission.isByEpoch, recalling.isProven, usedGeneration == nil,
            !bindsAlone, membership.isLatest || mayEndEpoch
        else { return }
        // A snapshot may end the epoch before the next members are known. The answers say nothing of what it has promised to those ◆.
        guard !isEpochOver else { return }
        switch readmission.step {
        case .idle, .whole, .opening:
            (readmission.promise, readmission.slot) = (.none, 0)
            readmission.remindAt = now + 64 * timing.retryNanoseconds
            readmission.begin(.closing, me)
        case .catchingUp where readmission.isByEpoch:
            if knowsClosedStarts, logHasRoom { recordClosedStarts(into: &effects) }
        case .catchingUp where holdsWhatMayDepend && membership.isLatest && !needsOwnEpoch: recordReturn(into: &effects)
        case .catchingUp: if isResolutionDue { takeBallot(into: &effects) }
        case .recording where readmission.index <= durable: readmission.step = .recorded
        case .closing, .asking, .recording, .recorded: break
        }
        askForReadmission(into: &effects)
    }

    /// Where this replica alone is a quorum, nobody else need know of what it has decided or promised.
    public var bindsAlone: Bool { membership.quorums.isAnyQuorum(alone: me) }

    private mutating func askForReadmission(into effects: inout Effects) {
        let step = readmission.step
        guard step == .closing || step == .asking || step == .catchingUp, !readmission.isByEpoch else { return }
        func ask(_ question: Readmit.Question, _ asked: MemberSet) {
            let question = Readmit(question, generation: generation, epoch: epoch, attempt: readmission.attempt)
            for member in membership.others where asked.contains(member) {
                effects.add(.immediate(.readmit(question), .one(member)))
            }
        }
        if now >= readmission.dueAt {
            ask(step == .closing ? .close : .tell, readmitters.subtracting(readmission.answered))
            readmission.dueAt = now + random.about(2 * timeouts.durableRetry)
        }
        // A sequencer that has answered and restarted would not know that this replica waits, and would begin no epoch for it.
        if now >= readmission.remindAt {
            ask(.close, readmission.answered)
            // A reminder expects no answer, so its interval follows no round trip.
            readmission.remindAt = now + random.about(64 * timing.retryNanoseconds)
        }
    }

    mutating func receivedReadmitAnswer(_ body: UnsafeRawBufferPointer, from: ReplicaID) {
        guard let answer = ReadmitAnswer.decode(body, members: founders), answer.asker == me,
            answer.asked.generation == generation, answer.asked.epoch == epoch,
            answer.asked.attempt == readmission.attempt, membership.isLatest || mayEndEpoch,
            !readmission.answered.contains(from),
            answer.generation >= peers[from.index].startedAs,
            isLatest(answer.starts[from.index], of: from)
        else { return }
        peers[from.index].learn(start: answer.generation, members: width)
        learn(answer.starts)
        switch (readmission.step, answer.asked.question) {
        case (.closing, .close):
            readmission.starts[from.index] = answer.generation
            readmission.answered.insert(from)
            // Not before all have closed them: until then one may hear a vote that another has been asked about already ◆.
            // A learner can open no round of its own, so it waits for an epoch.
            if readmitters.isSubset(of: readmission.answered), membership.isAcceptor { readmission.begin(.asking, me) }
        case (.asking, .tell):
            guard areAnswerersLatest else {
                readmission.attempt += 1
                readmission.step = .idle
                return
            }
            readmission.promise = max(readmission.promise, answer.promise)
            readmission.slot = max(readmission.slot, answer.slot)
            readmission.answered.insert(from)
            if readmitters.isSubset(of: readmission.answered) { readmission.step = .catchingUp }
        default: break
        }
    }

    /// Whether each incarnation that answered the first question is still its member's latest ◆. A member that has restarted has lost
    /// what it had heard, and a process that thaws beside its successor knows nothing of what that one did.
    private var areAnswerersLatest: Bool {
        for member in readmitters
        where member != me && readmission.starts[member.index] != peers[member.index].startedAs {
            return false
        }
        return true
    }

    /// Whether this replica has heard of every incarnation that was closed before it lost its data ◆. One status is seldom enough, since
    /// its sender may be closed itself. Of two closed ones, the later knows of the earlier.
    private var knowsClosedStarts: Bool {
        var informed = MemberSet()
        for member in membership.others where peers[member.index].isStatusCurrent {
            let status = status(of: member)
            // No closed incarnation wins an election.
            if status.pointee.sequencing.epoch == epoch, !status.pointee.flags.contains(.hasForgotten) { return true }
            if status.echo(of: me).generation == generation { informed.insert(member) }
        }
        return informed.count > 1 || membership.quorums.isPhase1(informed)
            || membership.isAcceptor && informed == membership.otherAcceptors && !informed.isEmpty
    }

    /// The highest slot for which its forgotten votes may have counted.
    var lastDependentSlot: UInt64 { max(readmission.slot, acceptor.highestVoted, fast.highestVow) }

    /// Whether this replica holds everything that was decided up to the highest slot for which its forgotten votes may have counted ◆, and
    /// its log says so.
    var holdsWhatMayDepend: Bool {
        let last = lastDependentSlot
        return !snapshot.isLost && !lanes.hasLost && logHasRoom && learner.commitIndex >= last && executor.slot >= last
            && learner.noted >= last
    }

    /// Durably, this replica takes part only in ballots above every promise of the others ◆: whoever owned a ballot that it has promised and
    /// forgotten had promised that one, too.
    private mutating func recordReturn(into effects: inout Effects) {
        let highest = max(readmission.promise, acceptor.promise, election.currentBallot)
        guard highest.round < .max else { return }
        becomeFollower()
        let floor = Ballot(epoch: epoch, round: highest.round + 1, owner: me)
        acceptor.promiseIndex = append(.promise(floor), into: &effects)
        raisePromise(to: floor)
        acceptor.outstanding = .anyone(below: floor)
        _ = append(.outstanding(acceptor.outstanding), into: &effects)
        recordClosedStarts(into: &effects)
    }
    /// The notes of closed starts were lost with the rest. So this replica closes all but the latest start of every member ◆.
    private mutating func recordClosedStarts(into effects: inout Effects) {
        for member in membership.others where peers[member.index].closed.before < peers[member.index].startedAs {
            closeEarlierStarts(of: member, into: &effects)
        }
        peers[me.index].learn(start: generation, members: width)
        closeEarlierStarts(of: me, into: &effects)
        readmission.index = appended
        readmission.step = .recording
    }

    /// The incarnation that was readmitted last. The log notes it as the closing of this member's own earlier ones.
    var readmittedAs: Generation { peers[me.index].closed.before }

    /// The superblock says durably that this replica is whole.
    mutating func readmitted() {
        guard readmission.step == .recorded, usedGeneration == nil else { return }
        recalling.mayHaveLostVows = false
        (recalling.exposure, recalling.isInDoubt) = (nil, false)
        // All have answered, and have said more than a start asks for.
        recalling.answered = membership.all
        recalling.adopted = .none
        // Everything that it had voted for is decided and known: nothing of it is told any more.
        fast.ballot = .none
        acceptor.votingBallot = .none
        startRun(at: learner.commitIndex + 1)
        if readmission.isByEpoch {
            // Its votes count in the present round.
            readmission.isByEpoch = false
            readmission.step = .idle
        } else {
            readmission.former = sequencer
            readmission.step = .whole
        }
        statusDue(in: 0)
    }

    /// Its votes count in no present ballot, so it opens a higher one. Whoever ordered before gets the order back.
    private mutating func openRoundOfReturn(into effects: inout Effects) {
        readmission.step = .idle
        // An answer that is still under way belongs to nothing any more.
        readmission.attempt += 1
        if election.role == .follower { takeBallot(into: &effects) }
    }
    /// Each turn of a sequencer.
    mutating func giveOrderBack() {
        guard let former = readmission.former, sequencing.successor == nil, epochs.wish == nil else { return }
        readmission.former = nil
        guard placement.isPreferred(former) || !placement.isPreferred(me) else { return }
        if former != me, mayFollow(former) { sequencing.handOver(to: former) }
    }

    // MARK: The others

    mutating func received(_ question: Readmit, from: ReplicaID, into effects: inout Effects) {
        let peer = peers + from.index
        // A member that may have forgotten something itself cannot answer for what it has heard.
        guard question.epoch == epoch, mayAnswerForHeard, peer.pointee.startedAs <= question.generation else {
            return
        }
        if question.question == .tell {
            guard peer.pointee.closed.before == question.generation, peer.pointee.closed.index <= durable else {
                return
            }
            peer.pointee.closed.isAsked = true
            return effects.add(.immediate(.readmitAnswer(question), .one(from)))
        }
        if peer.pointee.closed.before < question.generation {
            guard logHasRoom else { return }
            peer.pointee.learn(start: question.generation, members: width)
            closeEarlierStarts(of: from, into: &effects)
            // A promise that a candidate holds may tell of a vote that the member has forgotten ◆.
            if election.role == .candidate || election.role == .learning { becomeFollower() }
        }
        peer.pointee.closed.isAsked = true
        peer.pointee.noteLoss()
        // A later start of this replica has to know it, too ◆.
        effects.add(.afterDurable(peer.pointee.closed.index, .readmitAnswer(question), .one(from)))
    }

    private mutating func closeEarlierStarts(of member: ReplicaID, into effects: inout Effects) {
        let latest = peers[member.index].startedAs
        let index = append(.closedStarts(of: member, before: latest), into: &effects)
        peers[member.index].closed = ClosedStarts(before: latest, index: index)
    }

    public func readmitAnswer(to asker: ReplicaID, _ question: Readmit) -> ReadmitAnswer {
        var answer = ReadmitAnswer(
            asker: asker, asked: question, generation: generation, promise: acceptor.promise,
            slot: max(acceptor.highestVoted, learner.commitIndex, peers[asker.index].heardVoting))
        answer.starts = latestStarts
        return answer
    }

    /// A status tells of a loss, or says of the same incarnation that it has one no more.
    @inline(__always)
    func noteLossOrReturn(_ peer: UnsafeMutablePointer<Peer>, _ status: UnsafePointer<StatusMessage>) {
        if status.pointee.flags.contains(.hasForgotten) {
            peer.pointee.noteLoss()
        } else if peer.pointee.status.flags.contains(.hasForgotten), peer.pointee.isStatusCurrent {
            peer.pointee.readmittedAs = peer.pointee.startedAs
        }
    }

    /// Appended again whenever the promise is: the log must not let it go.
    mutating func carryClosedStarts(into effects: inout Effects) {
        for member in MemberSet.first(Limits.members) where peers[member.index].closed.before > .zero {
            _ = append(.closedStarts(of: member, before: peers[member.index].closed.before), into: &effects)
        }
    }
    mutating func recoverClosedStarts(of member: ReplicaID, before generation: Generation) {
        peers[member.index].closed.before = max(peers[member.index].closed.before, generation)
        peers[member.index].learn(start: generation, members: width)
    }
}

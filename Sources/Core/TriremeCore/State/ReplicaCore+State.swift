// The state of a core. Every stored property stands in a walk, once; a test reads the declarations and misses those that do not.

extension ReplicaCore {
    /// Writes down the whole state, or takes it back in place of the present one, of a core of the same configuration and window.
    /// Between turns only: effects are not part of it. Cost: microseconds; no allocation but for sentences.
    package mutating func walk(_ w: inout StateWalk) {
        w.durable = durable
        w.members = width
        w.visit(&generation)
        w.visit(&logHasRoom)
        w.visit(&fullLinkWait)
        w.leaveOut(time: &now)
        w.leaveOut(&clock, as: AgreedClock(configuration))
        w.leaveOut(&random, as: CoreRandom(seed: 0))
        w.visit(index: &appended)
        w.visit(index: &durable)
        w.leaveOut(&rest, as: Rest(configuration.timing))
        timeouts.walk(&w)
        placement.walk(&w)
        lanes.walk(&w)
        for seat in 0..<width { (peers + seat).pointee.walk(&w) }

        acceptor.walk(&w)
        learner.walk(&w)
        snapshot.walk(&w)
        recalling.walk(&w)
        readmission.walk(&w)
        epochs.walk(&w)
        if w.isReading { activateMembers() }
        election.walk(&w)
        candidacy.walk(&w, election.role)
        sequencing.walk(&w)
        fast.walk(&w)
        rotation.walk(&w)
        w.leaveOut(&rotationChoice, as: RotationChoice(configuration.timing))
        w.leaveOut(&laneWatch, as: LaneWatch())
        w.leaveOut(&setbacks, as: Setbacks(configuration.timing))
        w.leaveOut(&unfitStates, as: MemberSet())
        executor.walk(&w)
        reports.walk(&w)
        w.leaveOut(&routes, as: VoteRoutes(configuration))
        w.visit(&fatal, or: "") { $0.visit(&$1) }
    }

    /// A number for the next status that does not depend on how many there were: it rises whenever the votes that it reports
    /// change, or what it calls decided, within one generation.
    public var progress: UInt64 {
        func rank(_ ballot: Ballot) -> UInt64 { UInt64(ballot.round) * 16 + UInt64(ballot.owner.rawValue) }
        // Marks of a fast ballot: a slot's go from nothing over half 0 or a vow to half 1, and are gone under a higher ballot.
        var marks: UInt64 = 0
        for cell in 0..<UInt64(acceptor.votes.capacity) {
            switch ownMark(max(acceptor.votes[cell].slot, acceptor.vows[cell].slot), in: fast.ballot) {
            case .none: break
            case let mark: marks += mark.half == .classic ? 2 : 1
            }
        }
        let room = UInt64(acceptor.votes.capacity) * 3
        let reigns: UInt64 = election.role == .sequencer ? 1 : 0
        // A new epoch and a readmission both set the ballots back.
        let era = (UInt64(epoch - configuration.epoch) * 2 + (recalling.mayHaveLostVows ? 0 : 1)) << 20
        let ballots = (rank(acceptor.votingBallot) + rank(fast.ballot)) * room + rank(election.currentBallot) * 2
        return 1 + era + ballots + marks + reigns + acceptor.runDurable + learner.commitIndex + knownStarts
    }
    /// A number that rises whenever this replica learns of a later incarnation of a member, as long as generations are small.
    public var knownStarts: UInt64 {
        MemberSet.first(width).reduce(0) { sum, member in
            let start = peers[member.index].startedAs
            return sum + UInt64(start.epoch) * 16 + UInt64(start.counter)
        }
    }
    /// The members whose promises this replica holds as a candidate, and the highest slot that they have voted for.
    public var promised: (by: MemberSet, highestVoted: UInt64) {
        election.role == .candidate || election.role == .learning
            ? (candidacy.promised, candidacy.highestVoted) : (MemberSet(), 0)
    }
    /// The votes that a status of this moment reports.
    public var reportedVotes: VoteRun {
        mayVote && acceptor.runDurable >= acceptor.runFirst
            ? VoteRun(ballot: acceptor.votingBallot, first: acceptor.runFirst, last: acceptor.runDurable) : .none
    }
    /// The status of this moment under ``progress``.
    package mutating func takeStatusByProgress() -> StatusMessage {
        reports.counter = progress - 1
        return takeStatus()
    }
    /// The next status follows the one with this counter. A saved state has no counter, and reads depend on it.
    package mutating func resumeStatuses(after counter: UInt64) { reports.counter = counter }
}

extension Acceptor {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&promise)
        w.visit(index: &promiseIndex)
        outstanding.walk(&w)
        for cell in 0..<UInt64(votes.capacity) { votes[cell].walk(&w) }
        for cell in 0..<UInt64(proposals.capacity) { proposals[cell].walk(&w) }
        for cell in 0..<UInt64(vows.capacity) { vows[cell].walk(&w) }
        w.visit(&votingBallot)
        w.visit(&nextVote)
        w.visit(&runFirst)
        w.visit(&runDurable)
        // Nothing is lost that the explorer does not crash.
        w.leaveOut(&runTold, as: 0)
        w.visit(&highestVoted)
        w.leaveOut(&waitedForData, as: 0)
        w.leaveOut(&waitingSlot, as: 0)
    }
}

extension Learner {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&commitIndex)
        w.visit(&committed)
        w.visit(&versions)
        w.visit(&notedVersions)
        w.visit(index: &versionsIndex)
        w.visit(&isNoteAwaited)
        history.walk(&w)
        w.visit(&oldestEntry)
        w.leaveOut(time: &lastCommitAt)
        w.visit(&noted)
        w.leaveOut(time: &notedAt)
        w.visit(index: &notedIndex)
        w.leaveOut(&fetch, as: Retry())
        w.visit(&lacksEntries)
        w.visit(&lackedSlot)
        w.leaveOut(&entryWait, as: VainWait())
        w.leaveOut(&batchWait, as: VainWait())
        w.leaveOut(&followsStream, as: false)
        w.leaveOut(&keptAbove, as: .max)
    }
}

extension CoveredState {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&slot)
        w.visit(&cut)
        w.visit(&isLost)
        w.visit(&isRejected)
    }
}

extension Election {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&role)
        w.visit(&currentBallot)
        w.leaveOut(time: &heardSequencerAt)
        w.visit(&proposedFirst)
        w.visit(&proposedLast)
        w.visit(&openFrom)
        w.visit(&isRotating)
        w.leaveOut(time: &suspectedAt)
        w.leaveOut(&cause, as: .handOver)
        w.leaveOut(&suspicions, as: 0)
        w.leaveOut(&suspicionNumber, as: .none)
        w.leaveOut(&wait, as: 0)
        w.leaveOut(time: &readyAt)
        w.leaveOut(time: &standAt)
        w.leaveOut(&watch, as: SequencerWatch(heardAt: StateWalk.now))
        w.leaveOut(time: &echoAskedAt)
        w.leaveOut(&failures, as: 0)
        w.leaveOut(&candidacies, as: 0)
        w.leaveOut(time: &pendingSince)
        w.leaveOut(&calmUntil, as: 0)
    }
}

extension StatusReports {
    mutating func walk(_ w: inout StateWalk) {
        w.leaveOut(&limitsRelease, as: false)
        w.leaveOut(&releaseLimit, as: Cut())
        w.leaveOut(&counter, as: 0)
        w.leaveOut(time: &dueAt)
        w.leaveOut(&tellAt, as: .max)
        w.leaveOut(time: &lastAt)
        w.visit(&sentSequence)
        w.visit(&usesRing)
        w.leaveOut(&isLast, as: false)
        w.leaveOut(&wantsEchoes, as: false)
        w.leaveOut(&isRestoring, as: false)
        w.leaveOut(&writesLargeSnapshot, as: false)
        w.leaveOut(&copiesFeeds, as: false)
        w.leaveOut(&hasSnapshot, as: false)
        w.leaveOut(&skipsNewBatches, as: false)
        w.leaveOut(&isLogFull, as: false)
        w.leaveOut(&heldVersion, as: .max)
    }
}

extension VoteRecord {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&slot)
        guard slot > 0 else {
            self = VoteRecord()
            return
        }
        w.visit(&ballot)
        w.visit(&half)
        w.visit(&entry)
        w.visit(index: &index)
    }
}

extension Vow {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&slot)
        guard slot > 0 else {
            self = Vow()
            return
        }
        w.visit(&ballot)
        w.visit(index: &index)
    }
}

extension FastRound {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&ballot)
        w.visit(&highestVow)
        w.visit(&from)
        w.visit(&highest)
        w.visit(index: &unreported)
        w.visit(&isInUse)
        w.visit(&interruption)
        w.leaveOut(time: &closedAt)
        w.leaveOut(&decisionTime, as: 0)
        proposals.walk(&w)
        for cell in 0..<UInt64(waitingSlots.capacity) { w.leaveOut(&waitingSlots[cell], as: WaitingSlot()) }
        w.leaveOut(&counts, as: FastCounts())
        w.leaveOut(&kindChoice, as: KindChoice())
        dueTimes.walk(&w)
        w.leaveOut(&leads, as: Leads())
        w.leaveOut(&sample, as: DecisionSample())
    }
}

extension ProposalRecord {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&slot)
        guard slot > 0 else {
            self = ProposalRecord()
            return
        }
        w.visit(&ballot)
        w.visit(&entry)
    }
}

extension Recalling {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&mayHaveLostVows)
        gaps.walk(&w)
        w.visit(&isProven)
        w.visit(&isInDoubt)
        w.visit(&exposure, or: Exposure(sentence: "", usedGeneration: nil)) { $1.walk(&$0) }
        w.visit(&answered)
        w.visit(&adopted)
        w.leaveOut(time: &startedAt)
        w.leaveOut(&dueAt, as: 0)
        w.visit(&promise)
        w.visit(&durable)
    }
}

extension Exposure {
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&sentence)
        w.visit(&usedGeneration, or: .zero) { $0.visit(&$1) }
    }
}

extension Sequencing {
    /// How far a cut may run ahead is left out: it makes things quicker, and never binds.
    mutating func walk(_ w: inout StateWalk) {
        w.visit(&firstSlot)
        w.visit(&nextSlot)
        w.visit(&lastCut)
        w.leaveOut(time: &preparedAt)
        w.leaveOut(&optimism, as: Sequencing.optimismStart)
        w.leaveOut(&waits, as: 0)
        w.leaveOut(time: &raisedAt)
        w.leaveOut(time: &beganAt)
        w.leaveOut(time: &nextCutAt)
        w.visit(&successor, or: ReplicaID(0)) { $0.visit(&$1) }
        w.leaveOut(time: &handOverSince)
        w.leaveOut(time: &namedAt)
        w.visit(&lastSlot)
        w.visit(&versions)
    }
}

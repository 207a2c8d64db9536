// Suspecting a sequencer and becoming one (PROTOCOL §4, election and phase 1).

/// Why a sequencer is replaced by another one.
public enum ElectionCause: Sendable {
    /// Nobody suspected it: it let go by itself.
    case handOver
    case silence
    /// It was heard, and yet nothing was decided.
    case stuck
}

public enum Role: UInt8, Sendable {
    case follower
    /// Waits for promises from a `Q1`; `from` as in its prepare.
    case candidate
    /// Has a `Q1`; learns what that showed to be decided before it proposes.
    case learning
    case sequencer
}

public struct Election {
    public internal(set) var role = Role.follower
    /// The highest ballot seen, whoever owns it.
    public internal(set) var currentBallot = Ballot.none
    /// When its owner last spoke as the sequencer, or else when it was first seen.
    var heardSequencerAt: UInt64 = 0
    var watch = SequencerWatch()
    /// First and last slot that the owner of `currentBallot` is known to have proposed; the first is unknown at first.
    var proposedFirst: UInt64 = .max
    var proposedLast: UInt64 = 0
    /// Whether its owner has given its slots to the proposers of ``ReplicaCore/rotation``.
    var isRotating: Bool = false
    /// From this slot on nothing is decided in a ballot below `currentBallot`, where that is announced; 0: unknown.
    var openFrom: UInt64 = 0
    var suspectedAt: UInt64?
    /// Of the last suspicion, and how many there were.
    public internal(set) var cause = ElectionCause.handOver
    public internal(set) var suspicions: UInt64 = 0
    var suspicionNumber = StatusNumber.none
    /// The random wait after a failed candidacy.
    var wait: UInt64 = 0
    /// Since when this replica could stand, and when its rank lets it.
    var readyAt: UInt64?
    var standAt: UInt64?
    /// When a status last asked for echoes.
    var echoAskedAt: UInt64 = 0
    var failures: UInt32 = 0
    /// Ballots that this incarnation has taken.
    public internal(set) var candidacies: UInt64 = 0
    var pendingSince: UInt64?
    /// Until then the clock changes nothing, as far as is known.
    var calmUntil: UInt64 = 0

    /// Gives the owner of the present ballot its whole timeouts.
    mutating func noteSequencer(now: UInt64) {
        heardSequencerAt = now
        watch.noteWord(now: now)
    }
    mutating func notePause(_ nanoseconds: UInt64, now: UInt64) {
        guard heardSequencerAt > 0 else { return }
        heardSequencerAt = min(now, heardSequencerAt + nanoseconds)
        pendingSince = pendingSince.map { min(now, $0 + nanoseconds) }
        watch.notePause(nanoseconds, now: now)
    }
}

extension ReplicaCore {
    /// A ballot was seen anywhere: a higher one than one's own ends a candidacy or a reign.
    @inline(__always)
    mutating func saw(_ ballot: Ballot) {
        guard ballot > election.currentBallot, ballot.epoch == epoch else { return }
        sawHigher(ballot)
    }
    @inline(never)
    private mutating func sawHigher(_ ballot: Ballot) {
        let former = election.currentBallot
        laneWatch.beginBallot(isRenewal: !former.isNone && ballot.owner == former.owner && setbacks.failed != former)
        election.currentBallot = ballot
        election.proposedFirst = .max
        election.proposedLast = 0
        election.openFrom = 0
        election.isRotating = false
        fast.reset()
        fast.sample.restart()
        if election.role != .follower {
            if election.role != .sequencer { failed() }
            becomeFollower()
            statusDue(in: 0)
        }
        // Whoever took it gets one timeout to show that it reigns.
        endSuspicion()
        election.pendingSince = nil
        election.noteSequencer(now: now)
        timeouts.noteBallot()
    }

    mutating func heardSequencer(_ ballot: Ballot) {
        saw(ballot)
        if ballot == election.currentBallot { election.noteSequencer(now: now) }
    }

    /// The clock's part of everything. While nobody stands for election, and nothing is being asked or changed, the core looks at its timeouts
    /// five times in a heartbeat, and when the sequencer is overdue.
    mutating func tick(into effects: inout Effects) {
        if now >= reports.lastAt + rest.heartbeatNanoseconds { statusDue(in: 0) }
        guard now >= election.calmUntil || now >= watchDueAt else { return }
        lookAround(into: &effects)
        election.calmUntil = isCalm ? now + timing.heartbeatNanoseconds / 5 : 0
    }
    private var isCalm: Bool { isSteady && recalling.answered == membership.all }
    /// Whether nobody stands for election here, and nothing is being changed.
    var isSteady: Bool {
        let isSettled = election.role == .follower ? election.suspectedAt == nil : election.role == .sequencer
        return isSettled && !isForgetful && sequencing.successor == nil && epochs.wish == nil && !epochs.proposes
            && readmission.step == .idle && recalling.isProven
    }

    private mutating func lookAround(into effects: inout Effects) {
        if election.heardSequencerAt == 0 { election.noteSequencer(now: now) }
        timeouts.update(now: now, sequencer: election.currentBallot.owner, membership: membership, isIdle: rest.isIdle)
        let isReportDue =
            placement.measure(timeouts, membership: membership, now: now) && recalling.isProven
        if isReportDue { effects.add(.immediate(.measurements, .all)) }
        reviewLeads(isReportDue: isReportDue, into: &effects)
        recall(into: &effects)
        reviewClock(into: &effects)
        pursueReadmission(into: &effects)
        pursueWish(into: &effects)
        tellMembers(into: &effects)
        watch()
        switch election.role {
        case .follower where relievesSequencer:
            election.cause = .silence
            takeBallot(into: &effects)
        case .follower: considerCandidacy(into: &effects)
        case .candidate, .learning: pursueCandidacy(into: &effects)
        case .sequencer where isResolving: break
        case .sequencer:
            giveOrderBack()
            considerPlacement()
            nameSuccessor(into: &effects)
            renewAnnouncement(into: &effects)
            considerKind(into: &effects)
            considerMembers()
            considerVersions(into: &effects)
            considerRotation(into: &effects)
            coverLeftVotes(into: &effects)
        }
    }

    /// Whether a new round could be opened, and decide: a reign that others can still follow must not end for one that nobody can elect,
    /// since ordering may survive more failures than electing does.
    var couldBeElected: Bool {
        let voters = voters
        return mayElect(voters) && membership.quorums.isClassic(voters)
    }

    /// Ends a candidacy or a term as sequencer.
    mutating func becomeFollower() {
        election.role = .follower
        sequencing.reset()
        // The next term checks again whether the members may change.
        epochs.proposes = false
    }

    private mutating func failed() { election.failures += 1 }

    // MARK: Candidacy

    /// Stands once the pre-check has held for as long as the members of a better rank need to be heard standing.
    private mutating func considerCandidacy(into effects: inout Effects) {
        election.standAt = nil
        guard election.suspectedAt != nil, mayPromise, isSuspicionShared else {
            election.readyAt = nil
            return
        }
        // After a restart the last ballot has no sequencer either, but that is no failure.
        let ballot = election.currentBallot
        let hasNotBegun =
            setbacks.prepared == ballot && election.proposedFirst == .max
            && (ballot.owner == me || isPresent(ballot.owner))
        if !ballot.isNone, election.cause == .stuck || hasNotBegun { noteFailedBallot() }
        let readyAt = election.readyAt ?? now
        let standAt = readyAt + rankWait + election.wait
        (election.readyAt, election.standAt) = (readyAt, standAt)
        if now >= standAt { takeBallot(into: &effects) }
    }

    /// The pre-check: a `Q1` and a `Q2` have recently echoed a status sent since the suspicion began (so this replica hears and is heard),
    /// and a `Q1` suspects the same ballot. So neither a deaf replica nor one noisy observer deposes anybody.
    var isSuspicionShared: Bool {
        var echoed = MemberSet()
        var suspecting = MemberSet()
        echoed.insert(me)
        suspecting.insert(me)
        for member in membership.others where isPresent(member) {
            let status = status(of: member)
            guard !status.pointee.flags.contains(.observes) else { continue }
            if let at = peers[member.index].echoedSuspicionAt, now - at <= timeouts.absence {
                echoed.insert(member)
            }
            // Until an epoch has a ballot, a release below level 5 names the last one of the epoch before.
            let suspected = status.pointee.suspected.epoch < epoch ? .none : status.pointee.suspected
            if status.pointee.flags.contains(.suspects), suspected == election.currentBallot {
                suspecting.insert(member)
            }
        }
        return mayElect(echoed) && membership.quorums.isClassic(echoed) && mayElect(suspecting)
    }

    /// The head start of the voters that rank before this replica. Those that are fit and have caught up come first, among them those of the
    /// preferred site, and then the numbers count from the suspect on. The suspect comes last.
    private var rankWait: UInt64 {
        let (voters, fit) = (
            punctualVoters, caughtUp.subtracting(placement.unfit(among: membership.acceptors, now: now))
        )
        let suspect = election.currentBallot.isNone ? nil : election.currentBallot.owner
        func rank(_ member: ReplicaID) -> Int {
            guard member != suspect else { return .max }
            let place = (member.index + Limits.members - (suspect?.index ?? 0)) % Limits.members
            return (fit.contains(member) ? 0 : 32) + (placement.isPreferred(member) ? 0 : 16) + place
        }
        var wait: UInt64 = 0
        for member in voters where rank(member) < rank(me) {
            wait += timeouts.headStart(of: member)
        }
        return wait
    }

    /// Members that could order at once: they have executed about as much as is decided, need no snapshot, and have no known fault.
    var caughtUp: MemberSet {
        var decided = learner.commitIndex
        for member in membership.all where isPresent(member) {
            decided = max(decided, status(of: member).pointee.commitIndex)
        }
        var caughtUp = MemberSet()
        for member in membership.all {
            let status = status(of: member)
            let executed = member == me ? executor.slot : status.pointee.executedSlot
            let needsSnapshot = member == me ? isStranded : status.pointee.flags.contains(.stranded)
            if !needsSnapshot, fault(of: member) == .none,
                decided - min(decided, executed) <= UInt64(Limits.votesAheadSlots)
            {
                caughtUp.insert(member)
            }
        }
        return caughtUp
    }

    /// Takes a ballot above all that were seen: its own promise first, durably, and only then the prepare (◆). When to do so is no
    /// question of safety: the explorer takes one at any moment.
    package mutating func takeBallot(_ kind: Ballot.Kind? = nil, into effects: inout Effects) {
        guard mayPromise || mayResolve, logHasRoom else { return }
        let kind = isForgetful ? .classic : kind
        let last = max(
            election.currentBallot.round, acceptor.promise.round, isForgetful ? readmission.promise.round : 0)
        guard last < .max else { return }
        let round = last + 1
        let ballot = Ballot(
            epoch: epoch, round: round, owner: me, kind: kind ?? kindToOpen,
            announced: isForgetful ? MemberSet() : announcement(kind ?? kindToOpen))
        // A ballot that names nobody for a change of the members must last until that is decided.
        let isForMembers = isForgetful || epochs.proposes || epochs.wish != nil
        let isWary = setbacks.failed == election.currentBallot || !laneWatch.unsent.isEmpty
        saw(ballot)
        if kind == nil, configuration.ordering == .fast, ballot.kind == .classic { fast.interruption = ballot }
        if configuration.announced > 0,
            avoidsNames || ballot.kind == .classic && ballot.announced.isEmpty && !isForMembers
        {
            setbacks.unannounced = ballot
        }
        election.role = .candidate
        election.calmUntil = 0
        election.candidacies += 1
        candidacy.begin(ballot, from: learner.commitIndex + 1)
        candidacy.isWary = isWary
        makePromise(ballot, into: &effects)
        sendPrepare(into: &effects)
    }

    private mutating func sendPrepare(into effects: inout Effects) {
        let prepare = Prepare(ballot: candidacy.ballot, from: candidacy.from, start: generation)
        effects.add(.afterDurable(acceptor.promiseIndex, .prepare(prepare), .all))
        sequencing.preparedAt = now
    }

    private mutating func pursueCandidacy(into effects: inout Effects) {
        guard now - election.heardSequencerAt <= timeouts.election else {
            // Nobody answers, or what was decided cannot be learnt: somebody else may do better.
            becomeFollower()
            failed()
            return
        }
        if election.role == .candidate, isResolving {
            // Its own answer would lack what it has forgotten. The others together meet every quorum that decides ◆.
            let unheard = membership.acceptors.subtracting(candidacy.promised)
            if acceptor.promiseIndex <= durable, unheard.allSatisfy({ $0 == me }) {
                election.role = .learning
            }
        } else if election.role == .candidate {
            if acceptor.promiseIndex <= durable, !candidacy.promised.contains(me) { answerMyself() }
            if suffices(candidacy.promised), !candidacy.isWary || choosePromises() {
                election.role = .learning
            }
        }
        if election.role == .learning { startSequencing(into: &effects) }
        if acceptor.promiseIndex > durable { sequencing.preparedAt = now }
        if election.role == .candidate, now - sequencing.preparedAt >= timeouts.durableRetry {
            sendPrepare(into: &effects)
        }
    }

    private func suffices(_ promises: MemberSet) -> Bool {
        candidacy.isComplete(promises, membership.quorums, announces: configuration.announced > 0)
    }

    /// A member with a faulty link may report votes whose batches, or decisions whose entries, nobody can fetch. So only the promises count whose
    /// content has arrived, once they suffice by themselves ◆. Returns false while it waits for that.
    private mutating func choosePromises() -> Bool {
        var backed = MemberSet()
        for member in candidacy.promised where member == me || fetchPromised(by: member) { backed.insert(member) }
        if suffices(backed) {
            candidacy.keep(only: backed)
            return true
        }
        let rest = candidacy.promised.subtracting(laneWatch.unsent.subtracting(backed))
        if rest != candidacy.promised, suffices(rest) {
            candidacy.keep(only: rest)
            return true
        }
        let expected = voters.union(candidacy.promised)
        let hasChoice = candidacy.promised.subtracting(backed).contains {
            mayElect(expected.subtracting(MemberSet(only: $0)))
        }
        return !hasChoice || now - election.heardSequencerAt > timeouts.election / 2
    }
    /// Requests the batches of a member's votes. Returns whether this replica has all that the member's promise names.
    private mutating func fetchPromised(by member: ReplicaID) -> Bool {
        guard candidacy.commitIndex(of: member) <= learner.commitIndex else { return false }
        let last = min(candidacy.highestVoted, learner.commitIndex + UInt64(Limits.votingWindowSlots))
        var isHeld = true
        for slot in stride(from: learner.commitIndex + 1, through: last, by: 1) {
            guard let entry = candidacy.vote(slot, of: member), entry.kind == .cut else { continue }
            want(entry.storage)
            if possession(of: entry, slot) != .held { isHeld = false }
        }
        return isHeld
    }

    /// The candidate's own votes count as any acceptor's, once its promise is durable.
    private mutating func answerMyself() {
        if let range = promisedVotes(from: candidacy.from) {
            for slot in range where acceptor.votes[slot].slot == slot {
                let vote = acceptor.votes[slot]
                candidacy.saw(
                    ReportedVote(slot: slot, ballot: vote.ballot, half: vote.half, entry: vote.entry), by: me)
            }
        }
        candidacy.answered(
            PromiseHeader(
                ballot: candidacy.ballot, from: candidacy.from, commitIndex: learner.commitIndex, part: 0, parts: 1,
                votes: 0,
                outstanding: acceptor.outstanding),
            by: me)
    }

    mutating func receivedPromise(_ body: UnsafeRawBufferPointer, from: ReplicaID) {
        var r = WireReader(body)
        guard let header = PromiseHeader.decode(&r), election.role == .candidate,
            header.ballot == candidacy.ballot, header.from == candidacy.from
        else { return }
        let votes = r.offset
        // Nothing of a malformed answer counts, so it is read twice.
        for _ in 0..<header.votes {
            // An acceptor's votes lie within a window above its commit index.
            guard let vote = ReportedVote.decode(&r, members: founders), vote.slot > header.commitIndex,
                vote.slot - header.commitIndex <= UInt64(Limits.votingWindowSlots)
            else { return }
        }
        let starts = PromiseStarts.decode(&r)
        guard r.isComplete, isLatest(starts.acceptor, of: from), !isSuperseded(by: starts.candidate, from) else {
            return
        }
        r.offset = votes
        for _ in 0..<header.votes { candidacy.saw(ReportedVote.decode(&r, members: founders)!, by: from) }
        candidacy.answered(header, by: from)
    }

    /// A sequencer that hands over named this replica: it prepares at once, if it could win. Otherwise it would only end a working term.
    mutating func received(_ handOver: HandOver, into effects: inout Effects) {
        guard handOver.successor == me, handOver.ballot == election.currentBallot, election.role == .follower else {
            return
        }
        if mayPromise, couldBeElected { takeBallot(into: &effects) }
    }
}

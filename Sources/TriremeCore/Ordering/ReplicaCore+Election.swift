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
    var heardSequencerAt: UInt64 = 0
    /// First and last slot that the owner of `currentBallot` is known to have proposed; the first is unknown at first.
    var proposedFirst: UInt64 = .max
    var proposedLast: UInt64 = 0
    /// From this slot on nothing is decided in a ballot below `currentBallot`, where that is announced; 0: unknown.
    var openFrom: UInt64 = 0
    var suspectedAt: UInt64?
    /// Of the last suspicion. Whoever has told it sets it back.
    public var cause = ElectionCause.handOver
    var suspicionNumber = StatusNumber.none
    var wait: UInt64 = 0
    /// When a status last asked for echoes.
    var echoAskedAt: UInt64 = 0
    var failures: UInt32 = 0
    var pendingSince: UInt64?
    /// Until then the clock changes nothing, as far as is known.
    var calmUntil: UInt64 = 0
}

extension ReplicaCore {
    /// A ballot was seen anywhere: a higher one than one's own ends a candidacy or a reign.
    mutating func saw(_ ballot: Ballot) {
        guard ballot > election.currentBallot, ballot.epoch == epoch else { return }
        election.currentBallot = ballot
        election.proposedFirst = .max
        election.proposedLast = 0
        election.openFrom = 0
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
        election.heardSequencerAt = now
    }

    mutating func heardSequencer(_ ballot: Ballot) {
        saw(ballot)
        if ballot == election.currentBallot { election.heardSequencerAt = now }
    }

    /// The clock's part of everything. While nobody stands for election, and nothing is being asked or changed, the core looks at its timeouts
    /// five times in a heartbeat: the shortest of them is many heartbeats long.
    mutating func tick(into effects: inout Effects) {
        if now >= reports.lastAt + timing.heartbeatNanoseconds { statusDue(in: 0) }
        guard now >= election.calmUntil else { return }
        lookAround(into: &effects)
        if isCalm { election.calmUntil = now + timing.heartbeatNanoseconds / 5 }
    }
    private var isCalm: Bool {
        let isSteady = election.role == .follower ? election.suspectedAt == nil : election.role == .sequencer
        return isSteady && !isForgetful && sequencing.successor == nil && epochs.wish == nil && !epochs.proposes
            && readmission.step == .idle
            && recalling.isProven && recalling.answered.count == members
    }

    private mutating func lookAround(into effects: inout Effects) {
        if election.heardSequencerAt == 0 { election.heardSequencerAt = now }
        recall(into: &effects)
        pursueReadmission(into: &effects)
        pursueWish(into: &effects)
        tellMembers(into: &effects)
        watch()
        switch election.role {
        case .follower: considerCandidacy(into: &effects)
        case .candidate, .learning: pursueCandidacy(into: &effects)
        case .sequencer:
            giveOrderBack()
            letGo(into: &effects)
            renewAnnouncement(into: &effects)
            considerKind(into: &effects)
            considerMembers()
            considerVersions(into: &effects)
        }
    }

    // MARK: Suspicion

    /// Whether something waits to be decided: a proposed slot, or a batch that a `Q2` holds.
    private func hasPending() -> Bool {
        if election.proposedLast > learner.commitIndex || acceptor.highestVoted > learner.commitIndex
            || fast.highest > learner.commitIndex
        {
            return true
        }
        for lane in 0..<members {
            let mine = lanes.received(ReplicaID(lane))
            guard learner.committed[lane] < mine else { continue }
            var holders = MemberSet()
            holders.insert(me)
            for member in 0..<members where member != me.index {
                if status(of: ReplicaID(member)).received(lane) >= mine { holders.insert(ReplicaID(member)) }
            }
            if configuration.quorums.isClassic(holders) { return true }
        }
        return false
    }

    private mutating func watch() {
        if hasPending() { election.pendingSince = election.pendingSince ?? now } else { election.pendingSince = nil }
        if election.role == .sequencer, isStuck, couldBeElected { stepDown() }
        guard election.role == .follower else {
            endSuspicion()
            return
        }
        // The only member has nobody to wait for.
        let silent = members == 1 || now - election.heardSequencerAt > timing.suspicionNanoseconds
        if silent || isStuck {
            guard election.suspectedAt == nil else { return }
            election.suspectedAt = now
            election.cause = silent ? .silence : .stuck
            election.suspicionNumber = StatusNumber(generation, reports.counter + 1)
            let longest = members == 1 ? 0 : timing.suspicionNanoseconds / 2
            election.wait = random.below(longest) << UInt64(min(election.failures, 5))
            for member in 0..<members { peers[member].echoedSuspicionAt = nil }
            election.echoAskedAt = 0
            statusDue(in: 0)
        } else if election.suspectedAt != nil {
            endSuspicion()
        }
    }

    private var isStuck: Bool { election.pendingSince.map { now - $0 > timing.stuckNanoseconds } ?? false }

    /// Whether a new round could be opened, and decide: a reign that others can still follow must not end for one that nobody can elect,
    /// since ordering may survive more failures than electing does.
    var couldBeElected: Bool {
        let voters = voters
        return mayElect(voters) && configuration.quorums.isClassic(voters)
    }

    /// Nobody can obtain a proposal's batches, it seems: a new round picks again (PROTOCOL §4). The sequencer suspects itself,
    /// as the others do, and whoever is first takes a ballot.
    private mutating func stepDown() {
        election.cause = .stuck
        becomeFollower()
        statusDue(in: 0)
    }

    /// Ends a candidacy or a term as sequencer.
    mutating func becomeFollower() {
        election.role = .follower
        sequencing.reset()
        // The next term checks again whether the members may change.
        epochs.proposes = false
    }

    mutating func endSuspicion() {
        guard election.suspectedAt != nil else { return }
        election.suspectedAt = nil
        statusDue(in: timing.coalesceNanoseconds)
    }

    private mutating func failed() { election.failures += 1 }

    // MARK: Candidacy

    /// The pre-check: within a timeout a `Q1` and a `Q2` echoed a status sent since the suspicion began (so this replica
    /// hears and is heard), and a `Q1` suspects the same ballot. A deaf replica thus deposes nobody.
    private mutating func considerCandidacy(into effects: inout Effects) {
        guard let since = election.suspectedAt, now >= since + election.wait, mayPromise else { return }
        var echoed = MemberSet()
        var suspecting = MemberSet()
        echoed.insert(me)
        suspecting.insert(me)
        for member in 0..<members where member != me.index {
            let peer = peers[member]
            guard !peer.status.flags.contains(.observes), now - peer.heardAt <= timing.suspicionNanoseconds else {
                continue
            }
            if let at = peer.echoedSuspicionAt, now - at <= timing.suspicionNanoseconds {
                echoed.insert(ReplicaID(member))
            }
            // Until an epoch has a ballot, a release below level 5 names the last one of the epoch before.
            let suspected = peer.status.suspected.epoch < epoch ? .none : peer.status.suspected
            if peer.status.flags.contains(.suspects), suspected == election.currentBallot {
                suspecting.insert(ReplicaID(member))
            }
        }
        let quorums = configuration.quorums
        guard mayElect(echoed), quorums.isClassic(echoed), mayElect(suspecting) else { return }
        takeBallot(into: &effects)
    }

    /// Takes a ballot above all that were seen: its own promise first, durably, and only then the prepare (◆). When to do so is no
    /// question of safety: the explorer takes one at any moment.
    public mutating func takeBallot(_ kind: Ballot.Kind? = nil, into effects: inout Effects) {
        guard mayPromise, logHasRoom else { return }
        let last = max(election.currentBallot.round, acceptor.promise.round)
        guard last < .max else { return }
        let round = last + 1
        let ballot = Ballot(
            epoch: epoch, round: round, owner: me, kind: kind ?? kindToOpen,
            announced: announcement(kind ?? kindToOpen))
        saw(ballot)
        election.role = .candidate
        election.calmUntil = 0
        candidacy.begin(ballot, from: learner.commitIndex + 1, now: now)
        makePromise(ballot, into: &effects)
        sendPrepare(into: &effects)
    }

    private mutating func sendPrepare(into effects: inout Effects) {
        let prepare = Prepare(ballot: candidacy.ballot, from: candidacy.from, start: generation)
        effects.add(.afterDurable(acceptor.promiseIndex, .prepare(prepare), .all))
        sequencing.preparedAt = now
    }

    private mutating func pursueCandidacy(into effects: inout Effects) {
        guard now - candidacy.startedAt <= 4 * timing.suspicionNanoseconds else {
            // Nobody answers, or what was decided cannot be learnt: somebody else may do better.
            becomeFollower()
            failed()
            return
        }
        if election.role == .candidate {
            if acceptor.promiseIndex <= durable, !candidacy.promised.contains(me) { answerMyself() }
            if candidacy.isComplete(configuration) { election.role = .learning }
        }
        if election.role == .learning { startSequencing(into: &effects) }
        if election.role == .candidate, now - sequencing.preparedAt >= timing.retryNanoseconds * 2 {
            sendPrepare(into: &effects)
        }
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
        guard let header = PromiseHeader.decode(&r, members: members), election.role == .candidate,
            header.ballot == candidacy.ballot, header.from == candidacy.from
        else { return }
        let votes = r.offset
        // Nothing of a malformed answer counts, so it is read twice.
        for _ in 0..<header.votes {
            // An acceptor's votes lie within a window above its commit index.
            guard let vote = ReportedVote.decode(&r, members: members), vote.slot > header.commitIndex,
                vote.slot - header.commitIndex <= UInt64(Limits.votingWindowSlots)
            else { return }
        }
        let starts = PromiseStarts.decode(&r)
        guard r.isComplete, isLatest(starts.acceptor, of: from), !isSuperseded(by: starts.candidate, from) else {
            return
        }
        r.offset = votes
        for _ in 0..<header.votes { candidacy.saw(ReportedVote.decode(&r, members: members)!, by: from) }
        candidacy.answered(header, by: from)
    }

    /// A sequencer that lets go named this replica: it prepares at once.
    mutating func received(_ handOver: HandOver, into effects: inout Effects) {
        guard handOver.successor == me, handOver.ballot == election.currentBallot, election.role == .follower else {
            return
        }
        takeBallot(into: &effects)
    }
}

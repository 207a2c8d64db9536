// The core of one replica: an event in, effects out (ARCHITECTURE, principle 1). Owned by the reactor thread, or by the
// simulator; deterministic, without I/O, clocks or allocation after start.

public struct ReplicaCore: ~Copyable {
    private let pinned = Pinned()
    public let configuration: CoreConfiguration
    /// Of this start; durable before ``finishRecovery(generation:)``, above all earlier ones (PROTOCOL §2 ◆).
    public internal(set) var generation = Generation.zero
    /// Who the members of the present epoch are, and what a quorum is.
    @inlinable public var membership: ActiveMembership { epochs.active }
    var width: Int { membership.width }
    var founders: Int { configuration.members }
    var me: ReplicaID { configuration.me }
    var timing: Timing { configuration.timing }

    // See ``Fact``.
    @usableFromInline var logHasRoom = true
    @usableFromInline var fullLinkWait: UInt64 = 0
    var unfitStates: MemberSet = MemberSet()

    // Time and chance.
    public internal(set) var now: UInt64 = 0
    public internal(set) var clock: AgreedClock
    var random: CoreRandom
    public internal(set) var timeouts: Timeouts
    var placement: SequencerPlacement

    // The log: how much was appended, how much is durable.
    public internal(set) var appended: LogIndex = 0
    public internal(set) var durable: LogIndex = 0

    public internal(set) var lanes: Lanes
    let peers: UnsafeMutablePointer<Peer>
    /// Where a status is read that has just arrived.
    private let arrived: UnsafeMutablePointer<StatusMessage>
    /// Where one is prepared that leaves.
    let leaving: UnsafeMutablePointer<StatusMessage>

    // By role: what each keeps stands in the file of its functions.
    public internal(set) var acceptor: Acceptor
    public internal(set) var learner: Learner
    public internal(set) var snapshot = CoveredState()
    public internal(set) var recalling: Recalling
    public internal(set) var readmission = Readmission()
    public internal(set) var epochs: Epochs
    var quorumCache: QuorumCache
    public internal(set) var election = Election()
    var candidacy: Candidacy
    var sequencing = Sequencing()
    public internal(set) var fast: FastRound
    var rotation: Rotation = Rotation()
    var rotationChoice: RotationChoice
    var laneWatch: LaneWatch = LaneWatch()
    var setbacks: Setbacks
    public internal(set) var executor: Executor
    public internal(set) var reports = StatusReports()
    public internal(set) var routes: VoteRoutes
    /// No slot above is proposed: where the explorer's smaller rings end.
    let lastSlot: UInt64
    public internal(set) var rest: Rest

    /// A finding that ends the replica: two contents under one name, or a decided entry that differs.
    public internal(set) var fatal: Sentence?

    /// A core that has read nothing yet: what the log holds comes through `recover`, then ``finishRecovery(generation:)``.
    ///
    /// - Parameters:
    ///   - isForgetful: whether a promise, a vote or a vow may be lost (PROTOCOL §9 ◆).
    ///   - seed: of the random waits.
    ///   - windowSlots: room for votes and proposals, a power of two. The explorer, which knows how many slots there will be, takes
    ///     less than what a replica needs.
    public init(
        _ configuration: CoreConfiguration, isForgetful: Bool = false, seed: UInt64,
        windowSlots: Int = Limits.votingWindowSlots
    ) {
        self.configuration = configuration
        recalling = Recalling(isForgetful: isForgetful, isInDoubt: configuration.isCopied)
        epochs = Epochs(founding: configuration)
        quorumCache = QuorumCache(founding: configuration.quorums)
        clock = AgreedClock(configuration)
        random = CoreRandom(seed: seed)
        timeouts = Timeouts(configuration.timing, me: configuration.me)
        placement = SequencerPlacement(configuration)
        rest = Rest(configuration.timing)
        routes = VoteRoutes(configuration)
        rotationChoice = RotationChoice(configuration.timing)
        setbacks = Setbacks(configuration.timing)
        // Tables begin with a row for each founding member.
        let capacity = configuration.members
        lanes = Lanes(laneCapacity: capacity)
        peers = .allocate(capacity: Limits.members)
        peers.initialize(repeating: Peer(), count: Limits.members)
        arrived = .allocate(capacity: 1)
        arrived.initialize(to: StatusMessage())
        leaving = .allocate(capacity: 1)
        leaving.initialize(to: StatusMessage())
        acceptor = Acceptor(windowSlots: windowSlots)
        fast = FastRound(members: capacity, windowSlots: windowSlots)
        lastSlot = windowSlots < Limits.votingWindowSlots ? UInt64(windowSlots) - 1 : Limits.slotMaximum
        learner = Learner(
            historySlots: configuration.entryHistorySlots, laneCapacity: capacity, prefaults: configuration.prefaults)
        candidacy = Candidacy(memberCapacity: capacity, windowSlots: windowSlots)
        executor = Executor(width: capacity, timestampStep: configuration.timing.timestampStepMicroseconds)
        widen(to: configuration.reservedLanes)
        activateMembers()
    }

    /// Gives every table at least so many lanes. It allocates, which happens once for each seat.
    @inline(__always)
    mutating func widen(to lanes: Int) { if lanes > width { grow(to: lanes) } }

    @inline(never)
    private mutating func grow(to wider: Int) {
        lanes.widen(to: wider)
        learner.history.widen(to: wider)
        candidacy.widen(to: wider)
        fast.proposals.widen(to: wider)
        epochs.active.width = wider
    }
    deinit {
        peers.deallocate()
        arrived.deallocate()
        leaving.deallocate()
    }

    /// Sets the clock without looking at any timeout. A turn begins with this, takes what has arrived, and only then ticks: a message that
    /// waits in a socket is not silence.
    ///
    /// - Parameter paused: how much of the time since the last turn this replica did not run. The others may not have run either.
    public mutating func advanceClock(now: UInt64, wallClock: UInt64, paused: UInt64 = 0) {
        self.now = max(self.now, now)
        clock.advance(now: self.now, wallClock: wallClock, paused: paused)
        if paused > 0 {
            timeouts.notePause(paused)
            election.notePause(paused, now: self.now)
        }
        if !rest.excused.isEmpty { excuseSilence() }
    }

    /// Takes one fact. Those that every turn tells cost their caller one store.
    @inlinable @inline(__always)
    public mutating func note(_ fact: Fact) {
        switch fact {
        case .logHasRoom(let hasRoom): logHasRoom = hasRoom
        case .fullLinkWait(let nanoseconds): fullLinkWait = nanoseconds
        default: noteOccasional(fact)
        }
    }

    @usableFromInline mutating func noteOccasional(_ fact: Fact) {
        switch fact {
        case .logHasRoom, .fullLinkWait: preconditionFailure("a fact of every turn has taken the long way")
        case .sent(let sequence): reports.sentSequence = sequence
        case .usesRing(let usesRing): reports.usesRing = usesRing
        case .limitsRelease(let limits):
            reports.limitsRelease = limits
            if limits { reports.releaseLimit = executor.cut }
        case .releaseLimit(let lane, let position): reports.releaseLimit[lane] = position
        case .wantsEchoes:
            reports.wantsEchoes = true
            rest.noteWork()
            statusDue(in: 0)
        case .wantsVotes:
            // The echoes bring the votes that have gone elsewhere.
            if !routes.wantsVotes(now: now) { noteOccasional(.wantsEchoes) }
            routes.wantVotes(now: now)
        case .hasWork: rest.noteWork()
        case .disk(let member, let nanoseconds, let isWriting):
            timeouts.noteDisk(of: member, nanoseconds: nanoseconds, isWriting: isWriting)
        case .slowLinks(let members): timeouts.slowLinks = members
        case .linkShare(let rate): timeouts.noteLinkShare(bytesPerSecond: rate)
        case .unfitStates(let members): unfitStates = members
        case .skippedTime(let wallClock): clock.skip(to: wallClock)
        case .rejectsState(let isRejected): snapshot.isRejected = isRejected
        case .restoresSnapshot(let isRestoring): reports.isRestoring = isRestoring
        case .writesLargeSnapshot(let isWriting): reports.writesLargeSnapshot = isWriting
        case .copiesFeeds(let isCopying): reports.copiesFeeds = isCopying
        case .hasSnapshot(let hasOne): reports.hasSnapshot = hasOne
        case .heldVersion(let version): reports.heldVersion = version ?? .max
        case .historyReach(let slots): learner.history.reach = slots
        case .mayAskForReadmission(let isAllowed): readmission.isAllowed = isAllowed
        case .batchExists(let lane, let generation, let sequence): noteWanted(lane, generation, sequence)
        case .executionAwaits(let lane, let generation, let last): noteNeeded(lane, generation, through: last)
        case .lacksBatch(let slot): considerStranded(slot: slot)
        case .decidedBatchArrived: learner.batchWait.stop()
        case .followsStream(let follows): learner.followsStream = follows
        case .skipsNewBatches(let skips): reports.skipsNewBatches = skips
        case .logIsFull(let isFull): reports.isLogFull = isFull
        case .keepsEntries(let slot): learner.keptAbove = slot
        case .executedBatches(let isCalm): noteReleased(isCalm: isCalm)
        case .releasedSlots(let slot): learner.oldestEntry = max(learner.oldestEntry, slot)
        case .carriedBatch: appended += 1
        case .lostBatches(let lane, let generation, let sequence): lost(lane, generation, from: sequence)
        case .logIsDamaged: suspendVotes()
        case .logIsAlone(let isAlone): epochs.isLogAlone = isAlone
        case .offeredSnapshot(let versions): awaitNote(of: versions)
        case .joins(let generation): join(as: generation)
        }
    }

    /// Takes one event and adds what has to be done to `effects`, in order.
    public mutating func step(_ event: @_addressable Event, into effects: inout Effects) {
        let milestones = Milestones(self)
        switch event {
        case .tick(let now, let wallClock):
            advanceClock(now: now, wallClock: wallClock)
            tick(into: &effects)
        case .appended(let batch):
            noteAppended(batch)
            routes.noteUsual(batch, index: appended)
            progressDue(in: timing.coalesceNanoseconds)
        case .appendedLone(let batch, let isInMemory):
            routeVotes(for: batch.lane, isInMemory: isInMemory)
            noteAppended(batch)
        case .message(let kind, let from, let body):
            receive(kind, from: from, body, into: &effects)
        case .durable(let index):
            advanceDurable(index)
            decide()
        case .decisionOverdue: probeTail(into: &effects)
        case .snapshotDurable(let slot, let cut):
            tookSnapshot(slot: slot, cut: cut, into: &effects)
        case .snapshotInstalled(let slot, let cut, let members):
            if let members { takeCovered(members) }
            installed(slot: slot, cut: cut, into: &effects)
        case .carryPromise: carryPromise(into: &effects)
        case .carry(let slot): carry(slot: slot, into: &effects)
        case .handOver(let successor):
            election.calmUntil = 0
            sequencing.handOver(
                to: election.role == .sequencer && successor != me && mayFollow(successor) ? successor : nil)
        case .nominate(let successor):
            let word = HandOver(ballot: election.currentBallot, successor: successor)
            if successor == me {
                received(word, into: &effects)
            } else {
                effects.add(.immediate(.handOver(word), .one(successor)))
            }
        case .retire:
            election.calmUntil = 0
            placement.retire()
        case .end:
            reports.isLast = true
            // The next start then reaches the last state without the others.
            learner.notedAt = 0
            noteDecided(into: &effects)
            statusDue(in: 0)
        case .readmitted:
            election.calmUntil = 0
            readmitted()
        case .change(let wish):
            election.calmUntil = 0
            epochs.take(.seat(wish), now: now)
        case .reshape(let wish):
            election.calmUntil = 0
            epochs.take(.shape(wish), now: now)
        case .withdrawChange:
            (epochs.wish, epochs.proposes) = (nil, false)
        }
        milestones.check(self)
    }

    /// What a turn does after its events were taken: vote, decide, propose. Kept apart from ``step(_:into:)`` so that one
    /// turn's batches are covered by one cut and one page of votes.
    ///
    /// - Parameter isLogBusy: no write can begin now. Classic votes then wait for the turn in which one can, and share a page of it.
    public mutating func endTurn(into effects: inout Effects, isLogBusy: Bool = false) {
        let milestones = Milestones(self)
        propose(into: &effects)
        proposeFast(into: &effects)
        if !isLogBusy { vote(into: &effects) }
        voteFast(into: &effects)
        resolve(into: &effects)
        if lanes.hasLost { advanceRun() }
        decide()
        noteDecided(into: &effects)
        noteVersions(into: &effects)
        followEpochs(into: &effects)
        endOutstanding()
        ask(into: &effects)
        if rest.isEnabled { reviewRest() }
        milestones.check(self)
    }

    private mutating func noteAppended(_ batch: BatchDescriptor) {
        appended += 1
        lanes.append(batch, index: appended, committed: learner.committed[batch.lane.index])
        beginSample(batch)
        if batch.due.isSet || election.currentBallot.kind == .fast { noteDue(batch) }
        placement.count(batch.count, of: batch.lane)
        if batch.lane == me { election.watch.note(isWaiting: true, now: now) }
    }

    @inline(__always)
    mutating func append(_ item: consuming LogItem, into effects: inout Effects) -> LogIndex {
        effects.add(.append(item))
        appended += 1
        return appended
    }

    private mutating func receive(
        _ kind: DatagramKind, from: ReplicaID, _ body: UnsafeRawBufferPointer, into effects: inout Effects
    ) {
        // A replica that was away for long may know none of the present members.
        guard membership.others.contains(from) || (kind == .members && from != me) else {
            return tellRemoved(kind, from: from, into: &effects)
        }
        switch kind {
        case .status:
            if StatusMessage.decode(body, members: founders, into: arrived) {
                // What it holds counts in every epoch. As an acceptor it has no part in this one ◆.
                if arrived.pointee.epoch != epoch { arrived.pointee.flags.insert(.observes) }
                received(UnsafePointer(arrived), from: from)
            }
        case .shortVote: if let vote = ShortVote.decode(body) { received(vote, from: from) }
        case .propose: if let proposal = Propose.decode(body, members: founders) { received(proposal, from: from) }
        case .prepare:
            if let prepare = Prepare.decode(body) { received(prepare, from: from, into: &effects) }
        case .promise: receivedPromise(body, from: from)
        case .close:
            if let close = Close.decode(body) { received(close, from: from, into: &effects) }
        case .reject: if let reject = Reject.decode(body) { saw(reject.promise) }
        case .entryRequest:
            if let request = EntryRequest.decode(body) { received(request, from: from, into: &effects) }
        case .entries: receivedEntries(body)
        case .handOver:
            if let handOver = HandOver.decode(body) { received(handOver, into: &effects) }
        case .recall:
            if let recall = Recall.decode(body) { received(recall, from: from, into: &effects) }
        case .memory: receivedMemory(body, from: from)
        case .readmit: if let question = Readmit.decode(body) { received(question, from: from, into: &effects) }
        case .readmitAnswer: receivedReadmitAnswer(body, from: from)
        case .members: receivedMembers(body)
        case .memberRequest: receivedRequest(body)
        case .measurements:
            if let measured = Measurements.decode(body, members: founders) {
                placement.take(measured, from: from, now: now)
            }
        case .transits: if let report = Transits.decode(body) { fast.leads.take(report, from: from, ownLane: me) }
        case .turnOrder: if let order = TurnOrder.decode(body) { received(order, from: from) }
        case .clock:
            guard let reading = ClockReading.decode(body) else { return }
            clock.take(reading, from: from, roundTripNanoseconds: timeouts.roundTrip(to: from))
            election.calmUntil = 0
            if reading.lacking.contains(me) { tellClock(to: .one(from), isAnswer: true, into: &effects) }
        case .batch, .fragment, .probe, .probeReply, .pathQuestion, .pathAnswer, .repair, .snapshotRequest,
            .snapshotOffer, .snapshotPull, .digests, .introduction, .greeting, .feedPull, .feedPiece, .receipt,
            .slowLinks, .loneBatch, .catchUpPull, .catchUpPace, .founding:
            break
        }
    }

    /// Gives ``clock`` what it needs, and sends its reading when that is due.
    mutating func reviewClock(into effects: inout Effects) {
        var partners = MemberSet()
        // A learner's clock has no say, not even at that learner, or one that is behind could stop the time of a single voter.
        for member in membership.otherAcceptors where peers[member.index].heardAt > 0 && isPresent(member) {
            partners.insert(member)
        }
        let own = MemberSet(bits: membership.isAcceptor ? 1 << me.rawValue : 0)
        let heard = partners.union(own)
        let needsNobody = heard.count == 1 && membership.quorums.isPhase1(heard) && membership.quorums.isClassic(heard)
        clock.review(
            orderTime: executor.cut.timestamp, members: membership.otherAcceptors.union(own),
            partners: partners, mayStampAlone: needsNobody)
        guard recalling.isProven, !membership.isAlone, clock.takeTurnToTell() else { return }
        tellClock(to: .all, into: &effects)
    }
    /// An answer asks for nothing. Two members that both reject the other's reading would otherwise answer each other without end.
    func tellClock(to destination: Destination, isAnswer: Bool = false, into effects: inout Effects) {
        guard recalling.isProven, timing.readingNanoseconds > 0 else { return }
        var reading: ClockReading = clock.reading(start: generation)
        if isAnswer { reading.lacking = MemberSet() }
        effects.add(.immediate(.clock(reading), destination))
    }

    private mutating func advanceDurable(_ index: LogIndex) {
        precondition(index <= appended, "the log claims to hold what was never appended")
        guard index > durable else { return }
        durable = index
        if lanes.advanceDurable(index), !routes.isActive || routes.hasShownWrite {
            progressDue(in: timing.coalesceNanoseconds)
        }
        advanceRun()
        advanceMarks()
    }
}

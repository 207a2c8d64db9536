// The learner: which slots are decided, and fetching what was missed (PROTOCOL §4 decide, §8).

extension ReplicaCore {
    /// Set while nobody has the entries or the batches that this replica lacks any more (PROTOCOL §8).
    public var isStranded: Bool {
        learner.lacksEntries || learner.lackedSlot > executor.slot || snapshot.isLost || snapshot.isRejected
    }

    /// A member's account of itself.
    mutating func received(_ status: UnsafePointer<StatusMessage>, from: ReplicaID) {
        let peer = peers + from.index
        guard peer.pointee.status.number < status.pointee.number,
            peer.pointee.startedAs <= status.pointee.number.generation
        else { return }
        // The votes in this status must not count together with those of an incarnation that its sender has closed (PROTOCOL §9 ◆).
        let echo = status.echo(of: me)
        guard !isSuperseded(by: echo.generation, from) else { return }
        for member in MemberSet.first(status.pointee.width) where member != me {
            let start = member == from ? status.pointee.number : status.echo(of: member)
            peers[member.index].learn(start: start.generation, members: width)
        }
        peer.pointee.noteReadmission(of: status.echo(of: from).generation)
        noteLossOrReturn(peer, status)
        let hasEcho = echo.counter > 0 && UnsafePointer(peer.pointer(to: \.status)!).echo(of: me) < echo
        if hasEcho {
            peer.pointee.hearsAt = now
            if echo.generation == generation { timeouts.noteEcho(counter: echo.counter, from: from, now: now) }
        }
        let isNew = peer.pointee.status.number.generation != status.pointee.number.generation
        noteWord(of: from, isNew: isNew)
        if rest.isEnabled {
            rest.noteStatus(
                of: from, isIdle: status.pointee.isIdle && !status.pointee.isLast, hasEcho: hasEcho, now: now)
            if isNew || status.pointee.flags.contains(.suspects) || status.pointee.commitIndex > learner.commitIndex {
                rest.noteWork()
            }
        }
        if status.pointee.isLast {
            timeouts.noteGone(from)
            election.calmUntil = 0
        }
        noteMovedLane(peer, status)
        peer.pointer(to: \.status)!.update(from: status, count: 1)
        peer.pointee.heardAt = now
        note(status.pointee.votes, of: peer)
        peer.pointee.heardVoting = max(peer.pointee.heardVoting, status.pointee.marks.last)
        saw(status.pointee.promise)
        saw(status.pointee.marks.ballot)
        // Two that suspect different ballots would never agree to replace one: the lower learns of the higher.
        saw(status.pointee.suspected)
        if !status.pointee.sequencing.isNone, status.pointee.sequencing.owner == from {
            saw(status.pointee.sequencing)
            heardSequencer(status.pointee.sequencing)
            if status.pointee.sequencing == election.currentBallot {
                election.proposedFirst = status.pointee.firstProposed
                election.proposedLast = max(election.proposedLast, status.pointee.lastProposed)
                if status.pointee.anyFrom > 0 { opened(from: status.pointee.anyFrom) }
            }
            takePassedVotes(
                status.pointee.passedVotes, in: status.pointee.sequencing, through: status.pointee.commitIndex)
        }
        if from == election.currentBallot.owner, status.pointee.sequencing != election.currentBallot {
            noteCandidate(status)
        }
        noteMarks(UnsafePointer(peer.pointer(to: \.status)!))
        if status.pointee.sentSequence > 0 {
            lanes.want(
                from, status.pointee.number.generation, status.pointee.sentSequence,
                committed: learner.committed[from.index])
        }
        for lane in 0..<width {
            let position = status.received(lane)
            // Of its own lane a replica may have lost what an earlier start sent and others hold.
            guard !position.isEmpty, lane != me.index || position.generation < generation else { continue }
            lanes.want(ReplicaID(lane), position.generation, position.sequence, committed: learner.committed[lane])
        }
        if election.suspectedAt != nil, echo >= election.suspicionNumber {
            peer.pointee.echoedSuspicionAt = now
        }
        routes.noteStatus(of: from, wantsVotes: status.pointee.wantsVotes)
        if status.pointee.flags.contains(.wantsEcho),
            status.pointee.flags.contains(.suspects) || loneSequencer == nil || timeouts.statusSpacing > 0
                || !routes.echoes(onlyTo: from, now: now)
        {
            statusDue(in: 0)
        }
        decide()
    }

    /// A vote once reported stays a fact for as long as its voter's incarnation is the latest.
    @inline(__always)
    func note(_ run: VoteRun, of peer: UnsafeMutablePointer<Peer>) {
        guard !run.isEmpty else { return }
        peer.pointee.heardVoting = max(peer.pointee.heardVoting, run.last)
        peer.pointee.votes.join(run)
    }

    /// Decides slots in order, as far as a `Q2` reports votes under one ballot whose proposal is known (PROTOCOL §4 ◆).
    @inline(__always)
    mutating func decide() { if hasSlotToDecide { decideSlots() } }

    private var hasSlotToDecide: Bool {
        let slot = learner.commitIndex + 1
        return acceptor.proposals[slot].slot == slot || fast.isInUse
    }

    private mutating func decideSlots() {
        while hasSlotToDecide, canCommit, !isEpochOver {
            if decideInRun() { continue }
            guard fast.isInUse, let (entry, half) = decidedFast(learner.commitIndex + 1) else { return }
            noteDecisionTime(learner.commitIndex + 1)
            if half == .fast { fast.counts.decided += 1 } else { fast.counts.decidedInHalf1 += 1 }
            commit(learner.commitIndex + 1, entry)
        }
    }

    /// Decides the next slot if it was voted for in a classic round.
    @inline(__always)
    private mutating func decideInRun() -> Bool {
        let slot = learner.commitIndex + 1
        let ballot = acceptor.proposals[slot].ballot
        // Only a ballot of this epoch is counted with its quorums ◆.
        guard acceptor.proposals[slot].slot == slot, !ballot.isNone, ballot.epoch == epoch else { return false }
        var voters = MemberSet()
        for member in membership.others {
            let run = peers[member.index].votes
            if run.ballot == ballot, run.contains(slot) { voters.insert(member) }
        }
        // This replica's own vote counts when it is durable, as anybody's (◆).
        if acceptor.votingBallot == ballot, acceptor.runFirst <= slot, slot <= acceptor.runDurable {
            voters.insert(me)
        }
        guard membership.quorums.isClassic(voters, in: ballot) else { return false }
        commit(slot, acceptor.proposals.place(slot).pointee.entry)
        return true
    }

    /// Neither execution nor the notes in the log may fall so far behind that entries they need are forgotten; nor may the
    /// snapshot, however long it takes to write: a start has to execute every slot above it again (PROTOCOL §9).
    var canCommit: Bool {
        learner.commitIndex - executor.slot < learner.history.capacity / 2
            && learner.commitIndex - learner.noted < UInt64(Limits.votingWindowSlots) / 2
            && learner.commitIndex - snapshot.slot + UInt64(Limits.votesAheadSlots) < learner.history.limit
    }

    mutating func commit(_ slot: UInt64, _ entry: @_addressable Entry) {
        precondition(slot == learner.commitIndex + 1)
        widen(to: entry.width(atLeast: width))
        learner.history.makeRoom(for: slot - min(slot, snapshot.slot))
        if learner.keptAbove < slot {
            learner.history.makeRoom(for: min(slot - learner.keptAbove, learner.history.limit))
        }
        learner.history.store(slot, entry)
        learner.commitIndex = slot
        if slot - learner.oldestEntry >= learner.history.capacity {
            learner.oldestEntry = slot - learner.history.capacity + 1
        }
        joinDecided(entry, at: slot)
        if isEpochOver { leaveOffice() }
        if entry.kind == .cut {
            want(entry.storage)
            compare(slot)
            compareOwnLane()
        }
        endSample()
        learner.lastCommitAt = now
        election.pendingSince = nil
        learner.fetch.progressed(now: now)
        election.watch.note(isWaiting: false, now: now)
        timeouts.noteProgress()
        election.failures = 0
        if entry.kind != .cut { routes.end() }
        guard !routes.isActive else {
            if election.role == .sequencer, passesVotes { routes.noteVotesToPass(now: now) }
            return
        }
        // The others wait for the votes where the sequencer gathers them.
        let isAwaited = configuration.gathersVotes && election.role == .sequencer
        progressDue(in: isAwaited ? 0 : timing.calmCoalesceNanoseconds)
    }

    /// One position, two digests: this log holds another content under a name that was decided (PROTOCOL §2 ◆). Asked when
    /// a slot is decided, and again when it was executed, for batches that came between.
    mutating func compare(_ slot: UInt64) {
        guard !membership.isAlone, let positions = learner.history.positions(slot) else { return }
        for lane in 0..<width where snapshot.cut[lane] < positions[lane] {
            let position = positions[lane]
            guard let held = lanes.position(ReplicaID(lane), position.generation, position.sequence),
                held.digest != position.digest
            else { continue }
            fatal = conflict(slot, lane: lane)
        }
    }

    func conflict(_ slot: UInt64, lane: Int) -> Sentence {
        "slot \(slot) covers a batch of replica \(lane) whose content differs from the copy in this replica's log: either "
            + "two processes ran as replica \(lane) (stop both, and go on without that member), or members were formatted with the "
            + "clusterID of an earlier cluster (give the new cluster an ID of its own)"
    }

    /// Notes in the log, lazily, that slots are decided, with the entries where this replica's votes differ
    /// (PROTOCOL §8). A restart trusts it.
    @inline(__always)
    mutating func noteDecided(into effects: inout Effects) {
        guard learner.commitIndex > learner.noted else {
            learner.notedAt = now
            return
        }
        guard logHasRoom,
            learner.commitIndex - learner.noted >= 64 || isEpochOver
                || now - learner.notedAt >= timing.decidedNoteNanoseconds
        else { return }
        let first = learner.noted + 1
        let last = min(learner.commitIndex, learner.noted + 64)
        for slot in first...last {
            let vote = acceptor.votes.place(slot)
            if vote.pointee.slot == slot, learner.history.holds(slot, vote.pointee.entry) { continue }
            guard let entry = learner.history.entry(slot) else {
                preconditionFailure("a decided entry is forgotten unnoted")
            }
            _ = append(.decidedEntry(slot: slot, entry: entry), into: &effects)
        }
        learner.notedIndex = append(.decided(first: first, last: last), into: &effects)
        learner.noted = last
        learner.notedAt = now
    }

    /// The decided entry of a slot, if it is still known.
    public func decidedEntry(_ slot: UInt64) -> Entry? {
        slot <= learner.commitIndex && slot >= learner.oldestEntry ? learner.history.entry(slot) : nil
    }

    // MARK: Asking for entries

    /// The slots that others know and this replica does not, if any.
    @inline(__always)
    private func missing() -> (first: UInt64, last: UInt64)? {
        var decided: UInt64 = 0
        for member in membership.others {
            decided = max(decided, peers[member.index].status.commitIndex)
        }
        if election.isRotating, decided <= learner.commitIndex { return canCommit ? missingTurns() : nil }
        let target = max(decided, election.role == .sequencer ? 0 : election.proposedLast)
        var slot = learner.commitIndex + 1
        guard slot <= target || election.currentBallot.kind == .fast, canCommit else { return nil }
        guard slot <= target else { return firstUnknownVote().map { ($0, $0 + 15) } }
        // Decided by others, and this replica holds the proposal: votes may just be late. It asks from there on all the same,
        // since the wait before asking is longer than that.
        if decided < slot {
            while slot <= target, slot < learner.commitIndex + 256, holdsProposal(slot) { slot += 1 }
            guard slot <= target else { return firstUnknownVote().map { ($0, $0 + 15) } }
        }
        return (slot, slot + min(target - slot, 127))
    }

    /// Whether it holds the present sequencer's proposal; that of an earlier ballot decides nothing any more.
    private func holdsProposal(_ slot: UInt64) -> Bool {
        isProposed(slot, in: election.currentBallot)
    }

    /// Asks for what is missing: a holder of decided entries, or the sequencer (PROTOCOL §3.4).
    mutating func ask(into effects: inout Effects) {
        guard let gap = missing(), !learner.followsStream else {
            learner.lacksEntries = false
            learner.fetch.stop()
            return
        }
        // The first wait covers reordering, and not distance: news of the gap has travelled as far as what is missing.
        learner.fetch.start(now: now, after: timing.retryNanoseconds / 4 + random.below(timing.retryNanoseconds / 4))
        guard learner.fetch.isDue(now) else { return }
        guard let target = holder(of: gap.first) else { return }
        effects.add(.immediate(.entryRequest(EntryRequest(first: gap.first, last: gap.last)), .one(target)))
        learner.fetch.asked(now: now, wait: timeouts.retry(target))
    }

    /// Silent for so long that nothing is hoped of it: what it said that it gives may be gone with it.
    private func isGone(_ member: ReplicaID) -> Bool {
        now - peers[member.index].heardAt > max(timing.stuckNanoseconds, timeouts.absence)
    }

    /// Somebody who can give the slot: in turn, those that have it decided; else the sequencer, or any voter for it.
    private mutating func holder(of slot: UInt64) -> ReplicaID? {
        var candidates = MemberSet()
        var ahead = false
        for member in membership.others {
            let status = status(of: member)
            guard status.pointee.commitIndex >= slot, !isGone(member) else { continue }
            ahead = true
            if status.pointee.oldestEntry <= slot { candidates.insert(member) }
        }
        // Whoever is heard and does not hear gives nothing either.
        let isInVain = ahead && learner.entryWait.isOver(slot, now: now, patience: timeouts.stuck)
        learner.lacksEntries = ahead && (candidates.bits == 0 || isInVain)
        if !ahead {
            learner.entryWait.stop()
            let proposer =
                (election.isRotating ? rotation.order.proposer(of: slot) : nil) ?? election.currentBallot.owner
            if proposer != me, learner.fetch.attempts % 2 == 0 { return proposer }
            for member in membership.others where hasVoted(member, slot) {
                candidates.insert(member)
            }
            if candidates.bits == 0, proposer != me { return proposer }
        }
        guard candidates.count > 0 else { return nil }
        var skip = Int(random.below(UInt64(candidates.count)))
        for member in candidates {
            if skip == 0 { return member }
            skip -= 1
        }
        return nil
    }

    /// Whether a member has told of a vote for a slot that may still be decided: whoever voted has the proposal.
    private func hasVoted(_ member: ReplicaID, _ slot: UInt64) -> Bool {
        peers[member.index].votes.contains(slot)
            || (election.currentBallot.kind == .fast && mark(of: member, slot, in: election.currentBallot).half != nil)
    }

    /// The engine lacks a batch of this decided slot: if nobody keeps batches that old, this replica cannot catch up from logs.
    mutating func considerStranded(slot: UInt64) {
        var ahead = false
        var isGiven = false
        for member in membership.others {
            let status = status(of: member)
            guard status.pointee.executedSlot >= slot, !isGone(member) else { continue }
            ahead = true
            if status.pointee.oldestEntry <= slot { isGiven = true }
        }
        if !ahead { learner.batchWait.stop() }
        let isInVain = ahead && learner.batchWait.isOver(slot, now: now, patience: timeouts.stuck)
        learner.lackedSlot = ahead && (!isGiven || isInVain) ? slot : 0
    }

    /// Most datagrams of entries that one request brings.
    private static var burst: Int { 8 }

    mutating func received(_ request: EntryRequest, from: ReplicaID, into effects: inout Effects) {
        var slot = max(request.first, learner.oldestEntry)
        let last = request.first + min(request.last - request.first, 127)
        guard slot == request.first, slot < learner.commitIndex + UInt64(Limits.votingWindowSlots) else { return }

        for _ in 0..<Self.burst where slot <= min(last, learner.commitIndex) {
            let count = entriesThatFit(slot...min(last, learner.commitIndex))
            effects.add(.immediate(.entries(first: slot, count: count), .one(from)))
            slot += UInt64(count)
        }
        // Proposals that are not decided here: whoever has one may pass it on, it is the same proposal.
        guard slot > learner.commitIndex else { return }
        if election.isRotating { rotation.noteRequest(for: request.first) }
        let most = effects.count + 64
        for _ in 0..<32 where slot <= last && effects.count < most {
            // Only the origin of a lone batch notices that its cut was lost, and it needs the others' votes too.
            repeatProposal(of: slot, to: routes.isActive ? .all : .one(from), into: &effects)
            giveFast(slot, to: from, into: &effects)
            slot += 1
        }
    }

    private func repeatProposal(of slot: UInt64, to destination: Destination, into effects: inout Effects) {
        let proposal = acceptor.proposals[slot]
        if proposal.slot == slot, proposal.ballot == election.currentBallot, election.proposedFirst <= slot {
            let again = Propose(
                ballot: proposal.ballot, slot: slot, first: election.proposedFirst, entry: proposal.entry)
            effects.add(.immediate(.propose(again), destination))
        }
    }

    /// Nothing follows a lone command's cut or vote that would show its loss. The sequencer repeats the cut, a follower requests it, and both ask
    /// for the statuses that repeat the votes (PROTOCOL §3.4).
    mutating func probeTail(into effects: inout Effects) {
        guard let sequencer else { return }
        let slot = learner.commitIndex + 1
        if sequencer == me {
            repeatProposal(of: slot, to: .all, into: &effects)
        } else if !holdsProposal(slot) {
            effects.add(.immediate(.entryRequest(EntryRequest(first: slot, last: slot)), .one(sequencer)))
        }
        note(.wantsEchoes)
    }
    /// Whether this replica has proposed a slot that is not decided yet. Only its origin waits for a lone batch.
    public var awaitsVotes: Bool {
        election.role == .sequencer && election.proposedLast > learner.commitIndex && !routes.isActive
    }

    /// How many of these decided entries go into one datagram.
    private func entriesThatFit(_ slots: ClosedRange<UInt64>) -> Int {
        let cutBytes = WireWriter.entryBytes(members: width)
        var room = EntriesHeader.room
        return slots.prefix { slot in
            let other = learner.history.positions(slot) == nil ? learner.history.entry(slot) : nil
            room -= max(cutBytes, other.map { WireWriter.bytes(of: $0, members: founders) } ?? 0)
            return room >= 0
        }.count
    }

    func encodeEntries(first: UInt64, count: Int, into w: inout WireWriter) {
        EntriesHeader(first: first, count: UInt8(count)).encode(into: &w)
        for slot in first..<first + UInt64(count) {
            guard let entry = decidedEntry(slot) else { preconditionFailure("an entry was promised and is forgotten") }
            w.put(entry, members: founders)
        }
    }

    mutating func receivedEntries(_ body: UnsafeRawBufferPointer) {
        var r = WireReader(body)
        guard let header = EntriesHeader.decode(&r) else { return }
        for slot in header.first..<header.first + UInt64(header.count) {
            let entry = r.takeEntry(members: founders)
            guard !r.failed, fatal == nil else { return }
            if slot == learner.commitIndex + 1, canCommit {
                commit(slot, entry)
            } else if slot <= learner.commitIndex, let known = decidedEntry(slot), known != entry {
                fatal =
                    "slot \(slot) was decided twice with different entries: agreement is broken; stop and report this"
                return
            }
        }
    }
}

// The acceptor: promises and votes (PROTOCOL §4). What it says binds from the moment it is appended to the log.

/// A vote of this replica.
struct VoteRecord {
    var slot: UInt64 = 0
    var ballot = Ballot.none
    var half = Half.classic
    var entry = Entry.nothing
    var index: LogIndex = 0
}

/// The proposal of the highest ballot that was seen for a slot. During recovery, a decided entry (ballot none).
struct ProposalRecord {
    var slot: UInt64 = 0
    var ballot = Ballot.none
    var entry = Entry.nothing
}

public struct Acceptor: ~Copyable {
    public internal(set) var promise = Ballot.none
    var promiseIndex: LogIndex = 0
    /// Of ballots below the promise (Ordering/Announced).
    public internal(set) var outstanding = Outstanding()
    let votes: SlotRing<VoteRecord>
    let proposals: SlotRing<ProposalRecord>
    let vows: SlotRing<Vow>
    /// The ballot voted in, the next slot to vote for in it, and the unbroken run of votes so far.
    var votingBallot = Ballot.none
    var nextVote: UInt64 = 1
    var runFirst: UInt64 = 1
    var runDurable: UInt64 = 0
    /// The last slot of a run that a status of this start told.
    var runTold: UInt64 = 0
    public internal(set) var highestVoted: UInt64 = 0
    public internal(set) var waitedForData: UInt32 = 0
    var waitingSlot: UInt64 = 0

    init(windowSlots: Int) {
        votes = SlotRing(capacity: windowSlots, repeating: VoteRecord())
        proposals = SlotRing(capacity: windowSlots, repeating: ProposalRecord())
        vows = SlotRing(capacity: windowSlots, repeating: Vow())
    }

    /// The record that ``Effect/countVote(slot:)`` stands for.
    package func vote(for slot: UInt64) -> LogItem {
        .vote(slot: slot, ballot: votes[slot].ballot, half: votes[slot].half, entry: votes[slot].entry)
    }
}

extension ReplicaCore {
    /// A candidate asks for a promise.
    mutating func received(_ prepare: Prepare, from: ReplicaID, into effects: inout Effects) {
        guard prepare.ballot.owner == from, prepare.ballot.epoch == epoch, mayPromise else { return }
        guard isLatest(prepare.start, of: from) else { return }
        guard prepare.ballot >= acceptor.promise else {
            effects.add(.immediate(.reject(Reject(ballot: prepare.ballot, promise: acceptor.promise)), .one(from)))
            return
        }
        if prepare.ballot > acceptor.promise {
            guard logHasRoom else { return }
            saw(prepare.ballot)
            makePromise(prepare.ballot, into: &effects)
            // It has just shown that it lives: it gets the time that a sequencer gets.
            election.noteSequencer(now: now)
        }
        effects.add(
            .afterDurable(acceptor.promiseIndex, .promise(ballot: prepare.ballot, from: prepare.from), .one(from)))
    }

    mutating func makePromise(_ ballot: Ballot, into effects: inout Effects) {
        precondition(ballot > acceptor.promise && (!isForgetful || isResolving))
        acceptor.promiseIndex = append(.promise(ballot), into: &effects)
        setbacks.prepared = ballot
        raisePromise(to: ballot)
    }
    /// Every rise goes this way, also when the log is read again: what was promised before is remembered (PROTOCOL §14 ◆).
    mutating func raisePromise(to ballot: Ballot) {
        if ballot.epoch > acceptor.promise.epoch {
            // Ballots of former epochs decide nothing any more.
            acceptor.outstanding = Outstanding()
        } else {
            acceptor.outstanding.passed(acceptor.promise)
        }
        acceptor.promise = ballot
    }

    /// Votes that a promise of `ballot` reports: every vote above the commit index. Slots up to the commit index are
    /// answered by that index, and the candidate learns them before it proposes.
    func promisedVotes(from: UInt64) -> ClosedRange<UInt64>? {
        let first = max(from, learner.commitIndex + 1)
        return first <= acceptor.highestVoted ? first...acceptor.highestVoted : nil
    }

    private func isReported(_ slot: UInt64) -> Bool { acceptor.votes[slot].slot == slot }

    /// It follows from the votes alone, so that an answer which is repeated has the same parts ◆.
    private func votesPerPart(from: UInt64) -> Int {
        var bytes = WireWriter.entryBytes(members: founders)
        if let range = promisedVotes(from: from) {
            for slot in range where isReported(slot) {
                bytes = max(bytes, WireWriter.bytes(of: acceptor.votes.place(slot).pointee.entry, members: founders))
            }
        }
        return PromiseHeader.votesPerPart(entryBytes: bytes)
    }

    /// How many datagrams the answer to a prepare takes; 0 when the promise was overtaken by a higher one meanwhile.
    public func promiseParts(ballot: Ballot, from: UInt64) -> Int {
        guard acceptor.promise == ballot, !isForgetful else { return 0 }
        var count = 0
        if let range = promisedVotes(from: from) { for slot in range where isReported(slot) { count += 1 } }
        let perPart = votesPerPart(from: from)
        let parts = max(1, (count + perPart - 1) / perPart)
        return parts <= PromiseHeader.maximumParts ? parts : 0
    }

    /// Writes one datagram of the answer. Called once the promise is durable (PROTOCOL §4 ◆).
    public func encodePromise(ballot: Ballot, from: UInt64, part: Int, parts: Int, into w: inout WireWriter) {
        precondition(
            acceptor.promise == ballot && acceptor.promiseIndex <= durable, "a promise is reported before it is durable"
        )
        let perPart = votesPerPart(from: from)
        let skipped = part * perPart
        var total = 0
        if let range = promisedVotes(from: from) { for slot in range where isReported(slot) { total += 1 } }
        let count = max(0, min(perPart, total - skipped))
        PromiseHeader(
            ballot: ballot, from: from, commitIndex: learner.commitIndex, part: UInt8(part), parts: UInt8(parts),
            votes: UInt8(count), outstanding: acceptor.outstanding
        ).encode(into: &w)
        defer { PromiseStarts(acceptor: generation, candidate: latestStart(of: ballot.owner)).encode(into: &w) }
        guard count > 0, let range = promisedVotes(from: from) else { return }
        var seen = 0
        for slot in range where isReported(slot) {
            defer { seen += 1 }
            guard seen >= skipped, seen < skipped + count else { continue }
            let vote = acceptor.votes[slot]
            ReportedVote(slot: slot, ballot: vote.ballot, half: vote.half, entry: vote.entry)
                .encode(into: &w, members: founders)
        }
    }

    /// A proposal arrived, from its sequencer or from somebody who kept it.
    mutating func received(_ proposal: @_addressable Propose, from: ReplicaID) {
        guard proposal.ballot.epoch == epoch else { return }
        // What its owner proposes in half 0 it proposes as anybody, also when it reigns no more.
        guard proposal.half == .classic else { return receivedFast(proposal) }
        if proposal.ballot.owner == from {
            if !status(of: from).pointee.isLast { noteWord(of: from) }
            // It passes the others' turns on even when it has left office.
            let isOwn = !election.isRotating || rotation.order.proposer(of: proposal.slot) ?? from == from
            if isOwn { heardSequencer(proposal.ballot) }
        }
        keep(proposal)
    }

    /// Keeps a proposal for voting and for deciding, if it is the highest for its slot and within the window.
    mutating func keep(_ proposal: @_addressable Propose) {
        saw(proposal.ballot)
        if proposal.ballot == election.currentBallot {
            election.proposedFirst = proposal.first
            if proposal.ballot.kind == .classic {
                election.proposedLast = max(election.proposedLast, proposal.slot)
            } else {
                sawSlot(proposal.slot)
            }
        }
        let slot = proposal.slot
        guard slot > snapshot.slot, slot < learner.commitIndex + UInt64(Limits.votingWindowSlots) else { return }
        let keptSlot = acceptor.proposals[slot].slot
        guard keptSlot < slot || (keptSlot == slot && acceptor.proposals[slot].ballot < proposal.ballot) else { return }
        let kept = acceptor.proposals.place(slot)
        kept.pointee.slot = slot
        kept.pointee.ballot = proposal.ballot
        kept.pointee.entry = proposal.entry
        if proposal.ballot.kind == .classic, proposal.ballot >= acceptor.promise,
            proposal.ballot > acceptor.votingBallot
        {
            openRun(proposal)
        }
        if proposal.entry.kind == .cut { want(proposal.entry.storage) }
    }

    /// Starts to vote in a higher ballot: from the first slot that it proposed, but for no slot known to be decided.
    private mutating func openRun(_ proposal: @_addressable Propose) {
        acceptor.votingBallot = proposal.ballot
        startRun(at: max(proposal.first, learner.commitIndex + 1, snapshot.slot + 1))
    }
    mutating func startRun(at slot: UInt64) {
        acceptor.nextVote = slot
        acceptor.runFirst = slot
        acceptor.runDurable = slot - 1
        acceptor.runTold = slot - 1
    }

    /// The batches under a cut exist: whoever lacks them asks for them.
    mutating func want(_ cut: @_addressable Cut) {
        widen(to: cut.width(atLeast: width))
        for lane in 0..<width where !cut[lane].isEmpty {
            lanes.want(ReplicaID(lane), cut[lane].generation, cut[lane].sequence, committed: learner.committed[lane])
        }
    }

    /// Whether the next vote waits for this batch.
    public func awaitsForVote(_ lane: ReplicaID, _ generation: Generation, _ sequence: UInt64) -> Bool {
        if election.currentBallot.kind == .fast { return awaitsForFastVote(lane, generation, sequence) }
        let slot = acceptor.nextVote
        guard isProposed(slot, in: acceptor.votingBallot), acceptor.proposals[slot].entry.kind == .cut else {
            return false
        }
        let position = acceptor.proposals[slot].entry.storage[lane.index]
        return position.generation == generation && sequence <= position.sequence
    }

    /// Whether the owner's proposal for a slot is here; in a fast round, that of half 1. A record is large, so it is not copied for a look.
    func isProposed(_ slot: UInt64, in ballot: Ballot) -> Bool {
        acceptor.proposals[slot].slot == slot && acceptor.proposals[slot].ballot == ballot
    }

    /// Whether the next slot to vote for is proposed or decided. In most turns it is neither, and that is quicker to tell than ``mayVote``.
    private var hasSlotToPass: Bool {
        let slot = acceptor.nextVote
        return acceptor.proposals[slot].slot == slot || slot <= max(learner.commitIndex, snapshot.slot)
    }

    /// Votes for the proposals of the voting ballot, in slot order, as far as this log holds what they cover.
    mutating func vote(into effects: inout Effects) {
        guard hasSlotToPass, mayVote || isResolving && acceptor.votingBallot == candidacy.ballot, logHasRoom else {
            return
        }
        for _ in 0..<64 {
            let slot = acceptor.nextVote
            guard acceptor.votingBallot >= acceptor.promise,
                slot <= learner.commitIndex + UInt64(Limits.votesAheadSlots)
            else { return }
            guard isProposed(slot, in: acceptor.votingBallot) else {
                // Decided in another way: no vote, and the run ends there (PROTOCOL §4 ◆).
                guard slot <= learner.commitIndex || slot <= snapshot.slot else { return }
                startRun(at: max(slot, snapshot.slot) + 1)
                continue
            }
            if slot <= snapshot.slot {
                startRun(at: snapshot.slot + 1)
                continue
            }
            let proposal = acceptor.proposals.place(slot)
            switch possession(of: proposal.pointee.entry, slot) {
            case .held: break
            case .lacking where slot <= learner.commitIndex:
                // Decided without this vote: nobody waits for it, but others wait for the next ones.
                startRun(at: slot + 1)
                continue
            case .lacking:
                if acceptor.waitingSlot != slot {
                    acceptor.waitingSlot = slot
                    acceptor.waitedForData &+= 1
                }
                return
            case .conflicting(let lane):
                fatal = conflict(slot, lane: lane)
                return
            }
            castVote(slot, acceptor.votingBallot, .classic, proposal.pointee.entry, into: &effects)
            acceptor.nextVote = slot + 1
        }
    }

    /// Whether the log holds what an entry covers at a slot (PROTOCOL §4 ◆). What `C(slot - 1)` has passed has no effect there. The
    /// committed cut tells only for slots above it: of a decided slot it would excuse what that slot itself still has to execute ◆.
    @inline(__always)
    func possession(of entry: @_addressable Entry, _ slot: UInt64) -> Lanes.Possession {
        // Nobody else relies on what one member alone holds.
        guard entry.kind == .cut, !membership.isAlone else { return .held }
        guard slot > learner.commitIndex else {
            return lanes.possesses(entry.storage, snapshot: snapshot.cut, passed: snapshot.cut)
        }
        return lanes.possesses(entry.storage, snapshot: snapshot.cut, passed: learner.committed)
    }

    /// Appends a vote. It raises the promise (PROTOCOL §4); the vote's record says so, no further one is needed.
    @inline(__always)
    mutating func castVote(
        _ slot: UInt64, _ ballot: Ballot, _ half: Half, _ entry: @_addressable Entry, into effects: inout Effects
    ) {
        if routes.isActive, routes.isInMemory {
            effects.addVote(slot: slot)
            appended += 1
        } else {
            _ = append(.vote(slot: slot, ballot: ballot, half: half, entry: entry), into: &effects)
        }
        let index = appended
        let vote = acceptor.votes.place(slot)
        vote.pointee.slot = slot
        vote.pointee.ballot = ballot
        vote.pointee.half = half
        vote.pointee.entry = entry
        vote.pointee.index = index
        if ballot > acceptor.promise {
            raisePromise(to: ballot)
            acceptor.promiseIndex = index
        }
        acceptor.highestVoted = max(acceptor.highestVoted, slot)
    }

    // MARK: What a status reports

    /// The run of votes that is reported grows over those that are durable.
    mutating func advanceRun() {
        while acceptor.runDurable + 1 < acceptor.nextVote {
            let vote = acceptor.votes.place(acceptor.runDurable + 1)
            let slot = vote.pointee.slot
            if slot == acceptor.runDurable + 1 {
                guard vote.pointee.index <= durable else { break }
                if lanes.hasLost, vote.pointee.ballot != acceptor.votingBallot || !possesses(vote.pointee) {
                    // It says that its batches are here, which the disk has lost meanwhile: it waits until they are here again,
                    // unless it is known how the slot was decided (PROTOCOL §4 ◆). A vote in a fast ballot may have taken its cell: then
                    // nobody knows what it covers.
                    guard slot <= learner.commitIndex else { break }
                    acceptor.runFirst = acceptor.runDurable + 2
                }
                let mayWait = election.isRotating && rotation.isWithinTurn(slot)
                if !routeVote(vote) { progressDue(in: mayWait ? timing.coalesceNanoseconds : 0) }
            } else {
                // The disk stood still for a whole window: a later slot has this cell, the run starts anew above it.
                acceptor.runFirst = acceptor.runDurable + 2
            }
            acceptor.runDurable += 1
        }
    }

    /// Whether the log holds what this replica has voted for.
    func possesses(_ vote: @_addressable VoteRecord) -> Bool { possession(of: vote.entry, vote.slot) == .held }
}

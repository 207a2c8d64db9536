// Who proposes what in half 0 (PROTOCOL §7).

extension ReplicaCore {

    /// A cut with an earlier time has waited for longer than distance and disks explain. Its commands' deadlines would be judged by that time.
    var staleBefore: UInt64 {
        guard let time = clock.time else { return 0 }
        return time
            - min(time, (timing.suspicionNanoseconds + 3 * timeouts.quorumRoundTrip + 2 * timeouts.disk) / 1_000)
    }
    /// Only for a free slot, which allows any cut.
    func renewTime(of entry: inout Entry) {
        guard entry.kind == .cut, entry.storage.timestamp < staleBefore, let time = clock.time else { return }
        var cut = entry.storage
        cut.timestamp = time
        entry = Entry(cut)
    }

    /// The due time of a batch that is sealed now. Adaptive replicas set it in classic rounds too, so that a trial begins with good leads.
    @inline(__always)
    public var nextBatchDue: BatchDue {
        election.currentBallot.kind == .fast || configuration.ordering == .adaptive ? dueByLead : BatchDue()
    }
    private var dueByLead: BatchDue {
        guard election.currentBallot.kind == .fast || fastMayPay, let time = clock.time else {
            return BatchDue()
        }
        return fast.leads.due(now: time)
    }

    @inline(never)
    mutating func noteDue(_ batch: BatchDescriptor) {
        guard let time = clock.time else { return fast.dueTimes.noteGap() }
        fast.dueTimes.note(batch, now: time)
        if batch.lane != me {
            fast.leads.noteArrival(batch, now: time)
        } else if batch.generation == generation {
            fast.leads.noteSealed(batch.due, now: time)
        }
    }

    /// - Parameter isReportDue: whether this replica tells its measurements now.
    mutating func reviewLeads(isReportDue: Bool, into effects: inout Effects) {
        guard election.currentBallot.kind == .fast || configuration.ordering == .adaptive || isReportDue else { return }
        let awaited = membership.otherAcceptors.intersection(heard).subtracting(timeouts.slowMembers)
        fast.leads.review(acceptors: awaited, hasSpareVote: membership.quorums.isFast(awaited), timeouts)
        if isReportDue, let report = fast.leads.takeReport() { effects.add(.immediate(.transits(report), .all)) }
    }

    @inline(__always)
    mutating func proposeFast(into effects: inout Effects) {
        guard election.currentBallot.kind == .fast, fast.from > 0, recalling.isProven else { return }
        proposeDue(into: &effects)
    }

    /// The first slot that this replica has not seen proposed or voted for, from `from` on ◆. `nil` while the pipeline is full.
    private var freeSlot: UInt64? {
        let slot = max(fast.from, learner.commitIndex + 1, fast.highest + 1)
        return slot <= min(learner.commitIndex + fastPipeline, lastSlot) ? slot : nil
    }

    private mutating func propose(_ cut: @_addressable Cut, inHalf0Of slot: UInt64, into effects: inout Effects) {
        let entry = Entry(cut)
        let proposal = Propose(ballot: election.currentBallot, half: .fast, slot: slot, first: fast.from, entry: entry)
        effects.add(.immediate(.propose(proposal), .all))
        keepFast(slot, entry)
    }

    private mutating func proposeDue(into effects: inout Effects) {
        guard mayPromise, let time = clock.time else { return }
        while let slot = freeSlot {
            var cut = learner.committed
            cut.epoch = epoch
            let depth = slot - learner.commitIndex
            switch fast.dueTimes.plan(depth: depth, extending: &cut, lanes, width: width, now: time) {
            case .idle: return
            case .wait(let due):
                sequencing.nextCutAt = now + (due - time) * 1_000
                return
            case .propose where cut.timestamp >= staleBefore: fast.counts.dueCuts += 1
            case .untimed, .propose:
                guard election.role == .sequencer, depth == 1 else { return }
                for lane in 0..<width { cut[lane] = lanes.held(ReplicaID(lane), above: learner.committed[lane]) }
                cut.timestamp = time
            }
            propose(cut, inHalf0Of: slot, into: &effects)
        }
    }

    /// Slots that may be undecided in half 0: three quarters of those that a status can tell of. With fifteen lanes that is none,
    /// so every round is classic.
    var fastPipeline: UInt64 {
        let capacity = UInt64(VoteMarks.capacity(members: width))
        return capacity - capacity / 4
    }

    /// A proposal of half 0 arrived.
    mutating func receivedFast(_ proposal: @_addressable Propose) {
        saw(proposal.ballot)
        guard proposal.ballot == election.currentBallot else { return }
        if fast.from == 0 { fast.from = proposal.first }
        keepFast(proposal.slot, proposal.entry)
    }

    private mutating func keepFast(_ slot: UInt64, _ entry: @_addressable Entry) {
        fast.isInUse = true
        sawSlot(slot)
        guard slot > learner.commitIndex, slot <= learner.commitIndex + UInt64(Limits.fastWindowSlots) else { return }
        if fast.proposals.keep(slot, election.currentBallot, entry), entry.kind == .cut { want(entry.storage) }
    }

    /// A slot of the present fast round is in use.
    mutating func sawSlot(_ slot: UInt64) {
        guard slot <= Limits.slotMaximum else { return }
        fast.highest = max(fast.highest, slot)
        if election.role == .sequencer, slot > learner.commitIndex,
            slot <= learner.commitIndex + UInt64(Limits.fastWindowSlots),
            fast.waitingSlots[slot].slot != slot || fast.waitingSlots[slot].ballot != election.currentBallot
        {
            fast.waitingSlots[slot] = WaitingSlot(slot: slot, since: now, ballot: election.currentBallot)
        }
    }
}

extension Cut {
    /// Whether it names no batch.
    public var isEmpty: Bool {
        for lane in 0..<Limits.members where !positions[lane].isEmpty { return false }
        return true
    }
}

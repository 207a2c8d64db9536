// What leaves a replica: the bodies are those of the wire.
import TriremeCore
import TriremeSimulator

extension Node {
    private var others: MemberSet { others(than: id) }
    private func others(than member: ReplicaID) -> MemberSet {
        var others = MemberSet.first(bounds.members)
        others.remove(member)
        return others
    }
    /// It does not matter who passes a proposal or a decision on, unless some numbers may be vacant.
    private func giver(to member: ReplicaID) -> ReplicaID {
        bounds.hasChanges ? id : ReplicaID(others(than: member).members[0])
    }
    private func targets(_ destination: Destination) -> MemberSet {
        if case .one(let member) = destination { return MemberSet([member.index]) }
        return others
    }
    private func send(_ message: Message) {
        if let steps { message.body.withUnsafeBytes { steps.sent(message.kind, $0) } }
        let number = vocabulary.number(message)
        if !sent.contains(number) { sent.append(number) }
    }
    private func send(_ kind: DatagramKind, to: MemberSet, _ fill: (inout WireWriter) -> Void) {
        send(vocabulary.message(kind, from: id, to: to, fill))
    }

    func send(_ batch: BatchDescriptor) {
        // A replica that has lost its own gets them from others.
        let mayLose = bounds.emptyDisks > 0 || bounds.hasChanges
        var message = vocabulary.message(.batch, from: id, to: mayLose ? .first(bounds.members) : others) {
            $0.put(batch.lane.rawValue)
            $0.put(batch.generation.rawValue)
            $0.put(batch.sequence)
            $0.put(batch.digest)
            if batch.due.isSet { $0.put(batch.due.timeField) }
        }
        message.batch = batch
        send(message)
    }

    func send(_ offer: SnapshotOffer) {
        // A replica that has lost its own may get it back from one that installed it.
        send(.snapshotOffer, to: .first(bounds.members)) { offer.encode(into: &$0, members: bounds.founders) }
    }

    func send(_ free: FreeMessage, to destination: Destination) {
        let to = targets(destination)
        func fill(_ writer: inout WireWriter) { free.encode(from: core, to: destination, into: &writer) }
        switch free {
        case .propose(let proposal):
            checkProposal(proposal)
            // Whoever passes one on sends the same bytes, and nobody minds whose they are: it is the owner's message still.
            let owner = proposal.half == .fast ? id : proposal.ballot.owner
            let isBack = to.contains(owner)
            let from = !isBack ? owner : to.count > 1 ? id : giver(to: owner)
            var message = vocabulary.message(.propose, from: from, to: isBack ? to : others(than: owner), fill)
            message.proposal = Proposed(
                ballot: proposal.ballot, half: proposal.half, slot: proposal.slot,
                entry: vocabulary.number(proposal.entry))
            send(message)
        // It asks one after another, by chance: each may be the one.
        case .entryRequest: send(.entryRequest, to: others, fill)
        case .entries:
            send(vocabulary.message(.entries, from: giver(to: ReplicaID(to.members[0])), to: to, fill))
        default: send(free.kind, to: to, fill)
        }
    }

    func send(_ binding: BindingMessage, to destination: Destination) {
        let parts = binding.parts(from: core)
        guard parts > 0 else { return }
        switch binding {
        case .prepare(let prepare): checkReported(prepare.ballot, in: "prepare")
        case .promise(let ballot, _): checkReported(ballot, in: "promise")
        case .readmitAnswer: break
        }
        for part in 0..<parts {
            send(binding.kind, to: targets(destination)) {
                binding.encode(part: part, of: parts, from: core, to: destination, into: &$0)
            }
        }
    }

    /// A status of votes, of what is decided, and of the members' incarnations. What is left out decides nothing: ballots also come with
    /// prepares and proposals, and no rule by which anything is voted for, decided or proposed reads positions or the counters of echoes.
    /// Reads need those counters and the highest vote, so a walk with reads sends them too.
    func sendStatus(ifMoreThan told: Told) {
        guard core.isStatusDue else { return }
        let status = takeStatus()
        checkStatus(status)
        let tells =
            !status.votes.isEmpty || status.commitIndex > 0 || status.marks.count > 0 || status.anyFrom > 0
            || bounds.tellsStarts
        guard (told != whatIsTold && tells) || reader.asks || reader.echoes else { return }
        if bounds.hasShortVotes, told.votes != status.votes, var vote = ShortVote(of: core) {
            vote.after.counter -= 1
            send(.shortVote, to: others) { vote.encode(into: &$0) }
        }
        var said = StatusMessage()
        (said.number, said.epoch, said.flags) = (status.number, status.epoch, status.flags)
        (said.votes, said.commitIndex, said.oldestEntry) = (status.votes, status.commitIndex, status.oldestEntry)
        (said.marks, said.anyFrom) = (status.marks, status.anyFrom)
        if status.anyFrom > 0 || bounds.tellsStarts {
            (said.sequencing, said.firstProposed) = (status.sequencing, status.firstProposed)
        }
        if status.passedVotes.slots > 0 {
            (said.sequencing, said.firstProposed) = (status.sequencing, status.firstProposed)
            said.passedVotes = status.passedVotes
        }
        for member in 0..<bounds.members { said.echoes[member].generation = status.echoes[member].generation }
        if bounds.hasReads { (said.echoes, said.highestVoted) = (status.echoes, status.highestVoted) }
        if bounds.hasChanges { (said.width, said.executedSlot) = (status.width, status.executedSlot) }
        if countsStatuses { reader.statusCounter = status.number.counter }
        var message = vocabulary.message(.status, from: id, to: others) {
            said.encode(into: &$0, members: bounds.founders)
        }
        (message.status, message.asksForEchoes) = (said.number, reader.asks)
        send(message)
    }
}

// What was said cannot be unsaid: promises, votes and proposals as they leave a replica, held against all that it said
// before, in this life or an earlier one (PROTOCOL §2 ◆, §4).
import TriremeCore

package final class Witness {
    private struct Proposal: Hashable {
        var slot: UInt64
        var ballot: Ballot
        var half: Half
        /// In half 0, where several entries may be proposed, the votes' hash of this one; else none.
        var mark = Mark.none
    }
    /// All that a replica had said when it forgot it. It binds again as soon as the replica takes part again.
    private var forgotten: [Int: Told] = [:]
    /// Per member, the highest slot for which the votes of its frozen process may count. Its successor's readmission sets that.
    private var frozenCountsThrough = [UInt64](repeating: 0, count: Limits.members)
    private let referee: Referee
    private let members: Int
    private let founders: Int
    /// Says who may promise and vote.
    package var epochs: EpochBook?
    @exclusivity(unchecked) private var told: [Told]
    /// Their disks may lose batches that they reported.
    package var frail = MemberSet()
    private struct Proposed {
        var entry: Entry
        /// Who reported a durable vote for it.
        var voters = MemberSet()
    }
    @exclusivity(unchecked) private var proposals: [Proposal: Proposed] = [:]
    /// Per slot, the ballots in which something was proposed for it.
    @exclusivity(unchecked) private var ballots: [UInt64: [Ballot]] = [:]

    /// Slots with votes for two entries in half 0, and the last fast ballot in which there were.
    @exclusivity(unchecked) private var collisions: [UInt64: Ballot] = [:]

    /// Who may propose which slots of a ballot, as its owner has told.
    private var turnOrders: [Ballot: TurnOrder] = [:]

    package init(referee: Referee, members: Int, founders: Int? = nil) {
        self.referee = referee
        self.founders = founders ?? members
        self.members = members
        told = [Told](repeating: Told(), count: members)
    }

    package func sent(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, from: ReplicaID) {
        if told[from.index].observes {
            if kind == .status, let status = StatusMessage.decode(body, members: founders), isWhole(status, from) {
                takesPartAgain(from, decided: status.commitIndex)
            } else if kind == .promise, let decided = commitIndex(ofReadmitted: from, inPromise: body) {
                takesPartAgain(from, decided: decided)
            } else {
                checkObserver(kind, body, from)
            }
        }
        switch kind {
        case .status: if let status = StatusMessage.decode(body, members: founders) { heard(status, from: from) }
        case .shortVote: if let vote = ShortVote.decode(body) { heard(vote, from: from) }
        case .propose: if let proposal = Propose.decode(body, members: founders) { heard(proposal, from: from) }
        case .turnOrder: if let order = TurnOrder.decode(body) { heard(order, from: from) }
        case .close:
            if let close = Close.decode(body) {
                referee.demand(
                    close.ballot.owner == from, "replica \(from) closes slots in \(close.ballot), which is not its own")
            }
        case .promise:
            heardPromise(body, from: from)
            epochs?.noteAcceptor(from, in: told[from.index].promise.epoch, "promises")
        case .prepare:
            if let prepare = Prepare.decode(body) {
                referee.demand(
                    prepare.ballot.owner == from,
                    "replica \(from) prepares ballot \(prepare.ballot), which is not its own")
                promises(prepare.ballot, from)
                epochs?.noteAcceptor(from, in: prepare.ballot.epoch, "stands")
            }
        default: break
        }
    }

    /// The process of `replica` has frozen, and another machine joins in its place.
    func freezes(_ replica: ReplicaID) { frozenCountsThrough[replica.index] = .max }
    func frozenCounts(_ replica: ReplicaID, for slot: UInt64) -> Bool { slot <= frozenCountsThrough[replica.index] }

    /// What a thawed process says does not bind its successor. Its proposals are proposals all the same, and some of its votes count.
    func sentAfterThaw(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, from: ReplicaID) {
        func count(_ name: Proposal) { if frozenCounts(from, for: name.slot) { proposals[name]?.voters.insert(from) } }
        if kind == .propose, let proposal = Propose.decode(body, members: founders) { heard(proposal, from: from) }
        if kind == .turnOrder, let order = TurnOrder.decode(body) { heard(order, from: from) }
        func count(_ run: VoteRun) {
            for slot in stride(from: run.first, through: run.last, by: 1) {
                count(Proposal(slot: slot, ballot: run.ballot, half: .classic))
            }
        }
        if kind == .shortVote, let vote = ShortVote.decode(body) { count(vote.votes) }
        if kind == .status, let status = StatusMessage.decode(body, members: founders) {
            count(status.votes)
            for i in 0..<status.marks.count {
                let mark = status.marks.values[i]
                guard let half = mark.half else { continue }
                let slot = status.marks.first + UInt64(i)
                count(Proposal(slot: slot, ballot: status.marks.ballot, half: half, mark: half == .fast ? mark : .none))
            }
        }
        var reader = WireReader(body)
        guard kind == .promise, let header = PromiseHeader.decode(&reader) else { return }
        for _ in 0..<header.votes {
            guard let vote = ReportedVote.decode(&reader, members: founders) else { return }
            let mark = vote.half == .fast ? Mark.vote(.fast, for: vote.entry) : .none
            count(Proposal(slot: vote.slot, ballot: vote.ballot, half: vote.half, mark: mark))
        }
    }

    /// `replica` is in this epoch from now on. What it voted for and promised in former ones binds it no more (PROTOCOL §10, members).
    package func begins(_ epoch: UInt32, _ replica: ReplicaID) {
        guard epoch > told[replica.index].epoch else { return }
        told[replica.index].forgetEpochs(before: epoch)
        forgotten[replica.index]?.forgetEpochs(before: epoch)
    }

    /// What `replica` said is not in what its disk holds: from now on it may only observe.
    package func observes(_ replica: ReplicaID) {
        let (number, epoch) = (told[replica.index].number, told[replica.index].epoch)
        if !told[replica.index].observes { forgotten[replica.index] = told[replica.index] }
        told[replica.index] = Told()
        (told[replica.index].number, told[replica.index].epoch) = (number, epoch)
        told[replica.index].observes = true
    }
    /// Another machine gets a vacant number. Nothing binds it.
    func forget(_ replica: ReplicaID) {
        observes(replica)
        forgotten[replica.index] = nil
    }
    /// Whether a status says of a start that it had forgotten something, and has not any more.
    private func isWhole(_ status: StatusMessage, _ from: ReplicaID) -> Bool {
        !status.flags.contains(.hasForgotten) && told[from.index].hadForgotten == status.number.generation
    }
    /// A promise may leave before the status that says so. It counts where the decided entry of its epoch names this very start.
    private func commitIndex(ofReadmitted replica: ReplicaID, inPromise body: UnsafeRawBufferPointer) -> UInt64? {
        var reader = WireReader(body)
        guard let header = PromiseHeader.decode(&reader), let epochs, header.ballot.epoch <= epochs.newest.number,
            case let start = told[replica.index].hadForgotten, start > .zero,
            epochs[header.ballot.epoch].membership.seats[replica.index].since == start
        else { return nil }
        return header.commitIndex
    }
    /// The others have readmitted it. What it does from now on must agree with all that it ever said, although it does not know that.
    ///
    /// - Parameter decided: its commit index. It holds all slots decided with a vote that it forgot (PROTOCOL §9, readmission), so its
    ///   votes above that neither bind it nor count for anybody.
    package func takesPartAgain(_ replica: ReplicaID, decided: UInt64) {
        let (number, epoch) = (told[replica.index].number, told[replica.index].epoch)
        told[replica.index] = forgotten[replica.index] ?? Told()
        (told[replica.index].number, told[replica.index].epoch) = (number, epoch)
        told[replica.index].votedIn = .none
        told[replica.index].newVotes = []
        told[replica.index].votes = told[replica.index].votes.filter { $0.key <= decided }
        for name in proposals.keys where name.slot > decided { proposals[name]?.voters.remove(replica) }
        forgotten[replica.index] = nil
        if frozenCountsThrough[replica.index] == .max { frozenCountsThrough[replica.index] = decided }
    }
    package func mustObserve(_ replica: ReplicaID) -> Bool { told[replica.index].observes }
    private func checkObserver(_ kind: DatagramKind, _ body: UnsafeRawBufferPointer, _ from: ReplicaID) {
        let status = kind == .status ? StatusMessage.decode(body, members: founders) : nil
        let echoes = status.map { status in (0..<members).contains { status.echoes[$0] != .none } } ?? false
        // Where the others cannot decide without it, it runs a ballot of its own for the open slots.
        let isNeeded = epochs?.quorums(from: 1).contains { !$0.mayLose(MemberSet([from.index])) } ?? false
        referee.demand(
            kind != .promise && kind != .shortVote && (kind != .prepare || isNeeded) && status?.votes.isEmpty != false
                && !echoes
                && status?.marks.count ?? 0 == 0,
            "replica \(from) has forgotten what it said, and \(status == nil ? "takes part in a ballot" : "votes or echoes")"
        )
    }
    /// Whether `replica` told something durable that is not in what it starts with now.
    package func hasTold(
        _ replica: ReplicaID, more promise: Ballot, _ answer: [[UInt8]], _ reached: (Int) -> Position
    ) -> Bool {
        let before = told[replica.index]
        if promise < before.promise { return true }
        for lane in 0..<members where reached(lane) < before.durable[lane] {
            return true
        }
        var votes: [UInt64: Place] = [:]
        var known: UInt64 = 1
        for part in answer {
            part.withUnsafeBytes { bytes in
                var reader = WireReader(bytes)
                guard let header = PromiseHeader.decode(&reader) else { return }
                known = header.commitIndex + 1
                for _ in 0..<header.votes {
                    guard let vote = ReportedVote.decode(&reader, members: founders) else { return }
                    votes[vote.slot] = Place(ballot: vote.ballot, half: vote.half)
                }
            }
        }
        return before.votes.contains { slot, place in slot >= known && (votes[slot] ?? .none) < place }
    }
    private func promises(_ ballot: Ballot, _ replica: ReplicaID) {
        let before = told[replica.index].promise
        referee.demand(
            before <= ballot, "replica \(replica) takes part in ballot \(ballot) after it promised \(before)")
        told[replica.index].promise = max(before, ballot)
    }
    /// Takes one part of an answer to a prepare; all parts leave in one turn, in order.
    private func heardPromise(_ body: UnsafeRawBufferPointer, from: ReplicaID) {
        var reader = WireReader(body)
        guard let header = PromiseHeader.decode(&reader) else { return }
        promises(header.ballot, from)
        if header.part == 0 { told[from.index].answer.removeAll(keepingCapacity: true) }
        for _ in 0..<header.votes {
            guard let vote = ReportedVote.decode(&reader, members: founders) else { break }
            told[from.index].answer[vote.slot] = Place(ballot: vote.ballot, half: vote.half)
            // What an answer reports is durable, and may decide (PROTOCOL §6).
            var name = Proposal(slot: vote.slot, ballot: vote.ballot, half: vote.half)
            if vote.half == .fast { name.mark = .vote(.fast, for: vote.entry) }
            if proposals[name]?.entry == vote.entry { proposals[name]?.voters.insert(from) }
        }
        if header.part + 1 == header.parts { checkAnswer(header, from: from) }
    }
    /// All votes above the commit index are in a promise, whatever crashed or was recycled meanwhile (PROTOCOL §4 ◆, §8 ◆).
    private func checkAnswer(_ header: PromiseHeader, from: ReplicaID) {
        let known = max(header.commitIndex + 1, header.from)
        for (slot, place) in told[from.index].votes where slot >= known {
            let answered = told[from.index].answer[slot] ?? .none
            referee.demand(
                place <= answered,
                "replica \(from) reported a vote for slot \(slot) in ballot \(place.text), and knows of "
                    + "\(answered == .none ? "none" : "one in \(answered.text)") any more")
        }
        told[from.index].closed = (header.ballot, known, told[from.index].answer)
    }
    /// A promise ends all lower ballots: whoever has answered votes in none of them any more (PROTOCOL §4 ◆).
    private func checkClosed(_ slot: UInt64, _ place: Place, from: ReplicaID) {
        let closed = told[from.index].closed
        guard place.ballot < closed.ballot, slot >= closed.first else { return }
        referee.demand(
            closed.votes[slot].map { place <= $0 } ?? false,
            "replica \(from) reports a vote for slot \(slot) in ballot \(place.text), which was not in its promise of "
                + "\(closed.ballot)")
    }
    /// A new life begins: what earlier ones said must be in what it found on its disk.
    package func started(_ replica: ReplicaID, promise: Ballot, answer: [[UInt8]]) {
        referee.demand(
            told[replica.index].promise <= promise,
            "replica \(replica) starts with promise \(promise) after it promised \(told[replica.index].promise)")
        for part in answer { part.withUnsafeBytes { heardPromise($0, from: replica) } }
    }

    private func heard(_ status: StatusMessage, from: ReplicaID) {
        let before = told[from.index]
        referee.demand(
            before.number < status.number, "replica \(from) sends status \(status.number) after \(before.number)")
        told[from.index].number = status.number
        if status.flags.contains(.hasForgotten) { told[from.index].hadForgotten = status.number.generation }
        if !status.promise.isNone {
            referee.demand(
                before.promise <= status.promise,
                "replica \(from) reports promise \(status.promise) after it reported \(before.promise)")
            told[from.index].promise = max(before.promise, status.promise)
        }
        for lane in 0..<members {
            referee.demand(
                before.durable[lane] <= status.durable[lane] || frail.contains(from),
                "replica \(from) reports lane \(lane) durable to \(status.durable[lane]) after \(before.durable[lane])")
        }
        told[from.index].durable = status.durable
        epochs?.check(status, from: from)
        noteMarks(status.marks, from: from)
        guard !status.votes.isEmpty else { return }
        referee.demand(
            // A new life may know only of votes in an earlier ballot: those in the last one are covered by its snapshot.
            before.votedIn <= status.votes.ballot || before.number.generation < status.number.generation,
            "replica \(from) reports votes in ballot \(status.votes.ballot) after votes in \(before.votedIn)")
        referee.demand(
            status.votes.last <= status.highestVoted,
            "replica \(from) reports a vote for slot \(status.votes.last) above its highest, \(status.highestVoted)")
        if before.number.generation != status.number.generation { told[from.index].votedLast = 0 }
        noteVotes(status.votes, from: from)
    }

    private func heard(_ vote: ShortVote, from: ReplicaID) {
        referee.demand(
            vote.after == told[from.index].number,
            "replica \(from) sends a short vote after status \(vote.after), which is not its last")
        epochs?.noteAcceptor(from, in: vote.votes.ballot.epoch, "votes")
        noteVotes(vote.votes, from: from)
    }

    /// A vote once reported stays, and implies possession: ``checkPossession(of:passed:isDurable:)``.
    private func noteVotes(_ run: VoteRun, from: ReplicaID) {
        let first = told[from.index].votedIn == run.ballot ? max(run.first, told[from.index].votedLast + 1) : run.first
        (told[from.index].votedIn, told[from.index].votedLast) = (run.ballot, run.last)
        guard first <= run.last else { return }
        for slot in first...run.last {
            let place = Place(ballot: run.ballot)
            checkClosed(slot, place, from: from)
            told[from.index].votes[slot] = max(told[from.index].votes[slot] ?? .none, place)
            let name = Proposal(slot: slot, ballot: run.ballot, half: .classic)
            proposals[name]?.voters.insert(from)
            guard let entry = proposals[name]?.entry, entry.kind == .cut else { continue }
            told[from.index].newVotes.append((slot, entry.cut))
        }
    }

    /// A vote implies possession (PROTOCOL §4 ◆): whoever has reported one has durable what its cut covers, judged within each
    /// generation. What the decided slots below it have passed has no effect at its slot, and is not asked for.
    ///
    /// - Parameters:
    ///   - passed: `C(slot − 1)`, as far as it is known.
    ///   - isDurable: whether the replica's disk holds a lane up to a position, or a durable snapshot of its reaches it.
    package func checkPossession(
        of replica: ReplicaID, passed: (UInt64) -> Cut, isDurable: (Int, Position) -> Bool
    ) {
        for (slot, cut) in told[replica.index].newVotes {
            let passed = passed(slot)
            for lane in 0..<members where !cut[lane].isEmpty && cut[lane].generation >= passed[lane].generation {
                referee.demand(
                    isDurable(lane, cut[lane]),
                    "replica \(replica) reports a vote for slot \(slot), which covers lane \(lane) to \(cut[lane]), and does "
                        + "not hold that")
            }
        }
        told[replica.index].newVotes.removeAll(keepingCapacity: true)
    }

    /// Votes and vows of a fast round (PROTOCOL §7 ◆): a register is written once, half 0 is over where a vow or a vote in half 1 was
    /// told, and nobody votes for what was never proposed.
    private func noteMarks(_ marks: VoteMarks, from: ReplicaID) {
        for i in 0..<marks.count where !marks.values[i].isNone {
            let slot = marks.first + UInt64(i)
            let mark = marks.values[i]
            if let before = told[from.index].marks[slot] {
                if before.ballot == marks.ballot, before.mark == mark { continue }
                referee.demand(
                    before.ballot <= marks.ballot,
                    "replica \(from) tells of slot \(slot) in ballot \(marks.ballot) after it told of \(before.ballot)")
                referee.demand(
                    before.ballot < marks.ballot || mark.half == .classic,
                    "replica \(from) takes back what it told of half 0 of slot \(slot) in ballot \(marks.ballot)")
            }
            told[from.index].marks[slot] = (marks.ballot, mark)
            if mark.half == .fast { noteCollision(slot, marks.ballot, mark) }
            // A founder that is alone sends no proposals. It may still report its votes of that time to those that join.
            guard let half = mark.half, founders > 1 || marks.ballot.epoch > 1 else { continue }
            let place = Place(ballot: marks.ballot, half: half)
            checkClosed(slot, place, from: from)
            told[from.index].votes[slot] = max(told[from.index].votes[slot] ?? .none, place)
            var name = Proposal(slot: slot, ballot: marks.ballot, half: half)
            if half == .fast { name.mark = mark }
            guard let proposed = proposals[name], mark.isFor(proposed.entry) else {
                referee.report(
                    "replica \(from) votes in ballot \(place.text) for an entry of slot \(slot) that nobody proposed")
                continue
            }
            proposals[name]?.voters.insert(from)
            if proposed.entry.kind == .cut { told[from.index].newVotes.append((slot, proposed.entry.cut)) }
        }
    }

    private func noteCollision(_ slot: UInt64, _ ballot: Ballot, _ mark: Mark) {
        let collides = told.contains {
            guard let other = $0.marks[slot] else { return false }
            return other.ballot == ballot && other.mark.half == .fast && other.mark != mark
        }
        if collides { collisions[slot] = ballot }
    }
    /// Whether votes collided in a fast ballot of `owner`, in a slot that nobody has seen decided yet.
    package func hasCollision(ownedBy owner: ReplicaID, above decided: UInt64) -> Bool {
        (1...UInt64(Limits.fastWindowSlots)).contains { collisions[decided + $0]?.owner == owner }
    }

    private func heard(_ order: TurnOrder, from: ReplicaID) {
        var binding = order
        binding.schedule = TurnSchedule()
        referee.demand(
            order.ballot.owner == from && turnOrders[order.ballot] ?? binding == binding,
            "replica \(from) changes who proposes in ballot \(order.ballot)")
        turnOrders[order.ballot] = binding
    }

    private func heard(_ proposal: Propose, from: ReplicaID) {
        var name = Proposal(slot: proposal.slot, ballot: proposal.ballot, half: proposal.half)
        if proposal.half == .fast { name.mark = .vote(.fast, for: proposal.entry) }
        if let known = proposals[name] {
            referee.demand(
                known.entry == proposal.entry,
                "replica \(from) proposes \(DecidedEntries.describe(proposal.entry)) for slot \(proposal.slot) in ballot "
                    + "\(proposal.ballot), where \(DecidedEntries.describe(known.entry)) was proposed before")
            return
        }
        let proposer = turnOrders[proposal.ballot]?.proposer(of: proposal.slot) ?? proposal.ballot.owner
        referee.demand(
            proposer == from || proposal.half == .fast,
            "replica \(from) proposes in ballot \(proposal.ballot), whose owner never proposed slot \(proposal.slot)")
        proposals[name] = Proposed(entry: proposal.entry)
        ballots[proposal.slot, default: []].append(proposal.ballot)
    }

    /// A slot is held decided for the first time: a `Q2` has reported durable votes for its entry in one ballot and half
    /// (PROTOCOL §4 ◆). The replica that decides counts its own vote when it is durable, reported or not.
    ///
    /// - Parameters:
    ///   - epoch: the one that the slots below have reached. Only its ballots decide (PROTOCOL §10 ◆).
    ///   - hasVote: whether the replica's disk holds its own vote for the slot in a ballot and half.
    package func checkDecided(
        _ slot: UInt64, _ entry: Entry, by replica: ReplicaID, quorums: Quorums, epoch: UInt32 = 1,
        hasVote: (Ballot, Half) -> Bool
    ) {
        var best = MemberSet()
        for ballot in ballots[slot] ?? [] where ballot.epoch == epoch {
            for half in [Half.classic, .fast] {
                var name = Proposal(slot: slot, ballot: ballot, half: half)
                if half == .fast { name.mark = .vote(.fast, for: entry) }
                guard let proposed = proposals[name], proposed.entry == entry else { continue }
                func isQuorum(_ set: MemberSet) -> Bool {
                    half == .fast ? quorums.isFast(set) : quorums.isClassic(set, in: ballot)
                }
                var voters = proposed.voters
                if isQuorum(voters) { return }
                if hasVote(ballot, half) { voters.insert(replica) }
                if isQuorum(voters) { return }
                if voters.count >= best.count { best = voters }
            }
        }
        referee.report(
            "replica \(replica) holds \(DecidedEntries.describe(entry)) decided in slot \(slot), for which in no ballot more than "
                + "\(best) reported a durable vote; a Q2 has \(quorums.classic)")
    }
}

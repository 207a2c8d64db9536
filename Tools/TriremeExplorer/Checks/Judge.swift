// What must be true of all replicas together (PROTOCOL §4, §12).
import TriremeCore

/// The entries ever decided, slot by slot, as lists of their numbers; each list has a number, the empty one 0.
struct Ledgers {
    private(set) var lists: [[UInt16]] = [[]]

    subscript(_ number: Int) -> [UInt16] { lists[number] }
    mutating func number(_ list: [UInt16]) -> Int {
        if let known = lists.firstIndex(of: list) { return known }
        lists.append(list)
        return lists.count - 1
    }
}

/// Holds the facts of all processes against each other: first the members' present ones, then those that froze.
struct Judge {
    /// How many of the facts are those of present processes.
    private let present: Int
    let vocabulary: Vocabulary
    let epochs: DecidedEpochs
    private(set) var ledgers = Ledgers()

    init(_ bounds: Bounds, vocabulary: Vocabulary) {
        present = bounds.members
        epochs = DecidedEpochs(founding: bounds.quorums, vocabulary: vocabulary)
        self.vocabulary = vocabulary
    }

    /// Judges a state, and enters its decisions into the ledger of this number.
    ///
    /// - Parameters:
    ///   - all: every proposal that was ever sent.
    ///   - before: those that were judged already.
    mutating func judge(_ all: [Proposed], _ before: [Proposed], _ facts: [Facts], ledger: inout Int) -> String? {
        var decided = ledgers[ledger]
        if let sentence = judgeDecided(facts, &decided) ?? judgeEpochs(facts, decided) { return sentence }
        ledger = ledgers.number(decided)
        var proposals = before
        for proposal in all where !proposals.contains(proposal) {
            let epoch = epochs.at(proposal.slot, in: decided)
            guard proposal.ballot.epoch <= epoch.number else {
                return "ballot \(proposal.ballot) proposes slot \(proposal.slot), which is before its epoch"
            }
            // §10: what a ballot proposes above the end of its epoch is void.
            for other in proposals where other.ballot.epoch == epoch.number && proposal.ballot.epoch == epoch.number {
                if let sentence = judge(proposal, beside: other, in: epoch, facts) { return sentence }
            }
            proposals.append(proposal)
        }
        return nil
    }

    /// The members of which some process that counts for the slot meets the condition (§9: a frozen one counts only for the slots that
    /// its successor held when it was readmitted).
    private func members(_ facts: [Facts], at slot: UInt64, where meets: (Facts) -> Bool) -> MemberSet {
        var found = MemberSet()
        for (place, own) in facts.enumerated()
        where place < present || slot <= facts[own.member.index].frozenCountsThrough {
            if meets(own) { found.insert(own.member) }
        }
        return found
    }

    /// §12: in every state, if an entry is proposed for a slot, no other can be decided, or have been decided, in a lower ballot:
    /// those who voted for the other one, and those who have not durably promised a higher ballot and may still vote, are together
    /// no `Q2`, in half 0 no `QF`. So a decided entry is the only one that higher ballots, and half 1 after half 0, propose.
    private func judge(_ proposal: Proposed, beside other: Proposed, in epoch: DecidedEpoch, _ facts: [Facts])
        -> String?
    {
        guard proposal.slot == other.slot, proposal.entry != other.entry else { return nil }
        if proposal.ballot == other.ballot, proposal.half == other.half {
            // In half 0 everybody may propose; each acceptor votes for one at most.
            if proposal.half == .fast { return nil }
            return "slot \(proposal.slot) is proposed twice in ballot \(proposal.ballot), with different entries"
        }
        let isFirst = (proposal.ballot, proposal.half) < (other.ballot, other.half)
        let (lower, higher) = isFirst ? (proposal, other) : (other, proposal)
        let may = members(facts, at: lower.slot) { mayVote($0, lower) }
        guard epoch.decides(may, in: lower.ballot, lower.half) else { return nil }
        return
            "ballot \(higher.ballot) proposes an entry for slot \(lower.slot) in half \(higher.half.rawValue), and \(may) may decide another "
            + "one in half \(lower.half.rawValue) of ballot \(lower.ballot)"
    }
    private func mayVote(_ facts: Facts, _ lower: Proposed) -> Bool {
        if facts.votes.contains(
            DurableVote(slot: lower.slot, ballot: lower.ballot, half: lower.half, entry: lower.entry))
        {
            return true
        }
        guard facts.promise <= lower.ballot else { return false }
        // Half 0 is over where there is a vow, or a vote in either half (PROTOCOL §7 ◆).
        return lower.half == .classic
            || !facts.vows.contains(DurableVow(slot: lower.slot, ballot: lower.ballot))
                && !facts.votes.contains { $0.slot == lower.slot && $0.ballot == lower.ballot }
    }

    /// Judges what replicas take for decided, and enters it into the ledger.
    private func judgeDecided(_ facts: [Facts], _ ledger: inout [UInt16]) -> String? {
        for own in facts {
            for (place, entry) in own.decided.enumerated() where entry != 0 {
                if place == ledger.count { ledger.append(entry) }
                if ledger[place] != entry { return "slot \(place + 1) is decided twice, with different entries" }
            }
        }
        // Of old decisions too: a readmission must not make a vote void that one of them has used.
        for (slot, entry) in zip(UInt64(1)..., ledger)
        where !isDecided(slot, entry, in: epochs.at(slot, in: ledger), facts) {
            return
                "slot \(slot) is taken for decided, and no Q2 has durable votes that count for that entry in one ballot"
        }
        return nil
    }

    /// §4, §7: what somebody takes for decided has a `Q2` of durable votes for it in one ballot of its epoch, or a `QF` in a half 0.
    private func isDecided(_ slot: UInt64, _ entry: UInt16, in epoch: DecidedEpoch, _ facts: [Facts]) -> Bool {
        facts.contains { own in
            own.votes.contains {
                $0.slot == slot && $0.entry == entry && $0.ballot.epoch == epoch.number
                    && hasQuorum($0, in: epoch, facts)
            }
        }
    }
    /// Whether enough members have cast this vote to decide.
    func hasQuorum(_ vote: DurableVote, in epoch: DecidedEpoch, _ facts: [Facts]) -> Bool {
        epoch.decides(members(facts, at: vote.slot) { $0.votes.contains(vote) }, in: vote.ballot, vote.half)
    }

    /// §10: each epoch is one safe step from the last, and only a decided entry takes a member's place from its present process.
    private func judgeEpochs(_ facts: [Facts], _ ledger: [UInt16]) -> String? {
        let all = epochs.all(in: ledger)
        for (former, next) in zip(all, all.dropFirst()) {
            if let sentence = next.fault(after: former) { return sentence }
        }
        for own in facts.prefix(present) {
            guard let generation = own.replacedAs else { continue }
            let isEvicted = all.contains {
                $0.members.seats[own.member.index].since > generation
                    || $0.number > own.joinedIn && !$0.shape.members.contains(own.member)
            }
            if !isEvicted { return "replica \(own.member) ends as if it was replaced, and no entry says so" }
        }
        return nil
    }
}

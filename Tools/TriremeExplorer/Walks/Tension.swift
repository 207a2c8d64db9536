// How far a cluster is from rest. A random walk keeps the stretches that raise it.
import TriremeCore

/// Agreement breaks only while votes are undecided and replicas know different things. Such states are rare, because the protocol
/// resolves them within a few messages. Each walk draws one kind of unrest to look for, and a second one that breaks ties.
struct Tension {
    private enum Kind: CaseIterable {
        case rivalVotes, votesAtEpochEnd, forgottenVote, stalePromise, emptyDisks, laggard, snapshots, unawareQuorum
        case formerQuorum

        /// Whether it has more than two conditions.
        var isDeep: Bool { [.votesAtEpochEnd, .forgottenVote, .stalePromise].contains(self) }
        /// How often it is drawn where it may occur. Few bounds allow the first two, and only the third is about reads.
        var share: Int { [.votesAtEpochEnd: 48, .stalePromise: 24, .unawareQuorum: 4, .formerQuorum: 8][self] ?? 1 }

        func mayOccur(within bounds: Bounds) -> Bool {
            switch self {
            case .rivalVotes: true
            // A fast round votes above a slot that it has not filled, and a classic one leaves these votes as they are.
            case .votesAtEpochEnd:
                bounds.hasEpochs && bounds.rounds.hasBothKinds && bounds.quorums.fast < bounds.founders
            case .laggard: bounds.hasEpochs
            case .forgottenVote: bounds.budget[.loss] > 0
            // The candidate has to wait for more promises than it takes to show a decision.
            case .stalePromise:
                bounds.budget[.loss] > 0 && bounds.quorums.phase1 > bounds.quorums.classic && bounds.rounds != .fast
            case .emptyDisks: bounds.emptyDisks > 0
            case .snapshots: bounds.budget[.snapshot] > 0
            case .unawareQuorum: bounds.hasReads
            case .formerQuorum: bounds.hasChanges
            }
        }
    }
    private let main: Kind
    private let side: Kind

    init(_ bounds: Bounds, random: inout CoreRandom) {
        let kinds = Kind.allCases.filter { $0.mayOccur(within: bounds) }
        main = random.pick(kinds.flatMap { Array(repeating: $0, count: $0.share) })
        side = random.oneIn(3) ? random.pick(kinds) : main
    }

    /// How tense a state is, and how many tries it deserves: the rarer, the more.
    func of(_ replay: Replay) -> (score: Int, tries: Int) {
        let state = State(replay)
        let level = state.level(main)
        let tries = main.isDeep ? [20, 40, 150, 200, 400, 600][level] : [6, 10, 20][level]
        return (8 * level + (side == main ? 0 : state.level(side)), tries)
    }

    /// The processes' logs and cores, as the conditions look at them.
    private struct State {
        let replay: Replay
        let nodes: [Node]
        let facts: [Facts]
        let decided: Int
        /// The epoch that the order has reached, and its votes for slots that nobody has decided.
        let epoch: DecidedEpoch
        let open: Set<DurableVote>

        init(_ replay: Replay) {
            self.replay = replay
            nodes = replay.nodes.compactMap { $0 }.filter { !$0.isReplaced && !$0.isAbsent }
            facts = replay.facts
            decided = replay.decided.count
            epoch = replay.epoch
            open = Set(facts.flatMap(\.votes)).filter { [decided, epoch] in
                $0.slot > decided && $0.ballot.epoch == epoch.number
            }
        }

        /// The last of a kind's conditions that holds, from 1 on. Later ones are rarer.
        func level(_ kind: Kind) -> Int { conditions(kind).lastIndex(of: true).map { $0 + 1 } ?? 0 }

        private func conditions(_ kind: Kind) -> [Bool] {
            switch kind {
            case .rivalVotes:
                let rivals = Dictionary(grouping: open, by: \.slot).values.map { Set($0.map(\.entry)).count }.max() ?? 0
                return [!open.isEmpty, rivals > 1]
            case .votesAtEpochEnd:
                let ends = open.filter { replay.vocabulary.entries[Int($0.entry)].kind == .members && mayBePicked($0) }
                let above = open.filter { vote in ends.contains { $0.slot < vote.slot } }
                let isPassedOver = ends.contains { end in
                    nodes.contains { $0.core.anyFrom == end.slot && $0.core.acceptor.promise > end.ballot }
                }
                // Votes in half 0 outlive the end of their epoch, in statuses and among the proposals that a replica keeps.
                let chosen = above.filter { $0.half == .fast && replay.judge.hasQuorum($0, in: epoch, facts) }
                return [
                    !ends.isEmpty, isPassedOver, above.contains { $0.half == .fast }, !chosen.isEmpty,
                    chosen.contains(where: isQuorumHeard),
                ]
            case .forgottenVote:
                let unheard = unheard
                return [
                    !unheard.isEmpty, unheard.members.contains { present($0).isForgetful }, !void.isEmpty,
                    isVoidVoteMissed,
                ]
            case .stalePromise:
                let unheard = unheard
                // Candidates that may still win, while a lower ballot may still get votes.
                let promises = nodes.filter { !$0.hasLostDisk }.map { $0.core.acceptor.promise }
                let holders = nodes.filter {
                    $0.core.promised.highestVoted > decided && $0.core.acceptor.promise == promises.max()
                        && (promises.min() != promises.max() || isVoidVoteMissed)
                }
                let voters = holders.flatMap { $0.core.promised.by.members }.map { present($0) }
                let holdsVoid = voters.contains { $0.void.contains(where: isOpen) }
                return [
                    !unheard.isEmpty, voters.contains { unheard.contains($0.id) },
                    voters.contains { unheard.contains($0.id) && $0.isForgetful },
                    holdsVoid, holdsVoid && isVoidVoteMissed,
                ]
            case .emptyDisks:
                let isReadmitted = nodes.contains { $0.hasLostDisk && !$0.isForgetful }
                return [isReadmitted, isReadmitted && nodes.count { $0.hasLostDisk } > 1]
            case .laggard:
                let behind = nodes.filter { $0.core.epochs.current.epoch < epoch.number }
                return [!behind.isEmpty, behind.contains { $0.core.election.role != .follower }]
            case .snapshots:
                let newest = nodes.map(\.snapshotSlot).max() ?? 0
                return [
                    newest > 0,
                    nodes.contains { $0.core.learner.commitIndex < newest && $0.core.election.role != .follower },
                ]
            case .unawareQuorum:
                // Lost disks and frozen processes can make a `Q1` that knows nothing of the last decision. It must not serve a read.
                let unaware = nodes.filter { max($0.core.acceptor.highestVoted, $0.core.learner.commitIndex) < decided }
                return [!unaware.isEmpty, epoch.elects(MemberSet(unaware.map(\.id.index)))]
            case .formerQuorum:
                // The quorums of two epochs need not meet. So those who lag may be a quorum of their own epoch, and must decide nothing.
                let behind = nodes.filter { $0.core.membership.quorums != epoch.quorums }
                let lagging = MemberSet(behind.map(\.id.index))
                return [!behind.isEmpty, behind.contains { $0.core.membership.quorums.isPhase1(lagging) }]
            }
        }

        /// The present process of a member.
        private func present(_ member: Int) -> Node { replay.nodes[member]! }
        private func isOpen(_ record: UInt16) -> Bool {
            guard case .item(.vote(let slot, let ballot, _, _)) = replay.vocabulary.records[Int(record)] else {
                return false
            }
            return slot > decided && ballot.epoch == epoch.number
        }
        /// Undecided votes that a readmission has made void.
        private var void: Set<UInt16> { Set(nodes.flatMap(\.void).filter(isOpen)) }
        /// Whether one of these would complete a quorum.
        private var isVoidVoteMissed: Bool {
            void.contains { record in
                guard case .item(.vote(_, let ballot, let half, _)) = replay.vocabulary.records[Int(record)] else {
                    return false
                }
                let voters = MemberSet(nodes.filter { ($0.log + $0.void).contains(record) }.map(\.id.index))
                return epoch.decides(voters, in: ballot, half)
            }
        }

        /// The members that have an undecided vote in half 1, while no other member has cast or heard any.
        private var unheard: MemberSet {
            let question = Readmit(.tell, generation: .zero, epoch: 0, attempt: 0)
            return MemberSet(
                facts.filter { own in
                    let known = nodes.filter { $0.id != own.member }.map {
                        $0.core.readmitAnswer(to: own.member, question).slot
                    }
                    return known.allSatisfy { $0 <= decided }
                        && own.votes.contains { open.contains($0) && $0.half == .classic }
                }.map(\.member.index))
        }

        /// Whether some process has the statuses of a `QF` of others with this vote.
        private func isQuorumHeard(_ vote: DurableVote) -> Bool {
            let mark = Mark.vote(vote.half, for: replay.vocabulary.entries[Int(vote.entry)])
            return nodes.contains { node in
                let told = (0..<replay.bounds.members).filter {
                    node.core.status(of: ReplicaID($0)).mark(vote.slot, in: vote.ballot) == mark
                }
                return epoch.decides(MemberSet(told), in: vote.ballot, .fast)
            }
        }

        /// Whether some `Q1` would show a candidate this vote as the highest for its slot.
        private func mayBePicked(_ vote: DurableVote) -> Bool {
            let voters = facts.prefix(replay.bounds.members).filter { !present($0.member.index).isForgetful }
            let unaware = voters.filter { !$0.votes.contains { $0.slot == vote.slot && $0.ballot > vote.ballot } }
            return unaware.contains { $0.votes.contains(vote) }
                && epoch.elects(MemberSet(unaware.map(\.member.index)))
        }
    }
}

// Who asks for other members, roles and quorums: one request at a time, repeated until the order has it or has overtaken it.
import TriremeCore

final class MemberOperator {
    private enum Action { case add, remove, promote, demote, quorums }

    private let load: ChangeLoad
    private let founding: Quorums
    private let repeatNanoseconds: UInt64
    private var random: CoreRandom
    /// Founders that are still members.
    private(set) var founders: MemberSet
    private var used: MemberSet
    private var hasReachedGoal: Bool
    private(set) var request: ShapeChange?
    private var asked: Node?
    private var askAt: UInt64 = 0

    init(_ load: ChangeLoad, scenario: Scenario) {
        self.load = load
        founding = scenario.quorums
        repeatNanoseconds = 8 * scenario.timing.suspicionNanoseconds
        random = CoreRandom(seed: mixed(0x6F70_6572, scenario.seed))
        founders = .first(scenario.members)
        used = founders
        hasReachedGoal = load.goal == .anything
    }

    func nextPause() -> UInt64 { random.tailed(load.intervalNanoseconds) }

    /// An epoch has begun. That ends a request which it fulfils, or which no longer fits.
    func follow(_ epoch: EpochBook.Epoch) {
        founders = founders.intersection(epoch.shape.members)
        used = used.union(epoch.shape.members)
        if load.goal == .growth ? epoch.shape.acceptors.count >= min(5, load.numbers) : founders.isEmpty {
            hasReachedGoal = true
        }
        guard let request else { return }
        if request.holds(in: epoch.shape) || outcome(of: request, epoch.shape, epoch.quorums) == nil {
            self.request = nil
        }
    }

    /// Repeats the request at a member, or takes back one that has ended. Returns the replica that has something new to do.
    func pursue(among members: [Node], now: UInt64) -> Node? {
        guard request == nil || now >= askAt else { return nil }
        let stays = request != nil && members.contains { $0 === asked } && random.below(2) == 0
        if !stays { exchange(&asked, with: nil)?.participant?.withdrawChange() }
        guard let request, !members.isEmpty else { return nil }
        let node = asked ?? random.pick(members)
        node.participant?.reshape(request)
        (asked, askAt) = (node, now + repeatNanoseconds)
        return node
    }

    /// Whether the quorums of every epoch that may follow without a new request can do without these members' data.
    func mayLose(_ lost: MemberSet, after epoch: EpochBook.Epoch) -> Bool {
        mayLose(lost, epoch.shape, epoch.quorums, request: request)
    }
    func mayLose(_ lost: MemberSet, under quorums: Quorums) -> Bool {
        quorums.mayLose(lost) || load.losesNeededDisks && quorums.mayRestore(lost)
    }

    private func mayLose(_ lost: MemberSet, _ shape: Shape, _ quorums: Quorums, request: ShapeChange?) -> Bool {
        guard !lost.isEmpty else { return true }
        guard mayLose(lost, under: quorums) else { return false }
        if let request, let next = outcome(of: request, shape, quorums),
            !mayLose(lost, next.shape, next.quorums, request: nil)
        {
            return false
        }
        return shape.joining.allSatisfy { member in
            let promotion = ShapeChange.assign(Self.acceptorRole(of: member, in: shape), to: member, in: shape)
            return outcome(of: promotion, shape, quorums).map {
                mayLose(lost, $0.shape, $0.quorums, request: request)
            } ?? true
        }
    }
    private func outcome(of change: ShapeChange, _ shape: Shape, _ quorums: Quorums) -> (
        shape: Shape, quorums: Quorums
    )? {
        guard let next = try? change.applied(to: shape, quorums: quorums),
            let checked = try? next.checkedQuorums(founding: founding)
        else { return nil }
        return (next, checked)
    }
    private static func acceptorRole(of member: ReplicaID, in shape: Shape) -> SeatRole {
        shape.stateless.contains(member) ? .witness : .voter
    }

    // MARK: New requests

    /// Draws the next request, unless one is open. Returns it if it fits.
    ///
    /// - Parameters:
    ///   - lost: members that have lost their data. The cluster must still be able to go on without them.
    ///   - aimedAt: members that are removed more often than others.
    func draw(in epoch: EpochBook.Epoch, lost: MemberSet, aimedAt: MemberSet) -> ShapeChange? {
        guard request == nil, let change = change(action(epoch), epoch, aimedAt: aimedAt),
            !change.holds(in: epoch.shape), outcome(of: change, epoch.shape, epoch.quorums) != nil,
            mayLose(lost, epoch.shape, epoch.quorums, request: change)
        else { return nil }
        (request, askAt) = (change, 0)
        return change
    }

    private func action(_ epoch: EpochBook.Epoch) -> Action {
        guard !hasReachedGoal else { return random.pick([.add, .add, .remove, .remove, .promote, .demote, .quorums]) }
        if !epoch.shape.joining.isEmpty { return .promote }
        return load.goal == .renewal && epoch.shape.acceptors.count > founding.members ? .remove : .add
    }

    private func change(_ action: Action, _ epoch: EpochBook.Epoch, aimedAt: MemberSet) -> ShapeChange? {
        let shape = epoch.shape
        let count = shape.acceptors.count
        switch action {
        case .add:
            let vacant = MemberSet.first(load.numbers).subtracting(shape.members)
            guard shape.members.count < ChangeLoad.mostMembers, let member = pick(vacant, rather: used) else {
                return nil
            }
            let role: SeatRole =
                hasReachedGoal ? random.pick([.voter, .learner, load.hasWitnesses ? .witness : .voter]) : .voter
            return .add(member, as: role, at: IPAddress(v4: UInt32(random.between(1, 1_000))), to: shape)
        case .remove:
            return pick(hasReachedGoal ? shape.members : founders, rather: aimedAt).map {
                let quorums = shape.acceptors.contains($0) ? quorums(for: count - 1, after: epoch) : nil
                return .assign(.vacant, to: $0, quorums: quorums, in: shape)
            }
        case .promote:
            // The sequencer promotes by itself while the quorums are majorities.
            let waiting = shape.learners.subtracting(epoch.quorums.areMajorities ? shape.joining : MemberSet())
            return pick(waiting, rather: shape.joining).map {
                let quorums = quorums(for: count + 1, after: epoch)
                return .assign(Self.acceptorRole(of: $0, in: shape), to: $0, quorums: quorums, in: shape)
            }
        case .demote:
            return pick(shape.acceptors, rather: aimedAt).map {
                .assign(.learner, to: $0, quorums: quorums(for: count - 1, after: epoch), in: shape)
            }
        case .quorums: return plan(for: count).flatMap { try? QuorumCode($0) }.map { .quorums($0, of: shape) }
        }
    }

    private func pick(_ members: MemberSet, rather preferred: MemberSet) -> ReplicaID? {
        let few = members.intersection(preferred)
        let choices = few.isEmpty || random.below(2) == 0 ? members : few
        return choices.isEmpty ? nil : random.pick(Array(choices))
    }

    /// Mostly none where majorities follow by themselves.
    private func quorums(for acceptors: Int, after epoch: EpochBook.Epoch) -> QuorumCode? {
        guard acceptors > 0, !epoch.quorums.areMajorities || random.below(6) == 0 else { return nil }
        let plan = random.below(2) == 0 ? .majorities(of: acceptors) : plan(for: acceptors)
        return plan.flatMap { try? QuorumCode($0) }
    }

    private func plan(for count: Int) -> QuorumPlan? {
        switch random.below(count > 1 ? 5 : 1) {
        case 0: return .majorities(of: count)
        case 1:
            let rows = random.pick((1...count).filter { count.isMultiple(of: $0) })
            return try? .grid(rows: rows, columns: count / rows)
        case 2:
            let first = random.between(1, count - 1)
            return try? .groups([MemberSet(0..<first), MemberSet(first..<count)])
        default:
            let sizes = random.pick(Scenario.countingSystems.filter { $0.members == count })
            return .sizes(phase1: sizes.phase1, classic: sizes.classic, fast: sizes.fast)
        }
    }
}

// The roles and quorums of every epoch, as the decided entries name them, and the rules for one step (PROTOCOL §10, roles).
import TriremeCore

package final class EpochBook {
    package struct Epoch {
        package let membership: Membership
        package let shape: Shape
        package let quorums: Quorums
        var number: UInt32 { membership.epoch }
    }
    private let referee: Referee
    private let founding: Quorums
    /// From epoch 1 on.
    private var epochs: [Epoch]
    /// A replica may begin an epoch in the turn in which it decides it. What it says there is judged after that turn.
    private var early: [(replica: ReplicaID, epoch: UInt32, deed: String)] = []

    package init(founding: Quorums, referee: Referee) {
        self.referee = referee
        self.founding = founding
        epochs = [Epoch(membership: Membership(epoch: 1), shape: Shape(founders: founding.members), quorums: founding)]
    }

    package var newest: Epoch { epochs[epochs.count - 1] }
    /// A cut before the first members entry has epoch 0, which stands for 1.
    package subscript(epoch: UInt32) -> Epoch { epochs[Int(max(1, epoch)) - 1] }
    /// The quorums of an epoch and of all later ones.
    func quorums(from epoch: UInt32) -> [Quorums] { epochs[(Int(max(1, epoch)) - 1)...].map(\.quorums) }

    /// The last run of epochs in which a number has had a member.
    func lastEpochs(of member: ReplicaID) -> ArraySlice<Epoch> {
        guard let last = epochs.lastIndex(where: { $0.shape.members.contains(member) }) else { return [] }
        let vacant = epochs[..<last].lastIndex { !$0.shape.members.contains(member) }
        return epochs[(vacant ?? -1) + 1...last]
    }

    /// Takes a decided members entry. Returns whether it begins an epoch.
    @discardableResult package func begin(_ membership: Membership) -> Bool {
        guard membership.epoch == newest.number + 1 else { return false }
        let shape = membership.shape(founders: founding.members)
        guard let quorums = try? shape.checkedQuorums(founding: founding) else {
            referee.report("the quorums of the \(membership) do not meet")
            return false
        }
        checkStep(to: membership, shape)
        epochs.append(Epoch(membership: membership, shape: shape, quorums: quorums))
        for (replica, epoch, deed) in exchange(&early, with: []) { noteAcceptor(replica, in: epoch, deed) }
        return true
    }

    private func checkStep(to next: Membership, _ shape: Shape) {
        let former = newest.shape
        let changed = former.members.union(shape.members).filter { former.role(of: $0) != shape.role(of: $0) }
        referee.demand(changed.count <= 1, "the \(next) change more than one role")
        referee.demand(!shape.acceptors.isSubset(of: shape.stateless), "the \(next) have no acceptor with a state")
        for member in changed {
            referee.demand(
                former.learners.contains(member) || shape.learners.contains(member),
                "member \(member) comes or goes without an epoch as a learner, in the \(next)")
            referee.demand(
                former.members == shape.members
                    || next.seats[member.index].since > newest.membership.seats[member.index].since,
                "member \(member) comes or goes, and the \(next) close none of its incarnations")
        }
    }

    package func check(_ status: StatusMessage, from replica: ReplicaID) {
        guard epochs.count > 1 || status.epoch > 1 || replica.index >= founding.members else { return }
        if !status.votes.isEmpty { noteAcceptor(replica, in: status.votes.ballot.epoch, "votes") }
        if status.marks.count > 0 { noteAcceptor(replica, in: status.marks.ballot.epoch, "votes or vows") }
    }

    /// A replica has done in an epoch what only its voters and witnesses may do ◆.
    package func noteAcceptor(_ replica: ReplicaID, in epoch: UInt32, _ deed: String) {
        guard epoch <= epochs.count else { return early.append((replica, epoch, deed)) }
        referee.demand(
            epochs[Int(max(1, epoch)) - 1].shape.acceptors.contains(replica),
            "replica \(replica) \(deed) in epoch \(epoch), where it is neither a voter nor a witness")
    }
}

// One core alone in a cluster of three founders whose roles have changed.
import TriremeCore

@testable import CoreCluster

extension Shape {
    static var three: Shape { Shape(founders: 3) }

    func applying(_ change: ShapeChange) throws -> Shape {
        try change.applied(to: self, quorums: checkedQuorums(founding: .standard(members: 3)))
    }
    func adding(_ member: Int, as role: SeatRole) throws -> Shape {
        try applying(.add(ReplicaID(member), as: role, at: 0, to: self))
    }
    func assigning(_ role: SeatRole, to member: Int) throws -> Shape {
        try applying(.assign(role, to: ReplicaID(member), in: self))
    }
    /// Both steps of an addition.
    func with(_ role: SeatRole, _ member: Int) throws -> Shape {
        try adding(member, as: role).assigning(role, to: member)
    }
    /// Both steps of a removal.
    func without(_ member: Int) throws -> Shape { try assigning(.vacant, to: member).assigning(.vacant, to: member) }
    func with(q1: Int, q2: Int) throws -> Shape { try applying(quorums(q1: q1, q2: q2)) }

    func quorums(q1: Int, q2: Int) throws -> ShapeChange {
        let fast = Quorums.smallestFast(members: acceptors.count, phase1: q1)
        return .quorums(try QuorumCode(.sizes(phase1: q1, classic: q2, fast: fast)), of: self)
    }
    /// The members of an epoch. Each epoch takes one slot, so the second begins after slot 1.
    func inEpoch(_ epoch: UInt32) -> Membership {
        var members = Membership(epoch: epoch, slot: UInt64(epoch) - 1)
        members.shape = self
        return members
    }
}

extension Single {
    /// A replica that has entered epoch 2. All members have answered its start.
    static func replica(
        _ me: Int = 0, of shape: Shape, isForgetful: Bool = false, offers: Versions = .base,
        listed: ListedMembers = ListedMembers(), logged items: [LogItem] = []
    ) -> Single {
        let members = shape.inEpoch(2)
        let single = Single(
            me, isForgetful: isForgetful, offers: offers, listed: listed,
            isWitness: shape.stateless.contains(ReplicaID(me))
        ) { log in
            log(.item(.decidedEntry(slot: 1, entry: Entry(members))))
            log(.item(.decided(first: 1, last: 1)))
            log(.item(.members(members)))
            for item in items { log(.item(item)) }
        }
        for member in shape.members.members where member != me { single.memory(from: member) { _ in } }
        single.catchUp()
        return single
    }

    /// It executes what is decided, and enters the epoch that this begins.
    func catchUp() {
        execute()
        for _ in 0..<3 { turn() }
    }
    /// The status of a member that is in this replica's epoch, has executed everything, and hears this replica.
    func hear(_ members: Int..., saying fill: (inout StatusMessage) -> Void = { _ in }) {
        let (epoch, executed) = (core.epochs.current.epoch, core.learner.commitIndex)
        for member in members {
            echo(from: member) {
                ($0.epoch, $0.executedSlot, $0.width) = (epoch, executed, Limits.members)
                fill(&$0)
            }
        }
    }
    func hear(_ member: Int, votedIn ballot: Ballot, for slot: UInt64) {
        hear(member) { $0.votes = VoteRun(ballot: ballot, first: slot, last: slot) }
    }
    func tell(_ members: Membership, founders: Int = 3, from member: Int = 1) {
        send(
            .members, from: member,
            Packet.bytes {
                $0.put(members.slot)
                $0.put(members, members: founders)
            })
    }
    /// It stands, and gets the promises of these members.
    @discardableResult
    func reign(promisedBy members: Int..., votes: [ReportedVote] = []) -> [Propose] {
        core.takeBallot(into: &effects)
        durable()
        let decided = core.learner.commitIndex
        for member in members {
            sendPromise(
                core.election.currentBallot, from: member, of: decided + 1, commit: decided, votes: votes,
                starts: PromiseStarts(acceptor: g1, candidate: core.generation))
        }
        return turn(milliseconds: 1).proposals
    }
    func ask(_ change: ShapeChange) { core.step(.reshape(change), into: &effects) }
    /// The members that its next turn proposes.
    func proposedMembers() -> Membership? {
        turn(milliseconds: 2).proposals.first { $0.entry.kind == .members }?.entry.membership(at: 0)
    }
    /// Whether it votes for a proposal of member 1 in its epoch.
    func votes(for slot: UInt64, _ entry: Entry = .nothing) -> Bool {
        propose(b(5, 1, epoch: core.epochs.current.epoch), slot: slot, first: slot, entry)
        return turn(milliseconds: 1).votes.contains(slot)
    }
}

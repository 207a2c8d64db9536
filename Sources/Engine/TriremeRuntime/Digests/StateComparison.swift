// Which members' states differ from this replica's, and whether a majority outvotes it (PROTOCOL §5, comparing states). Pure.
import TriremeCore

/// What comparing two states has shown.
public struct Comparison: Equatable, Sendable {
    /// The last slot after which they were equal, before any present difference; 0: none is known.
    public var lastEqualSlot: UInt64 = 0
    /// The first slot after which they were found to differ; 0: they do not.
    public var firstUnequalSlot: UInt64 = 0

    public init(lastEqualSlot: UInt64 = 0, firstUnequalSlot: UInt64 = 0) {
        self.lastEqualSlot = lastEqualSlot
        self.firstUnequalSlot = firstUnequalSlot
    }
    public var differs: Bool { firstUnequalSlot > 0 }
}

package struct StateComparison {
    private struct Member {
        var start = Generation.zero
        var restores: UInt32 = 0
        var isOutvoted = false
        /// It has installed a snapshot while other members' states differed. So it may only repeat one side, and decides nothing.
        var isCopy = false
        /// One of its incarnations has installed a snapshot. This replica may have found a dispute only after that.
        var mayBeCopy: Bool = false
        /// The last slot at which any of its incarnations differed; 0 once it is equal there or later. A replay is equal before that.
        var disputedSlot: UInt64 = 0
        /// The dispute is with this replica's present state, and not only with one that a snapshot has replaced.
        var wasUnequal: Bool = false
        var history = DigestHistory()
        var comparison = Comparison()
        var lastUnequalSlot: UInt64 = 0

        mutating func note(isEqual: Bool, at slot: UInt64) {
            if isEqual, slot > lastUnequalSlot { comparison.firstUnequalSlot = 0 }
            if isEqual, slot >= disputedSlot { (disputedSlot, wasUnequal) = (0, false) }
            guard slot > comparison.lastEqualSlot else { return }
            if !isEqual {
                comparison.firstUnequalSlot = min(slot, comparison.differs ? comparison.firstUnequalSlot : slot)
                (lastUnequalSlot, disputedSlot) = (max(lastUnequalSlot, slot), max(disputedSlot, slot))
                wasUnequal = true
            } else if !comparison.differs || slot < comparison.firstUnequalSlot {
                comparison.lastEqualSlot = slot
            }
        }
    }

    private let me: Int
    /// The members whose majority outvotes.
    private var voters: MemberSet
    private var present: MemberSet
    private var members: [Member]
    /// This replica's state against that of a majority which agrees. A difference stays until the state is replaced.
    package private(set) var verdict = Comparison()
    /// The members that have outvoted this replica in this incarnation.
    package private(set) var majority = MemberSet()

    /// - Parameter divergedSlot: where an earlier incarnation was outvoted; 0: none was. Its verdict holds until a majority agrees with this one.
    package init(members voters: MemberSet, me: ReplicaID, start: Generation, divergedSlot: UInt64 = 0) {
        self.me = me.index
        self.voters = voters
        present = voters
        members = Array(repeating: Member(), count: max(voters.width, me.index + 1))
        members[me.index].start = start
        verdict.firstUnequalSlot = divergedSlot
    }

    /// For this replica itself, the ``verdict``.
    package subscript(member: Int) -> Comparison {
        member == me ? verdict : member < members.count ? members[member].comparison : Comparison()
    }
    func isOutvoted(_ member: Int) -> Bool {
        member == me ? verdict.differs : member < members.count && members[member].isOutvoted
    }

    var hasDispute: Bool { verdict.differs || members.contains { $0.disputedSlot > 0 || $0.isOutvoted } }
    package func isDisputed(_ member: Int) -> Bool { member < members.count && members[member].disputedSlot > 0 }
    package func mayBeCopy(_ member: Int) -> Bool { member < members.count && members[member].mayBeCopy }

    /// The members may have changed. What was known of one that has left is forgotten.
    package mutating func follow(voters: MemberSet, among all: MemberSet) {
        for left in present.subtracting(all) where left.index < members.count { members[left.index] = Member() }
        (self.voters, present) = (voters, all)
    }

    /// What this replica tells the others.
    package var digests: Digests {
        var digests = Digests()
        (digests.start, digests.restores, digests.isOutvoted) = (
            members[me].start, members[me].restores, verdict.differs
        )
        for index in digests.checkpoints.indices {
            digests.checkpoints[index] = members[me].history.checkpoint(before: digests.checkpoints.count - 1 - index)
        }
        digests.latest = members[me].history.latest
        return digests
    }

    package mutating func addOwn(_ digest: SlotDigest, isCheckpoint: Bool) {
        add(digest, of: me, isCheckpoint: isCheckpoint)
    }

    package mutating func take(_ digests: Digests, from sender: ReplicaID) {
        let member = sender.index
        while members.count <= member { members.append(Member()) }
        let known = (members[member].start, members[member].restores)
        guard member != me, known <= (digests.start, digests.restores) else { return }
        if known < (digests.start, digests.restores) {
            members[member] = Member(
                start: digests.start, restores: digests.restores,
                isCopy: members[member].isCopy || digests.restores > 0,
                mayBeCopy: members[member].mayBeCopy || digests.restores > 0,
                disputedSlot: members[member].disputedSlot, wasUnequal: members[member].wasUnequal)
        }
        members[member].isOutvoted = digests.isOutvoted
        if !members.contains(where: { $0.wasUnequal }) {
            for other in members.indices { members[other].isCopy = false }
        }
        for index in digests.checkpoints.indices { add(digests.checkpoints[index], of: member, isCheckpoint: true) }
        add(digests.latest, of: member, isCheckpoint: false)
    }

    /// This replica has another member's snapshot in the place of its state.
    package mutating func replaceOwnState() {
        members[me] = Member(start: members[me].start, restores: members[me].restores + 1, mayBeCopy: true)
        for member in members.indices {
            (members[member].comparison, members[member].lastUnequalSlot) = (Comparison(), 0)
            members[member].wasUnequal = false
            // Without a majority, the snapshot may be the wrong side's.
            if verdict.differs { members[member].disputedSlot = 0 }
        }
        (verdict, majority) = (Comparison(), MemberSet())
    }

    private mutating func add(_ digest: SlotDigest, of member: Int, isCheckpoint: Bool) {
        if members[member].history.add(digest, isCheckpoint: isCheckpoint) { judge(digest.slot) }
    }

    /// Only digests of one slot are compared ◆.
    private mutating func judge(_ slot: UInt64) {
        guard let own = members[me].history.digest(at: slot) else { return }
        var digests = InlineArray<16, UInt64?>(repeating: nil)
        for member in members.indices {
            digests[member] = members[member].history.digest(at: slot)
            if member != me, let digest = digests[member] { members[member].note(isEqual: digest == own, at: slot) }
        }
        // A copy that is on this replica's side of every dispute votes again, although the other side may stay silent for good.
        if !members.contains(where: { $0.wasUnequal && $0.disputedSlot > slot }) {
            for member in members.indices where digests[member] == own { members[member].isCopy = false }
        }
        for first in voters where digests[first.index] != nil {
            var alike = MemberSet()
            for member in voters where digests[member.index] == digests[first.index] { alike.insert(member) }
            guard alike.count > voters.count / 2 else { continue }
            guard digests[first.index] != own else { return agree(at: slot) }
            let votes = members.indices.count { alike.contains(ReplicaID($0)) && !members[$0].isCopy }
            if votes > voters.count / 2 { lose(to: alike, at: slot) }
            return
        }
    }
    private mutating func agree(at slot: UInt64) {
        guard majority.isEmpty, slot >= max(verdict.firstUnequalSlot, verdict.lastEqualSlot) else { return }
        verdict = Comparison(lastEqualSlot: slot)
    }
    private mutating func lose(to winners: MemberSet, at slot: UInt64) {
        guard slot > verdict.lastEqualSlot else { return }
        if majority.isEmpty {
            verdict.firstUnequalSlot = slot
            for member in winners.members where members[member].comparison.differs {
                verdict.lastEqualSlot = max(verdict.lastEqualSlot, members[member].comparison.lastEqualSlot)
                verdict.firstUnequalSlot = min(verdict.firstUnequalSlot, members[member].comparison.firstUnequalSlot)
            }
        }
        majority = winners
    }
}

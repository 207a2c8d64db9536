// Which members' states differ from this replica's, and whether a majority outvotes it (PROTOCOL §5, comparing states). Pure.
import TriremeCore
import TriremeStorage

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
        /// See ``Digests/Origin/isCopy``. It may only repeat one side of a dispute, so it decides nothing ◆.
        var isCopy = false
        /// See ``Digests/Origin/slot``.
        var restoredSlot: UInt64?
        /// The last slot at which any of its incarnations differed; 0 once it is equal there or later. A replay is equal before that.
        var disputedSlot: UInt64 = 0
        /// The first slot at which it differed in that dispute, from this replica's present state.
        var doubtedSlot: UInt64 = 0
        var events: EventComparison = EventComparison()
        var history = DigestHistory()
        var comparison = Comparison()
        var lastUnequalSlot: UInt64 = 0

        mutating func note(isEqual: Bool, at slot: UInt64) {
            if isEqual, slot > lastUnequalSlot { comparison.firstUnequalSlot = 0 }
            if isEqual, slot >= disputedSlot { (disputedSlot, doubtedSlot) = (0, 0) }
            guard slot > comparison.lastEqualSlot else { return }
            if !isEqual {
                comparison.firstUnequalSlot = min(slot, comparison.differs ? comparison.firstUnequalSlot : slot)
                (lastUnequalSlot, disputedSlot) = (max(lastUnequalSlot, slot), max(disputedSlot, slot))
                if doubtedSlot == 0 { doubtedSlot = slot }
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
    /// The last slot at which a majority has agreed with this replica. Copies do not count, since they may repeat either side ◆.
    private(set) var provenSlot: UInt64 = 0
    /// The end of a replay that the operator has accepted. The members replay from different snapshots, so each may have another state ◆.
    private var uncheckedSlot: UInt64 = 0

    /// - Parameter divergedSlot: where an earlier incarnation was outvoted; 0: none was. Its verdict holds until a majority agrees with this one.
    package init(
        members voters: MemberSet, me: ReplicaID, start: Generation, divergedSlot: UInt64 = 0,
        origin: Digests.Origin = .init()
    ) {
        self.me = me.index
        self.voters = voters
        present = voters
        members = Array(repeating: Member(), count: max(voters.width, me.index + 1))
        members[me.index] = Member(start: start, isCopy: origin.isCopy, restoredSlot: origin.slot)
        verdict.firstUnequalSlot = divergedSlot
    }

    /// Goes on with the doubt of an earlier start, and doubts a replay that was accepted through this slot.
    package mutating func resume(_ doubt: StoredDoubt, acceptedSlot: UInt64?) {
        if voters.count > 1 { uncheckedSlot = acceptedSlot ?? (doubt.members.contains(ReplicaID(me)) ? doubt.slot : 0) }
        for member in doubt.members.intersection(voters).members where member != me {
            (members[member].disputedSlot, members[member].doubtedSlot) = (doubt.slot, doubt.slot)
        }
    }

    /// This replica's start has another generation than it began with.
    mutating func join(as generation: Generation) { members[me].start = generation }

    /// For this replica itself, the ``verdict``.
    package subscript(member: Int) -> Comparison {
        member == me ? verdict : member < members.count ? members[member].comparison : Comparison()
    }
    func isOutvoted(_ member: Int) -> Bool {
        member == me ? verdict.differs : member < members.count && members[member].isOutvoted
    }

    var hasDispute: Bool { verdict.differs || members.contains { $0.disputedSlot > 0 || $0.isOutvoted } }
    /// The members whose states have differed, where no majority has agreed with this replica since. It is among them itself after an
    /// accepted replay.
    package var doubt: StoredDoubt {
        var (slot, others): (UInt64, MemberSet) =
            provenSlot < uncheckedSlot ? (uncheckedSlot, MemberSet([me])) : (0, MemberSet())
        for member in members.indices where members[member].doubtedSlot > provenSlot && !members[member].isOutvoted {
            slot = max(slot, members[member].doubtedSlot)
            others.insert(ReplicaID(member))
        }
        return StoredDoubt(slot: slot, members: others)
    }
    package var doubtsState: Bool { !doubt.members.isEmpty }
    /// The same for the events.
    package var doubtsEvents: Bool {
        members.contains { other in
            guard other.events.result.differs, !other.isOutvoted else { return false }
            let agreeing: Int = voters.count { voter in
                let events: Comparison = self.events(of: voter.index)
                return voter.index == me
                    || !events.differs && events.lastEqualSlot >= other.events.result.firstUnequalSlot
            }
            return agreeing <= voters.count / 2
        }
    }
    package func isDisputed(_ member: Int) -> Bool { member < members.count && members[member].disputedSlot > 0 }
    package func mayBeCopy(_ member: Int) -> Bool { member < members.count && members[member].isCopy }
    package func events(of member: Int) -> Comparison {
        member < members.count ? members[member].events.result : Comparison()
    }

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
        digests.origin = Digests.Origin(slot: members[me].restoredSlot ?? 0, isCopy: members[me].isCopy)
        digests.latest = members[me].history.latest
        return digests
    }

    package mutating func addOwn(_ digest: SlotDigest, isCheckpoint: Bool) {
        let former: SlotDigest = members[me].history.latest
        if former.slot == digest.slot, digest.slot > 0, former.value != digest.value { takeBack(digest.slot) }
        add(digest, of: me, isCheckpoint: isCheckpoint)
    }

    /// The state has changed while nothing was executed, as by a flipped bit. Its earlier digest of this slot proves nothing now ◆.
    private mutating func takeBack(_ slot: UInt64) {
        members[me].history = DigestHistory()
        (verdict.lastEqualSlot, provenSlot) = (min(verdict.lastEqualSlot, slot - 1), min(provenSlot, slot - 1))
        for member in members.indices {
            members[member].comparison.lastEqualSlot = min(members[member].comparison.lastEqualSlot, slot - 1)
        }
    }

    package mutating func take(_ digests: Digests, from sender: ReplicaID) {
        let member = sender.index
        while members.count <= member { members.append(Member()) }
        let known = (members[member].start, members[member].restores)
        guard member != me, known <= (digests.start, digests.restores) else { return }
        if known < (digests.start, digests.restores) {
            members[member] = Member(
                start: digests.start, restores: digests.restores,
                // Below their cluster version members do not tell, and only this replica's memory knows.
                isCopy: digests.origin?.isCopy ?? (members[member].isCopy || digests.restores > 0),
                disputedSlot: members[member].disputedSlot, doubtedSlot: members[member].doubtedSlot)
        }
        // The digests that came before its cluster version rose have no sums of events.
        if let origin = digests.origin, members[member].restoredSlot == nil {
            (members[member].restoredSlot, members[member].isCopy) = (origin.slot, origin.isCopy)
            members[member].history = DigestHistory()
        }
        guard (digests.origin == nil) == (members[member].restoredSlot == nil) else { return }
        members[member].isOutvoted = digests.isOutvoted
        if digests.origin?.isCopy == false { members[member].isCopy = false }
        for index in digests.checkpoints.indices { add(digests.checkpoints[index], of: member, isCheckpoint: true) }
        add(digests.latest, of: member, isCheckpoint: false)
    }

    /// This replica has another member's snapshot in the place of its state.
    package mutating func replaceOwnState(slot: UInt64 = 0) {
        members[me] = Member(
            start: members[me].start, restores: members[me].restores + 1, isCopy: true, restoredSlot: slot)
        for member in members.indices {
            (members[member].comparison, members[member].lastUnequalSlot) = (Comparison(), 0)
            (members[member].events, members[member].doubtedSlot) = (EventComparison(), 0)
            // Without a majority, the snapshot may be the wrong side's.
            if verdict.differs { members[member].disputedSlot = 0 }
        }
        (verdict, majority, provenSlot, uncheckedSlot) = (Comparison(), MemberSet(), 0, 0)
    }

    private mutating func add(_ digest: SlotDigest, of member: Int, isCheckpoint: Bool) {
        if members[member].history.add(digest, isCheckpoint: isCheckpoint) { judge(digest.slot) }
    }

    /// Only digests of one slot are compared ◆.
    private mutating func judge(_ slot: UInt64) {
        guard let own = members[me].history.digest(at: slot) else { return }
        var digests = InlineArray<16, UInt64?>(repeating: nil)
        for member in members.indices {
            guard let digest = members[member].history.digest(at: slot) else { continue }
            digests[member] = digest.value
            guard member != me else { continue }
            members[member].note(isEqual: digest.value == own.value, at: slot)
            guard let start = members[member].restoredSlot else { continue }
            let common = start == members[me].restoredSlot ? start : nil
            members[member].events.note(own: own.events, other: digest.events, at: slot, commonStart: common)
        }
        for first in voters where digests[first.index] != nil {
            var alike = MemberSet()
            for member in voters where digests[member.index] == digests[first.index] { alike.insert(member) }
            guard alike.count > voters.count / 2 else { continue }
            // Where all voters agree, nobody is left whom a copy could wrong.
            let isProven = alike == voters || alike.count { !members[$0.index].isCopy } > voters.count / 2
            for member in members.indices where isProven && digests[member] == digests[first.index] {
                members[member].isCopy = false
            }
            if digests[first.index] == own.value {
                if isProven { provenSlot = max(provenSlot, slot) }
                if isProven || !verdict.differs { agree(at: slot) }
            } else if isProven {
                lose(to: alike, at: slot)
            }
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

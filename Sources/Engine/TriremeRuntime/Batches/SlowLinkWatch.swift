// Follows the members that origins have left behind for their slow links, until they have caught up (PROTOCOL §3.6). The reactor's thread.
import TriremeCore
import TriremeTransport

struct SlowLinkWatch {
    /// A member has caught up when it has executed what was decided so long ago, beside its round trips.
    private static var lagNanoseconds: UInt64 { 100_000_000 }

    /// A member stays in this set after its origin has ended, since it still lacks that origin's batches. This replica may be in it.
    private(set) var behind: MemberSet = MemberSet()
    private var target: (slot: UInt64, dueAt: UInt64) = (.max, 0)

    mutating func review(_ packets: PacketTransport, core: inout ReplicaCore, now: UInt64) {
        let before = behind
        if !behind.isEmpty, now >= target.dueAt {
            var (caughtUp, roundTrip, decided) = (MemberSet(), UInt64(0), core.learner.commitIndex)
            for member in behind {
                let isMe = member == core.configuration.me
                if (isMe ? core.executor.slot : core.status(of: member).pointee.executedSlot) >= target.slot {
                    caughtUp.insert(member)
                }
                roundTrip = max(roundTrip, core.timeouts.roundTrip(to: member))
            }
            for member in core.membership.others { decided = max(decided, core.status(of: member).pointee.commitIndex) }
            packets.note(caughtUp: caughtUp)
            behind = behind.subtracting(caughtUp)
            target = (decided, now + Self.lagNanoseconds + 2 * roundTrip)
        }
        behind = behind.union(packets.slowMembers).intersection(core.membership.all)
        if behind != before { core.note(.slowLinks(behind.intersection(core.membership.others))) }
    }
}

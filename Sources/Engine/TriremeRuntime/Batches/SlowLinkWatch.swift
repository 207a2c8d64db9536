// Follows the members that origins have left behind for their slow links, until they have caught up (PROTOCOL §3.6). The reactor's thread.
import TriremeCore
import TriremeTransport

struct SlowLinkWatch {
    /// A member has caught up when it has executed what was decided so long ago, beside its round trips.
    private static var lagNanoseconds: UInt64 { 100_000_000 }

    /// A member is near if its round trip without queues exceeds the quorum's by less than this.
    private static var nearNanoseconds: UInt64 { 3_000_000 }

    /// A member stays in this set after its origin has ended, since it still lacks that origin's batches. This replica may be in it.
    private(set) var behind: MemberSet = MemberSet()
    /// The members whose links lose packets at any pace.
    private(set) var faulty: MemberSet = MemberSet()

    private var target: (slot: UInt64, dueAt: UInt64) = (.max, 0)

    mutating func review(_ packets: PacketTransport, core: inout ReplicaCore, now: UInt64) {
        let before = behind.union(faulty)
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
        faulty = packets.faultyMembers
        if case let slow = behind.union(faulty), slow != before {
            core.note(.slowLinks(slow.intersection(core.membership.others)))
        }
    }

    /// Tells the transport which members the group flow may overrun, and which get nothing of it.
    ///
    /// - Parameter skipsNewBatches: of this replica.
    static func spareMembers(of packets: PacketTransport, skipsNewBatches: Bool, core: borrowing ReplicaCore) {
        var (distant, skipping) = (
            core.timeouts.distantMembers, skipsNewBatches ? MemberSet(only: core.configuration.me) : MemberSet()
        )
        // The core's round trips include queues, and a queue only grows if nobody waits for it.
        for member in distant where packets.leastRoundTrip(to: member) < core.timeouts.quorumRoundTrip + nearNanoseconds
        { distant.remove(member) }
        let decided = core.learner.commitIndex
        for member in core.membership.others
        where core.timeouts.silence(of: member, now: core.now) < core.timeouts.stuck {
            let status = core.status(of: member)
            if status.pointee.skipsNewBatches { skipping.insert(member) }
            if decided - min(decided, status.pointee.executedSlot) > Limits.votingWindowSlots / 4 {
                distant.insert(member)
            }
        }
        // The order needs the sequencer and the announced members, however distant. Fast and rotating rounds may need every member.
        let ballot = core.election.currentBallot
        let needed =
            ballot.kind == .fast
            ? core.membership.all : core.proposers.union(ballot.announced).union(MemberSet(only: ballot.owner))
        packets.follow(distant: distant.subtracting(needed), skipping: skipping)
    }
}

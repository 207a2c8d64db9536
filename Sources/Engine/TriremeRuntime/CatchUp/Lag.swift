// How far this replica is behind the others, and which of them should help it (PROTOCOL §8). Pure.
import TriremeCore

enum Lag {
    /// Whether more is missing than single requests can bring in time. A lane sets only so many batches aside behind a gap, so each further one
    /// widens the gap.
    static func isFar(_ core: borrowing ReplicaCore) -> Bool {
        for member in core.membership.others
        where core.status(of: member).pointee.executedSlot > core.learner.commitIndex + UInt64(Limits.votesAheadSlots) {
            return true
        }
        for lane in core.lanes.mayLack where missingBatches(of: lane, core) > EngineSettings.earlyBatches {
            return true
        }
        return false
    }

    private static func missingBatches(of lane: ReplicaID, _ core: borrowing ReplicaCore) -> UInt64 {
        var most: UInt64 = 0
        let executed = core.executor.cut[lane.index].generation
        core.lanes.forEach(lane) {
            if $0.generation >= executed { most = max(most, $0.wanted - min($0.wanted, $0.appended)) }
        }
        return most
    }

    /// The members that are heard, and have executed the slot that this replica needs next.
    static func membersAhead(_ core: borrowing ReplicaCore) -> MemberSet {
        var ahead = MemberSet()
        for member in core.membership.others
        where core.status(of: member).pointee.executedSlot > core.executor.slot
            && core.timeouts.silence(of: member, now: core.now) <= core.timeouts.absence
            && core.isHeard(by: member, within: 4 * core.timeouts.absence)
        {
            ahead.insert(member)
        }
        return ahead
    }

    /// Of the members that keep up and are about as near as any, the one with the fewest batches of its own. Its link has the most room.
    static func bestDonor(among members: MemberSet, _ core: borrowing ReplicaCore) -> ReplicaID? {
        var (nearest, furthestSlot) = (UInt64.max / 4, core.executor.slot)
        for member in members {
            nearest = min(nearest, core.timeouts.roundTrip(to: member))
            furthestSlot = max(furthestSlot, core.status(of: member).pointee.executedSlot)
        }
        var best: (member: ReplicaID, cost: (Int, Int, UInt64))?
        for member in members.circle(after: core.configuration.me) {
            let status = core.status(of: member)
            let isBehind =
                status.pointee.skipsNewBatches || core.timeouts.slowMembers.contains(member)
                || furthestSlot - status.pointee.executedSlot > (furthestSlot - core.executor.slot) / 2
            let isFurther =
                core.timeouts.roundTrip(to: member) > 2 * (nearest + core.configuration.timing.heartbeatNanoseconds)
            let cost = (isBehind ? 1 : 0, isFurther ? 1 : 0, missingBatches(of: member, core))
            if best.map({ cost < $0.cost }) ?? true { best = (member, cost) }
        }
        return best?.member
    }
}

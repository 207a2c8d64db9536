// Finds out when this replica has executed everything that was acknowledged anywhere before a moment (PROTOCOL §11).
// Reads and backups wait for it.

/// Every acknowledged slot has the votes of a quorum, and a `Q1` meets that. So it is enough to execute up to the highest slot that the members of
/// a `Q1` had voted for, as they tell it after the moment ◆.
public struct ReadBarrier: Sendable {
    private let epoch: UInt32
    /// This replica's first status after the moment. Whoever echoes it speaks after the moment, too.
    private let first: StatusNumber
    private var slots = InlineArray<16, UInt64>(repeating: 0)
    private var confirmed = MemberSet()
    /// The sum of the members' latest incarnations. Each only rises.
    private var starts: UInt64 = 0

    public init(_ core: borrowing ReplicaCore) {
        epoch = core.epoch
        first = StatusNumber(core.generation, core.reports.counter + 1)
    }

    public enum State: Sendable {
        /// Too few members have answered.
        case unconfirmed
        /// This replica has more to execute.
        case behind
        case passed
    }

    /// Takes the statuses that have come since the last call.
    public mutating func review(_ core: borrowing ReplicaCore) -> State {
        // Later slots have other voters.
        guard core.epoch == epoch, !core.isEpochOver else {
            self = ReadBarrier(core)
            return .unconfirmed
        }
        // A thawed process knows nothing of its successor's votes, so its echo stops counting ◆.
        var latest: UInt64 = 0
        for member in core.membership.acceptors { latest &+= core.latestStart(of: member).rawValue }
        if latest != starts { (starts, confirmed) = (latest, MemberSet()) }
        var reached = MemberSet()
        for member in core.membership.all {
            if !confirmed.contains(member), let slot = highestSlot(of: member, core) {
                slots[member.index] = slot
                confirmed.insert(member)
            }
            if confirmed.contains(member), slots[member.index] <= core.executor.slot { reached.insert(member) }
        }
        let quorums = core.membership.quorums
        return quorums.isPhase1(reached) ? .passed : quorums.isPhase1(confirmed) ? .behind : .unconfirmed
    }

    private func highestSlot(of member: ReplicaID, _ core: borrowing ReplicaCore) -> UInt64? {
        guard member != core.me else {
            return core.mayPromise ? max(core.acceptor.highestVoted, core.learner.commitIndex) : nil
        }
        let status = core.status(of: member)
        let echo = status.echo(of: core.me)
        guard echo.generation == first.generation, echo.counter >= first.counter, status.pointee.epoch == epoch,
            !status.pointee.flags.contains(.observes), status.pointee.number.generation == core.latestStart(of: member)
        else { return nil }
        return max(status.pointee.highestVoted, status.pointee.commitIndex)
    }
}

// Which members an origin waits for before it seals more (PROTOCOL §3.5). The reactor's thread.
import TriremeCore

/// An origin waits for a member that lags behind its lane, because a member that loses batches is slow to catch up. It does not wait for a
/// straggler, as long as a `Q2` keeps up, and never for a learner.
struct Laggards: ~Copyable {
    /// How far a lagging member has released this lane, and since when it has got no further.
    private struct Stall {
        var at: UInt64 = 0
        var since: UInt64?
    }
    private let pinned = Pinned()
    private var stalls = InlineArray<16, Stall>(repeating: Stall())
    /// How far all other members had released this lane when the turn began to seal.
    private var releasedByAll: UInt64 = 0
    /// The moving mean of the own batches' payload.
    private var payloadBytes = 0
    private let limit: UInt64
    private let window: UInt64
    private var batchBytes: Int
    private let generation: Generation
    private let me: ReplicaID
    private let isDurable: Bool
    private let waitsForSlowMembers: Bool

    init(_ settings: EngineSettings, isDurable: Bool) {
        limit = UInt64(settings.unacknowledgedBatches)
        window = UInt64(settings.windowBatches)
        batchBytes = settings.batchBytes
        generation = settings.generation
        me = settings.core.me
        self.isDurable = isDurable
        waitsForSlowMembers = settings.waitsForSlowMembers
    }

    /// - Parameter fullBytes: where batches end at present, if that is not at their largest size.
    mutating func noteSealed(payloadBytes bytes: Int, fullBytes: Int?) {
        batchBytes = fullBytes ?? batchBytes
        payloadBytes += (bytes - payloadBytes) / 64
    }

    /// Once per turn. A member whose disk stalls is heard, and follows what is decided, and releases nothing.
    mutating func review(sealed: UInt64, core: borrowing ReplicaCore, now: UInt64) {
        releasedByAll = .max
        for member in core.membership.otherAcceptors {
            let released = released(by: member, core)
            releasedByAll = min(releasedByAll, released)
            if sealed - min(sealed, released) < limit {
                stalls[member.index] = Stall(at: released, since: nil)
            } else if stalls[member.index].since == nil || stalls[member.index].at != released {
                stalls[member.index] = Stall(at: released, since: now)
            }
        }
    }

    func allowNext(
        after sealed: UInt64, sealedAt: UInt64, core: borrowing ReplicaCore, store: borrowing BatchStore, now: UInt64
    ) -> Bool {
        guard sealed - min(sealed, releasedByAll) >= limit else { return true }
        // Batches that left less than a round trip ago cannot have been reported, so they are no lag.
        func lags(_ member: ReplicaID, by batches: UInt64, at time: UInt64) -> Bool {
            let released = released(by: member, core)
            guard sealed - min(sealed, released) >= batches else { return false }
            guard let last = store.cell(me, generation, released + batches) else { return true }
            return last.pointee.sealedAt + core.timeouts.roundTrip(to: member) <= time
        }
        var behind = MemberSet()
        for member in core.membership.otherAcceptors {
            // A member that this replica cannot hear may keep up through others. A Q2 has every own batch that is executed here.
            if lags(member, by: limit, at: now), !isLongSilent(member, core, now: now) { behind.insert(member) }
        }
        guard !behind.isEmpty else { return true }
        guard core.membership.quorums.isClassic(core.membership.all.subtracting(behind)) else { return false }
        for member in behind {
            // Nobody who kept up was further behind at the last seal: whoever was has restarted, or was a straggler before.
            guard lags(member, by: limit + window + 1, at: sealedAt) || isStraggler(member, core, now: now) else {
                return false
            }
        }
        return true
    }

    /// How far a member has executed this lane and has it on its disk: then its buffers are free again.
    private func released(by member: ReplicaID, _ core: borrowing ReplicaCore) -> UInt64 {
        let status = core.status(of: member)
        let durable = status.durable(me.index)
        guard durable.generation == generation, status.received(me.index).generation == generation else { return 0 }
        return min(status.released(me.index), durable.sequence)
    }

    private func isLongSilent(_ member: ReplicaID, _ core: borrowing ReplicaCore, now: UInt64) -> Bool {
        core.timeouts.silence(of: member, now: now) > 4 * core.timeouts.absence
    }

    /// Whether a lagging member is left to catch up by itself.
    private func isStraggler(_ member: ReplicaID, _ core: borrowing ReplicaCore, now: UInt64) -> Bool {
        let status = core.status(of: member)
        if status.pointee.isLast || !status.pointee.flags.isDisjoint(with: [.observes, .stranded]) { return true }
        let stallTimeout = 4 * core.timeouts.absence + 2 * core.timeouts.disk + core.timeouts.roundTrip(to: member)
        if let since = stalls[member.index].since, now - since > stallTimeout { return true }
        if !waitsForSlowMembers {
            if core.timeouts.isGone(member) || core.timeouts.slowMembers.contains(member) { return true }
            if core.timeouts.distantMembers.contains(member) { return true }
            // With full batches the cluster is near its limit, where a member that is left behind by mistake may never catch up.
            if payloadBytes < batchBytes / 2, !core.timeouts.isOnTime(member, now: now) { return true }
        }
        // Without a disk there is little to catch up from.
        guard isDurable else { return false }
        let slotsBehind = core.learner.commitIndex - min(core.learner.commitIndex, status.pointee.commitIndex)
        // Lanes that all wait at their limit can together be so far ahead. Only a member that has been away lacks more.
        let slotsOfWaitingLanes = UInt64(core.membership.all.count) * (limit + window + 1)
        let slotsMaximum = max(UInt64(Limits.votesAheadSlots), waitsForSlowMembers ? slotsOfWaitingLanes : 0)
        return core.timeouts.silence(of: member, now: now) > core.timeouts.absence || slotsBehind > slotsMaximum
    }
}

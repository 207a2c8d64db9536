// Whether a member that is far behind fetches a snapshot although logs have its batches (PROTOCOL §8). Pure: time is a value, in nanoseconds.
import TriremeCore

/// A member votes only once it has caught up. If the order waits for that vote, the member takes the shorter of two ways: the batches that it
/// lacks, or a snapshot of the newest slot.
struct SnapshotShortcut {
    /// A snapshot above `slot` is the shorter way if it has fewer than `bytes`.
    struct Wish {
        let slot: UInt64
        let bytes: UInt64
    }
    /// The order has to stand still for so long. Elections are shorter.
    private static var periodNanoseconds: UInt64 { 300_000_000 }
    /// A member that will have caught up within so many periods needs no snapshot.
    private static var periodsMaximum: UInt64 { 3 }

    private(set) var wish: Wish?
    private(set) var lastArrivalAt: UInt64 = 0
    private var period: (beganAt: UInt64, executed: UInt64, batches: UInt64, bytes: UInt64) = (0, 0, 0, 0)
    /// Of the last period with arrivals. They stop if the member that has just died was their source.
    private var arrivals: (batches: UInt64, bytes: UInt64) = (0, 0)
    /// The length of the last snapshot that was too long, or `.max` if the disk has no room.
    private var declinedBytes: UInt64 = 0

    /// A batch of the catch-up has arrived.
    mutating func noteArrival(bytes: UInt32, now: UInt64) {
        lastArrivalAt = now
        period.batches += 1
        period.bytes += UInt64(bytes)
    }
    mutating func decline(bytes: UInt64) { (wish, declinedBytes) = (nil, bytes) }

    /// - Parameters:
    ///   - stateBytes: the length of this replica's last snapshot; 0 if it has none.
    ///   - isAllowed: false while another member's state may be wrong.
    mutating func review(_ core: borrowing ReplicaCore, stateBytes: UInt64, isAllowed: Bool, now: UInt64) {
        if !isAllowed || core.executor.slot > wish?.slot ?? .max { wish = nil }
        guard now >= period.beganAt + Self.periodNanoseconds else { return }
        var (executed, voted) = (UInt64(0), UInt64(0))
        for member in core.membership.others.subtracting(core.membership.stateless)
        where core.timeouts.silence(of: member, now: now) < Self.periodNanoseconds {
            executed = max(executed, core.status(of: member).pointee.executedSlot)
            voted = max(voted, core.status(of: member).pointee.highestVoted)
        }
        let ended = exchange(&period, with: (now, executed, 0, 0))
        if ended.batches > 0 { arrivals = (ended.batches, ended.bytes) }
        guard isAllowed, executed == ended.executed, voted > executed, core.executor.slot < executed,
            core.membership.isAcceptor
        else {
            (wish, declinedBytes) = (nil, 0)
            return
        }
        guard arrivals.batches > 0 else { return }
        let lacking = Self.lackingBatches(core)
        // Half, since a snapshot has to be restored, too.
        let bytes = lacking * (arrivals.bytes / arrivals.batches) / 2
        let pays = lacking > Self.periodsMaximum * arrivals.batches && bytes > max(stateBytes, declinedBytes)
        wish = pays ? Wish(slot: executed - 1, bytes: bytes) : nil
    }

    /// The batches that have not arrived, as far as this replica knows of them.
    private static func lackingBatches(_ core: borrowing ReplicaCore) -> UInt64 {
        var count: UInt64 = 0
        for lane in MemberSet.first(core.membership.width) {
            let executed = core.executor.cut[lane.index]
            // A stream brings each entry only with its batches, so the others know better what is decided.
            var decided = core.learner.committed[lane.index]
            for member in core.membership.others {
                let status = core.status(of: member)
                guard status.released(lane.index) > 0 else { continue }
                decided = max(
                    decided, Position(status.received(lane.index).generation, status.released(lane.index), digest: 0))
            }
            core.lanes.forEach(lane) { track in
                guard track.generation >= executed.generation else { return }
                let last = track.generation == decided.generation ? decided.sequence : track.wanted
                count += min(last - min(last, track.appended), UInt64(UInt32.max))
            }
        }
        return count
    }
}

// Decides whether a donor keeps its log for a member that catches up, and how far the writes slow down for that (PROTOCOL §8). Pure: time is
// a value, in nanoseconds.
import TriremeCore

/// The member *gains* while it works through more bytes a second than the load adds. Only then can it catch up, so only then does the cluster
/// do anything for it. A slow link, a stalled disk or a restore that hangs therefore slows no writes for long.
package struct CatchUpPacer {
    /// What the donor has executed and logged: since its start, or in a second.
    package struct Work {
        package var batches: Double = 0
        package var slots: Double = 0
        package var payloadBytes: Double = 0
        package var logBytes: Double = 0

        package init() {}

        /// An entry of three lanes takes about 100 bytes of a stream.
        fileprivate var streamBytes: Double { payloadBytes + 40 * batches + 100 * slots }

        /// Moves each rate towards what was done in so many seconds.
        fileprivate mutating func follow(from start: Work, to end: Work, seconds: Double, weight: Double) {
            batches += weight * ((end.batches - start.batches) / seconds - batches)
            slots += weight * ((end.slots - start.slots) / seconds - slots)
            payloadBytes += weight * ((end.payloadBytes - start.payloadBytes) / seconds - payloadBytes)
            logBytes += weight * ((end.logBytes - start.logBytes) / seconds - logBytes)
        }
    }

    package static var periodNanoseconds: UInt64 { 100_000_000 }
    /// The rates are averages over about so many periods.
    private static var periodsAveraged: Double { 10 }
    /// A queue may deliver much at once, so fewer periods prove no gain.
    private static var periodsForGain: Double { 4 }
    /// A member may stop gaining for so long, and for a quarter of the time that it has gained: it also has to check its state, for example.
    private static var graceNanoseconds: UInt64 { 3_000_000_000 }
    /// The share of the room that the pace plans to use. The rest covers wrong estimates.
    private static var plannedShare: Double { 0.7 }

    private let beganAt: UInt64
    private var last: (at: UInt64, work: Work, doneBytes: UInt64)
    private var periods: Double = 0
    /// The rates at present, and before any writes were slowed.
    private var present: Work = Work()
    private var load: Work = Work()
    private var slowedAt: UInt64?
    /// False while the writes have waited for another member all along, so that the load is not known.
    private var hasSeenLoad: Bool = false
    /// The member's bytes a second: at present, and when it last gained.
    private var speed: Double = 0
    private var gain: (at: UInt64, speed: Double)?
    private var hasFetchedSnapshot: Bool = false
    /// Whether the room would not last at the member's usual share of disks and links. Both sides then stop pausing.
    package private(set) var isPressed: Bool = false

    package init(work: Work, doneBytes: UInt64, now: UInt64) { (beganAt, last) = (now, (now, work, doneBytes)) }

    package func isDue(now: UInt64) -> Bool { now >= last.at + Self.periodNanoseconds }

    package func isGaining(now: UInt64) -> Bool {
        let gainedAt = gain?.at ?? beganAt
        return now < gainedAt + Self.graceNanoseconds + (gainedAt - beganAt) / 4
    }

    /// Once a period.
    ///
    /// - Parameter isSlowed: whether writes wait for any member's catch-up.
    package mutating func measure(_ work: Work, doneBytes: UInt64, isSlowed: Bool, now: UInt64) {
        assert(isDue(now: now))
        let start = exchange(&last, with: (now, work, doneBytes))
        let seconds = Double(now - start.at) / 1e9
        periods = min(periods + 1, Self.periodsAveraged)
        // The averages begin again with the first period that shows the load.
        if isSlowed { slowedAt = now } else if !hasSeenLoad { (hasSeenLoad, periods) = (true, 1) }
        present.follow(from: start.work, to: work, seconds: seconds, weight: 1 / periods)
        // The averages need some seconds to forget slowed writes. A member would seem to gain on such a load.
        let isOwnPace = slowedAt.map { now >= $0 + Self.graceNanoseconds } ?? true
        if isOwnPace || present.streamBytes > load.streamBytes { load = present }
        let done = Double(doneBytes - min(doneBytes, start.doneBytes))
        speed += (done / seconds - speed) / periods
        if done > 0, hasSeenLoad, periods >= Self.periodsForGain, speed > load.streamBytes { gain = (now, speed) }
    }

    /// The time between two batches of the whole cluster at which the room lasts; 0 if the writes may keep their pace.
    ///
    /// - Parameter room: what the donor can add before it loses something that the member needs.
    package mutating func gapNanoseconds(
        snapshotBytesLeft: UInt64, slotsBehind: UInt64, room: SnapshotRoom, roundTrip: UInt64,
        trial: inout CatchUpTrial, now: UInt64
    ) -> UInt64 {
        // A member whose stream falls off the log can still take a snapshot, which costs the others less than slower writes.
        hasFetchedSnapshot = hasFetchedSnapshot || snapshotBytesLeft > 0
        // Without pauses the room may suffice, but they must not begin again for that.
        if snapshotBytesLeft == 0 { isPressed = false }
        guard hasFetchedSnapshot, present.batches > 0, present.slots > 0 else { return 0 }
        // The congestion window needs some round trips to open.
        if now >= beganAt + 4 * Self.periodNanoseconds + 10 * roundTrip {
            let bytesLeft =
                Double(snapshotBytesLeft) + Double(slotsBehind) * load.streamBytes / max(load.slots, present.slots)
            let secondsLeft =
                bytesLeft / max(1, gain?.speed ?? speed) + Double(now - (gain?.at ?? now) + roundTrip) / 1e9
            guard let gap = gap(toLast: secondsLeft, room) else { return 0 }
            isPressed = isGaining(now: now)
            if gain != nil, isPressed { return gap }
        }
        let length = CatchUpTrial.nanoseconds(roundTrip: roundTrip)
        trial.limit(toNanoseconds: length, now: now)
        guard length > 0, let gap = gap(toLast: Double(length) / 1e9, room),
            trial.request(nanoseconds: length, now: now)
        else {
            return 0
        }
        isPressed = true
        return gap
    }

    /// `nil` if the room lasts so long at the load's own pace.
    private func gap(toLast seconds: Double, _ room: SnapshotRoom) -> UInt64? {
        let batchesLeft =
            Self.plannedShare
            * min(
                Double(min(room.batches, room.slots)), Double(room.bytes) * present.batches / max(1, present.logBytes))
        guard max(load.batches, present.batches) * seconds > batchesLeft else { return nil }
        return UInt64(min(seconds / max(1e-3, batchesLeft), 1) * 1e9)
    }
}

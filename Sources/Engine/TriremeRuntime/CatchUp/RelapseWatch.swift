// Stops slowing the writes for a member that falls behind again after each snapshot (PROTOCOL §8). Pure: time is a value, in nanoseconds.
import TriremeCore

/// A member with a fast link and a slow state machine gains while it fetches a snapshot, and loses the log again soon afterwards. Without a
/// rest between its transfers, the others would wait for it most of the time.
package struct RelapseWatch {
    /// A fetch is a relapse if it begins within this time after the last slowed write, beside the time that the writes were slowed.
    private static var calmNanoseconds: UInt64 { 30_000_000_000 }
    /// The rest after each relapse in a row, in multiples of the time that the writes were slowed. The first may follow a burst of the load.
    private static var rests: [UInt64] { [0, 2, 4, 8, 16] }
    private static var restNanosecondsMaximum: UInt64 { 600_000_000_000 }
    /// Such a silence explains a fall by an outage.
    private static var outageNanoseconds: UInt64 { 1_000_000_000 }

    private var fetchedSlot: UInt64 = 0
    private var generation: Generation = .zero
    /// Since the member last installed a snapshot.
    private var slowed: (nanoseconds: UInt64, lastAt: UInt64) = (0, 0)
    private var relapses: Int = 0
    private var restsUntil: UInt64 = 0

    package init() {}

    /// The member begins to fetch the snapshot of this slot. Returns the rest that begins with that, or 0.
    ///
    /// - Parameter generation: the member's. A restart may have repaired it.
    package mutating func noteFetch(slot: UInt64, executedSlot: UInt64, generation: Generation, now: UInt64) -> UInt64 {
        if generation != self.generation || slowed.nanoseconds == 0 && now > restsUntil + Self.calmNanoseconds {
            self = Self()
        }
        self.generation = generation
        guard executedSlot >= exchange(&fetchedSlot, with: slot), slowed.nanoseconds > 0 else { return 0 }
        let (nanoseconds, lastAt) = exchange(&slowed, with: (0, 0))
        relapses = now < lastAt + nanoseconds + Self.calmNanoseconds ? min(relapses + 1, Self.rests.count) : 0
        restsUntil = now + min(Self.rests[max(0, relapses - 1)] * nanoseconds, Self.restNanosecondsMaximum)
        return restsUntil - now
    }

    /// The writes have waited for the member for another period.
    package mutating func noteSlowed(now: UInt64) {
        slowed = (slowed.nanoseconds + CatchUpPacer.periodNanoseconds, now)
    }

    /// A member may also be silent while it restores its snapshot. It reports that snapshot's slot by then.
    package mutating func note(silence: UInt64, executedSlot: UInt64) {
        if silence > Self.outageNanoseconds, executedSlot > fetchedSlot { self = Self() }
    }

    package func isResting(now: UInt64) -> Bool { now < restsUntil }
}

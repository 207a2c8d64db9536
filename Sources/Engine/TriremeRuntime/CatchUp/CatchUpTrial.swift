// Gives a distant member the time to show its speed, where a donor's log lasts only a few round trips (PROTOCOL §8). Pure: time is a value,
// in nanoseconds.

/// A transfer is slow at first, since its windows open once a round trip, and a small one never gets fast. Such a member would lose the log
/// before it has ever gained on the load. So the writes slow down for a *trial*, without proof that this helps.
package struct CatchUpTrial {
    /// The pause after a trial, in trials. It doubles, so a member that cannot carry the load costs the others less and less.
    private static var pauses: ClosedRange<UInt64> { 2...128 }

    private var fetchBeganAt: UInt64?
    private var endsAt: UInt64 = 0
    private var nextAt: UInt64 = 0
    private var pause: UInt64 = pauses.lowerBound

    package init() {}

    /// Enough to open the largest window, and then to ask for the order after the snapshot. Longer round trips than 250 ms are mostly queues.
    static func nanoseconds(roundTrip: UInt64) -> UInt64 { 16 * min(roundTrip, 250_000_000) }

    /// The member begins to fetch another snapshot.
    package mutating func noteFetch(now: UInt64) { fetchBeganAt = now }

    package func isRunning(now: UInt64) -> Bool { now < endsAt }

    /// The log would not last for a trial of this length. Returns whether one runs; a fetch that has had that time already gets none.
    package mutating func request(nanoseconds: UInt64, now: UInt64) -> Bool {
        if now >= nextAt, let fetchBeganAt, now < fetchBeganAt + nanoseconds {
            (endsAt, nextAt) = (now + nanoseconds, now + nanoseconds * (1 + pause))
            pause = min(2 * pause, Self.pauses.upperBound)
        }
        return isRunning(now: now)
    }
}

// Gives a distant member the time to show its speed, where a donor's log lasts only a few round trips (PROTOCOL §8). Pure: time is a value,
// in nanoseconds.

/// A transfer is slow at first, since its windows open once a round trip, and a small one never gets fast. Such a member would lose the log
/// before it has ever gained on the load. So the writes slow down for a *trial*, without proof that this helps.
package struct CatchUpTrial {
    /// The pause after a trial, in multiples of what that has lasted. It doubles also after a success: a member that cannot carry the load
    /// may catch up in each trial, and fall behind again at once.
    private static var pauses: ClosedRange<UInt64> { 2...128 }
    /// The pauses begin again for a member that has needed no trial for so long after its last pause.
    private static var calmNanoseconds: UInt64 { 30_000_000_000 }
    /// A member that counts as slow waits for so many trials' length. It may have recovered, and counts as slow until it has caught up.
    private static var waitWhileSlow: UInt64 { 8 }

    private var fetchBeganAt: UInt64?
    private var slowSince: UInt64?
    private var last: Range<UInt64>?
    private var pause: UInt64 = pauses.lowerBound

    package init() {}

    /// Enough to open the largest window, and then to ask for the order after the snapshot. Longer round trips than 250 ms are mostly queues.
    /// Beyond 500 ms the queue shows a link that is full already, so a trial would only slow the others.
    static func nanoseconds(roundTrip: UInt64) -> UInt64 {
        roundTrip > 500_000_000 ? 0 : 16 * min(roundTrip, 250_000_000)
    }

    /// The member begins to fetch another snapshot.
    package mutating func noteFetch(now: UInt64) { fetchBeganAt = now }

    /// - Parameter isSlow: whether the member's link or disk counts as slow. It has then shown its speed already.
    package mutating func note(isSlow: Bool, now: UInt64) {
        if isSlow, slowSince == nil { end(now: now) }
        slowSince = isSlow ? slowSince ?? now : nil
    }

    /// The member has caught up.
    package mutating func noteReturn(now: UInt64) {
        end(now: now)
        slowSince = nil
    }

    /// Cuts a running trial short, and so its pause.
    package mutating func end(now: UInt64) { if let last, last.contains(now) { self.last = last.lowerBound..<now } }

    /// Ends a trial that has lasted so long. The round trip at its beginning may have been mostly a queue.
    package mutating func limit(toNanoseconds length: UInt64, now: UInt64) {
        if let last, now >= last.lowerBound + length { end(now: now) }
    }

    package func isRunning(now: UInt64) -> Bool { last?.contains(now) ?? false }

    /// The log would not last for a trial of this length. Returns whether one runs; a fetch that has had that time already gets none.
    package mutating func request(nanoseconds: UInt64, now: UInt64) -> Bool {
        let nextAt = last.map { $0.upperBound + pause * UInt64($0.count) }
        guard now >= nextAt ?? 0, now >= slowSince.map({ $0 + Self.waitWhileSlow * nanoseconds }) ?? 0,
            let fetchBeganAt,
            now < fetchBeganAt + nanoseconds
        else { return isRunning(now: now) }
        let isRepeated = nextAt.map { now < $0 + Self.calmNanoseconds } ?? false
        pause = isRepeated ? min(2 * pause, Self.pauses.upperBound) : Self.pauses.lowerBound
        last = now..<now + nanoseconds
        return true
    }
}

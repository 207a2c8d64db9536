// Bounds the requests that a client has in flight by their wait (docs/operating/overload.md). Pure: time is a value, in nanoseconds.

/// Nobody can take a request in flight back. So a client keeps only as many in flight as the cluster answers within a target time.
///
/// The limit measures *rounds*. A round ends when the requests that were in flight at its beginning have their outcomes, or with the first outcome
/// after the target time. There is no limit until a round is late.
package struct FlightLimit: Sendable {
    /// So many requests may always be in flight. Fewer are not timed, so a light load reads no clock.
    package static var least: Int { 8 }
    /// The limit is lifted after so many target times without a round.
    private static var targetsUntilLifted: UInt64 { 4 }

    /// Distance alone makes no round longer than this.
    private static var distanceNanosecondsMaximum: UInt64 { 1_000_000_000 }

    private let wanted: UInt64
    /// Of the rounds with the fewest requests. No limit makes a round shorter.
    private var shortest: UInt64?
    private var target: UInt64 { max(wanted, min(2 * (shortest ?? 0), Self.distanceNanosecondsMaximum)) }
    private var round: (since: UInt64, awaited: Int, answered: Int) = (0, 0, 0)
    private var endedAt: UInt64 = 0
    /// Of the last rounds, newest first.
    private var durations: (UInt64, UInt64, UInt64, UInt64) = (0, 0, 0, 0)

    /// Requests that may be in flight.
    package private(set) var count: Int = .max
    /// The client calls ``begin(inFlight:now:)`` once it has so many in flight.
    package private(set) var beginsAt: Int
    package private(set) var isTiming: Bool = false

    /// - Parameter targetNanoseconds: 0 never limits.
    package init(targetNanoseconds: UInt64) {
        (wanted, beginsAt) = (targetNanoseconds, targetNanoseconds == 0 ? .max : Self.least)
    }

    /// A request that has less time left would probably get its reply too late. One slow round does not count, since a pause explains it.
    package var neededNanoseconds: UInt64 {
        let usual: UInt64 = min(max(durations.0, durations.1), max(durations.2, durations.3))
        return min(count == .max ? usual + usual / 4 : 2 * usual, target + target / 2)
    }

    package mutating func lift() { self = FlightLimit(targetNanoseconds: wanted) }

    package mutating func begin(inFlight: Int, now: UInt64) {
        precondition(inFlight >= beginsAt, "a round began out of turn")
        if now > endedAt + Self.targetsUntilLifted * target { lift() }
        (round, isTiming, beginsAt) = ((now, inFlight, 0), true, .max)
    }

    /// Lowers the limit to ``least``, and ends an open round. A replica with a stuck state machine refuses requests at once, so their time
    /// must not raise the limit.
    package mutating func noteStuck(now: UInt64) {
        guard wanted > 0 else { return }
        (count, endedAt, isTiming, beginsAt) = (Self.least, now, false, Self.least)
    }

    /// - Parameter time: when the outcomes came; `nil` if the client has not taken all that came.
    package mutating func note(outcomes: Int, at time: UInt64?) {
        precondition(isTiming && outcomes >= 0, "outcomes were counted outside of a round")
        round.answered += outcomes
        guard let time, round.answered > 0 else { return }
        let duration: UInt64 = max(time, round.since + 1) - round.since
        let isSmallest: Bool = round.awaited == Self.least
        guard round.answered >= round.awaited || (duration > target && !(isSmallest && count == Self.least)) else {
            return
        }
        if round.answered >= round.awaited, isSmallest || shortest != nil { shortest = min(shortest ?? .max, duration) }
        let fitting: Int = Int(min(Double(round.answered) * Double(target) / Double(duration), 1e9))
        if duration > target {
            count = max(Self.least, min(count, fitting))
        } else if fitting >= count {
            count = min(fitting + 1, 2 * count)
        }
        durations = (duration, durations.0, durations.1, durations.2)
        (endedAt, isTiming, beginsAt) = (round.since + duration, false, Self.least)
    }
}

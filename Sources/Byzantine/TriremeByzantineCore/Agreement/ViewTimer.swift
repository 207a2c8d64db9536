// A member's clock, and how long it waits for its leader.

struct ViewTimer {
    /// After so many timeouts without a change of view, the timeout halves. Else a slow leader could keep a long one for ever.
    private static let calmTimeouts: UInt64 = 16
    /// Half of them pass before a batch is passed on. A decision then takes three, and the rest is for lost packets.
    private static let roundTripsPerTimeout: UInt64 = 12

    private let settings: MemberSettings
    /// This clock pauses while the process does, as during a snapshot. A member must not blame its leader for its own pause.
    private(set) var now: UInt64 = 0
    /// To a quorum.
    var roundTrip: UInt64 = 0
    /// A change of view doubles it.
    private var factor: UInt64 = 1
    private var hostTime: UInt64?
    private var changedAt: UInt64 = 0
    private(set) var viewBeganAt: UInt64 = 0
    /// The longest wait of a lane in a period without a change of view, and when that period began.
    private var period: (longestWait: UInt64, since: UInt64) = (0, 0)

    init(_ settings: MemberSettings) { self.settings = settings }

    private func bounded(_ time: UInt64) -> UInt64 { max(min(time, settings.timeoutMaximum), settings.timeout) }
    /// Before any change of view has doubled it.
    var firstTimeout: UInt64 { bounded(Self.roundTripsPerTimeout * roundTrip) }
    var timeout: UInt64 { bounded(factor * firstTimeout) }

    /// After so long, a member repeats what has had no effect. It grows more slowly than the timeout, so a longer view has room for more attempts.
    var retry: UInt64 { UInt64((Double(timeout) * Double(firstTimeout)).squareRoot()) / 4 }
    /// A batch that one member has may take so much longer to reach another. Its origin's links have queues, and repair what they lose.
    var spread: UInt64 { min(3 * roundTrip, firstTimeout / 4) }
    /// After so long a pause in an answer, the rest of it is lost.
    var silence: UInt64 { max(spread, settings.timeout / 2) }
    /// Statuses would take a good part of a slow link, and repeating one within a round trip gains little.
    var heartbeat: UInt64 { min(max(roundTrip, settings.heartbeat), 5 * settings.heartbeat) }

    mutating func advance(to time: UInt64) {
        now += min(time - (exchange(&hostTime, with: time) ?? time), 2 * settings.heartbeat)
        guard now - changedAt > Self.calmTimeouts * timeout else { return }
        (factor, changedAt) = (max(factor / 2, 1), now)
    }

    /// Once decisions are quick again, the timeout falls to what they need. Else the next dead leader would cost as much as the last outage.
    mutating func note(longestWait: UInt64) {
        period.longestWait = max(period.longestWait, longestWait)
        guard case let length = now - period.since, length > Self.calmTimeouts * firstTimeout else { return }
        // A wait that still grows does not show how long decisions take.
        guard longestWait == 0 || longestWait < period.longestWait else { return }
        // An idle period does not show that the disks have become quick.
        let least: UInt64 = period.longestWait > 0 ? 1 : 8
        // A period that is short beside its longest wait has seen too few decisions.
        while factor > least, 4 * period.longestWait < min(factor * firstTimeout, length) { factor /= 2 }
        period = (0, now)
    }

    /// - Parameter hadQuorum: whether enough members could vote. Otherwise a longer timeout would not have helped.
    mutating func noteNewView(hadQuorum: Bool) {
        if hadQuorum, factor * settings.timeout < settings.timeoutMaximum { factor *= 2 }
        (changedAt, viewBeganAt, period) = (now, now, (0, now))
    }
}

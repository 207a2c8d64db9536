// A member's clock, and how long it waits for its leader.

struct ViewTimer {
    /// After so many timeouts without a change of view, the timeout halves. Else a slow leader could keep a long one for ever.
    private static let calmTimeouts: UInt64 = 16

    private let settings: MemberSettings
    /// This clock pauses while the process does, as during a snapshot. A member must not blame its leader for its own pause.
    private(set) var now: UInt64 = 0
    private(set) var timeout: UInt64
    private var hostTime: UInt64?
    private var changedAt: UInt64 = 0

    init(_ settings: MemberSettings) { (self.settings, timeout) = (settings, settings.timeout) }

    /// After so long, a member repeats what has had no effect. It grows more slowly than the timeout, so a longer view has room for more attempts.
    var retry: UInt64 { UInt64((Double(timeout) * Double(settings.timeout)).squareRoot()) / 4 }

    mutating func advance(to time: UInt64) {
        now += min(time - (exchange(&hostTime, with: time) ?? time), 2 * settings.heartbeat)
        guard now - changedAt > Self.calmTimeouts * timeout else { return }
        (timeout, changedAt) = (max(timeout / 2, settings.timeout), now)
    }

    mutating func noteNewView() {
        (timeout, changedAt) = (max(min(2 * timeout, settings.timeoutMaximum), timeout), now)
    }
}

// Decides when a member that is behind gives up on the blocks that it lacks, and takes a snapshot.

/// A snapshot has no events, so the member waits longer while the next block seems to be on its way.
struct CatchUpWatch {
    /// A liar may make it seem so for ever, so that wait ends after so many timeouts. It does not grow with the changes of view
    /// that this member's absence may cause.
    private static let patientTimeouts: UInt64 = 8

    private let leastHearingTime: UInt64
    private(set) var decidedAt: UInt64 = 0
    /// The last time at which this member was not behind, or was cut off.
    private var excusedAt: UInt64 = 0

    init(_ settings: MemberSettings) { leastHearingTime = settings.timeout }

    mutating func noteDecided(now: UInt64) { decidedAt = now }

    /// Called in each step.
    mutating func isStalled(at slot: UInt64, _ peers: Peers, _ timer: ViewTimer, expectsBlock: () -> Bool) -> Bool {
        let (now, timeout) = (timer.now, timer.firstTimeout)
        // A few lost statuses do not make a member cut off.
        let hearingTime = max(leastHearingTime, 5 * timer.heartbeat)
        if !peers.areAhead(of: slot) || !peers.areHeard(since: now - min(now, hearingTime)) { excusedAt = now }
        return now - decidedAt > timer.timeout && !expectsBlock()
            || now - max(decidedAt, excusedAt) > Self.patientTimeouts * timeout
    }
}

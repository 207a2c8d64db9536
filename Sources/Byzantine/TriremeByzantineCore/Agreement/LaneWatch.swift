// How long the lanes have waited for their decisions, as far as the leader is to blame for it.

struct LaneWatch {
    private let me: Int
    /// The last time at which the own awaited batches were still on their way to the others.
    private var sendingAt: UInt64 = 0
    /// As of the last ``look(at:now:isExcused:)``.
    private(set) var longestWait: UInt64 = 0

    init(me: Int) { self.me = me }

    /// - Parameter isExcused: all waits begin again.
    mutating func look(at ground: inout Agreement.Ground, now: UInt64, isExcused: Bool) {
        longestWait = 0
        for lane in ground.lanes.indices {
            if isExcused { ground.lanes[lane].restartWait() }
            var waited = ground.lanes[lane].waited(now: now)
            if lane == me, let mark = ground.lanes[me].awaitedMark {
                // The time on its own link is not the leader's fault.
                if !ground.peers.hold(mark, of: me) { sendingAt = now }
                waited = min(waited, now - sendingAt)
            }
            longestWait = max(longestWait, waited)
        }
    }
}

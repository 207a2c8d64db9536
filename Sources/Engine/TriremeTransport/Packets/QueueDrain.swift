// Tells the cluster's own queue from that of other traffic, by emptying the own one now and then. Pure: times are in nanoseconds.

/// A drain halves what is in flight for two rounds. All senders to a member go by that member's clock, so they drain together.
struct QueueDrain {
    /// ``DelayMeter`` remembers the least delay for at least so long, and so always has that of a drain.
    private static var periodNanoseconds: UInt64 { DelayMeter.bucketNanoseconds }
    /// A queue that grows for so many rounds while the window is at its least is not this sender's.
    private static var crowdedRoundsMaximum: Int { 4 }

    /// The window during a drain.
    private(set) var limitBytes: Int?
    /// The least round trip of the last drain: the path and the queue of other traffic. 0 where there was no queue.
    private(set) var roundTrip: Double = 0
    private var least: Double = .infinity
    private var roundsLeft: Int = 0
    private var crowdedRounds: Int = 0
    private var period: UInt64?

    /// After each round outside a drain.
    mutating func review(hasQueue: Bool, isCrowdedOut: Bool, pipeBytes: Int, receiverClock: UInt64) {
        crowdedRounds = isCrowdedOut ? crowdedRounds + 1 : 0
        let present = receiverClock / Self.periodNanoseconds
        // A sender that was idle has missed the moment at which the others drained.
        let former = exchange(&period, with: present)
        guard former != present || crowdedRounds >= Self.crowdedRoundsMaximum else { return }
        guard hasQueue, former == present || former == present &- 1 else {
            roundTrip = 0
            return
        }
        (limitBytes, roundsLeft, least, crowdedRounds) = (pipeBytes / 2, 2, .infinity, 0)
    }
    mutating func note(roundTrip sample: Double) { least = min(least, sample) }
    mutating func endRound() {
        roundsLeft -= 1
        if roundsLeft == 0 { (limitBytes, roundTrip) = (nil, least) }
    }
}

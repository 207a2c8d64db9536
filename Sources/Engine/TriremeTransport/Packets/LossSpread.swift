// Tells random loss from that of a queue which a burst has overrun. Pure: time is a value, in nanoseconds.

/// A full queue or a policer drops packets in streaks. A noisy link drops them one by one, and shorter bursts would not help there.
struct LossSpread {
    /// Even at 5 % of random loss, only a tenth of the losses follow another one so closely.
    private static var streakPackets: UInt64 { 2 }
    private static var streakShareMaximum: Double { 0.35 }
    /// Short bursts hide a shallow queue, so they go on for so long after its last streak.
    private static var memoryNanoseconds: UInt64 { 4_000_000_000 }

    /// The share of the last sixteen losses or so that continued a streak.
    private var streakShare: Double = 0
    private var streakyUntil: UInt64 = 0

    func isRandom(now: UInt64) -> Bool { now >= streakyUntil }

    mutating func noteLoss(packetsSinceLast: UInt64, now: UInt64) {
        streakShare += ((packetsSinceLast <= Self.streakPackets ? 1 : 0) - streakShare) / 16
        // Arithmetic on numbers very near 0 is slow.
        streakShare = max(streakShare, 1e-9)
        if streakShare > Self.streakShareMaximum { streakyUntil = now + Self.memoryNanoseconds }
    }
}
